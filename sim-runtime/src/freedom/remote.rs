//! Takes freedoms for a process that has none of our code. The simulator calls this before each poll of a spawned task.
//!
//! Wakers cannot be replaced there, so only [`Freedom::Gather`] and [`Freedom::Budget`] are taken.

use super::grants::{Reply, Request};
use super::offer::Offer;
use super::polls::POLL_FRAME;
use super::{Freedom, StepOutcome, Subject};
use crate::handle::Handle;
use crate::query::StackFrame;
use crate::tokio_order::{Step, TestQueue};

const OF_TASKS: [Freedom; 2] = [Freedom::Gather, Freedom::Budget];

/// The freedoms of one scheduler.
pub struct RemoteFreedoms {
    offer: Offer,
    queue: TestQueue,
    /// By the place of a freedom in [`OF_TASKS`].
    taken: [u64; OF_TASKS.len()],
}

/// What is to be done for one poll.
#[derive(Default)]
pub struct RemotePoll {
    /// The operations that are left of the task's budget.
    pub budget: Option<u64>,
    /// To be passed to the next poll of the same task.
    pub outcome: StepOutcome,
    /// See [`WantedStacks::note_wait`].
    pub wanted: WantedStacks,
}

/// The keys of the decisions whose explanations name the `.await` at which a poll ends.
#[derive(Default)]
pub struct WantedStacks(Vec<u64>);

impl RemoteFreedoms {
    /// `None` if the polls of the calling node have none in this run.
    pub fn of_run(queue: TestQueue) -> Option<Self> {
        let Reply::Offer(offer) = Request::Offer.send() else { return None };
        let offer = offer.with_more_gathering();
        OF_TASKS.into_iter().any(|freedom| offer.has(freedom)).then_some(Self {
            offer,
            queue,
            taken: [0; OF_TASKS.len()],
        })
    }

    /// Whether this run may ask for [`WantedStacks`].
    pub fn may_want_stacks() -> bool {
        let world = Handle::current();
        world.core.decisions.is_some() && world.core.freedoms.has_pins()
    }

    /// Decides about `step`. `previous` is the outcome of its task's previous step, and the runtime allows only the `possible` freedoms.
    pub fn before_poll(
        &mut self,
        step: Step,
        previous: StepOutcome,
        possible: &dyn Fn(Freedom) -> bool,
    ) -> RemotePoll {
        let mut wanted = WantedStacks::default();
        let mut take = |freedom| possible(freedom).then(|| self.take(freedom, step, &mut wanted)).flatten();

        let is_gather_due = take(Freedom::Gather).is_some();
        let budget = take(Freedom::Budget).map(|left| left.max(previous.has_spent_budget.into()));
        RemotePoll {
            budget,
            outcome: StepOutcome { has_spent_budget: budget.is_some(), is_gather_due },
            wanted,
        }
    }

    fn take(&mut self, freedom: Freedom, step: Step, wanted: &mut WantedStacks) -> Option<u64> {
        let subject = Subject::OfTest(self.queue.salt, step);
        let key = self.offer.key(freedom, subject);
        let taken = &mut self.taken[freedom as usize];

        let amount = self.offer.draw(freedom, key, *taken)?;
        let Reply::Granted { amount, wants_stack } = Request::Take { freedom, subject, amount }.send() else {
            return None;
        };
        *taken += 1;
        wanted.0.extend(wants_stack.then_some(key));
        Some(amount)
    }
}

impl WantedStacks {
    /// The waker of the polled task is being cloned. `stack` reads the frames of that poll.
    pub fn note_wait(&self, stack: &dyn Fn() -> Vec<StackFrame>) {
        let above_poll = || stack().into_iter().chain([(POLL_FRAME.to_owned(), None)]).collect();
        for &key in &self.0 {
            Handle::current().hear_of_freedom(Request::Stands { key }, Some(&above_poll));
        }
    }
}
