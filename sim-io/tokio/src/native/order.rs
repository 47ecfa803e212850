//! Holds the ready tasks of a runtime back, and polls the one that the run chooses.
//!
//! ```text
//!   tokio's queue ──offer──► held ──the sentinel has come round: a turn──► the chosen task is polled
//!         ▲                    │
//!         └────the sentinel────┘
//! ```
//!
//! tokio's queue cannot be read. So one held task, the *sentinel*, goes to its end again. When it comes round, all tasks that were in
//! that queue have been offered. The sentinel also keeps the runtime from going to sleep, or from moving a paused clock. Before some
//! turns it takes a longer way, on which it gathers the tasks that are ready elsewhere (`gather.rs`).
//!
//! The main future takes part as task 0. Each `LocalSet` has turns of its own, within the poll of the main future.
//!
//! Invariant: while a scheduler has held tasks, one of its tasks is being polled or is its sentinel.
//! Not here: the choice (`tokio_order.rs` in crate `sim-runtime`).

use std::cell::{Cell, OnceCell, RefCell};
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use sim_io::runtime::freedom::{Freedoms, StepOutcome};
use sim_io::runtime::tokio_order::{self, Step, Turn};
use sim_ordered::OrderedMap;
use tokio::runtime::{Runtime, RuntimeMetrics};

use super::raw_task::RawTask;
use super::{Main, gather};

pub(super) const MAIN: u64 = 0;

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
}

/// The ready tasks of a runtime or of a `LocalSet`.
struct Scheduler {
    chooser: Chooser,
    /// By their numbers, without the sentinel.
    held: OrderedMap<u64, RawTask>,
    /// Its number and its address.
    sentinel: Option<(u64, usize)>,
    /// The sentinel is on its longer way. Tasks that are woken with it may come behind it.
    is_gathering: bool,
    /// The steps that the chooser has not heard of, and the number of those that it has.
    arrived: Vec<Step>,
    announced: usize,
}

impl Scheduler {
    fn new(chooser: Chooser) -> RefCell<Self> {
        RefCell::new(Self {
            chooser,
            held: OrderedMap::new(),
            sentinel: None,
            is_gathering: false,
            arrived: Vec::new(),
            announced: 0,
        })
    }

    /// See [`Turn`] for `last`.
    fn choose(&mut self, last: Option<Step>) -> u64 {
        // Most turns have no choice, and in a process a question is a system call.
        if let ([only], 0, None) = (&self.arrived[..], self.announced, last) {
            let only = only.task;
            self.arrived.clear();
            return only;
        }

        self.announced += self.arrived.len();
        let turn = Turn { queue: self.chooser.queue, arrived: std::mem::take(&mut self.arrived), last };
        let chosen = (self.chooser.choose)(turn);
        if last.is_none_or(|last| last.task != chosen) {
            self.announced -= 1;
        }
        chosen
    }

    fn send_sentinel(&mut self, number: u64, task: RawTask) {
        self.sentinel = Some((number, task.address()));
        task.schedule();
    }
}

