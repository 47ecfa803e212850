//! Starts node processes: forks of the process that the simulation runs in.
//!
//! ```text
//!   Process::poll ──fork──► first thread ──starts──► main thread: hands its system calls over, runs the program
//!        ▲                       └──number of the listener──┐
//!        └──────────────────────────────────────────────────┘
//! ```
//!
//! What the program captured is there in the new process. The main thread is new, so that it has no thread-locals of the simulation.
//!
//! Invariants: no other simulation runs while the process is forked; a node process ends with the process that started it.
#![allow(unsafe_code, reason = "fork is C's")]

use std::env;
use std::io::{self, ErrorKind, IoSlice, IoSliceMut, Read};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};
use std::sync::atomic::{AtomicI32, Ordering};
use std::sync::{Once, OnceLock};
use std::thread;
use std::time::Duration;

use rustix::cmsg_space;
use rustix::io::retry_on_intr;
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags, recvmsg, sendmsg,
};
use rustix::process::{Pid, WaitOptions, waitpid};
use sim_runner::alone::{self, Starter};
use sim_runner::nested::Outer;
use sim_runner::{isolation, unconfined};

use super::exec::prepare_test;
use super::host_call::HostCall;
use super::memory::Memory;
use super::policy::Policy;
use super::ptrace::{self, Resume};
use super::requirements::check_machine;
use super::seccomp::{Listener, Unsupervised};
use super::tree::{RealGroup, RealTree};
use super::{footprint, fresh, inherited, landlock, layout, limits, node, signal_mask, tsc_switch};
use crate::HOME;

/// The main function of a process. Returns its error, if it has one.
pub(crate) type Main = Box<dyn FnOnce() -> Option<String>>;

/// The name of the thread that calls [`Main`], if this is the process of a test whose body runs in a node.
pub(crate) static MAIN_THREAD: OnceLock<String> = OnceLock::new();

/// Starts a process with `main`.
///
/// # Errors
/// Where the operating system does not allow it, and in a test that runs beside others.
pub(crate) fn start(main: Main, unsupervised: Unsupervised) -> io::Result<RealTree> {
    if !alone::is_alone() {
        return Err(io::Error::new(
            ErrorKind::Unsupported,
            "the test function needs the attribute `#[sim_tokio::test]` or `#[sim_io::test]`, because node processes cannot be \
             started beside other tests",
        ));
    }
    detect_processor();
    layout::warn_if_refused();
    tsc_switch::install_handler();
    limits::raise_own_descriptor_limit();
    let mut main = Some(Moved(main));
    for _ in 0..TRIES {
        if let Some(started) = fork(&mut main, unsupervised)? {
            return Ok(started);
        }
    }
    Err(io::Error::new(ErrorKind::TimedOut, "the new process did not start in time"))
}

/// A process that has not begun after this time never will: a thread that is not a simulation's, such as one of the test, held a
/// lock while the process was forked, as one that reads variables does. Its program has not run, so it is started again.
const PATIENCE: Duration = Duration::from_secs(5);
const TRIES: u32 = 5;

/// The error of a new process that stays registered with `rseq`. It is above all numbers of Linux.
const RSEQ_STAYS: i32 = 4096;

/// `None` if the new process does not begin.
fn fork(main: &mut Option<Moved>, unsupervised: Unsupervised) -> io::Result<Option<RealTree>> {
    let prepared = fresh::prepare()?;
    let lent = main.take().expect("only a new process keeps it");
    let job = move || {
        // Created here, so that no other node process inherits `theirs` and delays its end.
        let (ours, theirs) = UnixStream::pair()?;
        ours.set_read_timeout(Some(PATIENCE))?;
        // SAFETY: other threads hold no locks that the new process needs: those of simulations have stopped, and there are no tests
        // beside.
        match unsafe { libc::fork() } {
            0 => {
                // SAFETY: this is the new fork.
                if unsafe { prepared.reset() }.is_err() {
                    give_up(&theirs, RSEQ_STAYS);
                }
                confine(&theirs);
                run(lent, theirs, unsupervised)
            }
            -1 => Err(io::Error::last_os_error()),
            id => io::Result::Ok((id, ours, lent)),
        }
    };
    // The forking thread opens the gate itself. Other runs would otherwise wait until this thread has a processor again.
    let at_gate = || isolation::exclusively(job).inspect(|(id, ..)| footprint::prefer_for_oom_kill(*id));
    let (id, ours, lent) = isolation::awaiting_other_runs(|| unconfined::call(at_gate))?;
    *main = Some(lent);

    let group = RealGroup::new(id);
    match receive_listener(&ours) {
        Ok(listener) => {
            let listener = Listener::new(listener);
            let policy = Policy::new(unsupervised);
            Ok(Some(RealTree { group, listener, policy }))
        }
        Err(error) => {
            let is_stuck = matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut);
            if is_stuck { Ok(None) } else { Err(error) }
        }
    }
}

