//! Plans the rounds of a focused seed. Each family of faults has a share of its budget, so cheap faults strike more often.
//!
//! Not here: the service that it strikes (`focus`), the weights (`weights`), and carrying the rounds out (`conductor`).

use std::time::Duration;

use sim_io::FaultKind::*;
use sim_io::fs::FSYNC_IN_FLIGHT;
use sim_io::nemesis::{Entry, PlannedCustomFault, Target, When};
use sim_io::{FaultName, NodeId};
use sim_runtime::rng::Stream;

use super::conductor::{LAST_ROUND_ENDS, SHORTEST_WAIT};
use super::focus::{
    self, CLIENT_PAUSES, Family, Focus, KILLS, OUTAGES, POWER_LOSSES, PROCESS_KILLS, RESETS, RESTARTS, Turn,
};
use super::planner::{Plan, Planner, Seed, Strike, Timeline};
use super::weights;
use crate::load::{ACKNOWLEDGED, CALLED};
use crate::model::SimulationConfig;
use crate::model::faults::Fault::{self, Kind};
use crate::model::needs::Calls;
use crate::model::pace::{Pace, USUAL_FAULT};
use crate::model::parameters;
use crate::model::prepared::Prepared;
use crate::services::devices::use_usual_timers;

/// More would make shrinking slow.
const MOST_ROUNDS: u64 = 32;
/// Each replica gets an outage, since one may be the leader. Few clusters have more than so many.
const MOST_REPLICAS: usize = 5;
/// A round has about so many operations: those of the plan, and the attempts.
const OPERATIONS_OF_ROUND: u64 = 8;
/// The clients together keep so many planned operations for each round, and so many in all, however dear they are.
const LEAST_OPERATIONS_PER_ROUND: u64 = 3;
const LEAST_OPERATIONS: u64 = 24;
/// A request for a page takes about this time.
const REQUEST_TIME: Duration = Duration::from_millis(5);
/// The parameter of `kill_process` is taken modulo the number of processes. This has many divisors, so the choice is even.
const PROCESS_NUMBERS: u64 = 60;
/// A user who writes faults into the timeline numbers them from 1.
const IDS_AFTER: u32 = 500_000;
/// No timeline may be longer.
const LATEST_END: Duration = Duration::from_secs(12 * 3_600);

/// The strategy that strikes one service again and again, with one fault at a time.
pub(super) struct Rounds;

impl Planner for Rounds {
    fn is_possible(&self, cluster: &Prepared, pace: &Pace) -> bool {
        focus::is_possible(cluster, pace)
    }

    /// The user has written these commands, and a checkpoint or an upgrade changes what a restart meets.
    fn drawn_faults(&self, cluster: &Prepared) -> Vec<FaultName> {
        let own = cluster.test.faults.enabled.iter().filter(|fault| matches!(fault, Fault::Own(_)));
        own.map(name_of).collect()
    }

    fn plan(&self, seed: &Seed<'_>, drawn: &Timeline) -> Plan {
        let (focus, turn) = Focus::of_turn(seed.cluster, &seed.pace, seed.choices.turn);
        let mut draft = Draft {
            seed,
            focus,
            turn,
            latency: Duration::from_micros(drawn.config.network.latency_max_us),
            stream: seed.draws.stream("rounds"),
            replica: seed.draws.stream("first replica").below(u16::MAX.into()) as usize,
        };

        let rounds = draft.rounds();
        let loss = rounds.last().and_then(|last| draft.loss(&last.hosts));

        let mut plan = draft.schedule(rounds, drawn);
        plan.faults.extend(loss);
        plan
    }
}

/// One fault, before it has its time.
struct Round {
    fault: &'static Fault,
    hosts: Vec<NodeId>,
    lasts: Duration,
}

/// The state of the planner for one seed.
struct Draft<'a> {
    seed: &'a Seed<'a>,
    focus: Focus,
    turn: Turn,
    /// The longest usual latency of a link.
    latency: Duration,
    stream: Stream,
    /// Replicas take turns. This is the last that was struck.
    replica: usize,
}

