//! Fails a run in which a thread makes an atomic operation on freed memory, and takes the stacks of that operation and of the free.
//!
//! A stack for each free would cost more than the rest of a run. So frees only have numbers, and a rerun takes the stack of one.
//!
//! Not here: which blocks are free (`native/fresh/freed.rs`).

use std::backtrace::Backtrace;
use std::sync::{Mutex, PoisonError};

use sim_runtime::rng::{hash_name, mix};
use sim_runtime::verdict::Category;

use super::stacks::frames_of;
use super::{Moment, Stand, Timing, forks};
use crate::native::fiber::Fiber;
use crate::native::{fork, fresh};
use crate::task::thread::{TaskThread, with_current};

/// Half of the seeds reuse a block only after so many further frees of its size, since an allocation in between would hide a use after
/// free. The others reuse it at once, as real allocators do: an ABA problem needs that.
const HELD_BLOCKS: usize = 512;
/// The same for a rerun that [avoids reuse](Moment::UseAfterFree). They take at most 64 MiB for each size.
const HELD_BLOCKS_OF_RERUN: usize = 1 << 17;

/// The stack of the free that the run was asked for. Any thread can make that free, also that of the simulation.
static WANTED_FREE: Mutex<Option<Stack>> = Mutex::new(None);

struct Stack {
    /// As in [`Stand::Thread`].
    thread: usize,
    backtrace: Backtrace,
}

impl Stack {
    fn of_caller() -> Self {
        let thread = with_current(|thread| thread.member.number.get() + 1).unwrap_or(0);
        Self { thread, backtrace: Backtrace::force_capture() }
    }

    fn stand(&self, is_next: bool) -> Stand {
        let frames = frames_of(&self.backtrace);
        Stand::Thread { number: self.thread, name: None, is_ready: is_next, is_next, address: 0, frames }
    }
}

/// Whether the program's allocator passes each free on to that of the C library. Only then is a use after free found.
///
/// No run may be under way.
pub fn sees_frees() -> bool {
    forks::report_in_fork(Timing::default(), &fresh::are_frees_seen) == Some(true)
}

/// Before the first thread of a node runs. Only a fork has a heap that knows its free blocks.
pub(super) fn watch(seed: u64, stacks: Option<Moment>) {
    if fork::progress().is_none() {
        return;
    }
    let of_seed = if mix(seed, hash_name("reuse of memory")).is_multiple_of(2) { HELD_BLOCKS } else { 0 };
    let (held_blocks, wanted) = match stacks {
        Some(Moment::UseAfterFree { avoids_reuse: true, free }) => (HELD_BLOCKS_OF_RERUN, free),
        Some(Moment::UseAfterFree { avoids_reuse: false, free }) => (of_seed, free),
        _ => (of_seed, 0),
    };
    fresh::watch_frees(held_blocks, wanted, || {
        sim_guard::unwatched(|| {
            *WANTED_FREE.lock().unwrap_or_else(PoisonError::into_inner) = Some(Stack::of_caller());
        });
    });
}

/// On `thread`, in place of its operation on the memory of the free with the number `free`.
pub(in crate::task) fn fail_at_freed(thread: &TaskThread, free: u64) -> ! {
    fork::progress().expect("only a fork watches frees").free.set(free);
    let of_free = WANTED_FREE.lock().unwrap_or_else(PoisonError::into_inner).take();
    let stacks = of_free.map(|of_free| (Stack::of_caller(), of_free));

    Fiber::call_outside(&mut || {
        if let Some((of_operation, of_free)) = &stacks {
            forks::answer(vec![of_operation.stand(true), of_free.stand(false)]);
        }
        let world = &thread.node.world;
        world.fail(Category::Crash, "use after free", "", "an atomic operation uses freed memory".to_owned());
        world.end_run();
    });
    thread.abandon()
}
