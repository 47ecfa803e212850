//! Makes the expensive first start of a host once, such as `initdb`, so that most runs can begin with the disk that it leaves.
//!
//! ```text
//!   the host alone, a day earlier ──► open port, healthy, no new program for a while ──► stop signal ──► disk
//!                                       a second start from that disk shows that it works, and what it saves
//! ```
//!
//! The host runs alone, because others may put state into its memory that no disk keeps. For the cluster, a saved start is a
//! history that can really happen: `up` and `stop` of that one service, on the day before.
//!
//! Invariant: which hosts are saved, and their disks, are a function of the cluster file and the programs. Cost is counted in
//! system calls.
//! Not here: the runs that make the first start themselves (`services::first_start`).

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use serde_json::{Value, json};
use sim_images::{Cache, Tree};
use sim_io::fs::{DiskSnapshot, Side};
use sim_io::net::Tcp;
use sim_io::time::{Instant, sleep, timeout};
use sim_io::{NodeId, Scenario, select};
use sim_process::Activity;
use sim_runtime::Handle;

use super::saved::{Outcome, Runs, Steps, seed_of};
use super::simulation::surroundings;
use crate::model::cluster::{Cluster, FirstStarts, Host};
use crate::model::prepared::{Disks, Prepared, SavedStarts};
use crate::model::{Node, Simulation};
use crate::services::launch::{health_check, server};

/// A first start is expensive if a saved one avoids this many system calls, and a fifth of all. That is about 0.1 s in each run.
const EXPENSIVE_CALLS: u64 = 5_000;
/// An entrypoint may run a temporary server, and set it up with further programs.
const QUIET: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(10);
/// Docker's, after which it kills a container.
const STOP_GRACE: Duration = Duration::from_secs(10);

impl Outcome for SavedStarts {
    fn save(&self, cache: &Cache, trees: &mut Vec<Tree>) -> Option<Value> {
        let times: Vec<_> =
            self.times.iter().map(|(node, time)| json!([node.0, time.as_nanos() as u64])).collect();
        Some(json!({ "disks": self.disks.save(cache, trees)?, "times": times }))
    }

    fn load(data: &Value, trees: &[Tree], cluster: &Cluster) -> Option<Self> {
        let time = |item: &Value| {
            Some((NodeId(item[0].as_u64()?.try_into().ok()?), Duration::from_nanos(item[1].as_u64()?)))
        };
        let times = data["times"].as_array()?.iter().map(time).collect::<Option<_>>()?;
        Some(Self { disks: Disks::load(&data["disks"], trees, cluster)?, times })
    }
}

/// From the boot of a host until it has started its last program and opened a port.
#[derive(Copy, Clone)]
struct Cost {
    calls: u64,
    time: Duration,
}

/// Saves the first starts that are worth it. A host that does not start alone is left to each run.
pub(crate) fn save(cluster: &Arc<Prepared>, steps: &Steps) -> Result<SavedStarts, String> {
    let hosts: Vec<_> = cluster.hosts.iter().filter(|host| may_be_saved(cluster, host)).collect();
    if hosts.is_empty() {
        return Ok(SavedStarts::default());
    }
    steps.result(cluster, "first starts", |runs| {
        let mut saved = SavedStarts::default();
        for host in hosts {
            if let Some((disks, time)) = try_host(cluster, host.node, &saved.disks, runs) {
                saved.disks = disks;
                saved.times.insert(host.node, time);
            }
        }
        Ok(saved)
    })
}

fn may_be_saved(cluster: &Prepared, host: &Host) -> bool {
    let service = cluster.service_of(host);
    let is_wanted = match cluster.test.first_starts {
        None => service.image.is_some(),
        Some(choice) => choice != FirstStarts::Fresh,
    };
    is_wanted && service.depends_on.is_empty() && !service.is_spare && !cluster.disks.has(host.node)
}

/// `earlier` with the disk of `node` after its first start, and the time of that.
fn try_host(
    cluster: &Arc<Prepared>,
    node: NodeId,
    earlier: &Disks,
    runs: &mut Runs,
) -> Option<(Disks, Duration)> {
    let is_forced = cluster.test.first_starts.is_some();
    let (first, snapshot) = start_alone(cluster, node, earlier, true, runs)?;
    if !is_forced && first.calls < EXPENSIVE_CALLS {
        return None;
    }
    let mut disks = earlier.clone();
    disks.add(node, snapshot);
    let (second, _) = start_alone(cluster, node, &disks, false, runs)?;
    let avoided = first.calls.saturating_sub(second.calls);
    (is_forced || avoided >= EXPENSIVE_CALLS.max(first.calls / 5)).then_some((disks, first.time))
}

