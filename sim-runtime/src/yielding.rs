//! A task that lets others run.
//!
//! ```text
//!   yield_now, sleep(0) ──► waits ──no task is ready, no timer is due──► goes on, at the same instant
//! ```
//!
//! Invariants: every task that is ready runs first, whatever the scheduler; a loop that yields until something has
//! happened ends, as time passes for it.

use std::task::{Context, Poll};

use crate::context;
use crate::time::{Duration, sleep};
use crate::timer::TimerAction;

/// Lets every other task run that is ready, as `sleep` with a duration of zero does.
///
/// Takes no virtual time, unless the task does nothing else.
///
/// ```
/// use std::{cell::Cell, rc::Rc};
/// use sim_runtime::{Options, World, spawn, yield_now};
///
/// World::new(1, Options::default()).run(async {
///     let greeted = Rc::new(Cell::new(false));
///     let greets = greeted.clone();
///     drop(spawn(async move { greets.set(true) }));
///     yield_now().await;
///     assert!(greeted.get());
/// });
/// ```
///
/// # Panics
/// When polled first outside a run.
///
/// # Cancel safety
/// Cancel safe. The task may still be woken once for a dropped call.
pub async fn yield_now() {
    sleep(Duration::ZERO).await;
}

/// Tasks that have yielded.
#[derive(Default)]
pub(crate) struct Yielded {
    waiting: Vec<TimerAction>,
    /// How often those that waited went on.
    rounds: u64,
}

impl Yielded {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// All go on: what is to be done for it.
    pub(crate) fn take(&mut self) -> Vec<TimerAction> {
        self.rounds += 1;
        std::mem::take(&mut self.waiting)
    }
}

/// After so many polls at one instant, a task that yields is taken to wait for something: this much time passes.
const POLLS_AT_INSTANT: u32 = 100;
pub(crate) const SPIN_NS: u64 = 100_000;

/// One yield.
#[derive(Debug, Default)]
pub(crate) struct Yield {
    /// The round that it waits for; 0 before it does.
    round: u64,
    since_ns: u64,
    is_second: bool,
}

impl Yield {
    /// Whether it has not begun, and its task is polled again and again at this instant.
    pub(crate) fn is_of_spinning_task(&self) -> bool {
        let core = &context::current().core;
        let (id, executor) = (core.current.get().task, core.executor.borrow());
        let task = id.and_then(|id| executor.tasks.get(id as usize));
        self.round == 0 && task.is_some_and(|task| task.polls_at_instant > POLLS_AT_INSTANT)
    }

    pub(crate) fn poll(&mut self, cx: &Context<'_>) -> Poll<()> {
        let world = context::current();
        let waker = cx.waker().clone();
        let mut executor = world.core.executor.borrow_mut();
        let (rounds, now_ns) = (executor.yielded.rounds, world.now_ns());
        if self.round == 0 {
            (self.round, self.since_ns) = (rounds + 1, now_ns);
        } else if rounds >= self.round {
            if self.since_ns == now_ns || self.is_second {
                return Poll::Ready(());
            }
            // The node was held back or paused, and its other tasks are ready only now.
            (self.round, self.is_second) = (rounds + 1, true);
        }
        executor.yielded.waiting.push(TimerAction::Wake(waker));
        drop(executor);
        world.core.note_wait(cx.waker(), "its next turn");
        Poll::Pending
    }
}
