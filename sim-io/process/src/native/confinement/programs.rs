//! The programs that the test has started: their lines, and their end.
//!
//! The child of `posix_spawn` takes no signal, and a program has a stack of its own, so
//! neither could tell.

use std::backtrace::Backtrace;
use std::collections::VecDeque;
use std::ffi::c_int;
use std::iter::successors;
use std::sync::atomic::{AtomicBool, Ordering};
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
    let child = *lineage(thread)?.last()?;

    let starts = starts();
    let with_id = |id: Option<&Option<c_int>>| starts.iter().find(|start| start.process.get() == id);
    with_id(Some(&Some(child))).or_else(|| with_id(None)).map(|start| Stack::of(&start.backtrace))
}

/// The process of `thread` and its ancestors below this process. `None` if it is no descendant.
fn lineage(thread: c_int) -> Option<Vec<c_int>> {
    let ancestors = successors(Status::of(thread), |status| Status::of(status.parent));
    let mut processes = Vec::from_iter(ancestors.map(|status| status.process));
    processes.truncate(processes.iter().position(|id| *id == std::process::id() as c_int)?);
    Some(processes)
}

static HAS_STARTED_ANY: AtomicBool = AtomicBool::new(false);

pub(super) fn note_execution() {
    if !HAS_STARTED_ANY.swap(true, Ordering::Relaxed) {
        // A program whose parent ends then stays our descendant.
        // SAFETY: only integers.
        unsafe { libc::prctl(libc::PR_SET_CHILD_SUBREAPER, 1_usize) };
    }
}

/// Kills the programs that still run at the end of the test. Without the supervisor, each of their stopped calls would fail unseen.
pub(super) fn kill_all() {
    if !HAS_STARTED_ANY.load(Ordering::Relaxed) {
        return;
    }

    // A program can start another between the listing and its kill, but not after its kill.
    let mut killed = Vec::new();
    loop {
        let mut survivors = descendants();
        survivors.retain(|process| !killed.contains(process));
        if survivors.is_empty() {
            return;
        }

        for process in survivors {
            // SAFETY: only integers.
            unsafe { libc::kill(process, libc::SIGKILL) };
            killed.push(process);
        }
    }
}

/// Parents come first, since a shell whose child is killed would go on with its next command.
fn descendants() -> Vec<c_int> {
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let processes = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let mut lineages = Vec::from_iter(processes.filter_map(lineage));

    lineages.sort_by_key(Vec::len);
    Vec::from_iter(lineages.iter().filter_map(|lineage| lineage.first().copied()))
}
