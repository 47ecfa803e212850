//! Tries the kernel's interfaces for node processes on a short-lived child, and names the cure if one is missing or forbidden.
//!
//! Versions and settings only choose the advice: a distribution may have added a feature to an old kernel.
//! Not here: fixed addresses (`layout`) and Landlock, without which nodes still run.
#![allow(unsafe_code, reason = "fork is C's")]
#![expect(clippy::disallowed_methods, reason = "the machine is real")]

use std::fs;
use std::io::{self, Read, Write};
use std::sync::OnceLock;
use std::sync::atomic::AtomicU8;

use sim_runner::{isolation, nested, unconfined};
use sim_runtime::marks::HELP;

use super::host_call::HostCall;
use super::memory::Memory;
use super::tree::RealGroup;
use super::{ptrace, seccomp};

/// The advice for a system call that a seccomp profile forbids.
const ALLOW_IT: &str = "allow it in the seccomp profile of the container, as `docker run --security-opt seccomp=unconfined` does";

enum Obstacle {
    /// `faultrun test` runs this process.
    Simulated,
    Fork(io::Error),
    Seccomp(io::Error),
    Ptrace(io::Error),
    MemoryAccess,
    Proc(io::Error),
}

/// Checks that node processes can run on this machine.
///
/// # Errors
/// The cause, and a line with its cure.
pub fn check_machine() -> Result<(), String> {
    static RESULT: OnceLock<Result<(), String>> = OnceLock::new();
    let setting = |name: &str| fs::read_to_string(format!("/proc/sys/kernel/{name}")).unwrap_or_default();
    let explain = |it: Obstacle| it.explain(setting("osrelease").trim(), setting("yama/ptrace_scope").trim());
    // Other simulations must be able to fork while this one waits for the result.
    sim_guard::unwatched(|| {
        isolation::outside(|| RESULT.get_or_init(|| unconfined::call(probe).map_err(explain)))
    })
    .clone()
}

/// For a node that cannot start. If the cause is that `faultrun test` runs this process, tells it so, and returns that cause.
pub(crate) fn note_nested_node() -> Option<String> {
    let is_nested = sim_guard::unwatched(|| HostCall::NestedNode.try_send(&[]));
    is_nested.then(|| Obstacle::Simulated.explain("", ""))
}

fn probe() -> Result<(), Obstacle> {
    if nested::outer().is_some() {
        return Err(Obstacle::Simulated);
    }

    let (mut ours, mut theirs) = io::pipe().map_err(Obstacle::Fork)?;
    let mut errno = [0; 4];
    // SAFETY: the child only makes system calls, so it needs no lock.
    let child = match unsafe { libc::fork() } {
        -1 => return Err(Obstacle::Fork(io::Error::last_os_error())),
        0 => {
            // SAFETY: only integers.
            unsafe { libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL) };
            let error = seccomp::try_listener().err().and_then(|error| error.raw_os_error());
            let _ = theirs.write_all(&error.unwrap_or(0).to_ne_bytes());
            loop {
                // SAFETY: it has no demands.
                unsafe { libc::pause() };
            }
        }
        id => RealGroup::new(id),
    };
    drop(theirs);
    // A profile can also kill the caller.
    match ours.read_exact(&mut errno).map_or(libc::EPERM, |()| i32::from_ne_bytes(errno)) {
        0 => {}
        errno => return Err(Obstacle::Seccomp(io::Error::from_raw_os_error(errno))),
    }
    ptrace::seize(child.id).map_err(|errno| Obstacle::Ptrace(errno.into()))?;
    static SCRATCH: AtomicU8 = AtomicU8::new(0);
    let (memory, address) = (Memory(child.id), SCRATCH.as_ptr() as u64);
    memory
        .get::<u8>(address)
        .and_then(|byte| memory.put(address, byte))
        .map_err(|_| Obstacle::MemoryAccess)?;
    fs::File::open(format!("/proc/{}/maps", child.id)).map(drop).map_err(Obstacle::Proc)
}

impl Obstacle {
    fn explain(&self, release: &str, ptrace_scope: &str) -> String {
        let (cause, cure) = match self {
            Self::Simulated => (
                "it is itself simulated, by `faultrun test`".to_owned(),
                "run this test without faultrun, as with plain `cargo test`",
            ),
            Self::Fork(error) => (
                format!("it cannot start another process: {error}"),
                "raise `ulimit -u` and `ulimit -n`, or the container's limit on processes",
            ),
            Self::Seccomp(error) => match error.raw_os_error() {
                Some(libc::EINVAL | libc::ENOSYS) => (
                    format!("its kernel ({release}) lacks the seccomp notifications of Linux 5.19"),
                    "use Linux 5.19 or later: on Ubuntu 22.04 install `linux-generic-hwe-22.04`, and for WSL2 run `wsl --update`. \
                     A container needs such a host, and no emulator such as QEMU, Rosetta or gVisor",
                ),
                Some(libc::EBUSY) => (
                    "another program intercepts system calls with a seccomp listener, and Linux allows only one".to_owned(),
                    "on WSL2, mirrored networking does so: set `networkingMode=nat` in `.wslconfig`, and run `wsl --shutdown`. \
                     Elsewhere, run outside the sandbox or container that has the listener",
                ),
                _ => (format!("the system call `seccomp` is forbidden: {error}"), ALLOW_IT),
            },
            Self::Ptrace(_) if matches!(ptrace_scope, "2" | "3") => (
                format!("Yama forbids `ptrace` (kernel.yama.ptrace_scope is {ptrace_scope})"),
                match ptrace_scope {
                    "2" => "run `sudo sysctl kernel.yama.ptrace_scope=1`, or use `docker run --cap-add SYS_PTRACE`",
                    _ => "set `kernel.yama.ptrace_scope=1` in /etc/sysctl.d, and reboot",
                },
            ),
            Self::Ptrace(error) => (
                format!("the system call `ptrace` is forbidden, or a tool such as `strace -f` uses it already: {error}"),
                ALLOW_IT,
            ),
            Self::MemoryAccess => {
                ("the system call `process_vm_readv` or `process_vm_writev` is forbidden".to_owned(), ALLOW_IT)
            }
            Self::Proc(error) => (format!("/proc does not show its processes: {error}"), "run `mount -t proc proc /proc`"),
        };
        format!("this machine cannot run simulated processes: {cause}{HELP}{cure}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn yama_is_named_only_if_it_forbids_tracing_a_child() {
        let refusal = Obstacle::Ptrace(io::Error::from_raw_os_error(libc::EPERM));
        for (scope, cure) in [("", "seccomp"), ("1", "seccomp"), ("2", "sudo sysctl"), ("3", "reboot")] {
            assert!(refusal.explain("6.1", scope).contains(cure), "{scope}");
        }
    }
}
