//! Faults that are never repaired: the rest of the program must go on without what they took.
//!
//! ```text
//!   faults ──► all other faults end ──► LastingFault begins ──► recovery, settling, end
//!                                            └──the others cannot go on──► it is repaired
//! ```
//!
//! Not here: faults that end (`crate::nemesis`), the choice of a seed (`draw/lasting.rs`).

use std::sync::Arc;
use std::time::Duration;

use sim_runtime::rng::{hash_name, mix};
use sim_runtime::time::sleep;
use sim_runtime::{Handle, NodeId, task};

use super::{CoreRun, LastingFault, Parameters, Quorum, Run, Simulation};
use crate::net::Net;

const DOWN_FOR_GOOD: &str = "processes down for good";
sim_runtime::declare_counters!(Nodes: DOWN_FOR_GOOD);

/// How often the others are looked at.
const LOOK_EVERY: Duration = Duration::from_millis(20);

impl<P: Parameters> Simulation<P> {
    /// In so many percent of the seeds without bad disks, a fault outlasts all others: a minority of the processes stays down, or
    /// the link between two processes stays cut. Workloads must finish all the same.
    #[must_use]
    pub fn lasting_faults(mut self, percent_of_seeds: u32) -> Self {
        self.core.choices.lasting_faults_percent = percent_of_seeds;
        self
    }

    /// Whether some processes can go on without the others: more than half of all, unless said otherwise. Lasting faults exempt
    /// those that are needed.
    #[must_use]
    pub fn quorum(mut self, can_go_on: impl Fn(&Run<P>, &[NodeId]) -> bool + Send + Sync + 'static) -> Self {
        self.core.quorum = Arc::new(move |run, living| can_go_on(&run.typed(), living));
        self
    }

    /// Adds a condition to the present [`Simulation::quorum`].
    #[doc(hidden)]
    #[must_use]
    pub fn also_needing(
        mut self,
        can_go_on: impl Fn(&Run<P>, &[NodeId]) -> bool + Send + Sync + 'static,
    ) -> Self {
        let present = self.core.quorum;
        self.core.quorum =
            Arc::new(move |run, living| present(run, living) && can_go_on(&run.typed(), living));
        self
    }
}

/// More than half of the processes.
pub(super) fn majority(run: &CoreRun, living: &[NodeId]) -> bool {
    living.len() > usize::from(run.config().processes) / 2
}

/// Begins the lasting fault of a run.
pub(super) fn begin(run: &CoreRun, quorum: &Quorum) {
    let Some(fault) = run.config().lasting.clone() else { return };
    let world = Handle::current();
    let active = Active { run: run.clone(), quorum: quorum.clone(), world: world.clone() };
    let fault = match fault {
        LastingFault::Down(mut nodes) => {
            let mut down = Vec::new();
            nodes.retain(|node| {
                down.push(*node);
                let is_spared = !active.can_go_on_without(&down);
                if is_spared {
                    down.pop();
                }
                !is_spared
            });
            LastingFault::Down(nodes)
        }
        cut => cut,
    };
    if !active.is_bearable(&fault) {
        return;
    }
    match &fault {
        LastingFault::Down(nodes) => {
            world.count(DOWN_FOR_GOOD, nodes.len() as u64);
            world.power_off(nodes, mix(hash_name("lasting fault"), world.seed()));
        }
        LastingFault::Cut(one, other) => {
            world.count("links cut for good", 1);
            let net = world.device::<Net>();
            net.cut(*one, *other);
            net.cut(*other, *one);
        }
    }
    task("lasting fault").spawn(async move {
        while active.is_bearable(&fault) {
            sleep(LOOK_EVERY).await;
        }
        active.repair(&fault);
    });
}

struct Active {
    run: CoreRun,
    quorum: Quorum,
    world: Handle,
}

impl Active {
    fn can_go_on_without(&self, missing: &[NodeId]) -> bool {
        let is_left = |node: &NodeId| self.world.is_up(*node) && !missing.contains(node);
        let left: Vec<NodeId> = self.run.processes().into_iter().filter(is_left).collect();
        (self.quorum)(&self.run, &left)
    }

    /// Which processes are needed can change, for example when the program changes its members.
    fn is_bearable(&self, fault: &LastingFault) -> bool {
        match fault {
            LastingFault::Down(nodes) => self.can_go_on_without(nodes),
            LastingFault::Cut(one, other) => {
                self.can_go_on_without(&[*one]) && self.can_go_on_without(&[*other])
            }
        }
    }

    fn repair(&self, fault: &LastingFault) {
        self.world.count("lasting faults repaired", 1);
        match fault {
            LastingFault::Down(nodes) => nodes.iter().for_each(|node| self.world.boot(*node)),
            LastingFault::Cut(one, other) => {
                let net = self.world.device::<Net>();
                net.heal(*one, *other);
                net.heal(*other, *one);
            }
        }
    }
}
