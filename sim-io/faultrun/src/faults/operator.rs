//! An operator's commands, and the plain commands under `upgrade`, as faults.

use std::sync::Arc;
use std::time::Duration;

use sim_io::FaultName;
use sim_io::time::timeout;
use sim_runtime::counter::Counter;
use sim_runtime::{Handle, Owner};

use crate::model::CustomFault;
use crate::model::cluster::{Cluster, ServiceId};
use crate::model::faults::{Fault, UPGRADE};
use crate::model::prepared::Prepared;
use crate::services::Services;
use crate::services::launch::on_host;

/// The definitions of the faults that the file has added.
pub(crate) fn faults(cluster: &Arc<Prepared>) -> Vec<CustomFault> {
    let is_on = |name: &str| cluster.test.faults.has(&Fault::Own(name.to_owned()));
    let commands = cluster.test.operator.iter().enumerate().filter(|(_, command)| is_on(&command.name));
    let commands = commands.map(|(index, _)| command(cluster, index));
    let all = commands.chain((is_on(UPGRADE) && !cluster.has_deploys()).then(|| upgrade(cluster)));
    all.map(|fault| fault.weight(cluster.test.faults.side_weight().max(50))).collect()
}

/// A fault for the hosts that run one of the services for which `fits` holds.
fn on_running_hosts(
    name: &'static str,
    cluster: &Arc<Prepared>,
    fits: impl Fn(&Cluster, ServiceId) -> bool + Send + Sync + 'static,
) -> CustomFault {
    let cluster = cluster.clone();
    CustomFault::new(FaultName::new(name)).only_on(move |run, node| {
        cluster.host(node).is_some_and(|host| fits(&cluster, host.service))
            && Handle::current().is_up(node)
            && Services::new(&cluster, run).read_host(node, |host| host.has_started())
    })
}

/// Runs the command on a host, as `docker exec` does. It may fail, since other faults go on.
fn command(cluster: &Arc<Prepared>, index: usize) -> CustomFault {
    const INSTANT: Duration = Duration::from_millis(1);
    let name: &'static str = cluster.test.operator[index].name.clone().leak();
    let [failed, succeeded] =
        ["failed", "succeeded"].map(|end| Counter::Note(&format!("the command `{name}` {end}")).interned());
    let fits = move |cluster: &Cluster, service| {
        let is_struck = || cluster.test.faults.strikes(&Fault::Own(name.to_owned()), service);
        cluster.test.operator[index].service.map_or_else(is_struck, |own| own == service)
    };
    let mut fault = on_running_hosts(name, cluster, fits).lasts(INSTANT..=INSTANT);
    if let Some(times) = cluster.test.operator[index].per_run {
        let hosts: Vec<_> =
            cluster.hosts.iter().filter(|host| fits(cluster, host.service)).map(|host| host.node).collect();
        fault = fault.per_run(times).among(move |_, _| hosts.clone());
    }
    let cluster = cluster.clone();
    fault.describe(move |_| format!("is given the command `{name}`")).on_begin(move |run, fault| {
        let (services, node, world) = (Services::new(&cluster, run), fault.node, Handle::current());
        services.state.change_quietly(|state| state.has_had_command = true);
        let task = async move {
            let (cluster, command) = (&services.cluster, &services.cluster.test.operator[index]);
            let process = on_host(cluster, cluster.host(node).expect("only hosts are hit"), &command.command);
            let has_succeeded = matches!(timeout(cluster.test.recovery_timeout, process).await, Ok(Ok(())));
            tracing::info!(name, has_succeeded, "operator command ends");
            Handle::current().count(if has_succeeded { succeeded } else { failed }, 1);
            if has_succeeded {
                services.state.change(|state| state.started_spares.extend(command.starts));
            }
        };
        drop(world.spawn_on(
            Owner { node, incarnation: world.incarnation(node) },
            "operator command",
            fault.id,
            task,
        ));
    })
}

/// Sends SIGTERM. When the fault ends, the host is killed if it still runs, and starts with the new command.
fn upgrade(cluster: &Arc<Prepared>) -> CustomFault {
    let fits =
        |cluster: &Cluster, service| cluster.test.upgrades.iter().any(|(upgraded, _)| *upgraded == service);
    let services = {
        let cluster = cluster.clone();
        move |run: &_| Services::new(&cluster, run)
    };
    let (at_begin, at_end) = (services.clone(), services.clone());
    on_running_hosts(UPGRADE, cluster, fits)
        .only_on(move |run, node| {
            services(run)
                .change_host(node, |host| host.upgraded_from.is_none() && !Handle::current().is_paused(node))
        })
        .describe(|_| "is stopped for its upgrade".to_owned())
        .on_begin(move |run, fault| {
            let world = Handle::current();
            at_begin(run)
                .change_host(fault.node, |host| host.upgraded_from = Some(world.incarnation(fault.node)));
            world.shutdown(fault.node);
        })
        .on_end(move |run, fault| {
            let world = Handle::current();
            // Another fault may have restarted it.
            if at_end(run).change_host(fault.node, |host| host.upgraded_from)
                == Some(world.incarnation(fault.node))
            {
                world.kill(fault.node, fault.id);
                world.boot(fault.node);
            }
        })
}
