//! The order in which tokio's tasks ran: one log for each of their queues, since only the tasks of one queue compete.

use sim_ordered::OrderedMap;

use super::{Decision, OrderLog};
use crate::node::NodeId;
use crate::tokio_order::{NAME_OF_CODE, Step};

struct QueueLog {
    node: NodeId,
    /// The salt of a [`TestQueue`](crate::tokio_order::TestQueue), and the name of its test.
    test: Option<(u64, String)>,
    order: OrderLog,
    /// The [`Step::code`] of each task.
    codes: OrderedMap<u64, u64>,
}

#[derive(Default)]
pub(crate) struct TokioOrderLog(Vec<QueueLog>);

impl TokioOrderLog {
    pub(crate) fn open(&mut self, node: NodeId, test: Option<(u64, String)>) {
        self.0.push(QueueLog { node, test, order: OrderLog::default(), codes: OrderedMap::new() });
    }

    /// The name of the test whose queue has this `salt`.
    pub(super) fn test_of(&self, salt: u64) -> Option<&str> {
        let (_, name) = self.0.iter().filter_map(|queue| queue.test.as_ref()).find(|(it, _)| *it == salt)?;
        Some(name)
    }

    pub(crate) fn note_ready(&mut self, queue: usize, key: u64, step: Step, now_ns: u64) {
        self.0[queue].codes.insert(step.task, step.code);
        self.0[queue].order.note_ready(key, step.task, now_ns);
    }

    pub(crate) fn note_run(&mut self, queue: usize, arrival: u64) {
        self.0[queue].order.note_run(arrival);
    }

    pub(super) fn decisions(&self, end_ns: u64) -> Vec<Decision> {
        self.0.iter().flat_map(|queue| queue.order.decisions(end_ns)).collect()
    }

    pub(super) fn earlier_overtakers(&self, decision: Decision) -> Vec<u64> {
        self.0.iter().flat_map(|queue| queue.order.earlier_overtakers(decision)).collect()
    }

    pub(super) fn describe(&self, decision: Decision, naming: Naming<'_>) -> Option<String> {
        self.0.iter().find_map(|queue| {
            let label = |task| {
                let task = task as u64;
                let test = queue.test.as_ref().and_then(|(salt, _)| self.test_of(*salt));
                naming.task(task, queue.codes.get(&task).copied().unwrap_or(0), queue.node, test)
            };
            let overtaking = queue.order.overtaking(decision, &label)?;
            Some(format!("{overtaking}, which tokio usually runs first."))
        })
    }
}

/// How sentences name the owners of tasks.
#[derive(Copy, Clone)]
pub(super) struct Naming<'a> {
    pub(super) node: &'a dyn Fn(NodeId) -> String,
    /// This test goes without saying.
    pub(super) implied_test: Option<&'a str>,
}

impl Naming<'_> {
    /// "tokio task 2 of n1 (async block at src/pool.rs:12)". See [`Step`] for `task` and `code`.
    pub(super) fn task(self, task: u64, code: u64, node: NodeId, test: Option<&str>) -> String {
        let of_owner = match test {
            None => format!(" of {}", (self.node)(node)),
            Some(_) if test == self.implied_test => String::new(),
            Some(test) => format!(" of `{test}`"),
        };
        if task == 0 {
            return format!("the main future{of_owner}");
        }

        let future = NAME_OF_CODE.get().and_then(|name| name(code));
        let future = future.map(|future| format!(" ({future})")).unwrap_or_default();
        format!("tokio task {task}{of_owner}{future}")
    }
}
