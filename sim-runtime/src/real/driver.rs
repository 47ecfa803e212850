//! The main loop of a real world, as a future that tokio polls. Each poll is one round.
//!
//! ```text
//!   wakes from outside ──► timers that are due ──► ready tasks, in order ──► tasks that yielded ──► back to tokio
//! ```
//!
//! The world is the current one only during a round. So every wake by tokio or by another thread goes to the inbox
//! (`task/inbox.rs`), which wakes the driver.
//!
//! Invariants: a round is bounded, so busy tasks starve neither sockets nor timers; without ready tasks, the driver waits
//! for a wake or the next timer; no trace record outlives the poll that emitted it by more than a fixed number.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use tokio::task::coop::has_budget_remaining;
use tokio::time::{Sleep, sleep_until};

use crate::context;
use crate::handle::Handle;
use crate::node::NodeId;
use crate::task::{JoinHandle, Metadata, Runnable, WorldNumber, take_woken_outside};
use crate::timer::TimerAction;
use crate::wait_reasons::wake;
use crate::world::{Core, Current};

/// The most tasks that a round polls.
const POLLS_PER_ROUND: usize = 64;

/// Tasks that once waited for the shutdown request leave their wakers behind. If there are this many, all are woken, at most
/// once in the period: those that still wait register again.
const SWEEP_FROM: usize = 64;
const SWEEP_PERIOD_NS: u64 = 1_000_000_000;

/// The drivers of the process, by their world.
fn drivers() -> MutexGuard<'static, Vec<(WorldNumber, Waker)>> {
    static DRIVERS: Mutex<Vec<(WorldNumber, Waker)>> = Mutex::new(Vec::new());
    DRIVERS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A task of `world` has come to the inbox. Does nothing for a simulated world.
pub(crate) fn wake_driver(world: WorldNumber) {
    if let Some((_, waker)) = drivers().iter().find(|(number, _)| *number == world) {
        waker.wake_by_ref();
    }
}

pub(super) struct Driver {
    world: Handle,
    /// Time 0 of the world.
    began: Instant,
    main: JoinHandle<()>,
    /// Whether it is among the [`drivers`]. The waker of `block_on` stays the same.
    is_listed: bool,
    /// Ends no later than the next timer of the world.
    alarm: Pin<Box<Sleep>>,
    swept_ns: u64,
}

impl Driver {
    pub(super) fn new(world: Handle, began: Instant, main: JoinHandle<()>) -> Self {
        Self { world, began, main, is_listed: false, alarm: Box::pin(sleep_until(began.into())), swept_ns: 0 }
    }

