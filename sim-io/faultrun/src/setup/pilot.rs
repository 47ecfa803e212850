//! Fits the faults to the system. A pilot run measures when the cluster is ready and how long it takes to recover.
//!
//! ```text
//!   ready ──► survey ──► all hosts are killed ──► a write ──► one host is frozen ──► a write ──► .. the next host ──► idle ──► upgrade
//! ```
//!
//! A load can need a second run for the steps after the survey: see [`starts_again`]. A large application is not killed: see [`Restart`].
//!
//! Invariant: the pace is a function of the file and the programs, and a timeline holds all that follows from it.

use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use faultrun_http::context::study::{Lessons, Study};
use serde::Deserialize;
use serde_json::Value;
use sim_cli::internal::out::print_error;
use sim_io::time::{Instant, sleep, timeout};
use sim_io::{NodeId, Scenario};
use sim_process::time_shares::cpu_seconds;
use sim_runtime::Handle;
use sim_runtime::task::task;
use sim_world::fs::inodes::SharedBytes;
use sim_world::moments::{ChangeCounts, FileChange, MomentKind, count_changes};

use super::restart::Restart;
use super::saved::{Outcome, Runs};
use super::simulation;
use super::survey::{self, Outline};
use crate::judge::deadlines;
use crate::load::{Context, Mode, Stage};
use crate::model::cluster::{Cluster, Load, Test, Version};
use crate::model::pace::{LONGEST_CLIENT, Pace, SHORTEST_RECOVERY, duration};
use crate::model::prepared::{FailedStart, Prepared, Suite};
use crate::model::template::pilot_seeds;
use crate::services::deploy;
use crate::services::exits::KEEPS_FAILING;
use crate::services::state::{effort, effort_of_run, since};

/// The pilot waits this long for a failover, which the system may not have.
const LONGEST_FAILOVER: Duration = Duration::from_secs(10);
/// The pilot freezes the first hosts only.
const FROZEN_HOSTS: usize = 3;
/// The pilot counts the calls of the busy and of the idle cluster for these times.
const BUSY_TIME: Duration = Duration::from_millis(300);
const IDLE_TIME: Duration = Duration::from_secs(5);
/// The pace keeps so many changes of files.
const MOST_CHANGES: usize = 64;

pub(super) struct Pilot {
    pub(super) pace: Pace,
    /// The error is a failure before any fault.
    pub(super) outline: Result<Outline, FailedStart>,
    pub(super) lessons: Lessons,
    pub(super) suite: Option<Suite>,
}

impl Pilot {
    /// The error says why the cluster does not start.
    pub(super) fn run(cluster: &Arc<Prepared>, runs: &mut Runs) -> Result<Self, FailedStart> {
        let mut first = Self::of_seed(cluster, 1, None, runs)?;
        // If a crash has ended the survey, it can end this run too, and the seeds report it.
        if starts_again(&cluster.test, &first.pace)
            && let Ok(second) = Self::of_seed(cluster, 1, Some(first.pace.clone()), runs)
        {
            first = Self { outline: first.outline, ..second };
        }
        let pace = &mut first.pace;
        for seed in pilot_seeds(cluster.test.load.templates()).into_iter().skip(1) {
            let other = Self::of_seed(cluster, seed, Some(pace.clone()), runs)?.pace;
            pace.ready = pace.ready.max(other.ready);
            pace.recovery = pace.recovery.max(other.recovery);
            pace.duration = pace.duration.max(other.duration);
        }
        pace.ready += first.suite.map_or(first.lessons.plan.warm_up, |suite| suite.time);
        if let Some(calls) = first.lessons.request_calls.checked_div(first.lessons.requests.into()) {
            pace.costs.operation = calls;
        }
        Ok(first)
    }

    fn of_seed(
        cluster: &Arc<Prepared>,
        seed: u64,
        surveyed: Option<Pace>,
        runs: &mut Runs,
    ) -> Result<Self, FailedStart> {
        let once = |study: &Study| Self::once(cluster, seed, surveyed.clone(), study.clone(), runs);
        let (pilot, lessons) = Study::until_harmless(&cluster.plan, once);
        Ok(Self { lessons, ..pilot? })
    }

