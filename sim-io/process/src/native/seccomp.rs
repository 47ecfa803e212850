//! System calls of another process, one at a time.
//!
//! ```text
//!   node process ──system call──► kernel ──Listener::next──► simulation
//!        ▲  sleeps meanwhile                                     │
//!        └──────────────── Listener::reply ◄────────────────────┘
//! ```
//!
//! The kernel's filter for system calls (seccomp) can ask another process what a call returns. Calls that only concern memory
//! and signal masks of the process itself are not asked about.
//!
//! Invariant: a call is answered once.
//! Not here: what the answers are (`kernel`), and which calls the real kernel may run (`policy`).
#![allow(unsafe_code, reason = "these are the kernel's own interfaces")]

use std::ffi::{c_int, c_long, c_uint, c_ulong};
use std::io::{self, ErrorKind};
use std::mem::{offset_of, zeroed};
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::ptr::{self, null};
use std::time::Duration;

use libc::{seccomp_data, seccomp_notif, seccomp_notif_resp, sock_filter, sock_fprog};

use super::policy::{Arguments, Reply, UNSUPERVISED};

#[cfg(target_arch = "x86_64")]
const ARCHITECTURE: u32 = 0xc000_003e;
#[cfg(target_arch = "aarch64")]
const ARCHITECTURE: u32 = 0xc000_00b7;

/// The program that the kernel runs at each system call.
fn filter() -> Vec<sock_filter> {
    let instruction = |code: c_uint, jt, jf, k| sock_filter { code: code as u16, jt, jf, k };
    let load = |offset: usize| instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0, offset as u32);
    let finish = |action| instruction(libc::BPF_RET | libc::BPF_K, 0, 0, action);
    // Skips `otherwise` instructions if the loaded word is not `value`.
    let unless =
        |value, otherwise| instruction(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, 0, otherwise, value);
    // The lower half of an argument: both architectures have it first.
    let argument = |index: usize| load(offset_of!(seccomp_data, args) + 8 * index);

    let mut program = vec![
        load(offset_of!(seccomp_data, arch)),
        unless(ARCHITECTURE, 1),
        instruction(libc::BPF_JMP | libc::BPF_JA, 0, 0, 1),
        finish(libc::SECCOMP_RET_KILL_PROCESS),
        load(offset_of!(seccomp_data, nr)),
    ];
    let (allow, ask) = (finish(libc::SECCOMP_RET_ALLOW), finish(libc::SECCOMP_RET_USER_NOTIF));
    for (number, arguments) in UNSUPERVISED {
        let rule = match arguments {
            Arguments::Any => vec![allow],
            Arguments::Only(index, ranges) => {
                let tests = ranges.iter().flat_map(|range| {
                    [
                        instruction(libc::BPF_JMP | libc::BPF_JGE | libc::BPF_K, 0, 2, *range.start() as u32),
                        instruction(libc::BPF_JMP | libc::BPF_JGT | libc::BPF_K, 1, 0, *range.end() as u32),
                        allow,
                    ]
                });
                [argument(*index)].into_iter().chain(tests).chain([ask]).collect()
            }
        };
        program.push(unless(*number as u32, u8::try_from(rule.len()).expect("a rule is short")));
        program.extend(rule);
    }
    program.push(ask);
    program
}

/// Has another process answer the system calls of this thread and of all that it starts. Returns the descriptor through which
/// that process does: see [`Listener::new`].
///
/// # Errors
/// Those of the kernel: EINVAL and ENOSYS before Linux 5.19.
pub(crate) fn hand_over_system_calls() -> io::Result<RawFd> {
    let mut program = filter();
    let program = sock_fprog { len: program.len() as u16, filter: program.as_mut_ptr() };
    let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
    // SAFETY: the arguments are those that the calls are documented with, and the program lives until they return.
    let listener = unsafe {
        if libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 {
            return Err(io::Error::last_os_error());
        }
        libc::syscall(libc::SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, flags, &raw const program)
    };
    if listener < 0 { Err(io::Error::last_os_error()) } else { Ok(listener as RawFd) }
}

/// A system call that waits for its answer.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct SystemCall {
    id: u64,
    /// The thread, by the kernel's number.
    pub(crate) thread: c_int,
    /// Which call.
    pub(crate) number: c_long,
    pub(crate) arguments: [u64; 6],
}

/// What a system call returns.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Answer {
    /// This value.
    Value(i64),
    /// An error, by its number.
    Error(c_int),
    /// What the operating system makes of it, if the policy approves.
    Native,
    /// The same, once the process has our `descriptor` as `number`.
    NativeWith {
        /// It must be open until the answer is given.
        descriptor: RawFd,
        /// In place of what the process has there.
        number: RawFd,
    },
}

