//! The settings from which plans are drawn: [`PlanConfig`], with its aims and incidents.
//!
//! Not here: the draws (`crate::draw`).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sim_runtime::probe::{Moment, Role};

use super::faults::FaultKind;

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

/// Something that happens to a cluster in operation.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Incident {
    /// The servers are stopped and started one after the other, as by a deploy of a new version. A node process gets
    /// `SIGTERM` first: see `Simulation::shutdown_grace`.
    RollingDeploy,
    /// A third of the servers, at least one, loses power for a long time.
    ZoneOutage,
    /// A client is killed in the middle of its work, and starts again.
    ClientGivesUp,
    /// The disk of one server is nearly full, and stays so.
    DiskFull,
    /// An operator, or an orchestrator that took a server for dead, starts its process while the old one still runs. Both
    /// use the same disk. The second cannot listen where the first does, and may have changed files before it learns that.
    /// A program survives this if it takes a lock before it touches its files: a port, for example.
    StartedTwice,
}

/// What plans are derived from, beside the seed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanConfig {
    /// How many servers there are: nodes 1 to n.
    pub servers: u16,
    /// How many clients: the nodes after the servers. In a partition they are on a side; faults to single nodes exempt
    /// them, unless `clients_struck_per_million` says otherwise.
    pub clients: u16,
    /// How many of a million faults that hit any one node hit a client.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub clients_struck_per_million: u32,
    /// No fault before. With the default of 300 ms, jitter, short writes and short reads can begin at once, to reach the first handshakes.
    pub first_ms: u64,
    /// No fault after; everything is healed then.
    pub heal_at_ms: u64,
    /// The shortest time from one fault to the next.
    pub every_min_ms: u64,
    /// The longest time from one fault to the next.
    pub every_max_ms: u64,
    /// Which kinds may happen, and how often: those that share a sequence in relation to each other, those with
    /// one of their own in percent of as often as the shared sequence has a fault. For jitter, short writes and short reads, it is the
    /// percentage of the seeds that have them.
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
    /// wait for a rare moment are injected together.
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

    /// The numbers of the nodes among which faults choose their targets, and of the clients after them. Without servers, the clients
    /// are the program under test.
    pub(crate) fn targets_and_clients(&self) -> (u16, u16) {
        if self.servers == 0 { (self.clients, 0) } else { (self.servers, self.clients) }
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

    /// The same, and three in ten of the faults that hit one node hit a client: it is killed, paused, cut off, its
    /// clock drifts, its disk fails. A client that is paused for longer than its lease still believes that it holds it.
    ///
    /// A client that was killed starts again from the beginning, with the disk that it had: see
    /// `Simulation::workloads`.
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

#[doc(hidden)]
impl PlanConfig {
    /// Whether this is [`PlanConfig::none`], for any nodes and any duration.
    pub fn is_none(&self) -> bool {
        *self == Self { heal_at_ms: self.heal_at_ms, ..Self::none().for_nodes(self.servers, self.clients) }
    }

    /// The kinds that are switched on.
    pub fn enabled(&self) -> impl Iterator<Item = FaultKind> {
        self.kinds.iter().filter(|(_, weight)| **weight > 0).map(|(kind, _)| *kind)
    }
}
