//! Chooses among ready tasks in a run whose order is pinned or logged. Other runs take a shorter way (`run_queue.rs`).
//!
//! In a pinned order, tasks run as they were woken. A step that has a pin lets others pass until the step that the pin names has
//! run, or until nothing else is ready.
//!
//! Not here: what the log means (`decision/order.rs`).

use sim_ordered::{OrderedMap, OrderedSet};

use super::run_queue::RunQueue;
use crate::decision::{DecisionLog, Pins};
use crate::schedule::Ranking;
use crate::task::{Runnable, TaskTable};

const WAITING: u64 = 0;
const FREE: u64 = 1;

pub(crate) struct Contests {
    pins: Option<Pins>,
    /// By the key of a step: the places in the queue of those that wait for it.
    waiting: OrderedMap<u64, OrderedSet<u64>>,
    log: Option<DecisionLog>,
}

impl Contests {
    /// `None` if there is nothing to obey or to log.
    pub(crate) fn new(pins: Option<Pins>, log: Option<DecisionLog>) -> Option<Box<Self>> {
        (pins.is_some() || log.is_some()).then(|| Box::new(Self { pins, waiting: OrderedMap::new(), log }))
    }

    #[cold]
    pub(super) fn pop(
        &mut self,
        queue: &mut RunQueue,
        ranking: &mut Ranking,
        tasks: &TaskTable,
        now_ns: u64,
    ) -> Option<Runnable> {
        let entry_of = |task: &Runnable| &tasks[task.metadata().id as usize];

        let (order, task) = queue.pop_from_heap(|task, order| {
            let task = entry_of(task);
            let key = task.key_of_next_step(now_ns);
            if let Some(log) = &self.log {
                log.borrow_mut().order.note_ready(key, task.born, now_ns);
            }

            let Some(pins) = &self.pins else { return ranking.rank(task.contender(now_ns), now_ns) };
            let Some(awaited) = pins.get(&key) else { return FREE };
            self.waiting.entry(*awaited).or_default().insert(order);
            WAITING
        })?;

        if let Some(log) = &self.log {
            log.borrow_mut().order.note_run(order);
        }
        if let Some(freed) = self.waiting.remove(&entry_of(&task).key_of_next_step(now_ns)) {
            queue.change_ranks(&freed, FREE);
        }
        Some(task)
    }
}
