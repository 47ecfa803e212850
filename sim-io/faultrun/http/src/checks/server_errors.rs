//! Judges the operations of a document that get 5xx even without faults.
//!
//! Invariants: an operation that works does not excuse one that fails, and only something that the simulation withholds does. The
//! failure is added when a run has ended, so it neither shortens the run nor takes the place of another failure.

use std::time::Duration;

use sim_io::{Category, Findings};
use sim_runtime::Handle;
use sim_runtime::check::{Reason, acceptance};
use sim_runtime::details::Details;
use sim_world::test_results::{SERVER_ERROR, TestLog};

use super::scope;
use crate::client::call::Call;
use crate::client::session::Session;
use crate::context::Context;
use crate::context::waiting::Waiting;
use crate::plan::gaps::{Gap, ServerError, Topic};
use crate::plan::learned::Plan;
use crate::plan::request::Values;

/// An error is steady if it lasts this long. A server that starts can give any answer.
const STEADY: Duration = Duration::from_secs(30);

const HELP: &str =
    "if the server lacks its set-up, add `setup` under `http`; to leave the path out, add it to `skip`";

/// Whether the server has failed at `call`, and nothing explains that.
pub(crate) fn is_unexplained(session: &Session<'_>, call: &Call) -> bool {
    let cluster = &session.context.cluster;
    let has_replicas =
        cluster.host(session.server.node).is_some_and(|host| cluster.hosts_of(host.service).count() > 1);
    let may_be_standby = has_replicas && call.status() == Some(503);

    let answered_ns = call.sent_ns + call.latency.as_nanos() as u64;
    call.is_server_error()
        && !may_be_standby
        && !session.context.has_looked_outside(call.sent_ns..=answered_ns)
}

/// The gap for the operation `name`, whose `call` [is unexplained](is_unexplained) and has been repeated in vain.
pub(crate) fn gap(session: &Session<'_>, topic: Topic, name: &str, call: &Call) -> Gap {
    let cause =
        format!("{} at {} gets {} even without faults", call.request(), session.name(), call.result());
    let gap = Gap::new(topic, name, cause).after(call).help(HELP);

    let printed = session.exception_after(call).map(|it| format!("\n    {}", it.note()));
    let error = ServerError { node: session.server.node, note: call.note() + &printed.unwrap_or_default() };
    Gap { error: Some(error.into()), ..gap.required_if(true, Reason::Refused) }
}

/// Repeats `call`, which is the cause of the gap `usual`. Returns that gap, unless the call keeps getting an unexplained error.
pub(crate) async fn or_steady(session: &Session<'_>, usual: Gap, call: &Call) -> Gap {
    let waiting = Waiting::new(session.context, STEADY, STEADY);
    let mut is_failing = is_unexplained(session, call);
    while is_failing && waiting.pause().await {
        is_failing = is_unexplained(session, &session.send(&call.shown, &Values::default()).await);
    }

    if is_failing { gap(session, usual.topic, &usual.name, call) } else { usual }
}

/// The words after the name keep a `known` pattern from matching longer paths.
fn shape(check: &str) -> String {
    format!("{check} keeps getting 5xx")
}

/// Adds the failures to those of a run that has ended.
pub fn report(context: &Context, known: &[String], world: &Handle, found: &mut Findings) {
    for gap in &context.plan().gaps {
        let Some(error) = &gap.error else { continue };
        let check = context.masked.masked(&scope::name_of(gap)).into_owned();
        // Releases have called this undecided, and have proposed to accept that.
        if known.contains(&acceptance(&check)) {
            continue;
        }

        let details = Details::new(gap.cause.clone())
            .notes([error.note.clone()])
            .notes(["this request preceded the first seed, so no log of a seed has it".to_owned()])
            .advice([HELP.to_owned()]);
        world.check(&check).reports(SERVER_ERROR);
        TestLog::of(world).needs_part(&shape(&check), &check);

        // Replicas have the same failure, which is added only once.
        found.failure_with(Category::Stuck, SERVER_ERROR, &shape(&check), details.on(error.node));
    }

    for name in working_operations(context.plan()) {
        TestLog::of(world).has_part(&context.masked.masked(&name));
    }
}

/// The names that their gaps would have. The check of a fix looks for the one that had failed.
fn working_operations(plan: &Plan) -> Vec<String> {
    let pages = plan.sites.iter().flat_map(|site| &site.pages).filter(|page| page.usual.is_success());
    let mut names = Vec::from_iter(pages.map(|page| scope::name_of_page(&page.path)));

    for collection in plan.collections() {
        let rules = [
            ("data", true),
            ("read", collection.read.is_some()),
            ("list", collection.list.is_some()),
            ("update", collection.update.is_some()),
            ("delete", collection.delete.is_some()),
        ];
        let working = rules.into_iter().filter(|(_, works)| *works);
        names.extend(working.map(|(rule, _)| format!("{rule} of {}", scope::short_name(&collection.name))));
    }
    names
}
