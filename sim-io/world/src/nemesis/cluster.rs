//! State of the cluster when a fault begins: running nodes, links, disks. Also effects that several faults share.
//!
//! ```text
//!   Target, Links ──► nodes and links ──► Effect { nodes, begin } ──begin──► End
//! ```
//!
//! Invariants: a fault does not touch what another fault has taken down or paused, and ends only what it began, so no node
//! is restarted twice. The host is never a target.
//! Not here: when a fault begins and ends (`driver.rs`).

use std::cell::RefCell;
use std::rc::{Rc, Weak};

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::device::DeviceApi;
use sim_runtime::{Handle, NodeId, Owner};

use super::active_custom::CustomFaults;
use super::scripted::Script;
use crate::fs::{DiskFault, Disks};
use crate::moments::MomentAim;
use crate::net::{LinkFault, Net};
use crate::plan::{FaultKind, FaultName, Links, Reach, Target};
use crate::records::FaultDetails;

/// A link in one direction.
type Link = (NodeId, NodeId);

/// What a fault does to nodes and links that were found.
pub(super) struct Effect {
    /// The nodes that reports name.
    pub nodes: Vec<NodeId>,
    /// Begins it.
    pub begin: Box<dyn FnOnce() -> End>,
}

/// Ends an effect.
pub(super) type End = Box<dyn FnOnce()>;

impl Effect {
    pub(super) fn new<E: FnOnce() + 'static>(
        nodes: Vec<NodeId>,
        begin: impl FnOnce() -> E + 'static,
    ) -> Self {
        Self { nodes, begin: Box::new(|| Box::new(begin())) }
    }
}

/// Treats the process `node` as a client from now on: faults cut its links, but leave its program and its disk alone.
pub fn treat_as_client(node: NodeId) {
    Handle::current().device::<CustomFaults>().spared.borrow_mut().push(node);
}

pub(super) fn is_spared(world: &Handle, node: NodeId) -> bool {
    world.device::<CustomFaults>().spared.borrow().contains(&node)
}

/// A fault that has begun.
pub(super) struct Active {
    /// The name of its kind.
    pub kind: &'static str,
    pub nodes: Vec<NodeId>,
    pub end: End,
}

/// The cluster when a fault begins.
#[derive(Clone)]
pub(super) struct Cluster {
    pub world: Handle,
    pub net: Rc<Net>,
    pub disks: Rc<Disks>,
    pub servers: u16,
    /// The fault that begins.
    pub fault: u64,
    /// Its built-in kind, for which `reach` holds.
    pub kind: Option<FaultKind>,
    pub reach: Rc<Reach>,
    pub lasts_us: u64,
    /// The node that it was aimed at.
    pub hit: Option<NodeId>,
    /// The automatic moment that it was aimed at.
    pub moment: Option<MomentAim<'static>>,
    /// Faults that have not ended, by id. A copy for each new fault would take 1.3 % of a Raft campaign.
    pub active: Weak<RefCell<OrderedMap<u32, Active>>>,
}

impl Cluster {
    /// The nodes of `target`, up or down. A fault of links may also name nodes that it does not strike.
    pub(super) fn nodes(&self, target: &Target) -> Vec<NodeId> {
        let mut nodes = match target {
            Target::Nodes(nodes) => nodes.clone(),
            Target::Role(role) => self.world.latest_with_role(*role).into_iter().collect(),
            Target::Hit => self.hit.into_iter().collect(),
            Target::AllServers => (1..=self.servers).map(NodeId).collect(),
        };
        nodes.retain(|node| *node != NodeId::HOST);
        let is_reached = |node: &NodeId| {
            self.kind.is_none_or(|kind| kind.is_of_links() || self.reach.is_target(kind, *node))
        };
        nodes.into_iter().map(|node| self.original(node)).filter(is_reached).collect()
    }

    /// Plans cannot name a twin. A fault that aims at one strikes its original, and faults of links treat both alike.
    fn original(&self, node: NodeId) -> NodeId {
        if node.0 <= self.servers {
            return node;
        }
        self.world.device::<CustomFaults>().twins.borrow().get(&node).copied().unwrap_or(node)
    }

    /// Whether a fault of the kind with this name strikes the node already.
    pub(super) fn is_struck(&self, kind: &str, node: NodeId) -> bool {
        let strikes = |fault: &Active| fault.kind == kind && fault.nodes.contains(&node);

        self.active.upgrade().is_some_and(|active| active.borrow().values().any(strikes))
    }

    /// The nodes of `target` on which no such fault is active, each once, in rising order.
    pub(super) fn not_struck(&self, name: FaultName, target: &Target) -> Vec<NodeId> {
        let mut nodes = self.nodes(target);
        nodes.compact_sort();
        nodes.dedup();
        nodes.retain(|node| !self.is_struck(name.as_str(), *node));
        nodes
    }

