//! The tasks that can run now. The choice of the next one is made here.
//!
//! ```text
//!   wake ──► fresh ──rank──┬─ few, or many at once ──► batch, sorted ──┬──highest──► executor
//!                          └─ beside many ───────────► ranked, a heap ─┘
//! ```
//!
//! Invariants: time does not move while any task is ready, so all ranks that compete belong to one bucket; equal ranks
//! are first come, first served.
//! Not here: how tasks are ranked (`schedule.rs`, `contests.rs`).

use std::cmp::Ordering;
use std::collections::BinaryHeap;

use sim_ordered::OrderedSet;

use crate::task::Runnable;

/// A ready task with its rank, and the number of its coming.
#[derive(Debug)]
struct Entry {
    rank: u64,
    order: u64,
    task: Runnable,
}

impl PartialEq for Entry {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}
impl Eq for Entry {}
impl PartialOrd for Entry {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for Entry {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        (self.rank, other.order).cmp(&(other.rank, self.order))
    }
}

/// So many fresh tasks are sorted at once. A shorter batch takes them one by one: a heap of three costs twice as much.
const BATCH_FROM: usize = 16;

const PRESORT_FROM: usize = 128;

/// Sorts by all but the lowest bits of the ranks, which nearly always leaves nothing to do for a sort. Plain numbers are sorted
/// faster than entries.
fn presort(batch: &mut Vec<Entry>) {
    let low_bits = (batch.len() as u64).next_power_of_two() - 1;
    let key = |(place, entry): (u64, &Entry)| entry.rank & !low_bits | !place & low_bits;
    let mut keys: Vec<u64> = (0..).zip(&*batch).map(key).collect();
    keys.sort_unstable();

    let mut entries: Vec<Option<Entry>> = batch.drain(..).map(Some).collect();
    batch.extend(keys.iter().filter_map(|key| entries[(!key & low_bits) as usize].take()));
}

/// The tasks that can run now.
#[derive(Default)]
pub(crate) struct RunQueue {
    /// Woken since the last task was taken, in order.
    fresh: Vec<Runnable>,
    ranked: BinaryHeap<Entry>,
    /// The highest last. One sort is faster than taking each task from a heap.
    batch: Vec<Entry>,
    /// How many were ever ranked.
    count: u64,
}

impl RunQueue {
    #[inline]
    pub(crate) fn push(&mut self, task: Runnable) {
        self.fresh.push(task);
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.fresh.is_empty() && self.none_is_ranked()
    }

    #[inline]
    fn none_is_ranked(&self) -> bool {
        self.ranked.len() | self.batch.len() == 0
    }

    /// Takes the task of the highest rank. `pop_highest` is called unless that is plain without a new rank. A ranking that `is_pure`
    /// need not see every task.
    #[inline(always)]
    pub(crate) fn pop(
        &mut self,
        is_pure: bool,
        pop_highest: impl FnOnce(&mut Self) -> Option<Runnable>,
    ) -> Option<Runnable> {
        // Nearly always there is only one. It needs no rank.
        if self.fresh.len() == 1 && self.none_is_ranked() && is_pure {
            return self.fresh.pop();
        }
        if self.fresh.is_empty() && self.ranked.is_empty() {
            return self.batch.pop().map(|entry| entry.task);
        }
        pop_highest(self)
    }

    /// Ranks the fresh tasks, and takes the highest of all.
    #[inline(always)]
    pub(crate) fn pop_highest(
        &mut self,
        is_pure: bool,
        mut rank: impl FnMut(&Runnable) -> u64,
    ) -> Option<Runnable> {
        if let [task] = &self.fresh[..]
            && self.none_is_ranked()
        {
            // A scheduler with a state sees every task.
            rank(task);
            return self.fresh.pop();
        }

        if self.fresh.len() >= BATCH_FROM && self.batch.is_empty() && is_pure {
            self.sort_fresh(&mut rank);
        }
        self.rank_fresh(|task, _| rank(task), Self::add);
        let highest =
            if self.batch.last() > self.ranked.peek() { self.batch.pop() } else { self.ranked.pop() };
        highest.map(|entry| entry.task)
    }

    /// The same for a queue whose ranks may [change](Self::change_ranks). `rank` also gets the number of a task's coming, which is
    /// returned with the task.
    pub(crate) fn pop_from_heap(
        &mut self,
        rank: impl FnMut(&Runnable, u64) -> u64,
    ) -> Option<(u64, Runnable)> {
        self.rank_fresh(rank, |queue, entry| queue.ranked.push(entry));
        self.ranked.pop().map(|entry| (entry.order, entry.task))
    }

