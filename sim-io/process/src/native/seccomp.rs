//! System calls of another process, one at a time.
//!
//! ```text
//!   node process ──system call──► kernel ──Listener::next──► simulation
//!        ▲  sleeps meanwhile                                     │
//!        └──────────────── Listener::reply ◄────────────────────┘
//! ```
//!
//! The kernel's filter for system calls (seccomp) can ask another process what a call returns. Calls that only concern the memory
//! of the process itself are not asked about.
//!
//! Invariant: a call is answered once.
//! Not here: what the answers are (`syscalls`), and which calls the real kernel may run (`policy`).
#![allow(unsafe_code, reason = "these are the kernel's own interfaces")]

use std::ffi::{c_int, c_long, c_ulong};
use std::io::{self, ErrorKind};
use std::mem::zeroed;
use std::ops::RangeInclusive;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, FromRawFd, OwnedFd, RawFd};

use libc::{seccomp_notif, seccomp_notif_resp, sock_filter, sock_fprog};

use super::bpf::{self, ALLOW, ASK, jump};
use super::policy::Reply;
use crate::abi::{Fd, Pid, Tid};

/// The arguments with which a call passes the filter.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Arguments {
    Any,
    /// The `int` argument with this index is in one of the ranges.
    Only(usize, &'static [RangeInclusive<c_int>]),
}

impl Arguments {
    pub(super) fn matches(self, arguments: &[u64; 6]) -> bool {
        match self {
            Self::Any => true,
            Self::Only(index, ranges) => {
                ranges.iter().any(|range| range.contains(&(arguments[index] as c_int)))
            }
        }
    }
}

/// The calls that a node makes without the simulation.
pub(crate) type Unsupervised = &'static [(c_long, Arguments)];

/// The program that the kernel runs at each system call. `otherwise` decides those that do not pass.
fn filter(passing: &[(c_long, Arguments)], otherwise: sock_filter) -> Vec<sock_filter> {
    let mut program = vec![
        bpf::LOAD_ARCHITECTURE,
        jump(libc::BPF_JEQ, bpf::ARCHITECTURE, 1, 0),
        bpf::KILL,
        bpf::LOAD_NUMBER,
    ];
    for (number, arguments) in passing {
        let rule = match arguments {
            Arguments::Any => vec![ALLOW],
            Arguments::Only(index, ranges) => {
                let tests = ranges.iter().flat_map(|range| {
                    [
                        jump(libc::BPF_JGE, *range.start() as u32, 0, 2),
                        jump(libc::BPF_JGT, *range.end() as u32, 1, 0),
                        ALLOW,
                    ]
                });
                [bpf::load_lower_half(*index)].into_iter().chain(tests).chain([otherwise]).collect()
            }
        };
        program.extend(bpf::for_call(*number as u32, rule));
    }
    program.push(otherwise);
    program
}

/// Has another process answer the system calls of this thread and of all that it starts. Returns the descriptor through which
/// that process does: see [`Listener::new`].
///
/// # Errors
/// Those of the kernel: EINVAL and ENOSYS before Linux 5.19.
pub(crate) fn hand_over_system_calls(unsupervised: Unsupervised) -> io::Result<RawFd> {
    install(&mut filter(unsupervised, ASK), OF_NODE)
}

/// Fails as [`hand_over_system_calls`] does, but lets every call pass. Allocates nothing.
pub(super) fn try_listener() -> io::Result<RawFd> {
    install(&mut [ALLOW], OF_NODE)
}

/// Installs the filter of a confined test. A signal withdraws a call that waits for its answer.
pub(super) fn stop_calls(program: &mut [sock_filter]) -> io::Result<OwnedFd> {
    // Some kernels would otherwise slow the whole test down, to protect it from speculative execution.
    let listener =
        install(program, libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW)?;
    // SAFETY: the descriptor is new.
    Ok(unsafe { OwnedFd::from_raw_fd(listener) })
}

/// Fails all further calls of this thread, except the `passing` ones.
pub(super) fn allow_only(passing: &[(c_long, Arguments)]) -> io::Result<()> {
    install(&mut filter(passing, bpf::fail(libc::EPERM)), 0).map(drop)
}

const OF_NODE: c_ulong =
    libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;

