//! The swarm profile: parameters of servers and clients for each seed.
//!
//! ```text
//!   Simulation::swarm ──timeout, network, disks, faults──► draw ──► servers and clients that fit them
//! ```
//!
//! Invariants: after the last fault, every drawn cluster recovers within
//! [`recovery_time`]; a seed costs about as much as one of the reference profile.
//! Not here: the fault plans (`plans.rs`); network, disks and faults of any program (`sim_io::simulation`).

use std::time::Duration;

use raft_async::{Config as ServerConfig, Transport};
use sim_io::fs::DiskConfig;
use sim_io::nemesis::faults::Drift;
use sim_io::net::{NetConfig, TcpConfig};
use sim_io::simulation::{Draws, LastingFault, Simulation};
use sim_runtime::NodeId;

use super::flags::Raft;
use super::parameters::{Config, OperatorParameters, Parameters, recovery_time};
use super::plans::{self, TIMEOUT_MS};
use super::pursuit::Pursuit;
use super::{calm, clients, patience, strikes, throughput};

/// Estimated number of messages per run, without retransmissions and elections. A reference run has about as many.
const MESSAGES: u64 = 2_800;

/// The fail points of the servers vary within a run what other draws set for a whole run, so a few seeds are enough.
const FAIL_POINTS_PERCENT: u32 = 5;

/// The largest drift of a clock by a fault, rounded up. Every lease allows at least this much.
const FAULTY_CLOCK_PERCENT: u8 = Drift::MAX_DRAWN_PPM.div_ceil(10_000) as u8;

impl Raft {
    pub(super) fn swarm(&self, raft: Simulation<Parameters>) -> Simulation<Parameters> {
        let may_add_servers = self.servers.is_none();
        let servers = self.servers.map_or_else(|| vec![3, 3, 5, 5, 7], |servers| vec![servers]);
        let (clients, transport, snapshot_every) = (self.clients, self.transport, self.snapshot_every);
        let (clock_drift_percent, disk_errors) = (self.clock_drift_percent, self.disk_errors);
        let raft = raft.timeout(Duration::from_millis(TIMEOUT_MS)).faults(plans::usual_faults());
        let raft = Pursuit::add_all(raft)
            .draw_any_faults(strikes::draw)
            .network(network())
            .disk(DiskConfig { lying_fsync: self.lying_fsync, ..disk() })
            .swarm(&servers)
            .fail_points(FAIL_POINTS_PERCENT)
            .draw(move |draws, config| {
                if Pursuit::of(draws) == Some(Pursuit::Elections) && !disk_errors {
                    // Servers that are missing for long need timeouts with which elections hardly overlap.
                    config.lasting = None;
                    config.bad_disks.clear();
                }
                if Pursuit::of(draws) == Some(Pursuit::Snapshots) {
                    fail_single_calls(draws, config);
                }
                // Of three servers, most quorums of two configurations overlap.
                if Pursuit::of(draws) == Some(Pursuit::Members)
                    && may_add_servers
                    && draws.chance("five members", 750_000)
                {
                    config.processes = config.processes.max(5);
                }
                let counts: &[u16] = match Pursuit::of(draws) {
                    _ if draws.compares_throughput() => &[1, 1, 2],
                    _ if patience::has_one_lane(draws) => &[1],
                    Some(Pursuit::Leases) => &[3, 4, 5],
                    Some(Pursuit::FormerLeaders) => &[1],
                    _ => &[1, 2, 3, 4, 5],
                };
                config.workloads = clients.unwrap_or_else(|| draws.pick("clients", counts));
                let transport = transport.unwrap_or_else(|| drawn_transport(draws));
                draw(draws, config, transport, clock_drift_percent);
                if draws.compares_throughput() {
                    throughput::configure(draws, config);
                }
                let raft = &mut config.parameters.raft;
                raft.snapshot_interval = snapshot_every.or(raft.snapshot_interval);
            });
        if self.disk_errors { raft } else { raft.bad_disks(12).lost_disks(6).lasting_faults(20) }
    }
}

/// After a partition, a stream delivers what was sent before it.
fn drawn_transport(draws: &Draws) -> Transport {
    match Pursuit::of(draws) {
        Some(Pursuit::LateReplies) => Transport::Tcp,
        // Only a stream can make its sender wait.
        _ if draws.compares_throughput() => draws.pick("carrier", &[Transport::Udp, Transport::Tcp]),
        _ => draws.pick("carrier", &[Transport::Udp, Transport::Udp, Transport::Tcp]),
    }
}

