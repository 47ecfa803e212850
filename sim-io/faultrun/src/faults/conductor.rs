//! Carries out the rounds of a focused seed: a fault, its end, and a check that the cluster works again.
//!
//! Invariant: it gives no verdict. A check that does not pass only ends the faults, so that no later one cures the cluster.

use std::future::pending;
use std::time::Duration;

use sim_io::probe::{Moment, point};
use sim_io::select;
use sim_io::simulation::IDLE;
use sim_io::time::{sleep, timeout};
use sim_runtime::Handle;
use sim_runtime::counter::Counter;
use sim_world::nemesis::{Pacing, Round};

use super::holds::ID_WITH_PAIRS;
use crate::load::Context;
use crate::load::round::Step;
use crate::model::cluster::Host;
use crate::model::pace::USUAL_FAULT;
use crate::model::parameters::Rounds;
use crate::services::ports;
use crate::services::state::{State, effort_of_run, since};

/// A wait may take this long, even beyond its budget. Many timeouts are shorter.
pub(super) const SHORTEST_WAIT: Duration = Duration::from_secs(12);
/// A fault ends early after this many budgets of system calls (about two boots), since a service is probably restarting in a loop.
const CRASH_LOOP: u64 = 8;
const PORT_POLL: Duration = Duration::from_millis(10);
const MS: u64 = 1_000_000;

pub(super) const LAST_ROUND_ENDS: Moment = Moment::new("end of the last round");

const NO_RECOVERY: Counter<'_> =
    Counter::Note("a seed left out its later rounds, because the cluster was slow to work again");

pub(super) fn pacing(context: Context) -> Pacing {
    let (parameters, mut pacing) = (context.run.parameters(), Pacing::default());
    // The interruption of a deploy waits from the beginning.
    let has_deadlines = parameters.has_deadlines && !context.cluster.has_deploys();
    pacing.aims_within = has_deadlines.then(|| context.services.recovery() / 2);
    if parameters.pairs.is_some() {
        pacing.ids_of_rounds = ID_WITH_PAIRS..ID_WITH_PAIRS + 1;
        pacing.rounds = Some(Box::new(move |holds| Box::pin(during_pairs(context, holds))));
    } else if let Some(plan) = parameters.rounds {
        // The plan goes on meanwhile, and later rounds need its operations.
        let gaps = if context.clients().count() > 1 || context.cluster.suite.is_some() { 1 } else { 2 };
        pacing.aims_within = context.times_of_rounds().map(|(_, gap_ns)| Duration::from_nanos(gap_ns * gaps));
        pacing.ids_of_rounds = plan.ids[0]..plan.ids[1].saturating_add(1);
        pacing.rounds = Some(Box::new(move |rounds| Box::pin(Conductor { context, plan }.run(rounds))));
    }
    pacing
}

/// The time of the faults lasts until the client has sent its pairs of requests, and so do the `holds`.
async fn during_pairs(context: Context, holds: Vec<Round>) {
    let mut ends = Vec::new();
    for Round { begin, end, .. } in holds {
        ends.extend(begin.await.then_some(end));
    }
    context.state.until(|state| state.have_pairs_ended).await;
    ends.into_iter().for_each(|end| end());
}

struct Conductor {
    context: Context,
    plan: Rounds,
}

impl Conductor {
    async fn run(self, rounds: Vec<Round>) {
        self.follow(rounds).await;
        // Another fault, such as the strike of a sweep, can go on.
        self.context
            .services
            .state
            .change_quietly(|state| state.outage_from_ns = Some(Handle::current().now_ns()));
    }

    async fn follow(&self, rounds: Vec<Round>) {
        let (world, state, count) = (Handle::current(), &self.context.state, rounds.len());
        let services = &self.context.services.state;
        for (number, Round { from_ns, lasts, begin, end }) in (1..).zip(rounds) {
            self.until(from_ns.saturating_sub(u64::from(self.plan.from_ms) * MS)).await;
            if !begin.await {
                continue;
            }
            if lasts > self.context.services.recovery() * USUAL_FAULT {
                // Results count long outages by this name.
                world.count(Counter::CustomFault(IDLE.as_str()).interned(), 1);
            }
            let began_ns = world.now_ns();
            state.change(|state| state.round.step = Some(Step::Fault(began_ns)));
            services.change_quietly(|state| state.outage_from_ns = Some(began_ns));
            _ = timeout(lasts, self.too_costly(Some(CRASH_LOOP))).await;
            if number == count {
                point(LAST_ROUND_ENDS);
            }
            end();
            services.change_quietly(State::end_outage);
            let works = self.check(since(began_ns)).await;
            state.change(|state| {
                state.round.step = None;
                state.round.stopped_ns += world.now_ns() - began_ns;
            });
            if !works {
                if number < count {
                    world.count(NO_RECOVERY.interned(), 1);
                }
                return;
            }
        }
        self.until(u64::from(self.plan.lasts_ms) * MS).await;
    }

    /// Until so much of the plan has passed.
    async fn until(&self, passed_ns: u64) {
        let Context { services, state, .. } = &self.context;
        let from_ns = services.ready_ns().unwrap_or_default() + state.read(|state| state.round.stopped_ns);
        sleep(Duration::from_nanos(from_ns.saturating_add(passed_ns)).saturating_sub(since(0))).await;
    }

    /// A program that crashes or retries in a loop makes waiting dear. At so many `budgets`, even a short wait is given up.
    async fn too_costly(&self, budgets: Option<u64>) {
        let (Some(calls), began_ns) = (self.plan.calls, Handle::current().now_ns()) else {
            return pending().await;
        };
        let (before, shortest) =
            (effort_of_run(), SHORTEST_WAIT.max(self.context.services.recovery() * (USUAL_FAULT + 1)));
        let allowed = || if since(began_ns) < shortest { budgets } else { Some(1) };
        while allowed().is_none_or(|budgets| effort_of_run() - before < budgets * u64::from(calls)) {
            sleep(since(began_ns).max(self.context.services.recovery()) / 16 + PORT_POLL).await;
        }
    }

    /// Whether the cluster works again soon after a fault that has `lasted` so long.
    async fn check(&self, lasted: Duration) -> bool {
        let (Context { cluster, services, state, .. }, ended_ns) =
            (&self.context, Handle::current().now_ns());
        let is_checked = state.read(|state| state.round.is_checked);
        let works = async {
            state.change(|state| {
                state.round.step = Some(if is_checked { Step::Check(ended_ns) } else { Step::Served })
            });
            state.until(|state| state.round.step == Some(Step::Served)).await;
            while !cluster.hosts.iter().all(|host| self.is_back(host)) {
                sleep(PORT_POLL.max(since(ended_ns) / 8)).await;
            }
            if !is_checked {
                sleep(services.recovery()).await;
            }
        };
        let limit = services.recovery() + cluster.test.recovery_timeout.min(3 * SHORTEST_WAIT + lasted);
        select! {
            result = timeout(limit, works) => result.is_ok(),
            () = self.too_costly(None) => false,
        }
    }

    fn is_back(&self, host: &Host) -> bool {
        let services = &self.context.services;
        let (is_gone, has_ports) =
            services.read_host(host.node, |it| (it.is_gone(), !it.usual_ports.is_empty()));
        let has_started = |since_ns| has_ports || since(since_ns) >= services.recovery();
        let runs = services.state.read(|state| state.running_since(host.node)).is_some_and(has_started);
        is_gone
            || !services.run.parameters().lasting.hosts.contains(&host.node)
            || runs && ports::closed(services, host).is_none()
    }
}
