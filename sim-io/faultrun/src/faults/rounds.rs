//! Draws the rounds of a focused seed. Each family of faults has a share of its budget, so cheap faults strike more often.
//!
//! Not here: carrying the rounds out (`conductor`).

use std::time::Duration;

use sim_io::FaultKind::{self, *};
use sim_io::NodeId;
use sim_io::fs::FSYNC_IN_FLIGHT;
use sim_io::nemesis::{self, Links, PlannedCustomFault, PlannedFault, Target, When, faults};
use sim_io::simulation::{Draws, SimulationTimeline};
use sim_runtime::rng::Stream;

use super::conductor::{LAST_ROUND_ENDS, SHORTEST_WAIT};
use super::focus::{
    CLIENT_PAUSES, Family, Focus, KILLS, OUTAGES, POWER_LOSSES, PROCESS_KILLS, RESETS, RESTARTS, Turn,
};
use crate::load::{ACKNOWLEDGED, CALLED};
use crate::model::Parameters;
use crate::model::cluster::Cluster;
use crate::model::faults::Fault::{self, Kind};
use crate::model::pace::{self, Pace, USUAL_FAULT};
use crate::model::parameters::Rounds;
use crate::model::prepared::Prepared;
use crate::services::devices::use_usual_timers;

/// More would make shrinking slow.
const MOST_ROUNDS: usize = 32;
/// The durations of faults, in percent of the recovery time.
const LADDER: [u32; 6] = [1, 5, 25, 100, 200, 100 * USUAL_FAULT];
/// About the operations of one round: those of the plan, and the attempts.
const OPERATIONS_OF_ROUND: u64 = 8;
/// Of all clients together, however dear they are.
const LEAST_OPERATIONS: u64 = 24;
/// About the time of a request for a page.
const REQUEST_TIME: Duration = Duration::from_millis(5);
/// A user who writes faults into the timeline numbers them from 1.
const IDS_AFTER: u32 = 500_000;
/// No timeline may be longer.
const LATEST_END: Duration = Duration::from_secs(12 * 3_600);
const MS: u64 = 1_000_000;

struct Planner<'a> {
    cluster: &'a Prepared,
    pace: &'a Pace,
    recovery: Duration,
    /// The longest usual one of a link.
    latency: Duration,
    stream: Stream,
    /// Replicas take turns.
    replica: usize,
}