/// TCP retransmits within an election timeout. With Linux's 200 ms, no leader would keep followers that wait for 30 ms. Not all
/// clients can connect at the same instant.
fn network() -> NetConfig {
    let tcp =
        TcpConfig { backlog: 3, rto_min_ms: 20, rto_max_ms: 320, syn_retry_ms: 100, ..TcpConfig::rough() };
    NetConfig { reorder_extra_max_us: 15_000, tcp, ..NetConfig::default() }
}

fn disk() -> DiskConfig {
    DiskConfig {
        fsync_min_us: 1_250,
        fsync_max_us: 3_750,
        stall_per_million: 2_000,
        slow_per_million: 20_000,
        ..DiskConfig::default()
    }
}

/// Servers and clients that fit the timeout and the network.
fn draw(draws: &Draws, config: &mut Config, transport: Transport, clock_drift_percent: u8) {
    if Pursuit::of(draws) == Some(Pursuit::Elections) {
        slow_down_votes(draws, config);
    }
    if Pursuit::of(draws) == Some(Pursuit::FormerLeaders) {
        speed_up_elections(config);
    }
    if transport == Transport::Tcp {
        limit_delays(config);
    }
    let timeout_ms = config.timeout_ms;
    let of_timeout = |name: &str, percents: &[u64]| draws.percent_of(timeout_ms, name, percents);
    let has_operator = match Pursuit::of(draws) {
        Some(Pursuit::Members) => true,
        Some(Pursuit::Leases | Pursuit::FormerLeaders) => draws.chance("operator", 600_000),
        Some(Pursuit::Elections) => draws.chance("operator", 30_000),
        _ => draws.chance("operator", 150_000),
    };
    let changes_members = Pursuit::of(draws) == Some(Pursuit::Members)
        || !pursues_leases(draws) && !draws.chance("only handovers", 330_000);
    let outstanding = if draws.chance("several outstanding", 500_000) && !patience::has_one_lane(draws) {
        draws.doubling("outstanding", 2, 8) as u16
    } else {
        1
    };
    let lanes = u64::from(outstanding) * u64::from(config.workloads);
    config.parameters = Parameters {
        raft: ServerConfig { transport, ..server(draws, config, has_operator && changes_members) },
        outstanding,
        registers: draws.pick("registers", &[1, 1, 1, 2, 4]),
        lists: draws.pick("lists", &[1, 1, 1, 2, 4]),
        values_repeat: draws.chance("values repeat", 400_000),
        patient_clients: patience::has_patient_clients(draws, config),
        readers: 0,
        think_max_us: think_max_us(draws, timeout_ms * 1_000, lanes),
        attempt_timeout_ms: of_timeout("attempt timeout", &[40, 80, 80, 160]).max(20),
        retry_pause_ms: of_timeout("retry pause", &[5, 13, 13, 40]).max(3),
        sessions_outlive_unknowns: draws.pick("sessions outlive unknowns", &[false, true]),
        operation_timeout_ms: of_timeout("operation timeout", &[300, 700, 700, 1_200]).max(250),
        operator: has_operator.then(|| {
            let spares = draws.pick("spares", &[0, 1, 1, 2]).min(config.processes.saturating_sub(2));
            OperatorParameters {
                pause_ms: of_timeout("operator pause", &[50, 50, 100, 200]),
                spares: if changes_members { spares } else { 0 },
                changes_members,
            }
        }),
    };
    keep_leaders(draws, config, clock_drift_percent);
    if Pursuit::of(draws) == Some(Pursuit::Leases) {
        read_during_elections(draws, config);
    }
    if Pursuit::of(draws) == Some(Pursuit::Snapshots) {
        compact_often(draws, config);
    }
    // A server that misses a change then learns of it from a snapshot.
    if Pursuit::of(draws) == Some(Pursuit::Members) && draws.chance("members compact", 500_000) {
        config.parameters.raft.snapshot_interval = Some(draws.doubling("short snapshot interval", 2, 15));
    }
    if has_operator && changes_members {
        let_changes_complete(draws, config);
    }
    if Pursuit::of(draws) == Some(Pursuit::LateReplies) {
        wait_for_replies(draws, config);
    }
    config.faults.heal_at_ms = match Pursuit::of(draws) {
        // Every client must complete a few operations.
        None => duration_ms(config, MESSAGES, 60).max(12 * config.parameters.think_max_us / 1_000),
        // During repeated elections there are few heartbeats and client operations.
        Some(Pursuit::Elections) => duration_ms(config, 3 * MESSAGES, 360),
        Some(Pursuit::Members | Pursuit::Leases | Pursuit::FormerLeaders | Pursuit::LateReplies) => {
            duration_ms(config, 2 * MESSAGES, 180)
        }
        Some(_) => duration_ms(config, MESSAGES, 180),
    };
    calm::configure(draws, config);
    while time_for_abandoned_operations(config) > recovery_time(config) {
        config.parameters.raft.max_inflight_appends *= 2;
    }
    clients::allow_recovery(config);
}