/// Waits for the listener of a new process, or for the error that it has instead.
fn receive_listener(mut process: &UnixStream) -> io::Result<OwnedFd> {
    let (mut space, mut error) = ([MaybeUninit::uninit(); cmsg_space!(ScmRights(1))], [0; 4]);
    let mut passed = RecvAncillaryBuffer::new(&mut space);
    retry_on_intr(|| {
        recvmsg(process, &mut [IoSliceMut::new(&mut error)], &mut passed, RecvFlags::CMSG_CLOEXEC)
    })?;
    let listeners = passed.drain().find_map(|message| match message {
        RecvAncillaryMessage::ScmRights(mut descriptors) => descriptors.next(),
        _ => None,
    });
    // The program must not run until the process has closed its copy of the listener and this socket.
    process.read_to_end(&mut Vec::new())?;
    listeners.ok_or_else(|| match i32::from_ne_bytes(error) {
        0 => ErrorKind::UnexpectedEof.into(),
        RSEQ_STAYS => io::Error::other(
            "cannot end glibc's registration with `rseq`; set `GLIBC_TUNABLES=glibc.pthread.rseq=0`",
        ),
        error => io::Error::from_raw_os_error(error),
    })
}

/// Sends the listener of this process, or the number of an error below 0.
fn send_listener(simulation: &UnixStream, listener: i32) -> io::Result<()> {
    let mut space = [MaybeUninit::uninit(); cmsg_space!(ScmRights(1))];
    let mut passed = SendAncillaryBuffer::new(&mut space);
    let error = (-listener).max(0).to_ne_bytes();
    // SAFETY: it is open, and nobody else closes it.
    let listener = (listener >= 0).then(|| unsafe { OwnedFd::from_raw_fd(listener) });
    let listener = listener.as_ref().map(|listener| [listener.as_fd()]);
    if let Some(listener) = &listener {
        passed.push(SendAncillaryMessage::ScmRights(listener));
    }
    sendmsg(simulation, &[IoSlice::new(&error)], &mut passed, SendFlags::empty())?;
    Ok(())
}

// In the module of `start`, so that the linker keeps them.
inventory::submit! { Starter(start_test) }
inventory::submit! {
    Outer {
        is_present: || HostCall::NestedTest.try_send(&[]),
        note_left_out: |name| HostCall::NestedTest.send(name.as_bytes()),
    }
}

/// Starts the process of a test that runs alone. C code there finds no clock but the simulation's, and the same addresses each time.
fn start_test(command: &mut Command) -> io::Result<Child> {
    layout::warn_if_refused();
    // SAFETY: the function makes system calls and allocates nothing.
    unsafe {
        command.pre_exec(|| {
            limits::reset();
            // It stops the process after `execve`.
            signal_mask::unblock(libc::SIGTRAP);
            layout::fix_addresses();
            libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL);
            match libc::ptrace(libc::PTRACE_TRACEME, 0, 0, 0) {
                0 => Ok(()),
                _ => Err(io::Error::last_os_error()),
            }
        });
    }
    // Not checked before, since a test without node processes needs less.
    let explained = |error| check_machine().err().map_or(error, io::Error::other);
    let child = command.spawn().map_err(explained)?;
    let id = child.id() as i32;
    retry_on_intr(|| waitpid(Some(Pid::from_child(&child)), WaitOptions::empty()))?;
    prepare_test(Memory(id), ptrace::registers(id)?.stack_pointer())
        .map_err(|errno| explained(errno.into()))?;
    ptrace::resume(id, Resume::Untraced, 0)?;
    Ok(child)
}

