//! The main loop. Each step fires one timer or polls one task; then the invariants see its records.
//!
//! ```text
//!   ┌─► a timer is due now? ──yes──► fire it ──────────┐
//!   │        │ no                                      │
//!   │   a task is ready? ──yes──► poll it ─────────────┼──► new records? ──► invariants ──┐
//!   │        │ no                                      │                                  │
//!   │        └──► move time to the next timer, fire it ┘                                  │
//!   └─────────────────────────────────────────────────────────────────────────────────────┘
//! ```
//!
//! | file | contents |
//! |---|---|
//! | `state.rs` | timers, run queue, task table, nodes |
//! | `run_queue.rs` | the choice of the next task |
//! | `contests.rs` | that choice, in a run whose order is pinned or logged |
//! | `held_wakes.rs` | wakes that are held back for a while |
//! | `inspection.rs` | stops for a debugger |
//! | `limits.rs` | runs that are stuck, in a livelock or at the time limit |
//!
//! Invariants: time moves only while no task is ready, or by code that blocks (`blocking.rs`); tasks of a dead
//! incarnation are dropped before the next step.
//! Not here: the order of ready tasks (`schedule.rs`), timers (`timer.rs`).

// The code of a cluster does not fit the first-level instruction cache: in a Raft seed, 3 to 4 % of the instructions miss it, and
// no function takes more than 3.3 % of the time. So avoiding a switch of tasks saves more than shortening a function. Ordering the
// symbols, other thresholds for inlining, prefetching, and aligning tasks to cache lines gain nothing.

mod contests;
mod held_wakes;
mod inspection;
mod limits;
mod run_queue;
mod state;

use std::cell::Cell;
use std::future::Future;
use std::panic::{AssertUnwindSafe, Location, catch_unwind};
use std::rc::Rc;
use std::thread;

pub(crate) use self::contests::Contests;
pub(crate) use self::held_wakes::Holds;
pub use self::held_wakes::WAKE_HOLD;
pub(crate) use self::inspection::Inspector;
pub use self::inspection::Occasion;
pub(crate) use self::state::ExecutorState;
use crate::context;
use crate::device::DeviceApi;
use crate::node::Owner;
use crate::observer::{FiredTimer, StepView};
use crate::panics::capture_panics;
use crate::schedule::next_in_bucket;
use crate::task::{JoinHandle, Metadata, OutsideWake, Runnable, is_any_woken_outside, take_woken_outside};
use crate::timer::TimerAction;
use crate::trace::ForeignWake;
use crate::verdict::{Category, FOREIGN_WAKE};
use crate::wait_reasons::{self, UNKNOWN, describe};
use crate::words::panic_message;
use crate::world::{Core, Current, World};

/// The virtual time to which [`Options::steps_in_window`](crate::Options::steps_in_window) applies.
const WINDOW_NS: u64 = 100_000_000;

impl World {
    /// Runs `main` on the host until it finishes; `None` when the run had to end before.
    ///
    /// Everything found, by invariants too, is in [`World::report`]. May be called again: the world goes on. The
    /// caller's line is shown as the place where `main` is spawned.
    #[track_caller]
    pub fn run<F>(&mut self, main: F) -> Option<F::Output>
    where
        F: Future + 'static,
        F::Output: 'static,
    {
        self.run_from(Location::caller(), main)
    }

    /// Goes on until `main` has finished or the run has to end.
    fn drive(&mut self, main: &JoinHandle<()>) {
        let core = &*self.handle.core.clone();
        let progress = core.progress.as_deref();

        core.main.set(main.running_task());
        core.attention.set(true);
        core.continue_if_asked(self.steps);
        loop {
            if core.attention.replace(false) && self.attend(core, main) {
                return;
            }
            self.step(core);
            if let Some(observer) = core.step_observer() {
                // Invariants first: the observer sees what they found.
                if core.attention.replace(false) {
                    core.attention.set(self.attend(core, main));
                }
                if observer.on_step(&StepView::new(&self.handle, self.steps)).is_break() {
                    core.end();
                }
                core.continue_if_asked(self.steps);
            }
            if let Some(progress) = progress {
                progress.set_steps(self.steps);
            }
        }
    }

