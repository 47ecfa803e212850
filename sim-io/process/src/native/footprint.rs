//! The real memory that processes occupy, and that the machine has left. Most of these figures differ from run to run.
#![expect(clippy::disallowed_methods, reason = "the memory is real")]

use std::ffi::c_int;
use std::fs::{self, File};
use std::io::Read;
use std::time::Duration;

use rustix::process::{Resource, getrlimit};
use sim_guard::unwatched;

use super::memory::{Memory, zeroed};

/// The sum of some lines such as `VmData: 12 kB`, in a file below `/proc`.
fn sum_bytes(path: &str, names: &[&str]) -> Option<u64> {
    // With room for all of it, the file takes two reads instead of eight.
    let mut bytes = Vec::with_capacity(4_096);
    unwatched(|| File::open(format!("/proc/{path}"))?.take(u64::MAX).read_to_end(&mut bytes)).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    let kib = |name| {
        let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
        value.split_whitespace().next()?.parse::<u64>().ok()
    };
    names.iter().map(|name| Some(kib(*name)? << 10)).sum()
}

impl Memory {
    /// The size of the private writable mappings, without the first stack. Only the calls of the process decide it.
    pub(crate) fn data_kib(self) -> u64 {
        self.status_bytes(&["VmData"]) >> 10
    }

    /// The pages that it has touched and their page tables, without those of real files. Shared pages count in full.
    pub(crate) fn occupied_bytes(self) -> u64 {
        self.status_bytes(&["RssAnon", "RssShmem", "VmSwap", "VmPTE"])
    }

    /// The same with shared pages divided among their processes. It is slow, since Linux visits each page.
    pub(crate) fn proportional_bytes(self) -> u64 {
        let pages = sum_bytes(&format!("{}/smaps_rollup", self.0), &["Pss_Anon", "Pss_Shmem", "SwapPss"]);
        pages.map_or_else(|| self.occupied_bytes(), |pages| pages + self.status_bytes(&["VmPTE"]))
    }

    /// The largest size that its address space has had.
    pub(crate) fn peak_reserved_bytes(self) -> u64 {
        self.status_bytes(&["VmPeak"])
    }

    fn status_bytes(self, names: &[&str]) -> u64 {
        sum_bytes(&format!("{}/status", self.0), names).unwrap_or(0)
    }
}

/// Whether less than a twentieth of the machine's memory is available.
pub(crate) fn is_machine_short() -> bool {
    let [available, total] = ["MemAvailable", "MemTotal"].map(|name| sum_bytes("meminfo", &[name]));
    available.zip(total).is_some_and(|(available, total)| available < total / 20)
}

/// The lowest limit on memory that nodes inherit from the shell, in bytes, and its command.
pub(crate) fn shell_limit() -> Option<(u64, &'static str)> {
    let limits = [(Resource::As, "ulimit -v"), (Resource::Data, "ulimit -d")];
    limits.into_iter().filter_map(|(resource, command)| Some((getrlimit(resource).current?, command))).min()
}

/// If the machine or the container runs out of memory, Linux kills `process` and its descendants before the user's other programs.
pub(super) fn prefer_for_oom_kill(process: c_int) {
    // Nodes also run where this is forbidden.
    let _ = fs::write(format!("/proc/{process}/oom_score_adj"), "1000");
}

/// The real time, exact to some milliseconds. Unlike `Instant`, it does not read the time stamp counter, which is trapped.
#[allow(unsafe_code, reason = "std has no coarse clock")]
pub(crate) fn coarse_time() -> Duration {
    let mut time: libc::timespec = zeroed();
    // SAFETY: the structure may be written.
    unwatched(|| unsafe { libc::clock_gettime(libc::CLOCK_MONOTONIC_COARSE, &raw mut time) });
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

/// The CPU seconds of this process, and of the descendants that have been reaped.
#[allow(unsafe_code, reason = "std does not measure it")]
pub(crate) fn cpu_seconds() -> f64 {
    let seconds = |whose| {
        let mut usage: libc::rusage = zeroed();
        // SAFETY: the structure may be written.
        unsafe { libc::getrusage(whose, &raw mut usage) };
        [usage.ru_utime, usage.ru_stime].map(|time| time.tv_sec as f64 + time.tv_usec as f64 / 1e6)
    };
    [libc::RUSAGE_SELF, libc::RUSAGE_CHILDREN].into_iter().flat_map(seconds).sum()
}
