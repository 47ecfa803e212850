//! The explanations that only real programs need, and what they may see of a run.
//!
//! The crate `sim-diagnosis` provides them. `sim-process` links it, so a program with node processes or task nodes has them without
//! asking, and any other does not compile them.
//!
//! Invariant: a run is the same with and without them. They read finished runs, and make further ones.

use std::ops::Range;

use sim_runner::shrink::{Settings, Shrunk, Watch};
use sim_runtime::verdict::RunReport;

use crate::frozen::Plan;
use crate::simulation::{Core, CoreConfig, CoreTimeline};
use crate::story::TimelineEntries;
pub use crate::story::description::without_middle;
pub use crate::story::diagnosis::{Case, without_ids};
pub use crate::story::files::FileChange;
pub use crate::story::gist::{Decoded, Gist, GistPart, PartKind, SEPARATOR, Transaction};
pub use crate::story::side_by_side::{Row, SideBySide};
pub use crate::story::traffic::Message;
use crate::thread_log::Focus;

/// Reads the messages that begin within these bytes of one direction of a connection. `None` if none begins there.
pub type StreamDecoder = Box<dyn Fn(Range<usize>) -> Option<Decoded>>;

type DecodeSession = fn(requests: &[u8], answers: &[u8]) -> Option<[StreamDecoder; 2]>;
type ShrinkHolds =
    fn(&Core, Shrunk<CoreConfig, Plan>, &Settings, &Watch<CoreConfig, Plan>) -> Shrunk<CoreConfig, Plan>;
type ExplainRace =
    fn(&Core, &CoreTimeline, &RunReport, Focus, is_shrunk: bool, &TimelineEntries) -> Vec<String>;

/// The explanations of an upper crate, which registers them with `inventory::submit!`.
pub struct Diagnoser {
    /// Returns the decoders of the requests and of the answers, if it knows the protocol of a connection.
    pub decode_session: DecodeSession,
    /// Finds two requests whose overlap explains the failure.
    pub find_overlap: fn(&Case<'_>) -> Option<SideBySide>,
    /// Shrinks the holds of a timeline whose faults have been shrunk.
    pub shrink_holds: ShrinkHolds,
    /// Repeats a failing run, and returns the lines that tell the race of its threads.
    pub explain_race: ExplainRace,
}

inventory::collect!(Diagnoser);

impl Diagnoser {
    /// `None` in an executable without real programs.
    pub(crate) fn linked() -> Option<&'static Self> {
        inventory::iter::<Self>.into_iter().next()
    }
}