/// The choice of the faults.
impl Draft<'_> {
    /// Draws one family after the other, and perhaps a long outage.
    fn rounds(&mut self) -> Vec<Round> {
        // The first turn of a service begins with the faults that the table of a campaign counts.
        let first: &[_] = match (self.focus.is_together, self.turn) {
            (true, _) => &[KILLS, POWER_LOSSES],
            (false, Turn::First) => &[POWER_LOSSES, KILLS, OUTAGES],
            (false, _) => &[],
        };
        let mut rounds = Vec::from_iter(first.iter().filter_map(|family| self.round(family)));

        // The budget of a dear service is used up by a restart or two, which it would mostly exceed.
        let budget = self.seed.pace.costs.budget_of_rounds() / if self.focus.is_cheap { 1 } else { 2 };
        let least_cost = budget / self.most_rounds();

        let shares = self.shares();
        let total: u64 = shares.iter().map(|(_, share)| share).sum();
        for &(family, share) in &shares {
            while self.has_room(&rounds, family, budget * share / total, least_cost) {
                rounds.extend(self.round(family));
            }
        }

        // It comes last, since retries may then back off for as long.
        rounds.extend(self.long_outage(&shares));
        rounds
    }

    /// Returns the families of this seed with their shares of the budget.
    fn shares(&mut self) -> Vec<(Family, u64)> {
        let of_service = match (self.focus.is_cheap, self.focus.hosts.len()) {
            (_, 2..) => weights::SHARES_OF_REPLICAS,
            (true, _) => weights::SHARES_OF_CHEAP_SERVICE,
            (false, _) => weights::SHARES_OF_DEAR_SERVICE,
        };
        let mut shares = vec![
            (RESTARTS, of_service.restarts),
            (PROCESS_KILLS, weights::SHARE_OF_PROCESS_KILLS),
            (CLIENT_PAUSES, weights::SHARE_OF_CLIENT_PAUSES),
            (RESETS, of_service.resets),
            (OUTAGES, of_service.outages),
        ];
        shares.retain(|(family, _)| !self.focus.faults(self.seed.cluster, family).is_empty());

        let always_kept = self.stream.pick(&shares).0;
        if self.turn == Turn::Any {
            shares.retain(|(family, _)| {
                *family == always_kept || self.stream.chance(weights::FAMILY_IS_KEPT_PER_MILLION)
            });
        }
        shares
    }

    /// Whether `family` gets a further round. A round counts as costing at least `least_cost`, which limits their number.
    fn has_room(&self, rounds: &[Round], family: Family, budget: u64, least_cost: u64) -> bool {
        let own = rounds.iter().filter(|round| family.contains(round.fault));
        let least_rounds = if family == OUTAGES { self.focus.hosts.len().min(MOST_REPLICAS) } else { 1 };
        let spent: u64 = own.clone().map(|round| self.cost(round).max(least_cost)).sum();

        own.count() < least_rounds || spent + least_cost <= budget
    }

    /// Each round needs calls of the load, and takes about one recovery time of the user's `duration`.
    fn most_rounds(&self) -> u64 {
        let recoveries = |time: Duration| (time.as_millis() / self.seed.pace.recovery.as_millis()) as u64;
        let limits = [self.seed.needs.most_rounds, self.seed.cluster.test.duration.map(recoveries)];
        limits.into_iter().flatten().fold(MOST_ROUNDS, u64::min).max(1)
    }

    /// Returns the cost of a round in system calls.
    fn cost(&self, round: &Round) -> u64 {
        let Pace { costs, recovery, .. } = &self.seed.pace;
        let is_restart = RESTARTS.contains(round.fault) || PROCESS_KILLS.contains(round.fault);
        let of_restarts = round.hosts.iter().filter(|_| is_restart).map(|host| costs.of_restart(*host));

        of_restarts.sum::<u64>()
            + costs.of_waiting(round.lasts + *recovery / 2)
            + OPERATIONS_OF_ROUND * costs.operation
    }

    /// Draws a round of `family`, unless none of its faults may strike the focus.
    fn round(&mut self, family: Family) -> Option<Round> {
        let cluster = self.seed.cluster;
        let faults = self.focus.faults(cluster, family);
        if faults.is_empty() {
            return None;
        }
        let fault = *self.stream.pick(&faults);

        let mut hosts = self.focus.targets(cluster, fault);
        if hosts.len() > 1 && !self.focus.is_together {
            let strikes_all =
                RESTARTS.contains(fault) && self.stream.chance(weights::ALL_REPLICAS_PER_MILLION);
            if !strikes_all {
                self.replica += 1;
                hosts = vec![hosts[self.replica % hosts.len()]];
            }
        }

        let percents = match fault {
            Kind(ResetConnections) | Fault::KillProcess => weights::PERCENTS_OF_INSTANT,
            Kind(Kill | PowerOff) => weights::PERCENTS_OF_RESTART,
            _ if self.focus.hosts.len() > 1 => weights::PERCENTS_OF_OUTAGE_OF_REPLICA,
            _ => weights::PERCENTS_OF_OUTAGE,
        };
        let lasts = self.seed.pace.recovery * *self.stream.pick(percents) / 100;
        Some(Round { fault, hosts, lasts: lasts.min(cluster.test.duration.unwrap_or(lasts)) })
    }

    /// Draws a restart or an outage that lasts far longer than the others, if the cluster can afford one.
    fn long_outage(&mut self, shares: &[(Family, u64)]) -> Option<Round> {
        let absences = shares.iter().filter(|(family, _)| [RESTARTS, OUTAGES].contains(family));
        let (family, _) = absences.max_by_key(|(_, share)| share)?;

        let longest = self.seed.pace.longest_outage(&self.seed.cluster.test);
        if self.focus.is_together || longest <= self.seed.pace.recovery * USUAL_FAULT {
            return None;
        }

        let halvings =
            if self.turn == Turn::Any { *self.stream.pick(weights::HALVINGS_OF_LONG_OUTAGE) } else { 0 };
        let lasts = (longest / (1 << halvings)).max(longest.min(SHORTEST_WAIT));
        self.round(family).map(|round| Round { lasts, ..round })
    }

    /// Draws the loss of a disk or a host. It does most harm when another replica has been `away`.
    fn loss(&mut self, away: &[NodeId]) -> Option<Entry> {
        let on_hosts = |loss| {
            let hosts = self.focus.targets(self.seed.cluster, loss).into_iter();
            hosts.filter(|host| !away.contains(host)).map(move |host| (loss, host))
        };
        let losses = Vec::from_iter([&Fault::LostDisk, &Fault::LostHost].into_iter().flat_map(on_hosts));
        if self.focus.is_together || losses.is_empty() {
            return None;
        }

        let (loss, host) = *self.stream.pick(&losses);
        let when = When::Point { name: LAST_ROUND_ENDS, after_ns: 0, delay_us: 0 };
        let target = Target::Nodes(vec![host]);
        Some(PlannedCustomFault::new(name_of(loss), when, target, self.seed.pace.recovery).into())
    }
}

