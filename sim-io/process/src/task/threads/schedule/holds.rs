//! The policies that hold a thread before an operation until another thread has used the same address.
//!
//! That other thread is then held in its place. So a thread meets a window of one operation, however long the way to it is.
//!
//! Invariant: at most one thread is held, and it is ready. It runs when all others wait.

use super::policy::Action;
use super::queue::RunQueue;

#[derive(Copy, Clone, Default, Debug)]
struct Hold {
    thread: Option<usize>,
    /// The running thread has released the held one, and takes its place at its next point.
    is_swap_due: bool,
}

impl Hold {
    fn begin(&mut self, thread: usize) -> Action {
        self.thread = Some(thread);
        self.is_swap_due = false;
        Action::GiveWay
    }

    /// `thread` makes its operation. If that conflicts with the one of the held thread, it ends the hold, except once in `keeps_one_in`.
    #[inline(always)]
    fn on_operation(&mut self, queue: &mut RunQueue, thread: usize, keeps_one_in: Option<u64>) {
        let Some(held) = self.thread else { return };
        // The held thread runs only when all others wait.
        let is_swap = held != thread;
        if is_swap && (!queue.conflict(thread, held) || keeps_one_in.is_some_and(|count| queue.one_in(count)))
        {
            return;
        }
        assert!(queue.next_address(held).is_some(), "thread {held} is held, and so cannot wait");

        self.thread = None;
        self.is_swap_due |= is_swap;
        queue.redraw(held);
    }
}

/// Holds the running thread at a random point, unless another one is held.
#[derive(Copy, Clone, Debug)]
pub(super) struct HoldAnywhere {
    one_in: u64,
    hold: Hold,
}

impl HoldAnywhere {
    /// The window may be at a later use of the address than the first.
    const KEEPS_HOLD_ONE_IN: u64 = 4;

    pub(super) fn new(one_in: u64) -> Self {
        assert!(one_in > 1, "a hold at each point would never get past the first one");
        Self { one_in, hold: Hold::default() }
    }

    #[inline(always)]
    pub(super) fn before_operation(&mut self, queue: &mut RunQueue, thread: usize) -> Action {
        let may_hold = self.hold.thread.is_none() && queue.has_rival();
        if may_hold && (self.hold.is_swap_due || queue.one_in(self.one_in)) {
            return self.hold.begin(thread);
        }
        Action::Compete
    }

    #[inline(always)]
    pub(super) fn on_operation(&mut self, queue: &mut RunQueue, thread: usize) {
        self.hold.on_operation(queue, thread, Some(Self::KEEPS_HOLD_ONE_IN));
    }

    pub(super) fn on_block(&mut self) {
        self.hold.is_swap_due = false;
    }
}

/// Holds a thread only where it returns to an address that it has read, and whose value it may rely on.
///
/// Such points are few, so each hold replaces the previous one, and the first use of its address ends it.
#[derive(Copy, Clone, Debug)]
pub(super) struct HoldAfterCheck {
    one_in: u64,
    hold: Hold,
}

impl HoldAfterCheck {
    pub(super) fn new(one_in: u64) -> Self {
        assert!(one_in > 1, "a hold at each return would never get past the first one");
        Self { one_in, hold: Hold::default() }
    }

    /// `is_repeat`: the thread's previous operation had the same address.
    #[inline(always)]
    pub(super) fn before_operation(
        &mut self,
        queue: &mut RunQueue,
        thread: usize,
        is_repeat: bool,
    ) -> Action {
        let state = queue.state(thread);
        // A read that is followed at once by a write is mostly a compare-and-swap, which relies on nothing.
        let relies_on_read = state.recent_reads.note(state.address, state.writes) && !is_repeat;
        if queue.has_rival() && (self.hold.is_swap_due || relies_on_read && queue.one_in(self.one_in)) {
            return self.hold.begin(thread);
        }
        Action::Compete
    }

    #[inline(always)]
    pub(super) fn on_operation(&mut self, queue: &mut RunQueue, thread: usize) {
        self.hold.on_operation(queue, thread, None);
    }

    pub(super) fn on_block(&mut self) {
        self.hold.is_swap_due = false;
    }
}

/// The addresses of a thread's latest reads since it has waited.
#[derive(Copy, Clone, Default)]
pub(super) struct RecentReads([u64; 4]);

impl RecentReads {
    /// Notes an operation, and returns whether its address was among them.
    fn note(&mut self, address: u64, writes: bool) -> bool {
        let [a, b, c, d] = self.0;
        let is_known = address == a || address == b || address == c || address == d;
        if !writes && !is_known {
            self.0 = [address, a, b, c];
        }
        is_known
    }
}
