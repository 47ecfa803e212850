//! Restarts processes that have ended because of a failing disk, as an operator does.
//!
//! ```text
//!   a process returns an error ──on a sound disk──► failure of the run
//!                                └─on one that may fail──► started again after a while, and when disks are repaired
//! ```
//!
//! A process that returns without an error has ended for good.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use sim_ordered::OrderedMap;
use sim_runtime::time::sleep;
use sim_runtime::{Handle, NodeId, Owner};
use sim_world::nemesis::scripted::Script;

use super::CoreRun;
use crate::fs::Disks;

const STOPPED: &str = "processes stopped by a failing disk";
const STARTED_AGAIN: &str = "processes started again by an operator";
sim_runtime::declare_counters!(Nodes: STOPPED, STARTED_AGAIN);

pub(super) struct Operator {
    run: CoreRun,
    /// Processes that a disk has stopped, as they lived then.
    stopped: RefCell<Vec<Owner>>,
    /// How often each was stopped.
    times: RefCell<OrderedMap<NodeId, u32>>,
    is_repaired: Cell<bool>,
}

impl Operator {
    pub(super) fn new(run: CoreRun) -> Self {
        Self { run, stopped: RefCell::default(), times: RefCell::default(), is_repaired: Cell::default() }
    }

    /// The calling process returned an error.
    pub(super) fn process_failed(&self, process: NodeId, error: &str) {
        let world = Handle::current();
        if !self.run.config().has_failing_disk(process) {
            return world.fail_for_error("a process failed", format!("{process} returned {error}"));
        }
        world.count(STOPPED, 1);
        let stopped = world.owner();
        self.stopped.borrow_mut().push(stopped);
        if let Some(after) = self.restart_after(process) {
            let start = async move {
                sleep(after).await;
                start_again(stopped);
            };
            drop(world.spawn_on(Owner::HOST, "operator", u64::from(process.0), start));
        }
    }

    /// Twice as long each time: a full disk does not get any emptier.
    fn restart_after(&self, process: NodeId) -> Option<Duration> {
        let mut times = self.times.borrow_mut();
        let times = times.entry(process).or_default();
        // What was under way when the disk was repaired may fail yet.
        let first_ms = if self.is_repaired.get() { Some(1) } else { self.run.config().restart_after_ms };
        let after_ms = first_ms? << (*times).min(10);
        *times += 1;
        Some(Duration::from_millis(after_ms))
    }

    /// Makes all disks well, and starts what a failing one has stopped. Lost data stays lost.
    pub(super) fn repair_disks(&self) {
        let config = self.run.config();
        let disks = Handle::current().device::<Disks>();
        for node in config.bad_disks.keys() {
            disks.configure_node(*node, config.disk.clone());
        }
        self.is_repaired.set(true);
        self.stopped.take().into_iter().for_each(start_again);
    }
}

/// Unless it was started since.
fn start_again(stopped: Owner) {
    let world = Handle::current();
    let is_still_down = !world.is_up(stopped.node) && world.incarnation(stopped.node) == stopped.incarnation;
    if is_still_down {
        world.count(STARTED_AGAIN, 1);
        Script::of(&world).boot(&world, stopped.node);
    }
}
