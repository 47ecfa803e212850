//! The list of policies, and what each is told.
//!
//! They form an enum, and not a boxed trait: a continuation draws a policy at a point, which may lie within the program's allocator.

use super::holds::{HoldAfterCheck, HoldAtNewSite};
use super::queue::RunQueue;
use super::sampling::{PartialOrder, Priorities, RandomWalk, RoundRobin, WokenFirst};
use super::sites::SiteCounts;

/// A point that a policy sees.
#[derive(Copy, Clone)]
pub(super) struct Point {
    /// The running thread.
    pub(super) thread: usize,
    /// Its place in the program. It is 0 for all others, and if the policy sees every point.
    pub(super) site: u64,
    /// The thread's previous operation had the same address.
    pub(super) is_repeat: bool,
}

/// What the running thread does before its operation.
#[derive(Copy, Clone)]
pub(super) enum Action {
    /// It continues if its rank is still the highest.
    Compete,
    /// It falls behind all other threads.
    GiveWay,
}

#[derive(Copy, Clone, Debug)]
pub(super) enum Policy {
    /// A thread runs until it waits.
    NoSwitches,
    PartialOrder(PartialOrder),
    RandomWalk(RandomWalk),
    RoundRobin(RoundRobin),
    WokenFirst(WokenFirst),
    Priorities(Priorities),
    HoldAtNewSite(HoldAtNewSite),
    HoldAfterCheck(HoldAfterCheck),
}

impl Policy {
    pub(super) fn before_operation(
        &mut self,
        queue: &mut RunQueue,
        sites: &mut SiteCounts,
        point: Point,
    ) -> Action {
        match self {
            Self::NoSwitches => Action::Compete,
            Self::PartialOrder(policy) => policy.before_operation(queue, point.thread),
            Self::RandomWalk(policy) => policy.before_operation(queue),
            Self::RoundRobin(policy) => policy.before_operation(queue),
            Self::WokenFirst(policy) => policy.before_operation(queue),
            Self::Priorities(policy) => policy.before_operation(queue),
            Self::HoldAtNewSite(policy) => policy.before_operation(queue, sites, point),
            Self::HoldAfterCheck(policy) => policy.before_operation(queue, point),
        }
    }

    /// `thread` makes the operation before which it has stood.
    #[inline(always)]
    pub(super) fn on_operation(&mut self, queue: &mut RunQueue, thread: usize) {
        match self {
            Self::PartialOrder(policy) => policy.on_operation(queue, thread),
            Self::HoldAtNewSite(policy) => policy.on_operation(queue, thread),
            Self::HoldAfterCheck(policy) => policy.on_operation(queue, thread),
            Self::NoSwitches
            | Self::RandomWalk(_)
            | Self::RoundRobin(_)
            | Self::WokenFirst(_)
            | Self::Priorities(_) => {}
        }
    }

    /// A thread has started, or has ended its wait.
    pub(super) fn on_wake(&mut self) {
        if let Self::WokenFirst(policy) = self {
            policy.on_wake();
        }
    }

    /// `thread` has begun to wait. It gets a new rank for the time when it wakes.
    pub(super) fn on_block(&mut self, queue: &mut RunQueue, thread: usize) {
        match self {
            Self::Priorities(_) => return,
            Self::WokenFirst(policy) => policy.on_block(),
            Self::HoldAtNewSite(policy) => policy.on_block(),
            Self::HoldAfterCheck(policy) => policy.on_block(),
            Self::NoSwitches | Self::PartialOrder(_) | Self::RandomWalk(_) | Self::RoundRobin(_) => {}
        }
        queue.redraw(thread);
    }
}
