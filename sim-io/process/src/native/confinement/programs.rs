//! The lines at which the test has started programs. The child of `posix_spawn` takes no signal, and a program has a stack of its own, so
//! neither could tell.

use std::backtrace::Backtrace;
use std::collections::VecDeque;
use std::ffi::c_int;
use std::iter::successors;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use sim_guard::unwatched;

use super::caller::{Stack, Status};
use super::is_confined;

/// A test may start thousands, of which few still run.
const MOST_STARTS: usize = 256;

struct Start {
    /// Its symbols are looked up only for a report.
    backtrace: Backtrace,
    /// The program can make calls before its starter has this id. It is `None` if the start has failed.
    process: OnceLock<Option<c_int>>,
}

static STARTS: Mutex<VecDeque<Arc<Start>>> = Mutex::new(VecDeque::new());

fn starts() -> MutexGuard<'static, VecDeque<Arc<Start>>> {
    STARTS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Calls `spawn`, which starts the program with the name at the address `name`, and returns its id.
pub fn start_program(name: u64, spawn: &mut dyn FnMut() -> Option<c_int>) {
    if !is_confined() {
        spawn();
        return;
    }

    // The supervisor sees the same call on this thread first, and so can refuse it for a node.
    const INVALID_ADDRESS: usize = 1;
    // SAFETY: the call fails, since its arguments cannot be read.
    unsafe { libc::syscall(libc::SYS_execve, name, INVALID_ADDRESS, 0_usize) };

    let start = Arc::new(Start { backtrace: unwatched(Backtrace::force_capture), process: OnceLock::new() });
    let mut latest = starts();
    latest.push_front(start.clone());
    latest.truncate(MOST_STARTS);
    drop(latest);

    start.process.get_or_init(spawn);
}

/// The stack that has started the program of `thread`, or one of its ancestors.
pub(super) fn start_of(thread: c_int) -> Option<Stack> {
    let ancestors = successors(Status::of(thread), |status| Status::of(status.parent));
    let own = std::process::id() as c_int;
    let child = ancestors.take_while(|status| status.process != own).last()?.process;

    let starts = starts();
    let with_id = |id: Option<&Option<c_int>>| starts.iter().find(|start| start.process.get() == id);
    with_id(Some(&Some(child))).or_else(|| with_id(None)).map(|start| Stack::of(&start.backtrace))
}
