//! Moves the faults of a plan to the nodes that they may strike, and in some seeds to some services only.
//!
//! A restart cures a worker that is stuck, and so hides the bug that an outage of its database has caused.
//!
//! Invariant: a fault that may strike every server stays as it is drawn.

use sim_runtime::NodeId;
use sim_runtime::rng::{Stream, mix};

use super::draws::Draws;
use crate::plan::{Action, Entry, FaultKind, Plan, Reach, Target, Trigger};

const SOME_SERVICES_PER_MILLION: u32 = 500_000;

/// Applies `reach`, and the choice of this seed among `services`.
pub(super) fn fit(plan: &mut Plan, draws: &Draws, reach: &Reach, services: &[Vec<NodeId>]) {
    let (servers, left_out) = (plan.servers, left_out(plan, draws, reach, services));
    let mut deployed = reach.deployed.as_ref().map(|nodes| nodes.iter());
    plan.faults.retain_mut(|fault| {
        if let (Action::GracefulStop(target), Some(deployed)) = (&mut fault.action, &mut deployed) {
            // They take the first steps, since the end of the faults cuts off the last.
            return deployed.next().map(|node| *target = Target::Nodes(vec![*node])).is_some();
        }
        let Some(kind) = fault.action.limited_as() else { return true };
        let permitted = reach.targets(kind, servers);
        let chosen: Vec<_> = permitted.iter().copied().filter(|node| !left_out.contains(node)).collect();
        let is_chosen =
            |node: &NodeId| chosen.contains(node) || node.0 > servers && reach.is_target(kind, *node);
        if chosen.len() == usize::from(servers) {
            return true;
        }
        // A deploy passes over a server.
        if chosen.is_empty() || matches!(fault.action, Action::GracefulStop(_)) {
            return fault.action.nodes().iter().any(is_chosen) && !kind.is_of_links();
        }
        // The two faults of a rare moment have the same time, and must wait on the same node.
        let mut stream = Stream::derive(mix(draws.seed, fault.from_ns), "other target");
        let other = *stream.pick(&chosen);
        // The nemesis keeps a fault within its reach, but does not know the choice of the seed.
        if chosen.len() < permitted.len() {
            aim_at(fault, other, &mut stream);
        }
        match &mut fault.action.targets()[..] {
            [target] => restrict(target, is_chosen, &chosen, other),
            [one, far] => {
                let is_far_chosen =
                    matches!(far, Target::Nodes(nodes) if nodes.iter().any(|end| chosen.contains(end)));
                if !is_far_chosen {
                    restrict(one, is_chosen, &chosen, other);
                }
            }
            _ => {}
        }
        true
    });
}

/// The processes of the services that this seed does not strike.
fn left_out(plan: &Plan, draws: &Draws, reach: &Reach, services: &[Vec<NodeId>]) -> Vec<NodeId> {
    let is_struck = |node: &NodeId| {
        node.0 <= plan.servers && plan.kinds.iter().any(|kind: &FaultKind| reach.is_target(*kind, *node))
    };
    let mut services: Vec<_> = services.iter().filter(|nodes| nodes.iter().any(is_struck)).collect();
    if services.len() < 2 || !draws.chance("some services", SOME_SERVICES_PER_MILLION) {
        return Vec::new();
    }
    let mut stream = draws.stream("which services");
    stream.shuffle(&mut services);
    let struck = if stream.chance(500_000) { 1 } else { stream.range(1, services.len() as u64 - 1) as usize };
    services[struck..].iter().flat_map(|nodes| nodes.iter().copied()).collect()
}

/// Lets a fault that would strike the node of its moment strike `node`.
fn aim_at(fault: &mut Entry, node: NodeId, stream: &mut Stream) {
    match &mut fault.trigger {
        Trigger::Class { node: place, .. } => *place = Some(node),
        // A node may have no such windows, so the other half waits for that of any node.
        Trigger::Window { node: place, .. } if stream.chance(500_000) => *place = Some(node),
        _ => {
            let is_unknown = |target: &Target| matches!(target, Target::Hit | Target::Role(_));
            fault.action.replace_targets(is_unknown, &Target::Nodes(vec![node]));
        }
    }
}

fn restrict(target: &mut Target, is_chosen: impl Fn(&NodeId) -> bool, chosen: &[NodeId], other: NodeId) {
    match target {
        Target::AllServers => *target = Target::Nodes(chosen.to_vec()),
        Target::Nodes(nodes) if nodes.iter().any(&is_chosen) => nodes.retain(is_chosen),
        Target::Nodes(nodes) => *nodes = vec![other],
        Target::Hit | Target::Role(_) => {}
    }
}
