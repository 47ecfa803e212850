//! What each host waits for: for the status of a slow run, and as notes on a start that has failed.
//!
//! Invariant: all of this only reads.

use sim_io::NodeId;
use sim_runtime::Handle;
use sim_runtime::counter::Counter;
use sim_runtime::device::Coverage;
use sim_runtime::stacks::as_note;
use sim_runtime::verdict::NOTE;

use super::sparing::how_to_spare;
use super::state::{Services, State};
use crate::model::cluster::{Condition, Host};

pub(crate) fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or_default().trim_end_matches("; it printed:")
}

pub(crate) fn of_host(services: &Services, host: &Host, state: &State) -> String {
    let service = services.cluster.service_of(host);
    let Some(known) = state.hosts.get(&host.node).filter(|known| known.has_started) else {
        return match awaited_dependencies(services, host, state) {
            Some(awaited) => format!("waits for {awaited}"),
            None => "has not started".to_owned(),
        };
    };
    let last = known.trouble.as_ref().map(|trouble| format!(": {}", first_line(trouble))).unwrap_or_default();
    if known.has_completed {
        "has exited with status 0".to_owned()
    } else if state.running_since(host.node).is_none() {
        format!("waits to be restarted{last}")
    } else if known.healthy.is_some() {
        "is healthy".to_owned()
    } else if known.finished_hooks < service.post_start.len() {
        "waits for `post_start`".to_owned()
    } else if service.health.is_some() {
        format!("waits for its health check{last}")
    } else {
        format!("has no open port yet{last}")
    }
}

/// The conditions of `depends_on` that do not hold yet.
pub(crate) fn awaited_dependencies(services: &Services, host: &Host, state: &State) -> Option<String> {
    let awaited = |other: &Host, condition: Condition| {
        let known = state.hosts.get(&other.node);
        let (holds, verb) = match condition {
            Condition::Started => (known.is_some_and(|known| known.has_started), "start"),
            Condition::Healthy => (known.is_some_and(|known| known.was_healthy), "be healthy"),
            Condition::Completed => (known.is_some_and(|known| known.has_completed), "complete"),
        };
        (!holds).then(|| format!("{} to {verb}", other.name))
    };
    let all: Vec<_> = (services.cluster.service_of(host).depends_on.iter())
        .flat_map(|(on, condition)| {
            services.cluster.hosts_of(*on).filter_map(move |other| awaited(other, *condition))
        })
        .collect();
    (!all.is_empty()).then(|| format!("{} (`depends_on`)", all.join(", ")))
}

fn note(title: &str, lines: &[String]) -> String {
    if lines.is_empty() { String::new() } else { format!("{NOTE}{title}:\n    {}", lines.join("\n    ")) }
}

/// A note with the last lines of a node; empty if it has printed nothing.
pub(crate) fn last_lines(world: &Handle, node: NodeId) -> String {
    note(&format!("{} last printed", world.node_summary(node).name), &world.last_lines(node))
}

/// A note with the calls in which the processes of a node wait.
pub(crate) fn waits(node: NodeId) -> String {
    note(
        &format!("the processes of {}", Handle::current().node_summary(node).name),
        &sim_process::waits_of(node),
    )
}

/// Notes with the refused calls of all nodes. Nodes with the same calls share one.
pub(crate) fn refused_calls(world: &Handle) -> String {
    let mut groups: Vec<(Vec<String>, Vec<String>)> = Vec::new();
    for node in (1..world.node_count()).map(NodeId) {
        let (calls, name) = (world.calls_refused_to(node), world.node_summary(node).name);
        match groups.iter_mut().find(|(known, _)| *known == calls) {
            Some((_, names)) => names.push(name),
            None if calls.is_empty() => {}
            None => groups.push((calls, vec![name])),
        }
    }
    let note = |(calls, names): &(Vec<String>, Vec<String>)| {
        format!("{NOTE}refused system calls (not simulated) of {}: {}", names.join(", "), calls.join(", "))
    };
    groups.iter().map(note).collect()
}

/// Notes on a cluster that is not ready: the waits of the nodes that hold it up, and all refused calls.
pub(crate) fn notes_on_start(services: &Services, of_load: Vec<NodeId>) -> String {
    const SHOWN_NODES: usize = 3;
    let hosts = services.unhealthy_nodes();
    let nodes = if hosts.is_empty() { of_load } else { hosts };
    let waits = nodes.into_iter().map(waits).filter(|note| !note.is_empty()).take(SHOWN_NODES);
    waits.collect::<String>() + &refused_calls(&Handle::current())
}

/// What the run waits for: as the shape of a failure, and in full.
pub(crate) fn obstacle(services: &Services, state: &State) -> Option<(String, String)> {
    let cluster = &services.cluster;
    let has_started = |node: NodeId| state.hosts.get(&node).is_some_and(|host| host.has_started);
    // Many applications are unhealthy only because their database is.
    let has_excuse = |host: &Host| {
        let is_needed =
            |other: &Host| cluster.service_of(host).depends_on.iter().any(|(on, _)| *on == other.service);
        !cluster.test.load.has_client() && services.unhealthy_hosts(state).any(is_needed)
    };
    let host =
        services.unhealthy_hosts(state).min_by_key(|host| (!has_started(host.node), has_excuse(host)))?;
    let trouble = match state.hosts.get(&host.node).and_then(|host| host.trouble.clone()) {
        Some(trouble) => trouble,
        None if has_started(host.node) => {
            format!("it has passed no check{}", services.last_lines(host.node))
        }
        None => {
            let awaited = awaited_dependencies(services, host, state);
            format!("it waits for {}", awaited.as_deref().unwrap_or("`depends_on`"))
        }
    };
    Some((
        format!("{} is not healthy", cluster.service_of(host).name),
        format!("{} is not healthy: {trouble}{}", host.name, how_to_spare(services, host)),
    ))
}

/// Prints the notes of a run that has no summary. `suffix` says which run it is.
pub(crate) fn notes(coverage: &Coverage) -> Vec<String> {
    let notes = coverage.counters().filter(|(counter, _)| matches!(counter, Counter::Note(_)));
    notes.map(|(counter, _)| counter.shown().to_string()).collect()
}

/// The stacks of the crashes in a run without a failure, as notes for the end of an error.
pub(crate) fn stacks(coverage: &Coverage) -> String {
    let note = |(counter, _)| if let Counter::Stack(text) = counter { Some(as_note(text)) } else { None };
    coverage.counters().filter_map(note).collect()
}
