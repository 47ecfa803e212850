//! The course of a run, and its verdict.
//!
//! ```text
//!   hosts start ──► set-up ──► every client is answered ──► faults and load ──► checks of the load, health ──► check
//!   └──────────────── start_timeout ─────────────────┘                          └──────── recovery_timeout ───────┘
//! ```
//!
//! Invariant: a load only adds checks to those of the `services`.

pub(crate) mod services;
pub(crate) mod deadlines;
pub(crate) mod scope;

use std::time::Duration;

use sim_io::time::{Instant, sleep, timeout};
use sim_io::{Category, Phase};
use sim_runtime::Handle;

use crate::load::program::Program;
use crate::load::templates::Composer;
use crate::load::tests::Tests;
use crate::load::{Context, Mode, NoLoad, Stage, Steps, http, retry_pause};
use crate::model::Node;
use crate::model::cluster::Load;
use crate::services::first_start;
use crate::services::launch::{error_text, on_client};

const SETUP_RETRY: Duration = Duration::from_millis(500);

/// The main task of a client node. Without a client, one such node leads through the run.
pub(crate) async fn run(context: Context, me: Node) {
    match &context.cluster.test.load {
        Load::None => follow(&context, &me, NoLoad).await,
        Load::Http(http) => {
            let of_client = context.for_http();
            let client = faultrun_http::Client::new(&of_client, http);
            follow(&context, &me, http::Requester { context: &context, client }).await
        }
        Load::Tests(command) => follow(&context, &me, Tests::new(&context, me.id, command)).await,
        Load::Templates(_) => follow(&context, &me, Composer::new(&context)).await,
        Load::Program(_) => follow(&context, &me, Program(&context)).await,
        Load::Workload(_, workload) => follow(&context, &me, *workload).await,
    }
}

async fn follow(context: &Context, me: &Node, mut load: impl Steps) {
    let (services, is_first) = (&context.services, me.workload() == 1);
    if !context.state.read(|state| state.is_set_up) {
        services.all_hosts_healthy().await;
        if is_first {
            load.ready().await;
            set_up(context, me).await;
        }
        context.state.until(|state| state.is_set_up).await;
    }
    if context.mode == Mode::Installation && !context.cluster.test.load.learns() {
        NoLoad.work(context, me).await;
    } else {
        load.work(context, me).await;
    }
    if context.mode == Mode::Pilot && context.cluster.test.load.learns() {
        try_check(context, me).await;
    }
    context.advance(me.id, Stage::Finished);
    if is_first {
        me.until(Phase::Recovery).await;
        context.until_all_reach(Stage::Finished).await;
        services::until_stable(services).await;
        scope::report_recovery(services);
        context.allow(Duration::ZERO);
        load.finish().await;
        final_check(context, me).await;
    }
}

/// A check may look for something that the set-up has left only in memory.
async fn try_check(context: &Context, me: &Node) {
    let cluster = &context.cluster;
    if let (Some(check), Some(_)) = (&cluster.test.check, &cluster.installation)
        && !matches!(timeout(context.patience(), on_client(cluster, me.id, check)).await, Ok(Ok(())))
    {
        context.study().change(|lessons| lessons.doubt = Some("`check` fails".to_owned()));
    }
}

async fn final_check(context: &Context, me: &Node) {
    let Some(check) = &context.cluster.test.check else { return };
    let Err(error) = on_client(&context.cluster, me.id, check).await else {
        return Handle::current().check(scope::FINAL_CHECK).held(1, "run");
    };

    let former = format!("{:?}", error.status());
    let error = error_text(&error);
    let details = error.to_details("the final check ends with".to_owned()).formerly(
        Category::Invariant,
        "check",
        &former,
    );
    Handle::current().fail_with(Category::Invariant, "check", &error.kind(), details);
}

async fn set_up(context: &Context, me: &Node) {
    let (began, test) = (Instant::now(), &context.cluster.test);
    let is_due = match context.mode {
        Mode::Installation => test.saves_setup() || !context.cluster.wants_installation(),
        Mode::Pilot | Mode::Test => {
            !test.saves_setup() || first_start::saved_disks(&context.services).is_none()
        }
    };
    while let Some(setup) = test.setup.as_ref().filter(|_| is_due)
        && let Err(error) = on_client(&context.cluster, me.id, setup).await
    {
        context.state.change(|state| state.setup_error = Some(error_text(&error)));
        sleep(retry_pause(SETUP_RETRY, began.elapsed())).await;
    }
    context.state.change(|state| state.is_set_up = true);
}