    /// Handles rare events. Returns whether the run is over.
    #[inline(always)]
    fn attend(&mut self, core: &Core, main: &JoinHandle<()>) -> bool {
        self.tidy(core);
        if self.inspector.is_some() {
            self.inspect(Occasion::BetweenSteps);
        }
        main.is_finished() || core.ended.get()
    }

    /// Handles dead tasks, new records, and time that moved in a poll.
    #[inline(always)]
    fn tidy(&mut self, core: &Core) {
        if core.blocking.take_moved() {
            self.time_moved_in_a_poll();
        }
        if !core.executor.borrow().dead_tasks.is_empty() {
            self.handle.drop_dead_tasks();
        }
        if core.trace.borrow().wants_look() {
            self.observe();
        }
        if core.work.is_due.replace(false) {
            self.handle.end_if_work_is_used_up(self.steps);
        }
    }

    #[cold]
    fn time_moved_in_a_poll(&mut self) {
        self.begin_instant(self.handle.now_ns());
        let core = &self.handle.core;
        if core.now_ns.get() > core.limit_ns.get() && !core.ended.get() {
            self.reach_limit();
        }
    }

    /// Time has moved: a new instant begins.
    #[inline]
    fn begin_instant(&mut self, now_ns: u64) {
        self.instants = self.instants.wrapping_add(1);
        if now_ns >= self.window_ends_ns {
            self.window_ends_ns = now_ns.saturating_add(WINDOW_NS);
            // A window begins one step ahead.
            self.window_last_step = self.steps + 1 + u64::from(self.handle.core.options.steps_in_window);
            self.handle.report_new_failures();
        }
    }

    /// Fires the next timer that is due, or else polls the next task, or else moves time to the next timer.
    // Saving registers for a call would be a tenth of its instructions.
    #[inline(always)]
    fn step(&mut self, core: &Core) {
        self.schedule_woken_outside();
        let mut executor = core.executor.borrow_mut();
        let now_ns = core.now_ns.get();
        // All that is due at this instant fires before any task runs, so that tasks compete.
        let due = if executor.ready.is_empty() && executor.yielded.is_empty() {
            executor.timers.pop(core.limit_ns.get())
        } else {
            executor.timers.pop_due(now_ns)
        };
        if let Some((deadline_ns, action)) = due {
            drop(executor);
            self.fire(core, deadline_ns, action);
        } else if let Some(task) = executor.next_task(now_ns) {
            drop(executor);
            self.poll(core, task);
        } else if !executor.yielded.is_empty() {
            executor.end_yields(now_ns);
        } else {
            let is_dry = executor.timers.len() == 0;
            drop(executor);
            return self.halt(is_dry);
        }
        if self.steps > self.window_last_step {
            self.end_as_livelock();
        }
    }

    /// Schedules tasks that were woken from outside of the run. Returns whether there were any.
    #[inline]
    fn schedule_woken_outside(&self) -> bool {
        is_any_woken_outside() && self.schedule_outside_wakes()
    }

    #[cold]
    fn schedule_outside_wakes(&self) -> bool {
        let woken = take_woken_outside(self.handle.core.number);
        let is_any = !woken.is_empty();
        woken.into_iter().for_each(|wake| self.schedule_outside_wake(wake));
        is_any
    }

    #[cold]
    fn schedule_outside_wake(&self, OutsideWake { task, thread }: OutsideWake) {
        let (handle, core) = (&self.handle, &self.handle.core);
        if thread != thread::current().id() {
            let Metadata { id, info, .. } = *task.metadata();
            handle.emit_for(info.owner, ForeignWake {});
            let what = format!("{} was woken by a thread outside the simulation", describe(core, id));
            handle.fail(Category::Nondeterministic, FOREIGN_WAKE, FOREIGN_WAKE, what);
        }
        core.schedule(task);
    }

