//! The pilot run: lists the moments of a timeline, and classes them.
//!
//! Invariant: the pilot run has the digest of the timeline's ordinary run.

use std::cell::RefCell;
use std::rc::Rc;

use sim_ordered::{CompactSort, OrderedMap};
use sim_runner::isolation::isolated;
use sim_runtime::decision::{Decision, DecisionLog, Decisions, MarkedWait};
use sim_runtime::export::interned;
use sim_runtime::verdict::RunReport;
use sim_runtime::{Handle, NodeId};
use sim_world::moments::{Classifier, MomentAim, MomentClass, MomentKind, Moments, Passed};

use super::random_names::folded;
use crate::simulation::{Core, CoreTimeline};

/// One moment of the pilot run.
#[derive(Copy, Clone, Debug)]
pub(crate) struct PilotMoment {
    /// Among all moments of the run.
    pub ordinal: u64,
    pub node: NodeId,
    pub peer: Option<NodeId>,
    pub at_ns: u64,
    /// Counted from `at_ns`.
    pub aim: MomentAim<'static>,
    /// Its index in [`Pilot::classes`].
    pub class: usize,
    pub may_fail: bool,
    pub callers: usize,
    /// Whether its node has data, and whether it has names, that are not durable.
    pub unsynced: (bool, bool),
    /// For the wait of a marked future: the ways to drop it there.
    pub drops: Option<[Decision; 3]>,
}

pub(crate) struct Pilot {
    pub report: RunReport,
    pub moments: Vec<PilotMoment>,
    /// In the order of their first moments.
    pub classes: Vec<MomentClass>,
    /// The program has chosen the moments.
    pub is_limited: bool,
    /// A marked future has waited, also if that was before the first moment.
    pub has_marks: bool,
}

impl Pilot {
    /// Runs `timeline`, and keeps the moments from `from_ns` to the end of the faults.
    pub fn run(simulation: &Core, timeline: &CoreTimeline, from_ns: u64) -> Self {
        let (processes, workloads) = (timeline.config.processes, timeline.config.workloads);
        simulation.found_loops().until_known(timeline.seed, || {
            isolated(|context| {
                let recorder =
                    Recorder { nodes: Classifier { processes, workloads }, from_ns, ..Recorder::default() };
                let recorder = Rc::new(RefCell::new(recorder));
                let shared = recorder.clone();
                let log = DecisionLog::new(Decisions::with_waits().into());
                let played = simulation.play(
                    timeline,
                    &context.with_decisions(log.clone()),
                    false,
                    Box::new(|world| {
                        world
                            .handle()
                            .device::<Moments>()
                            .record(move |world, passed| shared.borrow_mut().add(world, passed));
                    }),
                );
                log.borrow().waits().iter().for_each(|wait| recorder.borrow_mut().add_wait(wait));
                let Recorder { moments, classes, is_limited, .. } = recorder.take();
                let mut classes: Vec<_> = classes.into_iter().collect();
                classes.compact_sort_by_key(|(_, index)| *index);
                Self {
                    report: played.report,
                    moments,
                    is_limited,
                    has_marks: !log.borrow().waits().is_empty(),
                    classes: classes.into_iter().map(|(class, _)| class).collect(),
                }
            })
        })
    }
}

#[derive(Default)]
struct Recorder {
    nodes: Classifier,
    from_ns: u64,
    is_limited: bool,
    moments: Vec<PilotMoment>,
    classes: OrderedMap<MomentClass, usize>,
    /// The calls at the instant of the latest moment.
    at_instant: OrderedMap<(NodeId, MomentKind, &'static str), u32>,
}

impl Recorder {
    fn add(&mut self, world: &Handle, &Passed { ordinal, call, callers }: &Passed<'_>) {
        let (node, at_ns) = (call.owner.node, world.now_ns());
        // A plan cannot name a twin.
        if at_ns < self.from_ns || node.0 > self.nodes.processes + self.nodes.workloads {
            return;
        }
        if self.moments.last().is_some_and(|latest| latest.at_ns < at_ns) {
            self.at_instant.clear();
        }
        let object = interned(&(call.object)());
        let nth = self.at_instant.entry((node, call.kind, object)).or_default();
        *nth += 1;
        if let Some(is_wanted) = &*world.device::<Moments>().limit.borrow() {
            self.is_limited = true;
            if !is_wanted(call.kind, node, call.peer) {
                return;
            }
        }
        let aim = MomentAim { kind: call.kind, nth: *nth, object };
        let (class, next) = (self.nodes.class(world, call, &folded(object), callers), self.classes.len());
        let unsynced = class.unsynced();
        let class = *self.classes.entry(class).or_insert(next);
        let (peer, may_fail) = (call.peer, call.may_fail);
        self.moments.push(PilotMoment {
            ordinal,
            node,
            peer,
            at_ns,
            aim,
            class,
            may_fail,
            callers,
            unsynced,
            drops: None,
        });
    }

    /// These moments follow all others, and so change none of their numbers.
    fn add_wait(&mut self, wait: &MarkedWait) {
        if wait.at_ns < self.from_ns {
            return;
        }

        let next = self.classes.len();
        self.moments.push(PilotMoment {
            ordinal: self.moments.last().map_or(0, |last| last.ordinal + 1),
            node: wait.node,
            peer: None,
            at_ns: wait.at_ns,
            aim: MomentAim { kind: MomentKind::Wait, nth: 1, object: interned(&wait.place) },
            class: *self.classes.entry(self.nodes.class_of_wait(wait)).or_insert(next),
            may_fail: false,
            callers: 0,
            unsynced: (false, false),
            drops: Some(wait.drops()),
        });
    }
}
