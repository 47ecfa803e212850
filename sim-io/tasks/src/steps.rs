//! Numbers tasks and their polls. Timelines name a decision by these numbers, so they depend on no address and on no id of tokio.

use sim_ordered::OrderedMap;
use sim_runtime::tokio_order::Step;

use crate::freedoms::StepOutcome;

/// The latest step of a task.
#[derive(Copy, Clone)]
pub struct Latest {
    id: u64,
    /// It may not have run yet.
    pub step: Step,
    /// Of the latest step that has run.
    pub outcome: StepOutcome,
}

/// The tasks of one or more schedulers.
#[derive(Default)]
pub struct Steps {
    /// By the address of a task, which can be reused once that task is freed. So the map grows only with the live tasks.
    latest: OrderedMap<u64, Latest>,
    tasks: u64,
}

impl Steps {
    /// tokio offers a task. Tasks are numbered as they are first offered, which is the order of their spawning.
    pub fn next(&mut self, address: u64, id: u64, code: u64) -> Step {
        if let Some(latest) = self.latest(address, id) {
            latest.step.polls += 1;
            return latest.step;
        }

        self.tasks += 1;
        let step = Step { task: self.tasks, polls: 0, code };
        self.latest.insert(address, Latest { id, step, outcome: StepOutcome::default() });
        step
    }

    /// `None` if that task was never offered.
    pub fn latest(&mut self, address: u64, id: u64) -> Option<&mut Latest> {
        match self.latest.get_mut(&address) {
            Some(latest) if latest.id == id => Some(latest),
            _ => None,
        }
    }
}
