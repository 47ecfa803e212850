//! Polls or drops tasks after a poll of their process, and notes what follows.
//!
//! A stuck process cannot be told anything. So an experiment begins in the reply to its last poll, which an earlier run has counted.

use super::log::{TaskKind, TaskLog};
use super::polls::{Step, TokioTask};

/// An experiment ends after so many polls beyond one for each of its tasks. In a process, they take about a second.
const MOST_POLLS: usize = 4_000;

/// What an experiment does with its tasks.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Intervention {
    /// Polls each once more, after all that the one before has woken. Begins again as long as that wakes or ends a task.
    Poll,
    /// Polls each once more, and skips the polls of all other tasks but the watched ones.
    PollAlone,
    /// Drops the task, and those that this wakes.
    DropChain,
    /// Drops the task, and lets the others run.
    Drop,
}

/// A change to the end of an examined run.
#[derive(Clone, Debug)]
pub struct Experiment {
    /// What it does.
    pub intervention: Intervention,
    /// Their indices.
    pub tasks: Vec<usize>,
    /// The polls of these tasks are noted, and the end of one ends the experiment.
    pub watched: Vec<usize>,
    /// A clone of their wakers was woken in the earlier run, and no poll has followed.
    pub unreached: Vec<usize>,
    /// It begins at these [`super::WaitLog::finished_polls`].
    pub after_polls: Vec<u64>,
    /// The waits of the earlier run, up to the last one of a main future. From outside a process, the end of a poll of that
    /// future cannot be seen in time, and this wait stands for it.
    pub after_waits: u64,
    /// The tasks whose waits a timer is about to end. What follows their wake by a timer is no result of the experiment.
    pub timed: Vec<usize>,
}

/// One poll or drop during an experiment.
#[derive(Clone, Debug, Default)]
pub struct Trial {
    /// The index of the task.
    pub task: usize,
    /// The experiment has caused it, and no wake has. Otherwise the task is a watched one.
    pub is_forced: bool,
    /// It has returned, or was dropped.
    pub has_ended: bool,
    /// The waits of other tasks that it has woken: the index of the task, and the number of the wait.
    pub woken: Vec<(usize, u64)>,
    /// The sites of its new waits.
    pub sites: Vec<u64>,
}

/// The state of an experiment in one process.
#[derive(Clone, Default)]
struct Round {
    /// The tasks that are left, the next one last.
    left: Vec<usize>,
    /// The task that the experiment has woken, and that has not run yet.
    due: Option<usize>,
    /// How many tasks have been woken, and have not run yet.
    outstanding: u64,
    /// Whether a forced poll has ended or woken a task.
    has_effect: bool,
}

/// The state of an experiment.
pub(super) struct Course {
    experiment: Experiment,
    /// By process. `None` before the beginning.
    rounds: Vec<Option<Round>>,
    pub(super) trials: Vec<Trial>,
    /// The indices of those whose tasks are running.
    running: Vec<usize>,
    polls: usize,
    is_decided: bool,
}

impl Course {
    pub(super) fn new(experiment: Experiment) -> Self {
        let rounds = vec![None; experiment.after_polls.len()];
        Self { experiment, rounds, trials: Vec::new(), running: Vec::new(), polls: 0, is_decided: false }
    }

    pub(super) fn has_begun(&self) -> bool {
        self.rounds.iter().any(Option::is_some)
    }

    /// Whether the end of a poll in `process` may be followed by a forced one.
    pub(super) fn polls_in(&self, process: u32) -> bool {
        matches!(self.experiment.intervention, Intervention::Poll | Intervention::PollAlone)
            && self.rounds.get(process as usize).is_some_and(Option::is_some)
    }

    /// The task at `index` is about to run.
    pub(super) fn begin_poll(&mut self, index: usize, task: &TaskLog) -> Step {
        let intervention = self.experiment.intervention;
        let follows_drop =
            intervention == Intervention::DropChain && task.is_woken && self.was_woken_by_trial(index);

        // From outside a process, the rest of a main future's poll looks like another one.
        let goes_on = !task.is_woken && self.trials.last().is_some_and(|it| it.task == index && it.is_forced);

        let Some(Some(round)) = self.rounds.get_mut(task.process as usize) else { return Step::Poll };
        round.outstanding = round.outstanding.saturating_sub(task.is_woken.into());
        let is_due = round.due.take_if(|due| *due == index).is_some();
        self.polls += 1;

        let is_forced = match intervention {
            // A task that was woken would have been polled anyway.
            Intervention::Poll => is_due && !task.is_woken || goes_on,
            Intervention::PollAlone => is_due || goes_on,
            Intervention::DropChain | Intervention::Drop => is_due || follows_drop,
        };
        let is_noted = is_forced || self.experiment.watched.contains(&index);
        if is_noted {
            self.running.push(self.trials.len());
            self.trials.push(Trial { task: index, is_forced, ..Trial::default() });
        }
        match intervention {
            Intervention::PollAlone if !is_noted => Step::Skip,
            Intervention::DropChain | Intervention::Drop if is_forced => Step::Drop,
            _ => Step::Poll,
        }
    }