/// The times of the faults.
impl Draft<'_> {
    /// Spreads the rounds evenly. The clock of the plan stands still during each.
    fn schedule(&mut self, rounds: Vec<Round>, drawn: &Timeline) -> Plan {
        let Seed { cluster, pace, .. } = self.seed;
        let count = rounds.len() as u32;

        // The rounds begin when the cluster is ready. If the plan expected that later, shrinking would try many times in between.
        let end_of_faults = Duration::from_millis(drawn.config.faults.heal_at_ms);
        let delay_by_first_start = end_of_faults.saturating_sub(pace.ready + pace.duration);
        let ready = self.seed.measured_ready + delay_by_first_start;

        // The plan has no outage to wait for, so half the usual time suffices. Commands are spread over all of it.
        let has_commands = drawn.plan.faults.iter().any(|fault| !fault.action.is_built_in());
        let keeps_duration = has_commands || cluster.test.duration.is_some();
        let lasts = if keeps_duration { pace.duration } else { pace.duration / 2 };

        let mut plan = Plan::after(drawn);
        let longest_time = |round: &Round| round.lasts + pace.recovery * 2 + cluster.test.recovery_timeout;
        let end = ready + lasts + rounds.iter().map(longest_time).sum::<Duration>();
        plan.heal_at_ns = end.min(LATEST_END).as_nanos() as u64;

        use_usual_timers(&mut plan.config.network);
        self.limit_operations(count, &mut plan.config);
        plan.config.parameters.has_early_faults = self.focus.is_together;
        plan.config.parameters.rounds = Some(parameters::Rounds {
            from_ms: ready.as_millis() as u32,
            lasts_ms: lasts.as_millis() as u32,
            ids: [IDS_AFTER + 1, IDS_AFTER + count],
            calls: cluster.test.faults.longest_outage.is_none().then(|| pace.costs.budget() as u32),
        });

        for (number, round) in (1..).zip(rounds) {
            let after_ns = (ready + lasts * number / (count + 1)).as_nanos() as u64;
            // Programs are most fragile when they have just become ready.
            let is_early_kill = number == 1 && self.focus.is_together && *round.fault == Kind(Kill);
            let when = if is_early_kill { When::At { at_ns: 0 } } else { self.aim(round.fault, after_ns) };
            plan.faults.push(self.planned(IDS_AFTER + number, when, round));
        }
        plan
    }

    /// Lowers the number of a workload's operations until they cost a quarter of the budget of a long outage.
    fn limit_operations(&self, rounds: u32, config: &mut SimulationConfig) {
        let test = &self.seed.cluster.test;
        if self.seed.needs.calls != Calls::OfClients || test.has_fixed_operations {
            return;
        }

        let costs = &self.seed.pace.costs;
        let clients = u64::from(test.clients);
        let affordable = costs.budget() / 4 / (costs.operation * clients).max(1);
        let least = (LEAST_OPERATIONS_PER_ROUND * u64::from(rounds)).max(LEAST_OPERATIONS).div_ceil(clients);
        config.operations = config.operations.min(affordable.max(least));
    }

    /// Draws the moment of a call, after `after_ns`, at which `fault` strikes.
    fn aim(&mut self, fault: &Fault, after_ns: u64) -> When {
        if !self.seed.has_calls() {
            return When::At { at_ns: after_ns };
        }

        let needs = self.seed.needs;
        let time_of_call = match needs.calls {
            Calls::OfClients => self.latency * *self.stream.pick(weights::LATENCIES_OF_OPERATION),
            _ => needs.time_of_call.unwrap_or(REQUEST_TIME),
        };
        let after_write = When::Point { name: ACKNOWLEDGED, after_ns, delay_us: 0 };

        match (fault, needs.has_writes.then(|| self.stream.below(4))) {
            (Kind(PowerOff), Some(quarter))
                if 4 - quarter <= weights::QUARTERS_OF_POWER_LOSSES_AFTER_WRITE =>
            {
                after_write
            }
            (Kind(Kill), Some(quarter)) if quarter < weights::QUARTERS_OF_KILLS_AFTER_WRITE => after_write,
            (Kind(ResetConnections), Some(quarter)) if quarter < weights::QUARTERS_OF_RESETS_DURING_SYNC => {
                When::Window { name: FSYNC_IN_FLIGHT, node: None, after_ns, fraction_per_mille: 500 }
            }
            _ => {
                let delay_us = self.stream.range(0, time_of_call.as_micros() as u64);
                When::Point { name: CALLED, after_ns, delay_us }
            }
        }
    }

    fn planned(&mut self, id: u32, when: When, Round { fault, hosts, lasts }: Round) -> Entry {
        let mut custom = match fault {
            Kind(kind) => return Strike { kind: *kind, hosts, when, lasts }.planned(self.seed.cluster, id),
            Fault::KillProcess => PlannedCustomFault::new(name_of(fault), when, Target::Nodes(hosts), lasts)
                .with("process", self.stream.below(PROCESS_NUMBERS)),
            // A client is paused in the call that the fault has waited for.
            _ => PlannedCustomFault::new(name_of(fault), when, Target::Hit, lasts),
        };
        custom.id = id;
        custom.into()
    }
}

fn name_of(fault: &Fault) -> FaultName {
    fault.name().to_owned().into()
}
