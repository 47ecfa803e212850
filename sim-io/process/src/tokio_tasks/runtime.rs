//! What is kept for one runtime or `LocalSet` beside its scheduler, and which of its polls are ordered.
//!
//! The main future cannot be polled from outside. Its wake is held instead, while the scheduler has a sentinel. If it is chosen, it is
//! woken, and the sentinel goes round until tokio has come to it.

use sim_runtime::freedom::{Freedom, Subject};
use sim_runtime::tokio_order::{self, Step, TestQueue};
use sim_tasks::freedoms::{Draws, PollPlan, StepOutcome};
use sim_tasks::scheduler::{self, Event, MAIN, ROUNDS_UNTIL_EVENTS, Scheduler};
use sim_tasks::steps::Steps;

use crate::abi::Tid;
use crate::native::tokio::{Call, Sentinel, Task};

/// An ordered poll costs two system calls. So after the first polls of a scheduler, short windows are ordered, and the gaps between them
/// grow with the length of the test.
const FIRST_WINDOW: u64 = 4_096;
const LATER_WINDOWS: u64 = 256;
/// With the poll that asks, that is a prime. So the samples of `work` fall on all tasks of a loop.
pub(super) const MOST_PASSES: u64 = 1_020;

/// Who has won a turn.
pub(super) enum Chosen {
    Task(Task),
    /// The call that wakes the main future.
    Main(Call),
}

pub(super) struct Runtime {
    pub(super) scheduler: Scheduler<Task>,
    steps: Steps,
    /// `None` if it keeps tokio's order.
    queue: Option<TestQueue>,
    draws: Option<Draws>,
    /// The first that has run it.
    pub(super) thread: Tid,
    /// Only the budget of its tasks varies then, since a held task could wait behind one that blocks its thread.
    pub(super) has_threads: bool,
    pub(super) is_local_set: bool,
    /// Whether the run has heard that its tasks keep their order while the clock is paused.
    pub(super) has_noted_pause: bool,
    /// Invariant: it is there exactly while the scheduler has one.
    pub(super) sentinel: Option<Sentinel>,
    held_wake: Option<Call>,
    /// The calls of [`Self::rounds_after_main`].
    main_ends: u64,
    offers: u64,
    end_of_window: u64,
    /// The polls that are left of a gap, and that the stub does not count.
    gap: u64,
    /// Those that it was given last.
    passes: u64,
    /// The held tasks go back to tokio's queue, since a gap has begun.
    pub(super) is_releasing: bool,
}

impl Runtime {
    pub(super) fn new(queue: Option<TestQueue>, thread: Tid, has_threads: bool) -> Self {
        Self {
            scheduler: Scheduler::default(),
            steps: Steps::default(),
            queue,
            draws: queue.and_then(|_| Draws::of_remote_process()),
            thread,
            has_threads,
            is_local_set: false,
            has_noted_pause: false,
            sentinel: None,
            held_wake: None,
            main_ends: 0,
            offers: 0,
            end_of_window: FIRST_WINDOW,
            gap: 0,
            passes: 0,
            is_releasing: false,
        }
    }

    /// Counts an offer, and returns whether the run decides about it. Otherwise it is one of a gap.
    pub(super) fn takes_offer(&mut self, has_paused_clock: &dyn Fn() -> bool) -> bool {
        if self.queue.is_none() || self.scheduler.is_closed() || self.has_threads && self.draws.is_none() {
            self.gap = u64::MAX;
        } else if self.gap == 0 && self.is_gap_due(has_paused_clock) {
            self.gap = self.offers / 2 + self.scheduler.held().count() as u64;
            self.offers += self.gap;
            self.end_of_window = self.offers + LATER_WINDOWS;
            self.is_releasing = self.sentinel.is_some();
        }

        let is_taken = self.gap == 0;
        self.offers += u64::from(is_taken);
        self.gap = self.gap.saturating_sub(1);
        is_taken
    }

