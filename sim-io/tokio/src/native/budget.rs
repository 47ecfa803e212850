//! Spends the cooperative budget of a task, through tokio's public interface.
//!
//! tokio lets a task complete a fixed number of operations in one poll. After those, each of its resources returns `Pending`, also
//! one that is ready, and wakes the task.

use std::cell::Cell;
use std::pin::pin;
use std::sync::OnceLock;
use std::task::{Context, Waker};

use tokio::runtime::Builder;
use tokio::task::coop::{consume_budget, has_budget_remaining};

/// No version of tokio has had more than 128.
const MOST_OPERATIONS: u64 = 1_024;

/// The operations of one poll.
static WHOLE: OnceLock<u64> = OnceLock::new();

thread_local! {
    /// The operations that [`leave`] has left to the current poll.
    static LEFT: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Counts the operations of a whole budget.
pub(super) fn measure() {
    if let Ok(runtime) = Builder::new_current_thread().build() {
        WHOLE.get_or_init(|| runtime.block_on(async { spend(MOST_OPERATIONS) }));
    }
}

/// Leaves so many `operations` of a whole budget, and fewer of one that has been used.
pub(super) fn leave(operations: u64) {
    spend(WHOLE.get().map_or(0, |whole| whole.saturating_sub(operations)));
    LEFT.set(Some(operations));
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
