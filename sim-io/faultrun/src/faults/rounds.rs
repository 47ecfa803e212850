//! The seeds of the HTTP client and of tests: when requests are due, and the *focused* seeds, which strike one service in rounds.
//!
//! ```text
//!   requests  ─┬─┬─┬──────┬─┬─┬─┬──────┬─┬─┬─┬──────┬─┬─┬─
//!   db             power off    kill         isolate    reset ..
//! ```
//!
//! An application without replicas serves nothing while any part of it is away. Under mixed faults, few of its requests succeed, hardly
//! any is in flight at a fault, and its own restart cures what the outage of its database has caused.

use std::time::Duration;

use sim_io::FaultKind::{self, *};
use sim_io::NodeId;
use sim_io::fs::FSYNC_IN_FLIGHT;
use sim_io::nemesis::{Links, PlannedFault, Target, When, faults};
use sim_io::net::TcpConfig;
use sim_io::simulation::{Draws, SimulationTimeline};
use sim_runtime::rng::Stream;

use crate::load::{ACKNOWLEDGED, CALLED};
use crate::model::parameters::Requests;
use crate::model::prepared::Prepared;
use crate::model::{Parameters, SimulationConfig, pace};
use crate::services::devices::usual_network;

/// Seeds 1, 4, 7 and so on run no tests during their faults; see `load::tests`.
const SEEDS_PER_UNDISTURBED_TESTS: u64 = 3;
/// About the time of a request for a page.
const PAGE_TIME: Duration = Duration::from_millis(5);
const MS: u64 = 1_000_000;

/// Seeds 1, 2, 5, 6 and so on are focused; this is their number, from 0. The others have long outages and first starts.
fn turn_of(seed: u64) -> Option<u64> {
    matches!(seed % 4, 1 | 2).then(|| seed / 4 * 2 + seed % 4 - 1)
}

pub(super) fn draw_config(cluster: &Prepared, draws: &Draws, config: &mut SimulationConfig) {
    let duration = pace::duration(&cluster.test, Duration::from_millis(config.timeout_ms));
    let from_ms = config.faults.heal_at_ms.saturating_sub(duration.as_millis() as u64);
    // With shorter waits, TCP gives up in a partition of seconds, and leaves a connection half open that Linux would close.
    let TcpConfig { rto_min_ms, rto_max_ms, syn_retry_ms, .. } = usual_network().tcp;
    config.network.tcp = TcpConfig { rto_min_ms, rto_max_ms, syn_retry_ms, ..config.network.tcp };
    config.operations = match cluster.suite {
        Some(suite) if suite.is_repeatable && draws.seed() % SEEDS_PER_UNDISTURBED_TESTS != 1 => suite.rounds,
        Some(_) => return,
        None => cluster.plan.operations,
    };
    let gap_us = (duration.as_micros() as u64 / config.operations).max(1);
    config.parameters.requests = Some(Requests { from_ms, gap_us });
}

