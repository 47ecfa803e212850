//! Continues a run in another way: after a step that its observer chooses, all chance is drawn anew.
//!
//! | after that step | in a continuation |
//! |---|---|
//! | conditions | have other values, and no override holds. Shrinking disables most, which would leave little to vary |
//! | streams | give other numbers, also those that were made earlier |
//! | ready tasks, ours and tokio's | run in a random order, also if it was pinned |
//! | marked futures | are dropped at other waits |
//! | planned faults | do not begin; their driver asks [`Handle::is_in_continuation`] |
//!
//! Invariants: up to that step, the run is that of its timeline. A continuation is no part of a timeline, and is never stored. One
//! number gives the same draws after whichever step it begins, so two neighbouring steps differ only by the chance between them.
//! Not here: the search that compares continuations (`certainty` in crate `sim-runner`).

use crate::handle::Handle;
use crate::rng::{hash_name, mix};
use crate::schedule::{Ranking, Schedule};
use crate::world::Core;

impl Core {
    /// Begins a continuation if the observer asks for one after so many steps.
    #[cold]
    pub(crate) fn continue_if_asked(&self, steps: u64) {
        if self.draws.continuation().is_some() {
            return;
        }
        let Some(number) = self.step_observer().and_then(|observer| observer.continuation(steps)) else {
            return;
        };

        let seed = mix(mix(self.seed, hash_name("continuation")), number);
        self.draws.begin_continuation(seed);
        self.executor.borrow_mut().rank_anew(Ranking::new(Schedule::Shuffled, seed));
        for queue in self.tokio_queues.borrow_mut().iter_mut() {
            queue.rank_anew(seed);
        }
    }
}

#[doc(hidden)]
impl Handle {
    /// Whether the run has left its timeline for a continuation.
    pub fn is_in_continuation(&self) -> bool {
        self.core.draws.continuation().is_some()
    }
}
