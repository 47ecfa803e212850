//! Finds the cause of a hang, where the log or an experiment proves one.
//!
//! | cause | proof |
//! |---|---|
//! | a call blocks the runtime | a poll on the runtime's only thread has not returned |
//! | futurelock | a lock has woken a future that its task had left, that task has stood still since, and no other task holds the lock |
//! | a loop that never waits | a task that the run awaits has only yielded for a long time |
//! | lost wake-up | one more poll lets a task go on, and that wakes a task that the run awaits |
//! | tasks wait for each other | to drop one ends the wait of the next, all around a circle, and none of them waits for anything else |
//!
//! Not here: the words (`text.rs`).

use sim_ordered::{CompactSort, OrderedMap, OrderedSet};
use sim_runtime::waits::{Experiment, Step, TaskKind, TokioTask, WaitLog};

use super::site::Resource;
use super::tasks::{Located, Task, Tasks, sites_of};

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
    /// If a timer is about to end the wait of the awaited task.
    pub(super) has_deadline: bool,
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

        let cause = (self.futurelock(&holders))
            .or_else(|| of_loop().map(|task| Cause::Loop(task.index)))
            .or_else(|| self.lost_wake().map(Cause::LostWake))
            .or_else(|| self.circle(&holders, &awaited).map(Cause::Circle));
        (cause, holders)
    }

    fn rests(&self, task: &Task) -> bool {
        let is_ready = task.log.is_woken && !(self.has_deadline && task.log.is_awaited);
        task.log.polled_ns <= self.rests_since_ns && !task.log.is_running && !is_ready
    }

    fn experiment(&self, step: Step, tasks: Vec<usize>) -> Option<WaitLog> {
        let deadline_ns = if self.has_deadline { self.tasks.now_ns } else { u64::MAX };
        (self.run)(Experiment { step, tasks, after_polls: self.tasks.finished_polls.clone(), deadline_ns })
    }

    /// The waits of `task` without the deadline.
    fn waits_of<'t>(&self, task: &'t Task) -> impl Iterator<Item = &'t Located> + use<'t> {
        let has_deadline = self.has_deadline && task.log.is_awaited;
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

    fn futurelock(&self, holders: &Holders) -> Option<Cause> {
        self.tasks.all.values().filter(|task| self.rests(task)).find_map(|task| {
            let woken = task.history.iter().rfind(|wait| is_never_polled_again(task, wait))?;
            let is_victim = |wait: &Located| {
                wait.resource == woken.resource
                    && holders.get(&wait.wait.number).is_none_or(|it| *it == task.index)
            };
            let mut resting = self.tasks.all.values().filter(|other| self.rests(other));
            resting
                .any(|other| other.waits.iter().any(is_victim))
                .then(|| Cause::Futurelock(task.index, woken.clone()))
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
        let goes_on = |trial: &&sim_runtime::waits::Trial| {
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
        let is_closed =
            |task: &Task| self.rests(task) && self.holders_of(task, holders).all(|it| it.is_some());
        let successors = |index: usize| {
            let task = Some(&self.tasks.all[&index]).filter(|task| is_closed(task));
            Vec::from_iter(task.into_iter().flat_map(|task| self.holders_of(task, holders).flatten()))
        };
        let has_only_locks = |circle: &[usize]| {
            let mut waits = circle.iter().flat_map(|index| self.waits_of(&self.tasks.all[index]));
            waits.all(|wait| {
                matches!(
                    wait.resource,
                    Resource::Mutex
                        | Resource::RwLock
                        | Resource::Permit
                        | Resource::Task
                        | Resource::AnyTask
                )
            })
        };

        let starts = OrderedSet::from_iter(holders.values().copied());
        let circles = starts.iter().filter_map(|start| shortest_circle(*start, &successors));
        let circles = circles.filter(|circle| awaited.contains(&circle[0]) || has_only_locks(circle));
        circles.min_by_key(|circle| (!has_only_locks(circle), circle.len()))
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

fn is_loop(task: &Task) -> bool {
    let has_yielded =
        |poll: u64| task.history.iter().any(|it| it.wait.poll == poll && it.resource == Resource::Turn);
    let polls = task.log.polls;
    polls >= POLLS_OF_LOOP && (polls - 3..polls).all(has_yielded)
}

/// The waits of `task` that stood when a lock woke `woken`, if that future was not among them.
pub(super) fn left_when_granted(task: &Task, woken: &Located) -> Option<Vec<Located>> {
    let end = woken.wait.end.filter(|end| end.is_wake && woken.resource.is_granted())?;
    let before = task.history.partition_point(|it| it.wait.number < end.next_wait);
    let standing = super::tasks::current_waits(&task.history[..before], end.polls);

    let is_left =
        !end.is_within_poll && !standing.is_empty() && standing.iter().all(|it| it.key() != woken.key());
    is_left.then_some(standing)
}

/// Whether a lock has woken this future, and its task has certainly not polled it since.
fn is_never_polled_again(task: &Task, woken: &Located) -> bool {
    let Some(end) = woken.wait.end.filter(|end| end.is_wake && woken.resource.is_granted()) else {
        return false;
    };
    let mut later = task.history.iter().filter(|it| it.wait.number >= end.next_wait);

    // A set clones the waker of its task whenever it is polled.
    if woken.wait.is_nested {
        let is_left = |standing: &Located| woken.site.is_left_for(&standing.site);
        let polls_set = later.any(|it| it.resource == Resource::Set || it.wait.is_nested);
        return !polls_set && !task.waits.is_empty() && task.waits.iter().all(is_left);
    }
    left_when_granted(task, woken)
        .is_some_and(|standing| later.all(|later| standing.iter().any(|it| it.key() == later.key())))
}
