//! Lets the runtimes that a task node builds itself repeat, beside other runs in its process.
//!
//! tokio draws each seed from the keys of hash maps, which come from the run, and from a counter that all runs share. `statics.rs` sets
//! that counter for our own runtimes. For the others, a jump replaces the function that draws, and ours leaves the counter out.
//!
//! Invariant: outside task nodes, and for our own runtimes, the replacement computes what tokio does.

use std::hash::{BuildHasher, RandomState};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use sim_process::task;
use sim_runner::isolation::exclusively;

use super::{EXECUTABLE, PREPARED};

const PAGE_BYTES: usize = 4_096;

/// The address of each replaced function, and its first word.
static REPLACED: OnceLock<Vec<(usize, u64)>> = OnceLock::new();

/// Before a task node of a `Simulation` starts.
pub(super) fn prepare() {
    if REPLACED.get().is_none() {
        // No run is within those functions meanwhile, and none is forked.
        sim_guard::unwatched(|| exclusively(|| _ = REPLACED.get_or_init(replace_all)));
    }
}

pub(super) fn can_repeat() -> bool {
    REPLACED.get().is_some_and(|replaced| !replaced.is_empty())
}

/// In a node process, whose breakpoints are chosen by the code in the executable's file.
pub(super) fn restore() {
    for (address, word) in REPLACED.get().into_iter().flatten() {
        // SAFETY: it is the function's own code.
        unsafe { write_code(*address, *word) };
    }
}

fn replace_all() -> Vec<(usize, u64)> {
    const JUMP: u64 = 0xe9;
    const JUMP_BYTES: usize = 5;

    let mut replaced = Vec::new();
    for symbol in &EXECUTABLE.symbols.draw_seed {
        let address = EXECUTABLE.loaded(*symbol);
        if !cfg!(target_arch = "x86_64") || !address.is_multiple_of(size_of::<u64>()) {
            continue;
        }

        let distance = (draw_seed as *const () as usize).wrapping_sub(address + JUMP_BYTES) as u32;
        // SAFETY: the function is longer than a word. Ours has its signature, and is in the same executable, so the jump reaches it.
        unsafe {
            let word = (address as *const u64).read();
            let rest = word >> (8 * JUMP_BYTES) << (8 * JUMP_BYTES);
            if write_code(address, rest | u64::from(distance) << 8 | JUMP) {
                replaced.push((address, word));
            }
        }
    }
    replaced
}

/// Returns whether the system has allowed it.
///
/// # Safety
/// `address` is aligned, and `word` is valid code there.
unsafe fn write_code(address: usize, word: u64) -> bool {
    let page = address / PAGE_BYTES * PAGE_BYTES;
    // SAFETY: the code stays executable throughout.
    let protect =
        |rights| unsafe { libc::mprotect(page as _, PAGE_BYTES, libc::PROT_READ | libc::PROT_EXEC | rights) };
    if protect(libc::PROT_WRITE) != 0 {
        return false;
    }

    // SAFETY: says the caller. Another thread sees the old word or the new.
    unsafe { AtomicU64::from_ptr(address as *mut u64) }.store(word, Ordering::Release);
    protect(0);
    true
}

fn draw_seed() -> u64 {
    let keys = RandomState::new();
    let statics = &PREPARED.statics;
    let count = if task::is_inside() && !statics.is_seeding() { 0 } else { statics.count_seed() };
    keys.hash_one(count)
}
