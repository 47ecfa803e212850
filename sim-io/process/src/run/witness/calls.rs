//! Notes the system calls that other threads can notice or that wait, with their lines of code.

use std::ffi::c_int;
use std::future::poll_fn;
use std::ops::Range;
use std::pin::pin;

use sim_io::story::output::{Severity, severity};
use sim_runtime::Handle;
use sim_world::thread_log::{Resource, StepKind, ThreadLog};

use super::{end_absence, is_displaced, note, resume};
use crate::abi::{Errno, Fd, Result};
use crate::inspect::Location;
use crate::native::seccomp::Answer;
use crate::run::call_trace::{argument, error};
use crate::syscalls::Context;
use crate::syscalls::table::{Kind, Row};

/// The beginnings of the names of calls.
const CHANGING: [&str; 7] = ["close", "unlink", "rename", "mkdir", "rmdir", "link", "symlink"];
const TELLING: [&str; 16] = [
    "open",
    "read",
    "pread",
    "write",
    "pwrite",
    "send",
    "recv",
    "connect",
    "accept",
    "shutdown",
    "flock",
    "ftruncate",
    "kill",
    "statx",
    "getdents",
    "inotify",
];
const TIMED: [&str; 7] = ["nanosleep", "clock_nanosleep", "poll", "ppoll", "select", "pselect", "epoll"];

/// The end of the text of a call on a removed file.
const DELETED: &str = " (deleted)>)`";

/// Runs the `handler` of a call.
pub(in crate::run) async fn call(
    ctx: &Context,
    row: Option<&Row>,
    handler: impl Future<Output = Result<Answer>>,
) -> Result<Answer> {
    let log = ThreadLog::of(&Handle::current());
    log.census.borrow_mut().calls += u64::from(ctx.machine.thread_count() > 1);
    let Some((focus, row)) = log.focus.get().zip(row) else { return handler.await };
    if ctx.thread.absence.borrow().as_ref().is_some_and(|it| is_for_lock(ctx, &it.interpreter)) {
        let is_wait = ctx.call.arguments[1] as c_int & libc::FUTEX_CMD_MASK != libc::FUTEX_WAKE;
        let (is_displaced, result) = (is_displaced(&ctx.thread, is_wait), handler.await);
        if is_displaced {
            resume(&ctx.thread);
        }
        return result;
    }
    if !row.is_local {
        end_absence(&ctx.thread);
    }
    log.calls_left.update(|left| left.saturating_sub(1));
    let is_kept = || {
        let number = log.census.borrow().calls;
        log.calls_left.get() > 0
            || focus.first_call.is_some_and(|first| number >= first)
            || focus.chosen_calls.contains(&number)
    };
    // A descriptor has no name after its `close`.
    let (call, mut handler, mut has_waited) = (Call::of(ctx, row), pin!(handler), false);
    if is_kept() && call.name == "exit" {
        note(&ctx.thread, StepKind::Call, "ends".to_owned(), Vec::new());
    }
    let result = poll_fn(|cx| {
        let poll = handler.as_mut().poll(cx);
        if poll.is_pending() && !std::mem::replace(&mut has_waited, true) && is_kept() && call.can_block(ctx)
        {
            note_unless_routine(ctx, StepKind::Call, format!("waits in {}", call.text), true);
        }
        poll
    })
    .await;
    match call.ending(ctx, result, has_waited) {
        Some((kind, text)) if is_kept() => note_unless_routine(ctx, kind, text, call.name == "futex"),
        Some((kind @ (StepKind::Changed(_) | StepKind::Failed(_)), text)) if focus.first_call.is_some() => {
            note(&ctx.thread, kind, text, Vec::new())
        }
        // What follows a failed test is not its cause. Other errors so long before the end are often expected ones.
        Some((StepKind::Alarm, text)) if call.is_verdict && focus.first_call.is_some() => {
            note(&ctx.thread, StepKind::Alarm, text, Vec::new())
        }
        _ => {}
    }
    result
}

fn is_for_lock(ctx: &Context, interpreter: &Option<Range<u64>>) -> bool {
    ctx.call.number == libc::SYS_futex
        && interpreter.as_ref().is_some_and(|it| it.contains(&ctx.call.arguments[0]))
}

/// The waits of a runtime's own threads are routine.
fn note_unless_routine(ctx: &Context, kind: StepKind, text: String, is_about_waiting: bool) {
    let location = Location::of(&ctx.thread, false);
    let is_own = match kind {
        StepKind::Timeout => location.has_own_timers(),
        _ => !is_about_waiting || location.own_callers().next().is_some(),
    };
    if is_own && !is_for_lock(ctx, &location.interpreter) {
        note(&ctx.thread, kind, text, location.own_frames());
    }
}

struct Call {
    name: &'static str,
    /// With the arguments that mean something to a reader.
    text: String,
    resources: Vec<Resource>,
    is_alarm: bool,
    /// It prints that a test has failed.
    is_verdict: bool,
}

