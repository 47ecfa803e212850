//! Ends a run whose cluster does not start or does not recover.

use std::time::Duration;

use sim_io::time::{sleep, timeout};
use sim_io::{Category, Phase};
use sim_runtime::Handle;
use sim_runtime::task::task;

use super::scope;
use crate::load::workload::{open_calls, tally};
use crate::load::{self, Context, Stage};
use crate::model::pace;
use crate::services::supervisor::absent;
use crate::services::{dead_calls, devices, first_start, give_up, status};

/// Returns when every client has been answered. Otherwise the run ends.
pub(crate) async fn start(context: &Context) {
    let limit = context.cluster.test.start_timeout;
    sleep(Duration::from_millis(context.run.config().work_from_ms)).await;
    if timeout(limit, context.until_all_reach(Stage::Working)).await.is_err() {
        let (shape, cause) = obstacle(context);
        let notes = status::notes_on_start(&context.services, load::status::starting_nodes(context))
            + &first_start::note(&context.services);
        give_up(
            Category::Stuck,
            "start",
            &shape,
            format!("not ready within {limit:?} (`start_timeout`): {cause}{notes}"),
        );
        return std::future::pending().await;
    }
    tracing::info!("the cluster is ready");
    context.services.state.change(|state| state.ready_ns = Some(Handle::current().now_ns()));
}

/// Holds the faults back until the cluster is ready.
pub(crate) async fn before_faults(context: Context) {
    devices::ease(&context.services);
    first_start::interrupt(&context.services).await;
    start(&context).await;
    devices::use_drawn(&context.services);
    sleep(context.calm()).await;
    context.services.state.change(|state| state.has_faults = true);
}

pub(crate) fn at_phase(context: Context, phase: Phase) {
    if phase == Phase::Recovery {
        devices::ease(&context.services);
        context
            .services
            .state
            .change(|state| (state.has_faults, state.healed_ns) = (false, Some(Handle::current().now_ns())));
        drop(task("recovery deadline").spawn(watch_recovery(context)));
    } else if phase == Phase::End {
        tally::judge(&context);
        scope::judge(&context.services);
    }
}

async fn watch_recovery(context: Context) {
    let test = &context.cluster.test;
    let limit = context.patience();
    let allowance = pace::client_allowance(test, Duration::from_nanos(Handle::current().now_ns()));
    context.allow(allowance);
    let deadline = || Duration::from_nanos(context.state.read(|state| state.waits_from_ns)) + limit;
    while let left = deadline().saturating_sub(Duration::from_nanos(Handle::current().now_ns()))
        && !left.is_zero()
    {
        sleep(left).await;
    }
    let (shape, cause) = obstacle(&context);
    let for_client = if allowance.is_zero() {
        String::new()
    } else {
        format!(", and {} s for the client", allowance.as_secs())
    };
    // Without a client, slow faults leave no backlog.
    let slowness =
        test.load.has_client().then(|| devices::slow_settings(&context.services)).unwrap_or_default();
    let open_call = absent(&context.services)
        + &open_calls::note(&context)
        + &dead_calls::note(&context.services).unwrap_or_default();
    let source = context.source_of_patience();
    let evidence = format!("{limit:?} after the faults ({source}{for_client}), {cause}{open_call}{slowness}");
    give_up(Category::Stuck, "recovery", &shape, evidence);
}

/// What the run waits for: as the shape of a failure, and in full.
fn obstacle(context: &Context) -> (String, String) {
    let of_services = context.services.state.read(|state| status::obstacle(&context.services, state));
    of_services.unwrap_or_else(|| context.state.read(|state| load::status::obstacle(context, state)))
}
