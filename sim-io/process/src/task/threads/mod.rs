//! The threads of a task node that is the body of a test: all its fibers within one task, and a switch possible at each point.
//!
//! ```text
//!   task of the simulator ──poll──► the ready thread with the highest rank ──point or wait──► the next one ── ..
//!            ▲                                                                                       │ none is ready, or time must pass
//!            └───────────────────────────────────────Pending─────────────────────────────────────────┘
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `schedule` | ranks and policies, as a pure state machine |
//! | `skips` | lets time pass faster while threads compute |
//! | `lateness` | keeps a ready thread from running for some milliseconds |
//! | `futexes` | waits for locks |
//! | `wakes` | the wakers of threads |
//! | `runtime` | what the code around a runtime tells them |
//! | `forks` | gives each run a process of its own, and asks it for continuations and stacks |
//! | `stacks` | where threads and tasks stand |
//! | `freed` | fails a run at an atomic operation on freed memory |
//!
//! Invariants: no switch falls within the simulator's code; the threads end with their node, and none runs again.
//! Not here: the system calls of a thread, which are those of any task node.

mod schedule;
mod skips;
mod lateness;
mod futexes;
mod wakes;
mod runtime;
mod forks;
mod stacks;
mod freed;

use std::cell::{Cell, RefCell};
use std::ffi::c_long;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use sim_runtime::device::DeviceApi;
use sim_runtime::external::needs_process;
use sim_runtime::guest::uses_of_world;
use sim_runtime::rng::{hash_name, mix};
use sim_runtime::time::{Sleep, sleep};
use sim_runtime::{Handle, work};

pub use self::forks::{Course, Ending, Inquiry, Moment, Timing, report_in_fork, run_in_fork};
pub(super) use self::freed::fail_at_freed;
pub use self::freed::sees_frees;
use self::futexes::Futexes;
pub use self::lateness::Delay;
use self::lateness::Lateness;
pub use self::runtime::{
    end_switches, has_switches, is_inside, note_runtime, note_wait, offer_switch, poll_task,
};
pub(super) use self::runtime::{is_continuation, keep_time_exact};
pub use self::schedule::Continuation;
use self::schedule::Schedule;
use self::skips::Skips;
use self::stacks::Stacks;
pub use self::stacks::{Frame, Stand};
use self::wakes::Wakes;
use super::thread::{TaskThread, Wait};
pub use crate::native::fiber::Probe;
pub use crate::native::fiber::points::install;
use crate::native::fiber::{Access, Caller, Fiber, Origin, points};
use crate::native::fork::{self, Progress};

/// The virtual time of a point, of the start of a poll, and of a wait. They are about as long as in an optimised build, so no timeout is due to them.
const POINT_NS: u64 = 20;
const POLL_NS: u64 = 200;
const WAIT_NS: u64 = 1_000;
/// Threads run for so long before the simulation's timers and sockets have a turn.
const SLICE_NS: u64 = 50_000;
/// In a calm run, only a thread that has made so many points without a wait takes time for them. The first use of a static makes
/// further points, which would otherwise keep the run from repeating within one process.
const POINTS_OF_STRETCH: u64 = 10_000;
/// A process makes its atomic operations a hundred times as fast, and can prove that a loop waits.
const MOST_POINTS_WITHOUT_WAIT: u64 = 1_000_000;
/// Locks spin for fewer rounds before they wait. A longer spin may wait for a timer.
const PAUSES_OF_SPIN: u32 = 1_000;

/// Also that of a yield. Any other point costs 1. An endless spin then reaches the limit of work within seconds, and one that waits for a timer does not.
const WORK_OF_PAUSE: u64 = 8;

const SWITCHES: &str = "switches of threads at atomic operations";
sim_runtime::declare_counters!(Nodes: SWITCHES);

/// What the threads of a node know of one of them.
#[derive(Default)]
pub(super) struct Member {
    number: Cell<usize>,
    /// Its points, and its pauses without a write, since it has last waited or begun a poll.
    points: Cell<u64>,
    pauses: Cell<u32>,
    /// Since the latest skip of time.
    has_run: Cell<bool>,
}

/// What has made a point.
#[derive(Copy, Clone)]
pub(super) enum Source {
    Atomic(Caller),
    SystemCall(c_long),
}

