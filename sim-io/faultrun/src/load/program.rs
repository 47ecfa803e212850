//! A client without a workload: any program, whose exit status decides.
//!
//! One exception: tests that a fault has only cut off from a service are treated as those of `tests`.

use faultrun_common::test_output::pipelines::Pipelines;
use faultrun_common::test_output::{Success, results};
use sim_io::{Category, Phase};
use sim_runtime::Handle;

use super::tests::{self, Tests, report};
use super::{Context, Stage, Steps, note};
use crate::model::Node;
use crate::services::launch::{error_text, on_client};
use crate::services::{devices, give_up, peers};

pub(crate) const CHECK: &str = "client succeeds";
const PROPERTY: &str = "the client's exit status";

pub(crate) fn declare(world: &Handle) {
    world.check(CHECK).covers(&[PROPERTY, tests::PROPERTY]);
}

pub(crate) struct Program<'a>(pub(crate) &'a Context);

impl Steps for Program<'_> {
    async fn work(&mut self, context: &Context, me: &Node) {
        if context.change_client(me.id, |client| client.stage == Stage::Finished) {
            return;
        }
        context.advance(me.id, Stage::Working);
        context.services.until_ready().await;
        context.services.state.change_quietly(|state| state.is_in_use = true);
        let cluster = &context.cluster;
        let command = &cluster.program_of(me.id).command;
        let pipelines = Pipelines::default();
        let Err(error) = pipelines.watch(on_client(cluster, me.id, &results::begin(CHECK, command))).await
        else {
            return context.state.change_quietly(|state| state.succeeded_clients.push((me.id, pipelines)));
        };
        let error = error_text(&error);
        let details = error.to_details(format!("{} ends with", cluster.client_title(me.id))).on(me.id);
        if !context.is_judged {
            return context.study().change(|lessons| lessons.doubt = Some(details.sentence));
        }
        let mut tests = Tests { context, node: me.id, command, check: CHECK, were_interrupted: true };
        let report = tests.report(Some(error.clone())).await;
        if report.is_only_outage()
            && context.clients().count() == 1
            && peers::has_had_fault(&context.services)
        {
            note("the tests in `client` belong under `tests`: a fault cut them off, so they ran again");
            me.until(Phase::Recovery).await;
            context.services.all_hosts_healthy().await;
            return tests.finish().await;
        }
        let advice = "if these tests do not retry, name their command in `tests` in place of `client`";
        let details = (details.notes(devices::slow_settings(&context.services)))
            .advice(report.failed_test().map(|_| advice.to_owned()))
            .formerly(Category::Invariant, PROPERTY, &cluster.with_kind(&error.former_cause(), me.id));

        let shape = cluster.with_kind(&error.kind(), me.id);
        results::record(CHECK, &report.lines, Some(&shape));
        give_up(Category::Invariant, PROPERTY, &shape, details);
    }

    /// Judges the output here, because the last lines of a program are kept only after the step in which it exits.
    async fn finish(&mut self) {
        let Self(context) = self;
        for (client, pipelines) in context.state.read(|state| state.succeeded_clients.clone()) {
            let lines = report::take_kept_lines(context, client);
            results::record(CHECK, &lines, None);
            Success::of_output(&lines).with_pipelines(&pipelines).report(&Handle::current().check(CHECK));
        }
    }
}
