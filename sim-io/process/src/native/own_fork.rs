//! Forks of the simulator that go on simulating.
#![allow(unsafe_code, reason = "processes are C's")]

use std::ffi::c_int;
use std::io::{self, ErrorKind};

use sim_runner::isolation;

/// Returns the id of the new process, and `None` in that process. Signals from the terminal do not reach it.
pub(crate) fn fork() -> io::Result<Option<c_int>> {
    // SAFETY: no other simulation holds a lock, and the other calls take only integers.
    unsafe {
        match isolation::exclusively(|| libc::fork()) {
            -1 => Err(io::Error::last_os_error()),
            0 => {
                libc::setpgid(0, 0);
                for signal in [libc::SIGINT, libc::SIGTERM, libc::SIGHUP] {
                    libc::signal(signal, libc::SIG_DFL);
                }
                Ok(None)
            }
            id => Ok(Some(id)),
        }
    }
}

/// Runs no handler and flushes no buffer, since those belong to the parent.
pub(crate) fn exit() -> ! {
    // SAFETY: it has no demands.
    unsafe { libc::_exit(0) }
}

/// `child` must not have been reaped.
pub(crate) fn kill(child: c_int) {
    // SAFETY: only integers.
    unsafe { libc::kill(child, libc::SIGKILL) };
}

/// Waits for the end of `child`, or of any child or traced thread. Returns its id and whether it has exited by itself.
pub(crate) fn wait(child: Option<c_int>) -> Option<(c_int, bool)> {
    let mut status = 0;
    loop {
        // SAFETY: the status may be written.
        match unsafe { libc::waitpid(child.unwrap_or(-1), &raw mut status, libc::__WALL) } {
            -1 if io::Error::last_os_error().kind() == ErrorKind::Interrupted => {}
            -1 => return None,
            id if !libc::WIFSTOPPED(status) => return Some((id, libc::WIFEXITED(status))),
            _ => {}
        }
    }
}

/// The CPU seconds of this process, and of the descendants that have been reaped.
pub(crate) fn cpu_seconds() -> f64 {
    let seconds = |whose| {
        let mut usage: libc::rusage = super::memory::zeroed();
        // SAFETY: the structure may be written.
        unsafe { libc::getrusage(whose, &raw mut usage) };
        [usage.ru_utime, usage.ru_stime].map(|time| time.tv_sec as f64 + time.tv_usec as f64 / 1e6)
    };
    [libc::RUSAGE_SELF, libc::RUSAGE_CHILDREN].into_iter().flat_map(seconds).sum()
}
