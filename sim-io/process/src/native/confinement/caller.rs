//! Asks a thread that waits in a stopped call whose code it runs.
//!
//! ```text
//!   supervisor ──signal with a question──► handler on that thread ──pipe──► supervisor;   Linux then makes the call again
//! ```
//!
//! Nodes, scripts and invariants share the thread of their run, so only its thread-locals and its stack tell them apart. The handler runs
//! where the thread has called libc or the kernel, and so may allocate as any function there.
#![expect(clippy::disallowed_methods, reason = "the threads are real")]

use std::backtrace::Backtrace;
use std::cell::Cell;
use std::ffi::{c_int, c_void};
use std::io::{self, BufRead, BufReader, PipeReader, PipeWriter, Write};
use std::mem::zeroed;
use std::os::fd::AsRawFd;
use std::ptr::null_mut;
use std::sync::OnceLock;
use std::{fs, process};

use serde::{Deserialize, Serialize};
use sim_guard::unwatched;
use sim_guard::watch::is_exempt;
use sim_io::simulation::is_dropping_shared_value;
use sim_runner::{callers, confined, isolation};
use sim_runtime::external::without_watchdog;
use sim_runtime::{Handle, NodeId};

use super::access::Access;
use super::runs;
use crate::native::fiber::is_fiber;
use crate::native::signal_mask;

/// gdb passes it on without a stop, and unlike SIGPROF and SIGURG, it has no other use in a test.
const SIGNAL: c_int = libc::SIGVTALRM;

/// The first look at a stack reads the debug information, which can take many seconds on a busy machine.
const PATIENCE_MS: c_int = 120_000;
const POLL_MS: c_int = 100;

const SHOWN_FRAMES: usize = 4;

/// Forks inherit it, and can answer too.
static ANSWERS: OnceLock<PipeWriter> = OnceLock::new();

thread_local! {
    static IS_OF_TEST: Cell<bool> = const { Cell::new(false) };
}

/// Whose code has made a call.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum Role {
    Simulator,
    /// Also a script, an invariant, and any thread before the first run.
    Test,
    /// Another process, with its name.
    Program(String),
    /// A real thread that a node may have given work, with its name.
    Thread(String),
    /// The destructor of a value of `shared()`, where the test itself may reach everything.
    SharedValue,
    /// The closure of a node, or a task of `sim-io` on it.
    Node {
        node: NodeId,
        seed: u64,
    },
}

impl Role {
    /// The most restricted targets that it may reach.
    pub(super) fn access(&self) -> Access {
        match self {
            Self::Node { .. } => Access::Anyone,
            Self::Thread(_) | Self::SharedValue => Access::AllButNodes,
            Self::Test | Self::Program(_) => Access::Test,
            Self::Simulator => Access::Simulator,
        }
    }

    fn of_real_thread(name: &str) -> Self {
        if isolation::has_begun_run() { Self::Thread(name.to_owned()) } else { Self::Test }
    }

    fn of_this_thread() -> Self {
        if is_exempt() {
            return Self::Simulator;
        }
        match Handle::try_current() {
            Some(world) if is_fiber() || world.owner().node != NodeId::HOST => {
                Self::Node { node: world.owner().node, seed: world.seed() }
            }
            _ if is_dropping_shared_value() && runs::are_confined_alone() => Self::SharedValue,
            _ if IS_OF_TEST.get() || isolation::is_thread_of_run() => Self::Test,
            _ if confined::is_for_runs() && runs::are_confined_alone() => Self::Test,
            _ => Self::of_real_thread(std::thread::current().name().unwrap_or_default()),
        }
    }
}

/// The code that has made a call.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Caller {
    thread: c_int,
    pub(super) role: Role,
    /// See [`Question`].
    pub(super) stack: Option<Stack>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Stack {
    /// The functions of the user with their lines, the innermost first.
    pub(super) frames: Vec<String>,
    pub(super) has_destructor: bool,
}

impl Stack {
    pub(super) fn of_this_thread() -> Self {
        without_watchdog(|| Self::of(&Backtrace::force_capture()))
    }

    pub(super) fn of(backtrace: &Backtrace) -> Self {
        let text = backtrace.to_string();
        let frames = callers::in_backtrace(&text).into_iter().take(SHOWN_FRAMES);
        Self {
            frames: Vec::from_iter(frames.map(|frame| frame.to_string())),
            has_destructor: ["drop_in_place", "drop_glue", "Drop>::drop"]
                .iter()
                .any(|name| text.contains(name)),
        }
    }
}

/// A role takes microseconds, and a stack up to seconds. So a thread adds its stack only if that is wanted, or if its role lacks the access.
#[derive(Copy, Clone)]
pub(super) struct Question {
    pub(super) access: Access,
    pub(super) wants_stack: bool,
}

pub(super) fn note_thread_of_test() {
    IS_OF_TEST.set(true);
}

/// Returns the end of the supervisor.
pub(super) fn install_handler() -> io::Result<Answers> {
    let (reader, writer) = io::pipe()?;
    ANSWERS.set(writer).expect("a process is confined once");

    // SAFETY: zeros are an empty action, and the handler has the type that `SA_SIGINFO` asks for.
    unsafe {
        let mut action: libc::sigaction = zeroed();
        action.sa_sigaction = answer as *const () as usize;
        action.sa_flags = libc::SA_SIGINFO | libc::SA_RESTART;
        libc::sigaction(SIGNAL, &raw const action, null_mut());
    }
    signal_mask::unblock(SIGNAL);
    Ok(Answers(BufReader::new(reader)))
}

