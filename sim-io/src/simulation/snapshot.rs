//! The disks of all nodes at one moment of a run.
//!
//! ```text
//!   first run: counts the steps up to the moment ──► second run: ends after that step ──► copies of the disks
//! ```
//!
//! Whether a step is the last one up to a moment is known only after the next. Looking at a disk writes mapped files back, which
//! would change the rest of the run, so the run ends there.

use std::cell::{Cell, RefCell};
use std::ops::ControlFlow;
use std::rc::Rc;

use sim_runner::isolation::{as_repeat, isolated};
use sim_runtime::NodeId;
use sim_runtime::invariant::{Invariant, View};
use sim_runtime::observer::{RunObserver, StepView};
use sim_runtime::trace::Kind;
use sim_runtime::verdict::{Findings, RunReport};
use sim_runtime::waiting_loops::until_known;

use super::{Core, CoreTimeline, Parameters, Simulation, SimulationTimeline, erase_timeline};
use crate::fs::{DiskSnapshot, Side};

/// The disks at one moment.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Snapshot {
    /// The number of records up to the moment.
    pub records: u64,
    /// The disk of each node.
    pub disks: Vec<(NodeId, DiskSnapshot)>,
    /// The report of the run up to the moment.
    #[doc(hidden)]
    pub report: Option<RunReport>,
}

impl<P: Parameters> Simulation<P> {
    /// Runs a timeline up to and including the virtual time `at_ns`, or to its end if that is earlier or `at_ns` is `None`, and copies
    /// one side of every disk.
    pub fn snapshot(&self, timeline: &SimulationTimeline<P>, at_ns: Option<u64>, side: Side) -> Snapshot {
        self.core.snapshot(&erase_timeline(timeline), at_ns, side)
    }
}

impl Core {
    /// See [`Simulation::snapshot`].
    pub fn snapshot(&self, timeline: &CoreTimeline, at_ns: Option<u64>, side: Side) -> Snapshot {
        let run = |until_ns, last_step| {
            as_repeat(|| {
                until_known(timeline.seed, || {
                    isolated(|context| {
                        let limit = Rc::new(Limit { until_ns, last_step, steps: Cell::new(0) });
                        let snapshot = Rc::<RefCell<Snapshot>>::default();
                        let copier = Copier { side, snapshot: snapshot.clone() };
                        let context = context.with_observer(limit.clone());
                        let report = self
                            .play(timeline, &context, false, Box::new(|world| world.attach(copier)))
                            .report;
                        (
                            limit.steps.get(),
                            report.steps,
                            Snapshot { report: Some(report), ..snapshot.take() },
                        )
                    })
                })
            })
        };
        match run(at_ns.unwrap_or(u64::MAX), u64::MAX) {
            (steps_in_time, steps, snapshot) if steps_in_time == steps => snapshot,
            (steps_in_time, ..) => run(u64::MAX, steps_in_time).2,
        }
    }
}

/// Ends a run at the first step after a time, or after a number of steps.
struct Limit {
    until_ns: u64,
    last_step: u64,
    /// The steps up to the time.
    steps: Cell<u64>,
}

impl RunObserver for Limit {
    fn observes_steps(&self) -> bool {
        true
    }

    fn on_step(&self, world: &StepView<'_>) -> ControlFlow<()> {
        if world.now_ns() > self.until_ns {
            return ControlFlow::Break(());
        }
        self.steps.set(world.steps());
        if world.steps() < self.last_step { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }
}

/// Copies the disks when the run has ended.
struct Copier {
    side: Side,
    snapshot: Rc<RefCell<Snapshot>>,
}

impl Invariant for Copier {
    fn name(&self) -> &'static str {
        "snapshot"
    }

    fn concerns(&self, _kind: Kind) -> bool {
        false
    }

    fn observe(&mut self, _view: &View<'_>, _found: &mut Findings) {}

    fn finish(&mut self, view: &View<'_>, _found: &mut Findings) {
        let (first, held) = view.held();
        let records = first + held.len() as u64;
        let nodes = (1..view.node_count()).map(NodeId);
        let disks = nodes.map(|node| (node, DiskSnapshot::take(view, node, self.side))).collect();
        self.snapshot.replace(Snapshot { records, disks, report: None });
    }
}
