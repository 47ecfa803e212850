//! What each client waits for: for the status of a slow run, and for the evidence of one that is stuck.

use sim_io::NodeId;
use sim_runtime::Handle;
use sim_runtime::details::Details;

use super::state::{ClientState, Context, Stage, State};
use crate::model::workload::Workload;
use crate::services::status::{Obstacle, note_threads, of_host};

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
            Some(error) => format!("waits for `setup`, which has ended with {}", error.summary),
            None if hosts.is_empty() => "waits for `setup`".to_owned(),
            None => format!("waits for {} to be healthy", hosts.join(", ")),
        });
    }
    let client = state.clients.get(&node);
    let last =
        client.and_then(|client| client.trouble.as_ref()).map(|trouble| format!(": {}", trouble.sentence));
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

/// What the load waits for, while the services are healthy.
pub(crate) fn obstacle(context: &Context, state: &State) -> Obstacle {
    let (cluster, plain) =
        (&context.cluster, |subject, text: &str| Obstacle::new(subject, Details::new(text.to_owned())));
    if let Some(obstacle) = &state.awaited {
        return obstacle.clone();
    }
    if !state.is_set_up {
        let (cause, details) = match &state.setup_error {
            Some(error) => (error.kind(), error.to_details("`setup` ends with".to_owned())),
            None => ("it does not end".to_owned(), Details::new("`setup` does not end".to_owned())),
        };
        return Obstacle { cause: Some(cause), ..Obstacle::new("set-up", details) };
    }
    let waiting = [Stage::Working, Stage::Reading, Stage::Finished]
        .map(|stage| context.client_before(stage, state).zip(Some(stage)));
    let Some((client, stage)) = waiting.into_iter().flatten().next() else {
        return plain("check", "the final check does not end");
    };
    let further_server = state.clients.get(&client).and_then(|client| client.further_server);
    let (name, server) = (cluster.client_title(client), further_server.unwrap_or(cluster.server_of(client)));
    if cluster.test.load.workload().is_none() {
        let deadlock = note_threads(client);
        let advice = deadlock.is_none().then_some("if it only needs more time, raise `recovery_timeout`");
        let details = (Details::new(format!("{name} does not end")).on(client))
            .notes(context.services.last_lines(client))
            .notes(deadlock)
            .advice(advice.map(str::to_owned));
        return Obstacle::new(&cluster.with_kind("client", client), details);
    }
    let what = match (cluster.test.load.workload(), stage) {
        (Some(Workload::Lock { .. }), _) => "the lock cannot be taken",
        (Some(Workload::UniqueIds), _) => "no id is generated",
        (_, Stage::Reading) => "no write is acknowledged",
        _ => "a server does not answer reads",
    };
    let (mut details, has_no_answer) = match state.clients.get(&client) {
        Some(ClientState { trouble: Some(trouble), has_timed_out, .. }) => (trouble.clone(), *has_timed_out),
        _ => (Details::new("no answer yet".to_owned()), true),
    };
    let advice = if stage == Stage::Working && has_no_answer {
        Some("a client must print each answer as one line, and flush it")
    } else {
        further_server
            .map(|_| "each host in `servers` must answer reads, also one without a client of its own")
    };
    details
        .sentence
        .insert_str(0, &format!("{what}: for {name}, which was given {}, ", cluster.name_of(server)));
    Obstacle::new(
        what,
        details.on(server).notes(context.services.last_lines(server)).advice(advice.map(str::to_owned)),
    )
}
