//! CPU time: what other work on the machine does not change.

#![expect(unsafe_code, reason = "std has no clock of CPU time")]

/// CPU time of the calling thread so far, in microseconds.
#[cfg(unix)]
pub(super) fn thread_cpu_us() -> u64 {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the pointer is that of a live timespec, which the call fills; the clock is the caller's own.
    let status = unsafe { libc::clock_gettime(libc::CLOCK_THREAD_CPUTIME_ID, &raw mut time) };
    assert_eq!(status, 0, "POSIX lets every thread read its own CPU time");
    time.tv_sec as u64 * 1_000_000 + time.tv_nsec as u64 / 1_000
}

/// CPU time of the calling thread so far, in microseconds.
#[cfg(windows)]
pub(super) fn thread_cpu_us() -> u64 {
    use std::os::windows::io::RawHandle;

    /// A `FILETIME`, which counts 100 ns.
    type Time = *mut u64;

    #[link(name = "kernel32")]
    unsafe extern "system" {
        safe fn GetCurrentThread() -> RawHandle;
        fn GetThreadTimes(of: RawHandle, start: Time, end: Time, kernel: Time, user: Time) -> i32;
    }

    let [mut start, mut end, mut kernel, mut user] = [0; 4];
    // SAFETY: the pointers are those of four live words, which the call fills.
    let status = unsafe {
        GetThreadTimes(GetCurrentThread(), &raw mut start, &raw mut end, &raw mut kernel, &raw mut user)
    };
    assert_ne!(status, 0, "Windows lets every thread read its own CPU time");
    (kernel + user) / 10
}
