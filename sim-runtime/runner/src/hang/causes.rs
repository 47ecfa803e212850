//! Finds the cause of a hang, where the log or an experiment proves one.
//!
//! | cause | proof |
//! |---|---|
//! | a call blocks the runtime | a poll on the runtime's only thread has not returned |
//! | futurelock | a future that its task had left was woken, that task has stood still since, and no other task holds the lock |
//! | a loop that never waits | a task that the run awaits has only yielded for a long time |
//! | lost wake-up | one more poll lets a task go on, and that wakes a task that the run awaits |
//! | tasks wait for each other | to drop one ends the wait of the next, all around a circle, and none of them waits for anything else |
//!
//! Not here: the words (`text.rs`).

use sim_ordered::{CompactSort, OrderedMap, OrderedSet};
use sim_runtime::waits::{Experiment, Step, TaskKind, TokioTask, Trial, WaitEnd, WaitLog};

use super::site::Resource;
use super::tasks::{Located, Task, Tasks, current_waits, sites_of};

/// A task that yields is taken for a loop only after so many polls.
const POLLS_OF_LOOP: u64 = 10_000;

/// Each task whose holdings are looked for costs a run. Their number is chosen so that those runs have about so many polls.
const POLLS_OF_EXPERIMENTS: u64 = 200_000;
const FEWEST_DROPS: u64 = 4;
const MOST_DROPS: u64 = 16;

/// Tasks are named by their indices.
pub(super) enum Cause {
    Blocks(usize),
    /// The task, and the wait that was woken.
    Futurelock(usize, Located),
    Loop(usize),
    LostWake(usize),
    /// Each waits for the next, and the last for the first.
    Circle(Vec<usize>),
}

/// By the number of a wait: the task whose drop ends it.
pub(super) type Holders = OrderedMap<u64, usize>;

/// Runs an experiment.
pub(super) type Try<'a> = &'a dyn Fn(Experiment) -> Option<WaitLog>;

pub(super) struct Search<'a> {
    pub(super) tasks: &'a Tasks,
    pub(super) run: Try<'a>,
    pub(super) limit: Limit,
}

/// Whether a timer is about to end the wait of the awaited task.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Deadline {
    None,
    /// The test has failed for it.
    Failed,
    /// The test may have meant to wait in vain, and have failed for something else.
    MayBeExpected,
}

/// What has ended the wait for the tasks.
#[derive(Copy, Clone)]
pub(super) struct Limit {
    pub(super) deadline: Deadline,
    /// A task that was polled later is taken to go on for ever.
    pub(super) rests_since_ns: u64,
}

