//! Finds the calls that try to reach a server, for the machine's [`AttemptLog`].

use crate::abi::{Errno, Result};
use crate::machine::attempts::AttemptLog;
use crate::native::seccomp::{Answer, SystemCall};

pub(crate) fn note_attempt(log: &AttemptLog, call: &SystemCall, result: &Result<Answer>) {
    match (call.number, result) {
        (libc::SYS_listen, _) => log.has_listened.set(true),
        // The result comes later. Without a listener it is a refusal, since the node of a body is the only one.
        (libc::SYS_connect, Err(Errno(libc::EINPROGRESS))) if log.has_listened.get() => {}
        (libc::SYS_connect, Err(_)) => log.note_lacking_server(),
        _ => {}
    }
}