/// The fields of `siginfo_t` for `SI_QUEUE`, which the crate `libc` can only read.
#[repr(C)]
struct Queued {
    signal: c_int,
    errno: c_int,
    code: c_int,
    sender: u64,
    /// A fiber's own id is not that of Linux.
    thread: c_int,
    access: u16,
    wants_stack: u16,
    rest: [u64; 12],
}
const _: () = assert!(size_of::<Queued>() == size_of::<libc::siginfo_t>());

extern "C" fn answer(_signal: c_int, info: &Queued, _context: *mut c_void) {
    if info.code != libc::SI_QUEUE {
        return;
    }

    // SAFETY: `errno` is the thread's own.
    let errno = unsafe { *libc::__errno_location() };
    unwatched(|| {
        let role = Role::of_this_thread();
        let is_denied = (role.access() as u16) < info.access;
        let stack = (is_denied || info.wants_stack != 0).then(Stack::of_this_thread);
        let line =
            serde_json::to_string(&Caller { thread: info.thread, role, stack }).expect("it is plain data");
        // Without a supervisor, the call fails in any case.
        let _ = ANSWERS.wait().write_all((line + "\n").as_bytes());
    });
    // SAFETY: as above.
    unsafe { *libc::__errno_location() = errno };
}

pub(super) struct Answers(BufReader<PipeReader>);

/// What became of a question.
pub(super) enum Asked {
    /// The signal has withdrawn the call, and the thread makes it again.
    Answered(Caller),
    /// The thread cannot answer, so this is what Linux knows. The call still waits.
    Silent(Caller),
    Gone,
}

impl Answers {
    pub(super) fn ask(&mut self, thread: c_int, question: Question) -> Asked {
        let Some(status) = Status::of(thread) else { return Asked::Gone };
        if status.has_our_handler
            && send(status.process, thread, question)
            && let Some(caller) = self.await_answer(thread)
        {
            return Asked::Answered(caller);
        }

        let is_ours = status.process == process::id() as c_int;
        let role = if is_ours { Role::of_real_thread(&status.name) } else { Role::Program(status.name) };
        Asked::Silent(Caller { thread, role, stack: None })
    }

    fn await_answer(&mut self, thread: c_int) -> Option<Caller> {
        for _ in 0..PATIENCE_MS / POLL_MS {
            let mut wait =
                libc::pollfd { fd: self.0.get_ref().as_raw_fd(), events: libc::POLLIN, revents: 0 };
            // SAFETY: the structure is the one of this call.
            if self.0.buffer().is_empty() && unsafe { libc::poll(&raw mut wait, 1, POLL_MS) } < 1 {
                Status::of(thread).filter(|status| !status.has_ended)?;
                continue;
            }

            let mut line = String::new();
            self.0.read_line(&mut line).ok()?;
            // Any other is the late answer to an earlier question.
            if let Some(caller) = serde_json::from_str(&line).ok().filter(|it: &Caller| it.thread == thread) {
                return Some(caller);
            }
        }
        None
    }
}

fn send(process: c_int, thread: c_int, question: Question) -> bool {
    let info = Queued {
        signal: SIGNAL,
        errno: 0,
        code: libc::SI_QUEUE,
        sender: 0,
        thread,
        access: question.access as u16,
        wants_stack: question.wants_stack.into(),
        rest: [0; _],
    };
    // SAFETY: the structure is the one of this call.
    unsafe { libc::syscall(libc::SYS_rt_tgsigqueueinfo, process, thread, SIGNAL, &raw const info) == 0 }
}

/// From the file `status` of a thread.
pub(super) struct Status {
    pub(super) process: c_int,
    pub(super) parent: c_int,
    name: String,
    has_ended: bool,
    has_our_handler: bool,
}

impl Status {
    pub(super) fn of(thread: c_int) -> Option<Self> {
        let text = String::from_utf8_lossy_owned(fs::read(format!("/proc/{thread}/status")).ok()?);
        let field = |name| text.lines().find_map(|line| Some(line.strip_prefix(name)?.trim()));
        let has_signal = |name| Some(u64::from_str_radix(field(name)?, 16).ok()? & 1 << (SIGNAL - 1) != 0);

        // A program that has been executed has lost the pipe, whatever handlers it sets.
        let descriptor = ANSWERS.wait().as_raw_fd();
        let pipe_of = |process: &str| fs::read_link(format!("/proc/{process}/fd/{descriptor}")).ok();
        let has_pipe = pipe_of(&thread.to_string()) == pipe_of("self");

        Some(Self {
            process: field("Tgid:")?.parse().ok()?,
            parent: field("PPid:")?.parse().ok()?,
            name: field("Name:")?.to_owned(),
            has_ended: field("State:")?.starts_with(['Z', 'X']),
            has_our_handler: has_pipe && has_signal("SigCgt:")? && !has_signal("SigBlk:")?,
        })
    }
}
