//! Notes on the child processes that die of a crash signal. Their parent may hide that, or replace them, so it is no failure.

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
