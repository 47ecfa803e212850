//! The plain plan of a seed: sequences of faults of the enabled kinds, and the incidents.
//!
//! ```text
//!   seed ──stream "plan"──► times ──┐
//!   seed + place in the list ───────┴──► one fault ──────────────┬──► Plan { faults, heal_at_ns }
//!   seed + kind ──► times, faults of a kind with its own sequence ┘
//! ```
//!
//! Each fault has a random stream of its own, so one more fault does not change the earlier ones. Kinds that take nodes
//! down or cut links share one sequence: enabling a kind does not change the times of the others. Every other kind (slow
//! links, clocks, disks, custom faults) has a sequence of its own: enabling it changes no other fault.
//!
//! Invariants: a plan is a function of seed and configuration; clients go down or are paused only where the configuration
//! says so ([`PlanConfig::strike_clients`]).
//! Not here: the draws of one fault (`kind.rs`), what happens when two meet (`nemesis/cluster.rs`).

use std::ops::Range;

use sim_runtime::rng::{Stream, mix};

use super::fault::FaultDraws;
use super::kind::DrawnKind;
use super::{harsh_links, incidents};
use crate::plan::ids;
use crate::plan::{CustomKind, Entry, Incident, Plan, PlanConfig, Table};

const MS: u64 = 1_000_000;

#[doc(hidden)]
impl Plan {
    /// The plan of `seed`.
    ///
    /// # Panics
    /// If a kind is switched on and there is no node that it may strike, or the shortest time between faults is 0.
    pub fn derive(seed: u64, config: &PlanConfig) -> Self {
        plain_plan(seed, config, &Table::default())
    }
}

/// See [`Plan::derive`].
pub(super) fn plain_plan(seed: u64, config: &PlanConfig, table: &Table) -> Plan {
    expect_targets(config);
    let mut plan = Plan {
        servers: config.servers,
        clients: config.clients,
        kinds: config.enabled().collect(),
        faults: sequences(seed, config, table),
        heal_at_ns: config.heal_at_ms * MS,
        take_turns: config.take_turns,
    };
    incidents::add(&mut plan, seed, config);
    plan
}

/// Without servers, faults of links and custom faults strike the workloads. The others do so only if the test allows it, since a
/// workload that is killed starts again from its beginning.
fn expect_targets(config: &PlanConfig) {
    let has_only_spared_nodes =
        config.servers == 0 && config.clients > 0 && config.clients_struck_per_million == 0;
    let needs_machines = config.enabled().any(|kind| !kind.is_of_links())
        || config.incidents.iter().any(|incident| *incident != Incident::ClientGivesUp);
    assert!(
        !(has_only_spared_nodes && needs_machines),
        "workloads are exempt from these faults, and the simulation has no process: add `.strike_clients()` to its `PlanConfig`"
    );
}

fn sequences(seed: u64, config: &PlanConfig, table: &Table) -> Vec<Entry> {
    let (kinds, mut faults) = (DrawnKind::enabled(config, table), Vec::new());
    if kinds.is_empty() {
        return faults;
    }
    assert!(config.servers + config.clients > 0, "faults need a process or a workload to hit");
    assert!(config.every_min_ms > 0, "faults without any time between them would never end");
    if kinds.iter().any(|(kind, _)| kind.own_ids().is_none()) {
        faults = shared_sequence(seed, config);
    }
    for (kind, percent) in kinds {
        let Some(ids) = kind.own_ids() else { continue };
        faults.append(&mut match kind {
            DrawnKind::Custom(_, CustomKind { per_million_runs: Some(rate), .. }) => {
                counted(kind, *rate, ids, seed, config)
            }
            DrawnKind::BuiltIn(kind) if kind.is_harsh() => harsh_links::sequence(kind, percent, seed, config),
            _ => own_sequence(kind, percent.into(), ids, seed, config),
        });
    }
    faults
}

fn shared_sequence(seed: u64, config: &PlanConfig) -> Vec<Entry> {
    let (mut times, mut faults) = (Stream::derive(seed, "plan"), Vec::new());
    let mut at_ns = config.first_ms * MS;
    while at_ns < config.heal_at_ms * MS {
        let id = ids::FIRST_SHARED + faults.len() as u32;
        let mut draws = FaultDraws::new(config, Stream::derive(mix(seed, id.into()), "planned fault"));
        let kind = DrawnKind::BuiltIn(draws.kind());
        faults.push(kind.fault(draws, id, at_ns));
        at_ns += times.range(config.every_min_ms * MS, config.every_max_ms * MS);
    }
    faults
}

fn own_sequence(
    kind: DrawnKind<'_>,
    percent: u64,
    ids: Range<u32>,
    seed: u64,
    config: &PlanConfig,
) -> Vec<Entry> {
    let (mut times, mut faults) = (Stream::derive(seed, kind.name()), Vec::new());
    let mut gap_ns =
        |least_ms: u64| times.range(least_ms * MS, config.every_max_ms * MS).saturating_mul(100) / percent;
    let mut at_ns = (config.first_ms * MS).saturating_add(gap_ns(0));
    for id in ids {
        if at_ns >= config.heal_at_ms * MS {
            break;
        }
        let stream = Stream::derive(mix(seed, id.into()), kind.name());
        faults.push(kind.fault(FaultDraws::new(config, stream), id, at_ns));
        at_ns = at_ns.saturating_add(gap_ns(config.every_min_ms).max(1));
    }
    faults
}

/// As many faults as the rate says, or one more, at any times.
fn counted(
    kind: DrawnKind<'_>,
    per_million_runs: u64,
    ids: Range<u32>,
    seed: u64,
    config: &PlanConfig,
) -> Vec<Entry> {
    let mut times = Stream::derive(seed, kind.name());
    let count = per_million_runs / 1_000_000 + u64::from(times.chance((per_million_runs % 1_000_000) as u32));
    let fault = |id: u32| {
        let at_ns = times.range(config.first_ms * MS, config.heal_at_ms * MS - 1);
        kind.fault(FaultDraws::new(config, Stream::derive(mix(seed, id.into()), kind.name())), id, at_ns)
    };
    ids.take(if config.first_ms < config.heal_at_ms { count as usize } else { 0 }).map(fault).collect()
}
