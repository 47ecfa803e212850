//! Reads timeline files of format 1, which release 97254d4 wrote.
//!
//! Seed, plan, overrides and the expected result stay as they are. The configuration was Raft's own, and is divided into that
//! of the simulation and [`Parameters`].
//!
//! Invariant: no setting is dropped silently. Those that the simulator no longer has are kept under `unsupported`.

use std::collections::{BTreeMap, BTreeSet};

use raft_async::{Planted, Transport};
use raft_simulation::{Config, Parameters, Profile, RaftTimeline, allow_recovery, check, whole_lane};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sim_cli::internal::Unreadable;
use sim_cli::internal::files::{Expected, TimelineFile};
use sim_io::fs::DiskConfig;
use sim_io::nemesis::{Plan, PlanConfig};
use sim_io::net::NetConfig;
use sim_io::simulation::{Clock, ENDLESS_OPERATIONS};
use sim_runtime::NodeId;
use sim_runtime::condition::Override;
use sim_runtime::schedule::Schedule;

/// The longest time in a timeline.
const LONGEST_MS: u64 = 24 * 3_600_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OldFile {
    format: u32,
    program: String,
    seed: u64,
    mutant: Option<String>,
    expected: Option<Expected>,
    config: OldConfig,
    plan: Plan,
    overrides: Vec<Override>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OldConfig {
    profile: Profile,
    servers: u16,
    clients: u16,
    carrier: Transport,
    faults_ms: u64,
    /// For each lane of a client.
    operations: Option<u64>,
    /// Client from 1, lane from 0, operation of the lane from 1.
    skipped: BTreeSet<(u16, u16, u64)>,
    work_from_ms: u64,
    recovers: bool,
    final_reads: bool,
    /// The lanes of each client; 1 for those that are not listed.
    outstanding: Vec<u16>,
    registers: u16,
    lists: u16,
    think_max_us: u64,
    attempt_timeout_ms: u64,
    retry_pause_ms: u64,
    sessions_outlive_unknowns: bool,
    operation_timeout_ms: u64,
    network: NetConfig,
    disk: DiskConfig,
    bad_disks: BTreeMap<NodeId, DiskConfig>,
    restart_halted_after_ms: Option<u64>,
    drift_ppm: BTreeMap<NodeId, i32>,
    raft: OldServer,
    planted: Planted,
    visitor: bool,
    chance: Chance,
    schedule: Schedule,
    hold_per_million: u32,
    long_hold_per_million: u32,
    faults: PlanConfig,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OldServer {
    election_timeout_min_ms: u64,
    election_timeout_max_ms: u64,
    heartbeat_ms: u64,
    vote_retransmit_ms: u64,
    append_retransmit_ms: u64,
    max_entries_per_append: usize,
    max_inflight_appends: usize,
    segment_bytes: u64,
    step_down_after_ms: Option<u64>,
    apply_delay_us: u64,
    chatter_ms: Option<u64>,
}

/// The source of conditions.
#[derive(PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Chance {
    Fields,
    Stream,
    Ordinals,
}

/// Converts the text of a file of format 1 to a valid timeline file.
///
/// # Errors
/// If the text is not such a file, or a value is invalid.
pub fn migrate(text: &str) -> Result<TimelineFile<Parameters>, Unreadable> {
    let OldFile { format, program, seed, mutant, expected, config: old, plan, overrides } =
        serde_json::from_str(text)?;
    if format != 1 {
        return Err(Unreadable::Invalid(format!("format is {format}: expected 1")));
    }
    old.check(mutant.as_deref()).map_err(Unreadable::Invalid)?;
    let mut timeline = RaftTimeline { seed, config: old.migrated(), plan, overrides };
    // The recovery time can be computed from valid values only.
    check(&timeline).map_err(Unreadable::Invalid)?;
    allow_recovery(&mut timeline.config);
    timeline.config.grace_ms = timeline.config.grace_ms.min(LONGEST_MS);

    let mut arguments = Vec::new();
    if old.profile != Profile::default() {
        arguments.extend(["--profile".to_owned(), old.profile.to_string()]);
    }
    if let Some(mutant) = mutant {
        arguments.extend(["--mutant".to_owned(), mutant]);
    }
    Ok(serde_json::from_value(json!({
        "format": 2,
        "unsupported": old.unsupported(),
        "simulation": "raft",
        "program": program,
        "arguments": arguments,
        "expected": expected,
        "seed": seed,
        "config": timeline.config,
        "plan": timeline.plan,
        "overrides": timeline.overrides,
    }))?)
}

impl OldConfig {
    /// Checks the values that the migration combines.
    fn check(&self, mutant: Option<&str>) -> Result<(), String> {
        if mutant != self.planted.mutant().map(|planted| planted.name()) {
            return Err("`mutant` and `config.planted` differ: expected the same defect".to_owned());
        }
        if self.recovers && !self.final_reads {
            return Err("`recovers` requires `final_reads`".to_owned());
        }
        let limits = [
            ("servers", self.servers.into(), 101),
            ("clients", self.clients.into(), 50),
            ("faults_ms", self.faults_ms, LONGEST_MS),
        ];
        let lanes = self.outstanding.iter().map(|lanes| ("outstanding", u64::from(*lanes), 100));
        match lanes.chain(limits).find(|(_, value, most)| !(1..=*most).contains(value)) {
            Some((name, value, most)) => Err(format!("{name} is {value}: expected 1 to {most}")),
            None => Ok(()),
        }
    }

    fn lanes_of(&self, client: u16) -> u16 {
        self.outstanding.get(usize::from(client) - 1).copied().unwrap_or(1)
    }

    fn migrated(&self) -> Config {
        let lanes = (1..=self.clients).map(|client| self.lanes_of(client)).max().unwrap_or(1);
        let clock = |(node, ppm): (&NodeId, &i32)| (*node, Clock { drift_ppm: *ppm, ahead_ms: 0 });
        Config {
            processes: self.servers,
            workloads: self.clients,
            parameters: self.parameters(lanes),
            operations: self
                .operations
                .unwrap_or(u64::MAX)
                .saturating_mul(lanes.into())
                .min(ENDLESS_OPERATIONS),
            omitted: self.omitted(lanes),
            timeout_ms: self.raft.election_timeout_min_ms,
            faults: PlanConfig { heal_at_ms: self.faults_ms, ..self.faults.clone() },
            fail_points: false,
            lasting: None,
            recovers: self.recovers,
            grace_ms: 0,
            settle_ms: 0,
            work_from_ms: self.work_from_ms,
            network: self.network,
            disk: self.disk.clone(),
            bad_disks: self.bad_disks.clone(),
            restart_after_ms: self.restart_halted_after_ms,
            clocks: self.drift_ppm.iter().map(clock).collect(),
            schedule: self.schedule,
            hold_per_million: self.hold_per_million,
            long_hold_per_million: self.long_hold_per_million,
        }
    }

    /// All clients now have `lanes` lanes, and number their operations across them. Additional lanes are omitted as a whole.
    fn omitted(&self, lanes: u16) -> BTreeSet<(u16, u64)> {
        let skipped = self.skipped.iter().filter_map(|&(client, lane, ordinal)| {
            let operation =
                ordinal.checked_sub(1)?.checked_mul(lanes.into())?.checked_add(u64::from(lane) + 1)?;
            (lane < lanes && operation <= ENDLESS_OPERATIONS).then_some((client, operation))
        });
        let additional = |client| (self.lanes_of(client)..lanes).map(move |lane| whole_lane(client, lane));
        skipped.chain((1..=self.clients).flat_map(additional)).collect()
    }

    fn parameters(&self, lanes: u16) -> Parameters {
        let (old, usual) = (&self.raft, Parameters::default());
        let raft = raft_async::Config {
            transport: self.carrier,
            planted: self.planted,
            election_timeout_min_ms: old.election_timeout_min_ms,
            election_timeout_max_ms: old.election_timeout_max_ms,
            heartbeat_ms: old.heartbeat_ms,
            vote_retransmit_ms: old.vote_retransmit_ms,
            append_retransmit_ms: old.append_retransmit_ms,
            max_entries_per_append: old.max_entries_per_append,
            max_inflight_appends: old.max_inflight_appends,
            segment_bytes: old.segment_bytes,
            step_down_after_ms: old.step_down_after_ms,
            apply_delay_us: old.apply_delay_us,
            ..usual.raft
        };
        Parameters {
            raft,
            outstanding: lanes,
            registers: self.registers,
            lists: self.lists,
            think_max_us: self.think_max_us,
            attempt_timeout_ms: self.attempt_timeout_ms,
            retry_pause_ms: self.retry_pause_ms,
            sessions_outlive_unknowns: self.sessions_outlive_unknowns,
            operation_timeout_ms: self.operation_timeout_ms,
            ..usual
        }
    }

    /// Settings of the experiments of `stability`. No command wrote them to a file.
    fn unsupported(&self) -> BTreeMap<&'static str, Value> {
        let settings = [
            self.visitor.then_some(("visitor", json!(true))),
            self.raft.chatter_ms.map(|every_ms| ("chatter_ms", json!(every_ms))),
            (self.chance != Chance::Fields).then(|| ("chance", json!(self.chance))),
        ];
        settings.into_iter().flatten().collect()
    }
}
