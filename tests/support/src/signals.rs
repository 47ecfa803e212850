//! Default signals for the child processes of tests.
//!
//! A process inherits ignored and blocked signals. `nohup` ignores SIGHUP, and a shell script ignores SIGINT and SIGQUIT in its
//! background jobs. A test that signals a child must not depend on that.
#![expect(unsafe_code, reason = "std cannot change signals")]

use std::mem::zeroed;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::ptr::{null, null_mut};

/// The highest signal of Linux. Other systems refuse the numbers that they lack.
const LAST: libc::c_int = 64;

/// A command whose program starts without ignored or blocked signals.
pub fn command(program: impl AsRef<std::ffi::OsStr>) -> Command {
    let mut command = Command::new(program);
    // SAFETY: `reset` is async-signal-safe.
    unsafe {
        command.pre_exec(|| {
            reset();
            Ok(())
        });
    }
    command
}

/// Unblocks all signals in this thread, and gives ignored ones their default action. It is async-signal-safe.
///
/// SIGPIPE stays: every Rust program ignores it, and [`Command`] resets it for a child.
pub fn reset() {
    // SAFETY: zeros are an empty action and an empty set, and no handler is installed.
    unsafe {
        for signal in (1..=LAST).filter(|signal| *signal != libc::SIGPIPE) {
            let mut action: libc::sigaction = zeroed();
            libc::sigaction(signal, null(), &raw mut action);
            if action.sa_sigaction == libc::SIG_IGN {
                libc::signal(signal, libc::SIG_DFL);
            }
        }
        libc::pthread_sigmask(libc::SIG_SETMASK, &zeroed(), null_mut());
    }
}

/// Makes the program of `command` start with all signals blocked, and with those of `nohup` and of background jobs ignored.
pub fn ignore_and_block(command: &mut Command) -> &mut Command {
    // SAFETY: the calls are async-signal-safe, and the set is filled before it is used.
    unsafe {
        command.pre_exec(|| {
            for signal in [libc::SIGHUP, libc::SIGINT, libc::SIGQUIT] {
                libc::signal(signal, libc::SIG_IGN);
            }
            let mut all = zeroed();
            libc::sigfillset(&raw mut all);
            libc::pthread_sigmask(libc::SIG_SETMASK, &raw const all, null_mut());
            Ok(())
        })
    }
}