/// Starts `node` until it serves, and stops it. `None` if it does not get there, or anything fails.
fn start_alone(
    cluster: &Arc<Prepared>,
    node: NodeId,
    disks: &Disks,
    is_first: bool,
    runs: &mut Runs,
) -> Option<(Cost, DiskSnapshot)> {
    // It holds `None` once the host has failed.
    let cost = Arc::new(OnceLock::<Option<Cost>>::new());
    let program = {
        let (cluster, disks, cost) = (cluster.clone(), disks.clone(), cost.clone());
        move |me: Node| {
            let (cluster, disks, cost) = (cluster.clone(), disks.clone(), cost.clone());
            async move {
                if let Some(host) = cluster.host(me.id).filter(|host| host.node == node) {
                    let watch = async {
                        _ = cost.set(
                            timeout(cluster.test.start_timeout + QUIET, serves(&cluster, host)).await.ok(),
                        );
                        std::future::pending::<()>().await;
                    };
                    select! {
                        _ = server(&cluster, host, None, Some(&disks)) => {},
                        () = watch => {},
                    }
                    _ = cost.set(None);
                }
            }
        }
    };
    let grace = cluster.service_of(cluster.host(node)?).stop_grace.unwrap_or(STOP_GRACE);
    let watched = cost.clone();
    let simulation = Simulation::with_parameters("first start", Default::default())
        .processes(cluster.hosts.len() as u16, program)
        .node_names({
            let cluster = cluster.clone();
            move |_, node| cluster.name_of(node)
        })
        .faults_after(move |_| stop(node, watched.clone(), grace));
    let mut simulation = surroundings(cluster, simulation);
    if is_first {
        // The clocks of runs must not be behind the times in its files and certificates.
        let (year, month, day) = day_before(cluster.test.date.unwrap_or((2020, 1, 1)));
        simulation = simulation.start_date(year, month, day);
    }
    let seed = seed_of(if is_first { "first start" } else { "second start" }, &cluster.name_of(node));
    let mut snapshot = simulation.snapshot(&simulation.timeline(seed), None, Side::Visible);
    let report = snapshot.report.as_ref().expect("a snapshot has a report");
    runs.note(report);
    let cost = (*cost.get()?).filter(|_| report.findings.failures.is_empty())?;
    Some((cost, snapshot.disks.swap_remove(node.index() - 1).1))
}

/// Returns when the host has had an open port and no new program for a while, and its health check passes.
async fn serves(cluster: &Prepared, host: &Host) -> Cost {
    let began = Instant::now();
    let is_open = || !Handle::current().device::<Tcp>().open_ports(host.node).is_empty();
    loop {
        sleep(POLL.max(began.elapsed() / 32)).await;
        if !is_open() {
            continue;
        }
        let (before, time) = (Activity::of_node(), began.elapsed());
        let is_quiet = || is_open() && Activity::of_node().programs == before.programs;
        while is_quiet() && began.elapsed() < time + QUIET {
            sleep(QUIET / 20).await;
        }
        let is_healthy = async || match &cluster.service_of(host).health {
            Some(check) => {
                matches!(timeout(check.timeout, health_check(cluster, host, check)).await, Ok(Ok(())))
            }
            None => true,
        };
        if is_quiet() && is_healthy().await {
            return Cost { calls: before.calls, time };
        }
    }
}

/// Stops the host as an engine does, once it serves, and ends the run.
async fn stop(node: NodeId, cost: Arc<OnceLock<Option<Cost>>>, grace: Duration) {
    let world = Handle::current();
    while cost.get().is_none() {
        sleep(10 * POLL).await;
    }
    let began = Instant::now();
    world.shutdown(node);
    while cost.get().is_some_and(Option::is_some)
        && world.runs_external_program(node)
        && began.elapsed() < grace
    {
        sleep(10 * POLL).await;
    }
    world.end_run();
}

/// In March of a leap year, it is two days before.
fn day_before(date: (i32, u32, u32)) -> (i32, u32, u32) {
    match date {
        (1970, 1, 1) => date,
        (year, 1, 1) => (year - 1, 12, 31),
        (year, 3, 1) => (year, 2, 28),
        (year, month @ (5 | 7 | 10 | 12), 1) => (year, month - 1, 30),
        (year, month, 1) => (year, month - 1, 31),
        (year, month, day) => (year, month, day - 1),
    }
}