    fn once(
        cluster: &Arc<Prepared>,
        seed: u64,
        surveyed: Option<Pace>,
        study: Study,
        runs: &mut Runs,
    ) -> Result<Self, FailedStart> {
        let work_from_ms = surveyed.as_ref().map_or(0, |pace| pace.settled.as_millis() as u64);
        let measured = Measured::default();
        let (pilot_cluster, result) = (cluster.clone(), measured.clone());
        let pilot = simulation::nodes(cluster, Mode::Pilot).faults_after(move |run| {
            let context = Context::new(&pilot_cluster, Mode::Pilot, &run).with_study(study.clone());
            pilot(context, surveyed.clone(), result.clone())
        });
        let mut timeline = pilot.timeline(seed);
        timeline.config.work_from_ms = work_from_ms;
        let (before_s, report) = (cpu_seconds(), pilot.replay(&timeline));
        runs.note(&report);
        if let Some(failure) = report.findings.failures.iter().find(|failure| failure.is_from_machine()) {
            print_error(&format!(
                "warning: {} in the calibration run, so seeds may have other faults than usual",
                failure.property
            ));
        }
        let keeps_failing = report.findings.failures.iter().any(|failure| failure.property == KEEPS_FAILING);
        let mut pace = measured.get().filter(|_| !keeps_failing).ok_or_else(|| survey::failure(&report))?;
        pace.costs.cpu_s = cpu_seconds() - before_s;
        let is_clean = |outline: &&Outline| {
            report
                .findings
                .failures
                .iter()
                .all(|it| !it.category.is_failure() || it.time_ns >= outline.time_ns)
        };
        let outline =
            measured.outline.get().filter(is_clean).cloned().ok_or_else(|| survey::failure(&report));
        Ok(Self { pace, outline, lessons: Lessons::default(), suite: measured.suite.get().copied() })
    }
}

impl Outcome for Pace {
    fn save(&self, _: &mut Vec<SharedBytes>) -> Option<Value> {
        serde_json::to_value(self).ok()
    }

    fn load(data: &Value, _: &[SharedBytes], _: &Cluster) -> Option<Self> {
        Self::deserialize(data).ok()
    }
}

/// The results so far. A bug can end the pilot run at any step.
#[derive(Clone, Default)]
struct Measured {
    /// `None` until the cluster is ready.
    pace: Arc<Mutex<Option<Pace>>>,
    outline: Arc<OnceLock<Outline>>,
    suite: Arc<OnceLock<Suite>>,
}

impl Measured {
    fn get(&self) -> Option<Pace> {
        self.pace.lock().expect("no holder panics").clone()
    }

    fn change(&self, test: &Test, change: impl FnOnce(&mut Pace)) {
        change(self.pace.lock().expect("no holder panics").get_or_insert_with(|| Pace::unmeasured(test)));
    }
}

/// A load that has begun before the services had settled has not taken its usual time.
fn starts_again(test: &Test, surveyed: &Pace) -> bool {
    matches!(test.load, Load::Templates(_) | Load::Program(_)) && !surveyed.settled.is_zero()
}

async fn pilot(context: Context, surveyed: Option<Pace>, measured: Measured) {
    let (world, test) = (Handle::current(), &context.cluster.test);
    deadlines::start(&context).await;
    let ready = since(0);
    measured.change(test, |pace| (pace.ready, pace.costs.boot) = (ready, effort_of_run()));
    let restart = Restart::of_second_start(&context);
    let changes = count_changes(&world);
    let load = task("time of the load").spawn(time_of_load(context.clone()));
    if let Some(Pace { settled, lasting, .. }) = surveyed {
        measured.change(test, |pace| (pace.settled, pace.lasting) = (settled, lasting));
    } else {
        let report = |settled, lasting| {
            measured.change(test, |pace| {
                (pace.ready, pace.settled, pace.lasting) = (ready + settled, settled, lasting)
            })
        };
        survey::run(&context.services, report).await;
        let outline = Outline::of(&context.services);
        context.let_load_learn().await;
        _ = measured.outline.set(outline);
        if let Some(suite) = context.state.read(|state| state.suite) {
            _ = measured.suite.set(suite);
        }
        let is_saved = context.cluster.installation.is_some() && test.load.learns();
        let has_failed = context.study().change(|it| it.error.is_some() || it.doubt.is_some() && is_saved);
        if has_failed || measured.get().is_some_and(|pace| starts_again(test, &pace)) {
            return world.end_run();
        }
    }
    match restart {
        Some(restart) => measured.change(test, |pace| restart.add_to(pace, test)),
        None => measure_recovery(&context, load.await.ok().flatten(), &measured).await,
    }
    measure_costs(&context, &measured).await;
    measured.change(test, |pace| pace.changes = repeated_changes(&context.cluster, &changes.borrow()));
    if context.cluster.has_deploys() {
        measure_upgrade(&context, &measured).await;
    }
    world.end_run();
}

/// A change that occurs once belongs to the restart, or its file has a random name. No fault could wait for it.
fn repeated_changes(cluster: &Cluster, counts: &ChangeCounts) -> Vec<FileChange> {
    let repeated = counts.iter().filter(|(change, count)| **count > 1 && cluster.host(change.node).is_some());
    // Writes to logs are the most numerous, and the least telling.
    let (writes, others): (Vec<_>, Vec<_>) =
        repeated.map(|(change, _)| change.clone()).partition(|change| change.kind == MomentKind::Write);
    others.into_iter().chain(writes).take(MOST_CHANGES).collect()
}

