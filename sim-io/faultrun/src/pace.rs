//! Fits the faults to the system. A pilot run measures when the cluster is ready and how long it takes to recover.
//!
//! ```text
//!   ready ──► all hosts are killed ──► a write ──► one host is frozen ──► a write ──► .. the next host ──► idle
//! ```
//!
//! Invariant: the pace is a function of the file and the programs, and a timeline holds all that follows from it.

use std::cell::Cell;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value, json};
use sim_cli::out::print_error;
use sim_images::{Cache, Tree};
use sim_io::simulation::Draws;
use sim_io::time::{Instant, sleep, timeout};
use sim_io::{FaultKind, NodeId, Scenario};
use sim_process::Activity;
use sim_runtime::Handle;
use sim_runtime::verdict::KILLED_FROM_OUTSIDE;

use crate::cluster::{Cluster, Host, Test};
use crate::faults::Fault;
use crate::run::{Context, Mode, Stage, clientless, deadlines};
use crate::saved::{Outcome, Runs};
use crate::simulation::{self, SimulationConfig};
use crate::template::{have_only_singletons, pilot_seeds};

/// Faults last for so many recovery times, with about as many outages.
const RECOVERIES_PER_RUN: u32 = 6;
/// Quicker systems still have timeouts of this order.
const SHORTEST_RECOVERY: Duration = Duration::from_millis(400);
/// The pilot waits this long for a failover, which the system may not have.
const LONGEST_FAILOVER: Duration = Duration::from_secs(10);
/// Without a client, a seed takes the recovery time to be at least one of these, in seconds.
const TIME_SCALES: [u64; 4] = [1, 1, 3, 10];
/// The pilot freezes the first hosts only.
const FROZEN_HOSTS: usize = 3;
/// Faults accompany a client without a workload for at most this time.
const LONGEST_CLIENT: Duration = Duration::from_secs(60);
/// After the faults, a client that is known to take longer than that has this time.
const OUTLASTING_CLIENT: Duration = Duration::from_secs(600);
/// Libraries give up after 6 to 300 s.
const LONGEST_OUTAGE: Duration = Duration::from_secs(600);
/// The limit of a cluster whose pilot has ended early.
const UNMEASURED_OUTAGE: Duration = Duration::from_secs(30);
/// The pilot counts the calls of the idle cluster for this time.
const IDLE_TIME: Duration = Duration::from_secs(5);
/// The longest outage may cost the calls of so many pilot runs, or this number if that is more. One seed in four has an outage, which
/// lasts half as long on average.
const OUTAGE_BUDGET: (u64, u64) = (1, 15_000);
/// The start of a program costs about as much as so many calls.
const CALLS_PER_PROGRAM: u64 = 200;

#[derive(Copy, Clone, Debug)]
pub(crate) struct Pace {
    /// Without a client: when the last service opened a port or exited, if that was after all were healthy.
    settled: Duration,
    ready: Duration,
    recovery: Duration,
    /// How long faults go on.
    duration: Duration,
    /// How long the cluster can be idle within [`OUTAGE_BUDGET`].
    affordable: Duration,
    /// No write was acknowledged after the kill of all hosts, so `recovery` is an estimate.
    pub(crate) has_stalled: bool,
}

/// How long faults go on for a workload.
pub(crate) fn duration(test: &Test, recovery: Duration) -> Duration {
    test.duration.unwrap_or(recovery * RECOVERIES_PER_RUN)
}

/// The time between readiness and the first fault, in which a workload stores something to lose.
pub(crate) fn calm(test: &Test, recovery: Duration) -> Duration {
    if test.workload.is_some() { (recovery / 2).min(duration(test, recovery) / 8) } else { Duration::ZERO }
}

/// The time of a client without a workload, after faults that ended at `healed`. They can have delayed it by all that time.
pub(crate) fn client_allowance(test: &Test, healed: Duration) -> Duration {
    if test.workload.is_some() || test.client.is_none() {
        Duration::ZERO
    } else if test.duration.is_none() && healed >= LONGEST_CLIENT {
        healed.max(OUTLASTING_CLIENT)
    } else {
        healed.max(LONGEST_CLIENT)
    }
}

