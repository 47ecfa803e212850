//! The word of a futex in this process.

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
