//! Finds a task that can go on, and that nothing has woken.
//!
//! ```text
//!   its last poll ──────── other tasks run ────────► the hang
//!        ▲ a further poll changes nothing               ▲ a further poll lets the test go on
//! ```
//!
//! Only both experiments together show that its condition has changed. A future such as a parker ends at any further poll.

use sim_ordered::{CompactSort, OrderedSet};
use sim_runtime::waits::{Experiment, Intervention, Plan, Trial, Until, WaitLog};

use super::causes::is_loop;
use super::search::{Holders, MOST_SUSPECTS, Search};
use super::site::Resource;
use super::tasks::{Located, Task};

/// Why a task that goes on after a further poll may have missed no wake. Tasks are named by their indices.
#[derive(Copy, Clone)]
pub(super) enum Doubt {
    /// Its future may end at any further poll.
    AnyPoll(usize),
    /// Another task may have changed the condition, and stand at an `.await` before its wake.
    WakeToCome { task: usize, by: usize },
}

impl Search<'_> {
    /// `None` unless further polls of some task let the test go on.
    pub(super) fn lost_wake(&self, holders: &Holders) -> Option<Result<usize, Doubt>> {
        if !self.tasks.awaited().all(|task| self.rests(task)) || self.tasks.all.values().any(is_loop) {
            return None;
        }

        // The awaited tasks come last, since another one may wake them.
        let mut resting =
            Vec::from_iter(self.tasks.all.values().filter(|task| self.rests(task) && task.is_shown()));
        resting.compact_sort_by_key(|task| (task.log.is_awaited, task.index));
        let resting = Vec::from_iter(resting.iter().map(|task| task.index));

        let awaited = self.awaited();
        let poll = |tasks| self.carry_out(self.experiment(Intervention::Poll, tasks, awaited.clone()));
        let log = poll(resting.clone()).filter(|log| self.goes_on(&awaited, log))?;

        // A bystander can go on too. The task to blame can do so by itself, and is enough or is one of several that are all needed.
        let is_to_blame = |suspect: &usize| {
            let others = Vec::from_iter(resting.iter().copied().filter(|index| index != suspect));
            if others.is_empty() {
                return true;
            }
            let Some(alone) = poll(vec![*suspect]) else { return false };
            let is_needed = || poll(others).is_some_and(|log| !self.goes_on(&awaited, &log));
            self.goes_on(&awaited, &alone) || self.with_effect(&alone).next().is_some() && is_needed()
        };

        let mut seen = OrderedSet::new();
        let suspects =
            self.with_effect(&log).rev().map(|trial| trial.task).filter(|index| seen.insert(*index));
        let task = &self.tasks.all[&suspects.take(MOST_SUSPECTS).find(is_to_blame)?];
        Some(self.doubt(task, &log, holders).map_or(Ok(task.index), Err))
    }

    /// The forced polls that have ended their task, have moved it, or have woken another.
    fn with_effect<'l>(&'l self, log: &'l WaitLog) -> impl DoubleEndedIterator<Item = &'l Trial> {
        let forced = log.trials.iter().filter(|trial| trial.is_forced);
        forced.filter(|trial| trial.has_ended || !trial.woken.is_empty() || self.has_moved(trial, log))
    }

    /// In `log`, further polls of `task` have let the test go on.
    fn doubt(&self, task: &Task, log: &WaitLog, holders: &Holders) -> Option<Doubt> {
        // Its waker was called, and is stale.
        if task.log.is_woken {
            return None;
        }

        // A channel keeps the clone of a wait that is over.
        let is_current = |it: &Located| it.wait.poll == task.log.polls || it.resource == Resource::Unknown;
        let can_be_woken = self.waits_of(task).any(|it| it.wait.end.is_none() && is_current(it));

        if !self.is_known_to_wait_at_first(task, log) {
            // A future that stores no waker has to wake itself. Or its task is parked on purpose, until another one aborts it.
            let ends_test =
                self.tasks.awaited().any(|it| log.tasks.get(it.index).is_some_and(|it| it.has_ended));
            let is_only_reason = ends_test && self.independent_of(task.index, holders).is_empty();
            return (can_be_woken || !is_only_reason).then_some(Doubt::AnyPoll(task.index));
        }
        if !can_be_woken {
            return None;
        }

        let is_released = |other: &Task| {
            let mut woken = log.trials.iter().flat_map(|trial| &trial.woken);
            woken.any(|(index, _)| *index == other.index)
                || log.tasks.get(other.index).is_some_and(|it| it.has_ended)
        };
        let may_owe_wake = |other: &&Task| {
            // One that never gets its lock may be the one that was meant to do the work.
            let is_locked_out = other.waits.iter().any(|wait| wait.resource.is_lock());
            (other.log.latest_poll > task.log.latest_poll || is_locked_out)
                && !other.log.is_awaited
                && self.is_within_work(other)
                && !is_released(other)
        };
        let by = self.independent_of(task.index, holders).into_iter().find(may_owe_wake)?;
        Some(Doubt::WakeToCome { task: task.index, by: by.index })
    }

    /// Whether the polls that `task` has got in `log` have no effect right after its last one, before any other task runs.
    fn is_known_to_wait_at_first(&self, task: &Task, log: &WaitLog) -> bool {
        let forced = || log.trials.iter().filter(|trial| trial.is_forced && trial.task == task.index);
        let polls = forced().count();
        let poll_beside = |watched| self.carry_out(self.early(Intervention::PollAlone, task, polls, watched));

        // The tasks of a `LocalSet` run only within a poll of the main future.
        let Some(alone) = poll_beside(Vec::new()).or_else(|| poll_beside(self.awaited())) else {
            return false;
        };
        if self.with_effect(&alone).next().is_some() {
            return false;
        }
        if forced().any(|trial| trial.has_ended || self.has_moved(trial, log)) {
            return true;
        }

        // Its only effect was a wake, and that early it may have sent a message for which nobody waited yet. So the hang must recur.
        let until = match self.tasks.until {
            Until::Poll(number) => Until::Poll(number + polls as u64),
            until => until,
        };
        let experiment = Some(self.early(Intervention::Poll, task, polls, self.awaited()));
        let whole = (self.run)(Plan { until, experiment, ..Plan::default() });
        whole.is_some_and(|whole| !self.goes_on(&self.awaited(), &whole))
    }

    /// An experiment with so many `polls` of `task`, which begins after its last one.
    fn early(
        &self,
        intervention: Intervention,
        task: &Task,
        polls: usize,
        watched: Vec<usize>,
    ) -> Experiment {
        let mut after_polls = vec![0; self.tasks.finished_polls.len()];
        after_polls[task.log.process as usize] = task.log.finished_at;
        Experiment {
            after_polls,
            after_waits: task.log.waits.last().map_or(0, |wait| wait.number + 1),
            timed: Vec::new(),
            ..self.experiment(intervention, vec![task.index; polls], watched)
        }
    }

    /// Whether `task` stands in the middle of some work, and does not just wait for more.
    fn is_within_work(&self, task: &Task) -> bool {
        use Resource::*;
        let is_step = |wait: &Located| match wait.resource {
            // A ticker has had its turns.
            Timer => self.has_deadline() && task.wakes_at(wait) <= 1,
            Unknown | Set | Socket | Connection | Pipe | Cancellation | Closing => false,
            resource => !resource.is_inbox(),
        };
        task.blocked_at.is_some() || !task.waits.is_empty() && task.waits.iter().all(is_step)
    }
}
