//! What each client waits for: for the status of a slow run, and for the evidence of one that is stuck.

use sim_io::NodeId;
use sim_runtime::Handle;
use sim_runtime::verdict::NOTE;

use super::state::{ClientState, Context, Stage, State};
use crate::model::workload::Workload;
use crate::services::status::{first_line, of_host};

/// Adds the state of each node to the status of the run.
pub(crate) fn describe_nodes(context: Context, world: &Handle) {
    world.describe_nodes(move |node, summary| {
        summary.state = context.state.read(|state| match context.cluster.host(node) {
            Some(host) => Some(context.services.state.read(|state| of_host(&context.services, host, state))),
            None => of_client(&context, node, state),
        });
    });
}

/// `None` for the node that only stands for a client in a run without one.
fn of_client(context: &Context, node: NodeId, state: &State) -> Option<String> {
    context.cluster.test.load.programs().first()?;
    if !state.is_set_up {
        let hosts: Vec<_> = context
            .services
            .unhealthy_nodes()
            .into_iter()
            .map(|node| context.cluster.name_of(node))
            .collect();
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
        Stage::Working if context.services.ready_ns().is_none() => "waits for the other clients",
        Stage::Working => "is working",
        Stage::Writing => "waits for a write after the faults",
        Stage::Recovered | Stage::Reading => "makes its last operations",
        Stage::Finished => "has finished",
    };
    Some(format!("{doing}{}", last.unwrap_or_default()))
}

/// The first client that has not been answered, and its server.
pub(crate) fn starting_nodes(context: &Context) -> Vec<NodeId> {
    let client = context.state.read(|state| context.client_before(Stage::Working, state));
    let client = client.filter(|_| context.cluster.test.load.has_client());
    client.into_iter().flat_map(|client| [client, context.cluster.server_of(client)]).collect()
}

/// What the run waits for: as the shape of a failure, and in full.
pub(crate) fn obstacle(context: &Context, state: &State) -> (String, String) {
    let cluster = &context.cluster;
    if let Some(evidence) = &state.awaited {
        return (evidence.clone(), evidence.clone());
    }
    if !state.is_set_up {
        let end = state
            .setup_error
            .as_ref()
            .map_or("does not end".to_owned(), |error| format!("ends with {error}"));
        return ("set-up".to_owned(), format!("`setup` {end}"));
    }
    let waiting = [Stage::Working, Stage::Reading, Stage::Finished]
        .map(|stage| context.client_before(stage, state).zip(Some(stage)));
    let Some((client, stage)) = waiting.into_iter().flatten().next() else {
        return ("check".to_owned(), "the final check does not end".to_owned());
    };
    let further_server = state.clients.get(&client).and_then(|client| client.further_server);
    let (name, server) = (cluster.client_title(client), further_server.unwrap_or(cluster.server_of(client)));
    if cluster.test.load.workload().is_none() {
        let help = format!("{NOTE}if it only needs more time, raise `recovery_timeout`");
        return (
            cluster.with_kind("client", client),
            format!("{name} does not end{}{help}", context.services.last_lines(client)),
        );
    }
    let what = match (cluster.test.load.workload(), stage) {
        (Some(Workload::Lock { .. }), _) => "the lock cannot be taken",
        (Some(Workload::UniqueIds), _) => "no id is generated",
        (_, Stage::Reading) => "no write is acknowledged",
        _ => "a server does not answer reads",
    };
    let (trouble, has_no_answer) = match state.clients.get(&client) {
        Some(ClientState { trouble: Some(trouble), has_timed_out, .. }) => (trouble.as_str(), *has_timed_out),
        _ => ("no answer yet", true),
    };
    let is_silent = stage == Stage::Working && has_no_answer;
    let help = if is_silent {
        format!("{NOTE}a client must print each answer as one line, and flush it")
    } else if further_server.is_some() {
        format!("{NOTE}each host in `servers` must answer reads, also one without a client of its own")
    } else {
        String::new()
    };
    let lines = context.services.last_lines(server);
    (
        what.to_owned(),
        format!("{what}: for {name}, which was given {}, {trouble}{lines}{help}", cluster.name_of(server)),
    )
}
