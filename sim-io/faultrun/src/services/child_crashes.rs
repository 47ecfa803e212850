//! Notes on the processes that die of a crash signal. Their parent or a restart policy may replace them, so it is no failure.

use faultrun_common::signals::crash_signal;
use sim_process::Process;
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
