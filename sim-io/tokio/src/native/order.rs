//! Drives the scheduler of crate `sim-tasks` for a runtime with one thread, from within its process.
//!
//! The sentinel is one of the held tasks, which goes through tokio's queue without being polled. Before some turns it takes a longer
//! way, on which it gathers the tasks that are ready elsewhere (`gather.rs`). The main future is polled from here, so also in a turn.
//!
//! Each `LocalSet` has a scheduler of its own, whose turns are within the poll that runs it. So has a runtime of another copy of tokio.
//! That poll may block until its tasks have ended, so their sentinel never waits for our runtime: it gathers by going round.

use std::cell::{Cell, OnceCell, RefCell};
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use sim_io::runtime::tokio_order::{self, Obstacle, Step, Turn};
use sim_ordered::{OrderedMap, OrderedSet};
use sim_tasks::freedoms::{Freedoms, StepOutcome};
use sim_tasks::layout::header::SchedulerId;
use sim_tasks::layout::{EVENT_INTERVAL, Header};
use sim_tasks::scheduler::{Call, Choice, Event, ROUNDS_UNTIL_EVENTS, Scheduler};
use sim_tasks::steps::Steps;
use tokio::runtime::{Handle, Runtime, RuntimeMetrics};

use super::executable::address_of;
use super::raw_task::RawTask;
use super::{Main, gather, paused_clock};

#[derive(Copy, Clone)]
enum Mode {
    /// No runtime of ours runs on this thread.
    Foreign,
    /// One runs in tokio's own order.
    Kept,
    Chosen(*const Order<'static>),
}

thread_local! {
    static MODE: Cell<Mode> = const { Cell::new(Mode::Foreign) };
}

/// Decides the turns of one scheduler.
pub(super) struct Chooser {
    queue: u64,
    choose: fn(Turn) -> u64,
}

impl Chooser {
    /// `None` if the run keeps tokio's order.
    pub(super) fn of_run() -> Option<Self> {
        Some(Self { queue: tokio_order::open_queue()?, choose: tokio_order::choose })
    }

    /// One that needs no run.
    pub(super) fn with(choose: fn(Turn) -> u64) -> Self {
        Self { queue: 0, choose }
    }

    fn choose(&self, choice: Choice) -> u64 {
        // Most turns have no choice, and in a process a question is a system call.
        choice.obvious().unwrap_or_else(|| (self.choose)(choice.into_turn(self.queue)))
    }
}

/// A task that tokio has offered.
struct Offered {
    task: RawTask,
    id: u64,
}

/// The ready tasks of the runtime or of a `LocalSet`.
struct Queue {
    scheduler: RefCell<Scheduler<Offered>>,
    chooser: Chooser,
    /// The address of the held task that is in tokio's queue. That queue has its reference meanwhile.
    sentinel: Cell<Option<usize>>,
    /// Whether the run has heard that its tasks keep their order.
    has_noted_pause: Cell<bool>,
}

impl Queue {
    fn new(chooser: Chooser) -> Self {
        Self {
            scheduler: RefCell::default(),
            chooser,
            sentinel: Cell::new(None),
            has_noted_pause: Cell::new(false),
        }
    }

    fn on(&self, event: Event<Offered>) -> Call<Offered> {
        let mut scheduler = self.scheduler.borrow_mut();
        match scheduler.on(event) {
            Call::Ask(choice) => scheduler.on(Event::Chosen(self.chooser.choose(choice))),
            call => call,
        }
    }

    /// Returns the reference of a held task, which the caller must put into tokio's queue.
    fn lend_sentinel(&self) -> RawTask {
        let scheduler = self.scheduler.borrow();
        let Offered { task, .. } = scheduler.held().next().expect("only a held task needs a sentinel");
        let earlier = self.sentinel.replace(Some(task.address()));
        assert_eq!(earlier, None, "a scheduler has one sentinel");

        // SAFETY: a held task is polled only in a turn, and by then the sentinel has come back.
        unsafe { task.alias() }
    }
}

impl Drop for Queue {
    fn drop(&mut self) {
        for Offered { task, .. } in self.scheduler.get_mut().held() {
            if self.sentinel.get() != Some(task.address()) {
                // SAFETY: the scheduler is not used again.
                unsafe { task.alias() }.schedule();
            }
        }
    }
}

/// Shows that the main future is woken before tokio comes to it.
struct MainWaker {
    is_woken: AtomicBool,
    runtime: Waker,
}

impl Wake for MainWaker {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Ordering::Release);
        self.runtime.wake_by_ref();
    }
}

