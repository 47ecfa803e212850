//! Ends glibc's registration of a restartable sequence, in which Linux writes the real processor.
//!
//! glibc registers a new thread only if its creator is registered, and aborts if that fails. In a node, it always fails.

use std::ops::RangeInclusive;

/// Linux accepts only the registered length. That depends on the kernel and on glibc, and `__rseq_size` need not tell it.
const LENGTHS: RangeInclusive<usize> = 32..=4096;
const UNREGISTER: usize = 1;
const SIGNATURE: usize = if cfg!(target_arch = "x86_64") { 0x5305_3053 } else { 0xd428_bc00 };

/// The registration of this thread cannot be ended.
#[derive(Debug)]
pub(crate) struct StaysRegistered;

/// The place of glibc's `struct rseq` in each thread.
#[derive(Copy, Clone)]
pub(super) struct Rseq {
    /// From the thread pointer.
    offset: isize,
}

impl Rseq {
    /// `None` before glibc 2.35, which registers nothing.
    pub(super) fn find() -> Option<Self> {
        // SAFETY: the symbol is a constant of that type.
        let offset =
            unsafe { libc::dlsym(libc::RTLD_DEFAULT, c"__rseq_offset".as_ptr()).cast::<isize>().as_ref() };
        offset.map(|&offset| Self { offset })
    }

    /// For this thread.
    pub(super) fn unregister(self) -> Result<(), StaysRegistered> {
        // SAFETY: Linux rejects any address but the registered one.
        let ends = |length: usize| unsafe {
            libc::syscall(libc::SYS_rseq, self.area(), length, UNREGISTER, SIGNATURE) == 0
        };
        if !self.is_registered() || LENGTHS.into_iter().any(ends) { Ok(()) } else { Err(StaysRegistered) }
    }

    /// As glibc decides it.
    fn is_registered(self) -> bool {
        // SAFETY: the second field is `cpu_id`, which Linux can write at any time.
        unsafe { self.area().add(1).read_volatile() >= 0 }
    }

    fn area(self) -> *const i32 {
        let thread_pointer: isize;
        // SAFETY: the instruction only reads.
        unsafe {
            #[cfg(target_arch = "x86_64")]
            std::arch::asm!("mov {}, fs:0", out(reg) thread_pointer);
            #[cfg(target_arch = "aarch64")]
            std::arch::asm!("mrs {}, tpidr_el0", out(reg) thread_pointer);
        }
        (thread_pointer + self.offset) as *const i32
    }
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "each registration needs a real thread")]
mod tests {
    use super::*;

    /// Registers a new thread again with these values, and returns the result of `unregister` and whether the thread is still registered.
    fn unregister_after(length: usize, signature: usize) -> (bool, bool) {
        let in_thread = move || {
            let rseq = Rseq::find().expect("this test needs glibc 2.35");
            assert!(rseq.is_registered(), "this test needs a kernel with `rseq`");
            rseq.unregister().unwrap();
            rseq.unregister().expect("there is nothing to end");

            // SAFETY: the area is glibc's own, and Linux writes only the fields that it knows.
            assert_eq!(unsafe { libc::syscall(libc::SYS_rseq, rseq.area(), length, 0, signature) }, 0);
            (rseq.unregister().is_ok(), rseq.is_registered())
        };
        std::thread::spawn(in_thread).join().unwrap()
    }

    #[test]
    fn a_registration_of_any_length_ends() {
        // Linux takes its first length, and any that has room for its features.
        const AT_RSEQ_FEATURE_SIZE: libc::c_ulong = 27;
        // SAFETY: only integers.
        let features = unsafe { libc::getauxval(AT_RSEQ_FEATURE_SIZE) } as usize;
        let length = if features == 0 { 32 } else { features.max(33) };
        assert_eq!(unregister_after(length, SIGNATURE), (true, false));
    }

    #[test]
    fn a_registration_that_stays_is_an_error() {
        assert_eq!(unregister_after(32, SIGNATURE + 1), (false, true));
    }
}
