//! The part of `open`, `write`, `fstat` and `ioctl` that serves the [`Tap`] of a program.

use std::ffi::c_int;
use std::path::Path;

use ::syscalls::Sysno;

use super::Context;
use super::table::Row;
use crate::abi::{Fd, Ptr, Result};
use crate::native::memory::MAX_COPY_BYTES;
use crate::objects::fs::File;
use crate::objects::{OpenFile, Tapping, Transfer};
use crate::tap::{Caller, Channel, Tap};

fn tap(ctx: &Context) -> Option<&dyn Tap> {
    ctx.process.launch.tap.as_deref()
}

fn caller(ctx: &Context) -> Caller {
    let unique = |id| ctx.machine.id_offset.get().wrapping_add(id);
    Caller { process: unique(ctx.process.id.0), thread: unique(ctx.thread.id().0) }
}

pub(super) fn note_lookup(ctx: &Context, path: &Path) {
    if let Some(tap) = tap(ctx) {
        tap.looks_for(caller(ctx), path);
    }
}

/// Whether the string at `address` is the value in an entry `name=value`, which is where `getenv` points.
fn is_value_of(ctx: &Context, name: &str, address: Ptr<u8>) -> bool {
    let len = name.len() + 1;
    let before = ctx.memory.bytes(address.address().wrapping_sub(len as u64), len);
    before.is_ok_and(|before| before.strip_suffix(b"=") == Some(name.as_bytes()))
}

/// Taps the result of an `open` with these arguments, if it is an output. `path` was read from `address`.
pub(super) fn note_open(ctx: &Context, path: &Path, address: Ptr<u8>, flags: c_int, opened: Result<Fd>) {
    note_lookup(ctx, path);
    let Some(tap) = tap(ctx).filter(|_| flags & libc::O_ACCMODE != libc::O_RDONLY) else { return };
    let is_output = tap.is_output(path) || is_value_of(ctx, tap.variable(), address);
    match opened.and_then(|fd| ctx.file(fd)) {
        Ok(open) => {
            let location = open.downcast::<File>().map(|file| &file.location);
            if is_output || location.is_some_and(|location| tap.is_output(&location.path)) {
                let is_regular = location.is_some_and(|location| location.kind() == libc::S_IFREG);
                let channel = if is_regular { Channel::Dedicated } else { Channel::Shared };
                open.tapping.set(Tapping::Named(channel));
                tap.opens(caller(ctx), path, Ok(()));
            }
        }
        Err(error) if flags & (libc::O_CREAT | libc::O_EXCL) == libc::O_CREAT && is_output => {
            tap.opens(caller(ctx), path, Err(error.into()));
        }
        Err(_) => {}
    }
}

/// Whether the call writes to a tapped file.
pub(crate) fn is_tapped_write(ctx: &Context, row: Option<&Row>) -> bool {
    let is_tapped =
        || ctx.file(Fd(ctx.call.arguments[0] as c_int)).is_ok_and(|file| channel(&file).is_some());
    row.is_some_and(|row| matches!(row.number, Sysno::write | Sysno::writev)) && is_tapped()
}

fn channel(file: &OpenFile) -> Option<Channel> {
    match file.tapping.get() {
        Tapping::Named(channel) => Some(channel),
        Tapping::Marked => Some(Channel::Shared),
        Tapping::Unwritten | Tapping::None => None,
    }
}

/// Passes the bytes of a write to the tap, before the write can fail or wait.
pub(super) fn before_write(ctx: &Context, file: &OpenFile, transfer: &mut Transfer) {
    let Some(tap) = tap(ctx).filter(|_| transfer.remaining() > 0) else { return };
    if file.tapping.get() == Tapping::Unwritten {
        let has_mark = || transfer.peek(tap.mark().len()).is_ok_and(|start| start == tap.mark());
        let is_marked = file.downcast::<File>().is_some() && has_mark();
        file.tapping.set(if is_marked { Tapping::Marked } else { Tapping::None });
    }
    let Some(channel) = channel(file) else { return };
    while transfer.remaining() > 0
        && let Ok(bytes) = transfer.take(MAX_COPY_BYTES)
    {
        let new = bytes.strip_prefix(&file.tapped_ahead.take()[..]).unwrap_or(&bytes);
        tap.receives(caller(ctx), channel, new);
    }
    transfer.rewind();
}

/// After a short write, a program repeats the rest, which the tap already has.
pub(super) fn after_write(file: &OpenFile, transfer: &Transfer) {
    if channel(file).is_some() {
        file.tapped_ahead.set(transfer.peek(MAX_COPY_BYTES).unwrap_or_default());
    }
}

fn is_terminal(file: &OpenFile) -> bool {
    matches!(file.tapping.get(), Tapping::Named(_))
}

/// glibc buffers by lines if the status is that of a pseudoterminal.
pub(super) fn shown_status(file: &OpenFile, mut status: libc::stat) -> libc::stat {
    const PSEUDOTERMINALS: u32 = 136;
    if is_terminal(file) {
        status.st_mode = status.st_mode & !libc::S_IFMT | libc::S_IFCHR;
        status.st_rdev = libc::makedev(PSEUDOTERMINALS, 0);
    }
    status
}

/// Answers the requests by which programs recognise a terminal: Python reads its modes, and musl its size. Not for a standard
/// stream, where a program such as `jq` would then print colours.
pub(super) fn ioctl(
    ctx: &Context,
    fd: Fd,
    file: &OpenFile,
    request: u64,
    argument: u64,
) -> Option<Result<i64>> {
    /// The kernel's `termios` is shorter than that of glibc.
    const TERMIOS_BYTES: usize = 36;
    let len = match request {
        libc::TCGETS => TERMIOS_BYTES,
        libc::TCGETS2 => size_of::<libc::termios2>(),
        libc::TIOCGWINSZ => size_of::<libc::winsize>(),
        _ => return None,
    };
    (is_terminal(file) && fd.0 > libc::STDERR_FILENO)
        .then(|| ctx.memory.write(argument, &vec![0; len]).map(|()| 0))
}
