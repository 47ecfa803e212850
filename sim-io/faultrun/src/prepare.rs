//! Runs the `prepare` command of a host once, and keeps the files that it leaves for all runs.
//!
//! Invariant: the files are a function of the cluster file and the programs, since the command runs in a node with a fixed seed.
//! The real machine never sees their names, links or modes.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use serde_json::{Value, json};
use sim_cli::out::print_error;
use sim_images::{Cache, Tree};
use sim_io::fs::Side;
use sim_io::time::timeout;
use sim_io::{NodeId, Scenario};

use crate::cluster::{Cluster, Words};
use crate::exec::notes;
use crate::run::{error_text, on_host};
use crate::saved::{Disks, Outcome, Runs, Steps};
use crate::simulation::{Simulation, surroundings};

#[derive(Default)]
struct Prepared {
    disks: Disks,
    notes: Vec<String>,
}

impl Outcome for Prepared {
    fn save(&self, cache: &Cache, trees: &mut Vec<Tree>) -> Option<Value> {
        Some(json!({ "disks": self.disks.save(cache, trees)?, "notes": self.notes }))
    }

    fn load(data: &Value, trees: &[Tree], cluster: &Cluster) -> Option<Self> {
        let notes = data["notes"].as_array()?.iter().map(|note| note.as_str().map(str::to_owned));
        Some(Self {
            disks: Disks::load(&data["disks"], trees, cluster)?,
            notes: notes.collect::<Option<_>>()?,
        })
    }
}

/// Prepares the hosts that have such a command.
pub(crate) fn all(cluster: &Arc<Cluster>, steps: &Steps) -> Result<(), String> {
    if cluster.test.prepare.is_empty() {
        return Ok(());
    }
    let print = |prepared: &Prepared| {
        prepared.notes.iter().for_each(|note| print_error(&format!("{note} in `prepare`")))
    };
    let prepared = steps.result(cluster, "`prepare`", |runs| {
        let mut prepared = Prepared::default();
        for (service, command) in &cluster.test.prepare {
            for host in cluster.hosts_of(*service) {
                if let Err(why) = one(cluster, host.node, command, &mut prepared, runs) {
                    print(&prepared);
                    return Err(format!("`prepare` of {} {why}", host.name));
                }
            }
        }
        Ok(prepared)
    })?;
    print(&prepared);
    cluster.prepared.set(prepared.disks).expect("a cluster is prepared once");
    Ok(())
}

fn one(
    cluster: &Arc<Cluster>,
    node: NodeId,
    command: &Words,
    prepared: &mut Prepared,
    runs: &mut Runs,
) -> Result<(), String> {
    let (limit, ended) = (cluster.test.start_timeout, Arc::new(OnceLock::new()));
    let program = {
        let (cluster, command, ended) = (cluster.clone(), command.clone(), ended.clone());
        move |_| {
            let (process, ended) =
                (on_host(&cluster, cluster.host(node).expect("it is a host"), &command), ended.clone());
            async move { drop(ended.set(timeout(limit, process).await)) }
        }
    };
    let simulation = surroundings(
        cluster,
        Simulation::with_parameters("prepare", Default::default())
            .workloads(1, program)
            .duration(Duration::ZERO),
    );
    let mut snapshot = simulation.snapshot(&simulation.timeline(1), None, Side::Visible);
    let report = snapshot.report.as_ref().expect("a snapshot has a report");
    runs.note(report);
    prepared.notes.extend(notes(&report.coverage));
    if let (Some(failure), Some(_)) = (report.findings.first(), ended.get()) {
        return Err(format!("fails: {}: {}", failure.property, failure.evidence));
    }
    match ended.get() {
        Some(Ok(Ok(()))) => {}
        Some(Ok(Err(error))) => {
            return Err(format!("ends with {}{}", error_text(error), crate::exec::stacks(&report.coverage)));
        }
        Some(Err(_)) => return Err(format!("does not end within {limit:?} (`start_timeout`)")),
        None => return Err("hangs without a system call, or was killed from outside".to_owned()),
    }
    prepared.disks.add(node, snapshot.disks.swap_remove(0).1);
    Ok(())
}
