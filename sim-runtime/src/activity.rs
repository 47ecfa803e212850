//! The activity of a node at an instant, by which a sweep classes its moments.
//!
//! Invariant: asking changes nothing in the run.

use std::panic::Location;
use std::task::Waker;

use crate::handle::Handle;
use crate::node::NodeId;

/// The role and the open windows of a node, and the task that runs.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Activity {
    /// Empty if it has none.
    pub role: &'static str,
    /// Sorted, each once.
    pub windows: Vec<&'static str>,
    /// The name of the task, which may be empty, and the line that spawned it.
    pub task: Option<(&'static str, &'static Location<'static>)>,
}

#[doc(hidden)]
impl Handle {
    /// The activity of `node` now.
    pub fn activity(&self, node: NodeId) -> Activity {
        let executor = self.core.executor.borrow();
        let task = self.core.current.get().task.and_then(|id| executor.tasks.get(id as usize));
        Activity {
            role: executor.nodes[node.index()].role,
            windows: self.core.windows.borrow().names_on(node),
            task: task.map(|task| (task.name, task.place)),
        }
    }

    /// Whether `waker` is that of the task that runs, and not of an executor or combinator inside it.
    pub fn is_waker_of_current_task(&self, waker: &Waker) -> bool {
        let executor = self.core.executor.borrow();
        let task = self.core.current.get().task.and_then(|id| executor.tasks.get(id as usize));
        // `will_wake` also compares the addresses of tables, which depend on the build.
        task.is_some_and(|task| task.waker.data() == waker.data() || crate::waits::is_lent(waker))
    }
}
