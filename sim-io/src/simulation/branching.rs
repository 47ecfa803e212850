//! Runs that share their boot, so that they can begin at a snapshot of it.
//!
//! ```text
//!   timeline ──the program──► timeline of the boot ──run──► Run::end_boot ──► seed, configuration and faults of the timeline
//! ```
//!
//! Invariant: a run from zero takes the same two steps as one from a snapshot. Its boot cannot see the rest of its timeline.
//! Not here: the snapshots (crate `sim-process`).

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use sim_ordered::CompactSort;
use sim_runner::isolation::is_repeat;
use sim_runtime::branch::SentReport;
use sim_runtime::invariant::{Invariant, View};
use sim_runtime::monitor::RunMonitor;
use sim_runtime::observer::RunContext;
use sim_runtime::trace::Kind;
use sim_runtime::verdict::{Findings, RunReport};
use sim_runtime::{Handle, World, waiting_loops};

use super::{
    Core, CoreRun, CoreTimeline, MS, Parameters, Run, Simulation, SimulationTimeline, erase_timeline,
    typed_timeline,
};
use crate::frozen;
use crate::fs::Disks;
use crate::moments::Moments;
use crate::plan::FullPlan;

/// A run that is to begin at a snapshot.
pub struct Branch<'a> {
    /// Runs with equal keys can use the same snapshot.
    pub key: String,
    /// Its seed.
    pub seed: u64,
    /// Its timeline.
    pub request: String,
    /// That of its watchdog.
    pub monitor: &'a Arc<RunMonitor>,
    /// Boots, calls its argument, goes on with the request that this returns, and returns the result.
    pub play: &'a dyn Fn(Box<dyn FnOnce() -> String>) -> Option<String>,
}

