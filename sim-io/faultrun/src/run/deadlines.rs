//! Ends a run whose cluster does not start or does not recover.

use std::time::Duration;

use sim_io::time::{sleep, timeout};
use sim_io::{Category, NodeId, Phase};
use sim_runtime::Handle;
use sim_runtime::task::task;
use sim_runtime::verdict::NOTE;

use super::clientless::scope;
use super::host::absent;
use super::sparing::how_to_spare;
use super::state::{ClientState, Context, Stage, State};
use super::{dead_calls, devices, first_start, open_calls, status, tally};
use crate::cluster::Host;
use crate::pace;
use crate::workload::Workload;

/// Reports a failure after which the run can show nothing more.
pub(super) fn give_up(category: Category, property: &str, shape: &str, evidence: String) {
    let world = Handle::current();
    world.fail(category, property, shape, evidence);
    world.end_run();
}

/// Returns when every client has been answered. Otherwise the run ends.
pub(crate) async fn start(context: &Context) {
    let limit = context.cluster.test.start_timeout;
    sleep(Duration::from_millis(context.run.config().work_from_ms)).await;
    if timeout(limit, context.until(|state| context.client_before(Stage::Working, state).is_none()))
        .await
        .is_err()
    {
        let (shape, cause) = context.read(|state| obstacle(context, state));
        let notes = status::notes_on_start(context) + &first_start::note(context);
        give_up(
            Category::Stuck,
            "start",
            &shape,
            format!("not ready within {limit:?} (`start_timeout`): {cause}{notes}"),
        );
        return std::future::pending().await;
    }
    tracing::info!("the cluster is ready");
    context.change(|state| state.ready_ns = Some(Handle::current().now_ns()));
}

/// Holds the faults back until the cluster is ready.
pub(crate) async fn before_faults(context: Context) {
    devices::ease(&context);
    first_start::interrupt(&context).await;
    start(&context).await;
    devices::use_drawn(&context);
    sleep(context.calm()).await;
    context.change(|state| state.has_faults = true);
}

pub(crate) fn at_phase(context: Context, phase: Phase) {
    if phase == Phase::Recovery {
        devices::ease(&context);
        context
            .change(|state| (state.has_faults, state.healed_ns) = (false, Some(Handle::current().now_ns())));
        drop(task("recovery deadline").spawn(watch_recovery(context)));
    } else if phase == Phase::End {
        match context.cluster.test.client {
            Some(_) => tally::judge(&context),
            None => scope::judge(&context),
        }
    }
}

async fn watch_recovery(context: Context) {
    let test = &context.cluster.test;
    let limit = context.patience();
    let allowance = pace::client_allowance(test, Duration::from_nanos(Handle::current().now_ns()));
    context.allow(allowance);
    let deadline = || Duration::from_nanos(context.read(|state| state.waits_from_ns)) + limit;
    while let left = deadline().saturating_sub(Duration::from_nanos(Handle::current().now_ns()))
        && !left.is_zero()
    {
        sleep(left).await;
    }
    let (shape, cause) = context.read(|state| obstacle(&context, state));
    let for_client = if allowance.is_zero() {
        String::new()
    } else {
        format!(", and {} s for the client", allowance.as_secs())
    };
    // Without a client, slow faults leave no backlog.
    let slowness = test.client.as_ref().map(|_| devices::slow_settings(&context)).unwrap_or_default();
    let open_call =
        absent(&context) + &open_calls::note(&context) + &dead_calls::note(&context).unwrap_or_default();
    let source = context.source_of_patience();
    let evidence = format!("{limit:?} after the faults ({source}{for_client}), {cause}{open_call}{slowness}");
    give_up(Category::Stuck, "recovery", &shape, evidence);
}

/// What the run waits for: as the shape of a failure, and in full.
fn obstacle(context: &Context, state: &State) -> (String, String) {
    let cluster = &context.cluster;
    let has_started = |node: NodeId| state.hosts.get(&node).is_some_and(|host| host.has_started);
    // Many applications are unhealthy only because their database is.
    let has_excuse = |host: &Host| {
        let is_needed =
            |other: &Host| cluster.service_of(host).depends_on.iter().any(|(on, _)| *on == other.service);
        cluster.test.client.is_none() && context.unhealthy_hosts(state).any(is_needed)
    };
    if let Some(host) =
        context.unhealthy_hosts(state).min_by_key(|host| (!has_started(host.node), has_excuse(host)))
    {
        let trouble = match state.hosts.get(&host.node).and_then(|host| host.trouble.clone()) {
            Some(trouble) => trouble,
            None if has_started(host.node) => {
                format!("it has passed no check{}", context.last_lines(host.node))
            }
            None => {
                let awaited = status::awaited_dependencies(context, host, state);
                format!("it waits for {}", awaited.as_deref().unwrap_or("`depends_on`"))
            }
        };
        return (
            format!("{} is not healthy", cluster.service_of(host).name),
            format!("{} is not healthy: {trouble}{}", host.name, how_to_spare(context, host)),
        );
    }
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
    if cluster.test.workload.is_none() {
        let help = format!("{NOTE}if it only needs more time, raise `recovery_timeout`");
        return (
            cluster.with_kind("client", client),
            format!("{name} does not end{}{help}", context.last_lines(client)),
        );
    }
    let what = match (cluster.test.workload, stage) {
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
    let lines = context.last_lines(server);
    (
        what.to_owned(),
        format!("{what}: for {name}, which was given {}, {trouble}{lines}{help}", cluster.name_of(server)),
    )
}
