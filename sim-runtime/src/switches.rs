//! Reports that a run wanted to switch threads between two instructions, where it cannot, or had a thread that it does not control.
//!
//! A pass would otherwise seem to cover a lost update that has no system call between its read and its write.

use crate::device::Coverage;
use crate::handle::Handle;

const UNAVAILABLE: &str = "programs whose threads switched only at system calls";
const IN_TURNS: &str = "threads of task nodes, which take turns at their waits";
const REAL: &str = "task nodes with a real thread, which was started outside their future";
const OF_TEST: &str = "task nodes beside a real thread, which the test has started";
crate::declare_counters!(Nodes: UNAVAILABLE, IN_TURNS, REAL, OF_TEST);

/// Ends the description of a run that hangs, if that may be due to the simulator.
pub(crate) const MAY_WAIT_FOR_THREAD: &str =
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

/// The current task node starts beside a thread that the test has started.
pub fn note_thread_of_test() {
    Handle::current().count(OF_TEST, 1);
}

/// Whether code of this run has started a thread outside a task node.
pub fn has_started_real_threads() -> bool {
    !Handle::current().core.blocking.starters_of_threads.borrow().is_empty()
}

/// The warnings for such runs.
pub fn warnings(coverage: &Coverage) -> Vec<String> {
    let has = |name| coverage.get(name) > 0;
    let all = [
        (
            has(REAL),
            "a thread that a node has started outside the future of `on_tokio_task`. It is a real thread, and \
             no seed repeats it: start it within `on_tokio_task(async { .. })`",
        ),
        (
            has(OF_TEST),
            "a thread that the test has started. It is a real thread, and no seed repeats it: if it works for \
             a node, start it within `on_tokio_task(async { .. })`",
        ),
        (
            has(IN_TURNS) && !has(UNAVAILABLE),
            "races between the threads of a task node, which take turns only where they wait: \
             `on_tokio(..).switches_at_atomics()` searches for them",
        ),
        (
            has(UNAVAILABLE),
            "switches of threads between two instructions: they need an x86-64 processor, so threads were preempted only \
             at system calls",
        ),
    ];
    Vec::from_iter(
        all.iter().filter(|(applies, _)| *applies).map(|(_, what)| format!("warning: not covered: {what}")),
    )
}
