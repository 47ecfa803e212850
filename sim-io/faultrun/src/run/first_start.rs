//! Whether a run begins with the saved first starts or makes them itself, and the outage that may interrupt one.
//!
//! Other faults wait until the cluster is ready. This outage comes before, and the other hosts wait for it, so that none fails
//! because of it.
//!
//! Not here: saving first starts (`crate::first_start`).

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim_io::simulation::Draws;
use sim_io::time::sleep;
use sim_io::{FaultKind, NodeId};
use sim_runtime::Handle;
use sim_runtime::counter::Counter;
use sim_runtime::verdict::NOTE;

use super::launch::server;
use super::state::Context;
use crate::cluster::{Cluster, FirstStarts, Host};
use crate::faults::Fault;
use crate::saved::Disks;
use crate::simulation::SimulationConfig;

/// One seed in eight. With `initdb`, these seeds cost about as much as all others together.
const FRESH_PER_MILLION: u32 = 125_000;
/// The others leave the unsynced data of the first start to later faults.
const INTERRUPTED_PER_MILLION: u32 = 750_000;

/// The parameters of a timeline that does not use saved first starts.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(tag = "first_start", rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum FreshStart {
    Fresh,
    Interrupted { node: NodeId, at_us: u64, loses_power: bool },
}

/// Chooses for a seed. Its other faults move behind a first start that it makes.
pub(crate) fn draw(cluster: &Cluster, draws: &Draws, config: &mut SimulationConfig) {
    let times: Vec<_> = cluster.saved_starts.get().iter().flat_map(|saved| saved.times.clone()).collect();
    let is_mixed = cluster.test.first_starts != Some(FirstStarts::Saved);
    if times.is_empty() || !is_mixed || !draws.chance("fresh start", FRESH_PER_MILLION) {
        return;
    }
    let (mut stream, enabled) = (draws.stream("first start"), cluster.test.faults.plan().kinds);
    let outages: Vec<_> = [FaultKind::Kill, FaultKind::PowerOff]
        .into_iter()
        .filter(|kind| enabled.contains_key(kind))
        .collect();
    let until_healthy = |(node, time): &(NodeId, Duration)| {
        let check = cluster.host(*node).and_then(|host| cluster.service_of(host).health.as_ref());
        *time + check.map_or(Duration::ZERO, |check| check.interval.min(*time))
    };
    let mut delay_ms = times.iter().map(until_healthy).max().unwrap_or_default().as_millis() as u64;
    config.parameters.fresh_start = Some(FreshStart::Fresh);
    if !outages.is_empty() && stream.chance(INTERRUPTED_PER_MILLION) {
        let (node, time) = *stream.pick(&times);
        let (at_us, kind) = (stream.range(1, time.as_micros() as u64), *stream.pick(&outages));
        if cluster
            .host(node)
            .is_some_and(|host| cluster.test.faults.strikes(&Fault::Kind(kind), host.service))
        {
            config.parameters.fresh_start =
                Some(FreshStart::Interrupted { node, at_us, loses_power: kind == FaultKind::PowerOff });
            delay_ms += at_us.div_ceil(1_000);
        }
    }
    if config.work_from_ms > 0 {
        config.work_from_ms += delay_ms;
    }
    config.faults.first_ms += delay_ms;
    config.faults.heal_at_ms += delay_ms;
}

/// The saved disks, if this run begins with them.
pub(super) fn saved_disks(context: &Context) -> Option<&Disks> {
    context
        .cluster
        .saved_starts
        .get()
        .filter(|_| context.run.parameters().fresh_start.is_none())
        .map(|saved| &saved.disks)
}

/// The beginning of a host's task. It returns when the outage is over, if the run has one.
pub(super) async fn until_interrupted(context: &Context, host: &Host) {
    let Some(FreshStart::Interrupted { node, .. }) = context.run.parameters().fresh_start else { return };
    if node == host.node && Handle::current().incarnation(node) == 1 {
        // The next start shows why it has ended, if it has.
        _ = server(&context.cluster, host, None, None).await;
    }
    context.until(|_| Handle::current().incarnation(node) > 1).await;
}

/// Makes the outage, if the run has one.
pub(super) async fn interrupt(context: &Context) {
    let Some(FreshStart::Interrupted { node, at_us, loses_power }) = context.run.parameters().fresh_start
    else {
        return;
    };
    let (world, name) = (Handle::current(), context.cluster.name_of(node));
    sleep(Duration::from_micros(at_us)).await;
    tracing::info!(host = name.as_str(), "the first start is interrupted");
    world.count(Counter::Note(&format!("the first start of {name} was interrupted")).interned(), 1);
    if loses_power {
        world.power_off(&[node], 0)
    } else {
        world.kill(node, 0)
    }
    world.boot(node);
    context.change(|_| ());
}

/// A note for the evidence of a server that fails or does not become ready.
pub(super) fn note(context: &Context) -> String {
    let Some(FreshStart::Interrupted { node, loses_power, .. }) = context.run.parameters().fresh_start else {
        return String::new();
    };
    let (name, outage) =
        (context.cluster.name_of(node), if loses_power { "lost its power" } else { "was killed" });
    format!(
        "{NOTE}{name} {outage} during its first start; to leave that out, set `first_start: saved` in `x-faultrun`"
    )
}
