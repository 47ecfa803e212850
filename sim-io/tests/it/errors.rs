//! The numbers of simulated errors, on every host.

use std::io::Error;

/// The constant of `libc` that an error stands for.
#[cfg(unix)]
pub(crate) fn errno(error: &Error) -> Option<i32> {
    error.raw_os_error()
}

/// On Windows, only the text has a number. It is that of Linux, and the first 34 are the same on all systems.
#[cfg(not(unix))]
pub(crate) fn errno(error: &Error) -> Option<i32> {
    let number = error.to_string().split_once("(os error ")?.1.strip_suffix(')')?.parse().ok()?;
    match number {
        ..=34 => Some(number),
        90 => Some(libc::EMSGSIZE),
        98 => Some(libc::EADDRINUSE),
        99 => Some(libc::EADDRNOTAVAIL),
        101 => Some(libc::ENETUNREACH),
        104 => Some(libc::ECONNRESET),
        107 => Some(libc::ENOTCONN),
        110 => Some(libc::ETIMEDOUT),
        111 => Some(libc::ECONNREFUSED),
        _ => panic!("no constant is listed for: {error}"),
    }
}