    /// With a paused clock, a task that has yielded must stay behind the ready ones. Held tasks would come behind it at the end of a
    /// window, and at the start of one, it cannot be told from the others in tokio's queue. So a window then ends only while nothing
    /// is held, and no further one begins.
    fn is_gap_due(&self, has_paused_clock: &dyn Fn() -> bool) -> bool {
        if self.offers >= self.end_of_window {
            let holds_any = self.scheduler.held().next().is_some() || self.scheduler.holds_main();
            return !holds_any || !has_paused_clock();
        }
        let begins_later_window =
            self.offers > FIRST_WINDOW && self.offers + LATER_WINDOWS == self.end_of_window;
        begins_later_window && has_paused_clock()
    }

    /// The polls of the gap that the stub is to count next. They count as work at once, so their number grows only gradually.
    pub(super) fn take_from_gap(&mut self) -> u64 {
        self.passes = (2 * self.passes + 1).min(MOST_PASSES).min(self.gap);
        self.gap -= self.passes;
        self.passes
    }

    pub(super) fn next_step(&mut self, task: &Task) -> Step {
        self.steps.next(task.address, task.id, task.code)
    }

    pub(super) fn hold_wake(&mut self, call: Call, event: Event<Task>) {
        self.held_wake.get_or_insert(call);
        self.scheduler.on(event);
    }

    /// tokio shuts down a task. Returns it, if it is held.
    pub(super) fn close(&mut self, address: u64, id: u64) -> Option<Task> {
        let number = self.steps.latest(address, id).map(|latest| latest.step.task);
        match self.scheduler.on(Event::Close(number)) {
            scheduler::Call::Release(task) => Some(task),
            _ => None,
        }
    }

    /// The sentinel has come round. `None` if it is no longer needed.
    pub(super) fn take_turn(&mut self) -> Option<Chosen> {
        let queue = self.queue.expect("only a scheduler with a queue holds tasks").number;
        let mut event = Event::Turn;
        loop {
            event = match self.scheduler.on(event) {
                scheduler::Call::Ask(choice) => Event::Chosen(tokio_order::choose(choice.into_turn(queue))),
                scheduler::Call::Poll(task) => return Some(Chosen::Task(task)),
                scheduler::Call::PollMain(_) => return self.held_wake.take().map(Chosen::Main),
                scheduler::Call::FreeSentinel => return None,
                // This sentinel counts the rounds of a gather itself, which saves a system call for each.
                _ => unreachable!("the scheduler hears of no gather"),
            };
        }
    }

    /// The rounds for a poll of the main future that has just ended or is about to begin, if the tasks that have yielded are to compete
    /// at once after it. The main future may be one of them.
    pub(super) fn rounds_after_main(&mut self, has_paused_clock: &dyn Fn() -> bool) -> u64 {
        let step = Step { task: MAIN, polls: self.main_ends, code: 0 };
        self.main_ends += 1;

        let plan = self
            .plan(step, StepOutcome::default(), &|freedom| freedom == Freedom::Gather && !has_paused_clock());
        if plan.outcome.is_gather_due { ROUNDS_UNTIL_EVENTS } else { 0 }
    }

    /// The freedoms for the latest step of `task`.
    pub(super) fn plan_of(
        &mut self,
        task: &Task,
        has_budget: bool,
        has_paused_clock: &dyn Fn() -> bool,
    ) -> PollPlan {
        let latest = *self.steps.latest(task.address, task.id).expect("an offered task has a step");
        let is_possible = |freedom| match freedom {
            Freedom::Budget => has_budget,
            _ => !self.has_threads && !has_paused_clock(),
        };

        let plan = self.plan(latest.step, latest.outcome, &is_possible);
        self.steps.latest(task.address, task.id).expect("it is still there").outcome = plan.outcome;
        plan
    }

    fn plan(&self, step: Step, previous: StepOutcome, is_possible: &dyn Fn(Freedom) -> bool) -> PollPlan {
        let (Some(draws), Some(queue)) = (&self.draws, self.queue) else { return PollPlan::default() };
        draws.plan(Subject::OfTest(queue.salt, step), previous, is_possible)
    }
}
