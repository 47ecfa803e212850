//! Decides which points a policy sees.
//!
//! The simplest lost update has about 200 points, of which four are the program's. The others start threads and count references. A
//! policy that sees them all spends its switches there, and the two threads hardly ever reach their own operations together.
//!
//! Invariant: at most [`MOST_SKIPPED`] points in a row are skipped, so hurried threads cannot keep the others from running.

use super::queue::RunQueue;
use crate::native::fiber::Origin;

/// Starting a thread or a task takes about a hundred points. A longer stretch is the work of the test, so the policy sees it.
pub(super) const MOST_SKIPPED: u32 = 2_000;

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Scope {
    /// All points, for races within `Arc`, std's threads and tokio's runtime.
    Everything,
    /// Only those of the program. A thread that has not come to one can stay behind for long, as a task that begins late does.
    Program,
    /// The same, and a thread at any other point runs first. So all ready threads line up at operations of the program.
    LinedUp,
}

pub(super) struct Focus {
    scope: Scope,
    /// Whether threads that are between polls run first, and without switches. Their way to a task has more operations than most tasks
    /// do, so those would otherwise seldom overlap. Not every seed does that, since a runtime also calls wakers there.
    hurries_runtime: bool,
    /// The points since the latest one of the program.
    skipped: u32,
}

impl Focus {
    /// For a run without switches.
    pub(super) const NONE: Self = Self { scope: Scope::Everything, hurries_runtime: false, skipped: 0 };

    pub(super) fn new(scope: Scope, bits: u64) -> Self {
        Self { scope, hurries_runtime: scope == Scope::LinedUp || !bits.is_multiple_of(4), skipped: 0 }
    }

    /// Whether a thread runs first when it starts or wakes. Its first point then decides anew.
    pub(super) fn hurries_on_wake(&self, is_between_polls: bool) -> bool {
        matches!(self.scope, Scope::LinedUp) || self.hurries_between_polls(is_between_polls)
    }

    pub(super) fn hurries_between_polls(&self, is_between_polls: bool) -> bool {
        is_between_polls && self.hurries_runtime
    }

    #[inline(always)]
    pub(super) fn needs_origins(&self) -> bool {
        !matches!(self.scope, Scope::Everything)
    }

    /// Whether the policy sees the point at which `thread` stands. `is_repeat`: its previous operation had the same address.
    #[inline(always)]
    pub(super) fn sees(
        &mut self,
        queue: &mut RunQueue,
        thread: usize,
        origin: Origin,
        is_repeat: bool,
    ) -> bool {
        let state = queue.state(thread);
        if matches!(self.scope, Scope::Everything) {
            return !state.is_hurried;
        }

        // A program that has read a count of references relies on it until its `Arc` is dropped.
        let follows_check = is_repeat && state.has_just_checked;
        let is_of_program =
            !state.is_between_polls && (follows_check || matches!(origin, Origin::Program { .. }));
        state.has_just_checked = is_of_program && !state.writes;
        self.skipped = if is_of_program { 0 } else { self.skipped.saturating_add(1) };

        let is_skipped = !is_of_program && self.skipped <= MOST_SKIPPED;
        if matches!(self.scope, Scope::LinedUp) && state.is_hurried != is_skipped {
            queue.set_hurried(thread, is_skipped);
        }
        !is_skipped
    }
}
