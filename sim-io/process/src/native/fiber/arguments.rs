//! The memory that a system call of a fiber names.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use super::switch::real_call;
use crate::abi::time::timespec;

unsafe extern "C" {
    /// The linker puts these around the executable.
    safe static __ehdr_start: u8;
    safe static _end: u8;
}

/// The arguments of a call of `futex` that waits. They are valid until that call returns.
#[derive(Copy, Clone)]
pub(crate) struct Word {
    pub(crate) address: u64,
    pub(crate) expected: u32,
}

impl Word {
    pub(crate) fn has_changed(self) -> bool {
        // SAFETY: see the type.
        unsafe { AtomicU32::from_ptr(self.address as *mut u32) }.load(Ordering::Acquire) != self.expected
    }

    /// Whether it is part of a static of the executable.
    pub(crate) fn is_static(self) -> bool {
        (&raw const __ehdr_start as u64..&raw const _end as u64).contains(&self.address)
    }

    /// Blocks the real thread. False if `limit` has passed without a wake.
    pub(crate) fn wait_in_reality(self, limit: Duration) -> bool {
        const WAIT: u64 = (libc::FUTEX_WAIT | libc::FUTEX_PRIVATE_FLAG) as u64;
        let limit = timespec(limit);
        let arguments = [self.address, WAIT, self.expected.into(), &raw const limit as u64, 0, 0];

        // SAFETY: the call only reads memory.
        unsafe { real_call(libc::SYS_futex, &arguments) != -i64::from(libc::ETIMEDOUT) }
    }
}

/// The buffer of a call, which is not null. It is valid until that call returns.
pub(crate) struct Buffer {
    pub(crate) address: u64,
    pub(crate) len: usize,
}

impl Buffer {
    /// In a call that sends it.
    pub(crate) fn bytes(&self) -> &[u8] {
        // SAFETY: see the type.
        unsafe { std::slice::from_raw_parts(self.address as *const u8, self.len) }
    }

    /// In a call that receives into it.
    pub(crate) fn fill(&self, bytes: &[u8]) {
        assert!(bytes.len() <= self.len, "{} bytes do not fit into {}", bytes.len(), self.len);
        // SAFETY: see the type.
        unsafe { libc::memcpy(self.address as _, bytes.as_ptr().cast(), bytes.len()) };
    }
}