/// The time by which a long outage has extended faults that have `lasted` so long. Retries may have backed off for as long.
pub(crate) fn outage_allowance(test: &Test, recovery: Duration, lasted: Duration) -> Duration {
    let excess = lasted.saturating_sub(duration(test, recovery));
    if test.faults.has(&Fault::LongOutage) && excess > recovery {
        Duration::from_secs(excess.as_secs())
    } else {
        Duration::ZERO
    }
}

pub(crate) fn settle(test: &Test, recovery: Duration) -> Duration {
    test.settle.unwrap_or((recovery * 5).max(Duration::from_secs(10)))
}

impl Pace {
    /// For a cluster that does not start, so that `replay` can show why.
    pub(crate) fn unmeasured(test: &Test) -> Self {
        Self {
            settled: Duration::ZERO,
            ready: Duration::ZERO,
            recovery: SHORTEST_RECOVERY,
            duration: duration(test, SHORTEST_RECOVERY),
            affordable: Duration::ZERO,
            has_stalled: false,
        }
    }

    /// Runs the pilot. The error says why the cluster does not start.
    pub(crate) fn measure(cluster: &Arc<Cluster>, runs: &mut Runs) -> Result<Self, String> {
        let seeds = pilot_seeds(&cluster.test.templates);
        let paces = seeds
            .into_iter()
            .map(|seed| Self::of_seed(cluster, seed, runs))
            .collect::<Result<Vec<_>, _>>()?;
        let longest = |time: fn(&Self) -> Duration| paces.iter().map(time).max().unwrap_or_default();
        Ok(Self {
            settled: longest(|pace| pace.settled),
            ready: longest(|pace| pace.ready),
            recovery: longest(|pace| pace.recovery),
            duration: longest(|pace| pace.duration),
            affordable: longest(|pace| pace.affordable),
            has_stalled: paces.iter().any(|pace| pace.has_stalled),
        })
    }

    fn of_seed(cluster: &Arc<Cluster>, seed: u64, runs: &mut Runs) -> Result<Self, String> {
        let measured = Arc::new(Mutex::new(None));
        let (pilot_cluster, result) = (cluster.clone(), measured.clone());
        let pilot = simulation::nodes(cluster, Mode::Pilot).faults_after(move |run| {
            let (context, result) = (Context::new(&pilot_cluster, Mode::Pilot, &run), result.clone());
            // A bug may end the pilot at any outage, so it reports after each.
            pilot(context, move |pace| *result.lock().expect("no holder panics") = Some(pace))
        });
        let report = pilot.run_seed(seed);
        runs.note(&report);
        if report.findings.failures.iter().any(|failure| failure.property == KILLED_FROM_OUTSIDE) {
            print_error(&format!(
                "warning: {KILLED_FROM_OUTSIDE} in the pilot run, so seeds may have other faults than usual"
            ));
        }
        let keeps_failing =
            report.findings.failures.iter().any(|failure| failure.property == clientless::KEEPS_FAILING);
        let pace = measured.lock().expect("no holder panics").filter(|_| !keeps_failing);
        pace.ok_or_else(|| {
            report.findings.first().map(|failure| failure.evidence.clone()).unwrap_or_default()
        })
    }

    /// Sets the times of a seed.
    pub(crate) fn apply(mut self, test: &Test, draws: &Draws, config: &mut SimulationConfig) {
        if test.client.is_none() {
            self = self.without_client(test, draws);
            config.work_from_ms = self.settled.as_millis() as u64;
        }
        let millis = |time: Duration| (time.as_millis() as u64).max(1);
        config.timeout_ms = millis(self.recovery);
        // A short run still has several faults.
        let unit_ms = millis(self.recovery.min(self.duration / 3));
        let gap_ms = draws.percent_of(unit_ms, "gap between faults", &[25, 50, 100, 100]).max(4);
        let faults = &mut config.faults;
        let first = self.ready + calm(test, self.recovery);
        faults.first_ms = millis(first) + draws.stream("first fault").below(gap_ms);
        faults.heal_at_ms = millis(self.ready + self.duration);
        (faults.every_min_ms, faults.every_max_ms) = (gap_ms / 4, gap_ms * 7 / 4);
        faults.lasts_min_us = config.timeout_ms * 1_000 / 200;
        faults.lasts_max_us = config.timeout_ms * 1_000 * draws.pick("longest fault", &[1, 2, 4]);
    }

