//! Keeps values that have left a task node from changing the real machine.
//!
//! A task node shares the memory of its test. So a guard that it returns or shares can be dropped elsewhere, where the calls of `std`
//! are real. Nothing shows which value makes a call, so the place decides:
//!
//! | the caller | a removal | another change of a file; a new socket or program |
//! |---|---|---|
//! | a task of `sim-io` on a node that has run a task node, or a value of `Run::shared` at its drop | has no effect | fails |
//! | any other code of the test | has no effect if a task node has created that path on its own disk | is real |
//!
//! Not here: raw system calls, which only a task node traps.

use std::cell::Cell;
use std::ffi::{c_int, c_long};
use std::path::{Path, PathBuf, absolute};
use std::sync::{Mutex, MutexGuard, PoisonError};

use sim_guard::watch::if_watched;
use sim_io::simulation::is_dropping_shared_values;
use sim_runtime::Handle;
use sim_runtime::export::is_exporting;

use super::node::TaskNodes;
use crate::native::memory::Memory;
use crate::syscalls::attempts::changes_named_file;
use crate::syscalls::table;

/// The real files and folders whose paths a task node has created on its disk. Only existing ones are listed, so random names of
/// temporary files do not add up.
static NAMESAKES: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

thread_local! {
    /// No two runs share a thread.
    static RUN_HAS_TASK_NODES: Cell<bool> = const { Cell::new(false) };
}

fn namesakes() -> MutexGuard<'static, Vec<PathBuf>> {
    NAMESAKES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// On the thread of a run.
pub(super) fn note_task_node() {
    RUN_HAS_TASK_NODES.set(true);
}

/// A call of a task node has succeeded.
pub(super) fn note_success(number: c_long, arguments: [u64; 6]) {
    let [first, second, third, fourth, ..] = arguments;
    let (folder, path) = match number {
        libc::SYS_openat if third as c_int & libc::O_CREAT != 0 => (first, second),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_mkdir => (HERE, first),
        libc::SYS_mkdirat => (first, second),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_rename | libc::SYS_link | libc::SYS_symlink => (HERE, second),
        RENAMEAT | libc::SYS_renameat2 | libc::SYS_linkat => (third, fourth),
        libc::SYS_symlinkat => (second, third),
        _ => return,
    };

    // Another folder would be one of the node.
    let path = (folder as c_int == libc::AT_FDCWD).then(|| real_path(folder, path)).flatten();
    if let Some(path) = path.filter(|path| path.symlink_metadata().is_ok()) {
        let mut namesakes = namesakes();
        if !namesakes.contains(&path) {
            namesakes.push(path);
        }
    }
}

/// The crate `libc` lacks it on AArch64.
const RENAMEAT: c_long = syscalls::Sysno::renameat as c_long;
#[cfg(target_arch = "x86_64")]
const HERE: u64 = libc::AT_FDCWD as u64;

/// Answers a call of code outside all nodes in place of Linux, or returns `None`. An error is its negated number.
pub(super) fn answer(number: c_long, arguments: [u64; 6]) -> Option<i64> {
    let removed = match number {
        #[cfg(target_arch = "x86_64")]
        libc::SYS_unlink | libc::SYS_rmdir => Some((HERE, arguments[0])),
        libc::SYS_unlinkat => Some((arguments[0], arguments[1])),
        _ => None,
    };
    if removed.is_none() && !RUN_HAS_TASK_NODES.get() || is_exporting() {
        return None;
    }

    let has_effect =
        matches!(number, libc::SYS_socket | libc::SYS_execve) || changes_named_file(number, arguments);
    if has_effect && is_beside_task_node() {
        if removed.is_none() {
            report(number);
            return Some(-i64::from(libc::EPERM));
        }
        return Some(0);
    }

    let (folder, path) = removed.filter(|_| !namesakes().is_empty())?;
    let path = sim_guard::unwatched(|| real_path(folder, path))?;
    namesakes().iter().any(|namesake| path.starts_with(namesake)).then_some(0)
}

/// The simulator's own calls are not watched.
fn is_beside_task_node() -> bool {
    let is_on_its_node = || {
        Handle::try_current().is_some_and(|world| world.device::<TaskNodes>().has_run_on(world.owner().node))
    };
    RUN_HAS_TASK_NODES.get() && (is_dropping_shared_values() || if_watched(is_on_its_node) == Some(true))
}

fn report(number: c_long) {
    if let Some((world, row)) = Handle::try_current().zip(table::row(number)) {
        world.refuse_call(&format!("{} on the real machine, beside a task node", row.number.name()));
    }
}

/// `folder` is a real descriptor, and `path` the address of a string.
fn real_path(folder: u64, path: u64) -> Option<PathBuf> {
    let path = Memory::OWN.path(path).ok()?;
    if folder as c_int == libc::AT_FDCWD {
        return absolute(path).ok();
    }
    Some(Path::new("/proc/self/fd").join((folder as c_int).to_string()).read_link().ok()?.join(path))
}
