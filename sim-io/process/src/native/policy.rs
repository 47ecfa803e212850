//! Decides which system calls of a node the real kernel runs. A call that this file does not list is denied.
//!
//! ```text
//!   HARMLESS ──the table of calls chooses──► the filter lets the call pass
//!   Answer ──Policy::check──► Reply ──► Listener::reply
//!                        └──► Denial
//! ```
//!
//! Invariants: only this file creates a [`Reply`]. A node opens no real file. Its only real descriptors are
//! lent for one call, and are read-only or have no name, so Linux itself refuses writable shared mappings of real files.
//! Not here: which files are granted (`grants`).

use std::ffi::c_int;
use std::io;
use std::ops::RangeInclusive;
use std::os::fd::RawFd;

use super::memory::{Memory, zeroed};
use super::seccomp::{Answer, Arguments, SystemCall, Unsupervised};
use crate::abi::Errno;

/// Calls that affect only the memory and threads of the caller. Only these may pass the filter.
const HARMLESS: Unsupervised = &[
    (libc::SYS_brk, Arguments::Any),
    (libc::SYS_munmap, Arguments::Any),
    (libc::SYS_mremap, Arguments::Any),
    (libc::SYS_mprotect, Arguments::Any),
    (libc::SYS_membarrier, Arguments::Any),
    (libc::SYS_rseq, Arguments::Any),
    (libc::SYS_rt_sigaction, Arguments::Any),
    (libc::SYS_mincore, Arguments::Any),
    (libc::SYS_exit, Arguments::Any),
    (libc::SYS_rt_sigreturn, Arguments::Any),
    (libc::SYS_sigaltstack, Arguments::Any),
    (libc::SYS_restart_syscall, Arguments::Any),
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_arch_prctl, Arguments::Any),
    // Memory without a file.
    (libc::SYS_mmap, Arguments::Only(4, NO_FILE)),
    (libc::SYS_madvise, Arguments::Only(2, MADVISE_ADVICE)),
    (libc::SYS_prctl, Arguments::Only(0, PRCTL_OPTIONS)),
];

/// The descriptor of an anonymous mapping.
pub(crate) const NO_FILE: &[RangeInclusive<c_int>] = &[RangeInclusive::new(-1, -1)];

/// Without `MADV_HWPOISON` and `MADV_SOFT_OFFLINE`, which take physical pages from the machine.
pub(crate) const MADVISE_ADVICE: &[RangeInclusive<c_int>] = &[
    0..=25,    // MADV_NORMAL to MADV_COLLAPSE
    102..=103, // MADV_GUARD_INSTALL, MADV_GUARD_REMOVE
];

/// The options for the caller's own memory and processor state.
pub(crate) const PRCTL_OPTIONS: &[RangeInclusive<c_int>] = &[
    5..=6,                     // PR_GET_UNALIGN, PR_SET_UNALIGN
    9..=14,                    // PR_GET_FPEMU to PR_SET_TIMING
    19..=20,                   // PR_GET_ENDIAN, PR_SET_ENDIAN
    31..=34,                   // PR_TASK_PERF_EVENTS_DISABLE to PR_MCE_KILL_GET
    41..=46,                   // PR_SET_THP_DISABLE to PR_GET_FP_MODE
    50..=56,                   // PR_SVE_SET_VL to PR_GET_TAGGED_ADDR_CTRL
    60..=61,                   // PR_PAC_SET_ENABLED_KEYS, PR_PAC_GET_ENABLED_KEYS
    63..=66,                   // PR_SME_SET_VL to PR_GET_MDWE
    0x5356_4d41..=0x5356_4d41, // PR_SET_VMA
];

/// No namespace, cgroup or pidfd, and nothing that escapes the tracer.
const CLONE_FLAGS: c_int = libc::CLONE_THREAD
    | libc::CLONE_PARENT
    | libc::CLONE_VM
    | libc::CLONE_FS
    | libc::CLONE_FILES
    | libc::CLONE_SIGHAND
    | libc::CLONE_SETTLS;

/// An answer that the policy has approved for one call.
#[derive(Debug)]
pub(crate) struct Reply {
    call: SystemCall,
    answer: Answer,
}

impl Reply {
    /// The reply to a planned call, which has now arrived as `call`.
    pub(super) fn of_received(self, call: &SystemCall) -> Self {
        assert_eq!((call.number, call.arguments), (self.call.number, self.call.arguments));
        Self { call: *call, ..self }
    }

    /// Skips the policy, to test the second barrier alone.
    #[cfg(test)]
    pub(super) fn unchecked(call: &SystemCall) -> Self {
        Self { call: *call, answer: Answer::Native }
    }

    pub(crate) fn call(&self) -> &SystemCall {
        &self.call
    }

    pub(crate) fn answer(&self) -> Answer {
        self.answer
    }
}

/// Why the real kernel must not run a call.
#[derive(Debug)]
pub(crate) enum Denial {
    /// The call fails with this error.
    Fails(Errno),
    /// The policy has no rule for the call with this description.
    Unlisted(String),
}

impl Denial {
    pub(crate) fn errno(&self) -> Errno {
        match self {
            Self::Fails(errno) => *errno,
            Self::Unlisted(_) => Errno(libc::ENOSYS),
        }
    }
}

impl From<Errno> for Denial {
    fn from(errno: Errno) -> Self {
        Self::Fails(errno)
    }
}

