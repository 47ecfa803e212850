//! Assertions, fail points, points and the facts of a Raft: the calls by which production code informs a simulation.
//!
//! Put this crate under `[dependencies]`, and the simulator (`sim-io`, `sim-tokio` or `oracles`) under `[dev-dependencies]`. It does not
//! depend on the simulator, and needs no setup and no `cfg`.
//!
//! ```
//! use sim_hooks::probe::{self, Moment};
//! use sim_hooks::{NodeId, assert_always, assert_sometimes, facts};
//!
//! /// Tests can aim faults at this moment.
//! pub const VOTE_SENT: Moment = Moment::new("vote sent");
//!
//! fn grant_vote(own_term: u64, term: u64, candidate: u16) {
//!     assert_always!(term >= own_term, "no vote is for a past term", "{term} in term {own_term}");
//!     assert_sometimes!(term > own_term + 1, "a voter has missed an election");
//!
//!     facts::vote(term, NodeId(candidate));
//!     // Store the vote and send it.
//!     probe::point(VOTE_SENT);
//! }
//! # grant_vote(1, 2, 3);
//! ```
//!
//! | call | in a simulation |
//! |---|---|
//! | [`assert_always!`] and the other assertions below | fails the run, or counts a situation that the tests should reach |
//! | [`fail_point!`] | is true in some seeds, so that the program takes a rare path |
//! | [`probe::point`] | marks a moment for which faults can wait |
//! | the functions of [`facts`] | report what a server of a Raft does, for the checks of the crate `oracles` |
//!
//! They work in programs that are written for `sim-io`, in task nodes, and in node processes that run a function of the test. A
//! separate executable has no simulator in it, so its calls do nothing.
//!
//! # Outside a simulation
//!
//! In an executable without the simulator, a call evaluates its arguments and reads one pointer. It formats nothing, allocates nothing
//! and never panics. A fail point is the constant `false`.
//!
//! An executable that links the simulator differs in one way: outside a run, a failed assertion panics, as `assert!` does. So it also
//! fails a plain test, and it ends a program that runs on `sim_io::real::run`. A fail point is still `false` there.
//!
//! # Assertions
//!
//! | macro | fails the run if | listed as not covered if |
//! |---|---|---|
//! | [`assert_always!`] | it is false | never reached |
//! | [`assert_always_or_unreachable!`] | it is false | |
//! | [`assert_unreachable!`] | reached | |
//! | [`assert_reachable!`] | | never reached |
//! | [`assert_sometimes!`] | | never true |
//! | [`assert_sometimes_all!`] | | never all true at once |
//! | [`assert_sometimes_each!`] | | never reached |
//! | [`assert_always_greater_than!`] and the other comparisons | it is false | never reached |
//! | [`assert_sometimes_greater_than!`] and the other comparisons | | never true |
//!
//! The names are those of the Antithesis SDK. The message of an assertion is the name of its property in reports. A run goes on after a
//! failure.

// For contributors, in the order in which a call passes through them:
//
// | module | contents |
// |---|---|
// | `macros`, `fail_point`, `probe`, `facts` | the calls |
// | `site`, `measure`, `names` | their arguments: the place of an assertion, its numbers, and names of nodes and moments |
// | `backend` | the way to the simulator; `sim-runtime/src/hooks.rs` is the other end |

mod macros;
mod fail_point;
pub mod probe;
pub mod facts;
mod site;
mod measure;
mod names;
#[doc(hidden)]
pub mod backend;

pub use measure::Measure;
pub use names::NodeId;
