//! The effect of a custom fault: it is active on its nodes, and the program's actions run.

use std::time::Duration;

use sim_runtime::NodeId;
use sim_runtime::rng::hash_name;

use super::active_custom::{ActiveFault, CustomFaults};
use super::cluster::{Cluster, Effect, End};
use crate::plan::{FaultName, Target, Values};

/// A kind that always lasts just this long is a single action, and its sentence has no duration.
const INSTANT_US: u64 = 1_000;

pub(super) fn effect(name: FaultName, target: &Target, values: &Values, cluster: &Cluster) -> Option<Effect> {
    let (state, id, key) = (cluster.world.device::<CustomFaults>(), cluster.fault, hash_name(name.as_str()));
    let actions = state.actions.borrow()[&key].clone();
    let mut nodes = cluster.not_struck(name, target);
    nodes.retain(|node| actions.may_strike(*node));

    let (values, lasts) =
        (state.kinds.borrow()[&key].completed(values), Duration::from_micros(cluster.lasts_us));
    let on = move |node: &NodeId| ActiveFault { id, node: *node, lasts, values: values.clone() };
    let phrase = actions.describe(&on(nodes.first()?));
    let is_instant = state.kinds.borrow()[&key].lasts_us == Some(INSTANT_US..=INSTANT_US);
    let told_us = if is_instant { 0 } else { cluster.lasts_us };
    Some(cluster.described(name, (phrase, told_us), nodes.clone(), move || {
        state.active.borrow_mut().extend(nodes.iter().map(|node| ((key, *node), on(node))));
        let ends: Vec<End> = nodes.iter().map(|node| actions.begin(&on(node))).collect();
        move || {
            state.active.borrow_mut().retain(|_, fault| fault.id != id);
            ends.into_iter().for_each(|end| end());
        }
    }))
}
