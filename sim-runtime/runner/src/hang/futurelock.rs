//! Finds a future that was given a lock, and that its task no longer polls.
//!
//! No experiment shows this if the task waits for that lock itself: its drop removes the later waiter first. So the two waits must be
//! seen in one queue. A future that has got its lock without a wait leaves no such trace, and is never named as a cause.

use sim_ordered::OrderedSet;
use sim_runtime::waits::{Plan, WaitEnd, WaitLog};

use super::search::{Holders, Search};
use super::site::Resource;
use super::tasks::{Located, Task, current_waits};

/// To find the queue of a wait takes about a thousand system calls.
const MOST_CANDIDATES: usize = 32;

/// A future that was given a lock, and a wait that may be for the same one.
pub(super) struct Futurelock<'a> {
    pub(super) task: &'a Task,
    pub(super) woken: &'a Located,
    pub(super) victim: &'a Task,
    wait: &'a Located,
}

impl<'a> Search<'a> {
    /// Those whose two waits are for the same lock.
    pub(super) fn futurelocks(&self, holders: &Holders) -> Vec<Futurelock<'a>> {
        let mut candidates = self.candidates(holders);
        if candidates.is_empty() {
            return candidates;
        }

        let waits =
            candidates.iter().flat_map(|it| [clones_of(it.task, it.woken), clones_of(it.victim, it.wait)]);
        let Some(log) = (self.run)(Plan { queues: waits.flatten().collect(), ..Plan::default() }) else {
            return Vec::new();
        };
        candidates.retain(|it| {
            let queue = queue_of(it.task, it.woken, &log);
            queue_of(it.victim, it.wait, &log).iter().any(|address| queue.contains(address))
        });
        candidates
    }

    fn candidates(&self, holders: &Holders) -> Vec<Futurelock<'a>> {
        let resting = Vec::from_iter(self.tasks.all.values().filter(|task| self.rests(task)));
        // To drop a receiver wakes all senders. One that waits for a message has left them room.
        let is_idle = |index: &usize| self.tasks.all[index].waits.iter().any(|it| it.resource.is_inbox());

        let mut candidates = Vec::new();
        for &task in &resting {
            for woken in abandoned(task).rev().filter(|woken| woken.resource.is_granted()) {
                // With several permits, another task can be the one that keeps them.
                let is_blameless = |holder: &usize| {
                    *holder == task.index || woken.resource == Resource::Room && is_idle(holder)
                };
                let may_be_stopped = |wait: &Located| {
                    wait.resource == woken.resource && holders.of(wait).iter().all(is_blameless)
                };

                let waits =
                    resting.iter().flat_map(|victim| victim.waits.iter().map(move |wait| (*victim, wait)));
                let stopped = waits.filter(|(_, wait)| may_be_stopped(wait));
                let room = MOST_CANDIDATES - candidates.len();
                candidates.extend(stopped.take(room).map(|(victim, wait)| Futurelock {
                    task,
                    woken,
                    victim,
                    wait,
                }));
            }
        }
        candidates
    }
}

/// The numbers of `wait` and of the clones that it has replaced. Only the first is sure to be at an end of its queue.
fn clones_of(task: &Task, wait: &Located) -> Vec<u64> {
    let earlier =
        task.history.iter().rev().filter(|it| it.wait.number < wait.wait.number && it.key() == wait.key());
    // The futures of a set have the same lines.
    let replaced =
        earlier.take_while(|it| !wait.wait.is_nested && it.wait.end.is_some_and(|end| !end.is_wake));
    replaced.chain([wait]).map(|it| it.wait.number).collect()
}

fn queue_of(task: &Task, wait: &Located, log: &WaitLog) -> OrderedSet<u64> {
    clones_of(task, wait)
        .iter()
        .filter_map(|number| log.queues.get(number))
        .flat_map(|queue| queue.iter().copied())
        .collect()
}

/// The waits of the futures of `task` that were woken, and that it has not polled since. The oldest comes first.
pub(super) fn abandoned(task: &Task) -> impl DoubleEndedIterator<Item = &Located> {
    task.history.iter().filter(|wait| is_never_polled_again(task, wait))
}

/// The end of `wait` if it is a wake, and shows that its future still lived. A channel or a socket keeps the waker of a dropped one.
fn wake_of(wait: &Located) -> Option<WaitEnd> {
    let is_in_future =
        wait.resource.is_granted() || matches!(wait.resource, Resource::Timer | Resource::Notification);
    wait.wait.end.filter(|end| end.is_wake && is_in_future)
}

/// The waits at which `task` stood when `woken` was woken, if it had left that future.
pub(super) fn left_when_woken(task: &Task, woken: &Located) -> Option<Vec<Located>> {
    let end = wake_of(woken).filter(|end| !end.is_within_poll)?;
    let before = task.history.partition_point(|it| it.wait.number < end.next_wait);
    let standing = current_waits(&task.history[..before], end.polls);

    (!standing.is_empty() && standing.iter().all(|it| it.key() != woken.key())).then_some(standing)
}

/// Whether this future was woken, and its task has not polled it since.
fn is_never_polled_again(task: &Task, woken: &Located) -> bool {
    let Some(end) = wake_of(woken) else { return false };
    let mut later = task.history[task.history.partition_point(|it| it.wait.number < end.next_wait)..].iter();

    // A set clones the waker of its task whenever it is polled.
    if woken.wait.is_nested {
        let is_left = |standing: &Located| woken.site.is_left_for(&standing.site);
        let polls_set = later.any(|it| it.resource == Resource::Set || it.wait.is_nested);
        return !polls_set && !task.waits.is_empty() && task.waits.iter().all(is_left);
    }
    left_when_woken(task, woken)
        .is_some_and(|standing| later.all(|later| standing.iter().any(|it| it.key() == later.key())))
}
