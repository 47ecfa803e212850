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
use sim_runtime::observer::{RunObserver, StepView};
use sim_runtime::verdict::RunReport;
use sim_runtime::{NodeId, Occasion, World};
use sim_world::fs::DiskSnapshot;

use super::{Core, CoreTimeline, Parameters, Simulation, SimulationTimeline, erase_timeline};
use crate::fs::Side;

/// The disks at one moment.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Snapshot {
    /// The number of records up to the moment.
    pub records: u64,
    /// The disk of each node.
    pub disks: Vec<(NodeId, DiskSnapshot)>,
    /// The report of the run up to the moment.
    pub report: Option<RunReport>,
}

#[doc(hidden)]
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
                self.found_loops().until_known(timeline.seed, || {
                    isolated(|context| {
                        let limit = Rc::new(Limit { until_ns, last_step, steps: Cell::new(0) });
                        let snapshot = Rc::<RefCell<Snapshot>>::default();
                        let copy = |world: &mut World| copy_at_end(world, side, snapshot.clone());
                        let context = context.with_observer(limit.clone());
                        let report = self.play(timeline, &context, false, Box::new(copy)).report;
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

/// Copies the disks when the run has ended. An invariant cannot do that: writing mapped files back adds records, and the panic of
/// another invariant would drop it.
fn copy_at_end(world: &mut World, side: Side, snapshot: Rc<RefCell<Snapshot>>) {
    world.inspect_with(Box::new(move |world, occasion| {
        if occasion == Occasion::End {
            let world = world.handle();
            let records = world.record_count();
            snapshot.replace(Snapshot { records, disks: DiskSnapshot::take_all(&world, side), report: None });
        }
    }));
}
