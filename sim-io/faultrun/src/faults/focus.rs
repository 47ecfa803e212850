//! The *focused* seeds, and the service that each strikes again and again.
//!
//! ```text
//!   turn    0     1      2      3      later
//!   focus   db    cache  web    all    drawn; about every other one is a cheap dependency
//! ```
//!
//! Under mixed faults, few requests succeed, hardly any is in flight at a fault, and most of the time goes into restarts of the dearest
//! service. Those also cure what an outage of its database has caused.

use sim_io::FaultKind::*;
use sim_io::NodeId;

use super::deck::Deck;
use super::{choices, weights};
use crate::model::cluster::{Cluster, Host};
use crate::model::faults::Fault::{self, Kind};
use crate::model::needs::Needs;
use crate::model::pace::Pace;
use crate::model::prepared::Prepared;

/// Faults that look alike to the callers of a service.
pub(super) type Family = &'static [Fault];
pub(super) const KILLS: Family = &[Kind(Kill)];
pub(super) const POWER_LOSSES: Family = &[Kind(PowerOff)];
pub(super) const RESTARTS: Family = &[Kind(Kill), Kind(PowerOff)];
pub(super) const OUTAGES: Family = &[Kind(Isolate), Kind(Freeze), Kind(Pause), Kind(Partition)];
pub(super) const RESETS: Family = &[Kind(ResetConnections)];
pub(super) const PROCESS_KILLS: Family = &[Fault::KillProcess];
pub(super) const CLIENT_PAUSES: Family = &[Fault::PauseClient];

/// A service is cheap if the budget of a seed has room for so many of its restarts.
const RESTARTS_OF_CHEAP: u64 = 2;

#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Turn {
    /// Each service has one, and then all at once.
    First,
    /// Of a cheap dependency.
    Cheap,
    Any,
}

#[derive(Clone)]
pub(super) struct Focus {
    pub(super) hosts: Vec<NodeId>,
    /// Otherwise most rounds strike one of them.
    pub(super) is_together: bool,
    pub(super) is_cheap: bool,
}

impl Focus {
    /// Returns the focus of the seed that comes after `turn` other focused seeds.
    pub(super) fn of_turn(cluster: &Prepared, pace: &Pace, turn: u64) -> (Self, Turn) {
        let services = services(cluster, pace);
        let whole = whole(cluster, pace);
        let whole = whole.as_ref();
        let mut lap = Vec::from_iter(services.iter().chain(whole));
        // The pilot run may have met a bug with its own kill of all hosts.
        lap.rotate_right((pace.has_stalled && whole.is_some()).into());
        if let Some(focus) = lap.get(turn as usize) {
            return ((*focus).clone(), Turn::First);
        }

        let kinds = [
            (Some(Turn::Cheap), weights::TURNS_OF_CHEAP_SERVICES),
            (Some(Turn::Any), weights::TURNS_OF_ANY_SERVICE),
            (None, if whole.is_some() { weights::TURNS_OF_ALL_HOSTS } else { 0 }),
        ];
        let dealt = Deck { name: "kind of focus", cards: &kinds }.deal(turn - lap.len() as u64, 0);

        let cheap = Vec::from_iter(services.iter().filter(|focus| focus.is_cheap));
        let (candidates, kind) = match dealt.card {
            None => (Vec::from_iter(whole), Turn::Any),
            Some(Turn::Cheap) if !cheap.is_empty() => (cheap, Turn::Cheap),
            Some(_) => (Vec::from_iter(&services), Turn::Any),
        };
        let cards = Vec::from_iter(candidates.into_iter().map(|focus| (focus, 1)));
        (Deck { name: "focus", cards: &cards }.deal(dealt.turn, 0).card.clone(), kind)
    }

    /// Its hosts that `fault` may strike.
    pub(super) fn targets(&self, cluster: &Cluster, fault: &Fault) -> Vec<NodeId> {
        let hosts = self.hosts.iter().filter_map(|node| cluster.host(*node));
        hosts.filter(|host| cluster.test.faults.strikes(fault, host.service)).map(|host| host.node).collect()
    }

    /// Those of a family that it can have.
    pub(super) fn faults(&self, cluster: &Cluster, family: Family) -> Vec<&'static Fault> {
        let test = &cluster.test;
        let fits = |fault: &&Fault| match fault {
            _ if self.is_together && !RESTARTS.contains(fault) => false,
            // Another client has to go on meanwhile.
            Fault::PauseClient => {
                test.faults.has(fault) && test.load.workload().is_some() && test.clients > 1
            }
            _ => !self.targets(cluster, fault).is_empty(),
        };
        family.iter().filter(fits).collect()
    }
}

/// Whether the cluster can have focused seeds.
pub(super) fn is_possible(cluster: &Prepared, pace: &Pace) -> bool {
    Needs::of(cluster).can_wait && !services(cluster, pace).is_empty()
}

/// How many seeds it takes until each service has been struck alone, and all at once. It is 0 for a single service.
pub(crate) fn seeds_to_strike_all(cluster: &Prepared, pace: &Pace) -> u64 {
    let services = services(cluster, pace).len() as u64;
    if services < 2 || cluster.has_deploys() || !is_possible(cluster, pace) {
        return 0;
    }
    choices::seeds_with_rounds(services + u64::from(whole(cluster, pace).is_some()))
}

/// All hosts at once, if they may be restarted.
fn whole(cluster: &Prepared, pace: &Pace) -> Option<Focus> {
    let whole = Focus { hosts: pace.lasting.hosts.clone(), is_together: true, is_cheap: false };
    (!whole.faults(cluster, RESTARTS).is_empty()).then_some(whole)
}

/// First come those that requests pass, and among them those that others depend on.
fn services(cluster: &Prepared, Pace { costs, lasting, .. }: &Pace) -> Vec<Focus> {
    let hosts = || cluster.hosts.iter().filter(|host| lasting.hosts.contains(&host.node));
    let (mut firsts, reached) = (Vec::from_iter(hosts()), cluster.plan.reached());
    firsts.dedup_by_key(|host| host.service);
    firsts.sort_by_key(|first| {
        let has = |node: &NodeId| cluster.hosts_of(first.service).any(|host| host.node == *node);
        let is_server = cluster.plan.sites.iter().any(|site| has(&site.server.node));
        let dependencies = cluster.dependencies_of(first.service).len();
        (!reached.iter().any(has), dependencies, is_server, costs.of_restart(first.node))
    });
    let of_service = |first: &Host| Focus {
        hosts: hosts().filter(|host| host.service == first.service).map(|host| host.node).collect(),
        is_together: false,
        is_cheap: costs.of_restart(first.node) * RESTARTS_OF_CHEAP <= costs.budget_of_rounds()
            && cluster.dependencies_of(first.service).is_empty(),
    };
    let is_struck =
        |focus: &Focus| [RESTARTS, OUTAGES, RESETS].iter().any(|it| !focus.faults(cluster, it).is_empty());
    firsts.into_iter().map(of_service).filter(is_struck).collect()
}