    /// No write shows how long a failover takes, so seeds try several scales. Time in which services only wait is cheap.
    fn without_client(mut self, test: &Test, draws: &Draws) -> Self {
        if test.templates.is_empty() {
            // A health check or a restart that comes too early delays the start of another seed by seconds.
            self.ready = self.ready * 3 / 2;
        }
        if has_time_scales(test) {
            self = self.scaled(test, draws.pick("time scale", &TIME_SCALES));
        }
        self
    }

    fn scaled(mut self, test: &Test, seconds: u64) -> Self {
        self.recovery =
            self.recovery.max(Duration::from_secs(seconds)).max(self.duration / RECOVERIES_PER_RUN);
        self.duration = duration(test, self.recovery);
        self
    }

    /// Zero if seeds have no long outages.
    pub(crate) fn longest_outage(self, test: &Test) -> Duration {
        let longest = test.faults.longest_outage.unwrap_or(self.affordable);
        if test.faults.has(&Fault::LongOutage) { longest } else { Duration::ZERO }
    }

    /// One line for the user.
    pub(crate) fn describe(self, test: &Test) -> String {
        let [ready, recovery] = [self.ready, self.recovery].map(|time| time.as_secs_f64());
        let [shortest, .., longest] = TIME_SCALES.map(|seconds| {
            let pace = if has_time_scales(test) { self.scaled(test, seconds) } else { self };
            format!("{:.2}", pace.duration.as_secs_f64())
        });
        let duration = if shortest == longest { longest } else { format!("{shortest} to {longest}") };
        let outage = match self.longest_outage(test) {
            longest if longest > self.recovery => {
                format!(", every fourth up to {:.0} s more", longest.as_secs_f64())
            }
            _ => String::new(),
        };
        let recovery = if self.has_stalled {
            "no write is acknowledged after a kill of all hosts".to_owned()
        } else {
            format!("recovers within {recovery:.2} s")
        };
        format!("ready after {ready:.2} s, {recovery}; each run has {duration} s of faults{outage}")
    }
}

impl Outcome for Pace {
    fn save(&self, _: &Cache, _: &mut Vec<Tree>) -> Option<Value> {
        let Self { settled, ready, recovery, duration, affordable, has_stalled } = self;
        let times = [settled, ready, recovery, duration, affordable].map(|time| time.as_nanos() as u64);
        Some(json!([times, has_stalled]))
    }

    fn load(data: &Value, _: &[Tree], _: &Cluster) -> Option<Self> {
        let time = |index: usize| data[0][index].as_u64().map(Duration::from_nanos);
        Some(Self {
            settled: time(0)?,
            ready: time(1)?,
            recovery: time(2)?,
            duration: time(3)?,
            affordable: time(4)?,
            has_stalled: data[1].as_bool()?,
        })
    }
}

fn has_time_scales(test: &Test) -> bool {
    test.client.is_none() && test.duration.is_none() && !have_only_singletons(&test.templates)
}

