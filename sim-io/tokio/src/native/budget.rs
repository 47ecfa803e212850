//! Spends the cooperative budget of a task.
//!
//! tokio lets a task complete a fixed number of operations in one poll. After those, each of its resources returns `Pending`, also
//! one that is ready, and wakes the task.
//!
//! tokio's public interface spends one operation at a time, and a hundred of those take longer than ten polls. So the thread-local byte
//! that counts them is looked for by its behaviour, and lowered at once. Where that fails, the interface does it all.

use std::cell::Cell;
use std::ffi::{c_int, c_void};
use std::ops::Range;
use std::pin::pin;
use std::slice;
use std::sync::OnceLock;
use std::task::{Context, Waker};

use tokio::runtime::Builder;
use tokio::task::coop::{consume_budget, has_budget_remaining};

/// No version of tokio has had more than 128.
const MOST_OPERATIONS: u64 = 1_024;

/// The operations of one poll.
static WHOLE: OnceLock<u64> = OnceLock::new();

/// The distance of that byte from [`LEFT`], which is the same in each thread.
static COUNTER: OnceLock<isize> = OnceLock::new();

thread_local! {
    /// The operations that [`leave`] has left to the current poll.
    static LEFT: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Counts the operations of a whole budget.
pub(super) fn measure() {
    if let Ok(runtime) = Builder::new_current_thread().build() {
        WHOLE.get_or_init(|| runtime.block_on(async { spend(MOST_OPERATIONS) }));
        if let Some(distance) = runtime.block_on(async { find_counter() }) {
            COUNTER.get_or_init(|| distance);
        }
    }
}

/// Within a poll: the only byte of the executable's thread-locals that falls by one with each operation.
fn find_counter() -> Option<isize> {
    const OPERATIONS: usize = 8;

    let locals = thread_locals_of_executable();
    // SAFETY: the bytes belong to this thread, and are only read.
    let read = |address: usize| unsafe { (address as *const u8).read_volatile() };
    let whole = u8::try_from(*WHOLE.get()?).ok()?;
    let mut candidates = Vec::from_iter(locals.clone().filter(|address| read(*address) == whole));
    for spent in (1..=whole).take(OPERATIONS) {
        spend(1);
        candidates.retain(|address| read(*address) == whole - spent);
    }

    let [address] = candidates[..] else { return None };
    let anchor = LEFT.with(Cell::as_ptr) as usize;
    if locals.contains(&anchor) { Some(address.wrapping_sub(anchor) as isize) } else { None }
}

/// Their addresses in the calling thread.
fn thread_locals_of_executable() -> Range<usize> {
    unsafe extern "C" fn of_first(object: *mut libc::dl_phdr_info, _: usize, found: *mut c_void) -> c_int {
        // SAFETY: libc passes a valid description, and the pointer that it got below.
        unsafe {
            let segments = slice::from_raw_parts((*object).dlpi_phdr, (*object).dlpi_phnum.into());
            let start = (*object).dlpi_tls_data as usize;
            if let Some(segment) = segments.iter().find(|it| it.p_type == libc::PT_TLS && start != 0) {
                *found.cast() = start..start + segment.p_memsz as usize;
            }
        }
        1
    }

    let mut found = 0..0;
    // SAFETY: `of_first` expects this type.
    unsafe { libc::dl_iterate_phdr(Some(of_first), (&raw mut found).cast()) };
    found
}

/// Leaves so many `operations` of a whole budget, and fewer of one that has been used.
pub(super) fn leave(operations: u64) {
    let wanted = WHOLE.get().map_or(0, |whole| whole.saturating_sub(operations));
    LEFT.set(Some(operations));
    let Some(distance) = COUNTER.get().filter(|_| wanted > 1) else {
        spend(wanted);
        return;
    };

    let counter = LEFT.with(Cell::as_ptr).addr().wrapping_add_signed(*distance) as *mut u8;
    // SAFETY: the byte is in a `Cell` of this thread. It is written only if it has just counted, so the task is not unconstrained.
    unsafe {
        let before = counter.read_volatile();
        if spend(1) == 1 && counter.read_volatile() == before.wrapping_sub(1) {
            counter.write_volatile(before.saturating_sub(wanted as u8));
        }
    }
}

/// At the end of a poll: the operations of its budget if it has used all of them, and otherwise 0.
pub(super) fn take_used_up() -> u64 {
    let left = LEFT.take();
    if has_budget_remaining() {
        return 0;
    }
    let whole = WHOLE.get().copied().unwrap_or_default();
    left.map_or(whole, |left| left.min(whole))
}

/// Returns how many of the `operations` the budget had.
fn spend(operations: u64) -> u64 {
    let mut cx = Context::from_waker(Waker::noop());
    let mut spent = 0;
    while spent < operations && has_budget_remaining() && pin!(consume_budget()).poll(&mut cx).is_ready() {
        spent += 1;
    }
    spent
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_counter_is_found_and_leaves_as_much_as_single_operations_would() {
        measure();
        assert!(COUNTER.get().is_some());

        let runtime = Builder::new_current_thread().build().unwrap();
        for (used, operations, expected) in
            [(0, 0, 0), (0, 5, 5), (3, 5, 2), (9, 5, 0), (0, 127, 127), (128, 1, 0)]
        {
            let left = runtime.block_on(async {
                spend(used);
                leave(operations);
                spend(MOST_OPERATIONS)
            });
            assert_eq!(left, expected, "{used} used, {operations} wanted");
        }

        let unconstrained = tokio::task::unconstrained(async {
            leave(0);
            spend(MOST_OPERATIONS)
        });
        assert_eq!(runtime.block_on(unconstrained), MOST_OPERATIONS);
    }
}