type Round = (&'static Fault, Vec<NodeId>, Duration);

/// Replaces the faults of a focused seed.
pub(super) fn draw(
    cluster: &Prepared,
    pace: &Pace,
    turn: u64,
    draws: &Draws,
    timeline: &mut SimulationTimeline<Parameters>,
) {
    let (focus, turn) = Focus::of_turn(cluster, pace, turn);
    let recovery = Duration::from_millis(timeline.config.timeout_ms);
    let latency = Duration::from_micros(timeline.config.network.latency_max_us);
    let replica = draws.stream("first replica").below(u16::MAX.into()) as usize;
    let mut planner = Planner { cluster, pace, recovery, latency, stream: draws.stream("rounds"), replica };
    let rounds = planner.rounds(&focus, turn);
    timeline.config.parameters.has_early_faults = focus.is_together;
    let loss = rounds.last().and_then(|(_, away, _)| planner.loss(&focus, away));
    planner.put_in(rounds, timeline);
    loss.into_iter().for_each(|loss| loss.add_to(timeline));
}

impl Planner<'_> {
    /// The families with their shares. Some seeds lack some, since the failure that one causes can hide those of the others.
    fn shares(&mut self, focus: &Focus, turn: Turn) -> Vec<(Family, u64)> {
        let [restarts, outages, resets] = match (focus.is_cheap, focus.hosts.len()) {
            (_, 2..) => [4, 8, 1],
            (true, _) => [9, 4, 2],
            (false, _) => [2, 2, 4],
        };
        let mut shares = vec![
            (RESTARTS, restarts),
            (PROCESS_KILLS, 1),
            (CLIENT_PAUSES, 3),
            (RESETS, resets),
            (OUTAGES, outages),
        ];
        shares.retain(|(family, _)| !focus.faults(self.cluster, family).is_empty());
        let kept = self.stream.pick(&shares).0;
        shares.retain(|(family, _)| turn != Turn::Any || *family == kept || self.stream.chance(500_000));
        shares
    }

    /// One family after the other, and perhaps a long outage. The first lap begins with the faults of the campaign's table.
    fn rounds(&mut self, focus: &Focus, turn: Turn) -> Vec<Round> {
        let first: &[_] = match (focus.is_together, turn) {
            (true, _) => &[KILLS, POWER_LOSSES],
            (false, Turn::FirstLap) => &[POWER_LOSSES, KILLS, OUTAGES],
            (false, _) => &[],
        };
        let mut rounds = Vec::from_iter(first.iter().filter_map(|family| self.round(focus, family)));
        let budget = self.pace.costs.budget_of_rounds() / if focus.is_cheap { 1 } else { 2 };
        let (shares, least_cost) = (self.shares(focus, turn), budget / self.most_rounds() as u64);
        let total: u64 = shares.iter().map(|(_, share)| share).sum();
        for &(family, share) in &shares {
            // One of the replicas may be the leader.
            let least = if family == OUTAGES { focus.hosts.len().min(5) } else { 1 };
            while let own = rounds.iter().filter(|round| family.contains(round.0))
                && let spent = own.clone().map(|round| self.cost(round).max(least_cost)).sum::<u64>()
                && (own.count() < least || spent + least_cost <= budget * share / total)
            {
                rounds.extend(self.round(focus, family));
            }
        }
        // It comes last, since retries may then back off for as long.
        let longest = self.pace.longest_outage(&self.cluster.test);
        let absences = shares.iter().filter(|(family, _)| [RESTARTS, OUTAGES].contains(family));
        if let Some((family, _)) = absences.max_by_key(|(_, share)| share)
            && longest > self.recovery * USUAL_FAULT
            && !focus.is_together
        {
            let halvings = if turn == Turn::Any { *self.stream.pick(&[0, 0, 1, 2, 4]) } else { 0 };
            let lasts = (longest / (1 << halvings)).max(longest.min(SHORTEST_WAIT));
            rounds.extend(self.round(focus, family).map(|(fault, hosts, _)| (fault, hosts, lasts)));
        }
        rounds
    }

    /// Each round needs operations, and takes about the recovery time of a `duration`.
    fn most_rounds(&self) -> usize {
        let (cluster, test) = (self.cluster, &self.cluster.test);
        let limits = [
            cluster.suite.map(|suite| suite.rounds as usize),
            cluster.plan.has_requests().then_some(cluster.plan.operations as usize / 3),
            test.load.workload().map(|_| usize::from(test.operations) * usize::from(test.clients) / 2),
            test.duration.map(|time| (time.as_millis() / self.recovery.as_millis()) as usize),
        ];
        limits.into_iter().flatten().fold(MOST_ROUNDS, usize::min).max(1)
    }

    fn round(&mut self, focus: &Focus, family: Family) -> Option<Round> {
        let faults = Some(focus.faults(self.cluster, family)).filter(|faults| !faults.is_empty())?;
        let kind = *self.stream.pick(&faults);
        let mut hosts = focus.targets(self.cluster, kind);
        if hosts.len() > 1 && !(focus.is_together || RESTARTS.contains(kind) && self.stream.chance(250_000)) {
            self.replica += 1;
            hosts = vec![hosts[self.replica % hosts.len()]];
        }
        // Nothing notices a short silence, and a failover takes the recovery time.
        let steps = match kind {
            Kind(ResetConnections) | Fault::KillProcess => &LADDER[..2],
            Kind(Kill | PowerOff) => &LADDER[..],
            _ if focus.hosts.len() > 1 => &LADDER[3..],
            _ => &LADDER[2..],
        };
        // The recovery time of such a seed is doubled.
        let lasts = self.recovery * *self.stream.pick(steps) / if self.pace.has_requests { 200 } else { 100 };
        Some((kind, hosts, lasts.min(self.cluster.test.duration.unwrap_or(lasts))))
    }

    /// The loss of a disk or a host does most harm when another replica has been `away`.
    fn loss(&mut self, focus: &Focus, away: &[NodeId]) -> Option<PlannedCustomFault> {
        let on_hosts = |loss| focus.targets(self.cluster, loss).into_iter().map(move |node| (loss, node));
        let all = [&Fault::LostDisk, &Fault::LostHost].into_iter().flat_map(on_hosts);
        let losses = Vec::from_iter(all.filter(|(_, node)| !focus.is_together && !away.contains(node)));
        let (loss, node) = (!losses.is_empty()).then(|| self.stream.pick(&losses))?;
        let when = When::Point { name: LAST_ROUND_ENDS, after_ns: 0, delay_us: 0 };
        Some(PlannedCustomFault::new(
            loss.name().to_owned().into(),
            when,
            Target::Nodes(vec![*node]),
            self.recovery,
        ))
    }

    fn cost(&self, (kind, hosts, lasts): &Round) -> u64 {
        let costs = &self.pace.costs;
        let restarts = hosts
            .iter()
            .filter(|_| RESTARTS.contains(kind) || PROCESS_KILLS.contains(kind))
            .map(|host| costs.of_restart(*host));
        restarts.sum::<u64>()
            + costs.of_waiting(*lasts + self.recovery / 2)
            + OPERATIONS_OF_ROUND * costs.operation
    }

    fn put_in(&mut self, rounds: Vec<Round>, timeline: &mut SimulationTimeline<Parameters>) {
        // The user has written these, and a checkpoint or an upgrade changes what a restart meets. They are spread over the usual time.
        let mut commands = PlannedCustomFault::all_in(timeline);
        commands.retain(|it| self.cluster.test.faults.has(&Fault::Own(it.name.as_str().to_owned())));
        let parts = if commands.is_empty() { 2 } else { 1 };
        let (test, costs, config) = (&self.cluster.test, &self.pace.costs, &mut timeline.config);
        let (count, lasts) =
            (rounds.len() as u32, test.duration.unwrap_or(pace::duration(test, self.recovery) / parts));
        use_usual_timers(&mut config.network);
        if test.load.workload().is_some() && !test.has_fixed_operations {
            let affordable = costs.budget() / 4 / (costs.operation * u64::from(test.clients)).max(1);
            config.operations = config.operations.min(
                affordable.max((3 * u64::from(count)).max(LEAST_OPERATIONS).div_ceil(test.clients.into())),
            );
        }
        let calls = test.faults.longest_outage.is_none().then(|| costs.budget() as u32);
        let [from_ms, lasts_ms] = [self.pace.ready, lasts].map(|time| time.as_millis() as u32);
        let has_requests = config.parameters.requests.is_some() || test.load.workload().is_some();
        let is_early = config.parameters.has_early_faults;
        let waits = rounds.iter().map(|(_, _, lasts)| *lasts + self.recovery * 2 + test.recovery_timeout);
        timeline.plan.heal_at_ns =
            (self.pace.ready + lasts + waits.sum::<Duration>()).min(LATEST_END).as_nanos() as u64;
        timeline.plan.kinds.clear();
        timeline.plan.faults.clear();
        timeline.overrides.clear();
        commands.into_iter().for_each(|command| command.add_to(timeline));
        for (number, (kind, hosts, time)) in (1..).zip(rounds) {
            let after_ns = u64::from(from_ms) * MS + (lasts * number / (count + 1)).as_nanos() as u64;
            let when = match (number, kind) {
                // Programs are most fragile when they have just become ready.
                (1, Kind(Kill)) if is_early => When::At { at_ns: 0 },
                _ if has_requests => self.aim(kind, after_ns),
                _ => When::At { at_ns: after_ns },
            };
            self.add(IDS_AFTER + number, when, (kind, hosts, time), timeline);
        }
        let ids = [IDS_AFTER + 1, IDS_AFTER + count];
        timeline.config.parameters.rounds = Some(Rounds { from_ms, lasts_ms, ids, calls });
    }

    fn add(
        &mut self,
        id: u32,
        when: When,
        (fault, hosts, lasts): Round,
        timeline: &mut SimulationTimeline<Parameters>,
    ) {
        let custom =
            |target| PlannedCustomFault::new(fault.name().to_owned().into(), when.clone(), target, lasts);
        let mut planned = match fault {
            Kind(kind) => {
                if !timeline.plan.kinds.contains(kind) {
                    timeline.plan.kinds.push(*kind);
                }
                let (what, lasts_us) = (built_in(self.cluster, *kind, hosts), lasts.as_micros() as u64);
                return PlannedFault { id, when, what, lasts_us }.add_to(timeline);
            }
            Fault::KillProcess => custom(Target::Nodes(hosts)).with("process", self.stream.below(60)),
            _ => custom(Target::Hit),
        };
        planned.id = id;
        planned.add_to(timeline);
    }

    fn aim(&mut self, kind: &Fault, after_ns: u64) -> When {
        let Self { cluster, stream, latency, .. } = self;
        let of_writes = cluster.plan.collections().map(|collection| collection.latency).max();
        // An operation takes a few round trips.
        let of_writes =
            of_writes.or(cluster.test.load.workload().map(|_| *latency * *stream.pick(&[4, 8, 12])));
        let time = of_writes.or(cluster.suite.map(|suite| suite.time)).unwrap_or(REQUEST_TIME);
        match (kind, of_writes.map(|_| stream.below(4))) {
            (Kind(PowerOff), Some(1..)) | (Kind(Kill), Some(0 | 1)) => {
                When::Point { name: ACKNOWLEDGED, after_ns, delay_us: 0 }
            }
            // While a write is synced, it has taken effect, and has not been answered.
            (Kind(ResetConnections), Some(0 | 1)) => {
                When::Window { name: FSYNC_IN_FLIGHT, node: None, after_ns, fraction_per_mille: 500 }
            }
            _ => When::Point { name: CALLED, after_ns, delay_us: stream.range(0, time.as_micros() as u64) },
        }
    }
}

pub(super) fn built_in(cluster: &Cluster, kind: FaultKind, hosts: Vec<NodeId>) -> nemesis::Fault {
    let target = Target::Nodes(hosts.clone());
    match kind {
        PowerOff => faults::PowerOff { target }.into(),
        Kill => faults::Kill { target }.into(),
        Isolate => faults::Isolate { target }.into(),
        Freeze => faults::Freeze { target }.into(),
        Pause => faults::Pause { target }.into(),
        Partition => {
            // A replica keeps its own clients, so that it can give them wrong answers.
            let is_own = |node: NodeId| {
                cluster.host(node).is_none()
                    && cluster.test.servers.len() > 1
                    && hosts.contains(&cluster.server_of(node))
            };
            let nodes = (1..=cluster.hosts.len() as u16 + cluster.test.clients).map(NodeId);
            let (side, rest) = nodes.partition(|node| hosts.contains(node) || is_own(*node));
            faults::Partition { sides: vec![side, rest] }.into()
        }
        _ => faults::ResetConnections { links: Links::Of(target) }.into(),
    }
}
