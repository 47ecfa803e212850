//! Tells a [`TokioWatch`](crate::tokio_tasks::TokioWatch) what the threads of its program do.

use std::fs::File;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use super::Context;
use crate::abi::{Errno, Result};
use crate::inspect::{Caller, Location};
use crate::machine::Thread;
use crate::machine::pace::Probe;
use crate::native::host_call::HostCall;
use crate::native::seccomp::Answer;
use crate::tokio_tasks::{Frame, FrameReader, NewThread};

pub(super) fn note_program(ctx: &Context, path: &Path, file: &File) {
    if let Some(watch) = &ctx.process.launch.tokio {
        watch.note_program(&ctx.thread.real, new_thread(&ctx.thread, 0, 0), path, file);
    }
}

/// `tls` and `stack` are the arguments of `clone`.
pub(super) fn note_clone(ctx: &Context, child: &Rc<Thread>, tls: u64, stack: u64) {
    if let Some(watch) = &ctx.process.launch.tokio {
        watch.note_clone(ctx.thread.id(), child.process.memory, &|| new_thread(child, tls, stack));
    }
}

pub(super) fn note_name(ctx: &Context) {
    if let Some(watch) = &ctx.process.launch.tokio {
        watch.note_name(ctx.thread.id(), &ctx.thread.name.borrow());
    }
}

pub(crate) fn note_call(ctx: &Context) {
    let Some(watch) = ctx.process.launch.tokio.as_ref().filter(|watch| watch.has_threads()) else { return };
    match HostCall::of(&ctx.call) {
        None => watch.note_call(ctx.thread.id(), is_during_hold(ctx)),
        Some(HostCall::Busy) if !is_during_hold(ctx) => {
            let readings = if ctx.thread.switches_at_clocks() { 1 } else { Probe::FreeReadings as u32 };
            watch.note_readings(ctx.thread.id(), readings);
        }
        Some(_) => {}
    }
}

pub(super) fn delay(ctx: &Context) -> Option<Duration> {
    let watch = ctx.process.launch.tokio.as_ref()?;
    let thread = ctx.thread.id();
    let of_reads = ctx.thread.polling.delay_of_empty_reads().filter(|_| watch.is_left_behind(thread));
    watch.delay(thread).max(of_reads)
}

pub(crate) fn note_result(ctx: &Context, result: &Result<Answer>) {
    const READS: [i64; 4] = [libc::SYS_read, libc::SYS_readv, libc::SYS_recvfrom, libc::SYS_recvmsg];

    if HostCall::of(&ctx.call).is_none() {
        ctx.thread.polling.note_result(READS.contains(&ctx.call.number) && *result == Ok(Answer::Value(0)));
    }
}

pub(crate) fn note_delay(ctx: &Context, time: Duration) {
    if let Some(watch) = &ctx.process.launch.tokio {
        watch.note_delay(ctx.thread.id(), time);
    }
}

pub(super) fn is_of_test(ctx: &Context) -> bool {
    ctx.process.launch.tokio.as_ref().is_some_and(|watch| watch.is_of_test(ctx.thread.id()))
}

/// Whether the thread belongs to a test that has used up its work.
pub(super) fn is_out_of_work(ctx: &Context) -> bool {
    ctx.process.launch.tokio.as_ref().is_some_and(|watch| watch.is_out_of_work(ctx.thread.id()))
}

pub(super) fn answer(ctx: &Context) -> Result<()> {
    ctx.process.launch.tokio.as_ref().ok_or(Errno(libc::EBADF))?.answer(
        ctx.thread.id(),
        &ctx.call,
        is_during_hold(ctx),
    )
}

fn is_during_hold(ctx: &Context) -> bool {
    sim_runtime::Handle::current().now_ns() < ctx.machine.holds.until_ns.get()
}

fn new_thread(thread: &Rc<Thread>, pointer: u64, stack_end: u64) -> NewThread {
    NewThread {
        id: thread.id(),
        process: thread.process.id,
        pointer,
        stack_end,
        frames: frame_reader(thread),
    }
}

fn frame_reader(thread: &Rc<Thread>) -> FrameReader {
    let thread = Rc::downgrade(thread);
    Rc::new(move || {
        let location = thread.upgrade().map(|thread| Location::of(&thread, false)).unwrap_or_default();
        let frame = |Caller { address, function, file, line, .. }| Frame { address, function, file, line };
        location.callers.into_iter().map(frame).collect()
    })
}
