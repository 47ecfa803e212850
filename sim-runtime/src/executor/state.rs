//! The state of the executor.
//!
//! ```text
//!   wake ──► its incarnation is dead? ──yes──► dead tasks, dropped before the next step
//!            its node is paused or holds wakes? ──yes──► held tasks of the node
//!            else ──► run queue
//! ```
//!
//! One value in one cell, because every step needs most of it.
//!
//! Invariants: no code of programs runs while the cell is borrowed, except schedulers; a woken task is in exactly one
//! queue.
//! Not here: the loop (`mod.rs`).

use std::task::Waker;

use super::contests::Contests;
use super::held_wakes::{hold, passes_at_once};
use super::run_queue::RunQueue;
use crate::node::{Node, NodeId, Owner};
use crate::schedule::Ranking;
use crate::task::{Runnable, TaskKey, TaskTable};
use crate::timer::Timers;
use crate::world::Core;
use crate::yielding::Yielded;

pub(crate) struct ExecutorState {
    pub(crate) timers: Timers,
    pub(crate) ready: RunQueue,
    pub(crate) yielded: Yielded,
    pub(crate) ranking: Ranking,
    contests: Option<Box<Contests>>,
    pub(crate) tasks: TaskTable,
    /// Tasks of dead incarnations, to be dropped before the next step.
    pub(crate) dead_tasks: Vec<Runnable>,
    pub(crate) nodes: Vec<Node>,
}

impl ExecutorState {
    pub(crate) fn new(ranking: Ranking, contests: Option<Box<Contests>>, host: Node) -> Self {
        Self {
            timers: Timers::default(),
            ready: RunQueue::default(),
            yielded: Yielded::default(),
            ranking,
            contests,
            tasks: TaskTable::new(),
            dead_tasks: Vec::new(),
            nodes: vec![host],
        }
    }

    #[inline]
    pub(crate) fn is_live(&self, owner: Owner) -> bool {
        self.nodes.get(owner.node.index()).is_some_and(|node| node.is_live(owner.incarnation))
    }

    /// Takes the ready task that runs next.
    #[inline(always)]
    pub(crate) fn next_task(&mut self, now_ns: u64) -> Option<Runnable> {
        let Self { ready, ranking, contests, tasks, .. } = self;
        ready.pop(ranking.is_pure(), |ready| Self::next_by_rank(ready, ranking, contests, tasks, now_ns))
    }

    #[inline(never)]
    fn next_by_rank(
        ready: &mut RunQueue,
        ranking: &mut Ranking,
        contests: &mut Option<Box<Contests>>,
        tasks: &TaskTable,
        now_ns: u64,
    ) -> Option<Runnable> {
        if let Some(contests) = contests {
            return contests.pop(ready, ranking, tasks, now_ns);
        }

        let is_pure = ranking.is_pure();
        ready.pop_highest(is_pure, |task| {
            ranking.rank(tasks[task.metadata().id as usize].contender(now_ns), now_ns)
        })
    }

    /// Lets `ranking` order the tasks from now on, also if their order was pinned. A program's own scheduler stays.
    pub(crate) fn rank_anew(&mut self, ranking: Ranking) {
        if !matches!(self.ranking, Ranking::Custom(_)) {
            self.ranking = ranking;
            self.contests = None;
        }
    }

    /// The tasks that have yielded go on at this instant.
    #[inline(never)]
    pub(crate) fn end_yields(&mut self, now_ns: u64) {
        for action in self.yielded.take() {
            self.timers.insert(now_ns, action);
        }
    }

    /// Lets the held wakes of a node go.
    pub(crate) fn release(&mut self, id: NodeId) {
        let node = &mut self.nodes[id.index()];
        node.release_armed = false;
        if !node.paused {
            node.held.drain(..).for_each(|task| self.ready.push(task));
        }
    }

    /// Takes the tasks of an incarnation out of the queue of those that are ready, in order of waking.
    pub(crate) fn take_ready_of(&mut self, owner: Owner) -> Vec<Runnable> {
        self.ready.extract(|task| task.metadata().info.owner == owner)
    }
}

impl Core {
    /// Wakes a task, unless it has ended.
    #[inline(always)]
    pub(crate) fn wake_task(&self, key: TaskKey) {
        // The waker leaves the table for the wake, which borrows the executor and runs no code of programs.
        let swap = |waker| {
            let tasks = &mut self.executor.borrow_mut().tasks;
            key.entry(tasks).map(|task| std::mem::replace(&mut task.waker, waker))
        };
        let Some(waker) = swap(Waker::noop().clone()) else { return };

        waker.wake_by_ref();
        std::mem::forget(swap(waker));
    }

    /// A task became ready: it is queued, held back with its node, or marked to be dropped.
    #[inline(always)]
    pub(crate) fn schedule(&self, task: Runnable) {
        let executor = &mut *self.executor.borrow_mut();
        let Owner { node: id, incarnation } = task.metadata().info.owner;
        let node = &mut executor.nodes[id.index()];
        if node.is_live(incarnation) && (id == NodeId::HOST || passes_at_once(self, node, id)) {
            executor.ready.push(task);
        } else {
            self.hold_or_discard(executor, task);
        }
    }

    #[cold]
    fn hold_or_discard(&self, executor: &mut ExecutorState, task: Runnable) {
        let Owner { node: id, incarnation } = task.metadata().info.owner;
        let node = &mut executor.nodes[id.index()];
        if node.is_live(incarnation) {
            hold(&mut executor.timers, node, id, self.now_ns.get());
            node.held.push(task);
        } else {
            executor.dead_tasks.push(task);
            self.attention.set(true);
        }
    }
}
