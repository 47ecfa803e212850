//! Signals that a process sends itself: `kill`, `raise`, and SIGPIPE.
//!
//! ```text
//!   kill ──► Kernel::signal ──has a handler, or is blocked──► sent by the real kernel, which runs the handler
//!                          ├──ends a process by default─────► the process has ended
//!                          └──is ignored────────────────────► nothing
//! ```
//!
//! Which handlers there are is known to the real kernel, which is asked. A call in which the signalled thread sleeps ends: see
//! [`interrupted`].
//!
//! Not here: signals to other nodes. There is no other process.
#![allow(unsafe_code, reason = "signals are C's")]

use std::ffi::{c_int, c_long};
use std::fs;

use syscalls::Sysno;

use super::{Answer, Ended, Errno, Kernel, PROCESS_ID, Result};
use crate::native::seccomp::SystemCall;

/// A signal to the own process.
#[derive(Copy, Clone, Debug)]
pub(crate) struct Signal {
    number: c_int,
    /// The thread that it is for, as the process calls it; `None` for whichever takes it.
    thread: Option<i64>,
}

const LAST: c_int = 64;

/// What the real kernel knows of a thread, as sets of signals.
struct Actions {
    blocked: u64,
    ignored: u64,
    handled: u64,
}

impl Actions {
    fn of(process: c_int, thread: c_int) -> Option<Self> {
        let status = fs::read_to_string(format!("/proc/{process}/task/{thread}/status")).ok()?;
        let set = |name: &str| {
            let line = status.lines().find_map(|line| line.strip_prefix(name))?;
            u64::from_str_radix(line.trim(), 16).ok()
        };
        Some(Self { blocked: set("SigBlk:")?, ignored: set("SigIgn:")?, handled: set("SigCgt:")? })
    }
}

impl Kernel {
    /// `kill`, and with a thread `tkill` and `tgkill`.
    pub(super) fn signal(&mut self, process: i64, thread: Option<i64>, number: c_int) -> Result<i64> {
        let is_own = matches!(process, 0 | -1 | PROCESS_ID) || process == -PROCESS_ID;
        if !is_own {
            return Err(Errno(libc::ESRCH));
        }
        if !(0..=LAST).contains(&number) {
            return Err(Errno(libc::EINVAL));
        }
        if number > 0 {
            self.sent = Some(Signal { number, thread });
        }
        Ok(0)
    }

    /// Writes to somebody who is gone raise SIGPIPE.
    pub(super) fn raise_broken_pipe(&mut self, call: &SystemCall, thread: i64) {
        let [.., flags, _, _] = call.arguments;
        let flags = match Sysno::new(call.number as usize) {
            Some(Sysno::write | Sysno::writev) => 0,
            Some(Sysno::sendto | Sysno::sendmmsg) => flags as c_int,
            Some(Sysno::sendmsg) => call.arguments[2] as c_int,
            _ => return,
        };
        if flags & libc::MSG_NOSIGNAL == 0 {
            self.sent = Some(Signal { number: libc::SIGPIPE, thread: Some(PROCESS_ID + thread) });
        }
    }

    /// Delivers a signal that the process has sent itself. `threads` are its threads by their numbers, from 0 and the real
    /// kernel's, the first one first. Returns the one that runs a handler for it now, which sleeps no longer.
    pub(crate) fn deliver(&mut self, signal: Signal, threads: &[(i64, c_int)]) -> Option<c_int> {
        let Signal { number, thread } = signal;
        let bit = 1 << (number - 1);
        let process = self.memory.0;
        let mut actions = threads
            .iter()
            .filter(|(id, _)| thread.is_none_or(|thread| thread == PROCESS_ID + id))
            .filter_map(|(_, real)| Some((*real, Actions::of(process, *real)?)));
        let first = actions.next()?;
        // The first thread, unless only others let the signal through.
        let (real, Actions { blocked, ignored, handled }) = match first.1.blocked & bit {
            0 => first,
            _ => actions.find(|(_, actions)| actions.blocked & bit == 0).unwrap_or(first),
        };
        let is_blocked = blocked & bit != 0;
        let is_unstoppable = matches!(number, libc::SIGKILL | libc::SIGSTOP);
        if !is_unstoppable && (is_blocked || handled & bit != 0) {
            self.send_signal(real, number);
            return (!is_blocked).then_some(real);
        }
        match number {
            _ if ignored & bit != 0 => {}
            libc::SIGCHLD | libc::SIGCONT | libc::SIGURG | libc::SIGWINCH => {}
            libc::SIGSTOP | libc::SIGTSTP | libc::SIGTTIN | libc::SIGTTOU => {
                let _ = self.refuse("kill, with a signal that stops the process");
            }
            _ => self.ended = Some(Ended::Killed(number)),
        }
        None
    }

    /// Has the real kernel deliver a signal. It says that the process itself sent it.
    fn send_signal(&self, thread: c_int, number: c_int) {
        const WORDS: usize = 32;
        // The beginning of `siginfo_t`: signal, error, reason, filling, process, user.
        let mut details = [0_i32; WORDS];
        (details[0], details[2], details[4]) = (number, libc::SI_QUEUE, PROCESS_ID as i32);
        // SAFETY: the call reads as many bytes as `siginfo_t` has. A process that is gone gets none.
        unsafe {
            libc::syscall(libc::SYS_rt_tgsigqueueinfo, self.memory.0, thread, number, details.as_ptr());
        }
    }
}

/// What a call returns in which a thread slept when it was signalled.
pub(super) fn interrupted(call: &SystemCall) -> Answer {
    /// The real kernel makes EINTR of it, or begins the call again if the handler was installed with `SA_RESTART`.
    const RESTART: c_int = 512;
    const NEVER_BEGUN_AGAIN: [c_long; 5] = [
        libc::SYS_epoll_pwait,
        libc::SYS_ppoll,
        libc::SYS_pselect6,
        libc::SYS_nanosleep,
        libc::SYS_clock_nanosleep,
    ];
    #[cfg(target_arch = "x86_64")]
    const OLD: [c_long; 3] = [libc::SYS_epoll_wait, libc::SYS_poll, libc::SYS_select];
    #[cfg(not(target_arch = "x86_64"))]
    const OLD: [c_long; 0] = [];
    let has_time_limit = call.number == libc::SYS_futex && call.arguments[3] != 0;
    let ends = NEVER_BEGUN_AGAIN.contains(&call.number) || OLD.contains(&call.number) || has_time_limit;
    Answer::Error(if ends { libc::EINTR } else { RESTART })
}
