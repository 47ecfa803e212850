//! CPU time: what other work on the machine does not change.

/// CPU time of the calling thread so far, in microseconds.
pub(super) fn thread_cpu_us() -> u64 {
    #[cfg(unix)]
    return read_us(libc::CLOCK_THREAD_CPUTIME_ID);
    #[cfg(windows)]
    windows::read_us(windows::GetThreadTimes, windows::GetCurrentThread())
}

/// CPU time of all threads so far, in milliseconds.
pub(super) fn process_cpu_ms() -> u64 {
    #[cfg(unix)]
    let us = read_us(libc::CLOCK_PROCESS_CPUTIME_ID);
    #[cfg(windows)]
    let us = windows::read_us(windows::GetProcessTimes, windows::GetCurrentProcess());
    us / 1_000
}

#[cfg(unix)]
fn read_us(clock: libc::clockid_t) -> u64 {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the pointer is that of a live timespec, which the call fills; the clock is the caller's own.
    #[expect(unsafe_code, reason = "std has no clock of CPU time")]
    let status = unsafe { libc::clock_gettime(clock, &raw mut time) };
    assert_eq!(status, 0, "POSIX lets every thread read its own CPU time");
    time.tv_sec as u64 * 1_000_000 + time.tv_nsec as u64 / 1_000
}

#[cfg(windows)]
#[expect(unsafe_code, reason = "std has no clock of CPU time")]
mod windows {
    use std::os::windows::io::RawHandle;

    /// A `FILETIME`, which counts 100 ns.
    type Time = *mut u64;
    type GetTimes = unsafe extern "system" fn(RawHandle, Time, Time, Time, Time) -> i32;

    #[link(name = "kernel32")]
    unsafe extern "system" {
        pub(super) safe fn GetCurrentThread() -> RawHandle;
        pub(super) safe fn GetCurrentProcess() -> RawHandle;
        pub(super) fn GetThreadTimes(of: RawHandle, start: Time, end: Time, kernel: Time, user: Time) -> i32;
        pub(super) fn GetProcessTimes(of: RawHandle, start: Time, end: Time, kernel: Time, user: Time)
        -> i32;
    }

    pub(super) fn read_us(get_times: GetTimes, of: RawHandle) -> u64 {
        let [mut start, mut end, mut kernel, mut user] = [0; 4];
        // SAFETY: the pointers are those of four live words, which the call fills.
        let status = unsafe { get_times(of, &raw mut start, &raw mut end, &raw mut kernel, &raw mut user) };
        assert_ne!(status, 0, "Windows lets every thread read its own CPU time");
        (kernel + user) / 10
    }
}