/// The time to replicate all operations that clients can give up during the faults. These stay in the log of the leader, which
/// accepts requests however far behind its followers are.
fn time_for_abandoned_operations(config: &Config) -> Duration {
    let Parameters { raft, outstanding, think_max_us, operation_timeout_ms, .. } = &config.parameters;
    let lanes = u64::from(*outstanding) * u64::from(config.workloads);
    let operations = lanes * config.faults.heal_at_ms / (operation_timeout_ms + think_max_us / 2_000);
    let network = &config.network;
    let latency_us = network.latency_min_us.midpoint(network.latency_max_us);
    let mean_delay_us = (u64::from(network.tail_per_million) * latency_us * network.tail_factor
        + u64::from(network.reorder_per_million) * network.reorder_extra_max_us / 2
        + u64::from(network.loss_per_million) * raft.append_retransmit_ms * 1_000)
        / 1_000_000;
    let round_trip_us = 2 * (latency_us + mean_delay_us) + config.disk.fsync_max_us;
    let in_flight = raft.max_entries_per_append * raft.max_inflight_appends;
    Duration::from_micros(operations * round_trip_us / in_flight as u64)
}

fn server(draws: &Draws, config: &Config, members_change: bool) -> ServerConfig {
    let min_ms = config.timeout_ms;
    let of_timeout = |name: &str, percents: &[u64]| draws.percent_of(min_ms, name, percents);
    let (spreads, heartbeats): (&[u64], &[u64]) = match Pursuit::of(draws) {
        Some(Pursuit::Elections) => (&[125, 135, 150, 200], &[33, 33, 25, 15]),
        // A lease outlasts an election only if it was just renewed, and the next election begins soon.
        Some(Pursuit::Leases | Pursuit::FormerLeaders) => (&[110, 125, 150], &[15, 10]),
        Some(Pursuit::LateReplies) => (&[110, 125, 150], &[33, 25]),
        _ => (&[150, 150, 200, 200, 200, 300], &[33, 33, 25, 15]),
    };
    // If all servers that are left must vote for the same candidate, their timeouts must differ by more than usual.
    let may_miss_servers =
        !config.bad_disks.is_empty() || matches!(config.lasting, Some(LastingFault::Down(_)));
    let spreads = if may_miss_servers || members_change { &[200, 300] } else { spreads };
    // If timeouts differ by less than the time of a request, all elections end in split votes (§5.2).
    let least_ms = min_ms + 2 * config.network.latency_max_us.div_ceil(1_000);
    let max_ms = of_timeout("election timeout spread", spreads).max(least_ms);
    let step_down_ms = max_ms * draws.stream("step down").range(100, 400) / 100;
    let applies_late = draws.chance("delayed apply", 400_000);
    ServerConfig {
        election_timeout_min_ms: min_ms,
        election_timeout_max_ms: max_ms,
        heartbeat_ms: of_timeout("heartbeat", heartbeats).max(1),
        vote_retransmit_ms: of_timeout("vote retransmission", &[15, 27, 27, 60]).max(5),
        append_retransmit_ms: of_timeout("append retransmission", &[10, 20, 20, 50]).max(5),
        max_entries_per_append: draws.pick("entries per append", &[1, 1, 2, 2, 8, 64]),
        max_inflight_appends: draws.pick("appends in flight", &[1, 1, 2, 4, 8, 16]),
        segment_bytes: draws.doubling("segment", 128, 64 * 1024),
        step_down_after_ms: draws.chance("steps down", 875_000).then_some(step_down_ms),
        snapshot_interval: draws
            .chance("snapshots", 500_000)
            .then(|| draws.doubling("snapshot interval", 2, 128)),
        session_timeout_ms: draws
            .chance("sessions end", 300_000)
            .then(|| draws.doubling("session timeout", 2 * min_ms, 32 * min_ms)),
        snapshot_chunk_bytes: if strikes::disturbs_transfers(draws) {
            64
        } else {
            draws.doubling("snapshot chunk", 64, 16 * 1024) as usize
        },
        apply_delay_us: if applies_late {
            draws.doubling("apply delay", 100, 16_000).min(min_ms * 250)
        } else {
            0
        },
        ..config.parameters.raft.clone()
    }
}

