//! Counts the stored clones of each waker, and keeps the latest ones.
//!
//! A future that returns `Pending` has stored a clone of its waker, so a task waits while such a clone exists. All clones of a waker
//! are equal, and a wake does not tell which one it has used up. So this keeps more than are stored, and their stacks decide.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sim_ordered::OrderedMap;

use super::{ReadStack, Stand, StandKind};
use crate::cancel::Stack;
use crate::node::NodeId;

/// Of the clones at one depth of the stack, so many more are kept than are stored. So a loop does not displace an older wait.
const SPARE_CLONES: usize = 2;
const MOST_CLONES: usize = 64;

/// The functions of a waker.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum WakerUse {
    /// `clone`
    Clone,
    /// `wake` or `drop`
    Release,
    /// `wake_by_ref`
    WakeByRef,
}

/// A call of such a function.
pub struct WakerCall<'a> {
    /// The function.
    pub purpose: WakerUse,
    /// The data of the waker, which names its task.
    pub waker: u64,
    /// The stack pointer.
    pub stack: u64,
    /// See [`Stand::test`].
    pub test: &'a dyn Fn() -> Option<String>,
    /// `None` for the calling thread.
    pub in_process: Option<ReadStack<'a>>,
}

/// A clone that may still be stored.
#[derive(Copy, Clone, Debug, Serialize, Deserialize)]
pub struct StoredClone {
    /// The clones of a run count from 0.
    pub number: u64,
    /// Equal for the clones of one waker.
    pub task: u64,
    /// How many of those are stored.
    pub stored: usize,
    /// Equal for those between which none was released, and which were therefore stored at the same time.
    pub releases: u64,
    /// The task was woken after its latest clone, by one that is still stored. So it may have ended.
    pub is_woken: bool,
}

pub(super) struct Cloned {
    pub(super) number: u64,
    pub(super) depth: u64,
    pub(super) at_ns: u64,
    pub(super) test: Option<String>,
    pub(super) stack: Option<Arc<Stack>>,
}

#[derive(Default)]
struct Task {
    stored: usize,
    releases: u64,
    is_woken: bool,
    /// The oldest first, each with the `releases` before it.
    clones: Vec<(Cloned, u64)>,
}

/// By the data of a waker. A task without a stored clone has no entry, so its address can be used again.
#[derive(Default)]
pub(super) struct WakerLog(OrderedMap<u64, Task>);

impl WakerLog {
    pub(super) fn note_clone(&mut self, waker: u64, cloned: Cloned) {
        let task = self.0.entry(waker).or_default();
        task.stored += 1;
        task.is_woken = false;

        let is_alike = |(other, _): &(Cloned, u64)| other.depth == cloned.depth;
        if task.clones.iter().filter(|it| is_alike(it)).count() >= task.stored + SPARE_CLONES {
            let oldest = task.clones.iter().position(is_alike).expect("some were counted");
            task.clones.remove(oldest);
        } else if task.clones.len() == MOST_CLONES {
            task.clones.remove(0);
        }
        task.clones.push((cloned, task.releases));
    }

    /// An executor also releases the waker that it has made itself, which was no clone.
    pub(super) fn note_release(&mut self, waker: u64) {
        let Some(task) = self.0.get_mut(&waker) else { return };
        task.stored -= 1;
        task.releases += 1;
        if task.stored == 0 {
            self.0.remove(&waker);
        }
    }

    pub(super) fn note_wake_by_ref(&mut self, waker: u64) {
        if let Some(task) = self.0.get_mut(&waker) {
            task.is_woken = true;
        }
    }

    /// The clones of one task follow each other, the oldest first.
    pub(super) fn into_stands(self, node: NodeId) -> impl Iterator<Item = Stand> {
        self.0.into_values().flat_map(move |Task { stored, is_woken, clones, .. }| {
            let task = clones[0].0.number;
            clones.into_iter().map(move |(Cloned { number, at_ns, test, stack, .. }, releases)| Stand {
                kind: StandKind::Wait(StoredClone { number, task, stored, releases, is_woken }),
                node,
                test,
                since_ns: Some(at_ns),
                stack,
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loop_displaces_no_older_wait_and_a_task_without_clones_is_forgotten() {
        let cloned = |number, depth| Cloned { number, depth, at_ns: 0, test: None, stack: None };
        let mut log = WakerLog::default();
        log.note_release(7);
        log.note_clone(7, cloned(0, 100));
        for number in 1..1_000 {
            for waker in [7, 8] {
                log.note_clone(waker, cloned(number, 200));
                log.note_release(waker);
            }
        }

        let kept = log.into_stands(NodeId(1)).map(|stand| match stand.kind {
            StandKind::Wait(clone) => (clone.number, clone.stored),
            other => panic!("{other:?}"),
        });
        assert_eq!(Vec::from_iter(kept), [0, 996, 997, 998, 999].map(|number| (number, 1)));
    }
}
