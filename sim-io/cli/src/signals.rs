//! Signals that end a command early, and the seeds in flight when the process aborts.
//!
//! | signal | sent by | first | second |
//! |---|---|---|---|
//! | SIGINT | Ctrl-C | the results so far are reported, without waiting for long runs | the process ends, status 130 |
//! | SIGTERM | `kill`, CI, containers | the same | status 143 |
//! | SIGHUP | a closed terminal | the same, unless `nohup` ignores it | status 129 |
//!
//! While runs are watched (`watch`), an `Interception` takes the first signal, so that their state can be shown.
//!
//! On an abort (a panic while panicking, a stack overflow) no report can be written any more, so the handler
//! writes the seeds in flight, byte by byte: a signal handler must not allocate.
//!
//! Windows has only Ctrl-C, and Rust aborts there without a signal.

use std::ffi::OsStr;
use std::io;
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU32, Ordering::SeqCst};
use std::sync::{Arc, OnceLock};

#[cfg(unix)]
use signal_hook::consts::SIGHUP;
use signal_hook::consts::{SIGABRT, SIGINT, SIGTERM};
use sim_runner::campaign::in_flight;
use sim_runtime::status;

use crate::invocation::command_line;
use crate::status::{Error, Status};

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
    #[cfg(windows)]
    let ending = [SIGINT, SIGTERM];
    #[cfg(unix)]
    let ending = [SIGINT, SIGTERM].into_iter().chain((!is_ignored(SIGHUP)?).then_some(SIGHUP));
    for signal in ending {
        let stop = stop.clone();
        let handler = move || {
            stop.store(true, SeqCst);
            note(signal);
        };
        // SAFETY: the handler only uses an atomic and calls `note`.
        #[expect(unsafe_code, reason = "a signal handler is unsafe to install")]
        unsafe {
            signal_hook::low_level::register(signal, handler)?;
        }
    }
    HAS_HANDLERS.store(true, SeqCst);
    Ok(())
}

/// Notes the first signal, and ends the process at the second. It is async-signal-safe.
fn note(signal: i32) {
    /// `timeout` sends its signal twice: to the process, and to its group. A tick is 10 ms.
    const SAME_WITHIN_TICKS: u32 = 15;
    static FIRST_AT_TICKS: AtomicU32 = AtomicU32::new(0);
    let now = status::unwatched(ticks);
    let first_at = FIRST_AT_TICKS.compare_exchange(0, now, SeqCst, SeqCst).err().unwrap_or(now);
    let first = RECEIVED.swap(signal, SeqCst);
    if first != 0 && (first != signal || now.abs_diff(first_at) > SAME_WITHIN_TICKS) {
        exit_for(signal);
    }
    status::interrupt();
}

#[cfg(unix)]
#[expect(unsafe_code, reason = "std does not promise that its clocks are async-signal-safe")]
fn ticks() -> u32 {
    // SAFETY: all bytes of a `tms` may be zero, and it may be written.
    unsafe { libc::times(&mut std::mem::zeroed()) as u32 }
}

/// A handler has a thread of its own on Windows, so it may call anything.
#[cfg(windows)]
#[expect(clippy::disallowed_methods, reason = "signals arrive in real time")]
fn ticks() -> u32 {
    (std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() / 10) as u32
}

/// A command whose process is killed when the calling thread ends, also by a signal. Only Linux can do that.
pub fn child(program: impl AsRef<OsStr>) -> Command {
    #[cfg_attr(not(target_os = "linux"), expect(unused_mut, reason = "nothing is set"))]
    let mut command = Command::new(program);
    // SAFETY: the function makes one system call, with integers.
    #[cfg(target_os = "linux")]
    #[expect(unsafe_code, reason = "std cannot bind a process to its parent")]
    unsafe {
        std::os::unix::process::CommandExt::pre_exec(&mut command, || {
            libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL);
            Ok(())
        });
    }
    command
}

/// Ends the process with the status of shells for one that `signal` has ended. It is async-signal-safe.
fn exit_for(signal: i32) -> ! {
    // The handler may run on the thread of a run, where the guard would take this for an exit of the simulated program.
    status::unwatched(|| signal_hook::low_level::exit(128 + signal))
}

/// Whether the handlers of the signals are those of this module.
static HAS_HANDLERS: AtomicBool = AtomicBool::new(false);
/// The signal that has arrived, or 0.
static RECEIVED: AtomicI32 = AtomicI32::new(0);
static IS_BEFORE_SEEDS: AtomicBool = AtomicBool::new(false);