/// PreVote, leases and operators are often off, because they prevent elections that other defects need. With leases, clocks are as
/// wrong as leases allow.
fn keep_leaders(draws: &Draws, config: &mut Config, clock_drift_percent: u8) {
    let Parameters { raft, operator, .. } = &mut config.parameters;
    let may_overlap = Pursuit::of(draws) == Some(Pursuit::Elections);
    // Without PreVote, two servers that cannot hear each other can depose each other for ever.
    let needs_pre_vote = matches!(config.lasting, Some(LastingFault::Cut(..)));
    raft.pre_vote = needs_pre_vote || draws.chance("pre-vote", if may_overlap { 100_000 } else { 300_000 });
    let lease_per_million = if may_overlap { 30_000 } else { 150_000 };
    if pursues_leases(draws) || draws.chance("lease", lease_per_million) {
        let drift_percent =
            draws.pick("drift", &[0, 25, 40]).max(FAULTY_CLOCK_PERCENT).max(clock_drift_percent);
        raft.lease_drift_percent = Some(drift_percent);
        let most_ppm = u64::from(drift_percent) * 10_000;
        for node in (1..=config.processes).map(NodeId) {
            // The worst case is one slow leader among fast followers.
            let ahead_ppm = *draws.stream(&format!("clock of {node}")).pick(&[0, 2 * most_ppm, 2 * most_ppm]);
            config.clocks.entry(node).or_default().drift_ppm = ahead_ppm as i32 - most_ppm as i32;
        }
    }
    raft.protect_leader =
        operator.is_some_and(|operator| operator.changes_members) || raft.lease_drift_percent.is_some();
    if (raft.pre_vote || raft.protect_leader) && !may_overlap {
        config.settle_ms = 12 * raft.election_timeout_max_ms;
    }
}

/// A stale read is possible for a fraction of a timeout. So some clients only read, and the others soon leave a former leader.
fn read_during_elections(draws: &Draws, config: &mut Config) {
    let of_timeout = |name: &str, percents: &[u64]| draws.percent_of(config.timeout_ms, name, percents);
    config.parameters = Parameters {
        readers: config.workloads.div_ceil(2),
        attempt_timeout_ms: of_timeout("attempt timeout", &[20, 40]).max(5),
        retry_pause_ms: of_timeout("retry pause", &[3, 10]).max(1),
        think_max_us: draws.percent_of(config.timeout_ms * 1_000, "think time", &[20, 50, 100]),
        ..config.parameters.clone()
    };
}

/// Snapshots follow each other closely, and each removes many segments. Busy clients leave a former leader a tail.
fn compact_often(draws: &Draws, config: &mut Config) {
    let raft = &mut config.parameters.raft;
    raft.snapshot_interval = Some(draws.doubling("short snapshot interval", 8, 63));
    raft.segment_bytes = draws.doubling("short segment", 64, 255);
    config.parameters.think_max_us /= 10;
}

/// One disk has next to no errors at random times. So its server runs until an error that waits for a rare call.
fn fail_single_calls(draws: &Draws, config: &mut Config) {
    let can_spare_one = config.processes >= 3 && config.bad_disks.is_empty() && config.lasting.is_none();
    if can_spare_one && draws.chance("single disk errors", 500_000) {
        let node =
            NodeId(draws.stream("server with single disk errors").range(1, config.processes.into()) as u16);
        config.bad_disks.insert(node, DiskConfig { io_error_per_million: 1, ..config.disk.clone() });
        config.restart_after_ms = Some(config.timeout_ms.div_ceil(4));
    }
}

