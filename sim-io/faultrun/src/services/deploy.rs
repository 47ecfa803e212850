//! Replaces containers with those of another version, as `docker compose up` does. Replicas go one by one.
//!
//! ```text
//!   single hosts stop ──► jobs run again, and single hosts start ──► the replicas of each service
//!                         └───────────── in the order of `depends_on` ─────────────┘
//! ```
//!
//! Invariant: while a deploy runs, one of its hosts counts as unhealthy, so the time limit of the recovery applies.
//! Not here: when a seed has one (`faults::upgrade`).

use std::cmp::Reverse;
use std::time::Duration;

use sim_io::fs::{Disks, FSYNC_IN_FLIGHT};
use sim_io::time::sleep;
use sim_io::{Findings, probe, select};
use sim_runtime::device::DeviceApi;
use sim_runtime::{Handle, Owner};

use super::at_end::amend_failures;
use super::host::HostState;
use super::state::{Services, State, since};
use super::{peers, status};
use crate::model::cluster::{Condition, Host, Version};

/// Docker's, after which it kills a container.
const STOP_GRACE: Duration = Duration::from_secs(10);
const STOP_POLL: Duration = Duration::from_millis(100);
/// Each step is watched for this time. Old and new replicas then serve together, and a program that listens first can finish its start.
const PAUSE: Duration = Duration::from_secs(2);

/// Sends the stop signals, and kills the hosts that outlast their grace period.
pub(crate) async fn stop(services: &Services, hosts: &[&Host], fault: u64) {
    let (world, began_ns) = (Handle::current(), Handle::current().now_ns());
    hosts.iter().filter(|host| world.is_up(host.node)).for_each(|host| world.shutdown(host.node));
    for host in hosts {
        let grace = services.cluster.service_of(host).stop_grace.unwrap_or(STOP_GRACE);
        let owner = Owner { node: host.node, incarnation: world.incarnation(host.node) };
        while world.is_live(owner) && world.runs_external_program(host.node) && since(began_ns) < grace {
            sleep(STOP_POLL).await;
        }
        if world.is_up(host.node) {
            world.kill(host.node, fault);
        }
    }
}

/// Returns when all containers of `version` have become healthy or have completed. `on_sync` is called when any host begins a sync.
pub(crate) async fn run(services: &Services, version: Version, fault: u64, mut on_sync: impl FnMut()) {
    let turn = services.state.change(|state| {
        state.first_deploy_ns.get_or_insert(Handle::current().now_ns());
        state.deploys.push(version);
        state.deploys.len() - 1
    });
    services.state.until(|state| state.finished_deploys == turn).await;
    let syncs = async {
        loop {
            probe::next(FSYNC_IN_FLIGHT, None).await;
            on_sync();
        }
    };
    select! {
        () = replace_all(services, version, fault) => {},
        () = syncs => {},
    }
    tracing::info!("the {} is complete", version.deploy());
    services.state.change(|state| state.finished_deploys += 1);
}

async fn replace_all(services: &Services, version: Version, fault: u64) {
    let cluster = &services.cluster;
    let hosts = cluster.hosts.iter().filter(|host| takes_part(services, host));

    // A host that is restarted for the sake of replicas must wait until the last of them is replaced.
    let has_new_replicas =
        |other: &usize| cluster.services[*other].upgraded.is_some() && cluster.services[*other].replicas > 1;
    let is_single = |host: &Host| {
        let service = cluster.service_of(host);
        service.replicas == 1 && !service.restarts_with.iter().any(has_new_replicas)
    };
    let (together, mut replicas): (Vec<_>, Vec<_>) =
        hosts.partition(|host| is_single(host) || is_job(services, host));
    // The first replica gets most requests, which should also meet the old version with the new schema.
    replicas.sort_by_key(|host| (cluster.dependencies_of(host.service).len(), Reverse(host.index)));
    // A single host may need a new replica, and so cannot be waited for before them.
    replace(services, &together, version, fault).await;
    for replica in replicas {
        services.state.until(|state| status::awaited_dependencies(services, replica, state).is_none()).await;
        replace(services, &[replica], version, fault).await;
        settle(services, &[replica]).await;
    }
    settle(services, &together).await;
}

