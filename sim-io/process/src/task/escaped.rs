//! Keeps code that has left a task node from changing the real machine.
//!
//! A task node shares the memory of its test. So a guard that it returns or shares can be dropped elsewhere, and a hook that it sets can be
//! called elsewhere, where the calls of `std` are real. Nothing shows which value makes a call, so the place decides:
//!
//! | the caller | a removal | another change of a file | a new program | a new socket |
//! |---|---|---|---|---|
//! | a task of `sim-io` on a node that has run a task node, or a value of `Run::shared` at its drop | has no effect | fails | fails | fails |
//! | a panic hook; or other code in the run of a test's body, such as its subscriber | has no effect | has no effect | fails | is real |
//! | a destructor anywhere else, for a path of a node | has no effect | has no effect | is real | is real |
//! | a script or an invariant | has no effect on a namesake | is real | is real | is real |
//! | code outside all runs | has no effect on a namesake | fails for a namesake | is real | is real |
//! | an exit handler after a body | has no effect | has no effect, but to create or write one outside a destructor, as code coverage does | is real | is real |
//!
//! A namesake is a real file whose path a task node has created on its own disk. The paths of a node are all that it has created, written or
//! asked for as folders.
//!
//! Not here: raw system calls, which only a task node traps; and the handlers of a task node for an exit or a fork, which `sim-tokio` does not register.

use std::backtrace::Backtrace;
use std::cell::Cell;
use std::ffi::{c_int, c_long};
use std::fs::File;
use std::os::fd::IntoRawFd;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;

use sim_guard::unwatched;
use sim_guard::watch::if_watched;
use sim_io::simulation::is_dropping_shared_values;
use sim_ordered::OrderedSet;
use sim_runtime::Handle;
use sim_runtime::export::is_exporting;
use sim_runtime::external::without_watchdog;
use sim_runtime::rng::hash_name;

use super::node::TaskNodes;
use crate::native::confinement::has_confined_thread;
use crate::native::fiber::is_fiber;
use crate::syscalls::attempts::changes_named_file;
use crate::syscalls::real_paths::{named_by, real_path};
use crate::syscalls::table;

const REFUSED: i64 = -(libc::EPERM as i64);
const NULL_DEVICE: &str = "/dev/null";

static PROCESS_HAS_TASK_NODES: AtomicBool = AtomicBool::new(false);
/// Then the process has no other test, and its runs have no script or invariant of the user.
static PROCESS_HAS_BODY: AtomicBool = AtomicBool::new(false);
static EXITS_AFTER_BODY: AtomicBool = AtomicBool::new(false);

/// The real files and folders whose paths a task node has created on its disk. Only existing ones are listed, so random names of
/// temporary files do not add up.
static NAMESAKES: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

/// The paths of nodes. They are kept as hashes, since each seed may add random names.
static PATHS_OF_NODES: Mutex<OrderedSet<u64>> = Mutex::new(OrderedSet::new());

thread_local! {
    /// No two runs share a thread.
    static RUN_HAS_TASK_NODES: Cell<bool> = const { Cell::new(false) };
}

fn namesakes() -> MutexGuard<'static, Vec<PathBuf>> {
    NAMESAKES.lock().unwrap_or_else(PoisonError::into_inner)
}

fn paths_of_nodes() -> MutexGuard<'static, OrderedSet<u64>> {
    PATHS_OF_NODES.lock().unwrap_or_else(PoisonError::into_inner)
}

fn hash_of(path: &Path) -> u64 {
    hash_name(path.to_string_lossy().trim_end_matches('/'))
}

/// On the thread of a run.
pub(super) fn note_task_node(is_body: bool) {
    PROCESS_HAS_TASK_NODES.store(true, Ordering::Relaxed);
    PROCESS_HAS_BODY.fetch_or(is_body, Ordering::Relaxed);
    RUN_HAS_TASK_NODES.set(true);
}

/// Whether a task node has run on the calling thread.
pub(super) fn is_thread_of_run() -> bool {
    RUN_HAS_TASK_NODES.get()
}

/// The exit handlers are about to run. One may drop a guard that a body has left in a static.
pub fn note_exit() {
    let has_body = PROCESS_HAS_BODY.load(Ordering::Relaxed) || has_confined_thread();
    EXITS_AFTER_BODY.store(has_body, Ordering::Relaxed);
}