/// std asks the processor for its features once. In a virtual machine that takes 0.2 ms, which each process would spend anew.
fn detect_processor() {
    #[cfg(target_arch = "x86_64")]
    std::hint::black_box(std::is_x86_feature_detected!("avx2"));
}

struct Moved(Main);

// SAFETY: the thread that had it only waits, until it has it back or for ever.
unsafe impl Send for Moved {}

/// Variables that are about the real machine. No `TZ` stands for UTC.
pub(crate) const FOREIGN: [&str; 11] = [
    "TMPDIR",
    super::confinement::FOLDER_VARIABLE,
    "TZ",
    "http_proxy",
    "https_proxy",
    "all_proxy",
    "no_proxy",
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "ALL_PROXY",
    "NO_PROXY",
];

/// With these, errors would carry backtraces, and so a run would depend on the shell.
pub(crate) const OF_BACKTRACES: [&str; 2] = ["RUST_BACKTRACE", "RUST_LIB_BACKTRACE"];

/// In the new process: gives up its access to the real machine, or reports the error and exits.
fn confine(simulation: &UnixStream) {
    // The simulator does the same, but perhaps only after this process has reset its signal actions.
    let _ = rustix::process::setpgid(None, None);
    // SAFETY: the process has just been forked, and `run` never returns.
    if let Err(error) = unsafe { inherited::release(simulation.as_raw_fd()) } {
        give_up(simulation, error.raw_os_error().unwrap_or(libc::EIO));
    }
    // A container may forbid Landlock. The policy holds without it.
    let _ = landlock::restrict();
}

/// In the new process: reports the number of an error, and exits.
fn give_up(simulation: &UnixStream, error: i32) -> ! {
    let _ = send_listener(simulation, -error);
    // SAFETY: it has no demands.
    unsafe { libc::_exit(1) }
}

/// In the new process.
fn run(main: Moved, simulation: UnixStream, unsupervised: Unsupervised) -> ! {
    /// The number of the listener, or of an error below 0.
    static LISTENER: AtomicI32 = AtomicI32::new(0);
    // SAFETY: only integers.
    unsafe { libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL) };
    layout::fix_addresses();
    // SAFETY: no other thread of this process runs.
    unsafe {
        // The same on every machine.
        env::set_var("HOME", HOME);
        FOREIGN.into_iter().for_each(|name| env::remove_var(name));
        if MAIN_THREAD.get().is_some() {
            // As in a task node. Otherwise each panic of each seed would read the debug information.
            OF_BACKTRACES.into_iter().for_each(|name| env::remove_var(name));
        }
    }
    limits::reset();
    // The threads share the lock of the heap, for which the main thread cannot wait once its calls are handed over.
    static SPAWNED: Once = Once::new();
    let name = MAIN_THREAD.get().map_or("main", String::as_str);
    let thread = thread::Builder::new().name(name.to_owned()).spawn(move || {
        // The whole of it, not its field.
        let Moved(main) = { main };
        SPAWNED.wait();
        node::run(main, &LISTENER, unsupervised)
    });
    SPAWNED.call_once(|| {});
    if thread.is_err() {
        LISTENER.store(-libc::EAGAIN, Ordering::Relaxed);
    }
    let listener = loop {
        match LISTENER.load(Ordering::Relaxed) {
            0 => thread::yield_now(),
            listener => break listener,
        }
    };
    // SAFETY: the set is filled before it is used. Signals of the process are for the threads of the program.
    unsafe {
        let mut all = std::mem::zeroed();
        libc::sigfillset(&raw mut all);
        libc::pthread_sigmask(libc::SIG_BLOCK, &raw const all, std::ptr::null_mut());
    }
    // A simulation that ended before `PR_SET_PDEATHSIG` took effect sends no signal.
    if send_listener(&simulation, listener).is_err() {
        // SAFETY: it has no demands.
        unsafe { libc::_exit(1) };
    }
    drop(simulation);
    loop {
        // SAFETY: it has no demands. The process ends with its main thread.
        unsafe { libc::pause() };
    }
}
