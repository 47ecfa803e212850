//! Calls a function in a fork of this process, which has the statics of this moment to itself.
//!
//! ```text
//!   fork ──pipe: what it prints, its code coverage, its result──► parent
//!        ──shared page: its steps so far, which outlast a crash──►
//! ```
//!
//! Invariant: the fork has ended when its call returns, and ends with the calling thread.
//! Not here: node processes, whose system calls the simulation answers (`start`).
#![allow(unsafe_code, reason = "it forks, and shares a page")]

use std::cell::Cell;
use std::ffi::c_int;
use std::io::{self, PipeReader, PipeWriter, Read, Write};
use std::os::fd::AsRawFd;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::ptr::null_mut;
use std::sync::{Once, OnceLock};
use std::time::Duration;

use sim_runner::isolation::{awaiting_other_runs, exclusively};
use sim_runner::printed::{Printer, StandardStream};

use super::seccomp::{self, Arguments};
use super::{coverage, fresh};

/// The watchdog counts such waits, and not seconds, so a process that was stopped is not hung.
const WAIT: Duration = Duration::from_millis(250);

/// The first byte of a message. Eight more give the length of the rest.
const OUTPUT: u8 = 0;
const ERROR: u8 = 1;
const COUNTERS: u8 = 2;
const RESULT: u8 = 3;

/// What a fork is for.
#[derive(Copy, Clone)]
pub(crate) enum Purpose {
    /// One run on the calling thread. It hangs if it makes no step for this long.
    Run { hung_after: Duration },
    /// Runs on threads of their own, which have their watchdogs. No other run of this process may be under way.
    Report,
}

pub(crate) enum Ending {
    Returned(Vec<u8>),
    Signal(c_int),
    Status(c_int),
    Hung,
}

/// How far the threads of a node have come.
#[derive(Clone, Default)]
pub(crate) struct Progress {
    pub(crate) steps: Cell<u64>,
    /// Those at the end of the latest poll of a task.
    pub(crate) steps_until_rest: Cell<u64>,
    pub(crate) has_switches: Cell<bool>,
    pub(crate) has_skipped_time: Cell<bool>,
    pub(crate) ends_busy: Cell<bool>,
    /// Those of the delay of a thread. The duration is 0 without one.
    pub(crate) step_of_delay: Cell<u64>,
    pub(crate) late_thread: Cell<usize>,
    pub(crate) delay_ns: Cell<u64>,
    /// The number of the free whose memory a thread has used, or 0.
    pub(crate) free: Cell<u64>,
}

/// The way from a fork to its parent.
struct Link {
    pipe: PipeWriter,
    /// The address of the shared page.
    progress: usize,
}

static LINK: OnceLock<Link> = OnceLock::new();

/// `None` unless this process is such a fork.
pub(crate) fn progress() -> Option<&'static Progress> {
    // SAFETY: a fork never unmaps its page, and only one thread at a time runs a node there.
    LINK.get().map(|link| unsafe { &*(link.progress as *const Progress) })
}

/// Has the printer of the parent's run print `bytes`. False unless this process is such a fork.
pub(crate) fn print(stream: StandardStream, bytes: &[u8]) -> bool {
    send(if stream == StandardStream::Output { OUTPUT } else { ERROR }, bytes)
}

/// In such a fork: from now on, it can only work on its memory, and return.
pub(super) fn seal() -> io::Result<()> {
    let pipe = LINK.get().expect("this is a fork").pipe.as_raw_fd();
    let only_pipe = pipe..=pipe;
    let to_parent = (libc::SYS_write, Arguments::Only(0, Box::leak(Box::new([only_pipe]))));
    let harmless = [
        libc::SYS_brk,
        libc::SYS_mmap,
        libc::SYS_mprotect,
        libc::SYS_munmap,
        libc::SYS_futex,
        libc::SYS_getpid,
        libc::SYS_process_vm_readv,
        libc::SYS_exit_group,
    ];
    seccomp::allow_only(&[&harmless.map(|number| (number, Arguments::Any))[..], &[to_parent]].concat())
}

fn send(kind: u8, bytes: &[u8]) -> bool {
    let Some(link) = LINK.get() else { return false };
    let message = [&[kind][..], &bytes.len().to_le_bytes(), bytes].concat();
    // Without its parent, it is about to be killed.
    _ = (&link.pipe).write_all(&message);
    true
}

