//! Guided search: states that are worth having become places to start from.
//!
//! ```text
//!   root seeds ──► runs, each observed ──► new coverage: states, near misses, steps of assertions
//!                    ▲                                         │
//!                    └── edit scripts: changes after a moment ◄── frontier (bounded, fair, by energy)
//! ```
//!
//! | part | contents |
//! |---|---|
//! | [`Signature`] | what a state is: of any program by default ([`General`]) |
//! | `coverage` | coverage of a run: its moments by name, and what is new after each |
//! | [`EditScript`] | edits of a timeline, anchored to what happens ("after n2's third vote grant") |
//! | `frontier` | where to start from, and how often |
//! | `batch` | the runs of a round, on the workers of campaigns |
//! | [`explore`] | the rounds |
//! | [`Explored`] | the results |
//! | [`until_coverage_stable`] | bare seeds until nothing new is seen |
//!
//! A run is a function of its timeline, and is what its parent was up to the moment of the edit; so "start from this
//! state" is to run the same timeline with something else from then on: conditions re-seeded, a fault more, less or
//! elsewhere. Nothing is saved or restored.
//!
//! This is guided random testing: neither model checking nor a proof.

mod frontier;
mod batch;
mod edit_script;
mod report;
mod coverage;
mod search;
mod signature;
mod stable;

pub use coverage::{CoverageKind, NewCoverage, RunCoverage, TracePoint};
pub use edit_script::{Change, Edit, EditScript, Lost};
pub use report::{Explored, Finding, FirstHit, LIMITS, RootReport, Stopped};
pub use search::explore_observed;
pub use search::{Exploration, Settings, explore};
pub use signature::{General, Signature, class_of, unordered};
pub use stable::{Stable, until_coverage_stable};
