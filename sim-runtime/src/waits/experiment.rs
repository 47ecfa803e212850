//! Polls or drops tasks after the last poll of their process, and notes whom that wakes.
//!
//! A stuck process cannot be told anything. So an experiment begins in the reply to that last poll, which an earlier run has counted.

use super::log::TaskLog;
use super::polls::Step;

/// A change to the end of an examined run.
#[derive(Clone, Debug)]
pub struct Experiment {
    /// With [`Step::Poll`], each task is polled once more, after all that the one before has woken. With [`Step::Drop`], the task is
    /// dropped, and so are those that this wakes.
    pub step: Step,
    /// Their indices.
    pub tasks: Vec<usize>,
    /// [`super::WaitLog::finished_polls`] of the earlier run.
    pub after_polls: Vec<u64>,
    /// The waits of the earlier run, up to the last one of an awaited task. From outside a process, the end of a poll of its main
    /// future cannot be seen in time, and this wait stands for it.
    pub after_waits: u64,
    /// From this time on, a wake of an awaited task is no result of the experiment.
    pub deadline_ns: u64,
}

/// One poll or drop that an experiment has caused.
#[derive(Clone, Debug, Default)]
pub struct Trial {
    /// The index of the task.
    pub task: usize,
    /// It has returned, or was dropped.
    pub has_ended: bool,
    /// The waits of other tasks that it has woken: the index of the task, and the number of the wait.
    pub woken: Vec<(usize, u64)>,
    /// The sites of its new waits.
    pub sites: Vec<u64>,
}

/// The state of an experiment.
pub(super) struct Course {
    experiment: Experiment,
    /// By process: the tasks that are left, the next one last.
    left: Vec<Vec<usize>>,
    /// By process: the task that the experiment has woken, and that has not run yet.
    due: Vec<Option<usize>>,
    /// By process: how many tasks have been woken since the beginning, and have not run yet. `None` before the beginning.
    outstanding: Vec<Option<u64>>,
    pub(super) trials: Vec<Trial>,
    pub(super) trials_before_progress: Option<usize>,
    /// The task of the last trial is running.
    is_in_trial: bool,
}

impl Course {
    pub(super) fn new(experiment: Experiment) -> Self {
        let processes = experiment.after_polls.len();
        Self {
            experiment,
            left: vec![Vec::new(); processes],
            due: vec![None; processes],
            outstanding: vec![None; processes],
            trials: Vec::new(),
            trials_before_progress: None,
            is_in_trial: false,
        }
    }

    /// The task at `index` is about to run.
    pub(super) fn begin_poll(&mut self, index: usize, task: &TaskLog) -> Step {
        let process = task.process as usize;
        let Some(Some(outstanding)) = self.outstanding.get_mut(process) else { return Step::Poll };
        *outstanding = outstanding.saturating_sub(task.is_woken.into());

        let is_due = self.due[process].take_if(|due| *due == index).is_some();
        let follows_drop =
            self.experiment.step == Step::Drop && task.is_woken && self.was_woken_by_trial(index);
        if !is_due && !follows_drop {
            return Step::Poll;
        }
        self.trials.push(Trial { task: index, ..Trial::default() });
        self.is_in_trial = true;
        self.experiment.step
    }

    fn was_woken_by_trial(&self, index: usize) -> bool {
        self.trials.iter().rev().any(|trial| trial.woken.iter().any(|(woken, _)| *woken == index))
    }

    /// The trial of the task at `index`, while that runs.
    pub(super) fn trial_of(&mut self, index: usize) -> Option<&mut Trial> {
        self.trials.last_mut().filter(|trial| self.is_in_trial && trial.task == index)
    }

    /// The task at `by` wakes a wait of the one at `index`, which `task` shows as it was before.
    pub(super) fn note_wake(
        &mut self,
        by: Option<usize>,
        index: usize,
        task: &TaskLog,
        wait: u64,
        now_ns: u64,
    ) {
        if let Some(Some(outstanding)) = self.outstanding.get_mut(task.process as usize) {
            *outstanding += u64::from(!task.is_woken);
        }
        if by == Some(index) || self.trials.is_empty() {
            return;
        }

        if let Some(trial) = by.and_then(|by| self.trial_of(by)) {
            trial.woken.push((index, wait));
        }
        if task.is_awaited && now_ns < self.experiment.deadline_ns {
            self.trials_before_progress.get_or_insert(self.trials.len());
        }
    }

    /// The task at `index` has returned from the poll that is number `polls` of its process. Returns the task to wake now.
    pub(super) fn end_poll(&mut self, index: usize, tasks: &[TaskLog], polls: u64) -> Option<usize> {
        if let Some(trial) = self.trial_of(index) {
            trial.has_ended = tasks[index].has_ended;
            self.is_in_trial = false;
        }

        let process = tasks[index].process as usize;
        if self.experiment.after_polls.get(process) == Some(&polls) {
            let is_here = |index: &usize| tasks.get(*index).is_some_and(|it| it.process as usize == process);
            self.left[process] = self.experiment.tasks.iter().rev().copied().filter(is_here).collect();
            self.outstanding[process] = Some(0);
        }
        if self.outstanding.get(process) != Some(&Some(0)) || self.due[process].is_some() {
            return None;
        }

        let left = &mut self.left[process];
        self.due[process] = std::iter::from_fn(|| left.pop()).find(|next| !tasks[*next].has_ended);
        self.due[process]
    }

    /// Whether the rest of the run would show nothing more.
    pub(super) fn is_over(&self) -> bool {
        let is_at_rest = || self.outstanding.iter().flatten().all(|tasks| *tasks == 0);
        match self.experiment.step {
            _ if self.is_in_trial => false,
            Step::Poll => self.trials_before_progress.is_some(),
            Step::Drop => !self.trials.is_empty() && is_at_rest(),
        }
    }
}
