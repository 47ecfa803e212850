//! The node's part: takes freedoms around the polls of tasks, of the main future and of marked futures.
//!
//! | freedom | spawned task | main future | marked future |
//! |---|---|---|---|
//! | gather | yes | yes | with its task |
//! | budget | yes | no: tests assert that their futures are ready | yes |
//! | new waker | no: tokio gives a task one waker | yes | yes |
//!
//! Invariant: after a poll with a spent budget, the next poll of that task has the budget for at least one operation.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use super::grants::{Reply, Request};
use super::offer::Offer;
use super::{Freedom, Subject};
use crate::reporting_waker;
use crate::tokio_order::Step;

/// The name of the function below which a stack has no frame of the polled future.
pub(crate) const POLL_FRAME: &str = "poll_freely";

const OF_POLLS: [Freedom; 3] = [Freedom::Gather, Freedom::Budget, Freedom::NewWaker];

type PollFn<'a> = &'a mut dyn FnMut(&mut Context<'_>) -> Poll<()>;

thread_local! {
    /// The step that this thread is polling.
    static RUNNING: RefCell<Option<Running>> = const { RefCell::new(None) };
    /// The keys of the decisions of that step whose stacks the run wants. Without a destructor, since wakers are used in destructors.
    static WANTED: Cell<[Option<u64>; OF_POLLS.len()]> = const { Cell::new([None; OF_POLLS.len()]) };
}

struct Running {
    freedoms: Rc<Freedoms>,
    step: Step,
    /// The polls of marked futures so far.
    marks: u64,
    budget: Budget,
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum Budget {
    Untouched,
    /// The previous step has had its budget spent, and this one must make progress.
    Protected,
    Spent,
}

/// What the runtime must know after a step.
#[derive(Copy, Clone, Default)]
pub struct StepOutcome {
    /// To be passed to the next step of the same task.
    pub has_spent_budget: bool,
    /// See [`Freedom::Gather`].
    pub is_gather_due: bool,
}

/// The functions through which freedoms reach tokio.
#[derive(Copy, Clone)]
pub struct Controls {
    /// Spends the budget of the current task, but for so many operations.
    pub spend_budget: fn(u64),
    /// Calls a poll, and returns whether that has advanced a paused clock.
    pub advances_clock: fn(&mut dyn FnMut()) -> bool,
}

/// The freedoms of one thread of a runtime.
pub struct Freedoms {
    offer: Offer,
    controls: Controls,
    can_gather: bool,
    taken: [Cell<u64>; OF_POLLS.len()],
    is_renounced: Cell<bool>,
}

impl Freedoms {
    /// `None` if the polls of the calling node have none in this run.
    pub fn of_run(controls: Controls, can_gather: bool) -> Option<Rc<Self>> {
        let Reply::Offer(offer) = Request::Offer.send() else { return None };
        let freedoms =
            Self { offer, controls, can_gather, taken: Default::default(), is_renounced: Cell::new(false) };
        OF_POLLS.into_iter().any(|freedom| offer.has(freedom)).then(|| Rc::new(freedoms))
    }

    /// `poll` polls a spawned task. `previous` is the outcome of that task's previous step.
    pub fn poll_task(self: &Rc<Self>, step: Step, previous: StepOutcome, poll: impl FnOnce()) -> StepOutcome {
        let mut poll = Some(poll);
        self.poll_freely(step, previous, &mut || {
            if let Some(left) = self.take(Freedom::Budget, Subject::Task(step)) {
                self.leave_budget(left.max(previous.has_spent_budget.into()));
            }
            poll.take().into_iter().for_each(|poll| poll());
        })
    }

    /// The same for the main future, which has no waker of tokio's.
    pub fn poll_main(
        self: &Rc<Self>,
        step: Step,
        previous: StepOutcome,
        waker: &Waker,
        poll: PollFn<'_>,
    ) -> (Poll<()>, StepOutcome) {
        let mut result = Poll::Pending;
        let outcome = self.poll_freely(step, previous, &mut || {
            result = self.poll_future(Subject::Task(step), waker, poll);
        });
        (result, outcome)
    }

    #[inline(never)]
    fn poll_freely(
        self: &Rc<Self>,
        step: Step,
        previous: StepOutcome,
        poll: &mut dyn FnMut(),
    ) -> StepOutcome {
        /// The tasks of a `LocalSet` run within a step of the main future, which may panic.
        struct Outer(Option<Running>, [Option<u64>; OF_POLLS.len()]);
        impl Drop for Outer {
            fn drop(&mut self) {
                RUNNING.set(self.0.take());
                WANTED.set(self.1);
            }
        }

        let budget = if previous.has_spent_budget { Budget::Protected } else { Budget::Untouched };
        let running = Running { freedoms: self.clone(), step, marks: 0, budget };
        let _outer = Outer(RUNNING.replace(Some(running)), WANTED.take());

        // Before the poll, so that the run learns where the task has yielded.
        let is_gather_due = self.can_gather && self.take(Freedom::Gather, Subject::Task(step)).is_some();
        poll();

        let has_spent_budget = with_running(|running| running.budget == Budget::Spent) == Some(true);
        StepOutcome { has_spent_budget, is_gather_due: is_gather_due && !self.is_renounced.get() }
    }

    fn poll_future(&self, subject: Subject, waker: &Waker, poll: PollFn<'_>) -> Poll<()> {
        if self.take(Freedom::NewWaker, subject).is_none() {
            return poll_with(waker, poll);
        }

        let former = Arc::new(FormerWaker { task: waker.clone(), is_replaced: AtomicBool::new(false) });
        let mut result = Poll::Pending;
        let has_advanced =
            (self.controls.advances_clock)(&mut || result = poll_with(&former.clone().into(), poll));
        forget_wanted(Freedom::NewWaker);
        if result.is_ready() || has_advanced || self.is_renounced.get() {
            return result;
        }

        former.is_replaced.store(true, Ordering::Release);
        poll_with(waker, poll)
    }

    fn leave_budget(&self, operations: u64) {
        with_running(|running| running.budget = Budget::Spent);
        (self.controls.spend_budget)(operations);
    }

    /// Returns the amount, if the seed or the timeline takes `freedom` here.
    fn take(&self, freedom: Freedom, subject: Subject) -> Option<u64> {
        if !self.offer.has(freedom) {
            return None;
        }

        let (key, taken) = (self.offer.key(freedom, subject), &self.taken[freedom as usize]);
        let amount = self.offer.draw(freedom, key, taken.get())?;
        let Reply::Granted { amount, wants_stack } = Request::Take { freedom, subject, amount }.send() else {
            return None;
        };

        taken.set(taken.get() + 1);
        let mut wanted = WANTED.get();
        wanted[freedom as usize] = wants_stack.then_some(key);
        WANTED.set(wanted);
        Some(amount)
    }
}

fn with_running<R>(use_it: impl FnOnce(&mut Running) -> R) -> Option<R> {
    RUNNING.try_with(|running| running.borrow_mut().as_mut().map(use_it)).ok()?
}

fn forget_wanted(freedom: Freedom) {
    let mut wanted = WANTED.get();
    wanted[freedom as usize] = None;
    WANTED.set(wanted);
}

fn poll_with(waker: &Waker, poll: PollFn<'_>) -> Poll<()> {
    if WANTED.get() == [None; OF_POLLS.len()] {
        poll(&mut Context::from_waker(waker))
    } else {
        reporting_waker::lend(waker, &note_use_of_waker, poll)
    }
}

/// The waker of the running task is being cloned, so the stack has the `.await`s that lead to a wait.
#[inline]
pub fn note_use_of_waker() {
    if let [None, None, None] = WANTED.get() {
        return;
    }
    for key in WANTED.get().into_iter().flatten() {
        Request::Stands { key }.send();
    }
}

pub(super) fn note_renunciation() {
    with_running(|running| running.freedoms.is_renounced.set(true));
}

/// Polls a marked future: with the freedoms of its step if that is one of tokio, and otherwise plainly.
pub(crate) fn poll_marked(cx: &mut Context<'_>, poll: PollFn<'_>) -> Poll<()> {
    let next_mark = |running: &mut Running| {
        running.marks += 1;
        (running.freedoms.clone(), Subject::Marked(running.step, running.marks), running.budget)
    };
    let Some((freedoms, subject, budget)) = with_running(next_mark) else { return poll(cx) };

    if budget == Budget::Untouched
        && let Some(left) = freedoms.take(Freedom::Budget, subject)
    {
        freedoms.leave_budget(left);
    }
    freedoms.poll_future(subject, cx.waker(), poll)
}

/// Wakes its task until the future has been given another waker.
struct FormerWaker {
    task: Waker,
    is_replaced: AtomicBool,
}

impl Wake for FormerWaker {
    fn wake(self: Arc<Self>) {
        if !self.is_replaced.load(Ordering::Acquire) {
            self.task.wake_by_ref();
        }
    }
}
