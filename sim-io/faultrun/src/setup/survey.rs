//! The first part of the first start and of the pilot run. It learns, without any fault, when the services have settled, and which of them keep running.

use std::time::Duration;

use sim_io::select;
use sim_io::time::{Instant, sleep};
use sim_runtime::verdict::RunReport;

use crate::judge::deadlines::end_as_stuck;
use crate::judge::services::{SHORTEST_WATCH, WATCH_CALLS, overdue, wait_while_cheap};
use crate::model::cluster::{Cluster, Host, Load};
use crate::model::parameters::Lasting;
use crate::model::prepared::FailedStart;
use crate::services::exits::{KEEPS_FAILING, OBSERVED};
use crate::services::state::{effort_of_run, since};
use crate::services::{Services, ports};

const POLL: Duration = Duration::from_millis(250);

/// Watches a cluster that is ready. `report` gets the time from which runs can begin, where zero means at once, and the lasting hosts.
/// A crash ends the pilot run, so it reports all the time.
pub(super) async fn run(services: &Services, report: impl Fn(Duration, Lasting)) {
    let settled = select! {
        settled = until_quiet(services, &report) => settled,
        obstacle = overdue(services, services.cluster.test.start_timeout) => {
            let name = obstacle.details.node.map(|node| services.cluster.name_of(node)).unwrap_or_default();
            end_as_stuck(KEEPS_FAILING, &format!("{name} keeps failing; at `start_timeout`, "), obstacle, Vec::new());
            std::future::pending().await
        },
    };
    ports::remember(services);
    report(settled, lasting(services, |host| services.has_served(host)));
    // Only time tells a worker from a long job, or a server from one that ends at intervals on purpose.
    wait_while_cheap(services, WATCH_CALLS).await;
    report(settled, lasting(services, |_| true));
}

/// Returns the time of the last change, when no port has opened or closed and no program has ended for a minute.
async fn until_quiet(services: &Services, report: &impl Fn(Duration, Lasting)) -> Duration {
    // A health check says when clients may begin. Sweeps of a first start rely on one that passes early.
    let is_declared = |host: &Host| {
        services.cluster.test.load.has_client() && services.cluster.service_of(host).health.is_some()
    };
    let of_host = |host: &Host| {
        (
            (!is_declared(host)).then(|| ports::open(host.node)),
            services.read_host(host.node, |host| (host.is_gone(), host.restarts.failures)),
        )
    };
    let look =
        || (services.unhealthy_nodes(), services.cluster.hosts.iter().map(of_host).collect::<Vec<_>>());
    let (began, limit) = (Instant::now(), OBSERVED + services.cluster.test.start_timeout);
    let (mut seen, mut settled, mut changed) = (look(), Duration::ZERO, began);
    // The answers to a workload have shown that the services work, so busy servers are watched only briefly.
    let most_work =
        services.cluster.test.load.workload().map_or(u64::MAX, |_| effort_of_run() + 2 * WATCH_CALLS);
    let may_have_job = services.running_hosts().any(|host| !services.has_served(host));
    let needed = || if effort_of_run() < most_work || may_have_job { OBSERVED } else { SHORTEST_WATCH };
    while changed.elapsed() < needed() && began.elapsed() < limit || !services.unhealthy_nodes().is_empty() {
        // Other seeds take somewhat longer.
        let next = (since(0) + POLL) * 11 / 10;
        // Seeds meet a crash of this run before their faults. A load may be its cause, and must then begin.
        let is_unused = matches!(services.cluster.test.load, Load::None | Load::Http(_) | Load::Tests(_));
        report(if is_unused { next } else { settled }, lasting(services, |host| services.has_served(host)));
        sleep(POLL).await;
        let now = look();
        if now != seen {
            (seen, settled, changed) = (now, next, Instant::now());
        }
    }
    settled
}

/// Those of the hosts that `fit` which run, and have never ended as a job does.
fn lasting(services: &Services, fits: impl Fn(&Host) -> bool) -> Lasting {
    let hosts = services.running_hosts().filter(|host| fits(host)).map(|host| host.node);
    let watched = services.state.read(|state| since(state.recovered_ns));
    Lasting {
        hosts: hosts.filter(|node| !services.read_host(*node, |host| host.is_job)).collect(),
        seconds: (watched * 9 / 10).max(OBSERVED).as_secs(),
    }
}

/// Why a run has ended early.
pub(super) fn failure(report: &RunReport) -> FailedStart {
    let Some(first) = report.findings.first() else { return FailedStart::default() };
    FailedStart {
        shape: first.shape.clone(),
        headline: first.details().sentence.clone(),
        evidence: first.evidence.clone(),
        has_unknown_cause: first.details().has_unknown_cause,
    }
}

/// What a survey has seen of each host, to compare a second start with the first.
#[derive(Clone)]
pub(super) struct Outline {
    pub(super) time_ns: u64,
    hosts: Vec<HostOutline>,
}

#[derive(Clone, Default)]
struct HostOutline {
    ports: Vec<u16>,
    is_job: bool,
    /// It has been restarted since the cluster was ready.
    has_exited: bool,
}

impl Outline {
    pub(super) fn of(services: &Services) -> Self {
        let of_host = |host: &Host| {
            let since_ns = services.state.read(|state| state.running_since(host.node));
            let has_exited = since_ns.is_none() || since_ns > services.ready_ns();
            let is_job = services.read_host(host.node, |state| state.is_job);
            HostOutline { ports: ports::open(host.node), is_job, has_exited }
        };
        Self {
            time_ns: since(0).as_nanos() as u64,
            hosts: services.cluster.hosts.iter().map(of_host).collect(),
        }
    }

    /// How `second` is worse. A port may move to another host, or be replaced.
    pub(super) fn difference(&self, second: &Self, cluster: &Cluster) -> Option<String> {
        let count = |outline: &Self| outline.hosts.iter().map(|host| host.ports.len()).sum::<usize>();
        cluster.hosts.iter().zip(self.hosts.iter().zip(&second.hosts)).find_map(|(host, (first, later))| {
            let is_needed = |port: &&u16| {
                count(second) < count(self) || cluster.service_of(host).published.contains(&(**port..=**port))
            };
            if later.is_job && !first.is_job || later.has_exited && !first.has_exited {
                return Some(format!("{} exits", host.name));
            }
            let closed = first.ports.iter().filter(is_needed).find(|port| !later.ports.contains(port))?;
            Some(format!("{} does not listen on port {closed}", host.name))
        })
    }
}
