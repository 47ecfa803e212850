//! Faults of the swarm profile that a plan cannot draw one by one.
//!
//! | seeds | faults |
//! |---|---|
//! | over UDP | a candidate or a leader gets copies of old datagrams |
//! | with snapshots | the receiver of one restarts while its leader stays, or both get old datagrams |
//! | with leases | a leader loses the other servers and keeps its clients |
//! | with an operator | a server that breaks a premise is made the leader, or loses its leader and campaigns |
//!
//! Not here: single faults (`plans.rs`); kills, pauses and isolations after premises, which every simulation has.

use std::time::Duration;

use raft_async::{Transport, moments};
use sim_io::FaultName;
use sim_io::nemesis::faults::{CutLink, Kill, Pause, PowerOff, SlowLinks};
use sim_io::nemesis::{Fault, Links, PlannedCustomFault, PlannedFault, Target, When};
use sim_io::simulation::Draws;
use sim_runtime::probe::PREMISE_BROKEN;
use sim_runtime::rng::Stream;

use super::parameters::RaftTimeline;
use super::pursuit::Pursuit;
use super::{calm, idle_connections, lost_files, operator, settings};

const OLD_DATAGRAMS: FaultName = FaultName::new("old datagrams");

pub(super) fn draw(draws: &Draws, timeline: &mut RaftTimeline) {
    if timeline.plan.kinds.is_empty() {
        return;
    }
    calm::draw_faults(draws, timeline);
    lost_files::draw(draws, timeline);
    idle_connections::draw(draws, timeline);
    if Pursuit::of(draws) == Some(Pursuit::FormerLeaders) {
        part_leaders_from_peers(&mut draws.stream("leaders without peers"), timeline);
    }
    if timeline.config.parameters.operator.is_some() {
        promote_wrong_believers(&mut draws.stream("after premises"), timeline);
    }
    let has_datagrams = timeline.config.parameters.raft.transport == Transport::Udp;
    if has_datagrams && !calm::is_drawn(draws) && draws.chance("has old datagrams", 400_000) {
        repeat_old_datagrams(&mut draws.stream("old datagrams"), timeline);
    }
    settings::draw(draws, timeline);
    if timeline.config.parameters.raft.snapshot_interval.is_some() && disturbs_transfers(draws) {
        disturb_transfers(&mut draws.stream("transfers"), has_datagrams, timeline);
    }
}

pub(super) fn disturbs_transfers(draws: &Draws) -> bool {
    !calm::is_drawn(draws) && draws.chance("disturbs transfers", 500_000)
}

/// Other faults mostly strike leaders, and a new leader begins its transfers anew.
fn disturb_transfers(stream: &mut Stream, has_datagrams: bool, timeline: &mut RaftTimeline) {
    let (timeout_us, sync_us) = (timeline.config.timeout_ms * 1_000, timeline.config.disk.fsync_max_us);
    for _ in 0..6 {
        let after_ns = stream.below(timeline.plan.heal_at_ns.max(1));
        let after = |delay_us| When::Point { name: moments::SNAPSHOT_RECEIVED, after_ns, delay_us };
        let (delay_us, lasts_us) = (stream.below(4 * sync_us + 1), stream.range(1, timeout_us / 2));
        if stream.chance(600_000) {
            let what = if stream.chance(500_000) {
                Kill { target: Target::Hit }.into()
            } else {
                PowerOff { target: Target::Hit }.into()
            };
            PlannedFault { id: 0, when: after(delay_us), what, lasts_us }.add_to(timeline);
        }
        if has_datagrams {
            PlannedCustomFault::new(
                OLD_DATAGRAMS,
                after(delay_us + lasts_us + stream.below(timeout_us)),
                Target::AllServers,
                Duration::from_millis(1),
            )
            .with("choice", stream.below(1 << 16))
            .add_to(timeline);
        }
    }
}

