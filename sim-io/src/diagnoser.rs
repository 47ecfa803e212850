//! The checks and explanations that only real programs need, and what they may see of a run.
//!
//! The crate `sim-diagnosis` provides them. `sim-process` links it, so a program with node processes or task nodes has them without
//! asking, and any other does not compile them.
//!
//! Invariant: a run has the same digest with and without them. They judge and read finished runs, and make further ones.

pub mod causes;

use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use sim_runner::shrink::{Settings, Shrunk, Watch};
use sim_runtime::Handle;
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::RunReport;
use sim_world::thread_log::Focus;

use crate::plan::Plan;
use crate::simulation::{Core, CoreConfig, CoreRun, CoreTimeline};
use crate::story::TimelineEntries;
pub use crate::story::description::without_middle;
pub use crate::story::diagnosis::{Case, without_ids};
pub use crate::story::files::FileChange;
use crate::story::frames::Frame;
pub use crate::story::gist::{Decoded, Gist, GistPart, PartKind, SEPARATOR, Transaction};
pub use crate::story::side_by_side::{Row, SideBySide};
pub use crate::story::traffic::Message;

/// Reads the messages that begin within these bytes of one direction of a connection. `None` if none begins there.
pub type StreamDecoder = Box<dyn Fn(Range<usize>) -> Option<Decoded>>;

type DecodeSession = fn(requests: &[u8], answers: &[u8]) -> Option<[StreamDecoder; 2]>;
type ShrinkHolds =
    fn(&Core, Shrunk<CoreConfig, Plan>, &Settings, &Watch<CoreConfig, Plan>) -> Shrunk<CoreConfig, Plan>;
type ExplainRace =
    fn(&Core, &CoreTimeline, &RunReport, Focus, is_shrunk: bool, &TimelineEntries) -> Vec<String>;

/// The explanations of an upper crate, which registers them with `inventory::submit!`.
pub struct Diagnoser {
    /// Is called whenever a simulation is given its nodes, on the thread of the test.
    pub new_thread_check: fn() -> Arc<dyn ThreadCheck>,
    /// Returns the decoders of the requests and of the answers, if it knows the protocol of a connection.
    pub decode_session: DecodeSession,
    /// Returns the messages of one direction of a connection, if it knows their protocol.
    pub split_stream: fn(&[u8]) -> Option<Vec<Frame>>,
    /// Returns such a message in words.
    pub describe_message: fn(&[u8]) -> Option<String>,
    /// Finds two requests whose overlap explains the failure.
    pub find_overlap: fn(&Case<'_>) -> Option<SideBySide>,
    /// Shrinks the holds of a timeline whose faults have been shrunk.
    pub shrink_holds: ShrinkHolds,
    /// Repeats a failing run, and returns the lines that tell the race of its threads.
    pub explain_race: ExplainRace,
    /// See [`causes::shrink_to_causes`].
    pub shrink_to_causes: causes::ShrinkToCauses,
}

inventory::collect!(Diagnoser);

impl Diagnoser {
    /// `None` in an executable without real programs.
    pub(crate) fn linked() -> Option<&'static Self> {
        inventory::iter::<Self>.into_iter().next()
    }

    pub(crate) fn thread_check() -> Option<Arc<dyn ThreadCheck>> {
        Self::linked().map(|diagnoser| (diagnoser.new_thread_check)())
    }
}

/// Finds threads that the task nodes of one simulation share with other nodes, other runs or the test.
pub trait ThreadCheck: Send + Sync {
    /// The caller is about to run the simulation.
    fn note_threads_of_caller(&self);
    /// Is called before a run begins.
    fn watch(self: Arc<Self>, world: &Handle) -> Rc<dyn ThreadsOfRun>;
}

/// What a [`ThreadCheck`] keeps of one run.
pub trait ThreadsOfRun {
    /// Is called after the last step, while the nodes still wait.
    fn note_end_of_run(&self, world: &Handle, run: &CoreRun, is_test: bool);
    /// Makes `report` undecided if the run depends on such a thread. That can take further runs.
    fn judge(&self, core: &Core, timeline: &CoreTimeline, context: &RunContext, report: &mut RunReport);
}