struct Order<'a> {
    main: RefCell<Main<'a>>,
    has_returned: Cell<bool>,
    main_outcome: Cell<StepOutcome>,
    main_waker: OnceCell<(Arc<MainWaker>, Waker)>,
    metrics: RuntimeMetrics,
    /// See [`SchedulerId::address`].
    address: u64,
    runtime: Queue,
    /// Any other scheduler that runs on this thread.
    nested: RefCell<OrderedMap<SchedulerId, Rc<Queue>>>,
    /// By the address and the id of a sentinel of those: the rounds that are left of its gather.
    rounds: RefCell<OrderedMap<(usize, u64), u64>>,
    /// The polls that the runtime has made since it has offered the main future.
    polls_since_main: Cell<u64>,
    /// Whether a task or the main future is being polled. Any other wake on this thread is from tokio's look at its events.
    is_polling: Cell<bool>,
    /// Whether the main future was woken when the latest poll ended.
    is_main_due: Cell<bool>,
    /// The tasks that were woken early, and are not offered yet, by their addresses and ids.
    woken_early: RefCell<OrderedSet<(usize, u64)>>,
    /// Of all those schedulers together, since the keys of freedoms name only the node and the step.
    steps: RefCell<Steps>,
    is_kept: Cell<bool>,
    freedoms: Option<Rc<Freedoms>>,
}