/// Replaces the faults of a focused seed. Those seeds take the services in turn.
pub(super) fn draw_faults(cluster: &Prepared, draws: &Draws, timeline: &mut SimulationTimeline<Parameters>) {
    let (mut stream, config) = (draws.stream("rounds"), timeline.config.clone());
    let all = victims(cluster, &config, &mut stream)
        .into_iter()
        .map(|hosts| rounds_of(cluster, &hosts, &mut stream));
    let mut all = Vec::from_iter(all.filter(|rounds| !rounds.is_empty()));
    // Each lap begins with another service, so that none is tied to the other choices that go by the number of a seed.
    let count = all.len() as u64;
    let Some(turn) =
        turn_of(timeline.seed).and_then(|turn| Some((turn.checked_div(count)? + turn % count) % count))
    else {
        return;
    };
    let (mut rounds, requests) = (all.swap_remove(turn as usize), config.parameters.requests);
    while requests.is_some() && rounds.len() as u64 > config.operations {
        rounds.remove(stream.below(rounds.len() as u64) as usize);
    }
    timeline.plan.faults.clear();
    timeline.overrides.clear();
    let span_ns = pace::duration(&cluster.test, Duration::from_millis(config.timeout_ms)).as_nanos() as u64;
    let (from_ns, round_ns) =
        ((config.faults.heal_at_ms * MS).saturating_sub(span_ns), span_ns / rounds.len() as u64);
    for (number, (kind, hosts)) in (0..).zip(rounds) {
        // Tests begin exactly when they are due. Requests first store something.
        let into_ns = if cluster.suite.is_some() { 0 } else { stream.range(round_ns / 8, round_ns / 3) };
        let after_ns = (from_ns + number * round_ns + into_ns).saturating_sub(MS);
        let when =
            requests.map_or(When::At { at_ns: after_ns }, |_| aim(cluster, kind, after_ns, &mut stream));
        let target = Target::Nodes(hosts);
        let (what, shares) = match kind {
            PowerOff => (faults::PowerOff { target }.into(), [200, 20, 4]),
            Kill => (faults::Kill { target }.into(), [200, 20, 4]),
            Isolate => (faults::Isolate { target }.into(), [8, 2, 1]),
            Freeze => (faults::Freeze { target }.into(), [8, 2, 1]),
            _ => (faults::ResetConnections { links: Links::Of(target) }.into(), [1_000, 20, 4]),
        };
        let lasts_us = (round_ns / 1_000 / stream.pick(&shares)).max(1);
        PlannedFault { id: 0, when, what, lasts_us }.add_to(timeline);
    }
}

/// A host of each service, and at last all hosts. First come those that requests pass, and among them those that others depend on.
fn victims(cluster: &Prepared, config: &SimulationConfig, stream: &mut Stream) -> Vec<Vec<NodeId>> {
    let (lasting, reached) = (&config.parameters.lasting.hosts, cluster.plan.reached());
    let mut hosts = Vec::from_iter(cluster.hosts.iter().filter(|host| lasting.contains(&host.node)));
    stream.shuffle(&mut hosts);
    hosts.sort_by_key(|host| {
        let is_reached = cluster.hosts_of(host.service).any(|other| reached.contains(&other.node));
        let is_server = cluster
            .plan
            .sites
            .iter()
            .any(|site| cluster.hosts_of(host.service).any(|it| it.node == site.server.node));
        (!is_reached, cluster.dependencies_of(host.service).len(), is_server, host.service)
    });
    hosts.dedup_by_key(|host| host.service);
    hosts.iter().map(|host| vec![host.node]).chain((lasting.len() > 1).then(|| lasting.clone())).collect()
}

/// The enabled faults, each with its hosts. Restarts come first, since they would cure what the others cause.
fn rounds_of(cluster: &Prepared, hosts: &[NodeId], stream: &mut Stream) -> Vec<(FaultKind, Vec<NodeId>)> {
    let mut restarts = [PowerOff, Kill];
    let mut others = [*stream.pick(&[Isolate, Freeze]), ResetConnections, ResetConnections, ResetConnections];
    stream.shuffle(&mut restarts);
    stream.shuffle(&mut others);
    let round = |kind| {
        (kind, Vec::from_iter(cluster.targets_of(kind).into_iter().filter(|node| hosts.contains(node))))
    };
    restarts.into_iter().chain(others).map(round).filter(|(_, hosts)| !hosts.is_empty()).collect()
}

fn aim(cluster: &Prepared, kind: FaultKind, after_ns: u64, stream: &mut Stream) -> When {
    let of_writes = cluster.plan.collections().map(|collection| collection.latency).max();
    let time = of_writes.or(cluster.suite.map(|suite| suite.time)).unwrap_or(PAGE_TIME);
    match (kind, of_writes.map(|_| stream.below(4))) {
        (PowerOff, Some(1..)) | (Kill, Some(0 | 1)) => {
            When::Point { name: ACKNOWLEDGED, after_ns, delay_us: 0 }
        }
        // While a write is synced, it has taken effect, and has not been answered.
        (ResetConnections, Some(0 | 1)) => {
            When::Window { name: FSYNC_IN_FLIGHT, node: None, after_ns, fraction_per_mille: 500 }
        }
        _ => When::Point { name: CALLED, after_ns, delay_us: stream.range(0, time.as_micros() as u64) },
    }
}
