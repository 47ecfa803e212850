//! What each host and client waits for: for the status of a slow run, and as notes on a start that has failed.
//!
//! Invariant: all of this only reads.

use sim_io::NodeId;
use sim_runtime::Handle;
use sim_runtime::verdict::NOTE;

use super::state::{Context, Stage, State};
use crate::cluster::{Condition, Host};

/// Adds the state of each node to the status of the run.
pub(crate) fn describe_nodes(context: Context, world: &Handle) {
    world.describe_nodes(move |node, summary| {
        summary.state = context.read(|state| match context.cluster.host(node) {
            Some(host) => Some(of_host(&context, host, state)),
            None => of_client(&context, node, state),
        });
    });
}

fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or_default().trim_end_matches("; it printed:")
}

fn of_host(context: &Context, host: &Host, state: &State) -> String {
    let service = context.cluster.service_of(host);
    let Some(known) = state.hosts.get(&host.node).filter(|known| known.has_started) else {
        return match awaited_dependencies(context, host, state) {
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
pub(super) fn awaited_dependencies(context: &Context, host: &Host, state: &State) -> Option<String> {
    let awaited = |other: &Host, condition: Condition| {
        let known = state.hosts.get(&other.node);
        let (holds, verb) = match condition {
            Condition::Started => (known.is_some_and(|known| known.has_started), "start"),
            Condition::Healthy => (known.is_some_and(|known| known.was_healthy), "be healthy"),
            Condition::Completed => (known.is_some_and(|known| known.has_completed), "complete"),
        };
        (!holds).then(|| format!("{} to {verb}", other.name))
    };
    let all: Vec<_> = (context.cluster.service_of(host).depends_on.iter())
        .flat_map(|(on, condition)| {
            context.cluster.hosts_of(*on).filter_map(move |other| awaited(other, *condition))
        })
        .collect();
    (!all.is_empty()).then(|| format!("{} (`depends_on`)", all.join(", ")))
}

/// `None` for the node that only stands for a client in a run without one.
fn of_client(context: &Context, node: NodeId, state: &State) -> Option<String> {
    context.cluster.test.client.as_ref()?;
    if !state.is_set_up {
        let hosts: Vec<_> = context.unhealthy_hosts(state).map(|host| host.name.as_str()).collect();
        return Some(match &state.setup_error {
            Some(error) => format!("waits for `setup`, which has ended with {}", first_line(error)),
            None if hosts.is_empty() => "waits for `setup`".to_owned(),
            None => format!("waits for {} to be healthy", hosts.join(", ")),
        });
    }
    let client = state.clients.get(&node);
    let last =
        client.and_then(|client| client.trouble.as_ref()).map(|trouble| format!(": {}", first_line(trouble)));
    let doing = match client.map(|client| client.stage).unwrap_or_default() {
        Stage::Starting => "waits for its first answer",
        Stage::Working if state.ready_ns.is_none() => "waits for the other clients",
        Stage::Working => "is working",
        Stage::Writing => "waits for a write after the faults",
        Stage::Recovered | Stage::Reading => "makes its last operations",
        Stage::Finished => "has finished",
    };
    Some(format!("{doing}{}", last.unwrap_or_default()))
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
pub(super) fn notes_on_start(context: &Context) -> String {
    const SHOWN_NODES: usize = 3;
    let nodes: Vec<NodeId> = context.read(|state| {
        let hosts: Vec<_> = context.unhealthy_hosts(state).map(|host| host.node).collect();
        match context.client_before(Stage::Working, state) {
            Some(client) if hosts.is_empty() && context.cluster.test.client.is_some() => {
                vec![client, context.cluster.server_of(client)]
            }
            _ => hosts,
        }
    });
    let waits = nodes.into_iter().map(waits).filter(|note| !note.is_empty()).take(SHOWN_NODES);
    waits.collect::<String>() + &refused_calls(&Handle::current())
}