impl Source {
    #[inline(always)]
    fn origin(self) -> Origin {
        match self {
            Self::Atomic(caller) => points::origin_of(caller),
            // A new thread makes the first two. The results of the others are of no use to a race.
            Self::SystemCall(
                libc::SYS_gettid | libc::SYS_prctl | libc::SYS_clock_gettime | libc::SYS_getrandom,
            ) => Origin::Infrastructure,
            // The stack of a trapped call leads through libc, so its number stands for its place.
            Self::SystemCall(number) => Origin::Program { site: !(number as u64) },
        }
    }
}

/// What each point changes.
struct State {
    schedule: Schedule,
    /// The virtual time that the threads have used, and that has not passed yet.
    owed_ns: u64,
    skips: Skips,
    /// That of the points which are not counted yet. See `work` in crate `sim-runtime`.
    work: u64,
    /// [`uses_of_world`] while the running thread is not within the simulator.
    uses_of_world: usize,
}

pub(super) struct Threads {
    state: RefCell<State>,
    pub(super) futexes: Futexes,
    /// By their numbers. `None` once one has ended.
    all: RefCell<Vec<Option<Rc<TaskThread>>>>,
    wakes: Wakes,
    /// No thread runs until it is over.
    pause: RefCell<Option<Sleep>>,
    lateness: RefCell<Lateness>,
    progress: Option<&'static Progress>,
    is_continuation: bool,
    /// The step at which the run ends for its stacks, or 0.
    last_step: u64,
    stacks: Stacks,
}

impl Threads {
    pub(super) fn new(world: &Handle) -> Self {
        let seed = mix(world.seed(), hash_name("threads of a task node"));
        // A calm seed, which is about one in four, takes tokio's other freedoms instead, or keeps its order. So a failure needs only one
        // kind, and its report can say which: with both, any change of the one would move the other.
        let has_switches = world.takes_switches();
        let progress = fork::progress();
        progress.inspect(|progress| progress.has_switches.set(has_switches));

        let Inquiry { continuation, stacks } = forks::inquiry();
        freed::watch(seed, stacks);
        let schedule = Schedule::new(world.seed(), seed, has_switches, continuation);
        let Timing { skips_time, is_punctual } = forks::timing();
        let skips = Skips::new(skips_time);
        // In a calm run, jobs begin late instead. Both delays would add up.
        let lateness = Lateness::new(world.seed(), seed, has_switches && !is_punctual);
        Self {
            state: RefCell::new(State { schedule, owed_ns: 0, skips, work: 0, uses_of_world: 0 }),
            futexes: Futexes::default(),
            all: RefCell::default(),
            wakes: Wakes::default(),
            pause: RefCell::new(None),
            lateness: RefCell::new(lateness),
            progress,
            is_continuation: continuation.is_some(),
            last_step: if let Some(Moment::Step(step)) = stacks { step } else { 0 },
            stacks: Stacks::new(stacks),
        }
    }

    /// Returns the waker of the new thread.
    pub(super) fn add(&self, thread: Rc<TaskThread>) -> Waker {
        let number = self.state.borrow_mut().schedule.add();
        thread.member.number.set(number);
        self.all.borrow_mut().push(Some(thread));
        self.wakes.waker_of(number)
    }

    /// Runs the threads. It is ready when the first one has ended.
    pub(super) fn poll(&self, world: &Handle, cx: &mut Context<'_>) -> Poll<()> {
        self.wakes.pass_to(None);
        {
            let State { schedule, skips, .. } = &mut *self.state.borrow_mut();
            skips.end_rest(world.now_ns(), schedule.steps);
        }

        let (mut switches, mut choices) = (0, 0);
        let result = loop {
            if self.poll_pause(cx).is_pending() {
                break Poll::Pending;
            }
            self.take_wakes();
            let (best, steps) = {
                let schedule = &self.state.borrow().schedule;
                (schedule.best(), schedule.steps)
            };
            let Some(number) = best else {
                self.wakes.pass_to(Some(cx.waker()));
                self.state.borrow_mut().skips.begin_rest(world.now_ns());
                world.note_wait(cx.waker(), "its threads, all of which wait");
                break Poll::Pending;
            };
            if self.last_step != 0 && steps >= self.last_step {
                self.take_stacks(Some(number));
                world.end_run();
                break Poll::Pending;
            }

            choices = mix(choices, mix(steps, number as u64));
            if self.is_late(world, number, steps) {
                self.state.borrow_mut().schedule.postpone(number);
                continue;
            }
            match self.run(number) {
                Turn::Switches => switches += 1,
                Turn::Waits => {}
                Turn::Ends if number == 0 => break Poll::Ready(()),
                Turn::Ends => {}
                Turn::EndsRun => break Poll::Pending,
            }
        };

        let state = &mut *self.state.borrow_mut();
        work::add(std::mem::take(&mut state.work));
        if state.schedule.has_switches() {
            world.count(SWITCHES, switches);
            world.note_choice_of_guest(choices);
        }
        result
    }

