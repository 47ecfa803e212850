//! Switches address space randomisation off, so that a program has the same addresses in each run.
#![allow(unsafe_code, reason = "personality is C's")]

use std::io::{self, Write};
use std::sync::OnceLock;

use sim_runtime::counter::FIX_ADDRESSES;

static IS_REFUSED: OnceLock<bool> = OnceLock::new();

/// Applies to the programs that this thread executes. Makes one system call and allocates nothing.
pub(super) fn fix_addresses() -> bool {
    // SAFETY: only an integer.
    unsafe { libc::personality(libc::ADDR_NO_RANDOMIZE as _) != -1 }
}

/// Warns once if the system refuses [`fix_addresses`], as the default seccomp profiles of container runtimes do.
pub(super) fn warn_if_refused() {
    IS_REFUSED.get_or_init(|| {
        const QUERY: libc::c_ulong = 0xffff_ffff;
        // SAFETY: only an integer.
        let before = unsafe { libc::personality(QUERY) };
        if fix_addresses() {
            // SAFETY: likewise.
            unsafe { libc::personality(before as _) };
            return false;
        }
        let warning = format!(
            "warning: cannot switch off address space randomisation: `personality` fails: {}\n  \
             note: the addresses in node processes differ from run to run, so a seed may not repeat\n  \
             help: {FIX_ADDRESSES}\n",
            io::Error::last_os_error()
        );
        // Past the capture of the test harness. A closed standard error must not fail the run.
        let _ = io::stderr().write_all(warning.as_bytes());
        true
    });
}

/// Whether the programs that have started have random addresses.
pub(crate) fn are_addresses_random() -> bool {
    IS_REFUSED.get() == Some(&true)
}
