//! The policies that change ranks without regard to what a thread relies on.

use super::policy::Action;
use super::queue::RunQueue;

/// Partial order sampling (Yuan and others, 2018): each operation has a random rank of its own.
///
/// A low rank keeps its thread waiting for many operations of the others, so long delays are far likelier than in a random walk.
#[derive(Copy, Clone, Debug)]
pub(super) struct PartialOrder {
    /// Operations that wait for the address of one that runs get new ranks, so that none is postponed only because its first rank was low.
    pub(super) redraws_conflicts: bool,
}

impl PartialOrder {
    #[inline(always)]
    pub(super) fn before_operation(self, queue: &mut RunQueue, thread: usize) -> Action {
        queue.redraw(thread);
        Action::Compete
    }

    #[inline(always)]
    pub(super) fn on_operation(self, queue: &mut RunQueue, thread: usize) {
        if self.redraws_conflicts {
            queue.redraw_conflicting(thread);
        }
    }
}

/// At random points, any ready thread runs next. It needs no common address, so it also finds a window in which another thread
/// must do much.
#[derive(Copy, Clone, Debug)]
pub(super) struct RandomWalk {
    one_in: u64,
}

impl RandomWalk {
    pub(super) fn new(one_in: u64) -> Self {
        assert!(one_in > 0, "a walk has a rate");
        Self { one_in }
    }

    #[inline(always)]
    pub(super) fn before_operation(self, queue: &mut RunQueue) -> Action {
        if queue.one_in(self.one_in) {
            queue.redraw_ready();
        }
        Action::Compete
    }
}

/// The threads take turns at nearly every operation. Threads that run the same code then pass each of its windows together.
#[derive(Copy, Clone, Debug)]
pub(super) struct RoundRobin;

impl RoundRobin {
    /// Otherwise all its seeds would have the same few orders, and the threads the same distance throughout.
    const KEEPS_TURN_ONE_IN: u64 = 16;

    #[inline(always)]
    pub(super) fn before_operation(self, queue: &mut RunQueue) -> Action {
        if queue.one_in(Self::KEEPS_TURN_ONE_IN) { Action::Compete } else { Action::GiveWay }
    }
}

/// A thread that has woken another often falls behind it. It finds a signal that is sent before the work which it announces is done.
#[derive(Copy, Clone, Debug)]
pub(super) struct WokenFirst {
    one_in: u64,
    /// A thread has woken since the latest point.
    has_woken: bool,
}

impl WokenFirst {
    pub(super) fn new(one_in: u64) -> Self {
        assert!(one_in > 0, "a wake has a chance");
        Self { one_in, has_woken: false }
    }

    #[inline(always)]
    pub(super) fn before_operation(&mut self, queue: &mut RunQueue) -> Action {
        let gives_way = self.has_woken && queue.one_in(self.one_in);
        self.has_woken = false;
        if gives_way { Action::GiveWay } else { Action::Compete }
    }

    pub(super) fn on_wake(&mut self) {
        self.has_woken = true;
    }

    /// The wakes so far were not those of the next thread that runs.
    pub(super) fn on_block(&mut self) {
        self.has_woken = false;
    }
}

/// As in PCT (Burckhardt and others, 2010): at random points, the running thread falls behind all others, and it keeps its rank when it
/// waits. It finds races in which one thread is late for a long time.
#[derive(Copy, Clone, Debug)]
pub(super) struct Priorities {
    one_in: u64,
}

impl Priorities {
    pub(super) fn new(one_in: u64) -> Self {
        assert!(one_in > 1, "a demotion at each point is a round robin");
        Self { one_in }
    }

    #[inline(always)]
    pub(super) fn before_operation(self, queue: &mut RunQueue) -> Action {
        if queue.one_in(self.one_in) { Action::GiveWay } else { Action::Compete }
    }
}
