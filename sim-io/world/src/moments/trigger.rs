//! The aims of faults that wait for their moments.
//!
//! Invariant: a class is found without a pilot run, from the moments that have passed. Its call is then named as a timeline can
//! name it, so that a timeline with that name repeats the run.

use std::cell::OnceCell;

use sim_ordered::OrderedSet;
use sim_runtime::export::interned;
use sim_runtime::{Handle, NodeId};

use super::{AutomaticAim, MomentAim, MomentClass, MomentKind, Passed, Striker};

struct Trigger {
    fault: u32,
    /// The `nth` of a call counts down.
    aim: AutomaticAim,
    node: Option<NodeId>,
    after_ns: u64,
    /// The classes since `after_ns`, if the aim is one.
    seen: OrderedSet<MomentClass>,
}

#[derive(Default)]
pub(super) struct Triggers {
    waiting: Vec<Trigger>,
    /// The earliest `after_ns` of those.
    earliest_ns: Option<u64>,
    instant_ns: u64,
    /// The calls at that instant, while an aim waits for a class.
    calls: Vec<(NodeId, MomentKind, String)>,
}

impl Triggers {
    pub fn add(&mut self, fault: u32, aim: AutomaticAim, node: Option<NodeId>, after_ns: u64) {
        self.waiting.push(Trigger { fault, aim, node, after_ns, seen: OrderedSet::new() });
        self.earliest_ns = Some(self.earliest_ns.map_or(after_ns, |known_ns| known_ns.min(after_ns)));
    }

    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Whether the time of any aim has come.
    pub fn is_armed(&self, now_ns: u64) -> bool {
        self.earliest_ns.is_some_and(|earliest_ns| earliest_ns <= now_ns)
    }

    /// Returns the faults whose moment this is.
    pub(crate) fn take_due(
        &mut self,
        world: &Handle,
        moment: &Passed<'_>,
        striker: &dyn Striker,
    ) -> Vec<u32> {
        let (call, node, now_ns) = (moment.call, moment.call.owner.node, world.now_ns());
        if !self.is_armed(now_ns) {
            return Vec::new();
        }
        let (object, class) = (OnceCell::new(), OnceCell::new());
        let object = || object.get_or_init(call.object).as_str();
        let class =
            || class.get_or_init(|| striker.classifier().class(world, call, object(), moment.callers));
        let mut awaits_class = false;
        let is_due = |trigger: &mut Trigger| match &mut trigger.aim {
            _ if now_ns < trigger.after_ns || trigger.node.is_some_and(|wanted| wanted != node) => false,
            AutomaticAim::Call(aim) => {
                aim.nth -= u32::from(aim.kind == call.kind && aim.object == object());
                aim.nth == 0
            }
            AutomaticAim::NewClass { nth } => {
                awaits_class = true;
                if striker.fits(trigger.fault, moment) && !trigger.seen.contains(class()) {
                    trigger.seen.insert(class().clone());
                }
                trigger.seen.len() == *nth as usize
            }
        };
        let due: Vec<_> = self.waiting.extract_if(.., is_due).collect();
        if !due.is_empty() {
            self.earliest_ns = self.waiting.iter().map(|trigger| trigger.after_ns).min();
        }
        if awaits_class {
            let nth = self.count(now_ns, (node, call.kind, object().to_owned()));
            for trigger in due.iter().filter(|trigger| !trigger.seen.is_empty()) {
                striker.found(
                    trigger.fault,
                    MomentAim { kind: call.kind, nth, object: interned(object()) },
                    node,
                );
            }
        }
        due.iter().map(|trigger| trigger.fault).collect()
    }

    /// Returns the number of such calls at this instant, with this one.
    fn count(&mut self, now_ns: u64, call: (NodeId, MomentKind, String)) -> u32 {
        if std::mem::replace(&mut self.instant_ns, now_ns) != now_ns {
            self.calls.clear();
        }
        let earlier = self.calls.iter().filter(|earlier| **earlier == call).count();
        self.calls.push(call);
        earlier as u32 + 1
    }
}
