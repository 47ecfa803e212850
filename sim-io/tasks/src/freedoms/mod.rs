//! Takes the freedoms of tokio that concern one poll.
//!
//! | freedom | spawned task | main future | marked future |
//! |---|---|---|---|
//! | gather | yes | yes | with its task |
//! | budget | yes | no: tests assert that their futures are ready | yes |
//! | new waker | no: tokio gives a task one waker | only in `polls.rs` | yes |
//!
//! A paused clock needs a runtime with one thread, where a task that yields lets all ready tasks run. Most tests with such a clock rely
//! on that. So nothing is gathered there, and a new waker comes only when a task that has yielded would go on.
//!
//! This file decides, for both drivers. `polls.rs` carries the decisions out in a process that has our code.
//!
//! Invariant: after a poll with a spent budget, the next poll of that task has the budget for at least one operation.
//! Not here: the rates of a seed, and the log (`freedom` in crate `sim-runtime`).

mod polls;

use std::cell::Cell;

use sim_runtime::freedom::{self, Freedom, Offer, Subject};
use sim_runtime::query::StackFrame;

pub use self::polls::{Controls, Freedoms, note_use_of_waker, renounce};

const OF_POLLS: &[Freedom] = &[Freedom::Gather, Freedom::Budget, Freedom::NewWaker];

/// What the driver must know after a step.
#[derive(Copy, Clone, Default)]
pub struct StepOutcome {
    /// To be passed to the next step of the same task.
    pub has_spent_budget: bool,
    /// See [`Freedom::Gather`].
    pub is_gather_due: bool,
}

/// What is to be done for one poll of a spawned task.
#[derive(Default)]
pub struct PollPlan {
    /// The operations that are left of the task's budget.
    pub budget: Option<u64>,
    /// Unless a marked future spends the budget.
    pub outcome: StepOutcome,
    /// To be told where the poll ends.
    pub wanted: WantedStacks,
}

/// The keys of the decisions whose explanations name the `.await` at which a poll ends, by the place of their freedom.
#[derive(Copy, Clone, Default)]
pub struct WantedStacks([Option<u64>; Freedom::ALL.len()]);

impl WantedStacks {
    const NONE: Self = Self([None; Freedom::ALL.len()]);

    #[inline]
    fn is_empty(&self) -> bool {
        matches!(self.0, [None, None, None, None, None])
    }

    /// The waker of the polled task is being cloned. `stack` reads the frames of that poll, if it is in another process.
    pub fn note_wait(&self, stack: Option<&dyn Fn() -> Vec<StackFrame>>) {
        for key in self.0.into_iter().flatten() {
            freedom::note_stack(key, stack);
        }
    }
}

/// Draws the freedoms of some polls, and asks the run for them.
pub struct Draws {
    offer: Offer,
    /// By the place of a freedom. Its rate falls with this number.
    taken: [Cell<u64>; Freedom::ALL.len()],
}

impl Draws {
    /// `None` if the polls of the calling node have no freedom in this run.
    pub fn of_run() -> Option<Self> {
        Self::of(Offer::of_run()?, OF_POLLS)
    }

    /// The same for a process that has none of our code. Its wakers cannot be replaced.
    pub fn of_remote_process() -> Option<Self> {
        Self::of(Offer::of_run()?.with_more_gathering(), &[Freedom::Gather, Freedom::Budget])
    }

    fn of(offer: Offer, possible: &[Freedom]) -> Option<Self> {
        let has_any = possible.iter().any(|freedom| offer.has(*freedom));
        has_any.then(|| Self { offer, taken: Default::default() })
    }

    /// Decides about a step of a spawned task. `previous` is the outcome of that task's previous step.
    pub fn plan(
        &self,
        step: Subject,
        previous: StepOutcome,
        is_possible: &dyn Fn(Freedom) -> bool,
    ) -> PollPlan {
        let mut wanted = WantedStacks::NONE;

        // Before the poll, so that the run learns where the task has yielded.
        let is_gather_due = self.take(Freedom::Gather, step, 0, is_possible, &mut wanted).is_some();

        // A task whose budget is empty twice in a row might never get on.
        let least = u64::from(previous.has_spent_budget);
        let budget = self.take(Freedom::Budget, step, least, is_possible, &mut wanted);

        PollPlan {
            budget,
            outcome: StepOutcome { has_spent_budget: budget.is_some(), is_gather_due },
            wanted,
        }
    }

    /// Returns the amount, if the seed or the timeline takes `freedom` here. `is_possible` may be dear, so it is asked after the draw.
    fn take(
        &self,
        freedom: Freedom,
        subject: Subject,
        least: u64,
        is_possible: &dyn Fn(Freedom) -> bool,
        wanted: &mut WantedStacks,
    ) -> Option<u64> {
        if !self.offer.has(freedom) {
            return None;
        }

        let key = self.offer.key(freedom, subject);
        let taken = &self.taken[freedom as usize];
        let asked = self.offer.draw(freedom, key, taken.get())?;
        if !is_possible(freedom) {
            return None;
        }

        let grant = freedom::take(freedom, subject, asked.max(least))?;
        taken.set(taken.get() + 1);
        wanted.0[freedom as usize] = grant.wants_stack.then_some(key);
        Some(grant.amount.max(least))
    }
}