    #[inline(always)]
    fn fire(&mut self, core: &Core, deadline_ns: u64, action: TimerAction) {
        // A timer that came due during a poll is late.
        if deadline_ns > core.now_ns.get() {
            core.now_ns.set(deadline_ns);
            self.begin_instant(deadline_ns);
        }
        self.steps = self.steps.wrapping_add(1);
        let action = if core.observer.is_some() { show_timer(core, deadline_ns, action) } else { action };
        match action {
            TimerAction::Wake(waker) => wait_reasons::wake(waker),
            TimerAction::WakeTask(task) => core.wake_task(task),
            TimerAction::ReleaseWakes(node) => core.executor.borrow_mut().release(node),
            TimerAction::CallDevice(device, token) => self.handle.fire_device(device, token),
        }
    }

    /// Polls a task, or drops it if it was aborted.
    #[inline(always)]
    fn poll(&mut self, core: &Core, task: Runnable) {
        self.steps = self.steps.wrapping_add(1);
        let handle = &self.handle;
        let Metadata { id, info, .. } = *task.metadata();
        let polls_at_instant = {
            let entry = &mut core.executor.borrow_mut().tasks[id as usize];
            if entry.is_aborted {
                None
            } else {
                if entry.instant != self.instants {
                    (entry.instant, entry.polls_at_instant) = (self.instants, 0);
                }
                entry.polls_at_instant += 1;
                entry.step = next_in_bucket(entry.step, core.now_ns.get());
                entry.waiting = UNKNOWN;
                Some(entry.polls_at_instant)
            }
        };
        let Some(polls_at_instant) = polls_at_instant else { return handle.drop_task(task) };
        debug_assert!(
            core.executor.borrow().is_live(info.owner),
            "a dead incarnation has no tasks in the queue"
        );
        core.current.set(Current::task(id, info));
        core.alive.set(info.owner.bits());
        core.draws.note_choice(info.identity);
        core.observed(move |observer| observer.on_poll(id));
        // A million different tasks at an instant are fine, a million polls of one are not.
        if polls_at_instant > core.options.polls_at_instant {
            self.end_as_spinning(id);
        }
        core.blocking.begin_poll();
        sim_guard::watched(core, || {
            if core.waits.is_none() { _ = task.run() } else { handle.poll_examined_task(task) }
        });
        if core.ambient.has_alarm() {
            handle.end_as_forbidden();
        }
        core.current.set(Current::HOST);
        core.observed(|observer| observer.on_idle());
    }

    #[cold]
    fn end_as_spinning(&self, id: u32) {
        let core = &self.handle.core;
        let shape = limits::place_of(core, id);
        let property = "a task is polled endlessly while time stands still";

        self.handle.fail(Category::Livelock, property, &shape, describe(core, id));
        core.end();
    }
}

#[doc(hidden)]
impl World {
    /// The same for a harness that was given `main` at another line than its own.
    pub fn run_from<F>(&mut self, place: &'static Location<'static>, main: F) -> Option<F::Output>
    where
        F: Future + 'static,
        F::Output: 'static,
    {
        capture_panics();
        let handle = self.handle.clone();
        let core = handle.core.clone();
        let _entered = context::enter(&core);
        sim_guard::link();
        let _subscribed = crate::event::subscribe();
        let done = Rc::new(Cell::new(None));
        let main = {
            let done = done.clone();
            async move { done.set(Some(main.await)) }
        };
        let under_way = core.under_way(self.steps);
        // Tasks, their drops and invariants catch their own panics; this one is for devices and schedulers.
        let ran = catch_unwind(AssertUnwindSafe(|| {
            let main = handle.spawn_task(Owner::HOST, place, "main", 0, main);
            self.drive(&main);
        }));
        drop(under_way);
        if let Err(payload) = ran {
            handle.note_panic(panic_message(&*payload));
            core.end();
        }
        done.take()
    }
}

/// Shows a timer to the observer. The action is passed by value, so that it stays in registers in runs without one.
#[cold]
fn show_timer(core: &Core, deadline_ns: u64, action: TimerAction) -> TimerAction {
    core.observed(|observer| {
        observer.on_timer(deadline_ns, FiredTimer::new(&action, &core.executor.borrow().tasks));
    });
    action
}
