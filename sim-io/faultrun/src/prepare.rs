//! Runs the `prepare` command of a host once, and keeps the files that it leaves for all runs.
//!
//! Invariant: the files are a function of the cluster file and the programs, since the command runs in a node with a fixed seed.
//! They stay in memory, so the real machine never sees their names, links or modes.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use sim_io::fs::{InitialDisk, Side};
use sim_io::time::timeout;
use sim_io::{NodeId, Scenario, Simulation};

use crate::cluster::{Cluster, Words};
use crate::exec::print_notes;
use crate::run::{error_text, on_host};
use crate::simulation::surroundings;

/// Prepares the hosts that have such a command.
pub(crate) fn all(cluster: &Arc<Cluster>) -> Result<(), String> {
    for (service, command) in &cluster.test.prepare {
        for host in cluster.hosts_of(*service) {
            let prepared = one(cluster, host.node, command)
                .map_err(|why| format!("`prepare` of {} {why}", host.name))?;
            host.prepared.set(prepared).expect("a cluster is prepared once");
        }
    }
    Ok(())
}

fn one(cluster: &Arc<Cluster>, node: NodeId, command: &Words) -> Result<InitialDisk, String> {
    let (limit, ended) = (cluster.test.start_timeout, Arc::new(OnceLock::new()));
    let program = {
        let (cluster, command, ended) = (cluster.clone(), command.clone(), ended.clone());
        move |_| {
            let (process, ended) =
                (on_host(&cluster, cluster.host(node).expect("it is a host"), &command), ended.clone());
            async move { drop(ended.set(timeout(limit, process).await)) }
        }
    };
    let simulation =
        surroundings(cluster, Simulation::new("prepare").workloads(1, program).duration(Duration::ZERO));
    let mut snapshot = simulation.snapshot(&simulation.timeline(1), None, Side::Visible);
    let report = snapshot.report.as_ref().expect("a snapshot has a report");
    print_notes(&report.coverage, " in `prepare`");
    if let (Some(failure), Some(_)) = (report.findings.first(), ended.get()) {
        return Err(format!("fails: {}: {}", failure.property, failure.evidence));
    }
    match ended.get() {
        Some(Ok(Ok(()))) => {}
        Some(Ok(Err(error))) => return Err(format!("ends with {}", error_text(error))),
        Some(Err(_)) => return Err(format!("does not end within {limit:?} (`start_timeout`)")),
        None => return Err("hangs without a system call, or was killed from outside".to_owned()),
    }
    Ok(snapshot.disks.swap_remove(0).1.into())
}