/// At the usual rate, faults interrupt nearly every change of the voters. With fewer, servers leave and return many times in one run.
fn let_changes_complete(draws: &Draws, config: &mut Config) {
    let factor = draws.pick("time between faults of members", &[1, 4, 8]);
    config.faults.every_min_ms *= factor;
    config.faults.every_max_ms *= factor;
}

/// A former leader does not step down, and its clients stay with it.
fn wait_for_replies(draws: &Draws, config: &mut Config) {
    let of_timeout = |name: &str, percents: &[u64]| draws.percent_of(config.timeout_ms, name, percents);
    let attempt_timeout_ms = of_timeout("attempt timeout", &[20, 40, 80]).max(5);
    let think_max_us = draws.percent_of(config.timeout_ms * 1_000, "think time", &[100, 200, 400]);
    let rto_min_ms = of_timeout("retransmission timeout", &[10, 20]).max(3);
    let parameters = &mut config.parameters;
    parameters.raft.step_down_after_ms = None;
    (parameters.attempt_timeout_ms, parameters.think_max_us) = (attempt_timeout_ms, think_max_us);
    parameters.outstanding = draws.doubling("outstanding", 2, 8) as u16;
    let tcp = &mut config.network.tcp;
    (tcp.rto_min_ms, tcp.rto_max_ms) = (rto_min_ms, 4 * rto_min_ms);
}

fn pursues_leases(draws: &Draws) -> bool {
    matches!(Pursuit::of(draws), Some(Pursuit::Leases | Pursuit::FormerLeaders))
}

/// An election and a write take a small part of a timeout, so that they fit into the rest of a lease.
fn speed_up_elections(config: &mut Config) {
    let most_us = config.timeout_ms * 1_000 / 50;
    let Config { network, disk, .. } = config;
    for time_us in [
        &mut network.latency_min_us,
        &mut network.latency_max_us,
        &mut disk.fsync_min_us,
        &mut disk.fsync_max_us,
    ] {
        *time_us = most_us.min(*time_us);
    }
}

/// Slow messages, so that elections overlap and some messages arrive after their election.
fn slow_down_votes(draws: &Draws, config: &mut Config) {
    let most_us = config.timeout_ms * 40;
    let network = &mut config.network;
    network.latency_min_us = draws.stream("latency of votes").range(most_us / 2, most_us);
    network.latency_max_us =
        draws.percent_of(network.latency_min_us, "latency spread of votes", &[100, 300, 300, 500]);
    network.tail_per_million = draws.pick("latency tail of votes", &[50_000, 150_000, 150_000]);
    network.tail_factor = draws.pick("tail factor of votes", &[3, 5, 10]);
}

/// Over TCP, a late message delays all that follow it. So delays of single messages stay well below an election timeout.
fn limit_delays(config: &mut Config) {
    let max_delay_us = config.timeout_ms * 1_000 / 4;
    let network = &mut config.network;
    let slowest_us = network.latency_max_us.max(1);
    network.tail_factor = network.tail_factor.min(max_delay_us / slowest_us).max(1);
    network.reorder_extra_max_us = network.reorder_extra_max_us.min(max_delay_us);
    if slowest_us * network.slow_factor > max_delay_us {
        network.slow_per_million = 0;
    }
    // If a segment that is lost twice starts an election, that must be rare, or no leader lasts (§5.6).
    if 3 * network.tcp.rto_min_ms > config.timeout_ms {
        network.loss_per_million = network.loss_per_million.min(30_000);
    }
}

/// From saturated to idle. In a pursuit, clients send less, so that a run of the same cost has more elections.
fn think_max_us(draws: &Draws, timeout_us: u64, lanes: u64) -> u64 {
    if Pursuit::of(draws).is_some() {
        let think_us = draws.percent_of(timeout_us, "think time in a pursuit", &[30, 100, 100, 300]) * lanes;
        // A client that pauses longer than the recovery time would look unserved.
        return think_us.min(5 * timeout_us);
    }
    if draws.chance("saturated", 200_000) { 0 } else { draws.doubling("think time", 500, 250_000) }
}

