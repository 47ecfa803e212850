//! The course of a run, and its verdict.
//!
//! ```text
//!   hosts start ──► set-up ──► every client is answered ──► faults and load ──► checks of the load, health ──► check
//!   └──────────────── start_timeout ─────────────────┘                          └──────── recovery_timeout ───────┘
//! ```

pub(crate) mod deadlines;
mod scope;

use std::time::Duration;

use sim_io::nemesis::treat_as_client;
use sim_io::time::{Instant, sleep};
use sim_io::{Category, NodeId, Phase};
use sim_runtime::Handle;

use crate::load::program::Program;
use crate::load::templates::Composer;
use crate::load::{Context, Stage, Steps};
use crate::model::Node;
use crate::model::cluster::Load;
use crate::services::launch::{error_text, on_client};
use crate::services::supervisor::{STABLE_AFTER, check_health_again};
use crate::services::{Services, give_up, ports};

/// The pilot takes a cluster for started when nothing has changed for this time. Scripts wait up to a minute for other services.
const QUIET: Duration = Duration::from_secs(60);
const QUIET_POLL: Duration = Duration::from_millis(250);

/// The property of a pilot run in which a service still fails when `start_timeout` is over.
pub(crate) const KEEPS_FAILING: &str = "a server keeps failing";

const SETUP_RETRY: Duration = Duration::from_millis(500);

/// The main task of a client node. Without a client, one such node leads through the run.
pub(crate) async fn run(context: Context, me: Node) {
    match context.cluster.test.load {
        Load::None | Load::Templates(_) => {
            treat_as_client(me.id);
            follow(&context, &me, Composer::new(&context)).await
        }
        Load::Program(_) => follow(&context, &me, Program).await,
        Load::Workload(_, workload) => follow(&context, &me, workload).await,
    }
}

async fn follow(context: &Context, me: &Node, mut load: impl Steps) {
    let (services, is_first) = (&context.services, me.workload() == 1);
    if !context.state.read(|state| state.is_set_up) {
        services.all_hosts_healthy().await;
        if is_first {
            load.ready().await;
            set_up(context, me).await;
        }
        context.state.until(|state| state.is_set_up).await;
    }
    load.work(context, me).await;
    context.advance(me.id, Stage::Finished);
    if is_first {
        me.until(Phase::Recovery).await;
        context.until_all_reach(Stage::Finished).await;
        if !context.cluster.test.load.has_client() {
            services.all_hosts_healthy().await;
            // A program can listen first, and then fail to read its files.
            context.allow(STABLE_AFTER);
            sleep(STABLE_AFTER).await;
        }
        check_health_again(services).await;
        load.finish().await;
        final_check(context, me).await;
    }
}

async fn final_check(context: &Context, me: &Node) {
    if let Some(check) = &context.cluster.test.check
        && let Err(error) = on_client(&context.cluster, me.id, check).await
    {
        let evidence = format!("the final check ends with {}", error_text(&error));
        Handle::current().fail(Category::Invariant, "check", &format!("{:?}", error.status()), evidence);
    }
}

async fn set_up(context: &Context, me: &Node) {
    while let Some(setup) = &context.cluster.test.setup
        && let Err(error) = on_client(&context.cluster, me.id, setup).await
    {
        context.state.change(|state| state.setup_error = Some(error_text(&error).to_string()));
        sleep(SETUP_RETRY).await;
    }
    context.state.change(|state| state.is_set_up = true);
}

impl Steps for Option<Composer<'_>> {
    async fn ready(&mut self) {
        if let Some(composer) = self {
            composer.until_setup_complete().await;
        }
    }

    async fn work(&mut self, context: &Context, me: &Node) {
        let services = &context.services;
        if let Some(composer) = self {
            composer.run_first().await;
        }
        context
            .awaiting("the ports of the services are not known yet".to_owned(), ports::remember(services))
            .await;
        let spared = testing_hosts(services);
        spared.iter().copied().for_each(treat_as_client);
        scope::report(services, &spared);
        context.advance(me.id, Stage::Working);
        services.until_ready().await;
        if let Some(composer) = self {
            composer.drive().await;
        }
    }

    async fn finish(&mut self) {
        if let Some(composer) = self {
            composer.run_last().await;
        }
    }
}

/// The hosts that only run test commands, unless there are no others. Such commands keep records in files that they do not sync.
fn testing_hosts(services: &Services) -> Vec<NodeId> {
    let cluster = &services.cluster;
    let commands = || cluster.test.load.templates().iter().flat_map(|template| &template.commands);
    let (testing, tested): (Vec<_>, Vec<_>) = services.running_hosts().partition(|host| {
        commands().any(|command| command.service == host.service) && ports::open(host.node).is_empty()
    });
    testing.iter().map(|host| host.node).filter(|_| !tested.is_empty()).collect()
}

/// Watches a pilot run that is ready for services that open ports or exit later. `report` gets the time from which runs can begin;
/// zero means at once. A crash ends the pilot, so it reports all the time.
pub(crate) async fn watch_late_starts(services: &Services, mut report: impl FnMut(Duration)) {
    let (world, began) = (Handle::current(), Instant::now());
    let hosts = &services.cluster.hosts;
    let look = |ports_of: &dyn Fn(NodeId) -> Vec<u16>| {
        let unhealthy: Vec<_> =
            services.state.read(|state| services.unhealthy_hosts(state).map(|host| host.node).collect());
        let of_host = |node| (world.is_up(node), ports_of(node), last_failure(services, node));
        let each: Vec<_> = hosts.iter().map(|host| of_host(host.node)).collect();
        (unhealthy, each)
    };
    let mut seen = look(&|node| services.change_host(node, |host| host.usual_ports.clone()));
    let (mut settled, mut changed) = (Duration::ZERO, began);
    while changed.elapsed() < QUIET && began.elapsed() < QUIET + services.cluster.test.start_timeout {
        // Other seeds take somewhat longer.
        let next = (Duration::from_nanos(world.now_ns()) + QUIET_POLL) * 11 / 10;
        report(next);
        sleep(QUIET_POLL).await;
        let now = look(&ports::open);
        if now != seen {
            (seen, settled, changed) = (now, next, Instant::now());
        }
    }
    report(settled);
    for host in hosts {
        if let Some((time_ns, error)) = last_failure(services, host.node)
            && Duration::from_nanos(world.now_ns() - time_ns) < QUIET
        {
            let evidence = format!("{} keeps failing, and is restarted each time: {error}", host.name);
            give_up(Category::Crash, KEEPS_FAILING, "", evidence);
        }
    }
    ports::remember(services).await;
}

fn last_failure(services: &Services, node: NodeId) -> Option<(u64, String)> {
    services.state.read(|state| state.hosts.get(&node)?.last_failure.clone())
}