impl Call {
    fn of(ctx: &Context, row: &Row) -> Self {
        let (name, mut arguments, mut resources) = (row.number.name(), Vec::new(), Vec::new());
        for (index, kind) in row.arguments.iter().enumerate() {
            let (number, text) = (ctx.call.arguments[index] as c_int, || argument(ctx, index, *kind));
            match kind {
                Kind::Fd if number >= 0 => {
                    resources.push(Resource::Descriptor(ctx.process.id.0, number));
                    let file =
                        ctx.process.descriptors.get(Fd(number)).ok().filter(|_| number > libc::STDERR_FILENO);
                    arguments.push(file.map_or_else(text, |it| {
                        format!("{number}<{}>", shortened(&it.object.name().to_string_lossy()))
                    }));
                }
                Kind::Path => {
                    resources.retain(|it| matches!(it, Resource::Path(_)));
                    resources.push(Resource::Path(text()));
                    resources.extend(name.starts_with("unlink").then(|| removed(text().trim_matches('"'))));
                    arguments.push(shortened(&text()));
                }
                Kind::In | Kind::Address | Kind::Signal => arguments.push(text()),
                _ => {}
            }
        }
        let printed = match &arguments[..] {
            [stream, text] if name == "write" && ["1", "2"].contains(&stream.as_str()) => {
                Some(text.trim_start_matches('"'))
            }
            _ => None,
        };
        let (is_alarm, is_verdict) = (printed.is_some_and(is_alarming), printed.is_some_and(is_verdict));
        let text = if arguments.is_empty() {
            format!("`{name}`")
        } else {
            format!("`{name}({})`", arguments.join(", "))
        };
        Self { name, text, resources, is_alarm, is_verdict }
    }

    fn is_one_of(&self, beginnings: &[&str]) -> bool {
        beginnings.iter().any(|beginning| self.name.starts_with(beginning))
    }

    /// Other calls only take time, and some of those need the thread where it is.
    fn can_block(&self, ctx: &Context) -> bool {
        self.name == "futex" || self.is_one_of(&TIMED) || ctx.thread.blocked_since_ns.get().is_some()
    }

    /// `None` if the end of the call tells nothing.
    fn ending(&self, ctx: &Context, result: Result<Answer>, has_waited: bool) -> Option<(StepKind, String)> {
        let Self { name, text, resources, .. } = self;
        let result = match result {
            Ok(Answer::Error(number)) | Err(Errno(number)) => Err(number),
            Ok(Answer::Value(value)) => Ok(value),
            Ok(_) => Ok(0),
        };
        let creates = *name == "openat" && ctx.call.arguments[2] as c_int & libc::O_CREAT != 0;
        let is_locking = ctx.call.arguments[1] as c_int & libc::LOCK_UN == 0;
        // Event loops wake themselves through these.
        let is_telling = self.is_one_of(&TELLING) && !text.contains("[eventfd]");
        let is_timeout = result == Err(libc::ETIMEDOUT) || result == Ok(0) && self.is_one_of(&TIMED);
        let failure = |number| format!("fails in {text} with {}", error(number).trim_start_matches("-1 "));
        Some(match (*name, result) {
            ("write" | "getdents64", Ok(0)) => return None,
            ("clone" | "clone3", Ok(id @ 1..)) => {
                (StepKind::Started(id as u32), format!("starts thread {id}"))
            }
            ("exit_group", _) => {
                (StepKind::Call, format!("exits with status {}", ctx.call.arguments[0] as u8))
            }
            _ if has_waited && is_timeout => {
                (StepKind::Timeout, "reaches the end of a sleep or timeout".to_owned())
            }
            ("flock", Ok(_)) if is_locking && text.ends_with(DELETED) => (
                StepKind::Failed(vec![removed(text.trim_end_matches(DELETED))]),
                format!("locks a removed file in {text}"),
            ),
            ("futex", Ok(0)) if has_waited => (StepKind::Call, "is woken".to_owned()),
            ("futex", Ok(1..)) => (StepKind::Call, "wakes another thread".to_owned()),
            (_, Err(number @ (libc::EBADF | libc::ENOENT | libc::EEXIST))) => {
                let named = resources.iter().filter(|it| !matches!(it, Resource::Removed(_)));
                (StepKind::Failed(named.cloned().collect()), failure(number))
            }
            (_, Err(number)) if is_telling && number != libc::EAGAIN => (StepKind::Call, failure(number)),
            (_, Ok(_)) if self.is_alarm => (StepKind::Alarm, format!("calls {text}")),
            (_, Ok(_)) if creates || self.is_one_of(&CHANGING) => {
                (StepKind::Changed(resources.clone()), format!("calls {text}"))
            }
            (_, Ok(value)) if is_telling => (StepKind::Call, format!("calls {text} = {value}")),
            _ => return None,
        })
    }
}

fn removed(path: &str) -> Resource {
    Resource::Removed(path.rsplit('/').next().unwrap_or(path).to_owned())
}

/// A long path, which may be quoted, without all but its last folder.
fn shortened(path: &str) -> String {
    const LONGEST: usize = 40;
    match path.find('/').zip(path.rmatch_indices('/').nth(1)) {
        Some((first, (last, _))) if path.len() > LONGEST && first < last => {
            format!("{}…{}", &path[..=first], &path[last..])
        }
        _ => path.to_owned(),
    }
}

/// Of the beginning of what a program prints.
fn is_alarming(text: &str) -> bool {
    let is_name_of_test = ["#", "ok ", "test ", "=== ", "--- PASS"].iter().any(|it| text.starts_with(it));
    is_verdict(text) || text.starts_with("Traceback") || !is_name_of_test && severity(text) >= Severity::Error
}

fn is_verdict(text: &str) -> bool {
    text.starts_with("not ok") && !text.contains("# TODO") || text.starts_with("--- FAIL")
}
