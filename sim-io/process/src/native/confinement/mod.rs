//! Keeps the process of a test from changing the real machine. For executables with `sim-tokio`.
//!
//! ```text
//!   any thread or program of the test ──system call──► seccomp filter ──► supervisor ──► Linux runs it, or the test ends
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `calls` | the calls that the filter stops, and their targets |
//! | `paths` | the real file behind a path |
//! | `access` | who may reach a target |
//! | `node_paths` | the paths that task nodes have written on their own disks |
//! | `caller` | asks a stopped thread whose code it runs |
//! | `programs` | the programs that the test has started |
//! | `supervisor` | decides each call |
//! | `report` | the text of a denial |
//! | `runs` | confines only the runs, for code without the attribute |
//!
//! Landlock could refuse the same changes. But it tells nobody of a refusal, so a test that ignores the error would pass. It also cannot
//! tell a node from a script on the same thread, or allow a further path later.
//!
//! Invariants: a denied call ends the test; under the attribute, no code of the user runs on a thread without the filter, except in a node
//! process.
//! Not here: the calls of nodes, which the simulation answers; and defence against hostile code, which could change a path after its check.
#![allow(unsafe_code, reason = "these are the kernel's own interfaces")]

mod calls;
mod paths;
mod access;
pub(crate) mod node_paths;
mod caller;
mod programs;
mod supervisor;
mod report;
pub(crate) mod runs;

use std::io;
use std::net::ToSocketAddrs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use sim_guard::{exempt, unwatched};
use sim_runner::unconfined;
use sim_runtime::export::is_exporting;

use self::access::Places;
pub(super) use self::calls::UNCHECKED_MODE;
pub use self::node_paths::answer_guard;
pub use self::programs::start_program;
pub use self::runs::parent_of_runs;
use super::fiber::is_fiber;
use super::seccomp::{self, Listener};

/// Has the temporary folder of a test, in the environment of its process.
pub const FOLDER_VARIABLE: &str = "SIM_TOKIO_FOLDER";

/// The error says what this machine lacks.
static INSTALLED: OnceLock<Result<(), String>> = OnceLock::new();

/// Puts the filter on the calling thread, and so on all that it starts. Every call still passes, until [`begin`].
///
/// Call it before other threads exist, since those would stay without the filter.
pub fn install() -> Result<(), String> {
    let install = || {
        // A confined test has started this program, and its supervisor decides here too.
        if supervisor::is_present() {
            return Ok(());
        }

        if Path::new("/proc/self").read_link().ok() != Some(std::process::id().to_string().into()) {
            return Err(io::Error::other("/proc does not show this process"));
        }

        unconfined::start_thread();
        let listener = Listener::new(seccomp::stop_calls(&mut calls::filter())?);
        let answers = caller::install_handler()?;
        unconfined::call(|| supervisor::start(listener, answers))?;

        // SAFETY: the handler is a function of this executable.
        unsafe { libc::atexit(at_exit) };
        Ok(())
    };
    INSTALLED.get_or_init(|| install().map_err(explain)).clone()
}

fn explain(error: io::Error) -> String {
    match error.raw_os_error() {
        Some(libc::EBUSY) => {
            "another program intercepts system calls with a seccomp listener, and Linux allows only one"
                .to_owned()
        }
        _ => format!("it cannot supervise system calls with seccomp: {error}"),
    }
}

extern "C" fn at_exit() {
    if is_confined() && !runs::are_confined_alone() {
        // The supervisor takes calls in their order. So a test cannot pass while the call of a program or a thread is being denied.
        supervisor::is_present();
        programs::kill_all();
        supervisor::is_present();
    }
}

/// A node process has a copy of our statics, but not the filter.
fn is_confined() -> bool {
    matches!(INSTALLED.get(), Some(Ok(()))) && !is_exporting()
}

/// Confines this process from now on. The calling thread is that of the test. The error says what this machine lacks.
pub fn begin(temporary_folder: &Path, build_folders: &[PathBuf]) -> Result<(), String> {
    install()?;
    caller::note_thread_of_test();
    access::enforce(Places::new(temporary_folder, build_folders));
    Ok(())
}

/// Lets all code but that of nodes change `path` and everything below it.
///
/// # Panics
/// Within a node.
#[track_caller]
pub fn allow_path(path: &Path) {
    assert_outside_nodes("allow_path");
    unwatched(|| access::change(|places| places.add_path(path)));
}

/// Lets all code but that of nodes reach a server at `address`, or be that server.
///
/// # Panics
/// Within a node, and if the address cannot be resolved.
#[track_caller]
pub fn allow_server(address: impl ToSocketAddrs) {
    assert_outside_nodes("allow_server");
    let resolved = unwatched(|| exempt(|| address.to_socket_addrs()));
    let addresses = match resolved {
        Ok(addresses) => Vec::from_iter(addresses),
        Err(error) => panic!("invalid address for `allow_server`: {error}"),
    };
    access::change(|places| places.add_server(&addresses));
}

#[track_caller]
fn assert_outside_nodes(function: &str) {
    assert!(
        !is_fiber() && !is_exporting(),
        "`{function}` is called in a node, whose files and sockets are always simulated\n  \
         help: call it at the start of a test function that is not `async`. For an `async fn` that needs the real machine, use `#[tokio::test]` or `#[sim_io::test]`"
    );
}
