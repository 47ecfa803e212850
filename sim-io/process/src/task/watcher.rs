//! Answers the functions of libc that the guard replaces, for a task node.
//!
//! Clocks and random bytes come from the world, and are no causes of nondeterminism, as in a process. Files, sockets and waits
//! go on to their system calls.

use std::ffi::{CStr, CString};
use std::sync::LazyLock;

use sim_guard::{Clock, HostCall, Variable, Watcher};
use sim_runtime::{Handle, guest};

use super::thread::with_current;
use super::{Threading, threads};
use crate::HOME;
use crate::native::fiber::{PROCESSORS, real_variable};
use crate::native::start::{FOREIGN, OF_BACKTRACES};

/// The variables that a node does not inherit, with their real values before the first node. A program can set others.
pub(super) static REPLACED: LazyLock<Vec<(CString, Option<CString>)>> = LazyLock::new(|| {
    let with_value = |name: &str| {
        let name = CString::new(name).expect("a name has no zero");
        let value = real_variable(&name, |value| value.map(CStr::to_owned));
        (name, value)
    };
    FOREIGN.into_iter().chain(OF_BACKTRACES).chain(["HOME"]).map(with_value).collect()
});

static HOME_IN_C: LazyLock<CString> = LazyLock::new(|| CString::new(HOME).expect("a path has no zero"));

/// The crate `sim-calls` links none of ours. It reads this variable to call [`threads::keep_time_exact`].
const EXACT_TIME: &[u8] = b"SIM_TOKIO_EXACT_TIME";

pub(super) struct TaskWatcher;

impl Watcher for TaskWatcher {
    fn entropy(&self, host_call: HostCall, buffer: &mut [u8]) {
        Handle::current().fill_with_entropy(host_call, buffer);
    }

    fn clock_ns(&self, clock: Clock) -> u64 {
        guest::read_clock_ns(clock)
    }

    fn passed(&self, host_call: HostCall, _what: &[u8]) {
        // Here, and not at the system call, from which the stack of glibc cannot be unwound.
        if host_call == HostCall::Thread {
            with_current(|thread| {
                let is_spawn = matches!(thread.node.threading, Threading::InTurns { .. })
                    && !thread.may_start_thread.get();
                if is_spawn && !thread.node.is_over.get() {
                    thread.check_spawn();
                }
            });
        }
    }

    fn variable(&self, name: &[u8]) -> Option<Variable> {
        if name == EXACT_TIME {
            threads::keep_time_exact();
        }

        let (name, inherited) = REPLACED.iter().find(|(replaced, _)| replaced.as_bytes() == name)?;
        let is_inherited = real_variable(name, |value| value == inherited.as_deref());
        is_inherited.then(|| if **name == *c"HOME" { Variable::Set(&HOME_IN_C) } else { Variable::Unset })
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
