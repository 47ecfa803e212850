//! The errors of a simulated network, with the numbers that the operating system gives them.
//!
//! Not here: when they occur.

use std::io::{self, ErrorKind};

use crate::conventions;

/// The error that the operating system reports for this kind.
#[cold]
pub(super) fn os_error(kind: ErrorKind) -> io::Error {
    let number = match kind {
        ErrorKind::AddrInUse => libc::EADDRINUSE,
        ErrorKind::AddrNotAvailable => libc::EADDRNOTAVAIL,
        ErrorKind::BrokenPipe => libc::EPIPE,
        ErrorKind::ConnectionRefused => libc::ECONNREFUSED,
        ErrorKind::ConnectionReset => libc::ECONNRESET,
        ErrorKind::InvalidInput => libc::EINVAL,
        ErrorKind::NetworkUnreachable => libc::ENETUNREACH,
        ErrorKind::NotConnected => libc::ENOTCONN,
        ErrorKind::TimedOut => libc::ETIMEDOUT,
        ErrorKind::WouldBlock => libc::EAGAIN,
        other => return other.into(),
    };
    conventions::os_error(number)
}

#[cold]
pub(super) fn message_too_long() -> io::Error {
    conventions::os_error(libc::EMSGSIZE)
}

/// The incarnation that the socket belongs to is dead. No operating system says that.
#[cold]
pub(super) fn gone() -> io::Error {
    io::Error::new(ErrorKind::NotConnected, "the incarnation that bound this socket is dead")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_has_the_kind_that_it_was_made_of() {
        for kind in [
            ErrorKind::AddrInUse,
            ErrorKind::AddrNotAvailable,
            ErrorKind::BrokenPipe,
            ErrorKind::ConnectionRefused,
            ErrorKind::ConnectionReset,
            ErrorKind::InvalidInput,
            ErrorKind::NetworkUnreachable,
            ErrorKind::NotConnected,
            ErrorKind::TimedOut,
            ErrorKind::WouldBlock,
        ] {
            let error = os_error(kind);
            assert!(error.kind() == kind && error.raw_os_error().is_some() == cfg!(unix), "{error:?}");
        }
    }
}