fn install(program: &mut [sock_filter], flags: c_ulong) -> io::Result<RawFd> {
    let program = sock_fprog { len: program.len() as u16, filter: program.as_mut_ptr() };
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

impl SystemCall {
    pub(crate) fn name(&self) -> String {
        let known = ::syscalls::Sysno::new(self.number as usize);
        known.map_or_else(|| format!("number {}", self.number), |number| number.name().to_owned())
    }

    /// A call that the thread has not made yet.
    pub(crate) fn planned(thread: c_int, number: c_long, arguments: [u64; 6]) -> Self {
        Self { id: 0, thread, number, arguments }
    }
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
    /// The thread makes the call again, after its signal handlers.
    Restart,
    /// The call has replaced the registers, as `execve` does.
    NoReturn,
}

impl Answer {
    /// Whether the listener cannot give it.
    pub(super) fn needs_stop(self) -> bool {
        /// A lent descriptor stays open until the next one replaces it, and counts against the real limit.
        const MAX_LENT: RawFd = 64;
        matches!(self, Self::Restart | Self::NoReturn | Self::NativeWith { number: MAX_LENT.., .. })
    }
}

macro_rules! answer_from {
    ($($type:ty: $pattern:pat => $value:expr),*) => {$(
        impl From<$type> for Answer {
            fn from($pattern: $type) -> Self {
                Self::Value($value)
            }
        }
    )*};
}

answer_from!((): () => 0, i32: n => n.into(), u32: n => n.into(), i64: n => n, u64: n => n as i64, usize: n => n as i64);
answer_from!(Fd: Fd(n) => n.into(), Pid: Pid(n) => n.into(), Tid: Tid(n) => n.into());

/// The side that answers.
#[derive(Debug)]
pub(crate) struct Listener(OwnedFd);

/// Wakes the other side on the same processor: 2 µs for a call instead of 25 µs. Linux 6.6 has it.
const SYNC_WAKE_UP: c_ulong = 1;
const SET_FLAGS: c_ulong = 0x4008_2104;

impl AsFd for Listener {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

impl Listener {
    /// Of a descriptor that [`hand_over_system_calls`] has made in another process.
    pub(crate) fn new(descriptor: OwnedFd) -> Self {
        // SAFETY: the argument is an integer. An older kernel refuses, and is slower.
        unsafe { libc::ioctl(descriptor.as_raw_fd(), SET_FLAGS, SYNC_WAKE_UP) };
        Self(descriptor)
    }

    /// Waits for the next system call; `None` when all processes have ended.
    pub(super) fn next(&self) -> Option<SystemCall> {
        let mut wait = libc::pollfd { fd: self.0.as_raw_fd(), events: libc::POLLIN, revents: 0 };
        while wait.revents & libc::POLLHUP == 0 {
            // SAFETY: the structure is the one of this call.
            let is_ready =
                unsafe { libc::poll(&raw mut wait, 1, -1) } == 1 && wait.revents & libc::POLLIN != 0;
            if is_ready && let Some(call) = self.receive() {
                return Some(call);
            }
        }
        None
    }

    /// Takes the call that has made the listener readable. `None` if it was withdrawn, or a signal has interrupted the simulator.
    pub(super) fn receive(&self) -> Option<SystemCall> {
        // SAFETY: zeros are valid, and what the kernel asks for.
        unsafe { self.receive_into(&mut zeroed()) }
    }

    /// Waits for a call. `None` also if `buffer` is not all zeros.
    ///
    /// # Safety
    /// `buffer` may be read and written.
    pub(super) unsafe fn receive_into(&self, buffer: *mut seccomp_notif) -> Option<SystemCall> {
        // SAFETY: the descriptor is a listener, and the structure is the one of this request.
        unsafe {
            let result = libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_RECV as _, buffer);
            (result == 0).then(|| SystemCall {
                id: (*buffer).id,
                thread: (*buffer).pid as c_int,
                number: c_long::from((*buffer).data.nr),
                arguments: (*buffer).data.args,
            })
        }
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
        unsafe { self.request(libc::SECCOMP_IOCTL_NOTIF_ADDFD as _, &request) }
    }

    /// # Safety
    /// `argument` is the structure that `request` reads.
    unsafe fn request<T>(&self, request: c_ulong, argument: &T) -> io::Result<()> {
        // SAFETY: see above.
        while unsafe { libc::ioctl(self.0.as_raw_fd(), request, std::ptr::from_ref(argument)) } < 0 {
            let error = io::Error::last_os_error();
            if error.kind() != ErrorKind::Interrupted {
                return Err(error);
            }
        }
        Ok(())
    }

    /// Has a call return. Fails if the process was killed meanwhile.
    pub(super) fn reply(&self, reply: Reply) -> io::Result<()> {
        self.send(reply.call(), reply.answer())
    }

    /// The same without a policy, for a caller that is no node.
    pub(super) fn send(&self, call: &SystemCall, answer: Answer) -> io::Result<()> {
        // SAFETY: zeros are valid.
        let mut response: seccomp_notif_resp = unsafe { zeroed() };
        response.id = call.id;
        match answer {
            Answer::Restart | Answer::NoReturn => unreachable!("these answers need a stopped thread"),
            Answer::Value(value) => response.val = value,
            Answer::Error(number) => response.error = -number,
            Answer::Native => response.flags = libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32,
            Answer::NativeWith { descriptor, number } => match self.give(call, descriptor, number) {
                Ok(()) => response.flags = libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32,
                Err(error) => response.error = -error.raw_os_error().unwrap_or(libc::EBADF),
            },
        }
        // SAFETY: the descriptor is a listener, and the structure is the one of this request.
        unsafe { self.request(libc::SECCOMP_IOCTL_NOTIF_SEND as _, &response) }
    }
}