    /// An effect that leaves its words for the story. The plan of a story has only the built-in faults.
    pub(super) fn described<E: FnOnce() + 'static>(
        &self,
        name: FaultName,
        (phrase, lasts_us): (String, u64),
        nodes: Vec<NodeId>,
        begin: impl FnOnce() -> E + 'static,
    ) -> Effect {
        let Self { fault: id, moment, .. } = *self;
        let details =
            FaultDetails { id, name: name.as_str(), nodes: nodes.clone(), phrase, lasts_us, moment };
        let state = self.world.device::<CustomFaults>();
        Effect::new(nodes, move || {
            state.begun.borrow_mut().push(details);
            begin()
        })
    }

    /// The nodes of `target` whose programs and disks a fault may strike.
    fn machines(&self, target: &Target) -> Vec<NodeId> {
        let mut nodes = self.nodes(target);
        nodes.retain(|node| !is_spared(&self.world, *node));
        nodes
    }

    /// The running processes of `target`.
    pub(super) fn processes(&self, target: &Target) -> Vec<Owner> {
        let up = self.machines(target).into_iter().filter(|node| self.world.is_up(*node));
        up.map(|node| Owner { node, incarnation: self.world.incarnation(node) }).collect()
    }

    /// The links between all nodes for which `fits` holds.
    pub(super) fn links_where(&self, fits: impl Fn(NodeId, NodeId) -> bool) -> Vec<Link> {
        let nodes = (1..self.world.node_count()).map(NodeId);
        let nodes: Vec<_> = nodes.map(|node| (node, self.original(node))).collect();
        let is_reached = |a, b| self.kind.is_none_or(|kind| self.reach.has_link(kind, a, b));

        let mut links = Vec::with_capacity(2 * nodes.len());
        for &(from, a) in &nodes {
            for &(to, b) in &nodes {
                if from != to && fits(a, b) && is_reached(a, b) {
                    links.push((from, to));
                }
            }
        }
        links
    }

    pub(super) fn links(&self, links: &Links) -> Vec<Link> {
        match links {
            Links::Of(target) => {
                let ends = self.nodes(target);
                self.links_where(|a, b| ends.contains(&a) || ends.contains(&b))
            }
            Links::Between { one, other } => {
                let (one, other) = (self.nodes(one), self.nodes(other));
                let between = |a, b| one.contains(&a) && other.contains(&b);
                self.links_where(|a, b| between(a, b) || between(b, a))
            }
            Links::OneWay { from, to } => {
                let (from, to) = (self.nodes(from), self.nodes(to));
                self.links_where(|a, b| from.contains(&a) && to.contains(&b))
            }
        }
    }

    /// Takes processes down, and starts those again that nobody has started since. `take_down` gets the nodes, and those
    /// of them whose process runs.
    pub(super) fn take_down(
        &self,
        target: &Target,
        take_down: impl FnOnce(&Handle, &[NodeId], &[NodeId], u64) + 'static,
    ) -> Option<Effect> {
        let (world, fault) = (self.world.clone(), self.fault);
        let (machines, processes) = (self.machines(target), self.processes(target));
        let running: Vec<NodeId> = processes.iter().map(|process| process.node).collect();
        (!running.is_empty()).then(|| {
            Effect::new(running.clone(), move || {
                take_down(&world, &machines, &running, fault);
                move || {
                    for Owner { node, incarnation } in processes {
                        let is_still_down = !world.is_up(node) && world.incarnation(node) == incarnation;
                        if is_still_down {
                            Script::of(&world).boot(&world, node);
                        }
                    }
                }
            })
        })
    }

    /// Stops nodes that run, and lets those go on that still live.
    pub(super) fn stop(&self, target: &Target, stop: fn(&Handle, NodeId)) -> Option<Effect> {
        let world = self.world.clone();
        let mut processes = self.processes(target);
        processes.retain(|process| !world.is_paused(process.node));
        let nodes: Vec<NodeId> = processes.iter().map(|process| process.node).collect();
        (!nodes.is_empty()).then(|| {
            Effect::new(nodes, move || {
                processes.iter().for_each(|process| stop(&world, process.node));
                move || {
                    let alive = processes.into_iter().filter(|process| world.is_live(*process));
                    let released = alive.filter(|process| !Script::of(&world).stops(process.node));
                    released.for_each(|process| world.resume(process.node));
                }
            })
        })
    }

    /// Cuts links, on account of these nodes.
    pub(super) fn cut(&self, nodes: Vec<NodeId>, links: Vec<Link>) -> Option<Effect> {
        let net = self.net.clone();
        (!links.is_empty()).then(|| {
            Effect::new(nodes, move || {
                links.iter().for_each(|(from, to)| net.cut(*from, *to));
                move || links.iter().for_each(|(from, to)| net.heal(*from, *to))
            })
        })
    }

    /// Cuts these links.
    pub(super) fn cut_links(&self, mut links: Links) -> Option<Effect> {
        let found = self.links(&links);
        let ends = links.ends();
        let nodes = ends.into_iter().flat_map(|target| self.nodes(target)).collect();
        self.cut(nodes, found)
    }

    /// Makes links worse.
    pub(super) fn disturb(&self, links: &Links, burst: LinkFault) -> Option<Effect> {
        let (net, fault, links) = (self.net.clone(), self.fault, self.links(links));
        let nodes = links.iter().map(|(from, _)| *from).collect();
        (!links.is_empty()).then(|| {
            Effect::new(nodes, move || {
                links.iter().for_each(|(from, to)| net.begin_fault(fault, *from, *to, burst));
                move || net.end_fault(fault)
            })
        })
    }

    /// Makes disks worse.
    pub(super) fn impair_disks(&self, target: &Target, how: DiskFault) -> Option<Effect> {
        let (world, disks, fault, nodes) =
            (self.world.clone(), self.disks.clone(), self.fault, self.machines(target));
        (!nodes.is_empty()).then(|| {
            Effect::new(nodes.clone(), move || {
                nodes.iter().for_each(|node| disks.begin_fault(&world, fault, *node, how));
                move || disks.end_fault(&world, fault)
            })
        })
    }
}