impl From<io::Error> for Denial {
    fn from(error: io::Error) -> Self {
        Self::Fails(error.into())
    }
}

fn require(condition: bool, otherwise: c_int) -> Result<(), Denial> {
    if condition { Ok(()) } else { Err(Errno(otherwise).into()) }
}

/// The policy of one program and its descendants.
#[derive(Debug)]
pub(crate) struct Policy {
    unsupervised: Unsupervised,
}

impl Policy {
    /// # Panics
    /// If a call would pass the filter that is not known to be harmless.
    pub(super) fn new(unsupervised: Unsupervised) -> Self {
        for rule @ (number, _) in unsupervised {
            let is_harmless = HARMLESS.contains(rule) || HARMLESS.contains(&(*number, Arguments::Any));
            assert!(is_harmless, "{rule:?} must not pass the filter");
        }
        Self { unsupervised }
    }

    pub(super) fn is_supervised(&self, call: &SystemCall) -> bool {
        !lists(self.unsupervised, call)
    }

    /// Approves `answer` for a call of the real `process`, from the arguments alone: only `execve` relies on a check of the handler.
    pub(super) fn check(&self, process: c_int, call: &SystemCall, answer: Answer) -> Result<Reply, Denial> {
        match answer {
            Answer::Value(_) | Answer::Error(_) | Answer::Restart | Answer::NoReturn => {}
            Answer::Native => sim_guard::unwatched(|| self.check_native(call))?,
            Answer::NativeWith { descriptor, number } => {
                sim_guard::unwatched(|| self.check_lent(process, call, descriptor, number))?
            }
        }
        Ok(Reply { call: *call, answer })
    }

    fn check_native(&self, call: &SystemCall) -> Result<(), Denial> {
        let [a, _, _, d, ..] = call.arguments;
        match call.number {
            _ if lists(HARMLESS, call) => Ok(()),
            libc::SYS_clone if a & !(CLONE_FLAGS as u64) == 0 => Ok(()),
            libc::SYS_mmap => require(d as c_int & libc::MAP_ANONYMOUS != 0, libc::EBADF),
            // The handler has looked up the program and its interpreters among the visible files.
            libc::SYS_execve => Ok(()),
            _ => Err(unlisted(call)),
        }
    }

    /// The node gets the simulator's `descriptor` as `number`.
    fn check_lent(
        &self,
        process: c_int,
        call: &SystemCall,
        descriptor: RawFd,
        number: RawFd,
    ) -> Result<(), Denial> {
        require(may_lend(descriptor), libc::EBADF)?;
        let [a, b, _, _, e, _] = call.arguments;
        match call.number {
            libc::SYS_mmap => require(e as c_int == number, libc::EBADF),
            libc::SYS_execveat => {
                require(a as c_int == number && Memory(process).get::<u8>(b)? == 0, libc::EBADF)
            }
            _ => Err(unlisted(call)),
        }
    }
}

fn lists(rules: Unsupervised, call: &SystemCall) -> bool {
    rules.iter().any(|(number, arguments)| *number == call.number && arguments.matches(&call.arguments))
}

fn unlisted(call: &SystemCall) -> Denial {
    Denial::Unlisted(call.name())
}

/// Whether no real file can be changed through the simulator's `descriptor`.
#[allow(unsafe_code, reason = "the descriptor is only a number")]
fn may_lend(descriptor: RawFd) -> bool {
    let mut status = zeroed::<libc::stat>();
    // SAFETY: both calls only inspect the descriptor, and the status may be written.
    unsafe {
        libc::fcntl(descriptor, libc::F_GETFL) & libc::O_ACCMODE == libc::O_RDONLY
            || libc::fstat(descriptor, &raw mut status) == 0 && status.st_nlink == 0
    }
}

#[cfg(test)]
mod tests {
    use std::ffi::c_long;
    use std::os::fd::AsRawFd;

    use super::*;

    fn approves(number: c_long, arguments: [u64; 6], answer: Answer) -> bool {
        Policy::new(&[]).check(0, &SystemCall::planned(0, number, arguments), answer).is_ok()
    }

    #[test]
    fn a_handler_cannot_pass_other_calls_to_linux() {
        for number in
            [libc::SYS_openat, libc::SYS_write, libc::SYS_socket, libc::SYS_kill, libc::SYS_setsid, 9_999]
        {
            assert!(!approves(number, [0; 6], Answer::Native), "{number}");
        }
        let clones = |flags: c_int| approves(libc::SYS_clone, [flags as u64, 0, 0, 0, 0, 0], Answer::Native);
        assert_eq!(
            [libc::CLONE_PARENT, libc::CLONE_UNTRACED, libc::CLONE_NEWUSER].map(clones),
            [true, false, false]
        );
    }

    #[test]
    fn a_writable_file_is_lent_only_without_a_name() {
        let (file, name) = tempfile::NamedTempFile::new().unwrap().into_parts();
        let is_lent = || {
            approves(libc::SYS_mmap, [0; 6], Answer::NativeWith { descriptor: file.as_raw_fd(), number: 0 })
        };
        assert!(!is_lent());
        drop(name);
        assert!(is_lent());
    }

    #[test]
    #[should_panic(expected = "must not pass the filter")]
    fn the_table_cannot_widen_the_filter() {
        Policy::new(&[(libc::SYS_mmap, Arguments::Any)]);
    }
}
