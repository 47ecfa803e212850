//! CPU time: what other work on the machine does not change.

/// CPU time of the calling thread so far, in microseconds.
pub(super) fn thread_cpu_us() -> u64 {
    read_us(libc::CLOCK_THREAD_CPUTIME_ID)
}

/// CPU time of all threads so far, in milliseconds.
pub(super) fn process_cpu_ms() -> u64 {
    read_us(libc::CLOCK_PROCESS_CPUTIME_ID) / 1_000
}

fn read_us(clock: libc::clockid_t) -> u64 {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the pointer is that of a live timespec, which the call fills; the clock is the caller's own.
    #[expect(unsafe_code, reason = "std has no clock of CPU time")]
    let status = unsafe { libc::clock_gettime(clock, &raw mut time) };
    assert_eq!(status, 0, "POSIX lets every thread read its own CPU time");
    time.tv_sec as u64 * 1_000_000 + time.tv_nsec as u64 / 1_000
}