/// Whether it has a new version, is a job that such a host depends on, or is restarted with such a host.
pub(crate) fn takes_part(services: &Services, host: &Host) -> bool {
    let cluster = &services.cluster;
    let is_needed =
        || cluster.upgraded_hosts().any(|it| cluster.dependencies_of(it.service).contains(&host.service));
    let service = cluster.service_of(host);
    let is_restarted = service.restarts_with.iter().any(|other| cluster.services[*other].upgraded.is_some());
    let is_rerun = is_job(services, host) && is_needed();

    let has_started = services.read_host(host.node, |state| state.has_started() && !state.is_lost());
    has_started && (service.upgraded.is_some() || is_restarted || is_rerun)
}

pub(crate) fn is_job(services: &Services, host: &Host) -> bool {
    services.read_host(host.node, |state| state.is_job && !state.is_periodic())
        || services.cluster.awaits(host.service, Condition::Completed)
}

/// The supervisors of the new containers wait for their dependencies.
async fn replace(services: &Services, hosts: &[&Host], version: Version, fault: u64) {
    let world = Handle::current();
    let is_lost = |host: &Host| services.read_host(host.node, |state| state.is_lost());
    hosts.iter().for_each(|host| services.change_host(host.node, |state| state.stage = Stage::Stopping));
    stop(services, hosts, fault).await;
    for host in hosts.iter().filter(|host| !is_lost(host)) {
        // The end of a fault may have started it again.
        world.kill(host.node, fault);
        let service = services.cluster.service_of(host);
        let version = service.upgraded.as_ref().map(|_| version);
        if version.is_some() && service.image.is_some() {
            world.device::<Disks>().erase(&world, host.node);
        }
        services.change_host(host.node, |state| {
            let (usual_ports, is_job) = (std::mem::take(&mut state.usual_ports), state.is_job);
            *state =
                HostState { usual_ports, is_job, version, stage: Stage::Starting, ..HostState::default() };
        });
        world.boot(host.node);
    }
}

async fn settle(services: &Services, hosts: &[&Host]) {
    for host in hosts {
        let may_run = !is_job(services, host);
        let is_done = |it: &HostState| it.is_gone() || it.is_periodic() || it.was_healthy && may_run;
        services.state.until(|state| is_done(&state.hosts[&host.node])).await;
    }
    sleep(PAUSE).await;
    hosts.iter().for_each(|host| services.change_host(host.node, |state| state.stage = Stage::Settled));
}

/// The part of a host in a deploy.
#[derive(Copy, Clone, PartialEq, Eq, Default)]
pub(crate) enum Stage {
    #[default]
    Settled,
    Stopping,
    Starting,
}

/// Tells with each failure how far the deploys had come, and whether it needs another fault.
pub(crate) fn mark_failures(services: &Services, found: &mut Findings) {
    let latest = services.state.read(|state| state.latest_deploy().zip(state.first_deploy_ns));
    let Some((version, from_ns)) = latest else { return };

    let deploy = version.deploy();
    let progress =
        if services.state.read(State::is_deploying) { "was under way" } else { "had been completed" };
    amend_failures(found, from_ns, |mut details| {
        if peers::end_of_faults(services).is_some() {
            return details.notes([format!("the {deploy} {progress}")]);
        }
        // Explanations leave out most notes.
        let abridged = details.stuck.iter_mut().filter_map(|stuck| stuck.abridged.first_mut());
        for text in abridged.chain([&mut details.sentence]) {
            text.insert_str(0, &format!("the {deploy} fails even without a fault: "));
        }
        details
    });
}
