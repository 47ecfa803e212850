//! A run without a client: each service must start, keep running, and be healthy again after the faults.
//!
//! ```text
//!   healthy ──► set-up ──► ports are noted ──► faults ──► healthy ──► 10 s later, still healthy ──► check
//! ```
//!
//! The one client node only leads through these steps, and through those of a test template.
//!
//! | module | contents |
//! |---|---|
//! | `ports` | the ports that stand in for a missing health check |
//! | `exits` | which exits of a server are failures |
//! | `activity` | whether a fault has begun, and which hosts call others |
//! | `scope` | what a run has not checked |

pub(super) mod ports;
pub(super) mod exits;
mod activity;
pub(super) mod scope;

use std::time::Duration;

use sim_io::nemesis::treat_as_client;
use sim_io::time::{Instant, sleep};
use sim_io::{Category, NodeId, Phase};
use sim_runtime::Handle;

pub(crate) use activity::Activity;

use super::antithesis::Composer;
use super::client::{advance, final_check, set_up};
use super::deadlines::give_up;
use super::host::{STABLE_AFTER, check_health_again};
use super::state::{Context, Mode, Stage};
use crate::simulation::Node;

/// The pilot takes a cluster for started when nothing has changed for this time. Scripts wait up to a minute for other services.
const QUIET: Duration = Duration::from_secs(60);
const QUIET_POLL: Duration = Duration::from_millis(250);

/// The property of a pilot run in which a service still fails when `start_timeout` is over.
pub(crate) const KEEPS_FAILING: &str = "a server keeps failing";

/// The main task of the client node.
pub(super) async fn run(context: &Context, me: &Node) {
    treat_as_client(me.id);
    let mut composer = Composer::new(context);
    context.all_hosts_healthy().await;
    if let Some(composer) = &composer {
        composer.until_setup_complete().await;
    }
    set_up(context, me).await;
    if let Some(composer) = &mut composer {
        composer.run_first().await;
    }
    ports::remember(context).await;
    let spared = testing_hosts(context);
    spared.iter().copied().for_each(treat_as_client);
    scope::report(context, &spared);
    advance(context, me, Stage::Working);
    context.until(|state| state.ready_ns.is_some()).await;
    if let Some(composer) = &mut composer {
        composer.drive().await;
    }
    advance(context, me, Stage::Finished);
    me.until(Phase::Recovery).await;
    context.all_hosts_healthy().await;
    // A program can listen first, and then fail to read its files.
    context.allow(STABLE_AFTER);
    sleep(STABLE_AFTER).await;
    check_health_again(context).await;
    if let Some(composer) = &mut composer {
        composer.run_last().await;
    }
    final_check(context, me).await;
}

/// The hosts that only run test commands, unless there are no others. Such commands keep records in files that they do not sync.
fn testing_hosts(context: &Context) -> Vec<NodeId> {
    let cluster = &context.cluster;
    let commands = || cluster.test.templates.iter().flat_map(|template| &template.commands);
    let (testing, tested): (Vec<_>, Vec<_>) = context.running_hosts().partition(|host| {
        commands().any(|command| command.service == host.service) && ports::open(host.node).is_empty()
    });
    testing.iter().map(|host| host.node).filter(|_| !tested.is_empty()).collect()
}

/// Watches a pilot run that is ready for services that open ports or exit later. `report` gets the time from which runs can begin;
/// zero means at once. A crash ends the pilot, so it reports all the time.
pub(crate) async fn watch_late_starts(context: &Context, mut report: impl FnMut(Duration)) {
    assert!(context.mode == Mode::Pilot, "only a pilot waits so long");
    let (world, began) = (Handle::current(), Instant::now());
    let hosts = &context.cluster.hosts;
    let look = |ports_of: &dyn Fn(NodeId) -> Vec<u16>| {
        let unhealthy: Vec<_> =
            context.read(|state| context.unhealthy_hosts(state).map(|host| host.node).collect());
        let of_host = |node| (world.is_up(node), ports_of(node), last_failure(context, node));
        let each: Vec<_> = hosts.iter().map(|host| of_host(host.node)).collect();
        (unhealthy, each)
    };
    let mut seen = look(&|node| context.change_host(node, |host| host.usual_ports.clone()));
    let (mut settled, mut changed) = (Duration::ZERO, began);
    while changed.elapsed() < QUIET && began.elapsed() < QUIET + context.cluster.test.start_timeout {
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
        if let Some((time_ns, error)) = last_failure(context, host.node)
            && Duration::from_nanos(world.now_ns() - time_ns) < QUIET
        {
            let evidence = format!("{} keeps failing, and is restarted each time: {error}", host.name);
            give_up(Category::Crash, KEEPS_FAILING, "", evidence);
        }
    }
    ports::remember(context).await;
}

fn last_failure(context: &Context, node: NodeId) -> Option<(u64, String)> {
    context.read(|state| state.hosts.get(&node)?.last_failure.clone())
}
