//! The seeds that make the first start themselves, where the others begin with the saved installation.

use std::ops::Range;
use std::time::Duration;

use sim_io::nemesis::When;
use sim_io::{FaultKind, NodeId};

use super::planner::{Plan, Seed, Strike};
use crate::model::SimulationConfig;
use crate::model::choices::Part;
use crate::model::cluster::{Cluster, FirstStarts};
use crate::model::parameters::Start;
use crate::model::prepared::Prepared;

pub(super) fn is_possible(cluster: &Prepared) -> bool {
    cluster.installation.is_some() && cluster.test.first_starts != Some(FirstStarts::Saved)
}

/// The faults that can interrupt a first start, each with its host and the time in which that starts.
pub(super) fn outages(cluster: &Prepared) -> Vec<(FaultKind, NodeId, &Range<Duration>)> {
    let Some(installation) = &cluster.installation else { return Vec::new() };
    let of_kind = |kind| {
        let targets =
            cluster.targets_of(kind).into_iter().filter(|node| can_start_without_others(cluster, *node));
        targets.filter_map(move |node| Some((kind, node, installation.times.starts.get(&node)?)))
    };
    [FaultKind::Kill, FaultKind::PowerOff].into_iter().flat_map(of_kind).collect()
}

/// The other faults of such a seed move behind its start.
pub(super) fn configure(seed: &Seed<'_>, config: &mut SimulationConfig) {
    let Some(installation) = seed.cluster.installation.as_ref().filter(|_| seed.has(Part::FirstStart)) else {
        return;
    };
    let times = &installation.times;

    let mut delay = Duration::ZERO;
    config.parameters.start = Some(Start::Fresh);
    if seed.has(Part::InterruptedStart) {
        let mut stream = seed.draws.stream("first start");
        let (kind, node, start) = *stream.pick(&outages(seed.cluster));
        let at_us = 1 + stream.below((start.end - start.start).as_micros() as u64 + 1);
        config.parameters.start =
            Some(Start::Interrupted { node, at_us, loses_power: kind == FaultKind::PowerOff });
        delay = start.start + Duration::from_micros(at_us);
    }

    let millis = |time: Duration| (time + delay).as_millis() as u64;
    config.work_from_ms = if times.settled.is_zero() { 0 } else { millis(times.settled) };
    config.faults.first_ms += millis(times.ready);
    config.faults.heal_at_ms += millis(times.ready);
    config.parameters.requests.iter_mut().for_each(|requests| requests.from_ms += millis(times.ready));
}

/// Only its dependencies run before its outage. They may need a host that they do not name, unless all others come after it.
fn can_start_without_others(cluster: &Cluster, node: NodeId) -> bool {
    let own = cluster.host(node).expect("it is a host").service;
    let needed = cluster.dependencies_of(own);
    let is_later =
        |other: usize| cluster.services[other].is_spare || !cluster.dependencies_of(other).is_empty();
    needed.is_empty() || (0..cluster.services.len()).all(|other| needed.contains(&other) || is_later(other))
}

/// A first start that is not interrupted is followed by a power loss, which takes the files that it has not synced.
pub(super) fn add_power_loss(seed: &Seed<'_>, plan: &mut Plan) {
    let hosts = seed.cluster.targets_of(FaultKind::PowerOff);
    if plan.config.parameters.start != Some(Start::Fresh) || hosts.is_empty() {
        return;
    }

    // It waits until the cluster is ready.
    let when = When::At { at_ns: 0 };
    let lasts = Duration::from_micros(plan.config.faults.lasts_min_us);
    plan.faults.push(Strike { kind: FaultKind::PowerOff, hosts, when, lasts }.planned(seed.cluster, 0));
}
