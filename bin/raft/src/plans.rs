//! Fault plans of the swarm profile: which faults, how often, and at which moments.
//!
//! Most seeds have one of the pursuits, whose faults follow the moments of one part of the protocol.
//!
//! Not here: the shares of the pursuits (`pursuit.rs`), and the clusters that fit them (`swarm.rs`).

use raft_async::moments;
use sim_io::fs::FSYNC_IN_FLIGHT;
use sim_io::nemesis::{Aim, FaultKind, PlanConfig};
use sim_io::probe::Moment;

/// The usual election timeout. All other times of the profile are in proportion to it.
pub(super) const TIMEOUT_MS: u64 = 100;

/// Windows and points as aims.
pub(super) fn aims(windows: &[Moment], points: &[Moment]) -> Vec<Aim> {
    windows.iter().copied().map(Aim::Window).chain(points.iter().copied().map(Aim::Point)).collect()
}

/// All faults that a correct server survives, some of them at chosen moments.
pub(super) fn usual_faults() -> PlanConfig {
    // A newer kind would change the meaning of every seed.
    let kinds = PlanConfig::all().kinds.into_keys().filter(|kind| *kind <= FaultKind::SlowDisk);
    let weight = |kind: FaultKind| if kind.has_own_sequence() { 24 } else { 4 };
    PlanConfig {
        first_ms: 2 * TIMEOUT_MS,
        every_min_ms: 30,
        every_max_ms: 162,
        kinds: kinds.map(|kind| (kind, weight(kind))).collect(),
        lasts_max_us: 1_300_000,
        aims: aims(
            &[
                FSYNC_IN_FLIGHT,
                moments::ELECTION_IN_PROGRESS,
                moments::SEGMENT_CREATED,
                moments::LOG_CUT,
                moments::LOG_RECOVERED,
                moments::SNAPSHOT_WRITTEN,
                moments::SNAPSHOT_INSTALLED,
                moments::JOINT_CONFIGURATION,
            ],
            &[
                moments::SUCCESSOR_ASKED,
                moments::VOTE_GRANTED,
                moments::APPEND_SENT,
                moments::LEADER_ELECTED,
                moments::LEADER_COMMITTED,
                moments::SNAPSHOT_SENT,
            ],
        ),
        roles: vec![moments::LEADER],
        ..PlanConfig::none()
    }
}

/// Each fault waits for its moment and takes a server away, or slows it down, for about an election: leaders follow
/// each other, each with a tail of its own, and campaigns overlap.
fn pursuit(kinds: &[(FaultKind, u32)], aims: Vec<Aim>) -> PlanConfig {
    PlanConfig {
        first_ms: 2 * TIMEOUT_MS,
        every_min_ms: 25,
        every_max_ms: 125,
        kinds: kinds.iter().copied().collect(),
        // Faults of links last at least twenty times as long.
        lasts_min_us: 3_000,
        lasts_max_us: 300_000,
        aims,
        aimed_per_million: 900_000,
        roles: vec![moments::LEADER],
        ..PlanConfig::none()
    }
}

/// Faults at moments of a leader: its election, its requests, its commits.
pub(super) fn leaders() -> PlanConfig {
    let kinds = [
        (FaultKind::Isolate, 8),
        (FaultKind::Kill, 4),
        (FaultKind::PowerOff, 4),
        (FaultKind::Pause, 4),
        (FaultKind::Partition, 4),
        (FaultKind::DiskStall, 40),
        (FaultKind::SlowDisk, 40),
    ];
    pursuit(&kinds, aims(&[], &[moments::LEADER_ELECTED, moments::APPEND_SENT, moments::LEADER_COMMITTED]))
}

/// Faults at moments of an election, and after its end, so that there is another.
pub(super) fn elections() -> PlanConfig {
    let kinds = [
        (FaultKind::Isolate, 8),
        (FaultKind::Pause, 4),
        (FaultKind::CutLink, 4),
        (FaultKind::CutOneWay, 4),
        (FaultKind::Freeze, 40),
        (FaultKind::SlowLinks, 40),
        (FaultKind::LossBurst, 40),
        // Rare, because a restarted server has lost its view of the election, which could have been wrong.
        (FaultKind::Kill, 1),
        (FaultKind::PowerOff, 1),
    ];
    pursuit(&kinds, aims(&[moments::ELECTION_IN_PROGRESS], &[moments::VOTE_GRANTED, moments::LEADER_ELECTED]))
}

/// Faults while voters are changed or the leadership is handed over.
pub(super) fn members() -> PlanConfig {
    let kinds = [
        (FaultKind::Partition, 8),
        (FaultKind::Isolate, 8),
        (FaultKind::CutLink, 4),
        (FaultKind::Kill, 8),
        (FaultKind::PowerOff, 4),
        (FaultKind::Pause, 4),
        (FaultKind::SlowDisk, 20),
    ];
    let points = [moments::SUCCESSOR_ASKED, moments::LEADER_COMMITTED];
    let faults = pursuit(&kinds, aims(&[moments::JOINT_CONFIGURATION], &points));
    PlanConfig { take_turns: true, ..faults }
}

/// Faults while a snapshot is written, sent or installed. Slow disks make compaction overlap with changes of the log.
pub(super) fn snapshots() -> PlanConfig {
    let kinds = [
        (FaultKind::Isolate, 12),
        (FaultKind::Partition, 2),
        (FaultKind::Kill, 2),
        (FaultKind::PowerOff, 2),
        (FaultKind::DiskStall, 20),
        (FaultKind::SlowDisk, 80),
    ];
    let windows = [moments::SNAPSHOT_WRITTEN, moments::SNAPSHOT_INSTALLED];
    let points = [moments::SNAPSHOT_SENT, moments::LEADER_COMMITTED];
    PlanConfig { take_turns: true, ..pursuit(&kinds, aims(&windows, &points)) }
}

/// Faults that leave a leader with some of the clients, and clocks that are wrong.
pub(super) fn leases() -> PlanConfig {
    let kinds = [
        (FaultKind::Partition, 24),
        (FaultKind::CutLink, 4),
        (FaultKind::CutOneWay, 4),
        (FaultKind::Pause, 8),
        (FaultKind::Kill, 6),
        (FaultKind::PowerOff, 2),
        (FaultKind::SlowLinks, 8),
        (FaultKind::WallStep, 200),
    ];
    let aims = aims(&[], &[moments::APPEND_SENT, moments::LEADER_COMMITTED, moments::SUCCESSOR_ASKED]);
    // A partition outlasts an election, and before the next one, a leader gets a lease again.
    PlanConfig {
        every_min_ms: 150,
        every_max_ms: 450,
        lasts_min_us: 10_000,
        lasts_max_us: 400_000,
        take_turns: true,
        ..pursuit(&kinds, aims)
    }
}

/// Rare restarts. The other faults are those of `strikes.rs`.
pub(super) fn former_leaders() -> PlanConfig {
    let faults = pursuit(&[(FaultKind::Kill, 3), (FaultKind::PowerOff, 1)], Vec::new());
    PlanConfig { every_min_ms: 600, every_max_ms: 2_400, ..faults }
}

/// A leader is cut off as soon as it has sent something, for longer than an election takes.
pub(super) fn late_replies() -> PlanConfig {
    let kinds = [(FaultKind::Partition, 16), (FaultKind::CutLink, 1)];
    PlanConfig {
        every_min_ms: 250,
        every_max_ms: 700,
        lasts_min_us: 8_000,
        lasts_max_us: 500_000,
        ..pursuit(&kinds, aims(&[], &[moments::APPEND_SENT]))
    }
}
