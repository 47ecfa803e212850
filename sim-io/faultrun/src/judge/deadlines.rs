//! Ends a run whose cluster does not start or does not recover.

use std::time::Duration;

use sim_io::time::sleep;
use sim_io::{Category, Phase, select};
use sim_process::time_shares;
use sim_runtime::Handle;
use sim_runtime::task::task;
use sim_world::nemesis::treat_as_client;

use super::scope;
use super::services::{overdue, unreachable};
use crate::load::templates::testing_hosts;
use crate::load::workload::open_calls;
use crate::load::{self, Context, Stage, tally};
use crate::model::pace;
use crate::services::status::{self, Obstacle};
use crate::services::{dead_calls, devices, first_start, give_up, ports};

const PORT_POLL: Duration = Duration::from_millis(100);

/// Returns when every client has been answered, and the published ports are open. Otherwise the run ends.
pub(crate) async fn start(context: &Context) {
    let (services, limit) = (&context.services, context.cluster.test.start_timeout);
    let work_from = Duration::from_millis(context.run.config().work_from_ms);
    let from_ns = Handle::current().now_ns() + work_from.as_nanos() as u64;
    let ready = async {
        sleep(work_from).await;
        context.until_all_reach(Stage::Working).await;
        while unreachable(services).is_some() {
            sleep(PORT_POLL).await;
        }
    };
    let obstacle = select! {
        () = ready => None,
        obstacle = overdue(services, limit) => Some(obstacle),
        obstacle = overdue_load(context, || from_ns, limit) => unreachable(services).or(Some(obstacle)),
    };
    if let Some(obstacle) = obstacle {
        let notes = status::notes_on_start(services, load::status::starting_nodes(context));
        end_as_stuck("start", &format!("not ready within {limit:?} (`start_timeout`): "), obstacle, notes);
        return std::future::pending().await;
    }
    ports::remember(services);
    let spared = testing_hosts(services);
    spared.iter().copied().for_each(treat_as_client);
    scope::report(services, &spared);
    tracing::info!("the cluster is ready");
    services.state.change(|state| {
        state.ready_ns = Some(Handle::current().now_ns());
        state.hosts.values_mut().for_each(|host| host.restarts.postponed_ns = None);
    });
}

/// Holds the faults back until the cluster is ready.
pub(crate) async fn before_faults(context: Context) {
    time_shares::begin_part(Some("boots"));
    devices::ease(&context.services);
    first_start::interrupt(&context.services).await;
    start(&context).await;
    if context.run.parameters().pairs.is_some() {
        time_shares::begin_part(Some("pairs"));
        return;
    }
    time_shares::begin_part(Some("faults"));
    devices::use_drawn(&context.services);
    sleep(context.calm()).await;
    context.services.state.change(|state| state.has_faults = true);
}

pub(crate) fn at_phase(context: Context, phase: Phase) {
    if phase == Phase::Recovery {
        time_shares::begin_part(Some("recovery"));
        devices::ease(&context.services);
        let now_ns = Handle::current().now_ns();
        context.services.state.change(|state| {
            state.end_outage();
            (state.has_faults, state.healed_ns, state.recovered_ns) = (false, Some(now_ns), now_ns)
        });
        drop(task("recovery deadline").spawn(watch_recovery(context)));
    } else if phase == Phase::End {
        tally::judge(&context);
    }
}

async fn watch_recovery(context: Context) {
    let (services, test) = (&context.services, &context.cluster.test);
    let allowance = pace::client_allowance(test, Duration::from_nanos(Handle::current().now_ns()));
    context.allow(allowance);
    let (of_services, of_load) = (test.health_timeout + services.outage_allowance(), context.patience());
    let (obstacle, limit, source, slowness) = select! {
        obstacle = overdue(services, of_services) => {
            (obstacle, of_services, pace::source_of_limit(services.outage_allowance()).to_owned(), None)
        },
        obstacle = overdue_load(&context, || context.state.read(|state| state.waits_from_ns), of_load) => {
            if let Some(check) = scope::waiting_check(&context) {
                load::blame(&context, &check, "recovery");
            }
            let source = match allowance.as_secs() {
                0 => context.source_of_patience().to_owned(),
                seconds => format!("{}, and {seconds} s for the client", context.source_of_patience()),
            };
            (obstacle, of_load, source, devices::slow_settings(services).filter(|_| !test.load.learns()))
        },
    };
    let mut notes = status::absent(services);
    notes.extend([open_calls::note(&context), dead_calls::note(services), slowness].into_iter().flatten());
    end_as_stuck("recovery", &format!("{limit:?} after the faults ({source}), "), obstacle, notes);
}

/// Returns when the load has had `limit` since `from_ns`, with healthy services.
async fn overdue_load(context: &Context, from_ns: impl Fn() -> u64, limit: Duration) -> Obstacle {
    let is_unlimited = || context.state.read(|state| state.is_unlimited);
    while let left = if is_unlimited() { limit } else { context.services.time_left(from_ns(), limit) }
        && !left.is_zero()
    {
        sleep(left).await;
    }
    context.state.read(|state| load::status::obstacle(context, state))
}

pub(crate) fn end_as_stuck(property: &str, opening: &str, obstacle: Obstacle, notes: Vec<String>) {
    let Obstacle { subject, cause, mut details } = obstacle;
    details.sentence.insert_str(0, opening);
    let details = details.notes(notes).formerly(Category::Stuck, property, &subject);
    let shape = cause.map_or(subject.clone(), |cause| format!("{subject}: {cause}"));
    give_up(Category::Stuck, property, &shape, details);
}
