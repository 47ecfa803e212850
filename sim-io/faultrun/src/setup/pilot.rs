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
use sim_io::time::{Instant, sleep, timeout};
use sim_io::{FaultKind, NodeId, Scenario};
use sim_process::Activity;
use sim_runtime::Handle;

use super::saved::{Outcome, Runs};
use super::simulation;
use crate::judge::{self, deadlines};
use crate::load::{Context, Mode, Stage};
use crate::model::cluster::{Cluster, Host, Load};
use crate::model::faults::Fault;
use crate::model::pace::{LONGEST_CLIENT, Pace, SHORTEST_RECOVERY, duration};
use crate::model::prepared::Prepared;
use crate::model::template::pilot_seeds;

/// The pilot waits this long for a failover, which the system may not have.
const LONGEST_FAILOVER: Duration = Duration::from_secs(10);
/// The pilot freezes the first hosts only.
const FROZEN_HOSTS: usize = 3;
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

impl Pace {
    /// Runs the pilot. The error says why the cluster does not start.
    pub(crate) fn measure(cluster: &Arc<Prepared>, runs: &mut Runs) -> Result<Self, String> {
        let seeds = pilot_seeds(cluster.test.load.templates());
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

    fn of_seed(cluster: &Arc<Prepared>, seed: u64, runs: &mut Runs) -> Result<Self, String> {
        let measured = Arc::new(Mutex::new(None));
        let (pilot_cluster, result) = (cluster.clone(), measured.clone());
        let pilot = simulation::nodes(cluster, Mode::Pilot).faults_after(move |run| {
            let (context, result) = (Context::new(&pilot_cluster, Mode::Pilot, &run), result.clone());
            // A bug may end the pilot at any outage, so it reports after each.
            pilot(context, move |pace| *result.lock().expect("no holder panics") = Some(pace))
        });
        let report = pilot.run_seed(seed);
        runs.note(&report);
        if let Some(failure) = report.findings.failures.iter().find(|failure| failure.is_from_machine()) {
            print_error(&format!(
                "warning: {} in the pilot run, so seeds may have other faults than usual",
                failure.property
            ));
        }
        let keeps_failing =
            report.findings.failures.iter().any(|failure| failure.property == judge::KEEPS_FAILING);
        let pace = measured.lock().expect("no holder panics").filter(|_| !keeps_failing);
        pace.ok_or_else(|| {
            report.findings.first().map(|failure| failure.evidence.clone()).unwrap_or_default()
        })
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
    if let Load::None = test.load {
        let report = |time| {
            settled.set(time);
            report(recovery, None);
        };
        judge::watch_late_starts(&context.services, report).await;
    } else if test.load.workload().is_none() {
        let began = Instant::now();
        let _ = timeout(LONGEST_CLIENT, context.until_all_reach(Stage::Finished)).await;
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
    has_stalled.set(test.load.workload().is_some());
    let estimate = if has_stalled.get() { ready.min(LONGEST_FAILOVER) } else { Duration::ZERO };
    report(recovery.max(estimate), client_time);
    let restart = time_to_serve(&context, test.recovery_timeout, true).await;
    has_stalled.set(has_stalled.get() && restart.is_none());
    recovery = recovery.max(restart.unwrap_or(estimate));
    report(recovery, client_time);
    for node in
        running.iter().take(FROZEN_HOSTS).filter(|_| running.len() > 1 && test.load.workload().is_some())
    {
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
            context.services.all_hosts_healthy().await;
        }
        context
            .state
            .until(|state| {
                context.cluster.test.load.workload().is_none() || state.last_write_ns > Some(began_ns)
            })
            .await;
    };
    timeout(limit, serves).await.ok().map(|()| began.elapsed())
}
