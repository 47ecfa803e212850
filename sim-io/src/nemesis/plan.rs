//! Plans: a list of faults from a seed, and its simpler variants.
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
//! says so ([`PlanConfig::strike_clients`]); what stays down at the end is nothing, since [`super::run`] heals everything at `heal_at_ns`.
//! Not here: what one fault is (`faults.rs`, `draws.rs`), milder ones (`milder.rs`), what happens when two meet (`driver.rs`).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sim_runtime::probe::{Moment, Role};
use sim_runtime::rng::{Stream, mix};

use super::draws::Draws;
use super::faults::FaultKind;
use super::full_plan::{FullPlan, PlanEntry};
use super::incident::Incident;
use super::planned::PlannedFault;
use super::table::{AnyFault, Kind, Table};

/// Everything that goes wrong in a run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan {
    /// How many servers there are: nodes 1 to n. Nodes beyond are clients.
    pub servers: u16,
    /// How many clients.
    pub clients: u16,
    /// Kinds that were switched on, so that a report can tell "off" from "on, but never reached".
    pub kinds: Vec<FaultKind>,
    /// The faults.
    pub faults: Vec<PlannedFault>,
    /// When everything is healed.
    pub heal_at_ns: u64,
    /// Whether only one of the faults that wait for the same moment begins each time it comes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub take_turns: bool,
}

/// A moment that is worth a fault.
///
/// ```
/// use sim_io::nemesis::{Aim, PlanConfig};
/// use sim_io::probe::{Moment, Role};
///
/// // Beside the code that says `probe::point(REQUEST_STORED)` and `set_role(LEADER)`:
/// const REQUEST_STORED: Moment = Moment::new("request stored");
/// const LEADER: Role = Role::new("leader");
///
/// let faults = PlanConfig {
///     aims: vec![Aim::Point(REQUEST_STORED), Aim::Window(sim_io::fs::FSYNC_IN_FLIGHT)],
///     roles: vec![LEADER],
///     ..PlanConfig::all()
/// };
/// ```
///
/// A report lists moments that were aimed at and never reached.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Aim {
    /// Somewhere in this window.
    Window(Moment),
    /// Shortly after this point.
    Point(Moment),
    /// When a node plays this role.
    Role(Role),
}

/// What plans are derived from, beside the seed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanConfig {
    /// How many servers there are: nodes 1 to n.
    pub servers: u16,
    /// How many clients: the nodes after the servers. In a partition they are on a side; faults to single nodes spare
    /// them, unless `clients_struck_per_million` says otherwise.
    pub clients: u16,
    /// How many of a million faults that strike any one node strike a client.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub clients_struck_per_million: u32,
    /// No fault before.
    pub first_ms: u64,
    /// No fault after; everything is healed then.
    pub heal_at_ms: u64,
    /// The shortest time from one fault to the next.
    pub every_min_ms: u64,
    /// The longest time from one fault to the next.
    pub every_max_ms: u64,
    /// Which kinds may happen, and how often: those that share a sequence in relation to each other, those with
    /// one of their own in percent of as often as the shared sequence has a fault.
    pub kinds: BTreeMap<FaultKind, u32>,
    /// The shortest downtime, pause or cut. The longest, per kind of fault, is heavy-tailed from there.
    pub lasts_min_us: u64,
    /// The longest downtime or cut.
    pub lasts_max_us: u64,
    /// What to aim at.
    pub aims: Vec<Aim>,
    /// How many faults of a million are aimed, when there is something to aim at.
    pub aimed_per_million: u32,
    /// Faults that are aimed at a point come less than this behind it; 1 or more.
    pub behind_point_us: u64,
    /// Faults that wait for the same moment take turns: each time it comes, only one of them begins. Otherwise all faults that
    /// wait for a rare moment strike together.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub take_turns: bool,
    /// Roles whose players are hit more often than others.
    pub roles: Vec<Role>,
    /// What happens once in each run, beside the kinds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub incidents: Vec<Incident>,
}

/// Configurations that were written before clients could be struck stay as they are.
fn is_zero(per_million: &u32) -> bool {
    *per_million == 0
}