/// What came within some time.
pub(crate) enum Next {
    Call(SystemCall),
    Nothing,
    /// The process has ended.
    Ended,
}

/// The side that answers.
#[derive(Debug)]
pub(crate) struct Listener(OwnedFd);

/// Wakes the other side on the same processor: 2 µs for a call instead of 25 µs. Linux 6.6 has it.
const SYNC_WAKE_UP: c_ulong = 1;
const SET_FLAGS: c_ulong = 0x4008_2104;

impl Listener {
    /// Of a descriptor that [`hand_over_system_calls`] has made in another process.
    pub(crate) fn new(descriptor: OwnedFd) -> Self {
        // SAFETY: the argument is an integer. An older kernel refuses, and is slower.
        unsafe { libc::ioctl(descriptor.as_raw_fd(), SET_FLAGS, SYNC_WAKE_UP) };
        Self(descriptor)
    }

    /// Waits for the next system call; `None` when the process has ended.
    pub(crate) fn next(&self) -> Option<SystemCall> {
        loop {
            // SAFETY: zeros are valid, and what the kernel asks for.
            let mut notification: seccomp_notif = unsafe { zeroed() };
            // SAFETY: the descriptor is a listener, and the structure is the one of this request.
            let result = unsafe {
                libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_RECV as _, &raw mut notification)
            };
            if result == 0 {
                return Some(SystemCall {
                    id: notification.id,
                    thread: notification.pid as c_int,
                    number: c_long::from(notification.data.nr),
                    arguments: notification.data.args,
                });
            }
            match io::Error::last_os_error().kind() {
                ErrorKind::Interrupted => {}
                // The thread was stopped meanwhile (`ptrace`), and calls again; or the process has ended.
                ErrorKind::NotFound if self.is_ready(None) != Some(false) => {}
                _ => return None,
            }
        }
    }

    /// The same, for no longer than `patience`.
    pub(crate) fn next_within(&self, patience: Duration) -> Next {
        match self.is_ready(Some(patience)) {
            Some(true) => self.next().map_or(Next::Ended, Next::Call),
            Some(false) => Next::Ended,
            None => Next::Nothing,
        }
    }

    /// Waits for a system call, or for the end of the process: then it is false. `None` if nothing happens.
    fn is_ready(&self, patience: Option<Duration>) -> Option<bool> {
        let mut wait = libc::pollfd { fd: self.0.as_raw_fd(), events: libc::POLLIN, revents: 0 };
        let patience = patience.map(|patience| libc::timespec {
            tv_sec: patience.as_secs() as libc::time_t,
            tv_nsec: patience.subsec_nanos().into(),
        });
        let patience = patience.as_ref().map_or(null(), ptr::from_ref);
        // SAFETY: the structures are the ones of this call.
        let count = unsafe { libc::ppoll(&raw mut wait, 1, patience, null()) };
        (count == 1).then_some(wait.revents & libc::POLLIN != 0)
    }

    /// Gives the process that waits in `call` our `descriptor`, as `number`.
    fn give(&self, call: &SystemCall, descriptor: RawFd, number: RawFd) -> io::Result<()> {
        let request = libc::seccomp_notif_addfd {
            id: call.id,
            flags: libc::SECCOMP_ADDFD_FLAG_SETFD as u32,
            srcfd: descriptor as u32,
            newfd: number as u32,
            newfd_flags: libc::O_CLOEXEC as u32,
        };
        // SAFETY: the descriptor is a listener, and the structure is the one of this request.
        let given = unsafe {
            libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_ADDFD as _, &raw const request)
        };
        if given < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
    }

    /// Has a call return. A process that was killed meanwhile needs no answer.
    pub(crate) fn reply(&self, reply: Reply) {
        let call = reply.call();
        // SAFETY: zeros are valid.
        let mut response: seccomp_notif_resp = unsafe { zeroed() };
        response.id = call.id;
        match reply.answer() {
            Answer::Value(value) => response.val = value,
            Answer::Error(number) => response.error = -number,
            Answer::Native => response.flags = libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32,
            Answer::NativeWith { descriptor, number } => match self.give(call, descriptor, number) {
                Ok(()) => response.flags = libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32,
                Err(error) => response.error = -error.raw_os_error().unwrap_or(libc::EBADF),
            },
        }
        // SAFETY: the descriptor is a listener, and the structure is the one of this request.
        unsafe { libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_SEND as _, &raw const response) };
    }
}
