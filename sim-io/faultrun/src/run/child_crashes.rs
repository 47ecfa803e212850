//! Notes on the processes that die of a crash signal. Their parent or a restart policy may replace them, so it is no failure.

use sim_process::Process;
use sim_runtime::Handle;
use sim_runtime::counter::Counter;

/// Counts the crashes among the descendants of a program on `host`.
pub(super) fn count(process: Process, host: String) -> Process {
    process.on_child_crash(move |program, signal| {
        let note = format!("the child process `{program}` on {host} died of {signal}");
        Handle::current().count(Counter::Note(&note).interned(), 1);
    })
}

/// Counts the restart of the program of `host`, if its exit `status` is that of a crash signal.
pub(super) fn count_restart(host: &str, status: Option<u8>) {
    const SIGNALS: [(u8, &str); 7] =
        [(4, "ILL"), (5, "TRAP"), (6, "ABRT"), (7, "BUS"), (8, "FPE"), (11, "SEGV"), (31, "SYS")];
    if let Some((_, name)) = SIGNALS.iter().find(|(number, _)| status == Some(128 + number)) {
        let note = format!("{host} was restarted after it died of SIG{name}");
        Handle::current().count(Counter::Note(&note).interned(), 1);
    }
}
