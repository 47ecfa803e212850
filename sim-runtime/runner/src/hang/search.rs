//! The experiments on a hang: which task's drop ends which wait, and whether a task goes on after an intervention.
//!
//! Not here: what follows from them (`causes.rs`).

use sim_ordered::{CompactSort, OrderedMap, OrderedSet};
use sim_runtime::waits::{Experiment, Intervention, Plan, TaskKind, TokioTask, Trial, WaitLog};

use super::causes::is_loop;
use super::site::{Resource, Site};
use super::tasks::{Located, Task, Tasks};

/// Each task whose holdings are looked for costs a run. Their number is chosen so that those runs have about so many polls.
const POLLS_OF_EXPERIMENTS: u64 = 200_000;
const FEWEST_DROPS: u64 = 4;
const MOST_DROPS: u64 = 16;

/// Each rule tests so many suspects, since each of them costs a few runs.
pub(super) const MOST_SUSPECTS: usize = 4;

/// The tasks whose drops end waits.
#[derive(Default)]
pub(super) struct Holders {
    /// By the number of a wait.
    all: OrderedMap<u64, Vec<usize>>,
    /// Whether each task that may hold something was dropped.
    pub(super) is_complete: bool,
}

impl Holders {
    /// The likeliest comes first.
    pub(super) fn of(&self, wait: &Located) -> &[usize] {
        self.all.get(&wait.wait.number).map_or(&[], Vec::as_slice)
    }
}

