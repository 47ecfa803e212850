//! Takes freedoms around the polls of tasks, of the main future and of marked futures, in the process that makes those polls.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use sim_runtime::freedom::{self, Freedom, POLL_MARKED, PollFn, Subject};
use sim_runtime::tokio_order::Step;

use super::{Draws, PollPlan, StepOutcome, WantedStacks};

thread_local! {
    /// The step that this thread is polling.
    static RUNNING: RefCell<Option<Running>> = const { RefCell::new(None) };
    /// Those of that step. Without a destructor, since wakers are used in destructors.
    static WANTED: Cell<WantedStacks> = const { Cell::new(WantedStacks::NONE) };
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

/// The functions through which freedoms reach tokio.
#[derive(Copy, Clone)]
pub struct Controls {
    /// Spends the budget of the current task, but for so many operations.
    pub spend_budget: fn(u64),
    /// Whether the clock of the current runtime is paused.
    pub has_paused_clock: fn() -> bool,
    /// Has tokio wake a waker together with those of the tasks that have yielded.
    pub defer: fn(&Waker),
}

/// The freedoms of one thread of a runtime.
pub struct Freedoms {
    draws: Draws,
    controls: Controls,
    can_gather: bool,
    is_renounced: Cell<bool>,
}

impl Freedoms {
    /// `None` if the polls of the calling node have none in this run.
    pub fn of_run(controls: Controls, can_gather: bool) -> Option<Rc<Self>> {
        let draws = Draws::of_run()?;
        POLL_MARKED.get_or_init(|| poll_marked);
        Some(Rc::new(Self { draws, controls, can_gather, is_renounced: Cell::new(false) }))
    }

    /// `poll` polls a spawned task. `previous` is the outcome of that task's previous step.
    pub fn poll_task(self: &Rc<Self>, step: Step, previous: StepOutcome, poll: impl FnOnce()) -> StepOutcome {
        let plan = self.draws.plan(Subject::Task(step), previous, &|freedom| self.is_possible(freedom));
        let mut poll = Some(poll);
        self.poll_freely(step, previous, &plan, &mut || poll.take().expect("a step has one poll")())
    }

    /// The same for the main future, which has no waker of tokio's.
    pub fn poll_main(
        self: &Rc<Self>,
        step: Step,
        previous: StepOutcome,
        waker: &Waker,
        poll: PollFn<'_>,
    ) -> (Poll<()>, StepOutcome) {
        let is_possible = |freedom| freedom != Freedom::Budget && self.is_possible(freedom);
        let plan = self.draws.plan(Subject::Task(step), previous, &is_possible);

        let mut result = Poll::Pending;
        let outcome = self.poll_freely(step, previous, &plan, &mut || {
            result = self.poll_future(Subject::Task(step), waker, poll);
        });
        (result, outcome)
    }

    fn is_possible(&self, freedom: Freedom) -> bool {
        freedom != Freedom::Gather || self.can_gather && !(self.controls.has_paused_clock)()
    }

    /// Explanations cut a stack at the name of this function.
    #[inline(never)]
    fn poll_freely(
        self: &Rc<Self>,
        step: Step,
        previous: StepOutcome,
        plan: &PollPlan,
        poll: &mut dyn FnMut(),
    ) -> StepOutcome {
        /// The tasks of a `LocalSet` run within another step, which may panic.
        struct Outer(Option<Running>, WantedStacks);
        impl Drop for Outer {
            fn drop(&mut self) {
                RUNNING.set(self.0.take());
                WANTED.set(self.1);
            }
        }

        let budget = if previous.has_spent_budget { Budget::Protected } else { Budget::Untouched };
        let running = Running { freedoms: self.clone(), step, marks: 0, budget };
        let _outer = Outer(RUNNING.replace(Some(running)), WANTED.replace(plan.wanted));

        if let Some(operations) = plan.budget {
            self.leave_budget(operations);
        }
        poll();

        let has_spent_budget = with_running(|running| running.budget == Budget::Spent) == Some(true);
        // The poll may have paused the clock.
        let is_gather_due =
            plan.outcome.is_gather_due && self.is_possible(Freedom::Gather) && !self.is_renounced.get();
        StepOutcome { has_spent_budget, is_gather_due }
    }

    fn poll_future(&self, subject: Subject, waker: &Waker, poll: PollFn<'_>) -> Poll<()> {
        if self.take(Freedom::NewWaker, subject).is_none() {
            return poll_with(waker, poll);
        }

        let former = Arc::new(FormerWaker { task: waker.clone(), is_replaced: AtomicBool::new(false) });
        let result = poll_with(&former.clone().into(), poll);
        forget_wanted(Freedom::NewWaker);
        if result.is_ready() || self.is_renounced.get() {
            return result;
        }

        // The future may have yielded, and a second poll would end that at once.
        if (self.controls.has_paused_clock)() {
            (self.controls.defer)(&Arc::new(Replacement(former)).into());
            return Poll::Pending;
        }

        former.is_replaced.store(true, Ordering::Release);
        poll_with(waker, poll)
    }

    fn leave_budget(&self, operations: u64) {
        with_running(|running| running.budget = Budget::Spent);
        (self.controls.spend_budget)(operations);
    }

    /// Takes `freedom` within the running step.
    fn take(&self, freedom: Freedom, subject: Subject) -> Option<u64> {
        let mut wanted = WANTED.get();
        let amount = self.draws.take(freedom, subject, 0, &|_| true, &mut wanted);
        WANTED.set(wanted);
        amount
    }
}

fn with_running<R>(use_it: impl FnOnce(&mut Running) -> R) -> Option<R> {
    RUNNING.try_with(|running| running.borrow_mut().as_mut().map(use_it)).ok()?
}

fn forget_wanted(freedom: Freedom) {
    let mut wanted = WANTED.get();
    wanted.0[freedom as usize] = None;
    WANTED.set(wanted);
}

fn poll_with(waker: &Waker, poll: PollFn<'_>) -> Poll<()> {
    if WANTED.get().is_empty() {
        poll(&mut Context::from_waker(waker))
    } else {
        freedom::lend(waker, &note_use_of_waker, poll)
    }
}

/// The waker of the running task is being cloned, so the stack has the `.await`s that lead to a wait.
#[inline]
pub fn note_use_of_waker() {
    let wanted = WANTED.get();
    if !wanted.is_empty() {
        wanted.note_wait(None);
    }
}

/// The calling node wants no freedoms from now on.
pub fn renounce() {
    with_running(|running| running.freedoms.is_renounced.set(true));
    freedom::renounce();
}

/// Polls a marked future: with the freedoms of its step if that is one of tokio, and otherwise plainly.
fn poll_marked(cx: &mut Context<'_>, poll: PollFn<'_>) -> Poll<()> {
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

/// Ends a former waker, and has its future polled again.
struct Replacement(Arc<FormerWaker>);

impl Wake for Replacement {
    fn wake(self: Arc<Self>) {
        self.0.is_replaced.store(true, Ordering::Release);
        self.0.task.wake_by_ref();
    }
}
