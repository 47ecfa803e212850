//! Which faults of a timeline strike in a run, and at which lines its threads are held.

use sim_runner::isolation::isolated;
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::RunReport;
use sim_runtime::{NodeId, World};
use sim_world::holds::{HeldLine, Holds, is_hold};
use sim_world::test_results::{TestLog, TestResults};

use super::attempts::AttemptCount;
use super::{Core, CoreRecorded, CoreTimeline};
use crate::plan::{self, Entry};

/// A lookup reads a stack, which takes up to a millisecond.
const MOST_LOOKUPS: u32 = 500;
/// With more lines, a search would rarely hold threads at the few that matter.
const MOST_LINES: usize = 16;

/// What has taken effect in one run.
#[derive(Clone, Default, Debug)]
pub struct Struck {
    /// All faults of the timeline, other than holds.
    pub faults: Vec<StruckFault>,
    /// The number of holds. `None` if the timeline has none.
    pub holds: Option<u64>,
    /// The lines of the program's own code that have had a hold.
    pub lines: Vec<HeldLine>,
    /// Whether those are all, and are few enough to say where the failure has its cause.
    pub are_lines_telling: bool,
    /// What the test commands of the run have reported.
    pub tests: Vec<TestResults>,
    /// The attempts of the run, if its timeline is narrowed.
    pub attempts: AttemptCount,
}

/// One fault of a timeline.
#[derive(Clone, Debug)]
pub struct StruckFault {
    /// Its id in the timeline.
    pub id: u32,
    /// What it does.
    pub words: String,
    /// Otherwise its moment did not come, or it found nothing to do.
    pub has_struck: bool,
}

impl Core {
    /// [`Core::run_observed`], which also returns what has taken effect.
    pub fn run_with_strikes(
        &self,
        timeline: &CoreTimeline,
        observe: Box<dyn FnOnce(&mut World) + Send + '_>,
    ) -> (RunReport, Struck) {
        isolated(|context| {
            let (played, struck) = self.play_with_strikes(timeline, &context, false, observe);
            (played.report, struck)
        })
    }

    pub(super) fn play_with_strikes(
        &self,
        timeline: &CoreTimeline,
        context: &RunContext,
        is_recorded: bool,
        observe: Box<dyn FnOnce(&mut World) + '_>,
    ) -> (CoreRecorded, Struck) {
        let mut holds = None;
        let mut tests = None;
        let observe = |world: &mut World| {
            holds.insert(Holds::of(&world.handle())).lookups_left.set(MOST_LOOKUPS);
            tests = Some(TestLog::request(&world.handle()));
            observe(world);
        };
        let played = self.play(timeline, context, is_recorded, Box::new(observe));
        let holds = holds.expect("the function was called");
        let tests = tests.expect("the function was called").commands.take();

        let plan = &timeline.plan;
        let name = |node: NodeId| played.run.node_name(node);
        let outcome = |fault: &Entry| StruckFault {
            id: fault.id,
            words: plan::describe(fault, &name).unwrap_or_else(|| fault.action.name().to_owned()),
            has_struck: played.struck.faults.iter().any(|begun| begun.id == fault.id),
        };
        let faults = plan.faults.iter().filter(|fault| must_strike(fault)).map(outcome).collect();

        let lines = holds.lines.take();
        let count = holds.all.borrow().len();
        // Many holds and no line mean that the program's own frames cannot be read, as in Node.
        let are_lines_telling =
            !holds.lacks_lines.get() && if lines.is_empty() { count } else { lines.len() } <= MOST_LINES;

        let holds = plan.faults.iter().any(is_hold).then_some(count as u64);
        let attempts = self.count_attempts(timeline, &played.report);
        (played, Struck { faults, holds, lines, are_lines_telling, tests, attempts })
    }
}

/// Whether a fault other than holds is expected to strike a correct program, too.
pub(super) fn must_strike(fault: &Entry) -> bool {
    !is_hold(fault) && !fault.action.steers_workloads() && !fault.trigger.is_unexpected()
}
