//! The tasks of a world that have not ended.
//!
//! `async-task` keeps the future and the result of a task, and counts references to it. This table has the rest, for the
//! executor and its reports. The index of an entry is the number of the task in records.
//!
//! Invariants: an entry exists from the spawn of its task until the future is dropped; the index that was freed last is
//! given out first, so the numbers depend only on which tasks run.
//! Not here: which task runs next (`schedule.rs`).

use std::panic::Location;
use std::task::Waker;

use slab::Slab;

use super::inbox::WorldNumber;
use crate::node::Owner;
use crate::rng::mix;
use crate::schedule::{Contender, TaskInfo, next_in_bucket};

/// A task that is to be polled or dropped.
pub(crate) type Runnable = async_task::Runnable<Metadata>;

/// Stored with the future, for wakes from any thread.
#[derive(Debug)]
pub(crate) struct Metadata {
    pub(crate) world: WorldNumber,
    pub(crate) id: u32,
    pub(crate) info: TaskInfo,
}

/// All tasks of a world, by id.
pub(crate) type TaskTable = Slab<TaskEntry>;

/// Names one task for the whole run. Its id alone may be given to a later task.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct TaskKey {
    pub(crate) id: u32,
    pub(crate) born: u64,
}

impl TaskKey {
    /// The entry of the task, unless it has ended.
    #[inline]
    pub(crate) fn entry(self, tasks: &mut TaskTable) -> Option<&mut TaskEntry> {
        tasks.get_mut(self.id as usize).filter(|task| task.born == self.born)
    }
}

/// The tasks of one node in the order of their spawning, so that a crash need not look at those of other nodes.
///
/// Ended tasks stay until the list is full, which spares the end of a task any work here.
#[derive(Default)]
pub(crate) struct TasksOfNode(Vec<TaskKey>);

impl TasksOfNode {
    #[inline]
    pub(crate) fn push(&mut self, key: TaskKey, table: &mut TaskTable) {
        if self.0.len() == self.0.capacity() {
            self.make_room(table);
        }
        self.0.push(key);
    }

    /// At least half of the list is free afterwards, so a spawn pays for two entries at most.
    #[cold]
    fn make_room(&mut self, table: &mut TaskTable) {
        self.forget_ended(table);
        self.0.reserve(self.0.len().max(16));
    }

    fn forget_ended(&mut self, table: &mut TaskTable) {
        self.0.retain(|key| key.entry(table).is_some());
    }

    /// The wakers of the tasks of one incarnation.
    pub(crate) fn wakers(&mut self, owner: Owner, table: &mut TaskTable) -> Vec<Waker> {
        self.forget_ended(table);
        let tasks = self.0.iter().map(|key| &table[key.id as usize]);

        tasks.filter(|task| task.info.owner == owner).map(|task| task.waker.clone()).collect()
    }
}

/// A task that has not ended.
pub(crate) struct TaskEntry {
    /// Without it, `async-task` would drop a detached task that nobody else can wake.
    pub(crate) waker: Waker,
    pub(crate) info: TaskInfo,
    /// A hash that no other task of the run has: of its identity, its parent's instance, and the number of its spawn by that parent.
    pub(crate) instance: u64,
    /// The numbers of its latest poll and of its latest spawn; see [`next_in_bucket`].
    pub(crate) step: u64,
    pub(crate) spawn: u64,
    /// How many [marked futures](crate::cancellable) it has begun.
    pub(crate) marked_futures: u32,
    /// The number of its spawn in this world.
    pub(crate) born: u64,
    pub(crate) name: &'static str,
    pub(crate) key: u64,
    /// The line that spawned it.
    pub(crate) place: &'static Location<'static>,
    /// The reason of its latest wait.
    pub(crate) waiting: &'static str,
    /// The task that awaits its end.
    pub(crate) joiner: Option<Waker>,
    /// The instant of its latest poll, as the world counts them modulo 2^32, and how often it was polled then.
    pub(crate) instant: u32,
    pub(crate) polls_at_instant: u32,
    /// To be dropped in place of its next poll.
    pub(crate) is_aborted: bool,
    /// Its `JoinHandle` was dropped.
    pub(crate) is_detached: bool,
}

impl TaskEntry {
    #[inline(always)]
    pub(crate) fn contender(&self, now_ns: u64) -> Contender {
        Contender { info: self.info, instance: self.instance, step: next_in_bucket(self.step, now_ns) }
    }

    /// Names its next poll in a timeline.
    pub(crate) fn key_of_next_step(&self, now_ns: u64) -> u64 {
        mix(self.instance, next_in_bucket(self.step, now_ns))
    }
}

#[cfg(test)]
mod tests {
    use crate::{NodeId, Options, World, spawn};

    #[test]
    fn a_node_lists_few_ended_tasks_and_none_of_another_node() {
        let mut world = World::new(1, Options::default());
        let handle = world.handle();
        let node = handle.add_node("idle", std::future::pending::<()>);
        handle.boot(node);

        let listed = world.run(async move {
            for _ in 0..10_000 {
                spawn(async {}).await.expect("it does not panic");
            }
            [NodeId::HOST, node].map(|id| handle.core.executor.borrow().nodes[id.index()].tasks.0.len())
        });
        assert!(matches!(listed, Some([..=32, 1])), "{listed:?}");
    }
}
