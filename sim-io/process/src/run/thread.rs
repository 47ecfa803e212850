//! The life of a thread.
//!
//! ```text
//!   ┌► start signal handlers ──► run ──call──► other threads may run ──► handler ──► answer ─┐
//!   └────────────────────────────────────────────────────────────────────────────────────────┘
//! ```
//!
//! Invariant: the real thread does not run across an `.await` that suspends.

use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use sim_runtime::Handle;
use sim_runtime::time::sleep;
use syscalls::Sysno;

use super::parking::Parking;
use super::watch::next_event;
use super::{call_trace, debugged, guest, hang, holds, lateness, loops, passive, recurrence, witness};
use crate::abi::{Disposition, Errno, Result, SigInfo, Signal};
use crate::machine::{Ended, Machine, Thread};
use crate::native::host_call::HostCall;
use crate::native::seccomp::Answer;
use crate::native::tracee::Event;
use crate::objects::refuse;
use crate::syscalls::attempts::note_attempt;
use crate::syscalls::{Context, delay, host, is_tapped_write, table, tokio};

/// The work of a call, for the body of a test that runs as a process: see `work` in crate `sim-runtime`. The calls of its start are free.
const CALL_COST: u64 = 90;
const FREE_CALLS: u64 = 1_000;

/// Never returns: the scheduler drops it when the thread has ended.
pub(super) async fn live(machine: Rc<Machine>, thread: Rc<Thread>, parking: Rc<Parking>) {
    let process = &thread.process;
    passive::note_stop(&thread, None);
    let (mut is_stopped, mut due) = (true, holds::draw(&machine, &thread, None));
    loop {
        if let Some(due) = due.take().filter(|_| !process.has_ended()) {
            Box::pin(holds::hold(&machine, &thread, due)).await;
        }
        if is_stopped {
            while let Some(signal) = next_signal(&thread).await {
                start_handler(&thread, thread.take_signal(signal.into()).expect("the signal is pending"));
            }
            thread.show_clocks();
        }
        let event = next_event(&machine, &thread, &mut due).await;
        is_stopped = true;
        hang::note_event(&thread, event.as_ref()).await;
        match event {
            Some(Event::Call(call)) => {
                passive::note_stop(&thread, Some(&call));
                parking.note_call(&machine, thread.id());
                thread.rounds.note_call();
                let (machine, thread) = (machine.clone(), thread.clone());
                let (credentials, memory) = (thread.credentials(), process.memory);
                let ctx = Context { machine, process: process.clone(), thread, credentials, memory, call };
                guest::note_call(&ctx);
                tokio::note_call(&ctx);
                if recurrence::is_due(&ctx) && Box::pin(recurrence::look(&ctx)).await {
                    std::future::pending().await
                }
                let is_logging = is_logging(&ctx);
                let began_ns = Handle::current().now_ns();
                let result = handle(&ctx, is_logging).await;
                note_attempt(&ctx.machine.attempts, &ctx.call, &result);
                guest::note_result(&ctx, &result);
                tokio::note_result(&ctx, &result);
                debugged::note_result(&ctx, &result);
                if !is_logging && !process.has_ended() {
                    due = holds::draw(&ctx.machine, &ctx.thread, Some(&call));
                }
                if HostCall::of(&call) == Some(HostCall::Tokio) && !process.has_ended() {
                    due = holds::late_jobs::draw(&ctx.machine, &ctx.thread);
                }
                if !process.has_ended() {
                    let waited = Duration::from_nanos(Handle::current().now_ns() - began_ns);
                    let delay = lateness::draw(&ctx.machine, &ctx.thread, &call, waited);
                    due = due.or(delay.map(holds::Due::Delay));
                }
                is_stopped = finish(&ctx, result, due.is_some()).await;
            }
            Some(Event::Fault(info)) => fault(&thread, info),
            Some(Event::Killed(signal)) => process.note_death(signal),
            None => {}
        }
    }
}

/// Logging must not change the schedule, and nor must the announcement of a reading.
fn is_logging(ctx: &Context) -> bool {
    match HostCall::of(&ctx.call) {
        Some(message) => matches!(
            message,
            HostCall::Exported
                | HostCall::Reading
                | HostCall::SilentQuestion
                | HostCall::Tokio
                | HostCall::Unwinding
        ),
        None => is_tapped_write(ctx, table::row(ctx.call.number)),
    }
}