/// A server that waits for replies gets those of its earlier elections and leaderships. A leader that believes them does harm only
/// when it is replaced, so some then lose the other servers.
fn repeat_old_datagrams(stream: &mut Stream, timeline: &mut RaftTimeline) {
    let timeout_us = timeline.config.parameters.raft.election_timeout_max_ms * 1_000;
    for _ in 0..8 {
        let after_ns = stream.below(timeline.plan.heal_at_ns.max(1));
        let after_commit = |delay_us| When::Point { name: moments::LEADER_COMMITTED, after_ns, delay_us };
        let (when, parts_leader) = if stream.chance(500_000) {
            let name = moments::ELECTION_IN_PROGRESS;
            (When::Window { name, node: None, after_ns, fraction_per_mille: 0 }, false)
        } else {
            (after_commit(0), stream.chance(500_000))
        };
        PlannedCustomFault::new(OLD_DATAGRAMS, when, Target::Hit, Duration::from_millis(1))
            .with("choice", stream.below(1 << 16))
            .add_to(timeline);
        if parts_leader {
            let what = CutLink { one: Target::Hit, other: Target::AllServers }.into();
            let lasts_us = stream.range(2 * timeout_us, 3 * timeout_us);
            PlannedFault { id: 0, when: after_commit(1), what, lasts_us }.add_to(timeline);
        }
    }
}

fn part_leaders_from_peers(stream: &mut Stream, timeline: &mut RaftTimeline) {
    let config = timeline.config.clone();
    let timeout_us = config.parameters.raft.election_timeout_max_ms * 1_000;
    let latency_us = config.network.latency_min_us.midpoint(config.network.latency_max_us).max(1);
    let round_trip_us = 2 * config.network.latency_max_us + config.disk.fsync_min_us;
    let mut after_ns = config.faults.first_ms * 1_000_000;
    while after_ns < timeline.plan.heal_at_ns {
        let hands_over = config.parameters.operator.is_some() && stream.chance(400_000);
        let name = if hands_over { moments::SUCCESSOR_ASKED } else { moments::APPEND_SENT };
        let when = When::Point { name, after_ns, delay_us: stream.below(round_trip_us + 1) };
        let lasts_us = stream.range(2 * timeout_us, 3 * timeout_us);
        let mut add = |what: Fault, lasts_us| {
            PlannedFault { id: 0, when: when.clone(), what, lasts_us }.add_to(timeline)
        };
        let (one, other) = (Target::Hit, Target::AllServers);
        if stream.chance(400_000) {
            // Replies arrive after an election.
            let factor = (stream.range(timeout_us, 2 * timeout_us) / latency_us).max(2) as u32;
            add(SlowLinks { links: Links::Between { one, other }, factor }.into(), lasts_us);
        } else {
            add(CutLink { one, other }.into(), lasts_us);
            if stream.chance(300_000) {
                add(Pause { target: Target::Hit }.into(), stream.range(timeout_us, lasts_us));
            }
        }
        after_ns += (lasts_us + stream.range(timeout_us, 2 * timeout_us)) * 1_000;
    }
}

/// Most broken premises do no harm whatever follows, so a fault waits at nearly all times.
fn promote_wrong_believers(stream: &mut Stream, timeline: &mut RaftTimeline) {
    let timeout_us = timeline.config.parameters.raft.election_timeout_max_ms * 1_000;
    let mut after_ns = 0;
    while after_ns < timeline.plan.heal_at_ns {
        let when = When::Point { name: PREMISE_BROKEN, after_ns, delay_us: 0 };
        let lasts_us = stream.range(4 * timeout_us, 12 * timeout_us);
        if stream.chance(600_000) {
            PlannedCustomFault::new(operator::FAVOUR, when, Target::Hit, Duration::from_micros(lasts_us))
                .add_to(timeline);
        } else {
            let what = CutLink { one: Target::Hit, other: Target::Role(moments::LEADER) }.into();
            PlannedFault { id: 0, when, what, lasts_us }.add_to(timeline);
        }
        after_ns += lasts_us * 1_000 * 3 / 5;
    }
}
