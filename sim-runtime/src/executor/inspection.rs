//! Stops a world between two steps for a debugger, and runs a debugger's own task in it. Snapshots of disks use the stop at the end.
//!
//! Invariant: an inspector that only looks changes nothing. After [`World::abandon`], the world no longer follows its timeline.
//! Not here: the debugger (the crate `sim-debug`).

use std::rc::Rc;

use crate::handle::Handle;
use crate::node::{Boot, NodeId, Owner};
use crate::verdict::Failure;
use crate::world::World;

/// The time of a call of an inspector.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Occasion {
    /// The invariants have seen the records of the last step.
    BetweenSteps,
    /// The invariants have had their last word. The tasks still exist.
    End,
}

pub(crate) type Inspector = Box<dyn FnMut(&mut World, Occasion)>;

#[doc(hidden)]
impl World {
    /// Calls `inspector` before each step, and at the end.
    pub fn inspect_with(&mut self, inspector: Inspector) {
        self.inspector = Some(inspector);
    }

    #[cold]
    pub(crate) fn inspect(&mut self, occasion: Occasion) {
        if let Some(mut inspector) = self.inspector.take() {
            inspector(self, occasion);
            self.inspector = Some(inspector);
            self.handle.core.attention.set(true);
        }
    }

    /// The virtual time of the next step. `None` if nothing can run again.
    pub fn next_step_ns(&self) -> Option<u64> {
        let (executor, now_ns) = (self.handle.core.executor.borrow(), self.handle.now_ns());
        if executor.ready.is_empty() && executor.yielded.is_empty() {
            executor.timers.earliest_ns().map(|deadline_ns| deadline_ns.max(now_ns))
        } else {
            Some(now_ns)
        }
    }

    /// Ends the run without judging it.
    pub fn abandon(&mut self) {
        self.drop_invariants();
        self.handle.core.limit_ns.set(u64::MAX);
        self.handle.core.end();
    }

    /// In an abandoned run: lets a node run tasks. One that is down boots without its program.
    pub fn wake_machine(&mut self, id: NodeId) -> Owner {
        if !self.handle.is_up(id) {
            let idle: Boot = Rc::new(|| Box::pin(std::future::pending()));
            let _program = self.handle.core.executor.borrow_mut().nodes[id.index()].boot.replace(idle);
            self.handle.boot(id);
        }
        self.handle.resume(id);
        Owner { node: id, incarnation: self.handle.incarnation(id) }
    }

    /// In an abandoned run: takes one step, in which only a task runs whose node and name are admitted. Returns false if there is
    /// no such step up to `until_ns`.
    pub fn step_only(&mut self, admits: &dyn Fn(NodeId, &str) -> bool, until_ns: u64) -> bool {
        let core = self.handle.core.clone();
        self.tidy(&self.handle.core.clone());
        let waiting = {
            let executor = &mut *core.executor.borrow_mut();
            executor.ready.extract(|task| {
                let task = &executor.tasks[task.metadata().id as usize];
                !admits(task.info.owner.node, task.name)
            })
        };
        let has_step = self.next_step_ns().is_some_and(|next_ns| next_ns <= until_ns);
        if has_step {
            self.step(&core);
        }
        waiting.into_iter().for_each(|task| core.schedule(task));
        has_step
    }
}

#[doc(hidden)]
impl Handle {
    /// The failure that is the verdict so far.
    pub fn first_failure(&self) -> Option<Failure> {
        self.core.findings.borrow().first().cloned()
    }

    /// `None` unless it is a recent record.
    pub fn node_of_record(&self, ordinal: u64) -> Option<NodeId> {
        let trace = self.core.trace.borrow();
        let (first, held) = trace.held();
        Some(held.get(usize::try_from(ordinal.checked_sub(first)?).ok()?)?.node)
    }
}