/// Calls `block_on` with a future that stands for `main`. Without a `chooser`, tasks keep tokio's order.
pub(super) fn with_order(
    runtime: &Runtime,
    chooser: Option<Chooser>,
    freedoms: Option<Rc<Freedoms>>,
    main: Main<'_>,
    block_on: &mut dyn FnMut(Main<'_>),
) {
    struct Restore(Mode);
    impl Drop for Restore {
        fn drop(&mut self) {
            MODE.set(self.0);
        }
    }

    let Some(chooser) = chooser else {
        let _restore = Restore(MODE.replace(Mode::Kept));
        return block_on(main);
    };
    let order = Order {
        main: RefCell::new(main),
        has_returned: Cell::new(false),
        main_outcome: Cell::default(),
        main_waker: OnceCell::new(),
        metrics: runtime.metrics(),
        address: address_of(runtime.handle()),
        runtime: Queue::new(chooser),
        nested: RefCell::default(),
        rounds: RefCell::default(),
        polls_since_main: Cell::new(0),
        is_polling: Cell::new(false),
        is_main_due: Cell::new(false),
        woken_early: RefCell::default(),
        steps: RefCell::default(),
        is_kept: Cell::new(false),
        freedoms,
    };
    let _restore = Restore(MODE.replace(Mode::Chosen((&raw const order).cast())));
    block_on(pin!(poll_fn(|cx| order.offer_main(cx))));
}

/// tokio wants to poll `task`. Returns it if its runtime is none of ours.
pub(super) fn offer(task: RawTask) -> Result<(), RawTask> {
    match MODE.get() {
        Mode::Foreign => return Err(task),
        Mode::Kept => task.poll(),
        // SAFETY: `with_order` has not returned.
        Mode::Chosen(order) => unsafe { &*order }.offer(task),
    }
    Ok(())
}

/// `task` has waited, and is about to go into tokio's queue.
pub(super) fn note_wake(task: &RawTask) {
    let Mode::Chosen(order) = MODE.get() else { return };
    // SAFETY: `with_order` has not returned.
    let order = unsafe { &*order };
    if !order.is_polling.get() && !order.is_kept.get() && order.is_look_early() {
        order.woken_early.borrow_mut().extend(key_of(task));
    }
}

/// Counts a round, if `task` is a sentinel that has only to go through its queue again.
pub(super) fn has_round_left(task: &RawTask) -> bool {
    let Mode::Chosen(order) = MODE.get() else { return false };
    // SAFETY: `with_order` has not returned.
    let mut rounds = unsafe { &*order }.rounds.borrow_mut();
    if rounds.is_empty() {
        return false;
    }

    let Some(key) = key_of(task) else { return false };
    let Some(left) = rounds.remove(&key) else { return false };
    if left > 1 {
        rounds.insert(key, left - 1);
    }
    true
}

/// A `LocalSet` can end in the middle of a gather, and another task can get the address of its sentinel.
fn key_of(task: &RawTask) -> Option<(usize, u64)> {
    Some((task.address(), task.header()?.0.id))
}

/// Only within a runtime.
fn is_of_current_runtime(task: &RawTask) -> bool {
    let scheduler = task.header().and_then(|(header, _)| header.scheduler);
    scheduler.is_some_and(|scheduler| scheduler.address == address_of(&Handle::current()))
}

/// See [`crate::keep_task_order`].
pub(super) fn keep() {
    if let Mode::Chosen(order) = MODE.get() {
        // SAFETY: `with_order` has not returned.
        unsafe { &*order }.is_kept.set(true);
    }
}

impl Order<'_> {
    fn offer(&self, task: RawTask) {
        let Some((Header { scheduler: Some(scheduler), id }, code)) = task.header_with_future() else {
            return task.poll();
        };
        if scheduler.address == self.address {
            self.polls_since_main.update(|polls| polls + 1);
            return self.offer_to(&self.runtime, Offered { task, id }, code);
        }

        let new = || Rc::new(Queue::new(Chooser::of_run().expect("a run orders all schedulers or none")));
        let nested = self.nested.borrow_mut().entry(scheduler).or_insert_with(new).clone();
        self.offer_to(&nested, Offered { task, id }, code);
    }

    fn is_runtime(&self, queue: &Queue) -> bool {
        std::ptr::eq(queue, &self.runtime)
    }

    fn offer_to(&self, queue: &Queue, offered: Offered, code: u64) {
        let address = offered.task.address();
        if queue.sentinel.get() == Some(address) {
            // The scheduler still has the task, and now its reference too.
            queue.sentinel.set(None);
            return self.take_turn(queue);
        }
        if self.is_kept.get() {
            return offered.task.poll();
        }

        let step = self.steps.borrow_mut().next(address as u64, offered.id, code);
        let is_early = self.take_early_wake(address, offered.id);
        if self.is_runtime(queue) {
            if self.has_no_rival() {
                return self.poll(queue, offered);
            }
        } else if paused_clock::is_paused() && !is_of_current_runtime(&offered.task) {
            if !queue.has_noted_pause.replace(true) {
                tokio_order::note_obstacle(Obstacle::PausedLocalSet);
            }
            return self.poll(queue, offered);
        }

        let event = if is_early { Event::OfferEarly(step, offered) } else { Event::Offer(step, offered) };
        if let Call::SendSentinel = queue.on(event) {
            queue.lend_sentinel().schedule();
        }
    }

    fn take_early_wake(&self, address: usize, id: u64) -> bool {
        let mut woken_early = self.woken_early.borrow_mut();
        // It is nearly always empty, and a search is dear in a build that is not optimised.
        !woken_early.is_empty() && woken_early.remove(&(address, id))
    }

    /// Whether the steps that tokio's latest look has woken must wait. Others can be ready if it has looked because of the number of
    /// polls, or before it has come to the main future.
    fn is_look_early(&self) -> bool {
        let may_have_rivals = self.polls_since_main.get() >= EVENT_INTERVAL || self.is_main_due.get();
        may_have_rivals && paused_clock::is_paused()
    }

    /// Returns what [`Self::end_poll`] needs. The polls of a `LocalSet` are within another one.
    fn begin_poll(&self) -> bool {
        self.is_polling.replace(true)
    }

    fn end_poll(&self, is_nested: bool) {
        self.is_polling.set(is_nested);
        self.is_main_due.set(self.is_main_woken());
    }

    /// Whether the offered task is the only one of the runtime, and the main future sleeps.
    fn has_no_rival(&self) -> bool {
        self.report_wake_of_main();
        self.metrics.num_alive_tasks() == 1
            && !self.has_returned.get()
            && self.runtime.scheduler.borrow().is_idle()
    }

    fn poll(&self, queue: &Queue, offered: Offered) {
        let is_nested = self.begin_poll();
        self.poll_with_freedoms(queue, offered);
        self.end_poll(is_nested);
    }

    fn poll_with_freedoms(&self, queue: &Queue, Offered { task, id }: Offered) {
        let Some(freedoms) = &self.freedoms else { return task.poll() };
        let address = task.address() as u64;
        let latest = *self.steps.borrow_mut().latest(address, id).expect("an offered task has a step");

        let outcome = freedoms.poll_task(latest.step, latest.outcome, || task.poll());
        queue.on(Event::Polled { is_gather_due: outcome.is_gather_due });
        if let Some(latest) = self.steps.borrow_mut().latest(address, id) {
            latest.outcome = outcome;
        }
    }

    fn take_turn(&self, queue: &Queue) {
        // tokio runs the rest of its queue before it sees that the main future has returned. Held tasks would go round for ever.
        if self.has_returned.get() {
            return;
        }
        if self.is_runtime(queue) {
            self.report_wake_of_main();
        }

        match queue.on(Event::Turn) {
            Call::SendSentinel => return queue.lend_sentinel().schedule(),
            Call::Gather => return self.gather(queue),
            Call::Poll(offered) => self.poll(queue, offered),
            Call::PollMain(step) => self.poll_main(step),
            _ => unreachable!("the sentinel is a held task, so one is ready"),
        }

        if let Call::SendSentinel = queue.on(Event::EndOfTurn) {
            queue.lend_sentinel().schedule();
        }
        if self.has_returned.get() || queue.scheduler.borrow().holds_main() {
            self.repeat_main();
        }
    }

    fn gather(&self, queue: &Queue) {
        let sentinel = queue.lend_sentinel();
        gather::let_jobs_run();
        if self.is_runtime(queue) {
            return gather::defer(sentinel);
        }

        let key = key_of(&sentinel).expect("a held task has a known header");
        self.rounds.borrow_mut().insert(key, ROUNDS_UNTIL_EVENTS);
        sentinel.schedule();
    }

    fn is_main_woken(&self) -> bool {
        self.main_waker.get().is_some_and(|(waker, _)| waker.is_woken.load(Ordering::Acquire))
    }

    /// Any thread can wake the main future, so the scheduler hears of that only before it decides.
    fn report_wake_of_main(&self) {
        if self.is_main_woken() {
            self.runtime.on(Event::WakeMain);
        }
    }

    /// Has tokio call [`Self::offer_main`] again.
    fn repeat_main(&self) {
        let (waker, _) = self.main_waker.get().expect("tokio polls the main future first");
        waker.runtime.wake_by_ref();
    }

    /// tokio wants to poll the main future.
    fn offer_main(&self, cx: &Context<'_>) -> Poll<()> {
        self.main_waker.get_or_init(|| {
            let waker = Arc::new(MainWaker { is_woken: AtomicBool::new(true), runtime: cx.waker().clone() });
            (waker.clone(), waker.into())
        });
        if self.has_returned.get() {
            return Poll::Ready(());
        }

        let is_woken_by_look = self.is_main_woken() && !self.is_main_due.get();
        if is_woken_by_look && self.is_look_early() {
            self.runtime.on(Event::WakeMainEarly);
        }
        self.polls_since_main.set(0);

        self.report_wake_of_main();
        let has_rivals = !self.is_kept.get() && self.metrics.num_alive_tasks() > 0;
        match self.runtime.on(Event::OfferMain { has_rivals }) {
            Call::PollMain(step) => self.poll_main(step),
            Call::RepeatMain => self.repeat_main(),
            // tokio collects the tasks that are ready elsewhere before it offers the main future again.
            Call::Gather => {
                gather::let_jobs_run();
                self.repeat_main();
            }
            Call::Return => {}
            _ => unreachable!("a task is polled only in a turn"),
        }
        if self.has_returned.get() { Poll::Ready(()) } else { Poll::Pending }
    }

    fn poll_main(&self, step: Step) {
        let (shared, waker) = self.main_waker.get().expect("tokio polls the main future first");
        shared.is_woken.store(false, Ordering::Release);

        let mut poll_once = |cx: &mut Context<'_>| self.main.borrow_mut().as_mut().poll(cx);
        let is_nested = self.begin_poll();
        let poll = match &self.freedoms {
            None => poll_once(&mut Context::from_waker(waker)),
            Some(freedoms) => {
                let (poll, outcome) =
                    freedoms.poll_main(step, self.main_outcome.get(), waker, &mut poll_once);
                self.main_outcome.set(outcome);
                self.runtime.on(Event::Polled { is_gather_due: outcome.is_gather_due });
                poll
            }
        };
        self.end_poll(is_nested);
        self.has_returned.set(poll.is_ready());
    }
}
