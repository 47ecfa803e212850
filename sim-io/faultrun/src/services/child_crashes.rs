//! Notes on the processes that die of a crash signal. Their parent or a restart policy may replace them, so it is no failure.

use sim_process::{Process, signal_number};
use sim_runtime::Handle;
use sim_runtime::counter::Counter;

/// Counts the crashes among the descendants of a program on `host`.
pub(crate) fn count(process: Process, host: String) -> Process {
    process.on_child_crash(move |program, signal| {
        let note = format!("the child process `{program}` on {host} died of {signal}");
        Handle::current().count(Counter::Note(&note).interned(), 1);
    })
}

/// Counts the restart of the program of `host`, if its exit `status` is that of a crash signal.
pub(crate) fn count_restart(host: &str, status: Option<u8>) {
    if let Some(name) = crash_signal(status) {
        let note = format!("{host} was restarted after it died of SIG{name}");
        Handle::current().count(Counter::Note(&note).interned(), 1);
    }
}

/// The crash signal for which a shell reports `status`.
pub(crate) fn crash_signal(status: Option<u8>) -> Option<&'static str> {
    signal_of(status, &["ILL", "TRAP", "ABRT", "BUS", "FPE", "SEGV", "SYS"])
}

/// The one of `signals` for which a shell reports `status`.
pub(crate) fn signal_of<'a>(status: Option<u8>, signals: &[&'a str]) -> Option<&'a str> {
    let number = i32::from(status?) - 128;
    signals.iter().copied().find(|name| signal_number(name) == Some(number))
}
