//! The life of a server on its host.
//!
//! ```text
//!   dependencies ──► start ──► `post_start`, health ──► exit ──┬─► completed
//!                      ▲                                       ├─► the run fails
//!                      └───────────────── delay ◄──────────────┘
//! ```
//!
//! Not here: restarts after faults, which boot the node again, and time limits (`judge`).

use std::future::pending;
use std::time::Duration;

use sim_io::time::{Instant, sleep};
use sim_io::{Category, NodeId, select};
use sim_runtime::{Handle, Owner};

use super::exit_rules::Verdict;
use super::exits::{Exit, START};
use super::host::{Health, Program};
use super::launch::{self, error_text};
use super::restarts::{self, Backoff};
use super::sparing::NoteOfEnd;
use super::state::{Services, State};
use super::{first_start, give_up, health, peers, status};
use crate::model::cluster::{Condition, Host};

/// An engine takes about this long to start a container. Many files rely on that, with `depends_on` and no condition.
const HEAD_START: Duration = Duration::from_secs(1);
/// The program of the service starts this long before a command of `post_start`.
const HOOK_DELAY: Duration = Duration::from_millis(10);

/// The main task of a host.
pub(crate) async fn run(services: Services, node: NodeId) {
    let host = services.cluster.host(node).expect("a process is a host");
    let (world, _end) = (Handle::current(), NoteOfEnd::of(&services, node));
    if services.is_starting_anew(host)
        && let Some(awaited) =
            services.state.read(|state| status::awaited_dependencies(&services, host, state))
    {
        tracing::info!("its new container waits for {awaited}");
    }
    services.state.until(|state| may_start(&services, host, state)).await;
    let dependencies = &services.cluster.service_of(host).depends_on;
    let is_new = world.incarnation(node) == 1 || services.is_starting_anew(host);
    if is_new && dependencies.iter().any(|(_, on)| *on == Condition::Started) {
        sleep(HEAD_START).await;
    }
    first_start::until_interrupted(&services, host).await;
    restarts::after_boot(&services, host).await;
    let mut backoff = Backoff::default();
    loop {
        let exit = run_program(&services, host).await;
        if services.state.read(|state| state.is_stopping) {
            return;
        }
        match exit.verdict(backoff.restarts).await {
            Verdict::Failure => return exit.fail(),
            Verdict::Completion => return exit.complete(),
            Verdict::Restart(reason) => {
                exit.note_restart(reason);
                backoff.wait(&exit, reason).await;
            }
        }
    }
}

/// Dependencies concern only the first start of a container.
fn may_start(services: &Services, host: &Host, state: &State) -> bool {
    (!services.cluster.service_of(host).is_spare || state.started_spares.contains(&host.service))
        && (state.hosts.get(&host.node).is_some_and(|known| known.has_started())
            || status::awaited_dependencies(services, host, state).is_none())
}

async fn run_program<'a>(services: &'a Services, host: &'a Host) -> Exit<'a> {
    let (world, cluster, node) = (Handle::current(), &services.cluster, host.node);
    let is_upgraded = services.change_host(node, |state| {
        let owner = Owner { node, incarnation: world.incarnation(node) };
        state.program = Program::Running { owner, since_ns: world.now_ns(), health: Health::Starting };
        state.printed_lines = 0;
        state.upgraded_from.is_some() || cluster.starts_upgraded
    });
    let upgrade = cluster.test.upgrades.iter().find(|(upgraded, _)| is_upgraded && *upgraded == host.service);
    let (upgrade, began) = (upgrade.map(|(_, command)| command), Instant::now());
    peers::forget(services, node);
    let error = select! {
        ended = launch::server(services, host, upgrade, first_start::saved_disks(services)) => ended.err(),
        never = accompany(services, host, began) => match never {},
    };
    if error.is_none() {
        // Its last lines are counted when this step ends.
        sim_runtime::yield_now().await;
    }
    Exit::record(services, host, error.as_ref(), began.elapsed())
}

/// Runs the commands of `post_start`, and then the health checks. Compose runs the former when it starts a container, and the engine
/// does not when it restarts one.
async fn accompany(services: &Services, host: &Host, began: Instant) -> ! {
    let (service, finished) =
        (services.cluster.service_of(host), services.read_host(host.node, |host| host.finished_hooks));
    for hook in &service.post_start[finished..] {
        sleep(HOOK_DELAY).await;
        if let Err(error) = launch::hook(&services.cluster, host, hook).await {
            let (property, error) = (START, error_text(&error));
            let details = error.to_details(format!("`post_start` of {} ends with", host.name)).on(host.node);
            let shape = format!("post_start of {}: {}", service.name, error.kind());
            give_up(
                Category::Crash,
                property,
                &shape,
                details.formerly(Category::Crash, property, "post_start"),
            );
            match pending::<!>().await {}
        }
        services.change_host(host.node, |state| state.finished_hooks += 1);
    }
    health::monitor(services, host, began).await
}
