//! Makes the first start of the whole cluster once, so that most runs can begin with the disks that it leaves.
//!
//! ```text
//!   start, some hours earlier ──► set-up ──► a quiet minute ──► the HTTP client explores ──► stop signals ──► disks
//! ```
//!
//! For the cluster, that is a history that can really happen: `up`, `stop`, and later `up` again.
//!
//! Not here: the second start, which shows whether the disks work (`pilot`), and the runs that make a first start themselves
//! (`services::first_start`).

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use faultrun_http::context::study::{Lessons, Study};
use sim_io::fs::Side;
use sim_io::time::timeout;
use sim_io::{NodeId, Scenario, select};
use sim_runtime::Handle;

use super::saved::{Runs, seed_of};
use super::simulation;
use super::survey::{self, Outline};
use crate::judge::deadlines;
use crate::load::{Context, Mode};
use crate::model::cluster::Host;
use crate::model::prepared::{Disks, FailedStart, FirstStartTimes, Installation, Prepared};
use crate::services::state::since;
use crate::services::{Services, deploy, ports};

/// The clocks of runs must not be behind the times in the saved files. Tokens and leases seldom last for this time, so none expires
/// in the middle of a run.
const EARLIER: Duration = Duration::from_secs(5 * 3_600);
const POLL: Duration = Duration::from_millis(10);

pub(super) struct FirstStart {
    pub(super) installation: Installation,
    pub(super) outline: Outline,
    pub(super) lessons: Lessons,
}

/// Unless the disks `are_wanted`, it has the date and the seed of the pilot run.
pub(super) fn run(
    cluster: &Arc<Prepared>,
    are_wanted: bool,
    runs: &mut Runs,
) -> Result<FirstStart, FailedStart> {
    let (result, mut lessons) =
        Study::until_harmless(&cluster.plan, |study| once(cluster, are_wanted, study, runs));
    let (mut installation, outline) = result?;
    lessons.plan.setup_from = installation.times.settled;
    installation.times.ready += lessons.setup_time;
    Ok(FirstStart { installation, outline, lessons })
}

fn once(
    cluster: &Arc<Prepared>,
    are_wanted: bool,
    study: &Study,
    runs: &mut Runs,
) -> Result<(Installation, Outline), FailedStart> {
    let result = Arc::new(OnceLock::new());
    let of_run = (cluster.clone(), study.clone(), result.clone());
    let mut simulation = simulation::nodes(cluster, Mode::Installation).faults_after(move |run| {
        let (cluster, study, result) = of_run.clone();
        let context = Context::new(&cluster, Mode::Installation, &run).with_study(study);
        async move {
            _ = result.set(install(&context).await);
            if are_wanted {
                stop(&context.services).await;
            }
            Handle::current().end_run();
        }
    });
    if are_wanted {
        let (year, month, day) = cluster.test.date.unwrap_or((2020, 1, 1));
        let midnight = humantime::parse_rfc3339(&format!("{year}-{month:02}-{day:02}T00:00:00Z"));
        simulation = simulation
            .start_time((midnight.expect("the date is valid") - EARLIER).max(SystemTime::UNIX_EPOCH));
    }
    let seed = if are_wanted { seed_of("first start", "") } else { 1 };
    let snapshot = simulation.snapshot(&simulation.timeline(seed), None, Side::Visible);
    let report = snapshot.report.expect("a snapshot has a report");
    runs.note(&report);
    let (times, outline) = result.get().cloned().ok_or_else(|| survey::failure(&report))?;
    let first_client = NodeId(cluster.hosts.len() as u16 + 1);
    let has_setup = cluster.test.setup.is_some() && cluster.test.saves_setup();
    let mut disks = Disks::default();
    for (node, disk) in snapshot.disks.into_iter().filter(|_| are_wanted) {
        if times.starts.contains_key(&node) || node == first_client && has_setup {
            disks.add(node, disk);
        }
    }
    Ok((Installation { disks, times }, outline))
}

async fn install(context: &Context) -> (FirstStartTimes, Outline) {
    let (services, settled, mut starts) = (&context.services, std::cell::Cell::default(), BTreeMap::new());
    let start = async {
        deadlines::start(context).await;
        let ready = since(0);
        survey::run(services, |time, _| settled.set(time)).await;
        ready
    };
    let ready = select! {
        ready = start => ready,
        never = time_starts(services, &mut starts) => match never {},
    };
    let outline = Outline::of(services);
    context.let_load_learn().await;
    (FirstStartTimes { settled: settled.get(), ready: ready + settled.get(), starts }, outline)
}

/// Notes for each host when its program has begun, and when it has first been healthy, has last opened a port, or has completed.
async fn time_starts(services: &Services, starts: &mut BTreeMap<NodeId, Range<Duration>>) -> ! {
    let mut seen = BTreeMap::new();
    loop {
        for &Host { node, .. } in &services.cluster.hosts {
            let (has_started, progress) = services.read_host(node, |host| {
                let ports = ports::open(node).len();
                (host.has_started(), (ports, host.was_healthy || ports > 0, host.is_gone()))
            });
            if has_started && Some(&progress) > seen.get(&node) {
                seen.insert(node, progress);
                starts.entry(node).or_insert(since(0)..Duration::ZERO).end = since(0);
            }
        }
        _ = timeout(POLL.max(since(0) / 64), services.state.changed()).await;
    }
}

/// Stops each service before those that it depends on, as Compose does.
async fn stop(services: &Services) {
    let cluster = &services.cluster;
    services.state.change(|state| state.is_stopping = true);
    let height = |host: &Host| cluster.dependencies_of(host.service).len();
    let mut hosts = Vec::from_iter(services.running_hosts());
    hosts.sort_by_key(|host| height(host));
    for level in hosts.chunk_by(|one, other| height(one) == height(other)).rev() {
        deploy::stop(services, level, 0).await;
    }
}