    /// Gives the tasks of the heap with these numbers another rank.
    pub(crate) fn change_ranks(&mut self, orders: &OrderedSet<u64>, rank: u64) {
        let mut entries = std::mem::take(&mut self.ranked).into_vec();
        entries.iter_mut().filter(|entry| orders.contains(&entry.order)).for_each(|entry| entry.rank = rank);
        self.ranked = entries.into();
    }

    #[inline(never)]
    fn sort_fresh(&mut self, rank: &mut impl FnMut(&Runnable) -> u64) {
        let entry = |(order, task): (u64, Runnable)| Entry { rank: rank(&task), order, task };
        self.batch.extend((self.count..).zip(self.fresh.drain(..)).map(entry));
        self.count += self.batch.len() as u64;
        if self.batch.len() >= PRESORT_FROM {
            presort(&mut self.batch);
        }
        self.batch.sort_unstable();
    }

    #[inline(always)]
    fn rank_fresh(&mut self, mut rank: impl FnMut(&Runnable, u64) -> u64, add: impl Fn(&mut Self, Entry)) {
        self.fresh.reverse();
        while let Some(task) = self.fresh.last() {
            // A scheduler may panic. The task must be in the queue then: its drop would find the queue in use.
            let order = self.count;
            let rank = rank(task, order);
            self.count += 1;
            if let Some(task) = self.fresh.pop() {
                add(self, Entry { rank, order, task });
            }
        }
    }

    /// Adds the entry that came last.
    #[inline]
    fn add(&mut self, entry: Entry) {
        if self.batch.len() >= BATCH_FROM {
            return self.ranked.push(entry);
        }

        let rank = entry.rank;
        let mut at = self.batch.len();
        self.batch.push(entry);
        while at > 0 && self.batch[at - 1].rank >= rank {
            self.batch.swap(at - 1, at);
            at -= 1;
        }
    }

    /// Takes out those for which `taken` holds, in order of waking.
    pub(crate) fn extract(&mut self, taken: impl Fn(&Runnable) -> bool) -> Vec<Runnable> {
        let mut ranked = std::mem::take(&mut self.ranked).into_vec();
        ranked.append(&mut self.batch);
        let (mut gone, kept): (Vec<_>, Vec<_>) = ranked.into_iter().partition(|entry| taken(&entry.task));
        self.ranked = kept.into();
        gone.sort_unstable_by_key(|entry| entry.order);
        let fresh = self.fresh.extract_if(.., |task| taken(task));
        gone.into_iter().map(|entry| entry.task).chain(fresh).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::cmp::Reverse;

    use super::*;
    use crate::node::Owner;
    use crate::rng::Stream;
    use crate::schedule::TaskInfo;
    use crate::task::{Metadata, WorldNumber};

    fn task(id: u32, info: TaskInfo) -> Runnable {
        let builder = async_task::Builder::new().metadata(Metadata { world: WorldNumber::next(), id, info });

        builder.spawn_local(|_| async {}, drop).0
    }

    /// Bursts of every size reach the short batch, the sorted and the presorted one, and the heap. Few ranks make ties.
    #[test]
    fn tasks_come_by_rank_and_then_in_order_of_waking() {
        let rank = |task: &Runnable| task.metadata().info.identity;
        for seed in 0..30 {
            let is_pure = seed % 3 > 0;
            let mut stream = Stream::derive(seed, "run queue");
            let mut queue = RunQueue::default();
            let mut model = BinaryHeap::new();
            let mut ids = 0..;

            for _ in 0..200 {
                for id in ids.by_ref().take(stream.below(2 + seed * seed / 3) as usize) {
                    let info = TaskInfo { identity: stream.below(8), owner: Owner::HOST };
                    model.push((info.identity, Reverse(id)));
                    queue.push(task(id, info));
                }

                for _ in 0..stream.below(3 + seed * seed / 3) {
                    let popped = queue.pop(is_pure, |queue| queue.pop_highest(is_pure, rank));
                    let expected = model.pop().map(|(_, Reverse(id))| id);
                    assert_eq!(popped.map(|task| task.metadata().id), expected, "seed {seed}");
                }
            }
        }
    }
}
