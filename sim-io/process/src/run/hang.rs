//! Ends the run of a thread that computes without a system call for too long, or only contends with other spinning threads, and says
//! where it is.
//!
//! This is the only place where real time decides a verdict. Not here: the limit (`SIM_HUNG_AFTER`, `--hung-after-s`).

use std::rc::Rc;
use std::time::Duration;

use futures::FutureExt;
use sim_runtime::details::Details;
use sim_runtime::{Handle, external};

use super::status;
use crate::abi::Errno;
use crate::inspect::crash;
use crate::machine::{Launch, Thread};
use crate::native::host_call::HostCall;
use crate::native::seccomp::{Answer, SystemCall};
use crate::native::stack;
use crate::native::tracee::Event;
use crate::syscalls::{Context, table};

/// A backtrace takes a few calls for each library, and some seconds in a large executable.
const MAX_CALLS: u32 = 10_000;
const MAX_WAITS: u32 = 200;
const WAIT: Duration = Duration::from_millis(100);

/// About the real time of a `tracing` event or an assertion.
const MESSAGE_TAKES: Duration = Duration::from_micros(50);

/// The thread has stopped. A message is no progress: it takes no virtual time, so a loop that only logs would never end.
pub(super) async fn note_event(thread: &Thread, event: Option<&Event>) {
    status::offer_sometimes();
    let launch = &thread.process.launch;
    if let Some(Event::Call(call)) = event
        && !launch.contended_for.get().is_zero()
        && !(call.number == libc::SYS_futex && thread.polling.series.goes_on())
    {
        launch.contended_for.take();
    }

    match event {
        Some(Event::Call(call))
            if matches!(
                HostCall::of(call),
                Some(HostCall::Exported | HostCall::SilentQuestion | HostCall::Tokio)
            ) =>
        {
            note_silence(thread, MESSAGE_TAKES).await;
        }
        _ => note_progress(launch),
    }
}

fn note_progress(launch: &Launch) {
    launch.silent_for.take();
    external::note_progress();
}

/// `thread` has made no call for `waited` more. At the limit, this ends the run and never returns.
pub(super) async fn note_silence(thread: &Thread, waited: Duration) {
    match waited > MESSAGE_TAKES {
        true => status::offer(),
        false => status::offer_sometimes(),
    }
    let launch = &thread.process.launch;
    let silent_for = launch.silent_for.get() + waited;
    note_progress(launch);
    launch.silent_for.set(silent_for);
    let limit = launch.with_program(|program| program.hung_after()).flatten();
    let Some(limit) = limit.filter(|limit| silent_for >= *limit) else { return };
    end_run(thread, stop(thread), "runs without a system call", limit).await;
}

/// `thread` is stopped in a spin, which `took` so long to find. At the limit, this ends the run and never returns.
///
/// Threads that spin with a lock in their loops make a call whenever one hands it to another. Each turn takes ten virtual microseconds
/// and up to a real second, so such a run would reach no limit of time. A server may spin for long, so only code of a test is judged.
pub(super) async fn note_spin_after_call(thread: &Thread, took: Duration) {
    if thread.process.space().image.executable.is_some() {
        return;
    }
    let launch = &thread.process.launch;
    launch.contended_for.update(|time| time + took);

    let limit = launch.with_program(|program| program.hung_after()).flatten();
    let Some(limit) = limit.filter(|limit| launch.contended_for.get() >= *limit) else { return };
    end_run(thread, shared(thread), "has only threads that spin and contend for a lock", limit).await;
}

async fn end_run(thread: &Thread, stopped: Option<Rc<Thread>>, conduct: &str, limit: Duration) {
    let launch = &thread.process.launch;
    let stack = stopped.as_ref().and_then(crash::stack_of);
    let position = match stack {
        Some(_) => String::new(),
        None => format!(
            "\n{}",
            stopped.as_ref().and_then(position).as_deref().unwrap_or("its stack is not known")
        ),
    };
    let mut details = Details::new(format!(
        "a node process {conduct} for {} s of real time: {}, thread {} ({}){}\n  help: if it only needs more \
         time, set `SIM_HUNG_AFTER` or `--hung-after-s` (`campaign`, `replay`). If it waits, see \"Loops that wait\" in \
         sim-io/docs/reference/limits.md",
        limit.as_secs(),
        Handle::current().owner().node,
        thread.id().0,
        String::from_utf8_lossy(&thread.name.borrow().clone()),
        position.trim_end(),
    ));
    details.stacks.extend(stack);
    launch.with_program(|program| program.end_run_as_hung(details));
    launch.has_ended_run.set(true);
    std::future::pending().await
}

fn stop(thread: &Thread) -> Option<Rc<Thread>> {
    match thread.real.pending_call() {
        Some(_) => thread.real.hold().ok()?,
        None => thread.real.stop().map(drop).ok()?,
    }
    shared(thread)
}

fn shared(thread: &Thread) -> Option<Rc<Thread>> {
    thread.process.threads().into_iter().find(|other| other.id() == thread.id())
}

/// For a program that does not link `sim-debug`.
fn position(thread: &Rc<Thread>) -> Option<String> {
    let instruction = stack::instruction(&thread.real).map(|(file, offset)| {
        let in_image = thread.process.machine().files.image_file_of(&file);
        format!("at offset {offset:#x} of {}", in_image.map_or(file.into(), |(_, path)| path).display())
    });
    let has_our_code = thread.process.space().image.executable.is_none();
    has_our_code.then(|| backtrace(thread)).flatten().or(instruction)
}

/// Runs the thread alone until it has sent its stack. `None` if it needs a lock that is held.
fn backtrace(thread: &Rc<Thread>) -> Option<String> {
    stack::ask(&thread.real).ok()?;
    let process = &thread.process;
    for _ in 0..MAX_CALLS {
        let call = next_call(thread)?;
        let ctx = Context {
            machine: process.machine(),
            process: process.clone(),
            thread: thread.clone(),
            credentials: thread.credentials(),
            memory: process.memory,
            call,
        };
        if HostCall::of(&call) == Some(HostCall::Stack) {
            return String::from_utf8(ctx.memory.bytes(call.arguments[1], call.arguments[2] as usize).ok()?)
                .ok();
        }
        let result = table::row(call.number)?.handler?(ctx).now_or_never()?;
        thread.real.answer(&call, result.unwrap_or_else(|Errno(number)| Answer::Error(number))).ok()?;
    }
    None
}

fn next_call(thread: &Thread) -> Option<SystemCall> {
    thread.real.resume();
    let event = (0..MAX_WAITS).find_map(|_| {
        note_progress(&thread.process.launch);
        thread.real.wait(WAIT)
    });
    if let Some(Event::Call(call)) = event { Some(call) } else { None }
}
