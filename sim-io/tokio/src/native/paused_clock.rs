//! Tells whether the clock of a runtime is paused, for which tokio has no function.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};

use sim_tasks::layout::{WORD, clock};
use tokio::runtime::{Builder, Handle, RuntimeFlavor};

use super::EXECUTABLE;
use super::executable::address_of;

/// The offset in a runtime with one thread. It is not set if tokio cannot pause its clock.
static OFFSET: OnceLock<u64> = OnceLock::new();

/// Finds the clock in a new runtime.
#[expect(clippy::disallowed_methods, reason = "the memory of this process is real")]
pub(super) fn measure() -> Option<()> {
    EXECUTABLE.symbols.did_pause_clock.first()?;
    let runtime = Builder::new_current_thread().enable_time().build().ok()?;

    // The size of a runtime is unknown, and the kernel does not mind a read beyond it.
    let mut bytes = [0; clock::SEARCHED_WORDS * WORD as usize];
    File::open("/proc/self/mem").ok()?.read_at(&mut bytes, address_of(runtime.handle())).ok()?;
    let words = Vec::from_iter(bytes.as_chunks().0.iter().map(|word| u64::from_ne_bytes(*word)));
    OFFSET.set(clock::find_unused(&words)? as u64 * WORD).ok()
}

/// For the current runtime.
pub(super) fn is_paused() -> bool {
    let (Some(offset), Ok(runtime)) = (OFFSET.get(), Handle::try_current()) else { return false };
    if runtime.runtime_flavor() != RuntimeFlavor::CurrentThread {
        return false;
    }

    // SAFETY: the handle keeps the runtime alive, which has the same type as the measured one.
    let nanoseconds = unsafe { AtomicU32::from_ptr((address_of(&runtime) + offset) as *mut u32) };
    clock::is_paused(nanoseconds.load(Ordering::Relaxed))
}
