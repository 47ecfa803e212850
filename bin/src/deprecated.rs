//! Names of release 97254d4, each exported from the module that had it. See `sim-io/docs/upgrading.md`.

#![allow(deprecated, reason = "the names are those of the release")]

pub use sim_cli::files::{create, write_json, write_text};
pub use sim_cli::milestones::Milestones;
pub use sim_cli::timeline_file::{Expected, Unreadable};
pub use sim_cli::{ResultFile, say, seeds, signals};

pub use crate::check_history::Initial;
pub use crate::mutants::Mutants;
use crate::raft::{Parameters, RaftTimeline, check};

/// Replaced by `sim_cli::Error`.
#[deprecated(note = "use `sim_cli::Error`")]
pub type Unusable = sim_cli::Error;

/// Replaced by `sim_cli::timeline_file::TimelineFile`.
#[deprecated(note = "use `sim_cli::timeline_file::TimelineFile`")]
pub type Saved = sim_cli::timeline_file::TimelineFile<Parameters>;

/// Replaced by `raft::check`.
#[deprecated(note = "use `raft::check`")]
pub fn validate(timeline: &RaftTimeline) -> Result<(), String> {
    check(timeline)
}

/// Replaced by `sim_cli::out`.
#[deprecated(note = "use `sim_cli::out`")]
pub mod out {
    pub use sim_cli::out::{Out, escaped, print_error as complain};
}

/// Replaced by `raft`.
#[deprecated(note = "use `raft`")]
pub mod config {
    pub use crate::raft::{Config, Profile};
}

/// Replaced by `sim_io::checks`.
#[deprecated(note = "use `sim_io::checks`")]
pub mod coverage {
    pub use sim_io::checks::{OPERATIONS_FAILED, OPERATIONS_OK, OPERATIONS_UNKNOWN};
    pub use sim_runner::exercised::unreached;
}