/// `work` may use nothing on the stack of another thread, since a fork frees those stacks.
pub(crate) fn call(purpose: Purpose, work: &mut dyn FnMut() -> Vec<u8>) -> io::Result<(Ending, Progress)> {
    static PREPARED: Once = Once::new();
    PREPARED.call_once(|| {
        fresh::prepare_for_task_node();
        // The symbols of the executable have left megabytes of free memory, whose page tables each fork would copy.
        // SAFETY: it only returns unused pages.
        unsafe { libc::malloc_trim(0) };
    });
    let page = SharedPage::new()?;

    let mut serve = |pipe| -> ! {
        LINK.get_or_init(|| Link { pipe, progress: page.0 as usize });
        // SAFETY: this is a new fork, and `work` needs no other stack.
        unsafe {
            libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL);
            fresh::reset_for_task_node();
        }
        coverage::clear_counts();
        let result = catch_unwind(AssertUnwindSafe(&mut *work));
        coverage::counts().inspect(|counts| _ = send(COUNTERS, counts));
        let status = result.map_or(1, |bytes| c_int::from(!send(RESULT, &bytes)));
        // SAFETY: exit handlers and buffers belong to the parent.
        unsafe { libc::_exit(status) }
    };

    // The pipe is made within the gate, so that no other fork inherits the end whose closing shows that this one has died.
    let (id, reader, writer) = exclusively(|| {
        let (reader, writer) = io::pipe()?;
        // SAFETY: no other run holds a lock, and glibc takes care of its own.
        match unsafe { libc::fork() } {
            ..0 => Err(io::Error::last_os_error()),
            // Another worker may be waiting at the gate. That is still noted in the fork, where it would never go on.
            0 if matches!(purpose, Purpose::Run { .. }) => serve(writer),
            0 => Ok((0, reader, Some(writer))),
            id => Ok((id, reader, None)),
        }
    })?;
    if let Some(writer) = writer {
        serve(writer);
    }

    let fork = Fork { id, reader, page: &page, purpose };
    let ending = awaiting_other_runs(|| fork.wait());
    Ok((ending, page.read()))
}

struct SharedPage(*mut Progress);

impl SharedPage {
    fn new() -> io::Result<Self> {
        let (rights, flags) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_SHARED | libc::MAP_ANONYMOUS);
        // SAFETY: a new mapping, whose zeros are a valid value.
        match unsafe { libc::mmap(null_mut(), size_of::<Progress>(), rights, flags, -1, 0) } {
            libc::MAP_FAILED => Err(io::Error::last_os_error()),
            address => Ok(Self(address.cast())),
        }
    }

    fn read(&self) -> Progress {
        // SAFETY: it is mapped. While the fork runs, only a change of the value matters.
        unsafe { self.0.read_volatile() }
    }
}

impl Drop for SharedPage {
    fn drop(&mut self) {
        // SAFETY: nothing in this process refers to it any more.
        unsafe { libc::munmap(self.0.cast(), size_of::<Progress>()) };
    }
}

/// The parent's view of a fork.
struct Fork<'a> {
    id: c_int,
    reader: PipeReader,
    page: &'a SharedPage,
    purpose: Purpose,
}

impl Fork<'_> {
    fn wait(mut self) -> Ending {
        let printer = Printer::of_run();
        let mut result = None;
        let mut is_hung = false;
        while result.is_none() {
            is_hung = !self.await_message();
            if is_hung {
                // SAFETY: it is our child, and not reaped yet.
                unsafe { libc::kill(self.id, libc::SIGKILL) };
                break;
            }
            match self.read_message() {
                Ok((OUTPUT, bytes)) => printer.print(StandardStream::Output, &bytes),
                Ok((ERROR, bytes)) => printer.print(StandardStream::Error, &bytes),
                Ok((COUNTERS, bytes)) => coverage::add_counts(&bytes),
                Ok((_, bytes)) => result = Some(bytes),
                Err(_) => break,
            }
        }

        let mut status = 0;
        // SAFETY: it writes the integer.
        while unsafe { libc::waitpid(self.id, &raw mut status, 0) } < 0
            && io::Error::last_os_error().kind() == io::ErrorKind::Interrupted
        {}
        match result {
            Some(bytes) => Ending::Returned(bytes),
            None if is_hung => Ending::Hung,
            None if libc::WIFSIGNALED(status) => Ending::Signal(libc::WTERMSIG(status)),
            None => Ending::Status(libc::WEXITSTATUS(status)),
        }
    }

    /// False if the fork hangs.
    fn await_message(&self) -> bool {
        let (mut steps, mut unchanged) = (0, Duration::ZERO);
        loop {
            let mut request = libc::pollfd { fd: self.reader.as_raw_fd(), events: libc::POLLIN, revents: 0 };
            // SAFETY: the request is valid.
            if unsafe { libc::poll(&raw mut request, 1, WAIT.as_millis() as c_int) } > 0 {
                return true;
            }

            let before = std::mem::replace(&mut steps, self.page.read().steps.get());
            unchanged = if steps == before { unchanged + WAIT } else { Duration::ZERO };
            if let Purpose::Run { hung_after } = self.purpose
                && unchanged >= hung_after
                && !self.is_debugged()
            {
                return false;
            }
        }
    }

    fn is_debugged(&self) -> bool {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.id)).unwrap_or_default();
        status.lines().any(|line| line.strip_prefix("TracerPid:").is_some_and(|id| id.trim() != "0"))
    }

    fn read_message(&mut self) -> io::Result<(u8, Vec<u8>)> {
        let mut head = [0; 9];
        self.reader.read_exact(&mut head)?;
        let [kind, len @ ..] = head;

        let mut bytes = vec![0; usize::from_le_bytes(len)];
        self.reader.read_exact(&mut bytes)?;
        Ok((kind, bytes))
    }
}
