//! When the HTTP client or the tests make their requests in a seed, and the faults that are aimed at those.
//!
//! A request takes milliseconds, so faults at random times hardly ever meet one.

use std::collections::BTreeSet;
use std::time::Duration;

use sim_io::fs::FSYNC_IN_FLIGHT;
use sim_io::nemesis::faults::{Kill, PowerOff, ResetConnections};
use sim_io::nemesis::{Links, PlannedFault, Target, When};
use sim_io::simulation::{Draws, SimulationTimeline};
use sim_io::{FaultKind, NodeId};

use crate::load::{ACKNOWLEDGED, CALLED};
use crate::model::cluster::Condition;
use crate::model::parameters::Requests;
use crate::model::prepared::Prepared;
use crate::model::{Parameters, SimulationConfig, pace};

/// Seeds 2, 5, 8 and so on run no tests during their faults; see `load::tests`.
const SEEDS_PER_UNDISTURBED_TESTS: u64 = 3;
/// A reset is cheap, since it restarts nothing.
const RESETS: u64 = 3;
const MS: u64 = 1_000_000;

pub(super) fn draw_config(cluster: &Prepared, draws: &Draws, config: &mut SimulationConfig) {
    config.operations = match cluster.suite {
        Some(suite) if suite.is_repeatable && draws.seed() % SEEDS_PER_UNDISTURBED_TESTS != 2 => suite.rounds,
        None if cluster.plan.has_requests() => cluster.plan.operations,
        _ => return,
    };
    let duration = pace::duration(&cluster.test, Duration::from_millis(config.timeout_ms));
    config.parameters.requests = Some(Requests {
        from_ms: config.faults.heal_at_ms.saturating_sub(duration.as_millis() as u64),
        gap_us: (duration.as_micros() as u64 / config.operations).max(1),
    });
}

/// Seeds take the hosts that requests pass in turn.
pub(super) fn draw_faults(cluster: &Prepared, draws: &Draws, timeline: &mut SimulationTimeline<Parameters>) {
    let Some(Requests { from_ms, gap_us }) = timeline.config.parameters.requests else { return };
    let (mut stream, passed, seed) =
        (draws.stream("faults at requests"), hosts_on_the_way(cluster), timeline.seed);
    let target = |kind, turn: u64| {
        let hosts = Vec::from_iter(cluster.targets_of(kind).into_iter().filter(|node| passed.contains(node)));
        Some(Target::Nodes(vec![hosts[turn.checked_rem(hosts.len() as u64)? as usize]]))
    };
    let (span_ns, lasts_us) =
        (gap_us * timeline.config.operations * 1_000, timeline.config.faults.lasts_min_us);
    let mut add = |when, what| {
        PlannedFault { id: 0, when, what, lasts_us }.add_to(timeline);
    };
    let latency =
        cluster.suite.map(|suite| suite.time).or(cluster.plan.collections().map(|it| it.latency).max());
    let Some(latency_us) = latency.map(|time| time.as_micros() as u64 + 1) else { return };
    // Tests begin exactly when they are due.
    let mut after_ns = || (from_ms * MS + stream.below(span_ns / 2 + 1)).saturating_sub(gap_us * 1_000);
    let mut delays = draws.stream("delays in requests");
    let mut in_request =
        |after_ns| When::Point { name: CALLED, after_ns, delay_us: delays.below(latency_us) };
    let after_write = |after_ns| When::Point { name: ACKNOWLEDGED, after_ns, delay_us: 0 };
    if let Some(target) =
        target(FaultKind::PowerOff, seed).filter(|_| cluster.suite.is_none() && seed % 5 != 0)
    {
        add(after_write(after_ns()), PowerOff { target }.into());
    } else if let Some(target) = target(FaultKind::Kill, seed / 5 + seed % 5) {
        add(in_request(after_ns()), Kill { target }.into());
    }
    for nth in 0..RESETS {
        let Some(target) = target(FaultKind::ResetConnections, seed.wrapping_add(nth)) else { return };
        // While a write is synced, it has taken effect, and has not been answered.
        let when = match (after_ns(), cluster.suite.is_none() && seed % 2 == 1) {
            (after_ns, true) => {
                When::Window { name: FSYNC_IN_FLIGHT, node: None, after_ns, fraction_per_mille: 500 }
            }
            (after_ns, false) => in_request(after_ns),
        };
        add(when, ResetConnections { links: Links::Of(target) }.into());
    }
}

fn hosts_on_the_way(cluster: &Prepared) -> BTreeSet<NodeId> {
    if cluster.suite.is_some() {
        let is_job = |service| cluster.awaits(service, Condition::Completed);
        return cluster.hosts.iter().filter(|host| !is_job(host.service)).map(|host| host.node).collect();
    }
    let servers =
        cluster.plan.sites.iter().filter(|site| !site.collections.is_empty()).map(|site| site.server.node);
    servers.chain(cluster.plan.collections().flat_map(|collection| collection.reached.clone())).collect()
}
