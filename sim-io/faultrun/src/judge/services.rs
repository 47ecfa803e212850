//! The checks of the services, which are the same under every load: they become healthy in time, and stay so.

use std::time::Duration;

use sim_io::time::{sleep, timeout};
use sim_io::{NodeId, select};
use sim_runtime::Handle;
use sim_runtime::counter::Counter;
use sim_runtime::details::Details;

use crate::model::cluster::{Condition, Host};
use crate::services::exits::OBSERVED;
use crate::services::host::{HostState, Trouble};
use crate::services::sparing::how_to_spare;
use crate::services::state::{State, Watch, since, work};
use crate::services::status::{Obstacle, awaited_dependencies};
use crate::services::{Services, deploy, peers, ports};

/// Our checks can take this long to notice that a host is healthy, so each limit is longer by it.
const NOTICE: Duration = Duration::from_secs(5);

/// Every run watches this long, since a program can listen first, and then fail to read its files.
pub(crate) const SHORTEST_WATCH: Duration = Duration::from_secs(10);
const LONGEST_WATCH: Duration = Duration::from_secs(300);
/// A watch goes on until the hosts have made so many system calls, which take about 0.1 s. A minute of an idle cluster of etcd costs
/// several times as much as the rest of its run.
pub(crate) const WATCH_CALLS: u64 = 4_000;
const CALLS_OF_THOROUGH_SEED: u64 = 8 * WATCH_CALLS;

const SHORT_WATCH: Counter<'_> =
    Counter::Note("busy services were observed for less than a minute after they had recovered");

/// Returns when a host is not healthy at any time after `limit`. One that waits for its restart then gets a last start.
pub(crate) async fn overdue(services: &Services, limit: Duration) -> Obstacle {
    let limit = limit + NOTICE;
    services
        .state
        .change_quietly(|state| state.hosts.values_mut().for_each(|host| host.restarts.last_start = None));
    sleep(limit).await;
    let needs_last_start =
        |host: &HostState| host.restarts.is_due && host.restarts.last_start.is_none() && !host.is_lost();
    let mut last_start_ns = None;
    loop {
        services
            .state
            .until(|state| state.watch != Watch::Passed && services.unhealthy_hosts(state).next().is_some())
            .await;
        services.state.change(|state| {
            for host in state.hosts.values_mut() {
                last_start_ns = last_start_ns.max(host.restarts.postponed_ns);
                if needs_last_start(host) {
                    (host.restarts.last_start, last_start_ns) =
                        (Some(host.restarts.failures), Some(Handle::current().now_ns()));
                }
            }
        });
        let left = last_start_ns.map_or(Duration::ZERO, |start_ns| limit.saturating_sub(since(start_ns)));
        if left.is_zero() || services.state.read(|state| have_failed_last_starts(services, state)) {
            return services.state.read(|state| obstacle(services, state));
        }
        let has_news = |state: &State| {
            state.hosts.values().any(needs_last_start) || have_failed_last_starts(services, state)
        };
        _ = timeout(left, services.state.until(has_news)).await;
    }
}

/// Whether a host has exited after its last start, and nothing that it may need has just been given another try.
fn have_failed_last_starts(services: &Services, state: &State) -> bool {
    let has_failed =
        |host: &HostState| host.restarts.last_start.is_some_and(|before| host.restarts.failures > before);
    let is_tried =
        |host: &HostState| host.restarts.last_start.is_some() || host.restarts.postponed_ns.is_some();
    services.unhealthy_hosts(state).any(|host| state.hosts.get(&host.node).is_some_and(has_failed))
        && state.hosts.values().filter(|host| is_tried(host)).all(has_failed)
}