/// A call of a task node has returned.
pub(super) fn note_call(number: c_long, arguments: [u64; 6], has_succeeded: bool) {
    // `create_dir_all` is content with a folder that exists.
    if !has_succeeded && !is_mkdir(number) {
        return;
    }

    let [first, second, third, fourth, ..] = arguments;
    let (folder, path) = match number {
        libc::SYS_openat if changes_named_file(number, arguments) => (first, second),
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
    let Some(path) = path else { return };
    paths_of_nodes().insert(hash_of(&path));

    let is_created = has_succeeded && (number != libc::SYS_openat || third as c_int & libc::O_CREAT != 0);
    if is_created && path.symlink_metadata().is_ok() {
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
    let exits_after_body = EXITS_AFTER_BODY.load(Ordering::Relaxed);
    if !exits_after_body && !PROCESS_HAS_TASK_NODES.load(Ordering::Relaxed) || is_exporting() {
        return None;
    }
    // A handler of a system call runs on the node's fiber. It calls no code of the user, except the subscriber of a body.
    let has_body = PROCESS_HAS_BODY.load(Ordering::Relaxed);
    if is_fiber() && !has_body {
        return None;
    }
    let changes_file = number == libc::SYS_fchmod || changes_named_file(number, arguments);
    if !changes_file && !matches!(number, libc::SYS_socket | libc::SYS_execve) {
        return None;
    }

    if exits_after_body && changes_file {
        return answer_at_exit(number, arguments);
    }
    if is_beside_task_node() {
        if is_removal(number) {
            return Some(0);
        }
        report(number);
        return Some(REFUSED);
    }
    if number == libc::SYS_socket {
        return None;
    }

    // The simulator itself writes to the memory of node processes.
    let paths = unwatched(|| named_by(number, arguments));
    if changes_file && paths.iter().all(|path| path.starts_with("/proc") || path == Path::new(NULL_DEVICE)) {
        return None;
    }

    let is_in_run = RUN_HAS_TASK_NODES.get() || is_fiber() || if_watched(|| ()).is_some();
    if is_in_run && has_body || is_in_panic_hook() {
        return Some(without_effect(number));
    }

    // A guard that a node has made is meant for the node's disk, wherever it is dropped.
    if changes_file && paths.iter().any(|path| is_of_node(path, number)) && is_in_destructor() {
        return Some(without_effect(number));
    }

    let is_namesake = |path: &PathBuf| namesakes().iter().any(|namesake| path.starts_with(namesake));
    match changes_file && paths.iter().any(is_namesake) {
        true if is_removal(number) => Some(0),
        true if !is_in_run => Some(REFUSED),
        _ => None,
    }
}

/// For a change of a file by an exit handler after a body.
fn answer_at_exit(number: c_long, arguments: [u64; 6]) -> Option<i64> {
    if !may_create(number) {
        return Some(0);
    }

    // A look at the stack takes seconds, which each test would pay in a build for coverage. That also makes the folders of its files.
    let is_harmless = |path: &PathBuf| {
        let is_profile = path.extension().is_some_and(|it| it == "profraw" || it == "gcda");
        is_profile || path == Path::new(NULL_DEVICE) || is_mkdir(number) && path.exists()
    };
    if unwatched(|| named_by(number, arguments).iter().all(is_harmless)) || !is_in_destructor() {
        return None;
    }
    Some(without_effect(number))
}

/// Whether a call with this `number` is about a path of a node, or takes something out of one of its folders.
fn is_of_node(path: &Path, number: c_long) -> bool {
    // Such a folder also has the files of the test, which must still write there and remove its temporary ones.
    let temporary = unwatched(std::env::temp_dir);
    let folders =
        path.ancestors().skip(1).filter(|folder| !may_create(number) && !temporary.starts_with(folder));

    let known = paths_of_nodes();
    folders.chain([path]).any(|path| known.contains(&hash_of(path)))
}

fn is_removal(number: c_long) -> bool {
    #[cfg(target_arch = "x86_64")]
    if matches!(number, libc::SYS_unlink | libc::SYS_rmdir) {
        return true;
    }
    number == libc::SYS_unlinkat
}

fn may_create(number: c_long) -> bool {
    number == libc::SYS_openat || is_mkdir(number)
}

fn is_mkdir(number: c_long) -> bool {
    #[cfg(target_arch = "x86_64")]
    if number == libc::SYS_mkdir {
        return true;
    }
    number == libc::SYS_mkdirat
}

/// Only the stack tells a hook from the destructors that run after it, which may be those of the test.
fn is_in_panic_hook() -> bool {
    thread::panicking() && stack().contains("panic_with_hook")
}

fn is_in_destructor() -> bool {
    let stack = stack();
    ["drop_in_place", "drop_glue", "Drop>::drop"].iter().any(|name| stack.contains(name))
}

fn stack() -> String {
    without_watchdog(|| unwatched(|| Backtrace::force_capture().to_string()))
}

/// At an error, a hook or a subscriber may panic, and so fail a correct test or abort its process.
fn without_effect(number: c_long) -> i64 {
    match number {
        libc::SYS_execve => REFUSED,
        libc::SYS_openat => {
            let null = unwatched(|| File::options().read(true).write(true).open(NULL_DEVICE));
            null.map_or(REFUSED, |null| null.into_raw_fd().into())
        }
        _ => 0,
    }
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
