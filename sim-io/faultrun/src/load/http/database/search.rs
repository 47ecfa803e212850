//! Finds the databases of a server: by the programs that run on the hosts behind it, and by the files of those hosts.

use std::collections::BTreeSet;

use sim_io::NodeId;
use sim_process::inspect::processes;
use sim_runtime::check::Why;

use super::logins::{Server, variables_of};
use super::store::Store;
use super::{mysql_login, postgres, sqlite_files};
use crate::model::cluster::{Host, Service, Storage};
use crate::services::{Services, peers};

/// `server`, the running hosts that it uses, those that they use, and so on.
pub(super) fn hosts_behind(services: &Services, server: NodeId) -> Vec<&Host> {
    let (mut behind, mut others): (Vec<_>, Vec<_>) =
        services.running_hosts().partition(|it| it.node == server);
    let mut visited = 0;
    while let Some(caller) = behind.get(visited).copied() {
        behind.extend(others.extract_if(.., |other| may_use(services, caller, other)));
        visited += 1;
    }
    behind
}

/// A shared volume can hold a Unix socket.
fn may_use(services: &Services, caller: &Host, other: &Host) -> bool {
    let shares = |service: &Service| {
        BTreeSet::from_iter(service.volumes.iter().filter_map(|volume| match &volume.storage {
            Storage::Shared(share) => Some(share.name.clone()),
            _ => None,
        }))
    };
    let service = services.cluster.service_of(caller);

    peers::called(services, caller.node).contains(&other.node)
        || services.cluster.dependencies_of(caller.service).contains(&other.service)
        || !shares(service).is_disjoint(&shares(services.cluster.service_of(other)))
}

/// The databases with tables on `hosts`; at least one.
pub(super) async fn stores(services: &Services, hosts: &[&Host]) -> Result<Vec<Store>, Why> {
    let mut stores = Vec::new();
    let mut first_error = None;
    let mut without_server = hosts.to_vec();
    let mut families = BTreeSet::new();

    for host in hosts {
        // The members of a cluster have the same tables.
        let family = services.cluster.service_of(host).family();
        if families.contains(family) {
            continue;
        }

        let is_user =
            |it: &&Host| it.node == host.node || peers::called(services, it.node).contains(&host.node);
        match on_server(services, host, hosts).await {
            Ok(found) if found.is_empty() => {}
            Ok(found) => {
                stores.extend(found);
                families.insert(family);
                without_server.retain(|it| !is_user(it));
            }
            // A restore of the other databases alone would leave the application's data inconsistent.
            Err(why) if hosts.iter().any(|it| it.node != host.node && is_user(it)) => return Err(why),
            Err(why) => first_error = first_error.or(Some(why)),
        }
    }

    without_server.retain(|host| !processes(host.node).is_empty());
    match sqlite_files::stores(services, &without_server, stores.is_empty()).await {
        Ok(found) => stores.extend(found),
        Err(why) => first_error = first_error.or(Some(why)),
    }

    if stores.is_empty() {
        let none = "no database with tables was found; faultrun reads PostgreSQL, MySQL, MariaDB and SQLite";
        return Err(first_error.unwrap_or_else(|| none.into()));
    }
    Ok(stores)
}

async fn on_server(services: &Services, host: &Host, callers: &[&Host]) -> Result<Vec<Store>, Why> {
    let running = |programs: [&str; 2]| {
        let mut all = processes(host.node).into_iter();
        let process = all.find(|it| programs.iter().any(|name| it.executable().ends_with(name)))?;
        Some(Server {
            services,
            host,
            executable: process.executable(),
            arguments: process.command_line(),
            variables: variables_of(services.version_of(host)),
            of_callers: callers.iter().map(|caller| variables_of(services.version_of(caller))).collect(),
        })
    };

    if let Some(server) = running(["postgres", "postmaster"]) {
        postgres::stores(&server).await
    } else if let Some(server) = running(["mysqld", "mariadbd"]) {
        mysql_login::stores(&server).await
    } else {
        Ok(Vec::new())
    }
}