impl Drop for Scheduler {
    fn drop(&mut self) {
        while let Some((_, task)) = self.held.pop_first() {
            task.schedule();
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

#[derive(Copy, Clone, PartialEq, Eq)]
enum MainState {
    Waiting,
    /// tokio has offered it, so it is among the runtime's ready steps.
    Ready,
    Running,
    Returned,
}

/// The task at an address, which can be reused once that task is freed.
struct KnownTask {
    id: usize,
    step: Step,
    /// Of its latest poll.
    outcome: StepOutcome,
}

struct Order<'a> {
    main: RefCell<Main<'a>>,
    main_state: Cell<MainState>,
    main_polls: Cell<u64>,
    main_outcome: Cell<StepOutcome>,
    main_waker: OnceCell<(Arc<MainWaker>, Waker)>,
    metrics: RuntimeMetrics,
    runtime: RefCell<Scheduler>,
    /// By their [`RawTask::owner`].
    local_sets: RefCell<OrderedMap<usize, Rc<RefCell<Scheduler>>>>,
    tasks: RefCell<OrderedMap<usize, KnownTask>>,
    task_count: Cell<u64>,
    is_kept: Cell<bool>,
    freedoms: Option<Rc<Freedoms>>,
    is_gather_due: Cell<bool>,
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
        main_state: Cell::new(MainState::Waiting),
        main_polls: Cell::new(0),
        main_outcome: Cell::default(),
        main_waker: OnceCell::new(),
        metrics: runtime.metrics(),
        runtime: Scheduler::new(chooser),
        local_sets: RefCell::default(),
        tasks: RefCell::default(),
        task_count: Cell::new(0),
        is_kept: Cell::new(false),
        freedoms,
        is_gather_due: Cell::new(false),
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

/// See [`crate::keep_task_order`].
pub(super) fn keep() {
    if let Mode::Chosen(order) = MODE.get() {
        // SAFETY: `with_order` has not returned.
        unsafe { &*order }.is_kept.set(true);
    }
}

impl Order<'_> {
    fn offer(&self, task: RawTask) {
        if self.main_state.get() != MainState::Running {
            return self.offer_to(&self.runtime, task);
        }

        let new = || Rc::new(Scheduler::new(Chooser::of_run().expect("a run orders all schedulers or none")));
        let local_set = self.local_sets.borrow_mut().entry(task.owner()).or_insert_with(new).clone();
        self.offer_to(&local_set, task);
    }

    fn offer_to(&self, scheduler: &RefCell<Scheduler>, task: RawTask) {
        let mut ready = scheduler.borrow_mut();
        if let Some((number, _)) = ready.sentinel.take_if(|(_, address)| *address == task.address()) {
            drop(ready);
            return self.take_turn(scheduler, number, task);
        }
        if self.is_kept.get() {
            drop(ready);
            return task.poll();
        }

        let step = self.next_step(&task);
        if self.has_no_rival() {
            drop(ready);
            return self.poll(task);
        }

        ready.arrived.push(step);
        if ready.sentinel.is_none() {
            ready.send_sentinel(step.task, task);
        } else {
            ready.held.insert(step.task, task);
        }
    }

    /// Whether the offered task is the only one, and the main future sleeps.
    fn has_no_rival(&self) -> bool {
        self.metrics.num_alive_tasks() == 1
            && self.main_state.get() == MainState::Waiting
            && !self.is_main_woken()
            && !self.is_gather_due.get()
    }

    fn poll(&self, task: RawTask) {
        let Some(freedoms) = &self.freedoms else { return task.poll() };
        let address = task.address();
        let known = self.tasks.borrow().get(&address).map(|known| (known.step, known.outcome));
        let (step, previous) = known.expect("an offered task has a step");

        let outcome = freedoms.poll_task(step, previous, || task.poll());
        self.is_gather_due.set(outcome.is_gather_due);
        if let Some(known) = self.tasks.borrow_mut().get_mut(&address) {
            known.outcome = outcome;
        }
    }

    /// Tasks are numbered as they are first offered, which is the order of their spawning.
    fn next_step(&self, task: &RawTask) -> Step {
        let id = task.id();
        let mut tasks = self.tasks.borrow_mut();
        if let Some(known) = tasks.get_mut(&task.address()).filter(|known| known.id == id) {
            known.step.polls += 1;
            return known.step;
        }

        self.task_count.set(self.task_count.get() + 1);
        let step = Step { task: self.task_count.get(), polls: 0, code: task.code() };
        tasks.insert(task.address(), KnownTask { id, step, outcome: StepOutcome::default() });
        step
    }

    fn take_turn(&self, scheduler: &RefCell<Scheduler>, number: u64, sentinel: RawTask) {
        let mut ready = scheduler.borrow_mut();
        if self.main_state.get() == MainState::Returned {
            ready.held.insert(number, sentinel);
            return;
        }

        if std::mem::take(&mut ready.is_gathering) {
            return ready.send_sentinel(number, sentinel);
        }
        if self.is_gather_due.take() {
            ready.is_gathering = true;
            ready.sentinel = Some((number, sentinel.address()));
            drop(ready);
            gather::let_jobs_run();
            return gather::defer(sentinel);
        }

        let chosen = ready.choose(self.is_main_woken().then(|| self.main_step()));
        let task = if chosen == number {
            Some(sentinel)
        } else {
            ready.held.insert(number, sentinel);
            ready.held.remove(&chosen)
        };
        drop(ready);
        match task {
            Some(task) => self.poll(task),
            None => self.poll_main(),
        }

        let mut ready = scheduler.borrow_mut();
        if let Some((number, task)) = ready.held.pop_first() {
            ready.send_sentinel(number, task);
        }
        if let (MainState::Ready | MainState::Returned, Some((waker, _))) =
            (self.main_state.get(), self.main_waker.get())
        {
            waker.runtime.wake_by_ref();
        }
    }

    fn main_step(&self) -> Step {
        Step { task: MAIN, polls: self.main_polls.get(), code: 0 }
    }

    fn is_main_woken(&self) -> bool {
        self.main_state.get() == MainState::Waiting
            && self.main_waker.get().is_some_and(|(waker, _)| waker.is_woken.load(Ordering::Acquire))
    }

    /// tokio wants to poll the main future.
    fn offer_main(&self, cx: &Context<'_>) -> Poll<()> {
        self.main_waker.get_or_init(|| {
            let waker = Arc::new(MainWaker { is_woken: AtomicBool::new(true), runtime: cx.waker().clone() });
            (waker.clone(), waker.into())
        });

        if self.is_main_woken() {
            if self.is_kept.get() || self.metrics.num_alive_tasks() == 0 {
                self.poll_main();
            } else {
                // It is its own sentinel: tokio offers it again after the tasks that are ready.
                self.runtime.borrow_mut().arrived.push(self.main_step());
                self.main_state.set(MainState::Ready);
                cx.waker().wake_by_ref();
            }
        } else if self.main_state.get() == MainState::Ready && self.runtime.borrow().sentinel.is_none() {
            if self.is_gather_due.take() {
                gather::let_jobs_run();
                cx.waker().wake_by_ref();
            } else {
                self.runtime.borrow_mut().choose(None);
                self.poll_main();
            }
        }
        if self.main_state.get() == MainState::Returned { Poll::Ready(()) } else { Poll::Pending }
    }

    fn poll_main(&self) {
        let (shared, waker) = self.main_waker.get().expect("tokio polls the main future first");
        shared.is_woken.store(false, Ordering::Release);
        let step = self.main_step();
        self.main_polls.set(step.polls + 1);

        self.main_state.set(MainState::Running);
        let mut poll_once = |cx: &mut Context<'_>| self.main.borrow_mut().as_mut().poll(cx);
        let poll = match &self.freedoms {
            None => poll_once(&mut Context::from_waker(waker)),
            Some(freedoms) => {
                let (poll, outcome) =
                    freedoms.poll_main(step, self.main_outcome.get(), waker, &mut poll_once);
                self.main_outcome.set(outcome);
                self.is_gather_due.set(outcome.is_gather_due);
                poll
            }
        };
        self.main_state.set(if poll.is_ready() { MainState::Returned } else { MainState::Waiting });
    }
}
