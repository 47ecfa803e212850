//! Finds a future that was given a lock, and that its task no longer polls.
//!
//! No experiment shows this if the task waits for that lock itself: its drop removes the later waiter first. So the two waits must be
//! seen in one queue. A future that has got its lock without a wait leaves no such trace, and is never named as a cause.
//! Nor is one whose permits would not be enough for the later waiter.

use sim_ordered::OrderedMap;
use sim_runtime::waits::{Plan, QueueEntry, WaitEnd, WaitLog};

use super::search::{Holders, Search};
use super::site::Resource;
use super::tasks::{Located, Task, current_waits};

/// To find the queue of a wait takes about a thousand system calls.
const MOST_CANDIDATES: usize = 32;

/// A writer needs so many permits of tokio's `RwLock`. If it still lacks them all, another writer has them.
const PERMITS_OF_WRITER: u64 = (u32::MAX >> 3) as u64;

/// A future that was given a lock, and a wait that may be for the same one.
pub(super) struct Futurelock<'a> {
    pub(super) task: &'a Task,
    pub(super) woken: &'a Located,
    pub(super) victim: &'a Task,
    wait: &'a Located,
}

impl Futurelock<'_> {
    /// Whether the woken future keeps all that the wait lacks. `None` unless both are for the same lock.
    fn has_enough(&self, log: &WaitLog) -> Option<bool> {
        let queue = queue_of(self.task, self.woken, log);
        let of_victim = queue_of(self.victim, self.wait, log);
        let (given, wanted) =
            of_victim.iter().find_map(|(address, wanted)| Some((queue.get(address)?, wanted)))?;

        let is_covered = wanted.lacks.is_some_and(|lacks| lacks <= given.lacked_at_first);
        Some(match self.wait.resource {
            Resource::Permit => is_covered,
            Resource::RwLock => is_covered || wanted.lacks == Some(PERMITS_OF_WRITER),
            _ => true,
        })
    }
}

impl<'a> Search<'a> {
    /// Those whose two waits are for the same lock, and whose woken future keeps all that the other one lacks.
    pub(super) fn futurelocks(&self, holders: &Holders) -> Vec<Futurelock<'a>> {
        let candidates = self.candidates(holders);
        if candidates.is_empty() {
            return candidates;
        }

        let waits =
            candidates.iter().flat_map(|it| [clones_of(it.task, it.woken), clones_of(it.victim, it.wait)]);
        let plan = Plan { until: self.tasks.until, queues: waits.flatten().collect(), ..Plan::default() };
        let Some(log) = (self.run)(plan) else { return Vec::new() };

        let (enough, too_few): (Vec<_>, Vec<_>) = (candidates.into_iter())
            .filter_map(|it| Some((it.has_enough(&log)?, it)))
            .partition(|(has_enough, _)| *has_enough);

        // The queue is fair, so the permits would go to an earlier waiter.
        let is_first = |it: &Futurelock<'_>| {
            too_few.iter().all(|(_, other)| {
                other.woken.wait.number != it.woken.wait.number
                    || other.wait.wait.number > it.wait.wait.number
            })
        };
        enough.into_iter().map(|(_, it)| it).filter(is_first).collect()
    }

    fn candidates(&self, holders: &Holders) -> Vec<Futurelock<'a>> {
        let resting = Vec::from_iter(self.tasks.all.values().filter(|task| self.rests(task)));
        // To drop a receiver wakes all senders. One that waits for a message has left them room.
        let is_idle =
            |index: &usize| self.tasks.all[index].waits.iter().any(|it| it.resource == Resource::Message);

        let mut candidates = Vec::new();
        for &task in &resting {
            for woken in abandoned(task).rev().filter(|woken| woken.resource.is_granted()) {
                // With several permits, another task can be the one that keeps them.
                let is_blameless = |holder: &usize| {
                    *holder == task.index || woken.resource == Resource::Room && is_idle(holder)
                };
                let may_be_stopped = |wait: &Located| {
                    // A channel that nobody drains is full in any case.
                    let is_served = wait.resource != Resource::Room || holders.of(wait).iter().any(is_idle);
                    wait.resource == woken.resource && is_served && holders.of(wait).iter().all(is_blameless)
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

fn queue_of(task: &Task, wait: &Located, log: &WaitLog) -> OrderedMap<u64, QueueEntry> {
    clones_of(task, wait)
        .iter()
        .filter_map(|number| log.queues.get(number))
        .flat_map(|queue| queue.iter().map(|(address, entry)| (*address, *entry)))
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