    /// Lets the time pass that the threads have used.
    fn poll_pause(&self, cx: &mut Context<'_>) -> Poll<()> {
        let pause = &mut *self.pause.borrow_mut();
        let state = &mut *self.state.borrow_mut();
        if state.owed_ns >= SLICE_NS {
            *pause = Some(sleep(Duration::from_nanos(std::mem::take(&mut state.owed_ns))));
        } else if pause.is_none() && state.schedule.steps >= state.skips.due_step {
            *pause = self.take_skip(state).map(sleep);
        }
        if let Some(timer) = pause {
            std::task::ready!(Pin::new(timer).poll(cx));
            *pause = None;
        }
        Poll::Ready(())
    }

    /// A skip of time is due.
    fn take_skip(&self, State { schedule, skips, .. }: &mut State) -> Option<Duration> {
        let all = self.all.borrow();
        let members = || all.iter().flatten().map(|thread| &thread.member);
        let is_ready = |member: &&Member| schedule.next_address(member.number.get()).is_some();
        let skip =
            skips.take(schedule.steps, members().filter(is_ready).all(|member| member.has_run.get()))?;

        members().for_each(|member| member.has_run.set(false));
        self.progress.inspect(|progress| progress.has_skipped_time.set(true));
        Some(skip)
    }

    /// Whether the thread with this `number` has to wait, although the schedule has chosen it after so many `steps`.
    fn is_late(&self, world: &Handle, number: usize, steps: u64) -> bool {
        let lateness = &mut *self.lateness.borrow_mut();
        if let Some(duration_ns) = lateness.draw(number, world.now_ns())
            && let Some(progress) = self.progress
        {
            progress.step_of_delay.set(steps);
            progress.late_thread.set(number + 1);
            progress.delay_ns.set(duration_ns);
        }
        lateness.holds(number, || self.wakes.waker_of(number))
    }

    /// On `thread`, within the simulator: answers a system call. Other threads may be late for the end of its timeout.
    pub(super) fn answer(&self, thread: &TaskThread, call: c_long, arguments: [u64; 6]) -> i64 {
        let wants_deadline = self.lateness.borrow().wants_deadlines();
        let Some(timeout) = wants_deadline.then(|| thread.timeout_of(call, arguments)).flatten() else {
            return thread.answer(call, arguments);
        };

        let number = thread.member.number.get();
        let deadline_ns =
            thread.node.world.now_ns().saturating_add(timeout.as_nanos().try_into().unwrap_or(u64::MAX));
        self.lateness.borrow_mut().add_deadline(number, deadline_ns);
        let result = thread.answer(call, arguments);
        self.lateness.borrow_mut().remove_deadline(number);
        result
    }

    /// After anything that may have called the waker of a thread.
    pub(super) fn take_wakes(&self) {
        let Some(woken) = self.wakes.take() else { return };
        for number in woken {
            if self.all.borrow()[number].is_some() {
                self.state.borrow_mut().schedule.wake(number);
            }
        }
    }

    fn run(&self, number: usize) -> Turn {
        let thread = self.all.borrow()[number].clone().expect("a ready thread has not ended");
        thread.member.has_run.set(true);
        if let Err(error) = thread.fiber.resume() {
            needs_process(&format!("cannot go on, because {error}"));
            return Turn::EndsRun;
        }
        if thread.is_abandoned.get() {
            return Turn::EndsRun;
        }
        if !thread.fiber.has_ended() && thread.wait.get().is_none() {
            return Turn::Switches;
        }

        let mut state = self.state.borrow_mut();
        state.schedule.block(number);
        state.owed_ns += WAIT_NS;
        self.note_progress(&state);
        drop(state);
        thread.member.begin_stretch();
        if !thread.fiber.has_ended() {
            return Turn::Waits;
        }

        self.all.borrow_mut()[number] = None;
        self.futexes.wake(thread.fiber.futex_of_end(), u32::MAX);
        Turn::Ends
    }

    #[inline(always)]
    fn note_progress(&self, state: &State) {
        if let Some(progress) = self.progress {
            progress.steps.set(state.schedule.steps);
        }
    }