/// Says whether a campaign is being prepared.
pub(crate) fn set_before_seeds(is_before: bool) {
    IS_BEFORE_SEEDS.store(is_before, SeqCst);
}

/// Until it is dropped, the first signal only notes an [interruption](status::interrupt). If nothing would notice that, it ends the
/// process. Signals that are ignored, or that the program handles itself, stay so.
pub(crate) struct Interception {
    previous: Vec<(i32, Action)>,
}

#[cfg(unix)]
type Action = libc::sigaction;
#[cfg(windows)]
type Action = libc::sighandler_t;

impl Interception {
    #[cfg(windows)]
    pub(crate) fn begin() -> Self {
        let intercept = |signal| {
            let previous =
                exchange_action(signal, Some(&(on_intercepted as extern "C" fn(i32) as Action))).ok()?;
            let is_ours = previous != libc::SIG_IGN && HAS_HANDLERS.load(SeqCst);
            if is_ours || previous == libc::SIG_DFL {
                return Some((signal, previous));
            }
            let _ = exchange_action(signal, Some(&previous));
            None
        };
        Self { previous: intercept(SIGINT).into_iter().collect() }
    }

    #[cfg(unix)]
    pub(crate) fn begin() -> Self {
        let intercept = |signal| {
            let previous = exchange_action(signal, None).ok()?;
            let is_ours = previous.sa_sigaction != libc::SIG_IGN && HAS_HANDLERS.load(SeqCst);
            let sa_sigaction = on_intercepted as extern "C" fn(i32) as libc::sighandler_t;
            let mut action = previous;
            (action.sa_sigaction, action.sa_flags) = (sa_sigaction, libc::SA_RESTART);
            (is_ours || previous.sa_sigaction == libc::SIG_DFL)
                .then(|| exchange_action(signal, Some(&action)))?
                .ok()?;
            Some((signal, previous))
        };
        Self { previous: [SIGINT, SIGTERM, SIGHUP].into_iter().filter_map(intercept).collect() }
    }
}

impl Drop for Interception {
    fn drop(&mut self) {
        for (signal, action) in &self.previous {
            // The same call has succeeded before.
            let _ = exchange_action(*signal, Some(action));
        }
    }
}

extern "C" fn on_intercepted(signal: i32) {
    note(signal);
    if !status::is_offered() {
        end_by_intercepted();
    }
}

/// Ends the process as the intercepted signal would have, or as an interrupted campaign. It is async-signal-safe.
pub(crate) fn end_by_intercepted() -> ! {
    if IS_BEFORE_SEEDS.load(SeqCst) {
        status::unwatched(|| {
            write_stderr(b"interrupted: no seeds run\n");
            signal_hook::low_level::exit(Status::NotAPass as i32)
        });
    }
    let signal = RECEIVED.load(SeqCst);
    let _ = status::unwatched(|| signal_hook::low_level::emulate_default_handler(signal));
    exit_for(signal)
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
#[cfg(unix)]
fn is_ignored(signal: i32) -> io::Result<bool> {
    exchange_action(signal, None).map(|action| action.sa_sigaction == libc::SIG_IGN)
}

/// Returns the action of `signal`, and sets the `new` one if there is one.
#[cfg(unix)]
fn exchange_action(signal: i32, new: Option<&libc::sigaction>) -> io::Result<libc::sigaction> {
    // SAFETY: all bytes of a `sigaction` may be zero. A new action is one that was installed before, or has `on_intercepted`, which
    // is async-signal-safe.
    #[expect(unsafe_code, reason = "neither std nor signal-hook reads or restores the action of a signal")]
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        match libc::sigaction(signal, new.map_or(std::ptr::null(), std::ptr::from_ref), &raw mut action) {
            0 => Ok(action),
            _ => Err(io::Error::last_os_error()),
        }
    }
}

#[cfg(windows)]
fn exchange_action(signal: i32, new: Option<&Action>) -> io::Result<Action> {
    // SAFETY: a new action is one that was installed before, or is `on_intercepted`.
    #[expect(unsafe_code, reason = "neither std nor signal-hook reads or restores the action of a signal")]
    let previous = unsafe { libc::signal(signal, new.copied().unwrap_or(libc::SIG_GET)) };
    if previous == libc::SIG_ERR as Action { Err(io::ErrorKind::InvalidInput.into()) } else { Ok(previous) }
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
        libc::write(2, bytes.as_ptr().cast(), bytes.len() as _);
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
