//! Programs that run outside the world, as processes of the operating system. For the crate `sim-process`.
//!
//! Unlike a task, such a program always hears a request to shut down, and it can be stopped when it hangs.

use std::sync::atomic::Ordering;
use std::task::{Context, Poll};
use std::time::Duration;

use crate::context;
use crate::details::Details;
use crate::device::DeviceApi;
use crate::handle::Handle;
use crate::marks::HELP_IN_EVIDENCE;
use crate::node::{NodeId, Owner};
use crate::verdict::{Category, ENDS_ITS_PROCESS, NEEDS_PROCESS};
use crate::waiting_loops::{self, WaitingLoop};

/// The current task runs an external program, until this is dropped.
#[derive(Debug)]
pub struct ExternalProgram {
    world: Handle,
    owner: Owner,
}

impl ExternalProgram {
    /// Registers a program of the current node.
    pub fn register(world: Handle) -> Self {
        let owner = world.owner();
        world.core.executor.borrow_mut().nodes[owner.node.index()].shutdown.external_programs += 1;
        world.core.status.note_program();
        world.note_host_of_program();
        world.core.observed(|observer| observer.on_external_program());
        Self { world, owner }
    }

    /// Ready after [`Handle::shutdown`] of its node.
    pub fn poll_shutdown(&self, cx: &Context<'_>) -> Poll<()> {
        self.world.poll_shutdown_request(self.owner, cx)
    }

    /// Whether the run waits for the main task of the node to return.
    pub fn is_expected_to_end(&self) -> bool {
        self.world.core.executor.borrow().nodes[self.owner.node.index()].is_expected_to_end
    }

    /// The program has ended on request. The node goes down with its last program.
    pub fn shut_down(self) {
        let (world, owner) = (self.world.clone(), self.owner);
        drop(self);
        if !world.runs_external_program(owner.node) {
            world.exit(owner);
        }
    }

    /// The real time without progress after which the run is hung; `None` without a watchdog.
    pub fn hung_after(&self) -> Option<Duration> {
        self.world.core.progress.as_ref()?.hung_after()
    }

    /// Ends the run with the verdict `hung`.
    pub fn end_run_as_hung(&self, details: Details) {
        self.world.fail_with(Category::Hung, "a task never yields", "node process", details);
        self.world.core.end();
    }

    /// Ends the run, so that it starts again with `found`. To a caller that does not do so, its verdict is `hung`.
    pub fn end_run_at_loop(&self, found: WaitingLoop) {
        let evidence = format!("{} waits at {:#x} without a system call", self.owner.node, found.address);
        self.world.note_waiting_loop(found);
        self.world.fail(Category::Hung, waiting_loops::FOUND, "node process", evidence);
        self.world.core.end();
    }
}

impl Drop for ExternalProgram {
    fn drop(&mut self) {
        if self.world.is_live(self.owner) {
            let shutdown = &mut self.world.core.executor.borrow_mut().nodes[self.owner.node.index()].shutdown;
            shutdown.external_programs = shutdown.external_programs.saturating_sub(1);
        }
    }
}

/// The usual shape of a run that the real machine has ended.
const NODE_PROCESS: &str = "node process";

/// Ends the run with the verdict `undecided`, because of the real machine. The rest would not follow from the seed.
pub fn end_run_undecided(property: &str, evidence: String) {
    let world = Handle::current();
    world.fail(Category::Undecided, property, NODE_PROCESS, evidence);
    world.core.end();
}

/// The name of the task for a thread that a task node has started. The simulator spawns it, so reports leave out that place.
pub const THREAD_OF_NODE: &str = "a thread";

/// Ends the run as `undecided`, because the current node is a task node and does `what`.
pub fn needs_process(what: &str) {
    end_task_node(NODE_PROCESS, what, USE_PROCESS);
}

/// The same for a node that tries to end its process.
pub fn needs_process_to_end(what: &str) {
    end_task_node(ENDS_ITS_PROCESS, what, USE_PROCESS);
}

/// The same for a node that shares a thread with another. A process has no `me.shared()`, through which it may do so.
pub fn needs_own_threads(what: &str) {
    const HELP: &str = "give each start of a node its own threads and pools, and let only tasks wake other nodes. \
        For a pool in a static, you can also use `on_tokio` in place of `on_tokio_task`";
    end_task_node(NODE_PROCESS, what, HELP);
}

/// The same for a node that depends on a thread which no node has started.
pub fn needs_no_real_thread(what: &str) {
    end_task_node(NODE_PROCESS, what, START_THREADS_INSIDE);
}

/// The help for that.
pub const START_THREADS_INSIDE: &str = "a thread that the test or the closure of a node has started is real, and no seed repeats it. \
    Start it within the node's future, as in `on_tokio_task(async { let pool = Pool::new(); .. })`";

const USE_PROCESS: &str =
    "use `on_tokio` in place of `on_tokio_task`, or run an `async fn` test without `SIM_TOKIO=task`";

fn end_task_node(shape: &str, what: &str, help: &str) {
    let world = Handle::current();
    let evidence = format!("{} {what}{HELP_IN_EVIDENCE}{help}", world.owner().node);
    world.fail(Category::Undecided, NEEDS_PROCESS, shape, evidence);
    world.core.end();
}

/// Tells the watchdog that the run on this thread goes on, although the executor takes no step.
pub fn note_progress() {
    context::with(|world| world.core.progress.as_ref().map(|monitor| monitor.note_progress()));
}

/// Calls `work`, which is the simulator's own and may take any time. Watchdogs see progress meanwhile.
pub fn without_watchdog<T>(work: impl FnOnce() -> T) -> T {
    let monitor = Handle::try_current().and_then(|world| world.core.progress.clone());
    let excuse = |is| monitor.as_ref().is_some_and(|it| it.is_excused.swap(is, Ordering::Relaxed));
    let was_excused = excuse(true);
    let result = work();
    excuse(was_excused);
    result
}

#[doc(hidden)]
impl Handle {
    /// Whether the node is up and runs an [`ExternalProgram`].
    pub fn runs_external_program(&self, id: NodeId) -> bool {
        let node = &self.core.executor.borrow().nodes[id.index()];
        node.up && node.shutdown.external_programs > 0
    }
}
