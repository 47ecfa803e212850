//! The policies, and how often a seed draws each.
//!
//! They form an enum, and not a boxed trait: a continuation draws a policy at a point, which may lie within the program's allocator.

use super::holds::{HoldAfterCheck, HoldAnywhere};
use super::queue::RunQueue;
use super::sampling::{PartialOrder, Priorities, RandomWalk};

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
    Priorities(Priorities),
    HoldAnywhere(HoldAnywhere),
    HoldAfterCheck(HoldAfterCheck),
}

impl Policy {
    pub(super) fn drawn(bits: u64) -> Self {
        // Sixteenths, by how often each has found public races.
        let rest = bits / 16;
        match bits % 16 {
            0..=3 => Self::PartialOrder(PartialOrder { redraws_conflicts: true }),
            4 => Self::PartialOrder(PartialOrder { redraws_conflicts: false }),
            5..=6 => Self::RandomWalk(RandomWalk::new(2 << (rest % 8))),
            // The length of a run is not known in advance, so these span runs of some dozen to ten thousand points.
            7..=9 => Self::Priorities(Priorities::new(8 << (rest % 9))),
            10..=12 => Self::HoldAnywhere(HoldAnywhere::new(4 << (rest % 4))),
            _ => Self::HoldAfterCheck(HoldAfterCheck::new(2 << (rest % 2))),
        }
    }

    /// The running `thread` has come to a point. `is_repeat`: its previous operation had the same address.
    #[inline(always)]
    pub(super) fn before_operation(
        &mut self,
        queue: &mut RunQueue,
        thread: usize,
        is_repeat: bool,
    ) -> Action {
        match self {
            Self::NoSwitches => Action::Compete,
            Self::PartialOrder(policy) => policy.before_operation(queue, thread),
            Self::RandomWalk(policy) => policy.before_operation(queue),
            Self::Priorities(policy) => policy.before_operation(queue),
            Self::HoldAnywhere(policy) => policy.before_operation(queue, thread),
            Self::HoldAfterCheck(policy) => policy.before_operation(queue, thread, is_repeat),
        }
    }

    /// `thread` makes the operation before which it has stood.
    #[inline(always)]
    pub(super) fn on_operation(&mut self, queue: &mut RunQueue, thread: usize) {
        match self {
            Self::PartialOrder(policy) => policy.on_operation(queue, thread),
            Self::HoldAnywhere(policy) => policy.on_operation(queue, thread),
            Self::HoldAfterCheck(policy) => policy.on_operation(queue, thread),
            Self::NoSwitches | Self::RandomWalk(_) | Self::Priorities(_) => {}
        }
    }

    /// `thread` has begun to wait. It gets a new rank for the time when it wakes.
    pub(super) fn on_block(&mut self, queue: &mut RunQueue, thread: usize) {
        match self {
            Self::Priorities(_) => return,
            Self::HoldAnywhere(policy) => policy.on_block(),
            Self::HoldAfterCheck(policy) => policy.on_block(),
            Self::NoSwitches | Self::PartialOrder(_) | Self::RandomWalk(_) => {}
        }
        queue.redraw(thread);
    }
}