async fn pilot(context: Context, report: impl Fn(Pace)) {
    let (world, test) = (Handle::current(), &context.cluster.test);
    deadlines::start(&context).await;
    let ready = Duration::from_nanos(world.now_ns());
    let mut client_time = None;
    let mut recovery = SHORTEST_RECOVERY;
    let (settled, affordable) = (Cell::new(Duration::ZERO), Cell::new(UNMEASURED_OUTAGE));
    let has_stalled = Cell::new(false);
    let report = |recovery: Duration, client_time: Option<Duration>| {
        let (settled, ready) = (settled.get(), ready + settled.get());
        let recovery = Duration::from_millis(recovery.as_millis().next_multiple_of(100) as u64);
        let duration = test.duration.or(client_time).unwrap_or_else(|| duration(test, recovery));
        let duration = duration.max(Duration::from_millis(10));
        report(Pace {
            settled,
            ready,
            recovery,
            duration,
            affordable: affordable.get(),
            has_stalled: has_stalled.get(),
        });
    };
    report(recovery, client_time);
    if test.client.is_none() && test.templates.is_empty() {
        let report = |time| {
            settled.set(time);
            report(recovery, None);
        };
        clientless::watch_late_starts(&context, report).await;
    } else if test.workload.is_none() {
        let began = Instant::now();
        let _ = timeout(
            LONGEST_CLIENT,
            context.until(|state| context.client_before(Stage::Finished, state).is_none()),
        )
        .await;
        client_time = Some(began.elapsed());
        report(recovery, client_time);
    }
    // A mock need not survive a restart.
    let may_stop = |host: &&Host| {
        [FaultKind::Kill, FaultKind::PowerOff].iter().any(|kind| !test.faults.spares(*kind, host.service))
    };
    let hosts = context.cluster.hosts.iter().filter(may_stop);
    let running: Vec<NodeId> = hosts.map(|host| host.node).filter(|node| world.is_up(*node)).collect();
    let before_kill = work(running.iter().copied());
    running.iter().for_each(|node| world.kill(*node, 0));
    running.iter().for_each(|node| world.boot(*node));
    // A restart that succeeds takes about as long as the start. One that fails can end the pilot run.
    has_stalled.set(test.workload.is_some());
    let estimate = if has_stalled.get() { ready.min(LONGEST_FAILOVER) } else { Duration::ZERO };
    report(recovery.max(estimate), client_time);
    let restart = time_to_serve(&context, test.recovery_timeout, true).await;
    has_stalled.set(has_stalled.get() && restart.is_none());
    recovery = recovery.max(restart.unwrap_or(estimate));
    report(recovery, client_time);
    for node in running.iter().take(FROZEN_HOSTS).filter(|_| running.len() > 1 && test.workload.is_some()) {
        world.freeze(*node);
        recovery = recovery.max(time_to_serve(&context, LONGEST_FAILOVER, false).await.unwrap_or_default());
        report(recovery, client_time);
        world.resume(*node);
        sleep(recovery / 2).await;
    }
    if test.faults.has(&Fault::LongOutage) && test.faults.longest_outage.is_none() {
        affordable.set(affordable_idle_time(&context, before_kill).await);
        report(recovery, client_time);
    }
    world.end_run();
}

/// The cost of what these nodes have done since their boots, in system calls.
fn work(nodes: impl Iterator<Item = NodeId>) -> u64 {
    nodes.map(Activity::of).map(|activity| activity.calls + activity.programs * CALLS_PER_PROGRAM).sum()
}

/// Stops the clients, and measures the hosts. `earlier` is the work of the pilot run before their last boot.
async fn affordable_idle_time(context: &Context, earlier: u64) -> Duration {
    let (world, of_hosts) = (Handle::current(), || work(context.run.processes().into_iter()));
    context.clients().for_each(|client| world.pause(client));
    let before = of_hosts();
    let budget = ((earlier + before + work(context.clients())) * OUTAGE_BUDGET.0).max(OUTAGE_BUDGET.1);
    sleep(IDLE_TIME).await;
    let seconds = IDLE_TIME.as_secs() * budget / of_hosts().saturating_sub(before).max(1);
    Duration::from_secs(seconds).min(LONGEST_OUTAGE)
}

/// The time until a new write is acknowledged. `None` after `limit`.
async fn time_to_serve(context: &Context, limit: Duration, awaits_hosts: bool) -> Option<Duration> {
    let (began, began_ns) = (Instant::now(), Handle::current().now_ns());
    let serves = async {
        if awaits_hosts {
            context.all_hosts_healthy().await;
        }
        context
            .until(|state| context.cluster.test.workload.is_none() || state.last_write_ns > Some(began_ns))
            .await;
    };
    timeout(limit, serves).await.ok().map(|()| began.elapsed())
}