    /// Runs one round. Ready when the main task has ended, or the program has failed.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let core = self.world.core.clone();
        if !std::mem::replace(&mut self.is_listed, true) {
            drivers().push((core.number, cx.waker().clone()));
        }
        let _entered = context::enter(&core);
        take_woken_outside(core.number).into_iter().for_each(|woken| core.schedule(woken.task));
        self.fire_due_timers();
        self.sweep_shutdown_waiters();
        for _ in 0..POLLS_PER_ROUND {
            let Some(task) = core.executor.borrow_mut().next_task(core.now_ns.get()) else { break };
            self.poll_task(task);
            self.forward_records();
            if self.main.is_finished() || !core.findings.borrow().failures.is_empty() {
                return Poll::Ready(());
            }
            // All tasks share tokio's budget. Without any left, the next ones would find every socket busy.
            if !has_budget_remaining() {
                break;
            }
        }
        let yielded = core.executor.borrow_mut().yielded.take();
        yielded.into_iter().for_each(|action| fire(&core, action));
        let is_idle = core.executor.borrow().ready.is_empty();
        if !is_idle || self.poll_alarm(cx).is_ready() {
            cx.waker().wake_by_ref();
        }
        Poll::Pending
    }

    fn fire_due_timers(&self) {
        let core = &self.world.core;
        core.follow_real_clock();
        let now_ns = core.now_ns.get();
        core.executor.borrow_mut().timers.advance(now_ns);
        loop {
            let Some((_, action)) = core.executor.borrow_mut().timers.pop_due(now_ns) else { return };
            fire(core, action);
        }
    }

    fn sweep_shutdown_waiters(&mut self) {
        let now_ns = self.world.now_ns();
        let mut executor = self.world.core.executor.borrow_mut();
        let waiting = &mut executor.nodes[NodeId::HOST.index()].shutdown.waiting;
        if waiting.len() >= SWEEP_FROM && now_ns - self.swept_ns >= SWEEP_PERIOD_NS {
            self.swept_ns = now_ns;
            let waiting = std::mem::take(waiting);
            drop(executor);
            waiting.into_iter().for_each(wake);
        }
    }

    /// Polls a task, or drops it if it was aborted.
    fn poll_task(&self, task: Runnable) {
        let core = &self.world.core;
        let Metadata { id, info, .. } = *task.metadata();
        if core.executor.borrow().tasks[id as usize].is_aborted {
            return self.world.drop_task(task);
        }
        core.current.set(Current::task(id, info));
        task.run();
        core.current.set(Current::HOST);
    }

    /// Passes new trace records to the `tracing` subscriber, and forgets them.
    fn forward_records(&self) {
        let trace = &self.world.core.trace;
        if !trace.borrow().has_fresh() {
            return;
        }
        let len = trace.borrow().len();
        if tracing::enabled!(target: "sim_runtime::record", tracing::Level::TRACE) {
            let records = trace.borrow().fresh().1.to_vec();
            for record in records {
                tracing::trace!(target: "sim_runtime::record", "{}", record.describe());
            }
        }
        trace.borrow_mut().mark_seen(len);
    }

    /// Ready when a timer of the world may be due.
    fn poll_alarm(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(next_ns) = self.world.core.executor.borrow().timers.next_look_ns() else {
            return Poll::Pending;
        };
        let next = (self.began + Duration::from_nanos(next_ns)).into();
        // An alarm that is early costs one empty round. To move it at every round would cost more.
        if self.alarm.is_elapsed() || next < self.alarm.deadline() {
            self.alarm.as_mut().reset(next);
        }
        self.alarm.as_mut().poll(cx)
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        drivers().retain(|(number, _)| *number != self.world.core.number);
    }
}

fn fire(core: &Core, action: TimerAction) {
    match action {
        TimerAction::Wake(waker) => wake(waker),
        TimerAction::WakeTask(task) => core.wake_task(task),
        // A real world has no devices, and holds no wakes back.
        TimerAction::CallDevice(..) | TimerAction::ReleaseWakes(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::{self, Moment};
    use crate::time::{sleep, timeout};
    use crate::trace::{self, NodeUp};
    use crate::{node, real, spawn, yield_now};

    #[test]
    fn records_timers_tasks_and_waiters_do_not_pile_up() {
        const MOMENT: Moment = Moment::new("served");
        let run = real::run(async {
            for _ in 0..2_000 {
                let request = async {
                    let _window = probe::window(MOMENT, None);
                    trace::emit(NodeUp {});
                    tracing::info!("served");
                    let mut shutdown = std::pin::pin!(node::shutdown_requested());
                    assert!(futures::poll!(&mut shutdown).is_pending());
                    timeout(Duration::from_secs(3_600), yield_now()).await
                };
                assert_eq!(spawn(request).await, Ok(Ok(())));
            }
            sleep(Duration::from_nanos(SWEEP_PERIOD_NS)).await;
            let world = Handle::current();
            // The main task, and the one that waits for signals.
            assert_eq!((world.living_tasks(), world.pending_timers()), (2, 0));
            assert_eq!(world.core.trace.borrow().len(), 2_000);
            assert!(world.core.trace.borrow().held().1.len() < 512);
            assert_eq!(world.core.events.borrow().len(), 0);
            assert!(world.core.executor.borrow().nodes[0].shutdown.waiting.len() < SWEEP_FROM);
        });
        run.expect("the runtime starts");
    }
}
