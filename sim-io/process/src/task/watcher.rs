//! Answers the functions of libc that the guard replaces, for a task node.
//!
//! Clocks and random bytes come from the world, and are no causes of nondeterminism, as in a process. Files, sockets and waits
//! go on to their system calls.

use std::env;
use std::ffi::CString;
use std::sync::LazyLock;

use sim_guard::{Clock, HostCall, Variable, Watcher};
use sim_runtime::{Handle, guest};

use super::thread::with_current;
use crate::HOME;
use crate::native::fiber::PROCESSORS;
use crate::native::start::FOREIGN;

/// With these, errors would carry backtraces, and printing one maps the executable.
const OF_BACKTRACES: [&str; 2] = ["RUST_BACKTRACE", "RUST_LIB_BACKTRACE"];

/// The variables that a node does not inherit. A program can still set those that the test lacks.
pub(super) static HIDDEN: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let is_set = |name: &&str| sim_guard::unwatched(|| env::var_os(name).is_some());
    FOREIGN.into_iter().chain(OF_BACKTRACES).filter(is_set).collect()
});

static HOME_IN_C: LazyLock<CString> = LazyLock::new(|| CString::new(HOME).expect("a path has no zero"));

pub(super) struct TaskWatcher;

impl Watcher for TaskWatcher {
    fn entropy(&self, host_call: HostCall, buffer: &mut [u8]) {
        Handle::current().fill_with_entropy(host_call, buffer);
    }

    fn clock_ns(&self, clock: Clock) -> u64 {
        guest::read_clock_ns(clock)
    }

    fn passed(&self, _host_call: HostCall, _what: &[u8]) {}

    fn variable(&self, name: &[u8]) -> Option<Variable> {
        match name {
            b"HOME" => Some(Variable::Set(&HOME_IN_C)),
            _ if HIDDEN.iter().any(|hidden| hidden.as_bytes() == name) => Some(Variable::Unset),
            _ => None,
        }
    }

    fn processors(&self) -> usize {
        PROCESSORS
    }

    fn process_id(&self) -> u32 {
        with_current(|thread| thread.node.context.process.id.0.unsigned_abs()).unwrap_or_default()
    }

    fn block(&self, _clock: Clock, _duration_ns: u64) -> bool {
        false
    }

    fn has_threads(&self) -> bool {
        false
    }

    fn ends_process(&self, function: &'static str, is_in_signal_handler: bool) {
        if !is_in_signal_handler {
            with_current(|thread| thread.refuse_exit(Some(function)));
        }
        Handle::current().end_process(function, is_in_signal_handler);
    }
}
