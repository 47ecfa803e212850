//! Prints the system calls, signals and exits of a program, as strace does, or passes them to the log of the run.
//!
//! ```text
//!   [seed 1 n2 1000] 0.002113 openat(AT_FDCWD, "data", O_RDONLY|O_CLOEXEC, 0) = -1 ENOENT (No such file or directory)
//! ```
//!
//! Invariant: the trace only reads, so the run is the same without it.

use std::ffi::c_int;
use std::fmt::Display;
use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, Ipv6Addr};
use std::pin::pin;

use futures::future::poll_immediate;
use sim_runner::isolation::is_repeat;
use sim_runner::variables::{self, Traced};
use sim_runtime::Handle;
use sim_runtime::remark::Topic;

use crate::abi::{Errno, Ptr, Result, Signal};
use crate::machine::{Ended, Process, Thread};
use crate::native::memory::Memory;
use crate::native::seccomp::Answer;
use crate::syscalls::Context;
use crate::syscalls::table::{Kind, Row};

const SHOWN_BYTES: usize = 64;
const SHOWN_ITEMS: usize = 32;

/// Whether the calls of the current node are traced: by its own setting, by the environment, or for the log.
pub(crate) fn is_wanted(by_setting: bool) -> io::Result<bool> {
    let is_listed = match sim_guard::unwatched(variables::traced) {
        Ok(Traced::All) => true,
        Ok(Traced::Nodes(nodes)) => nodes.contains(&Handle::current().owner().node),
        Err(error) => return Err(io::Error::new(ErrorKind::InvalidInput, error)),
    };
    Ok((by_setting || is_listed) && !is_repeat() || Handle::current().keeps_remarks(Topic::Call))
}

/// Runs the `handler` of a call. A call that waits is printed twice: when it begins, and with its result.
pub(crate) async fn call(
    ctx: &Context,
    row: Option<&Row>,
    handler: impl Future<Output = Result<Answer>>,
) -> Result<Answer> {
    if !ctx.process.launch.traces_calls {
        return handler.await;
    }
    let kinds = row.filter(|row| row.handler.is_some()).map_or(&[Kind::Hex; 6][..], |row| row.arguments);
    let mut arguments: Vec<_> =
        kinds.iter().enumerate().map(|(index, kind)| argument(ctx, index, *kind)).collect();
    let (id, name, mut handler) = (ctx.thread.id().0, ctx.call.name(), pin!(handler));
    let (result, resumed) = match poll_immediate(&mut handler).await {
        Some(result) => (result, ""),
        None => {
            print(id, format_args!("{name}({}) <unfinished ...>", arguments.join(", ")));
            // Each poll is one of the handler, as without the trace.
            futures::pending!();
            (handler.await, "<... resumed> ")
        }
    };
    if let (Ok(Answer::Value(len)), Some(index)) = (result, kinds.iter().position(|kind| *kind == Kind::Out))
        && let Ok(text) = bytes(ctx.memory, ctx.call.arguments[index], len as usize)
    {
        arguments[index] = text;
    }
    let outcome = match result {
        _ if ctx.process.has_ended() => "?".to_owned(),
        Ok(Answer::Value(value)) => value.to_string(),
        Ok(Answer::Restart) | Err(Errno::RESTART) => "? (restarted)".to_owned(),
        Ok(Answer::Error(number)) | Err(Errno(number)) => error(number),
        Ok(Answer::NoReturn) => "?".to_owned(),
        Ok(Answer::Native | Answer::NativeWith { .. }) => "? (run by Linux)".to_owned(),
    };
    print(id, format_args!("{resumed}{name}({}) = {outcome}", arguments.join(", ")));
    result
}

/// The thread enters its handler of `signal`.
pub(super) fn signal(thread: &Thread, signal: Signal) {
    if thread.process.launch.traces_calls {
        print(thread.id().0, format_args!("--- {signal} ---"));
    }
}

/// Tells the log how a process that was released has ended.
pub(super) fn log_exit(process: &Process, ended: &Ended) {
    let Some(world) = Handle::try_current().filter(|_| !is_dropped(process)) else { return };
    world.remark(Topic::Exit, &|| {
        let how = match ended {
            Ended::Killed(signal) => format!("was killed by signal {signal} ({})", Signal(*signal)),
            Ended::Exited(status) => format!("exited with status {status}"),
            Ended::Returned(None) => "exited with status 0".to_owned(),
            Ended::Returned(Some(error)) => {
                format!("exited with an error: {}", error.lines().next().unwrap_or_default())
            }
        };
        format!("{} (process {}) {how}", String::from_utf8_lossy(&process.last_name.borrow()), process.id.0)
    });
}

/// Whether the process ends because the simulation no longer runs its program. The log has the cause of that.
fn is_dropped(process: &Process) -> bool {
    process.launch.program.borrow().is_none() || process.launch.has_ended_run.get()
}

pub(super) fn exit(process: &Process) {
    if is_dropped(process) && Handle::try_current().is_some_and(|world| world.keeps_remarks(Topic::Call)) {
        return;
    }
    let status = match process.ended().filter(|_| process.launch.traces_calls) {
        None => return,
        Some(Ended::Killed(signal)) => {
            return print(process.id.0, format_args!("+++ killed by {} +++", Signal(signal)));
        }
        Some(Ended::Exited(status)) => status,
        Some(Ended::Returned(error)) => error.is_some().into(),
    };
    print(process.id.0, format_args!("+++ exited with {status} +++"));
}

