//! Finds the signal behind an exit status.

use sim_process::signal_number;

/// The crash signal for which a shell reports `status`.
pub fn crash_signal(status: Option<u8>) -> Option<&'static str> {
    signal_of(status, &["ILL", "TRAP", "ABRT", "BUS", "FPE", "SEGV", "SYS"])
}

/// The one of `signals` for which a shell reports `status`.
pub fn signal_of<'a>(status: Option<u8>, signals: &[&'a str]) -> Option<&'a str> {
    let number = i32::from(status?) - 128;
    signals.iter().copied().find(|name| signal_number(name) == Some(number))
}