impl PlanConfig {
    /// No faults at all.
    pub fn none() -> Self {
        Self {
            servers: 0,
            clients: 0,
            clients_struck_per_million: 0,
            first_ms: 300,
            heal_at_ms: 6_000,
            every_min_ms: 80,
            every_max_ms: 400,
            kinds: BTreeMap::new(),
            lasts_min_us: 1_000,
            lasts_max_us: 1_000_000,
            aims: Vec::new(),
            aimed_per_million: 300_000,
            behind_point_us: 2_000,
            take_turns: false,
            roles: Vec::new(),
            incidents: Vec::new(),
        }
    }

    /// Whether this is [`PlanConfig::none`], for any nodes and any duration.
    pub(crate) fn is_none(&self) -> bool {
        *self == Self { heal_at_ms: self.heal_at_ms, ..Self::none().for_nodes(self.servers, self.clients) }
    }

    /// Every kind that a correct program rides out, a fault every 80-400 ms for 6 s and others beside it; not
    /// those of [`PlanConfig::failing_disks`].
    pub fn all() -> Self {
        Self::weighing(|kind| !kind.fails_disks())
    }

    /// Disks that fail, fill up and corrupt data. A correct program recovers, or returns the error: then the process is started
    /// again, as by an operator.
    pub fn failing_disks() -> Self {
        Self::weighing(FaultKind::fails_disks)
    }

    fn weighing(is_on: impl Fn(FaultKind) -> bool) -> Self {
        let kinds = FaultKind::ALL.into_iter().filter(|kind| is_on(*kind));
        let weighed = kinds.map(|kind| (kind, kind.properties().weight)).filter(|(_, weight)| *weight > 0);
        Self { kinds: weighed.collect(), ..Self::none() }
    }

    /// Only these kinds, equally often.
    pub fn only(kinds: &[FaultKind]) -> Self {
        Self { kinds: kinds.iter().map(|kind| (*kind, 100)).collect(), ..Self::none() }
    }

    /// The same, and three in ten of the faults that strike one node strike a client: it is killed, paused, cut off, its
    /// clock drifts, its disk fails. A client that is paused for longer than its lease still believes that it holds it.
    ///
    /// A client that was killed starts again from the beginning, with the disk that it had: see
    /// [`Simulation::workloads`](crate::simulation::Simulation::workloads).
    #[must_use]
    pub fn strike_clients(self) -> Self {
        Self { clients_struck_per_million: 300_000, ..self }
    }

    /// The same with `incident` once in each run.
    ///
    /// ```
    /// # use sim_io::nemesis::{Incident, PlanConfig};
    /// let faults = PlanConfig::all().with(Incident::RollingDeploy).with(Incident::ZoneOutage);
    /// ```
    #[must_use]
    pub fn with(mut self, incident: Incident) -> Self {
        self.incidents.push(incident);
        self
    }

    /// The same for that many servers and clients.
    pub fn for_nodes(self, servers: u16, clients: u16) -> Self {
        Self { servers, clients, ..self }
    }
}

/// How many ids a kind with a sequence of its own has: they start at its place among the kinds, times this.
const IDS_OF_A_KIND: u32 = 1_000_000;

/// With more faults than this, no custom one is made milder: each parameter adds several copies of the plan.
const FEW_FAULTS: usize = 32;

impl Plan {
    /// Nothing goes wrong.
    pub fn none(heal_at_ns: u64) -> Self {
        Self { heal_at_ns, ..Self::default() }
    }

    /// The plan of `seed`.
    ///
    /// # Panics
    /// If a kind is switched on and there are no servers, or the shortest time between faults is 0.
    pub fn derive(seed: u64, config: &PlanConfig) -> Self {
        FullPlan::derive(seed, config, &Table::default()).built_in()
    }

    /// The same without one fault.
    pub fn without(&self, id: u32) -> Self {
        self.full().without(id).built_in()
    }

    /// Plans that are one step simpler, the most promising first: without half of the faults, without a
    /// quarter, without one; then with two in one; then with milder faults; then healed earlier.
    pub fn simpler(&self) -> Vec<Self> {
        self.variants(|plan| plan.simpler(&Table::default()))
    }
}

