//! Seeds whose faults end early, so that a leader stays for long enough to have its progress judged.
//!
//! ```text
//!   other faults ────────┤
//!   one outage, or none     ├──────────────────────────────────┤
//!   clients, operator ─────────────────────────────────────────┤ recovery
//! ```
//!
//! Over TCP, these seeds have Linux's backoff of up to two minutes, and in some the outage is long enough to reach it.
//! Not here: the verdict (`progress.rs`).

use std::time::Duration;

use raft_async::Transport;
use sim_io::nemesis::faults::{DiskStall, Isolate, Kill, Partition, Pause, PowerOff};
use sim_io::nemesis::{Fault, PlannedCustomFault, PlannedFault, Target, When};
use sim_io::net::TcpConfig;
use sim_io::simulation::Draws;
use sim_runtime::NodeId;

use super::parameters::{Config, OperatorParameters, RaftTimeline, recovery_time};
use super::pursuit::Pursuit;
use super::{operator, progress};

const MS: u64 = 1_000_000;

/// With shorter timeouts, a long outage has too many elections and retries.
const LONG_OUTAGES_FROM_TIMEOUT_MS: u64 = 100;

pub(super) fn is_drawn(draws: &Draws) -> bool {
    let per_million = match Pursuit::of(draws) {
        Some(Pursuit::Members) => 330_000,
        None | Some(Pursuit::Leaders | Pursuit::Snapshots) => 80_000,
        Some(_) => 0,
    };
    draws.chance("calm", per_million)
}

fn has_long_outage(draws: &Draws, config: &Config) -> bool {
    config.parameters.raft.transport == Transport::Tcp
        && config.timeout_ms >= LONG_OUTAGES_FROM_TIMEOUT_MS
        && draws.chance("calm: long outage", 600_000)
}

/// The time from the last of the other faults to the recovery.
fn length_ms(draws: &Draws, config: &Config) -> u64 {
    if has_long_outage(draws, config) {
        return draws.percent_of(recovery_time(config).as_millis() as u64, "calm: length", &[150, 200, 300]);
    }
    let timeouts = 10 + config.parameters.operator.map_or(0, |_| operator::TIMEOUTS_BEFORE_RELIANCE);
    progress::patience(config).as_millis() as u64 + timeouts * config.parameters.raft.election_timeout_max_ms
}

/// Replaces the later faults by a calm time, and slows the clients so that it costs little.
pub(super) fn configure(draws: &Draws, config: &mut Config) {
    if !is_drawn(draws) {
        return;
    }
    let Config { parameters, workloads, timeout_ms, .. } = config;
    let lanes = u64::from(parameters.outstanding) * u64::from(*workloads);
    parameters.think_max_us = parameters.think_max_us.max(*timeout_ms * 500 * lanes.min(10));
    if draws.chance("calm: the leader stays", 750_000) {
        parameters.raft.step_down_after_ms = None;
    }
    config.network.tcp.rto_max_ms = TcpConfig::reliable().rto_max_ms;
    if has_long_outage(draws, config) {
        // Handshakes that a long outage has interrupted would fill a short backlog for another minute. On Linux they do not count.
        config.network.tcp.backlog = TcpConfig::reliable().backlog;
    }
    // Only before an operator has changed them is it known which servers vote.
    let percents: &[u64] = if config.parameters.operator.is_some() { &[0, 0, 50] } else { &[50] };
    let faults_ms = draws.percent_of(config.faults.heal_at_ms, "calm: beginning", percents);
    config.faults.heal_at_ms = faults_ms + length_ms(draws, config);
}

pub(super) fn draw_faults(draws: &Draws, timeline: &mut RaftTimeline) {
    if !is_drawn(draws) {
        return;
    }
    let (config, end_ns) = (timeline.config.clone(), timeline.plan.heal_at_ns);
    // The command line can make the run shorter.
    let Some(from_ns) = end_ns.checked_sub(length_ms(draws, &config) * MS) else { return };
    timeline.plan.faults.retain(|fault| fault.from_ns < from_ns || !fault.action.is_built_in());
    for fault in timeline.plan.faults.iter_mut().filter(|fault| fault.action.is_built_in()) {
        fault.lasts_us = fault.lasts_us.min((from_ns - fault.from_ns).div_ceil(1_000));
    }
    // A server that is down cannot be killed, so the outage waits for the end of the other faults.
    let at_ns = from_ns + config.timeout_ms * MS;
    draw_outage(draws, timeline, at_ns, Duration::from_nanos(end_ns.saturating_sub(at_ns).max(MS)));
}

/// A minority of the founders is down or isolated. A long outage can also pause it, stall its disks, or separate all servers.
fn draw_outage(draws: &Draws, timeline: &mut RaftTimeline, at_ns: u64, lasts: Duration) {
    let (config, when, mut stream) =
        (timeline.config.clone(), When::At { at_ns }, draws.stream("calm: outage"));
    let (is_long, has_operator) = (has_long_outage(draws, &config), config.parameters.operator.is_some());
    let mut servers: Vec<_> = (1..=config.processes).map(NodeId).collect();
    let apart = Partition { sides: servers.iter().map(|server| vec![*server]).collect() };
    let spares = config.parameters.operator.map_or(0, |operator| operator.spares);
    servers.truncate(config.processes.saturating_sub(spares).max(1).into());
    stream.shuffle(&mut servers);
    servers.truncate(stream.range(1, ((servers.len() as u64 - 1) / 2).max(1)) as usize);
    let target = Target::Nodes(servers.clone());
    let what: Fault = match stream.below(3) {
        0 if is_long => apart.into(),
        0 if !has_operator => return,
        1 if !is_long => Kill { target }.into(),
        1 => match stream.below(5) {
            0 => PowerOff { target }.into(),
            1 => Pause { target }.into(),
            2 => DiskStall { target }.into(),
            _ => Isolate { target }.into(),
        },
        _ => Isolate { target }.into(),
    };
    PlannedFault { id: 0, when: when.clone(), what, lasts_us: lasts.as_micros() as u64 }.add_to(timeline);
    if let Some(OperatorParameters { changes_members, .. }) = config.parameters.operator {
        // The operator asks for a missing server as a voter or as the leader.
        let name =
            if changes_members && stream.chance(500_000) { operator::RELIANCE } else { operator::FAVOUR };
        PlannedCustomFault::new(name, when, Target::Nodes(vec![servers[0]]), lasts).add_to(timeline);
    }
}