/// `None` for a load that has no end of its own.
async fn time_of_load(context: Context) -> Option<Duration> {
    let (Load::Templates(_) | Load::Program(_), began) = (&context.cluster.test.load, Instant::now()) else {
        return None;
    };
    _ = timeout(LONGEST_CLIENT, context.until_all_reach(Stage::Finished)).await;
    Some(began.elapsed())
}

async fn measure_recovery(context: &Context, time_of_load: Option<Duration>, measured: &Measured) {
    let (world, test) = (Handle::current(), &context.cluster.test);
    let has_workload = test.load.workload().is_some();
    let ready = measured.get().map_or(Duration::ZERO, |pace| pace.ready);
    context.state.change(|state| state.is_measuring = true);
    let report = |recovery: Duration, has_stalled| {
        measured.change(test, |pace| {
            pace.recovery = Duration::from_millis(recovery.as_millis().next_multiple_of(100) as u64);
            let duration = test.duration.or(time_of_load).unwrap_or(duration(test, pace.recovery));
            (pace.duration, pace.has_stalled) = (duration.max(Duration::from_millis(10)), has_stalled);
        });
    };
    let hosts = context.cluster.hosts.iter().filter(|host| test.faults.may_restart(host.service));
    let running: Vec<NodeId> = hosts.map(|host| host.node).filter(|node| world.is_up(*node)).collect();
    running.iter().for_each(|node| world.kill(*node, 0));
    running.iter().for_each(|node| world.boot(*node));
    // A restart that succeeds takes about as long as the start. One that fails can end the pilot run.
    let estimate = if has_workload { ready.min(LONGEST_FAILOVER) } else { Duration::ZERO };
    report(SHORTEST_RECOVERY.max(estimate), has_workload);
    let limit = if has_workload { test.recovery_timeout + ready } else { test.health_timeout };
    let restart = time_to_serve(context, limit, true).await;
    let restarts = running.iter().map(|node| (*node, effort(*node))).collect();
    measured.change(test, |pace| (pace.has_recovered, pace.costs.restarts) = (restart.is_some(), restarts));
    let (mut recovery, has_stalled) =
        (SHORTEST_RECOVERY.max(restart.unwrap_or(estimate)), has_workload && restart.is_none());
    report(recovery, has_stalled);
    for node in replaceable(&context.cluster, running).iter().take(FROZEN_HOSTS).filter(|_| has_workload) {
        world.freeze(*node);
        recovery = recovery.max(time_to_serve(context, LONGEST_FAILOVER, false).await.unwrap_or_default());
        report(recovery, has_stalled);
        world.resume(*node);
        sleep(recovery / 2).await;
    }
}

/// The hosts for which another may take over: replicas, or else any, if there can be a third one to decide that.
fn replaceable(cluster: &Cluster, mut hosts: Vec<NodeId>) -> Vec<NodeId> {
    let family = |node: &NodeId| cluster.host(*node).map(|host| cluster.service_of(host).family());
    let has_peer =
        |node: &NodeId| cluster.hosts.iter().any(|it| it.node != *node && family(&it.node) == family(node));
    if hosts.iter().any(has_peer) || hosts.len() < 3 && cluster.test.servers.len() < 2 {
        hosts.retain(has_peer);
    }
    hosts
}

/// Counts the calls of the cluster with its workload, and then without.
async fn measure_costs(context: &Context, measured: &Measured) {
    let sent = || context.state.read(|state| state.clients.values().map(|it| it.further_writes).sum::<u64>());
    let (before, sent_before) = (effort_of_run(), sent());
    sleep(BUSY_TIME).await;
    let (busy, operations) = (effort_of_run() - before, sent() - sent_before);
    context.state.change(|state| state.is_measuring = false);
    // The last operations are still under way.
    sleep(BUSY_TIME).await;
    let before = effort_of_run();
    sleep(IDLE_TIME).await;
    measured.change(&context.cluster.test, |Pace { costs, .. }| {
        costs.total = effort_of_run();
        costs.idle_minute = Some((costs.total - before) * 60 / IDLE_TIME.as_secs());
        costs.operation =
            busy.saturating_sub(costs.of_waiting(BUSY_TIME)).checked_div(operations).unwrap_or(0);
    });
}

/// Makes the faults of a seed last for three times as long as the upgrade. Seed 1 shows why, if that fails.
async fn measure_upgrade(context: &Context, measured: &Measured) {
    let (test, began, mut syncs) = (&context.cluster.test, Instant::now(), 0);
    let upgrade = deploy::run(&context.services, Version::New, 0, || syncs += 1);
    if timeout(test.health_timeout, upgrade).await.is_ok() {
        // Seeds with requests double the recovery time.
        let share = began.elapsed() / if test.load.learns() { 4 } else { 2 };
        measured.change(test, |pace| {
            (pace.recovery, pace.syncs_of_upgrade) = (pace.recovery.max(share), syncs);
            if !matches!(test.load, Load::Templates(_) | Load::Program(_)) {
                pace.duration = duration(test, pace.recovery);
            }
        });
    }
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