/// Returns the result of [`Branch::play`], or `None` if the run has to begin at zero.
pub type Snapshots = fn(&Branch<'_>) -> Option<String>;

type BootOf = dyn Fn(&CoreTimeline) -> Option<CoreTimeline> + Send + Sync;

pub(super) struct Branching {
    pub(super) boot_of: Box<BootOf>,
    snapshots: Snapshots,
}

impl<P: Parameters> Simulation<P> {
    /// A timeline for which `boot_of` returns another runs as that one, until the program calls [`Run::end_boot`] or the faults begin.
    /// Its nodes, clocks, schedule and time limit stay those of the boot.
    #[doc(hidden)]
    #[must_use]
    pub fn branching(
        mut self,
        boot_of: fn(SimulationTimeline<P>) -> Option<SimulationTimeline<P>>,
        snapshots: Snapshots,
    ) -> Self {
        let boot_of = Box::new(move |timeline: &_| Some(erase_timeline(&boot_of(typed_timeline(timeline))?)));
        self.core.branching = Some(Arc::new(Branching { boot_of, snapshots }));
        self
    }
}

/// Replaces the timeline of a run when its boot has ended.
pub(super) type Successor = Box<dyn FnOnce() -> CoreTimeline>;

/// The plan of a run, and what its boot ends with.
#[derive(Default)]
pub(super) struct Script {
    pub(super) plan: RefCell<FullPlan>,
    pub(super) successor: RefCell<Option<(CoreRun, Successor)>>,
    pub(super) has_rounds: Cell<bool>,
}

#[doc(hidden)]
impl<P> Run<P> {
    /// Whether it is in a boot that other runs share.
    pub fn is_booting(&self) -> bool {
        self.shared::<Script>().successor.borrow().is_some()
    }

    /// Ends that boot, if there is one. The program configures the links and the usual disks.
    pub fn end_boot(&self) {
        let script = self.shared::<Script>();
        let Some((run, successor)) = script.successor.take() else { return };
        let timeline = successor();
        Handle::current().branch(timeline.seed, frozen::conditions(&timeline.overrides).cloned().collect());
        run.configure_branch(&timeline.config);
        for (node, disk) in &timeline.config.bad_disks {
            Handle::current().device::<Disks>().configure_node(*node, disk.clone());
        }
        script.plan.replace(FullPlan::of(&timeline));
    }
}

/// What sweeps and shrinking learn of a run, besides its report.
pub(super) struct Course {
    pub(super) struck: FullPlan,
    /// See [`Moments::struck`].
    pub(super) moments: Vec<(u32, u64)>,
    /// The times of the records that its failure is about, if runs are costly.
    pub(super) evidence_ns: Vec<u64>,
    pub(super) has_rounds: bool,
}

/// A report and its [`Course`].
type Sent = (SentReport, CoreTimeline, Vec<(u32, u64)>, Vec<u64>, bool);

impl Core {
    /// Runs `timeline`, from a snapshot if it can. That pays only if further runs follow.
    pub fn run_among_others(&self, timeline: &CoreTimeline, context: &RunContext) -> RunReport {
        self.course(timeline, context).0
    }

    /// The same with its course.
    pub(super) fn course(&self, timeline: &CoreTimeline, context: &RunContext) -> (RunReport, Course) {
        self.course_from_snapshot(timeline, context)
            .unwrap_or_else(|| self.course_here(timeline, context, None))
    }

    fn course_from_snapshot(
        &self,
        timeline: &CoreTimeline,
        context: &RunContext,
    ) -> Option<(RunReport, Course)> {
        // A run that confirms another must show that `replay` will.
        let branching = self.branching.as_ref().filter(|_| !is_repeat())?;
        let text = |timeline: &CoreTimeline| serde_json::to_string(timeline).ok();
        let key = format!("{:p} {}", *branching, text(&(branching.boot_of)(timeline)?)?);
        let play = |next_request: Box<dyn FnOnce() -> String>| {
            let core = self.clone();
            let successor = Box::new(move || {
                let mut timeline = serde_json::from_str(&next_request()).expect("a request is a timeline");
                core.decode(&mut timeline).expect("it is one of this simulation");
                timeline
            });
            let (report, Course { struck, moments, evidence_ns, has_rounds }) =
                self.course_here(timeline, context, Some(successor));
            // Only the process that has found a loop knows it.
            let report = Some(report).filter(|report| !waiting_loops::has_found(report))?;
            let sent: Sent =
                (SentReport::of(report)?, struck.put_in(timeline), moments, evidence_ns, has_rounds);
            serde_json::to_string(&sent).ok()
        };
        let (seed, request, monitor) = (timeline.seed, text(timeline)?, context.only_monitor()?);
        let result = (branching.snapshots)(&Branch { key, seed, request, monitor, play: &play })?;
        let (report, struck, moments, evidence_ns, has_rounds): Sent = serde_json::from_str(&result).ok()?;
        let mut struck = FullPlan::of(&struck);
        struck.faults.compact_sort_by_key(|fault| (fault.from_ns, fault.id));
        Some((report.received_in(context), Course { struck, moments, evidence_ns, has_rounds }))
    }

    fn course_here(
        &self,
        timeline: &CoreTimeline,
        context: &RunContext,
        successor: Option<Successor>,
    ) -> (RunReport, Course) {
        let (times, mut moments) = (RecordTimes::default(), None);
        let watch = |world: &mut World| {
            moments = Some(world.handle().device::<Moments>());
            if self.is_costly {
                world.attach(times.clone());
            }
        };
        let played = self.play_with(timeline, context, false, Box::new(watch), successor);
        let (report, has_rounds) = (played.report, played.run.shared::<Script>().has_rounds.get());
        let failure = report.findings.first();
        let named =
            failure.and_then(|it| report.findings.compared(it)).into_iter().flat_map(|it| &it.records);
        let mut evidence_ns: Vec<u64> = named.filter_map(|record| times.of(*record)).collect();
        if evidence_ns.is_empty() {
            evidence_ns.extend(failure.map(|failure| failure.time_ns));
        }
        let moments = moments.map(|moments| moments.struck()).unwrap_or_default();
        (report, Course { struck: played.struck, moments, evidence_ns, has_rounds })
    }
}

/// The first record of each millisecond that has any, with the end of that millisecond. It looks when other invariants do, and so
/// changes nothing in a run.
#[derive(Clone, Default)]
struct RecordTimes(Rc<RefCell<Vec<(u64, u64)>>>);

impl RecordTimes {
    fn of(&self, record: u64) -> Option<u64> {
        let firsts = self.0.borrow();
        let after = firsts.partition_point(|(first, _)| *first <= record);
        Some(firsts[after.checked_sub(1)?].1)
    }
}

impl Invariant for RecordTimes {
    fn name(&self) -> &'static str {
        "times of records"
    }

    fn concerns(&self, _: Kind) -> bool {
        false
    }

    fn observe(&mut self, view: &View<'_>, _: &mut Findings) {
        let mut firsts = self.0.borrow_mut();
        for (ordinal, record) in (view.first_fresh()..).zip(view.fresh()) {
            let end_ns = (record.time_ns / MS + 1) * MS;
            if firsts.last().is_none_or(|(_, last_ns)| *last_ns < end_ns) {
                firsts.push((ordinal, end_ns));
            }
        }
    }
}
