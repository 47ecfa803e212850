//! Signals that end a command early, and the seeds in flight when the process aborts.
//!
//! | signal | sent by | first | second |
//! |---|---|---|---|
//! | SIGINT | Ctrl-C | no new run starts, the results so far are reported | the process ends, status 130 |
//! | SIGTERM | `kill`, CI, containers | the same | status 143 |
//! | SIGHUP | a closed terminal | the same, unless `nohup` ignores it | status 129 |
//!
//! On an abort (a panic while panicking, a stack overflow) no report can be written any more, so the handler
//! writes the seeds in flight, byte by byte: a signal handler must not allocate.

use std::io;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use signal_hook::consts::{SIGABRT, SIGHUP, SIGINT, SIGTERM};
use sim_runner::campaign::in_flight;

use crate::invocation::command_line;
use crate::status::Error;

/// Installs the handlers. The first signal sets `stop`, the second ends the process.
///
/// # Errors
/// If a handler cannot be installed.
pub fn install(stop: &Arc<AtomicBool>) -> Result<(), Error> {
    register(stop).map_err(|error| Error::System("install signal handlers", error))
}

/// The same for runs that are no seeds: an abort names none.
pub(crate) fn install_stop(stop: &Arc<AtomicBool>) -> Result<(), Error> {
    register_stop(stop).map_err(|error| Error::System("install signal handlers", error))
}

fn register_stop(stop: &Arc<AtomicBool>) -> io::Result<()> {
    let ending = [SIGINT, SIGTERM].into_iter().chain((!is_ignored(SIGHUP)?).then_some(SIGHUP));
    for signal in ending {
        // The exit status of shells for a process that a signal ended.
        signal_hook::flag::register_conditional_shutdown(signal, 128 + signal, stop.clone())?;
        signal_hook::flag::register(signal, stop.clone())?;
    }
    Ok(())
}

fn register(stop: &Arc<AtomicBool>) -> io::Result<()> {
    register_stop(stop)?;
    REPLAY.get_or_init(|| command_line(&["replay", "SEED"], &[]));
    // SAFETY: the handler only reads atomics, calls write(2), which POSIX lists as async-signal-safe, and
    // `emulate_default_handler`, which is documented to be; it neither allocates nor locks nor panics.
    #[expect(unsafe_code, reason = "a signal handler is unsafe to install")]
    unsafe {
        signal_hook::low_level::register(SIGABRT, write_seeds_in_flight)?;
    }
    Ok(())
}

/// Whether the parent process, like `nohup`, has left `signal` ignored.
fn is_ignored(signal: i32) -> io::Result<bool> {
    // SAFETY: all bytes of a `sigaction` may be zero; the call changes no handler and fills the live `action`.
    #[expect(unsafe_code, reason = "neither std nor signal-hook reads the disposition of a signal")]
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        match libc::sigaction(signal, std::ptr::null(), &raw mut action) {
            0 => Ok(action.sa_sigaction == libc::SIG_IGN),
            _ => Err(io::Error::last_os_error()),
        }
    }
}

/// The command that replays a seed, made in advance: a signal handler must not allocate.
static REPLAY: OnceLock<String> = OnceLock::new();

fn write_seeds_in_flight() {
    write_stderr(b"\nabort; seeds in flight:");
    for seed in in_flight() {
        let mut digits = [0_u8; 21];
        write_stderr(decimal(seed, &mut digits));
    }
    write_stderr(b"\nreproduce each with: ");
    write_stderr(REPLAY.get().map_or(b"replay SEED", |command| command.as_bytes()));
    write_stderr(b" (and the flags of this command)\n");
    // libc's abort() would end the process now in any case, a signal from outside would not. If that fails too,
    // there is nobody left to tell.
    let _ = signal_hook::low_level::emulate_default_handler(SIGABRT);
}

/// The digits of `n` after a space, in `buffer`.
fn decimal(mut n: u64, buffer: &mut [u8; 21]) -> &[u8] {
    let mut at = buffer.len();
    loop {
        at -= 1;
        buffer[at] = b'0' + (n % 10) as u8;
        n /= 10;
        if n == 0 {
            break;
        }
    }
    at -= 1;
    buffer[at] = b' ';
    &buffer[at..]
}

fn write_stderr(bytes: &[u8]) {
    // SAFETY: the pointer and length are those of a live slice; a short or failed write is accepted.
    #[expect(unsafe_code, reason = "std's writers may lock, which a signal handler must not")]
    unsafe {
        libc::write(2, bytes.as_ptr().cast(), bytes.len());
    }
}

#[cfg(test)]
mod tests {
    use super::decimal;

    #[test]
    fn digits_are_written_without_allocation() {
        for n in [0, 7, 10, 1_234_567, u64::MAX] {
            let mut buffer = [0; 21];
            assert_eq!(decimal(n, &mut buffer), format!(" {n}").as_bytes());
        }
    }
}
