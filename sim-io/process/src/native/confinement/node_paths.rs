//! The paths that task nodes have created, written or asked for as folders, on their own disks.
//!
//! A task node shares the memory of its test, so a guard for such a path can be dropped outside the node, where the same path is a real one.

use std::ffi::c_long;
use std::path::{Path, absolute};
use std::sync::{Mutex, MutexGuard, PoisonError};

use sim_guard::unwatched;
use sim_ordered::OrderedSet;
use sim_runner::confined;
use sim_runtime::export::is_exporting;
use sim_runtime::rng::hash_name;

use super::caller::Stack;
use super::calls::{self, Change, Target};
use super::paths::RealPath;
use super::{is_confined, runs};
use crate::native::fiber::is_fiber;
use crate::native::memory::Memory;
use crate::native::seccomp::SystemCall;

/// They are kept as hashes, since each seed may add random names.
static PATHS: Mutex<OrderedSet<u64>> = Mutex::new(OrderedSet::new());

fn paths() -> MutexGuard<'static, OrderedSet<u64>> {
    PATHS.lock().unwrap_or_else(PoisonError::into_inner)
}

fn hash_of(path: &Path) -> u64 {
    hash_name(path.to_string_lossy().trim_end_matches('/'))
}

/// A call of a task node has returned.
pub(crate) fn note_call(number: c_long, arguments: [u64; 6], has_succeeded: bool) {
    if let Some((address, change)) = calls::written_name(number, arguments)
        // `create_dir_all` is content with a folder that exists.
        && (has_succeeded || change == Change::NewFolder)
        && let Some(path) = Memory::OWN.path(address).ok().and_then(|path| absolute(path).ok())
    {
        paths().insert(hash_of(&path));
    }
}

/// Whether a change is about a path of a node, or takes something out of one of its folders.
pub(super) fn contains(path: &RealPath, change: Change, temporary_folder: &Path) -> bool {
    // Such a folder also has the temporary files of the test.
    let is_emptied = |folder: &&Path| {
        matches!(change, Change::Removal | Change::Rename) && !temporary_folder.starts_with(folder)
    };

    let known = paths();
    [&path.named, &path.resolved].into_iter().any(|path| {
        let folders = path.ancestors().skip(1).filter(is_emptied);
        folders.chain([path.as_path()]).any(|path| known.contains(&hash_of(path)))
    })
}

/// The own thread of a plain `#[test]` has no filter, and can drop a value of a node after the run. There, this answers a function of libc
/// in place of Linux if a destructor calls it for a path of a node. An error is its negated number.
pub fn answer_guard(number: c_long, arguments: [u64; 6]) -> Option<i64> {
    // In this order, since a fork can find the lock held.
    if !calls::changes_named_file(number, arguments) || is_exporting() || is_fiber() {
        return None;
    }
    let has_filter = if runs::are_confined_alone() { confined::is_for_runs() } else { is_confined() };
    if has_filter || paths().is_empty() {
        return None;
    }

    unwatched(|| {
        let targets =
            calls::targets(&SystemCall::planned(std::process::id() as _, number, arguments)).ok()?;
        let change = targets.into_iter().find_map(|target| match target {
            Target::File(path, change) => contains(&path, change, &std::env::temp_dir()).then_some(change),
            _ => None,
        })?;
        let result = if change == Change::Removal { 0 } else { -i64::from(libc::EPERM) };
        Stack::of_this_thread().has_destructor.then_some(result)
    })
}