async fn handle(ctx: &Context, is_logging: bool) -> Result<Answer> {
    let message = HostCall::of(&ctx.call);
    let row = table::row(ctx.call.number).filter(|_| message.is_none());
    ctx.thread.may_restart.set(row.is_some_and(|row| row.restarts));
    let executes = row.is_some_and(|row| matches!(row.number, Sysno::execve | Sysno::execveat));
    ctx.machine.calls.update(|calls| calls + u64::from(row.is_some()));
    ctx.machine.executions.update(|executions| executions + u64::from(executes));
    if row.is_some() && ctx.machine.calls.get() > FREE_CALLS {
        sim_runtime::work::add(CALL_COST);
    }
    if executes || row.is_some_and(|row| row.number == Sysno::exit) {
        ctx.machine.lead();
    }
    if ctx.call.number == libc::SYS_exit_group
        && let Some(due) = holds::before_exit(&ctx.machine, &ctx.thread)
    {
        Box::pin(holds::hold(&ctx.machine, &ctx.thread, due)).await;
    }
    let is_local = is_logging || row.is_some_and(|row| row.is_local);
    if let Some(delay) = delay(ctx, row) {
        tokio::note_delay(ctx, delay);
        sleep(delay).await;
        ctx.thread.polling.note_end_of_delay();
    } else if !is_local && !ctx.process.launch.queue.is_empty() {
        ctx.thread.waker.wake_by_ref();
        suspend().await;
    }
    sim_world::moments::system_call_turn().await;
    match (message, row.and_then(|row| row.handler)) {
        (Some(message), _) => {
            let result = host::receive(ctx, message);
            // Such questions take no time, so a loop without other calls would never return to the executor.
            if message == HostCall::SilentQuestion && sim_runtime::work::must_wait() {
                std::future::pending().await
            }
            result.map(Answer::from)
        }
        (None, Some(handler)) => {
            let began_ns = sim_runtime::Handle::current().now_ns();
            let result =
                call_trace::call(ctx, row, witness::calls::call(ctx, row, handler(ctx.clone()))).await;

            let has_waited = sim_runtime::Handle::current().now_ns() > began_ns;
            ctx.machine.wait_totals.add_work(has_waited.into());
            result
        }
        (None, None) => call_trace::call(ctx, row, async { Err(refuse(ctx.call.name())) }).await,
    }
}

/// Answers the call. Returns true if the thread is stopped, for a signal handler or because it `must_stop`, and false if it
/// runs.
async fn finish(ctx: &Context, result: Result<Answer>, must_stop: bool) -> bool {
    let Context { thread, call, .. } = ctx;
    let is_interrupted = result == Err(Errno(libc::EINTR));
    if !is_interrupted || !thread.has_signal_to_handle() {
        thread.restore_mask();
    }
    let signal = next_signal(thread).await;
    let restarts = |signal| thread.may_restart.get() && ctx.process.actions.get(signal).has(libc::SA_RESTART);
    let answer = match result {
        Ok(answer) => answer,
        Err(Errno::RESTART) => Answer::Restart,
        Err(_) if is_interrupted && signal.is_some_and(restarts) => Answer::Restart,
        Err(Errno(number)) => Answer::Error(number),
    };
    thread.show_clocks();
    let stops = must_stop || signal.is_some() || debugged::must_stop(thread) || loops::must_arm(thread);
    let send = |answer| {
        if stops {
            thread.real.answer_and_hold(call, answer)
        } else {
            thread.real.answer(call, answer).map(|()| thread.real.resume())
        }
    };
    if send(answer).or_else(|denial| send(Answer::Error(ctx.report_denial(&denial).0))).is_err() {
        ctx.process.note_death(Signal(libc::SIGKILL));
        return true;
    }
    stops
}

/// Waits while the process is stopped, and for ever if it has ended. Returns the signal whose handler runs next.
async fn next_signal(thread: &Thread) -> Option<Signal> {
    loop {
        let signal = thread.signal_to_handle();
        if thread.process.may_run() {
            return signal;
        }
        suspend().await;
    }
}

/// A fault cannot be blocked or ignored.
fn fault(thread: &Thread, info: SigInfo) {
    let signal = info.signal();
    thread.note_fault(info);
    if thread.process.actions.disposition(signal) == Disposition::Handle && !thread.mask().contains(signal) {
        start_handler(thread, info);
    } else {
        thread.process.end(Ended::Killed(signal.0));
    }
}

fn start_handler(thread: &Thread, info: SigInfo) {
    call_trace::signal(thread, info.signal());
    let handler = thread.process.actions.get(info.signal()).handler;
    if thread.real.enter_handler(info, handler, thread.begin_handler(info.signal())).is_err() {
        thread.give_up(Signal(libc::SIGSEGV));
    }
}

/// Returns to the scheduler once.
async fn suspend() {
    let mut is_first = true;
    poll_fn(|_| if std::mem::take(&mut is_first) { Poll::Pending } else { Poll::Ready(()) }).await;
}
