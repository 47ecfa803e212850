//! The policies that hold a thread before an operation until another thread has used the same address.
//!
//! That other thread is then held in its place. So a thread meets a window of one operation, however long the way to it is.
//!
//! Invariant: at most one thread is held, and it is ready. It also runs when all others wait.

use super::policy::{Action, Point};
use super::queue::RunQueue;
use super::sites::SiteCounts;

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

    /// `thread` makes its operation. If that conflicts with the one of the held thread, it ends the hold.
    #[inline(always)]
    fn on_operation(&mut self, queue: &mut RunQueue, thread: usize) {
        let Some(held) = self.thread else { return };
        let is_swap = held != thread;
        if is_swap && !queue.conflict(thread, held) {
            return;
        }
        assert!(queue.next_address(held).is_some(), "thread {held} is held, and so cannot wait");

        self.thread = None;
        self.is_swap_due |= is_swap;
        queue.redraw(held);
    }
}

/// Holds a thread within its work, and most often at the first uses of each place in the program.
///
/// At the `n`th use the chance is one in `one_in * n`. So a line that runs once is tried as a loop is, however long the loop is.
#[derive(Copy, Clone, Debug)]
pub(super) struct HoldAtNewSite {
    one_in: u64,
    overlap: Overlap,
    hold: Hold,
}

/// What becomes of a chance to hold a thread while another one is held.
#[derive(Copy, Clone, Debug)]
pub(super) enum Overlap {
    /// It is not taken, so the other threads can do much within one window.
    KeepsFirst,
    /// It ends the earlier hold, so several threads can stand in their windows at once.
    TakesLatest,
}

impl HoldAtNewSite {
    pub(super) fn new(one_in: u64, overlap: Overlap) -> Self {
        assert!(one_in > 0, "a hold has a chance");
        Self { one_in, overlap, hold: Hold::default() }
    }

    #[inline(always)]
    pub(super) fn before_operation(
        &mut self,
        queue: &mut RunQueue,
        sites: &mut SiteCounts,
        point: Point,
    ) -> Action {
        // A window lies between two operations, so a hold before a thread's first one would only delay it.
        let is_within_work = std::mem::replace(&mut queue.state(point.thread).has_begun_work, true);
        if !is_within_work || !queue.has_rival() {
            return Action::Compete;
        }

        let uses = sites.count(point.site);
        let may_hold = matches!((self.overlap, self.hold.thread), (Overlap::TakesLatest, _) | (_, None));
        if may_hold && (self.hold.is_swap_due || queue.one_in(self.one_in * uses)) {
            return self.hold.begin(point.thread);
        }
        Action::Compete
    }

    #[inline(always)]
    pub(super) fn on_operation(&mut self, queue: &mut RunQueue, thread: usize) {
        self.hold.on_operation(queue, thread);
    }

    pub(super) fn on_block(&mut self) {
        self.hold.is_swap_due = false;
    }
}

/// Holds a thread only where it returns to an address that it has read, and whose value it may rely on.
///
/// Such points are few, so each hold replaces the previous one.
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

    #[inline(always)]
    pub(super) fn before_operation(&mut self, queue: &mut RunQueue, point: Point) -> Action {
        let Point { thread, is_repeat, .. } = point;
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
        self.hold.on_operation(queue, thread);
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
