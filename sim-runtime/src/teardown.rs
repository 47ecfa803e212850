//! The end of tasks: finished and aborted ones, those of a dead incarnation, those of a world.
//!
//! Invariants: a task is dropped as code of its node; the tasks of an incarnation are dropped in the order of their spawning.
//! Not here: when a node goes down (`lifecycle.rs`).

use std::task::Waker;

use crate::context;
use crate::device::DeviceApi;
use crate::executor::ExecutorState;
use crate::handle::Handle;
use crate::node::{NodeId, Owner};
use crate::panics::{capture_panics, catch_in_drop};
use crate::task::{Runnable, take_woken_outside};
use crate::verdict::Failure;
use crate::wait_reasons::wake;
use crate::world::World;

impl Handle {
    /// Removes a task whose future was dropped, and wakes the task that awaits it.
    pub(crate) fn end_task(&self, id: u32) {
        let core = &self.core;
        let joiner = core.executor.borrow_mut().tasks[id as usize].joiner.take();
        if let Some(joiner) = joiner {
            catch_in_drop("while it woke the task that awaits it", || wake(joiner));
        }
        let ended = core.executor.borrow_mut().tasks.remove(id as usize);
        core.forget_examined_task(&ended);
        drop(ended);
        if core.main.get() == Some(id) {
            core.attention.set(true);
        }
    }

    /// Registers the waker of the task that awaits the end of task `id`.
    pub(crate) fn set_joiner(&self, id: u32, waker: &Waker) {
        let waker = waker.clone();
        self.note_wait(&waker, "join");
        let before = self.core.executor.borrow_mut().tasks[id as usize].joiner.replace(waker);
        drop(before);
    }

    /// The handle of a task was dropped: its result is not wanted.
    pub(crate) fn detach_task(&self, id: u32) {
        let joiner = {
            let task = &mut self.core.executor.borrow_mut().tasks[id as usize];
            task.is_detached = true;
            task.joiner.take()
        };
        drop(joiner);
    }

    pub(crate) fn is_detached(&self, id: u32) -> bool {
        self.core.executor.borrow().tasks[id as usize].is_detached
    }

    /// Drops a task instead of its next poll, and wakes it for that.
    pub(crate) fn abort_task(&self, id: u32) {
        let waker = {
            let task = &mut self.core.executor.borrow_mut().tasks[id as usize];
            task.is_aborted = true;
            task.waker.clone()
        };
        // A handle may be used outside of the world.
        let _entered = context::enter(&self.core);
        waker.wake();
    }

    /// Drops the future of a task, as code of the task's node.
    pub(crate) fn drop_task(&self, task: Runnable) {
        let owner = task.metadata().info.owner;
        self.acting_for(owner, || self.core.guarded(|| drop(task)));
    }

    /// Drops the futures of a dead incarnation, in the order of their spawning.
    pub(crate) fn drop_tasks_of(&self, owner: Owner) {
        // Nodes may be taken down outside of a run.
        let _entered = context::enter(&self.core);
        let wakers = {
            let mut executor = self.core.executor.borrow_mut();
            let held = std::mem::take(&mut executor.nodes[owner.node.index()].held);
            let ready = executor.take_ready_of(owner);
            executor.dead_tasks.extend(held.into_iter().chain(ready));
            let ExecutorState { nodes, tasks, .. } = &mut *executor;
            nodes[owner.node.index()].tasks.wakers(owner, tasks)
        };
        // A task that is woken while its incarnation is dead goes to `dead_tasks`.
        wakers.into_iter().for_each(Waker::wake);
        self.drop_dead_tasks();
    }

    /// Drops what belongs to dead incarnations. Their drops may wake others of them, hence the loop.
    pub(crate) fn drop_dead_tasks(&self) {
        loop {
            let reaped = std::mem::take(&mut self.core.executor.borrow_mut().dead_tasks);
            if reaped.is_empty() {
                return;
            }
            reaped.into_iter().for_each(|task| self.drop_task(task));
        }
    }
}

impl World {
    /// Drops everything of the program, so that the handles in it go too. Later calls find nothing.
    pub(crate) fn drop_program(&mut self) {
        capture_panics();
        let core = self.handle.core.clone();
        let _entered = context::enter(&core);
        // A drop may hang, as a poll may.
        let _under_way = core.under_way(self.steps);
        core.alive.set(Owner::NOBODY);
        let owners: Vec<Owner> = {
            let mut executor = core.executor.borrow_mut();
            let down = executor.nodes.iter_mut().enumerate().map(|(at, node)| {
                node.up = false;
                Owner { node: NodeId(at as u16), incarnation: node.incarnation }
            });
            down.collect()
        };
        for owner in &owners {
            let boot = core.executor.borrow_mut().nodes[owner.node.index()].boot.take();
            self.drop_for(*owner, "while its program was dropped", boot);
        }
        for owner in owners {
            self.caught_for(owner, "while its tasks were dropped", || self.handle.drop_tasks_of(owner));
        }
        // A foreign thread that wakes a task right now holds it until it is in the inbox.
        while !core.executor.borrow().tasks.is_empty() {
            take_woken_outside(core.number).into_iter().for_each(|wake| self.handle.drop_task(wake.task));
            std::hint::spin_loop();
        }
        let end = "while the world was dropped";
        self.caught_for(Owner::HOST, end, || self.handle.devices().for_each(|device| device.clear()));
        let leftovers = {
            let mut executor = core.executor.borrow_mut();
            (executor.yielded.take(), std::mem::take(&mut executor.timers))
        };
        self.drop_for(Owner::HOST, end, leftovers);
        let waiters = core.windows.borrow_mut().clear();
        self.drop_for(Owner::HOST, end, waiters);
        self.drop_for(Owner::HOST, end, core.nested_waits.take());
        self.drop_for(Owner::HOST, end, core.status.end());
        self.drop_invariants();
    }

    pub(crate) fn drop_invariants(&mut self) {
        self.rare_invariants = 0;
        for invariant in std::mem::take(&mut self.invariants) {
            catch_in_drop("while an invariant was dropped", || drop(invariant));
        }
    }

    /// Drops `value` as code of `owner`.
    fn drop_for<T>(&self, owner: Owner, when: &str, value: T) {
        self.caught_for(owner, when, || drop(value));
    }

    fn caught_for(&self, owner: Owner, when: &str, f: impl FnOnce()) {
        let f = || self.handle.core.guarded(f);
        self.handle.acting_for(owner, || catch_in_drop(when, f));
    }
}

impl Drop for World {
    /// # Panics
    /// If the program fails while it is dropped: the run's report exists already, and the failure would be lost.
    fn drop(&mut self) {
        let known = self.handle.core.findings.borrow().failures.len();
        self.drop_program();
        let late = self.handle.core.findings.borrow().failures.get(known).cloned();
        if let Some(Failure { property, evidence, .. }) = late
            && !std::thread::panicking()
        {
            panic!("seed {}: {property}: {evidence} (World::finish reports this)", self.handle.core.seed);
        }
    }
}
