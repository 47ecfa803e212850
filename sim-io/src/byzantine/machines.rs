//! The behaviours that copy a machine: twins and old disks.
//!
//! Not here: which instance of an identity gets a message (`adversary.rs`).

use std::cell::RefCell;

use sim_ordered::OrderedMap;
use sim_runtime::{Handle, NodeId};
use sim_world::byzantine::{Action, Adversary, Behaviour, Group, nodes};
use sim_world::fs::Backup;

use crate::fs::Disks;
use crate::nemesis::ActiveFault;
use crate::net::Net;
use crate::simulation::{CoreRun, add_twin};

/// What the active behaviours need at their end, by traitor.
#[derive(Default)]
pub(super) struct Machines {
    backups: RefCell<OrderedMap<NodeId, Backup>>,
    cut_links: RefCell<OrderedMap<NodeId, Vec<(NodeId, NodeId)>>>,
}

impl Machines {
    pub fn begin(&self, run: &CoreRun, fault: &ActiveFault, action: Action) {
        let (world, traitor) = (Handle::current(), fault.node);
        let disks = world.device::<Disks>();
        match action {
            Action::OldDisk => {
                self.backups.borrow_mut().insert(traitor, disks.back_up(traitor));
            }
            Action::Twin { group, partitions } => {
                let adversary = Adversary::of(run);
                let twin = adversary.twin(traitor).unwrap_or_else(|| add_twin(run, traitor));
                adversary.add_twin(traitor, twin);
                disks.restore(twin, &disks.back_up(traitor));
                world.boot(twin);
                if let Some(group) = group.filter(|_| partitions) {
                    let links = links_across(run, group);
                    links.iter().for_each(|(from, to)| world.device::<Net>().cut(*from, *to));
                    self.cut_links.borrow_mut().insert(traitor, links);
                }
            }
            _ => {}
        }
    }

    pub fn end(&self, run: &CoreRun, fault: &ActiveFault, behaviour: Behaviour) {
        let (world, traitor) = (Handle::current(), fault.node);
        match behaviour {
            Behaviour::OldDisk => {
                let backup = self.backups.borrow_mut().remove(&traitor).expect("the fault has begun");
                let was_up = world.is_up(traitor);
                world.power_off(&[traitor], fault.id);
                world.device::<Disks>().restore(traitor, &backup);
                world.count(behaviour.counter(), 1);
                // Otherwise the fault that took it down starts it.
                if was_up {
                    world.boot(traitor);
                }
            }
            Behaviour::Twins => {
                let twin = Adversary::of(run).twin(traitor).expect("the fault has begun");
                world.power_off(&[twin], fault.id);
                for (from, to) in self.cut_links.borrow_mut().remove(&traitor).unwrap_or_default() {
                    world.device::<Net>().heal(from, to);
                }
            }
            _ => {}
        }
    }
}

/// The links between honest nodes in the group and those outside it.
fn links_across(run: &CoreRun, group: Group) -> Vec<(NodeId, NodeId)> {
    let adversary = Adversary::of(run);
    let honest = || nodes(run.config()).filter(|node| adversary.is_honest(*node));
    let links = honest().flat_map(|from| honest().map(move |to| (from, to)));
    links.filter(|(from, to)| group.contains(*from) != group.contains(*to)).collect()
}