pub(super) struct Search<'a> {
    pub(super) tasks: &'a Tasks,
    /// Makes a run. `None` if that fails, or if the time for runs is over.
    pub(super) run: &'a dyn Fn(Plan) -> Option<WaitLog>,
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
    pub(super) fn has_deadline(&self) -> bool {
        self.limit.deadline != Deadline::None
    }

    pub(super) fn rests(&self, task: &Task) -> bool {
        let is_timed = self.has_deadline() && task.log.is_awaited;
        let is_ready = task.log.is_woken && !is_timed && !self.is_unreached(task);
        task.has_begun()
            && task.log.polled_ns <= self.limit.rests_since_ns
            && !task.log.is_running
            && !is_ready
    }

    /// Whether a clone of its waker was woken, and the run has had time for a poll that has not followed.
    fn is_unreached(&self, task: &Task) -> bool {
        // No time passes between the timers of a paused clock.
        let is_paused = self.has_deadline() && self.limit.rests_since_ns == u64::MAX;
        task.log.is_woken
            && !is_paused
            && task.woken_ns().is_some_and(|at_ns| at_ns <= self.limit.rests_since_ns)
    }

    /// The waits of `task` without the deadline. Another timer would still end its wait.
    pub(super) fn waits_of<'t>(&self, task: &'t Task) -> impl Iterator<Item = &'t Located> + use<'t> {
        let is_timed = self.has_deadline() && task.log.is_awaited;
        task.waits.iter().filter(move |wait| {
            let is_limit = wait.site.is_of_timeout() || wait.wait.end.is_some_and(|end| end.is_wake);
            !(is_timed && wait.resource == Resource::Timer && is_limit)
        })
    }

    pub(super) fn awaited(&self) -> Vec<usize> {
        self.tasks.awaited().map(|task| task.index).collect()
    }

    /// One that begins after the last poll.
    pub(super) fn experiment(
        &self,
        intervention: Intervention,
        tasks: Vec<usize>,
        watched: Vec<usize>,
    ) -> Experiment {
        let all = || self.tasks.all.values();
        let mains = all().filter(|task| matches!(task.log.kind, TaskKind::Tokio(TokioTask::Main { .. })));
        let is_timed = self.has_deadline() && !watched.is_empty();
        Experiment {
            intervention,
            tasks,
            watched,
            unreached: all().filter(|task| self.is_unreached(task)).map(|task| task.index).collect(),
            after_polls: self.tasks.finished_polls.clone(),
            after_waits: mains
                .flat_map(|task| &task.log.waits)
                .map(|wait| wait.number + 1)
                .max()
                .unwrap_or(0),
            timed: if is_timed { self.awaited() } else { Vec::new() },
        }
    }

    pub(super) fn carry_out(&self, experiment: Experiment) -> Option<WaitLog> {
        let log = (self.run)(Plan { experiment: Some(experiment), ..Plan::default() })?;
        log.trials.iter().any(|trial| trial.is_forced).then_some(log)
    }

    /// Whether one of the `watched` tasks has ended in an experiment, or stands at a later `.await`. A wake alone shows nothing.
    pub(super) fn goes_on(&self, watched: &[usize], log: &WaitLog) -> bool {
        watched.iter().any(|index| {
            let trials = || log.trials.iter().filter(|trial| trial.task == *index);
            trials().any(|trial| trial.has_ended)
                || trials().next_back().is_some_and(|last| self.has_moved(last, log))
        })
    }

    /// Whether the task of `trial` has left an `.await` at which it has rested.
    pub(super) fn has_moved(&self, trial: &Trial, log: &WaitLog) -> bool {
        let Some(task) = self.tasks.all.get(&trial.task).filter(|task| self.rests(task)) else {
            return false;
        };
        let mut sites = trial.sites.iter().filter_map(|site| log.sites.get(site)).map(Site::of);
        sites.any(|new| {
            let is_new = |old: &Located| old.wait.poll < task.log.polls || old.site.places != new.places;
            task.waits.iter().any(|old| old.site.is_left_for(&new)) && task.history.iter().all(is_new)
        })
    }

    /// Whether one of the `watched` tasks goes on if `holder` is dropped.
    pub(super) fn is_released_by(&self, watched: Vec<usize>, holder: &Task) -> bool {
        let mut experiment = self.experiment(Intervention::Drop, vec![holder.index], watched.clone());

        // A task that looks for its condition now and then needs the time that the run has left after the others have come to rest.
        let is_restless = watched.iter().any(|index| !self.rests(&self.tasks.all[index]));
        if is_restless && !self.has_deadline() {
            let process = holder.log.process;
            let resting =
                self.tasks.all.values().filter(|task| task.log.process == process && self.rests(task));
            experiment.after_polls[process as usize] =
                resting.map(|task| task.log.finished_at).max().unwrap_or(0);
        }
        self.carry_out(experiment).is_some_and(|log| self.goes_on(&watched, &log))
    }

    /// Whether the drop of `holder` ends a `wait` for a permit without giving it one, as the closing of a semaphore does.
    pub(super) fn is_turned_away_by(&self, wait: &Located, holder: usize) -> bool {
        let number = wait.wait.number;
        let experiment = Some(self.experiment(Intervention::DropChain, vec![holder], Vec::new()));
        let plan = Plan { experiment, queues: OrderedSet::from_iter([number]), ..Plan::default() };
        let Some(log) = (self.run)(plan) else { return true };

        let queue = log.queues.get(&number).filter(|queue| !queue.is_empty());
        queue.is_some_and(|queue| queue.values().all(|entry| entry.lacks != Some(0)))
    }

    /// Drops one task in each run, and notes the waits that this ends.
    pub(super) fn holders(&self) -> Holders {
        let mut holders = Holders::default();
        let waits_for_lock = |task: &Task| task.waits.iter().any(|wait| wait.resource.is_granted());
        let is_worthwhile = |task: &Task| self.rests(task) && (task.log.is_awaited || waits_for_lock(task));
        if self.tasks.all.len() < 2 || !self.tasks.all.values().any(is_worthwhile) {
            return holders;
        }

        let polls = self.tasks.finished_polls.iter().sum::<u64>().max(1);
        let has_loop = self.tasks.all.values().any(is_loop);
        let most = if has_loop { 1 } else { (POLLS_OF_EXPERIMENTS / polls).clamp(FEWEST_DROPS, MOST_DROPS) };

        let mut drops = OrderedMap::new();
        for holder in self.suspects().into_iter().take(most as usize) {
            let log = self.carry_out(self.experiment(Intervention::DropChain, vec![holder], Vec::new()));
            let trials = log.map(|log| log.trials).filter(|trials| trials[0].task == holder);
            drops.extend(trials.map(|trials| (holder, trials)));
        }
        holders.is_complete =
            self.tasks.all.values().all(|task| !task.is_shown() || drops.contains_key(&task.index));

        for (holder, trials) in drops.iter() {
            for (_, wait) in trials[0].woken.iter().filter_map(|woken| self.current_wait(woken)) {
                holders.all.entry(wait.wait.number).or_default().push(*holder);
            }
        }
        // The drop of a main future is also that of the tasks of its `LocalSet`.
        for tasks in holders.all.values_mut() {
            tasks.compact_sort_by_key(|index| (self.tasks.all[index].log.is_awaited, *index));
        }

        for (holder, trials) in drops.iter() {
            for wait in self.behind_in_queues(trials, &|task| drops.contains_key(&task)) {
                holders.all.entry(wait).or_insert_with(|| vec![*holder]);
            }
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

    /// The wait at which a task stands, for one of its clones that an experiment has woken.
    fn current_wait(&self, (task, number): &(usize, u64)) -> Option<(usize, &Located)> {
        let task = self.tasks.all.get(task)?;
        let woken = task.history.iter().find(|it| it.wait.number == *number)?;
        task.waits.iter().find(|it| it.key() == woken.key()).map(|wait| (task.index, wait))
    }

    /// A lock goes to the first in its queue. When that is dropped too, it goes to the next. Returns the numbers of those later waits.
    fn behind_in_queues(&self, chain: &[Trial], was_dropped_alone: &dyn Fn(usize) -> bool) -> Vec<u64> {
        let firsts = chain[0].woken.iter().filter_map(|woken| self.current_wait(woken));
        let granted = firsts.filter(|(_, wait)| wait.resource.is_granted());
        let mut granted = OrderedMap::from_iter(granted.map(|(task, wait)| (task, wait.resource)));

        // A waiter also releases the locks that it holds itself. Only its own experiment tells those apart.
        let mut waits = Vec::new();
        for trial in chain[1..].iter().filter(|trial| was_dropped_alone(trial.task)) {
            let Some(resource) = granted.get(&trial.task).copied() else { continue };
            let next = trial.woken.first().and_then(|woken| self.current_wait(woken));
            if let Some((task, wait)) = next.filter(|(_, wait)| wait.resource == resource) {
                waits.push(wait.wait.number);
                granted.insert(task, resource);
            }
        }
        waits
    }

    /// The tasks that rest or block, and that do not wait for the one at `index`, directly or through others.
    pub(super) fn independent_of(&self, index: usize, holders: &Holders) -> Vec<&Task> {
        let stands = |task: &&Task| task.is_shown() && (self.rests(task) || task.blocked_at.is_some());
        let is_independent =
            |task: &&Task| !self.reached(vec![task.index], holders, &|_| true).contains(&index);
        self.tasks.all.values().filter(stands).filter(is_independent).collect()
    }

    /// The tasks `from`, those for which they wait, and so on. Only the waits of tasks that `is_followed` count.
    pub(super) fn reached(
        &self,
        from: Vec<usize>,
        holders: &Holders,
        is_followed: &dyn Fn(&Task) -> bool,
    ) -> OrderedSet<usize> {
        let mut reached = OrderedSet::new();
        let mut next = from;
        while let Some(index) = next.pop() {
            let task = &self.tasks.all[&index];
            if reached.insert(index) && is_followed(task) {
                next.extend(self.waits_of(task).flat_map(|wait| holders.of(wait)));
            }
        }
        reached
    }
}
