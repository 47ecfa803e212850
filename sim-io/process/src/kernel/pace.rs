//! How long system calls take that could be answered at once.
//!
//! Invariant: a process that waits for a clock or makes calls in a loop does not stop the simulated time.

use std::ffi::c_long;
use std::time::Duration;

use sim_runtime::Handle;

use crate::host_call::HostCall;
use crate::native::seccomp::SystemCall;

/// So many calls take no time. A process that makes more works for a while in reality, too, or waits for a clock.
const FREE_CALLS: u64 = 20_000;
const CALL_TAKES: Duration = Duration::from_micros(10);
/// A process that makes no call for as long has rested.
const REST: Duration = Duration::from_micros(100);

/// Calls that change files.
const CHANGES: &[c_long] = &[
    libc::SYS_write,
    libc::SYS_writev,
    libc::SYS_pwrite64,
    libc::SYS_pwritev,
    libc::SYS_pwritev2,
    libc::SYS_truncate,
    libc::SYS_ftruncate,
    libc::SYS_fallocate,
    libc::SYS_renameat,
    libc::SYS_renameat2,
    libc::SYS_unlinkat,
    libc::SYS_linkat,
    libc::SYS_mkdirat,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_rename,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_unlink,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_link,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_mkdir,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_rmdir,
];
const CHANGE_TAKES: Duration = Duration::from_micros(1);

pub(super) struct Pace {
    /// Calls since the process has rested.
    calls_at_once: u64,
    /// When the last of them was made.
    last_ns: u64,
    /// How long the next call for a clock takes.
    busy: Duration,
    /// See [`Process::crashes_between_calls`](crate::Process::crashes_between_calls).
    changes_take_time: bool,
}

impl Pace {
    pub(super) fn new(changes_take_time: bool) -> Self {
        Self { calls_at_once: 0, last_ns: 0, busy: CALL_TAKES, changes_take_time }
    }

    /// How long the process has to wait before `call` is looked at.
    pub(super) fn time_of(&mut self, call: &SystemCall) -> Option<Duration> {
        match HostCall::of(call) {
            Some(HostCall::Busy) => {
                // Twice as long each time: a loop that waits for an hour ends soon.
                let busy = self.busy;
                self.busy = (busy * 2).min(Duration::from_secs(1));
                return Some(busy);
            }
            Some(HostCall::Exported) => return None,
            _ => {}
        }
        let now_ns = Handle::current().now_ns();
        if now_ns > self.last_ns + REST.as_nanos() as u64 {
            (self.calls_at_once, self.busy) = (0, CALL_TAKES);
        }
        self.last_ns = now_ns;
        self.calls_at_once += 1;
        if self.calls_at_once > FREE_CALLS {
            return Some(CALL_TAKES);
        }
        (self.changes_take_time && CHANGES.contains(&call.number)).then_some(CHANGE_TAKES)
    }
}