fn print(id: c_int, text: impl Display) {
    let Some(world) = Handle::try_current() else { return };
    if world.keeps_remarks(Topic::Call) {
        return world.remark(Topic::Call, &|| format!("[{id}] {text}"));
    }
    let (seed, node, us) = (world.seed(), world.owner().node, world.now_ns() / 1_000);
    let line = format!("[seed {seed} {node} {id}] {}.{:06} {text}\n", us / 1_000_000, us % 1_000_000);
    // A closed standard error must not fail the run.
    let _ = sim_guard::unwatched(|| io::Write::write_all(&mut io::stderr(), line.as_bytes()));
}

pub(super) fn error(number: c_int) -> String {
    match ::syscalls::Errno::new(number).name_and_description() {
        Some((name, description)) => format!("-1 {name} ({description})"),
        None => format!("-1 (error {number})"),
    }
}

/// An address that cannot be read is shown as a number.
pub(super) fn argument(ctx: &Context, index: usize, kind: Kind) -> String {
    let (memory, value) = (ctx.memory, ctx.call.arguments[index]);
    let len = ctx.call.arguments.get(index + 1).map_or(0, |len| *len as usize);
    let pointer = || if value == 0 { "NULL".to_owned() } else { format!("{value:#x}") };
    let text = match kind {
        _ if (ctx.call.number, index) == (libc::SYS_openat, 2) => Ok(open_flags(value as c_int)),
        _ if (ctx.call.number, index) == (libc::SYS_writev, 1) => buffers(memory, value, len),
        Kind::Fd if value as c_int == libc::AT_FDCWD => Ok("AT_FDCWD".to_owned()),
        Kind::Int | Kind::Fd => Ok((value as c_int).to_string()),
        Kind::Long => Ok((value as i64).to_string()),
        Kind::Size => Ok(value.to_string()),
        Kind::Hex | Kind::Octal if value == 0 => Ok("0".to_owned()),
        Kind::Octal => Ok(format!("0{:o}", value as u32)),
        Kind::Hex | Kind::Ptr | Kind::Out => Ok(pointer()),
        Kind::Signal => Ok(Signal(value as c_int).to_string()),
        Kind::Path => string(memory, value),
        Kind::Strings => strings(memory, value),
        Kind::In => bytes(memory, value, len),
        Kind::Address => address(memory, value, len),
        Kind::Time => memory.get::<[i64; 2]>(value).map(|[s, ns]| format!("{{tv_sec={s}, tv_nsec={ns}}}")),
    };
    text.unwrap_or_else(|_| pointer())
}

fn quoted(bytes: &[u8]) -> String {
    let mut bytes = bytes.to_vec();
    sim_runtime::secrets::current().overwrite_beginning(&mut bytes);
    format!("\"{}\"", bytes.escape_ascii())
}

fn bytes(memory: Memory, address: u64, len: usize) -> Result<String> {
    Ok(quoted(&memory.bytes(address, len.min(SHOWN_BYTES))?) + if len > SHOWN_BYTES { "..." } else { "" })
}

fn string(memory: Memory, address: u64) -> Result<String> {
    memory.string(address, libc::PATH_MAX as usize).map(|text| quoted(&text))
}

fn strings(memory: Memory, address: u64) -> Result<String> {
    let pointers = (0..).map(|index| memory.get::<u64>(Ptr::<u64>::new(address).at(index)));
    list(pointers.take_while(|pointer| *pointer != Ok(0)).map(|pointer| string(memory, pointer?)))
}

fn buffers(memory: Memory, address: u64, count: usize) -> Result<String> {
    let vectors = (0..count).map(|index| memory.get::<[u64; 2]>(Ptr::<[u64; 2]>::new(address).at(index)));
    list(vectors.map(|vector| vector.and_then(|[base, len]| bytes(memory, base, len as usize))))
}

fn list(mut items: impl Iterator<Item = Result<String>>) -> Result<String> {
    let shown: Vec<_> = items.by_ref().take(SHOWN_ITEMS).collect::<Result<_>>()?;
    let has_more = shown.len() == SHOWN_ITEMS && items.next().is_some();
    Ok(format!("[{}{}]", shown.join(", "), if has_more { ", ..." } else { "" }))
}

fn address(memory: Memory, address: u64, len: usize) -> Result<String> {
    let field = |offset| address.wrapping_add(offset);
    let port = || memory.get(field(2)).map(u16::from_be_bytes);
    Ok(match u16::from_ne_bytes(memory.get(address)?).into() {
        libc::AF_INET => {
            format!("{{AF_INET, {}:{}}}", Ipv4Addr::from(memory.get::<[u8; 4]>(field(4))?), port()?)
        }
        libc::AF_INET6 => {
            format!("{{AF_INET6, [{}]:{}}}", Ipv6Addr::from(memory.get::<[u8; 16]>(field(8))?), port()?)
        }
        libc::AF_UNIX if memory.get::<u8>(field(2))? != 0 => {
            format!("{{AF_UNIX, {}}}", string(memory, field(2))?)
        }
        _ => bytes(memory, address, len)?,
    })
}

fn open_flags(mut flags: c_int) -> String {
    macro_rules! named {
        ($($flag:ident)*) => { [$((libc::$flag, stringify!($flag))),*] };
    }
    let mut text =
        ["O_RDONLY", "O_WRONLY", "O_RDWR", "O_ACCMODE"][(flags & libc::O_ACCMODE) as usize].to_owned();
    flags &= !libc::O_ACCMODE;
    let names = named!(O_CREAT O_EXCL O_NOCTTY O_TRUNC O_APPEND O_NONBLOCK O_SYNC O_DSYNC O_DIRECT O_TMPFILE O_DIRECTORY
        O_NOFOLLOW O_CLOEXEC O_PATH);
    for (flag, name) in names {
        if flags & flag == flag {
            flags &= !flag;
            text = format!("{text}|{name}");
        }
    }
    if flags == 0 { text } else { format!("{text}|{flags:#x}") }
}