impl FullPlan {
    /// See [`Plan::derive`].
    pub fn derive(seed: u64, config: &PlanConfig, table: &Table) -> Self {
        let mut plan = Self {
            servers: config.servers,
            clients: config.clients,
            kinds: config.kinds.iter().filter(|(_, weight)| **weight > 0).map(|(kind, _)| *kind).collect(),
            faults: Vec::new(),
            heal_at_ns: config.heal_at_ms * 1_000_000,
            take_turns: config.take_turns,
        };
        let incidents = config.incidents.iter().flat_map(|incident| incident.faults(seed, config));
        let incidents: Vec<PlannedFault> = incidents.collect();
        plan.kinds.extend(incidents.iter().map(|fault| fault.what.kind()));
        plan.kinds.sort_unstable();
        plan.kinds.dedup();
        let incidents: Vec<PlanEntry> = incidents.into_iter().map(PlanEntry::from).collect();
        let kinds = table.enabled(config);
        if kinds.is_empty() {
            return Self { faults: incidents, ..plan };
        }
        assert!(config.servers > 0, "a plan needs servers to harm");
        assert!(config.every_min_ms > 0, "faults without any time between them would never end");
        if kinds.iter().any(|(kind, _)| kind.shares_sequence()) {
            plan.add_shared_sequence(seed, config);
        }
        for (kind, weight) in kinds.into_iter().filter(|(kind, _)| !kind.shares_sequence()) {
            plan.add_sequence_of(kind, weight.into(), seed, config);
        }
        plan.faults.extend(incidents);
        plan
    }

    fn add_shared_sequence(&mut self, seed: u64, config: &PlanConfig) {
        let mut times = Stream::derive(seed, "plan");
        let mut at_ns = config.first_ms * 1_000_000;
        while at_ns < self.heal_at_ns {
            // Ids count from 1: 0 stands for "no fault" in records.
            let id = self.faults.len() as u32 + 1;
            let stream = Stream::derive(mix(seed, u64::from(id)), "planned fault");
            let mut draws = Draws { config, stream, hit_is_known: false };
            let kind = Kind::BuiltIn(draws.kind());
            self.faults.push(draws.fault(kind, id, at_ns));
            at_ns += times.range(config.every_min_ms * 1_000_000, config.every_max_ms * 1_000_000);
        }
    }

    fn add_sequence_of(&mut self, kind: Kind<'_>, percent: u64, seed: u64, config: &PlanConfig) {
        let first_id = IDS_OF_A_KIND * kind.number() + 1;
        let mut times = Stream::derive(seed, kind.name());
        let mut gap_ns = |least_ms: u64| {
            times.range(least_ms * 1_000_000, config.every_max_ms * 1_000_000).saturating_mul(100) / percent
        };
        let mut at_ns = (config.first_ms * 1_000_000).saturating_add(gap_ns(0));
        for id in first_id..first_id + IDS_OF_A_KIND {
            if at_ns >= self.heal_at_ns {
                return;
            }
            let stream = Stream::derive(mix(seed, u64::from(id)), kind.name());
            self.faults.push(Draws { config, stream, hit_is_known: false }.fault(kind, id, at_ns));
            at_ns = at_ns.saturating_add(gap_ns(config.every_min_ms).max(1));
        }
    }

    /// The same without one fault.
    pub fn without(&self, id: u32) -> Self {
        let mut plan = self.clone();
        plan.faults.retain(|fault| fault.id != id);
        plan
    }

    /// See [`Plan::simpler`].
    pub fn simpler(&self, table: &Table) -> Vec<Self> {
        let mut plans = Vec::new();
        let total = self.faults.len();
        let mut chunk = total.div_ceil(2);
        while chunk > 0 {
            for from in (0..total).step_by(chunk).rev() {
                let mut plan = self.clone();
                plan.faults.drain(from..(from + chunk).min(total));
                plans.push(plan);
            }
            chunk = if chunk == 1 { 0 } else { chunk.div_ceil(2) };
        }
        plans.extend(self.merged(table));
        for (at, fault) in self.faults.iter().enumerate() {
            if total > FEW_FAULTS && matches!(fault.what, AnyFault::Custom(_)) {
                continue;
            }
            plans.extend(fault.what.milder(self.servers, table).into_iter().map(|what| {
                let mut plan = self.clone();
                plan.faults[at].what = what;
                plan
            }));
        }
        let ends_ns = |fault: &PlanEntry| fault.when.earliest_ns() + fault.lasts_us * 1_000;
        let last_end_ns = self.faults.iter().map(ends_ns).max().unwrap_or(0).max(1_000_000);
        if last_end_ns < self.heal_at_ns {
            plans.push(Self { heal_at_ns: last_end_ns, ..self.clone() });
        }
        plans
    }
}