/// Of the unhealthy hosts, the one that is most likely the cause.
fn obstacle(services: &Services, state: &State) -> Obstacle {
    let (cluster, unknown) = (&services.cluster, HostState::default());
    let known = |host: &Host| state.hosts.get(&host.node).unwrap_or(&unknown);
    // Many applications are unhealthy only because their database is.
    let excuses = |host: &&Host| {
        let (called, dependencies) =
            (peers::called(services, host.node), &cluster.service_of(host).depends_on);
        let depends = services
            .unhealthy_hosts(state)
            .any(|other| dependencies.iter().any(|(on, _)| *on == other.service));
        let calls = services.unhealthy_hosts(state).any(|other| called.contains(&other.node));
        (!known(host).has_started(), depends, calls, known(host).restarts.is_explained)
    };
    let host = services.unhealthy_hosts(state).min_by_key(excuses).expect("a host is unhealthy");
    let (known, sentence) = (known(host), format!("{} is not healthy", host.name));
    let details = match (&known.trouble, awaited_dependencies(services, host, state)) {
        (Some(exit @ Trouble::Exit(_)), _) => exit.details(&sentence),
        (Some(trouble), _) => trouble.details(&sentence).notes(services.last_lines(host.node)),
        (None, Some(awaited)) => Details::new(format!("{sentence}: it waits for {awaited}")),
        (None, None) if services.is_starting_anew(host) && deploy::is_job(services, host) => {
            Details::new(format!("{} has not completed", host.name)).notes(services.last_lines(host.node))
        }
        (None, None) => {
            Details::new(format!("{sentence}: it has passed no check")).notes(services.last_lines(host.node))
        }
    };
    let (exits, flaps) = (known.restarts.failures, known.flaps);
    Obstacle {
        subject: format!("{} is not healthy", cluster.service_of(host).name),
        cause: Some(known.trouble.as_ref().map_or("it has passed no check".to_owned(), Trouble::kind)),
        details: (details.on(host.node))
            .notes((exits > 1).then(|| format!("it has exited {exits} times")))
            .notes(
                (flaps > 1).then(|| {
                    format!("its health flaps: it has become unhealthy {flaps} times since the faults")
                }),
            )
            .advice(how_to_spare(services, host)),
    }
}

/// A service that listens on none of its published ports. Files often publish some that are not in use, so one is enough.
pub(super) fn unreachable(services: &Services) -> Option<Obstacle> {
    let cluster = &services.cluster;
    cluster.hosts.iter().find_map(|host| {
        let (service, unopened) = (cluster.service_of(host), ports::unopened(services, host));
        let is_expected = !service.is_spare && !cluster.awaits(host.service, Condition::Completed);
        if !is_expected || unopened.is_empty() || unopened.len() < service.published.len() {
            return None;
        }
        let (ports, others) = (ports::listed(&unopened), ports::open(host.node));
        let has_exited = services.read_host(host.node, |host| host.is_gone());
        let advice = "a server must listen on 0.0.0.0, not on 127.0.0.1. If it needs no port, give it `ports: !reset []` in an override file";
        let details = (Details::new(format!("{} does not listen on its published {ports}", host.name)).on(host.node))
            .notes(others.first().map(|port| format!("it listens on port {port}")))
            .notes(has_exited.then(|| "it has exited with status 0".to_owned()))
            .notes(services.last_lines(host.node))
            .advice([advice.to_owned()]);
        Some(Obstacle::new(&format!("{} does not listen on its published {ports}", service.name), details))
    })
}

/// Returns when all hosts have stayed healthy for a whole watch, and have then passed one more check.
pub(super) async fn until_stable(services: &Services) {
    loop {
        services.state.change(|state| (state.watch, state.is_in_use) = (Watch::Running, false));
        services.all_hosts_healthy().await;
        select! {
            () = services.state.until(|state| services.unhealthy_hosts(state).next().is_some()) => {},
            () = watch(services) => break,
        }
    }
    if services.state.read(|state| since(state.recovered_ns)) < OBSERVED {
        Handle::current().count(SHORT_WATCH.interned(), 1);
    }
    services.state.change(|state| state.watch = Watch::Passed);
}

async fn watch(services: &Services) {
    let (usual, calls) = if services.is_thorough() {
        (OBSERVED, CALLS_OF_THOROUGH_SEED)
    } else {
        (SHORTEST_WATCH, WATCH_CALLS)
    };
    // A host that has failed again must now last for longer than it did.
    let time_left = |state: &State| {
        let needed = state.relapse.map_or(usual, |time| (time * 2).clamp(OBSERVED, 2 * LONGEST_WATCH));
        needed.saturating_sub(since(state.recovered_ns))
    };
    wait_while_cheap(services, calls).await;
    loop {
        sleep(services.state.read(time_left)).await;
        let asked_ns = Handle::current().now_ns();
        services.state.change(|state| state.watch = Watch::LastCheck(asked_ns));
        let has_passed = |(node, host): (&NodeId, &HostState)| {
            let is_between_jobs =
                host.is_periodic() && !services.run.parameters().lasting.hosts.contains(node);
            !host.has_started() || host.is_gone() || is_between_jobs || host.checked_ns >= asked_ns
        };
        services.state.until(|state| state.hosts.iter().all(has_passed)).await;
        if services.state.read(time_left).is_zero() {
            return;
        }
    }
}

/// Waits until the hosts have made so many system calls, or have been healthy for [`LONGEST_WATCH`].
pub(crate) async fn wait_while_cheap(services: &Services, calls: u64) {
    let cost = || work(services.run.processes());
    let (limit, from_ns) = (cost() + calls, services.state.read(|state| state.recovered_ns));
    while since(from_ns) < LONGEST_WATCH && cost() < limit {
        sleep(Duration::from_secs(1).max(since(from_ns) / 8)).await;
    }
}