    fn was_woken_by_trial(&self, index: usize) -> bool {
        self.trials.iter().rev().any(|trial| trial.woken.iter().any(|(woken, _)| *woken == index))
    }

    /// The trial of the task at `index`, while that runs.
    pub(super) fn trial_of(&mut self, index: usize) -> Option<&mut Trial> {
        let at = self.running.iter().find(|at| self.trials[**at].task == index)?;
        self.trials.get_mut(*at)
    }

    /// The task at `by` wakes a wait of the one at `index`. `tasks` shows them as they were before.
    pub(super) fn note_wake(&mut self, by: Option<usize>, index: usize, tasks: &[TaskLog], wait: u64) {
        let task = &tasks[index];
        if let Some(Some(round)) = self.rounds.get_mut(task.process as usize) {
            round.outstanding += u64::from(!task.is_woken);
        }
        if by == Some(index) || !self.has_begun() {
            return;
        }

        if let Some(trial) = by.and_then(|by| self.trial_of(by)) {
            trial.woken.push((index, wait));
        }

        // The workers that fire the timers of a runtime with several threads are jobs.
        let may_be_timer =
            by.is_none_or(|by| matches!(tasks[by].kind, TaskKind::Tokio(TokioTask::Job { .. })));
        self.is_decided |= may_be_timer && self.experiment.timed.contains(&index);
    }

    /// The task at `index` has returned from the poll that is number `polls` of its process. Returns the task to wake now.
    pub(super) fn end_poll(&mut self, index: usize, tasks: &mut [TaskLog], polls: u64) -> Option<usize> {
        let process = tasks[index].process as usize;
        let has_ended = tasks[index].has_ended;
        let has_effect = self.end_trial(index, has_ended);
        if self.experiment.after_polls.get(process) == Some(&polls) {
            self.begin(process, tasks);
        }

        let Experiment { intervention, tasks: all, .. } = &self.experiment;
        let round = self.rounds.get_mut(process)?.as_mut()?;
        round.has_effect |= has_effect;
        let waits_for_woken = round.outstanding > 0 && *intervention != Intervention::PollAlone;
        if waits_for_woken || round.due.is_some() {
            return None;
        }

        let lives_here =
            |it: &usize| tasks.get(*it).is_some_and(|it| it.process as usize == process && !it.has_ended);
        while round.left.pop_if(|next| !lives_here(next)).is_some() {}

        if round.left.is_empty()
            && *intervention == Intervention::Poll
            && std::mem::take(&mut round.has_effect)
        {
            round.left.extend(all.iter().rev().copied().filter(lives_here));
        }
        round.due = round.left.pop();

        // That a main future in a process has returned may show only later.
        let may_go_on = process > 0 && matches!(tasks[index].kind, TaskKind::Tokio(TokioTask::Main { .. }));
        let has_had_polls = round.due.is_none() && all.contains(&index);
        self.is_decided |= *intervention == Intervention::PollAlone && has_had_polls && !may_go_on;
        round.due
    }

    /// Returns whether that was a forced trial which has ended or woken a task.
    fn end_trial(&mut self, index: usize, has_ended: bool) -> bool {
        let Some(trial) = self.trial_of(index) else { return false };
        trial.has_ended |= has_ended;
        let has_effect = trial.is_forced && (has_ended || !trial.woken.is_empty());

        self.running.retain(|at| self.trials[*at].task != index);
        self.is_decided |= has_ended && self.experiment.watched.contains(&index);
        has_effect
    }

    /// A running task has ended the run. The body of a test that fails does so, and never returns.
    pub(super) fn note_end_of_run(&mut self) {
        for at in &self.running {
            self.trials[*at].has_ended = true;
        }
    }

    fn begin(&mut self, process: usize, tasks: &mut [TaskLog]) {
        for index in &self.experiment.unreached {
            if let Some(task) = tasks.get_mut(*index).filter(|task| task.process as usize == process) {
                task.is_woken = false;
            }
        }

        let is_woken = |index: &usize| tasks.get(*index).is_some_and(|task| task.is_woken);
        self.is_decided |= self.experiment.timed.iter().any(is_woken);

        let left = self.experiment.tasks.iter().rev().copied().collect();
        self.rounds[process] = Some(Round { left, ..Round::default() });
    }

    /// Whether the rest of the run would show nothing more.
    pub(super) fn is_over(&self) -> bool {
        if self.is_decided || self.polls > self.experiment.tasks.len() + MOST_POLLS {
            return true;
        }
        let is_at_rest =
            self.running.is_empty() && self.rounds.iter().flatten().all(|round| round.outstanding == 0);
        self.experiment.intervention == Intervention::DropChain && !self.trials.is_empty() && is_at_rest
    }
}
