//! Runs the `prepare` command of a host once, and keeps the files that it leaves for all runs.
//!
//! Invariant: the files are a function of the cluster file and the programs, since the command runs in a node with a fixed seed.
//! The real machine never sees their names, links or modes.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use faultrun_common::status::{last_lines, refused_calls};
use serde_json::{Value, json};
use sim_cli::internal::out::print_error;
use sim_io::fs::Side;
use sim_io::time::timeout;
use sim_io::{Category, Findings, Invariant, NodeId, Scenario};
use sim_runtime::Handle;
use sim_runtime::details::Details;
use sim_world::fs::inodes::SharedBytes;

use super::saved::{Outcome, Runs, Steps, seed_of};
use super::simulation::surroundings;
use crate::model::cluster::{Cluster, Words};
use crate::model::prepared::{Disks, Prepared};
use crate::model::{Node, Simulation};
use crate::services::at_end::AtEnd;
use crate::services::launch::{error_text, on_host};
use crate::services::status::{self, notes};

#[derive(Default)]
struct Preparation {
    disks: Disks,
    notes: Vec<String>,
}

impl Outcome for Preparation {
    const USES_CLIENT: bool = false;

    fn save(&self, files: &mut Vec<SharedBytes>) -> Option<Value> {
        Some(json!({ "disks": self.disks.save(files)?, "notes": self.notes }))
    }

    fn load(data: &Value, files: &[SharedBytes], cluster: &Cluster) -> Option<Self> {
        let notes = data["notes"].as_array()?.iter().map(|note| note.as_str().map(str::to_owned));
        Some(Self {
            disks: Disks::load(&data["disks"], files, cluster)?,
            notes: notes.collect::<Option<_>>()?,
        })
    }
}

/// Prepares the hosts that have such a command.
pub(crate) fn all(cluster: &Arc<Prepared>, steps: &Steps) -> Result<Disks, String> {
    if cluster.test.prepare.is_empty() {
        return Ok(Disks::default());
    }
    let print = |prepared: &Preparation| {
        prepared.notes.iter().for_each(|note| print_error(&format!("{note} in `prepare`")))
    };
    let prepared = steps.result(cluster, "`prepare`", |runs| {
        let mut prepared = Preparation::default();
        for (service, command) in &cluster.test.prepare {
            for host in cluster.hosts_of(*service) {
                if let Err(why) = one(cluster, host.node, command, &mut prepared, runs) {
                    print(&prepared);
                    return Err(format!("`prepare` of {} {}", host.name, indented(&why)));
                }
            }
        }
        Ok(prepared)
    })?;
    print(&prepared);
    Ok(prepared.disks)
}

/// Indents the later lines of an error, so that every command prints them as lines.
fn indented(text: &str) -> String {
    text.replace("\n  ", "\n").replace('\n', "\n  ")
}

fn one(
    cluster: &Arc<Prepared>,
    node: NodeId,
    command: &Words,
    prepared: &mut Preparation,
    runs: &mut Runs,
) -> Result<(), String> {
    let (limit, ended) = (cluster.test.start_timeout, Arc::new(OnceLock::new()));
    let program = {
        let (cluster, command, ended) = (cluster.clone(), command.clone(), ended.clone());
        move |me: Node| {
            let (mut process, ended) =
                (on_host(&cluster, cluster.host(node).expect("it is a host"), &command), ended.clone());
            // The process is kept, so that the error can say what it waits for.
            async move { drop(ended.set(timeout(limit, &mut process).await.map_err(|_| status::waits(me.id)))) }
        }
    };
    let (name, last_words) = (cluster.name_of(node), Arc::new(OnceLock::new()));
    let kept = last_words.clone();
    let simulation = Simulation::with_parameters("prepare", Default::default())
        .workloads(1, program)
        .node_names(move |_, _| name.clone())
        .observe(move |_, world| world.attach(keep_last_words(world.handle(), kept.clone())))
        .duration(Duration::ZERO);
    let simulation = surroundings(cluster, simulation);
    let seed = seed_of("prepare", &cluster.name_of(node));
    let mut snapshot = simulation.snapshot(&simulation.timeline(seed), None, Side::Visible);
    let report = snapshot.report.as_ref().expect("a snapshot has a report");
    runs.note(report);
    prepared.notes.extend(notes(&report.coverage));
    let with_notes = |text, waits| {
        Details::new(text).notes(waits).notes(last_words.get().cloned().unwrap_or_default()).to_string()
    };
    match (report.findings.first(), ended.get()) {
        (Some(failure), _) if failure.category == Category::Hung => {
            Err(with_notes(format!("hangs: {}", failure.evidence), None))
        }
        (Some(failure), _) => {
            Err(with_notes(format!("fails: {}: {}", failure.property, failure.evidence), None))
        }
        (None, Some(Ok(Ok(())))) => {
            prepared.disks.add(node, snapshot.disks.swap_remove(0).1);
            Ok(())
        }
        (None, Some(Ok(Err(error)))) => {
            Err(format!("ends with {}{}", error_text(error), status::stacks(&report.coverage)))
        }
        (None, Some(Err(waits))) => {
            Err(with_notes(format!("does not end within {limit:?} (`start_timeout`)"), waits.clone()))
        }
        (None, None) => Err(with_notes("was stopped before its end".to_owned(), None)),
    }
}

/// Keeps the last lines and the refused calls of the command, however its run ends.
fn keep_last_words(world: Handle, kept: Arc<OnceLock<Vec<String>>>) -> impl Invariant {
    AtEnd("last words", move |_: &mut Findings| {
        let nodes = (1..world.node_count()).map(NodeId);
        let lines = nodes.filter_map(|node| last_lines(&world, node));
        _ = kept.set(lines.chain(refused_calls(&world)).collect());
    })
}
