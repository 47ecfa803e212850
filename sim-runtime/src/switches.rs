//! Reports that a run wanted to switch threads between two instructions, where it cannot, or had a thread that it does not control.
//!
//! A pass would otherwise seem to cover a lost update that has no system call between its read and its write.

use crate::device::Coverage;
use crate::handle::Handle;

const UNAVAILABLE: &str = "programs whose threads switched only at system calls";
const IN_TURNS: &str = "threads of task nodes, which take turns at their waits";
const REAL: &str = "task nodes with a real thread, which was started outside their future";
crate::declare_counters!(Nodes: UNAVAILABLE, IN_TURNS, REAL);

/// Ends the description of a run that hangs, if that may be due to the simulator.
pub const MAY_WAIT_FOR_THREAD: &str =
    "a task node has threads, which take turns only at system calls, so a loop that waits for one cannot end
  help: use `on_tokio` in place of `on_tokio_task`";

/// A program with several threads should get holds between its instructions.
pub fn note_unavailable() {
    Handle::current().count(UNAVAILABLE, 1);
}

/// A task node of a `Simulation` starts a thread.
pub fn note_threads_in_turns() {
    let world = Handle::current();
    world.core.has_threads_in_turns.set(true);
    if !world.has_renounced_freedoms() {
        world.count(IN_TURNS, 1);
    }
}

/// The current node becomes a task node. The threads that it has started until now are real.
pub fn note_task_node() {
    let world = Handle::current();
    if world.core.blocking.starters_of_threads.borrow().contains(&world.owner()) {
        world.count(REAL, 1);
    }
}

/// Whether code of this run has started a thread outside a task node.
pub fn has_started_real_threads() -> bool {
    !Handle::current().core.blocking.starters_of_threads.borrow().is_empty()
}

/// The warning for such runs.
pub fn warning(coverage: &Coverage) -> Option<String> {
    if coverage.get(REAL) > 0 {
        return Some(
            "warning: not covered: a thread that a node has started outside the future of `on_tokio_task`. It is a real thread, with \
             real files and sockets, and no seed repeats it: start it within `on_tokio_task(async { .. })`"
                .to_owned(),
        );
    }
    if coverage.get(IN_TURNS) > 0 && coverage.get(UNAVAILABLE) == 0 {
        return Some(
            "warning: not covered: races between the threads of a task node, which take turns only where they wait: \
             `on_tokio(..).switches_at_atomics()` searches for them"
                .to_owned(),
        );
    }
    (coverage.get(UNAVAILABLE) > 0).then(|| {
        "warning: not covered: switches of threads between two instructions: they need an x86-64 processor, so threads were held only \
         at system calls"
            .to_owned()
    })
}