    /// On a thread: calls `code`, which may suspend it, or add and remove the handles that a socket or a timer has.
    pub(super) fn within_simulator<R>(&self, code: impl FnOnce() -> R) -> R {
        let own_uses = uses_of_world().wrapping_sub(self.state.borrow().uses_of_world);
        let result = code();
        self.state.borrow_mut().uses_of_world = uses_of_world().wrapping_sub(own_uses);
        result
    }

    /// On a thread, before its first instruction.
    pub(super) fn begin(&self) {
        self.state.borrow_mut().uses_of_world = uses_of_world();
        sim_runtime::guest::report_needs();
        points::set_gate(true);
    }

    /// On `thread`, which is about to make an operation.
    pub(super) fn point(&self, thread: &TaskThread, access: Access, source: Source) {
        let member = &thread.member;
        let mut borrowed = self.state.borrow_mut();
        // Without optimisation, each use of the guard is a call.
        let state = &mut *borrowed;
        if uses_of_world() > state.uses_of_world {
            return;
        }

        let (number, stretch) = (member.number.get(), member.points.get() + 1);
        member.points.set(stretch);
        let has_switches = state.schedule.has_switches();
        state.work += if matches!(access, Access::Pause) { WORK_OF_PAUSE } else { 1 };
        if has_switches || stretch > POINTS_OF_STRETCH {
            state.owed_ns += POINT_NS;
        }

        let origin =
            if state.schedule.needs_origin(number) { source.origin() } else { Origin::Infrastructure };
        let continues = state.schedule.should_continue_at(number, access, origin);
        self.note_progress(state);
        let must_time_pass = state.owed_ns >= SLICE_NS || state.schedule.steps >= state.skips.due_step;
        if !continues || must_time_pass || state.schedule.steps == self.last_step {
            drop(borrowed);
            self.suspend_ready();
            borrowed = self.state.borrow_mut();
        }
        borrowed.schedule.note_operation(number);
        drop(borrowed);

        match access {
            Access::Pause if member.pauses.get() >= PAUSES_OF_SPIN => {
                self.within_simulator(|| thread.count_yield());
            }
            Access::Pause => member.pauses.set(member.pauses.get() + 1),
            Access::Write(_) => member.pauses.set(0),
            Access::Read(_) => {}
        }
        if stretch > MOST_POINTS_WITHOUT_WAIT && !has_switches {
            thread.refuse("makes a million atomic operations without a wait");
        }
    }

    /// On `thread`, which has called `sched_yield`.
    pub(super) fn give_way(&self, thread: &TaskThread) {
        self.state.borrow_mut().work += WORK_OF_PAUSE;
        if !self.state.borrow_mut().schedule.should_continue_after_yield(thread.member.number.get()) {
            self.suspend();
        }
    }

    /// On a thread that is not within the simulator.
    fn suspend_ready(&self) {
        self.suspend();
        self.state.borrow_mut().uses_of_world = uses_of_world();
    }

    /// On a thread: returns when it is to run again.
    pub(super) fn suspend(&self) {
        Fiber::suspend();
        while self.stacks.take_if_asked() {
            Fiber::suspend();
        }
    }

    /// `next` is the thread that would run.
    fn take_stacks(&self, next: Option<usize>) {
        let threads = Vec::from_iter(self.all.borrow().iter().flatten().cloned());
        let next_address = |number| self.state.borrow().schedule.next_address(number);
        forks::answer(self.stacks.take(&threads, next, &next_address));
    }

    /// The node is over. Threads that have not ended keep their memory.
    pub(super) fn end(&self) {
        if self.stacks.is_due_at_end() {
            self.take_stacks(None);
        }
        let is_busy = self.state.borrow().schedule.best().is_some();
        self.progress.inspect(|progress| progress.ends_busy.set(is_busy));

        self.pause.take();
        self.lateness.borrow_mut().end();
        self.wakes.pass_to(None);
        self.all.take().into_iter().flatten().for_each(std::mem::forget);
    }
}

/// How the turn of a thread has ended.
enum Turn {
    Switches,
    Waits,
    Ends,
    EndsRun,
}

impl Member {
    fn begin_stretch(&self) {
        self.points.set(0);
        self.pauses.set(0);
    }
}

impl TaskThread {
    /// Lets time pass for a long spin.
    fn count_yield(&self) {
        _ = self.count_towards_spin(&self.pace.yields, Wait::Call);
    }
}