impl Search<'_> {
    pub(super) fn cause(&self) -> (Option<Cause>, Holders) {
        let all = || self.tasks.all.values();
        if let Some(task) = all().find(|task| blocks_runtime(task)) {
            return (Some(Cause::Blocks(task.index)), Holders::new());
        }
        if let Some(task) = self.tasks.awaited().find(|task| is_loop(task)) {
            return (Some(Cause::Loop(task.index)), Holders::new());
        }

        let holders = self.holders();
        let awaited = self.reached_from_awaited(&holders);
        let of_loop = || all().find(|task| is_loop(task) && awaited.contains(&task.index));

        let cause = (self.futurelock_by_grant(&holders))
            .or_else(|| of_loop().map(|task| Cause::Loop(task.index)))
            .or_else(|| self.lost_wake().map(Cause::LostWake))
            .or_else(|| self.circle(&holders, &awaited).map(Cause::Circle))
            .or_else(|| self.futurelock_by_guard(&holders));
        (cause, holders)
    }

    fn has_deadline(&self) -> bool {
        self.limit.deadline != Deadline::None
    }

    fn rests(&self, task: &Task) -> bool {
        let is_ready = task.log.is_woken && !(self.has_deadline() && task.log.is_awaited);
        task.log.polled_ns <= self.limit.rests_since_ns && !task.log.is_running && !is_ready
    }

    fn experiment(&self, step: Step, tasks: Vec<usize>) -> Option<WaitLog> {
        let deadline_ns = if self.has_deadline() { self.tasks.now_ns } else { u64::MAX };
        let after_polls = self.tasks.finished_polls.clone();
        let of_awaited = self.tasks.awaited().flat_map(|task| &task.log.waits);
        let after_waits = of_awaited.map(|wait| wait.number + 1).max().unwrap_or(0);
        (self.run)(Experiment { step, tasks, after_polls, after_waits, deadline_ns })
    }

    /// The waits of `task` without the deadline.
    fn waits_of<'t>(&self, task: &'t Task) -> impl Iterator<Item = &'t Located> + use<'t> {
        let has_deadline = self.has_deadline() && task.log.is_awaited;
        task.waits.iter().filter(move |wait| !(has_deadline && wait.resource == Resource::Timer))
    }

    /// Drops one task in each run, and notes the waits that this ends.
    fn holders(&self) -> Holders {
        let mut holders = Holders::new();
        let waits_for_lock = |task: &Task| task.waits.iter().any(|wait| wait.resource.is_granted());
        let is_worthwhile = |task: &Task| self.rests(task) && (task.log.is_awaited || waits_for_lock(task));
        if self.tasks.all.len() < 2 || !self.tasks.all.values().any(is_worthwhile) {
            return holders;
        }

        let polls = self.tasks.finished_polls.iter().sum::<u64>().max(1);
        let has_loop = self.tasks.all.values().any(is_loop);
        let most = if has_loop { 1 } else { (POLLS_OF_EXPERIMENTS / polls).clamp(FEWEST_DROPS, MOST_DROPS) };
        let mut passed_on = Holders::new();
        for holder in self.suspects().into_iter().take(most as usize) {
            let Some(log) = self.experiment(Step::Drop, vec![holder]) else { continue };
            self.note_drop(holder, &log, &mut holders, &mut passed_on);
        }

        for (wait, holder) in passed_on.iter() {
            holders.entry(*wait).or_insert(*holder);
        }
        holders
    }

    /// The tasks that may hold something, the most likely first. Of a thousand with equal waits, one stands for all.
    fn suspects(&self) -> Vec<usize> {
        let is_candidate = |task: &&Task| (self.rests(task) || is_loop(task)) && task.is_shown();
        let mut equals = OrderedMap::<_, Vec<&Task>>::new();
        for task in self.tasks.all.values().filter(is_candidate) {
            equals.entry(task.waits.first().map(Located::key)).or_default().push(task);
        }

        let mut suspects = Vec::new();
        for (key, tasks) in equals.iter() {
            let are_many = tasks.len() > MOST_DROPS as usize;
            let rank = |task: &Task| (!is_loop(task), are_many, !task.is_of_program(), key.map(|key| key.0));
            suspects.extend(
                tasks[..if are_many { 1 } else { tasks.len() }].iter().map(|task| (rank(task), task.index)),
            );
        }
        suspects.compact_sort();
        suspects.into_iter().map(|(_, index)| index).collect()
    }

    fn note_drop(&self, holder: usize, log: &WaitLog, holders: &mut Holders, passed_on: &mut Holders) {
        let Some((first, later)) = log.trials.split_first().filter(|(first, _)| first.task == holder) else {
            return;
        };
        // A task within a `LocalSet` ends with the task that runs the set.
        let current = |(task, number): &(usize, u64)| {
            let task = self.tasks.all.get(task)?;
            let woken = task.history.iter().find(|it| it.wait.number == *number)?;
            task.waits.iter().find(|it| it.key() == woken.key()).map(|wait| (task.index, wait))
        };

        // A lock goes to the first in its queue. When that is dropped too, it goes to the next.
        let mut granted = OrderedMap::new();
        for (task, wait) in first.woken.iter().filter_map(current) {
            holders.entry(wait.wait.number).or_insert(holder);
            granted.extend(wait.resource.is_granted().then_some((task, wait.resource)));
        }
        for trial in later {
            let Some(resource) = granted.get(&trial.task).copied() else { continue };
            if let Some((task, wait)) =
                trial.woken.first().and_then(current).filter(|it| it.1.resource == resource)
            {
                passed_on.entry(wait.wait.number).or_insert(holder);
                granted.insert(task, resource);
            }
        }
    }

    fn holders_of<'t>(
        &self,
        task: &'t Task,
        holders: &'t Holders,
    ) -> impl Iterator<Item = Option<usize>> + use<'t> {
        self.waits_of(task).map(|wait| holders.get(&wait.wait.number).copied())
    }

    /// The awaited tasks, those for which they wait, and so on.
    fn reached_from_awaited(&self, holders: &Holders) -> OrderedSet<usize> {
        let mut reached = OrderedSet::new();
        let mut next = Vec::from_iter(self.tasks.awaited().map(|task| task.index));
        while let Some(index) = next.pop() {
            if reached.insert(index) {
                next.extend(self.holders_of(&self.tasks.all[&index], holders).flatten());
            }
        }
        reached
    }

    /// A future that was given a lock and is not polled, if some task waits for such a lock that no other task holds.
    fn futurelock_by_grant(&self, holders: &Holders) -> Option<Cause> {
        // To drop a receiver wakes all senders. One that waits for a message has left them room.
        let is_idle = |index: &usize| self.tasks.all[index].waits.iter().any(|it| it.resource.is_inbox());
        self.futurelock(&|task, woken, _, wait| {
            let holder = holders.get(&wait.wait.number);
            let is_free =
                holder.is_none_or(|it| *it == task.index || wait.resource == Resource::Room && is_idle(it));
            woken.resource.is_granted() && wait.resource == woken.resource && is_free
        })
    }

    /// An async function that is not polled after its wake, if its own task waits for a lock that no other task holds.
    fn futurelock_by_guard(&self, holders: &Holders) -> Option<Cause> {
        self.futurelock(&|task, woken, victim, wait| {
            let (places, others) = (&woken.site.places, &wait.site.places);
            let shared = places.iter().rev().zip(others.iter().rev()).take_while(|(one, other)| one == other);
            // A bare `sleep` holds no guard.
            let has_own_frame = places.len() >= shared.count() + 2;
            let is_free = !holders.contains_key(&wait.wait.number);
            victim.index == task.index && has_own_frame && wait.resource.is_lock() && is_free
        })
    }

    /// `stops` gets a task with a future that it no longer polls, and any task with one of its waits.
    fn futurelock(&self, stops: &dyn Fn(&Task, &Located, &Task, &Located) -> bool) -> Option<Cause> {
        let resting = || self.tasks.all.values().filter(|task| self.rests(task));
        resting().find_map(|task| {
            let has_victim = |woken: &&Located| {
                resting().any(|victim| victim.waits.iter().any(|wait| stops(task, woken, victim, wait)))
            };
            let mut abandoned = task.history.iter().filter(|wait| is_never_polled_again(task, wait));
            Some(Cause::Futurelock(task.index, abandoned.rfind(has_victim)?.clone()))
        })
    }

    fn lost_wake(&self) -> Option<usize> {
        let is_at_rest = |task: &Task| self.rests(task);
        if !self.tasks.awaited().all(is_at_rest) || self.tasks.all.values().any(is_loop) {
            return None;
        }

        // The awaited tasks come last, since the experiment ends when they are woken.
        let mut resting =
            Vec::from_iter(self.tasks.all.values().filter(|task| is_at_rest(task) && task.is_shown()));
        resting.compact_sort_by_key(|task| (task.log.is_awaited, task.index));
        let log = self.experiment(Step::Poll, resting.iter().map(|task| task.index).collect())?;

        let sites = sites_of(&log);
        let goes_on = |trial: &&Trial| {
            let Some(task) = self.tasks.all.get(&trial.task) else { return false };
            let mut new_sites = trial.sites.iter().filter_map(|site| sites.get(site));
            let has_moved = new_sites.any(|new| {
                task.waits.iter().any(|old| old.site.is_left_for(new))
                    && task
                        .history
                        .iter()
                        .all(|old| old.wait.poll < task.log.polls || old.site.places != new.places)
            });
            trial.has_ended || !trial.woken.is_empty() || has_moved
        };
        let is_awaited = |index: usize| self.tasks.all.get(&index).is_some_and(|task| task.log.is_awaited);

        let mut trials =
            log.trials[..log.trials_before_progress.unwrap_or(log.trials.len())].iter().filter(goes_on);
        trials
            .rfind(|trial| log.trials_before_progress.is_some() || is_awaited(trial.task))
            .map(|trial| trial.task)
    }

    /// The shortest circle. One with a channel may be two idle tasks that serve each other, so an awaited task must depend on it.
    fn circle(&self, holders: &Holders, awaited: &OrderedSet<usize>) -> Option<Vec<usize>> {
        let may_go_on = |task: &Task| task.log.is_awaited && self.limit.deadline == Deadline::MayBeExpected;
        let is_closed = |task: &Task| {
            self.rests(task) && !may_go_on(task) && self.holders_of(task, holders).all(|it| it.is_some())
        };
        let successors = |index: usize| {
            let task = Some(&self.tasks.all[&index]).filter(|task| is_closed(task));
            Vec::from_iter(task.into_iter().flat_map(|task| self.holders_of(task, holders).flatten()))
        };
        let resources = |circle: &[usize]| {
            let waits = circle.iter().flat_map(|index| self.waits_of(&self.tasks.all[index]));
            Vec::from_iter(waits.map(|wait| wait.resource))
        };
        let has_only_locks =
            |circle: &[usize]| resources(circle).iter().all(|it| it.is_lock() || it.is_task());
        // A client and the idle server that has not answered it form a circle too, whatever the reason is. A task that waits for the
        // end of an idle one whose inbox it keeps open is the reason.
        let has_idle_server = |circle: &[usize]| {
            let resources = resources(circle);
            resources.iter().any(|it| it.is_inbox())
                && resources.iter().filter(|it| !it.is_task()).count() > 1
        };

        let starts = OrderedSet::from_iter(holders.values().copied());
        let circles = starts.iter().filter_map(|start| shortest_circle(*start, &successors));
        let circles = circles.filter(|circle| awaited.contains(&circle[0]) || has_only_locks(circle));
        circles
            .filter(|circle| !has_idle_server(circle))
            .min_by_key(|circle| (!has_only_locks(circle), circle.len()))
    }
}

