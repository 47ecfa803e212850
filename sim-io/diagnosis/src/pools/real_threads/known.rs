//! The real threads that belong to one simulation.

use std::sync::{Mutex, MutexGuard};

use sim_runtime::ambient::real_threads::RealThread;

use super::lock;

/// Closures that leave threads behind would otherwise slow down each start of a node. The oldest are kept.
const MOST_KNOWN: usize = 1024;
const MOST_OBSERVED: usize = 96;

/// Those that the test or a closure has started, and their descendants.
pub(super) struct Known(Mutex<Vec<RealThread>>);

impl Known {
    pub(super) fn started_by_caller() -> Self {
        Self(Mutex::new(RealThread::started_by_caller()))
    }

    pub(super) fn add_those_of_caller(&self) {
        add(&mut lock(&self.0), RealThread::started_by_caller().into_iter());
    }

    /// Adds `new`, and observes the oldest. Returns whether one lives.
    pub(super) fn observe(&self, new: &[RealThread]) -> bool {
        !self.update(new).is_empty()
    }

    /// One that may do something if it gets more time.
    pub(super) fn active(&self) -> Option<RealThread> {
        let look = || {
            let all = self.update(&[]);
            // The last one stands for those that are not known.
            all.iter().find(|thread| !thread.is_idle()).or(all.get(MOST_KNOWN - 1)).copied()
        };
        // One may wake or start another after that has been looked at.
        look().or_else(look)
    }

    /// One that has not inherited the seccomp filter of runs.
    pub(super) fn unconfined(&self) -> Option<RealThread> {
        self.update(&[]).iter().copied().find(|thread| thread.lacks_own_filter())
    }

    fn update(&self, new: &[RealThread]) -> MutexGuard<'_, Vec<RealThread>> {
        let mut all = lock(&self.0);
        add(&mut all, new.iter().copied());

        let mut next = 0;
        while let Some(&starter) = all.get(next) {
            add(&mut all, starter.started());
            next += 1;
        }
        all.retain(|thread| thread.lives());
        all.truncate(MOST_KNOWN);
        all.iter().take(MOST_OBSERVED).for_each(|thread| thread.observe());
        all
    }
}

fn add(all: &mut Vec<RealThread>, new: impl Iterator<Item = RealThread>) {
    for thread in new {
        if !all.contains(&thread) {
            all.push(thread);
        }
    }
}