/// The duration for which a run sends about `most_messages`, within 12 to `most_timeouts` election timeouts.
fn duration_ms(config: &Config, most_messages: u64, most_timeouts: u64) -> u64 {
    let Parameters { raft, outstanding, think_max_us, .. } = &config.parameters;
    let (timeout_ms, servers) = (config.timeout_ms, u64::from(config.processes));
    let lanes = u64::from(*outstanding) * u64::from(config.workloads);
    let heartbeats = 2 * (servers - 1) * 1_000 / raft.heartbeat_ms;
    // Clients are served about a third of the time.
    let operation_us = think_max_us / 2 + 3 * config.disk.fsync_max_us + 4 * config.network.latency_max_us;
    let operations = lanes * 1_000_000 / 3 / operation_us;
    let messages = heartbeats + operations * 2 * servers;
    let affordable_ms = most_messages * 1_000 / messages.max(1);
    affordable_ms.clamp(12 * timeout_ms, most_timeouts * timeout_ms)
}

#[cfg(test)]
mod tests {
    use sim_runner::scenario::Scenario;

    use super::*;
    use crate::flags::Profile;

    const SEEDS: u64 = 2_000;

    fn configs() -> Vec<Config> {
        let raft = Raft::of(Profile::Swarm).simulation();
        (1..=SEEDS).map(|seed| raft.config(seed)).collect()
    }

    #[test]
    fn extreme_values_are_drawn() {
        let configs = configs();
        let share =
            |is: fn(&Config) -> bool| configs.iter().filter(|config| is(config)).count() as u64 * 100 / SEEDS;
        for (what, least) in [
            (share(|c| c.processes == 3), 50),
            (share(|c| c.processes == 7), 8),
            (share(|c| c.timeout_ms < 60), 20),
            (share(|c| c.timeout_ms >= 150), 20),
            (share(|c| c.parameters.raft.max_entries_per_append == 1), 20),
            (share(|c| c.parameters.raft.segment_bytes <= 1_024), 10),
            (share(|c| c.parameters.raft.segment_bytes >= 32 * 1_024), 10),
            (share(|c| c.parameters.raft.apply_delay_us > 0), 35),
            (share(|c| c.parameters.raft.snapshot_interval.is_none()), 40),
            (share(|c| c.parameters.raft.snapshot_interval.is_some_and(|entries| entries <= 16)), 15),
            (share(|c| c.parameters.raft.step_down_after_ms.is_none()), 10),
            (share(|c| c.parameters.think_max_us == 0), 5),
            (share(|c| c.parameters.outstanding > 1), 40),
            (share(|c| c.parameters.raft.transport == Transport::Tcp), 30),
        ] {
            assert!(what >= least, "{what} % of the seeds, not {least}");
        }
    }

    /// This seed draws 8 % loss, and a retransmission timeout of half an election timeout.
    #[test]
    fn lost_segments_do_not_depose_every_leader() {
        let report = Raft::of(Profile::Swarm).simulation().run_seed(261_225_040_213_933);
        assert_eq!(report.findings.first(), None);
    }

    /// This seed draws 40 concurrent operations, and one entry for each round trip of 100 ms.
    #[test]
    fn clients_do_not_overload_the_cluster_for_longer_than_it_may_recover() {
        let report = Raft::of(Profile::Swarm).simulation().run_seed(261_225_042_004_234);
        assert_eq!(report.findings.first(), None);
    }

    #[test]
    fn drawn_configurations_are_consistent() {
        for (seed, config) in (1..).zip(configs()) {
            let ServerConfig {
                election_timeout_min_ms: min, election_timeout_max_ms: max, heartbeat_ms, ..
            } = config.parameters.raft;
            assert!(min >= 30 && max > min, "seed {seed}: election timeouts from {min} to {max} ms");
            assert!(heartbeat_ms * 3 <= min, "seed {seed}: a heartbeat too rare");
            assert!(config.network.latency_max_us * 4 < min * 1_000, "seed {seed}: too slow a network");
            assert!(config.disk.fsync_max_us * 4 <= min * 1_000, "seed {seed}: too slow a disk");
            assert!(!config.faults.kinds.is_empty() && config.faults.behind_point_us > 0, "seed {seed}");
            config.parameters.check().unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        }
    }
}
