//! The freedoms that a run has taken, as decisions and in words.

use std::time::Duration;

use sim_ordered::OrderedMap;

use super::Decision;
use super::tokio_order::{Naming, TokioOrderLog};
use crate::cancel::Stack;
use crate::freedom::{Freedom, POLL_FRAME, Subject};
use crate::node::NodeId;
use crate::words::{counted, millis};

pub(crate) struct TakenFreedom {
    pub(crate) decision: Decision,
    pub(crate) subject: Subject,
    pub(crate) node: NodeId,
    pub(crate) at_ns: u64,
}

#[derive(Default)]
pub(crate) struct FreedomLog {
    pub(crate) taken: Vec<TakenFreedom>,
    /// By the key of a decision: where its poll has ended.
    stacks: OrderedMap<u64, Stack>,
}

impl FreedomLog {
    pub(crate) fn note(&mut self, taken: TakenFreedom) {
        self.taken.push(taken);
    }

    /// A poll can pass several `.await`s that need not wait. The last stack is that of the one that does.
    pub(crate) fn note_stack(&mut self, key: u64, stack: Stack) {
        self.stacks.insert(key, stack);
    }

    pub(super) fn decisions(&self, end_ns: u64) -> Vec<Decision> {
        self.taken.iter().filter(|taken| taken.at_ns <= end_ns).map(|taken| taken.decision).collect()
    }

    pub(super) fn describe(
        &self,
        decision: Decision,
        queues: &TokioOrderLog,
        naming: Naming<'_>,
    ) -> Vec<String> {
        let taken = self.taken.iter().find(|taken| taken.decision.key == decision.key);
        let (Some(taken), Some((freedom, amount))) = (taken, Freedom::of(decision)) else {
            return Vec::new();
        };

        let node = (naming.node)(taken.node);
        let who = match taken.subject {
            Subject::Task(step) => naming.task(step.task, step.code, taken.node, None),
            Subject::OfTest(salt, step) => {
                naming.task(step.task, step.code, taken.node, queues.test_of(salt))
            }
            Subject::Marked(step, _) => {
                format!("a marked future in {}", naming.task(step.task, step.code, taken.node, None))
            }
            Subject::Job(number) => format!("blocking job {number} of {node}"),
            Subject::Process => node,
        };
        let at = millis(taken.at_ns);
        let sentence = match freedom {
            Freedom::Gather => {
                format!(
                    "At {at} ms, after {who} had run, tasks that had yielded or were woken by a job became ready at once."
                )
            }
            Freedom::Budget if amount == 0 => {
                format!("At {at} ms, {who} had no budget left, and had to yield.")
            }
            Freedom::Budget => {
                format!(
                    "At {at} ms, {who} had the budget for only {}, and had to yield.",
                    counted(amount, "operation")
                )
            }
            Freedom::NewWaker => {
                format!("At {at} ms, {who} was polled again with a new waker, although nothing had woken it.")
            }
            Freedom::LateJob => {
                format!("At {at} ms, {who} waited {:?} for its thread.", Duration::from_nanos(amount))
            }
            Freedom::Switches => format!("The threads of {who} switched within polls."),
        };

        let awaits = self.stacks.get(&decision.key).map(|stack| stack.lines_above(POLL_FRAME));
        [sentence].into_iter().chain(awaits.into_iter().flatten()).collect()
    }
}
