//! Runs test programs on the real kernel, whose results a node must match.
//!
//! A native program has a process and an empty working folder of its own. Like a node, it is root only on request. It may use only loopback.
#![allow(unsafe_code, reason = "fork and namespaces are C's")]
#![expect(clippy::disallowed_methods, reason = "the processes and files are real")]

use std::fmt::Debug;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;
use std::{env, io, mem, ptr};

use sim_io::Simulation;
use sim_process::process;
use tempfile::TempDir;

const NOBODY: u32 = 65_534;

/// Runs `program` natively. The result is a simulation in which it must return the same value.
///
/// ```text
/// #[sim_io::test(seeds = 3, check_determinism)]
/// fn a_folder_cannot_be_read() -> Simulation {
///     same_in_a_node(|| fs::read("."))
/// }
/// ```
pub fn same_in_a_node<T: Debug>(program: impl Fn() -> T + Clone + Send + Sync + 'static) -> Simulation {
    let native = natively(|| format!("{:#?}", program()));
    Simulation::new("same in a node").workloads(1, move |_| {
        let (native, program) = (native.clone(), program.clone());
        process(move || compare(&native, &format!("{:#?}", program())))
    })
}

fn compare(native: &str, simulated: &str) -> io::Result<()> {
    if native == simulated {
        return Ok(());
    }
    let equal = native.lines().zip(simulated.lines()).take_while(|(a, b)| a == b).count();
    let [native, simulated] = [native, simulated].map(|text| {
        text.lines().skip(equal.saturating_sub(2)).take(5).map(str::trim).collect::<Vec<_>>().join(" ")
    });
    Err(io::Error::other(format!("line {} differs: `{native}` on Linux, `{simulated}` in a node", equal + 1)))
}

/// Runs `program` in a fork of this process. The test must have the attribute `sim_io::test`, so that it runs alone.
pub fn natively(program: impl FnOnce() -> String) -> String {
    assert!(sim_runner::alone::is_alone(), "the test needs the attribute `sim_io::test`");
    let folder = folder();
    let (home, result) = (folder.path().join("home"), folder.path().join("result"));
    // SAFETY: no other test runs in this process.
    let child = unsafe { libc::fork() };
    if child == 0 {
        let ended = catch_unwind(AssertUnwindSafe(|| {
            leave_root().unwrap();
            fs::create_dir(&home).and_then(|()| env::set_current_dir(&home)).unwrap();
            fs::write(&result, program()).unwrap();
        }));
        // SAFETY: ends the fork without the destructors of the test.
        unsafe { libc::_exit(ended.is_err().into()) };
    }
    let mut status = 0;
    // SAFETY: `status` is writable.
    assert_eq!(unsafe { libc::waitpid(child, &raw mut status, 0) }, child);
    assert_eq!(status, 0, "the wait status of the native run");
    fs::read_to_string(result).unwrap()
}

/// Repeats a native program that fails, with longer pauses: a busy Linux may delay any thread beyond the end of a sleep.
pub fn with_longer_pauses<E>(mut attempt: impl FnMut(Duration) -> Result<(), E>) -> Result<(), E> {
    let mut attempt = |pause_ms| attempt(Duration::from_millis(pause_ms));
    [200, 1_000, 3_000, 10_000]
        .into_iter()
        .fold(attempt(50), |result, pause_ms| result.or_else(|_| attempt(pause_ms)))
}

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// A temporary folder that belongs to the user of native programs.
pub fn folder() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    fs::set_permissions(&folder, Permissions::from_mode(0o755)).unwrap();
    if is_root() {
        chown(&folder, Some(NOBODY), Some(NOBODY)).unwrap();
    }
    folder
}

/// Gives the process of a native program the signals and the umask of a node. Root becomes `nobody`, in a network namespace of its
/// own where that is permitted.
pub fn leave_root() -> io::Result<()> {
    test_support::signals::reset();
    let check = |result| if result < 0 { Err(io::Error::last_os_error()) } else { Ok(result) };
    // SAFETY: the calls change only this process, and `request` is a valid `ifreq`.
    unsafe {
        libc::umask(0o022);
        if !is_root() {
            return Ok(());
        }
        if libc::unshare(libc::CLONE_NEWNET) == 0 {
            let mut request: libc::ifreq = mem::zeroed();
            request.ifr_name[..2].copy_from_slice(&[b'l' as _, b'o' as _]);
            request.ifr_ifru.ifru_flags = libc::IFF_UP as _;
            let socket = check(libc::socket(libc::AF_INET, libc::SOCK_DGRAM, 0))?;
            check(libc::ioctl(socket, libc::SIOCSIFFLAGS, &raw const request))?;
            libc::close(socket);
        }
        check(libc::setgroups(0, ptr::null()))?;
        check(libc::setgid(NOBODY))?;
        check(libc::setuid(NOBODY))?;
        // Otherwise `/proc/self` stays root's.
        check(libc::prctl(libc::PR_SET_DUMPABLE, 1)).map(drop)
    }
}

/// Docker's default capabilities.
const CONTAINER_CAPABILITIES: u64 = 0xa804_25fb;

pub fn can_make_container(with_process_one: bool) -> bool {
    const SYS_ADMIN: u64 = 1 << 21;
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let held = status.lines().find_map(|line| line.strip_prefix("CapEff:\t")).unwrap();
    let needed = CONTAINER_CAPABILITIES | if with_process_one { SYS_ADMIN } else { 0 };
    // A user namespace may have no user but root.
    let has_all_users = fs::read_to_string("/proc/self/uid_map").unwrap().contains("4294967295");
    is_root() && has_all_users && needed & !u64::from_str_radix(held, 16).unwrap() == 0
}

/// Leaves root with the capabilities of a container from its next `execve` on. `with_process_one` makes its next child process 1.
pub fn enter_container(with_process_one: bool) -> io::Result<()> {
    test_support::signals::reset();
    // SAFETY: the calls change only this process, and the list of groups has one entry.
    let results = unsafe {
        libc::umask(0o022);
        for capability in (0..64).filter(|number: &u64| CONTAINER_CAPABILITIES >> number & 1 == 0) {
            libc::prctl(libc::PR_CAPBSET_DROP, capability);
        }
        [libc::setgroups(1, &0), libc::unshare(if with_process_one { libc::CLONE_NEWPID } else { 0 })]
    };
    if results == [0, 0] { Ok(()) } else { Err(io::Error::last_os_error()) }
}

#[sim_io::test(seeds = 1)]
#[should_panic(expected = "line 1 differs")]
fn a_difference_fails_the_test() -> Simulation {
    same_in_a_node(|| env::current_dir().unwrap())
}