fn shortest_circle(start: usize, successors: &dyn Fn(usize) -> Vec<usize>) -> Option<Vec<usize>> {
    let mut paths = vec![vec![start]];
    let mut seen = OrderedSet::new();
    let mut at = 0;
    while let Some(path) = paths.get(at).cloned() {
        for next in successors(*path.last()?) {
            if next == start && path.len() > 1 {
                return Some(path);
            }
            if next != start && seen.insert(next) {
                paths.push([&path[..], &[next]].concat());
            }
        }
        at += 1;
    }
    None
}

fn blocks_runtime(task: &Task) -> bool {
    use TokioTask::{Main, Spawned};
    let shares_thread = matches!(
        task.log.kind,
        TaskKind::Tokio(Main { shares_thread: true } | Spawned { shares_thread: true, .. })
    );
    // The task that runs a `LocalSet` is within the poll of that set's task, and has no stack of its own.
    shares_thread && task.blocked_at.is_some()
}

pub(super) fn is_loop(task: &Task) -> bool {
    let has_yielded =
        |poll: u64| task.history.iter().any(|it| it.wait.poll == poll && it.resource == Resource::Turn);
    let polls = task.log.polls;
    polls >= POLLS_OF_LOOP && (polls - 3..polls).all(has_yielded)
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
