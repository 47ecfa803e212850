//! Calls that have missed `operation_timeout`. A restart of the client would cure one that hangs, so its program is kept beside the
//! next one, and must answer after the faults.
//!
//! ```text
//!   request ──► operation_timeout: `info` ──► .. faults end ──► recovery_timeout: the call hangs
//!                                 └──► an answer or an exit: the program is ended
//! ```
//!
//! Invariant: a late answer is not in the history. The operation stays `info`, so whatever a kept program does is allowed.

use std::time::Duration;

use sim_io::time::{sleep, timeout};
use sim_io::{Category, NodeId, select};
use sim_runtime::Handle;
use sim_runtime::counter::Counter;
use sim_runtime::details::Details;
use sim_runtime::task::task;

use super::ANSWERS;
use super::session::Program;
use crate::load::Context;
use crate::load::state::State;
use crate::model::workload::Operation;

pub(super) const PROPERTY: &str = "calls return";

/// Programs that one client keeps at a time. Each takes memory, and in a long outage every call can time out.
const MOST_KEPT: usize = 3;

const NOT_KEPT: Counter<'_> =
    Counter::Note("a call was ended at `operation_timeout`, because its client had three open calls");

pub(crate) struct OpenCall {
    request: String,
    server: NodeId,
    sent_ns: u64,
    /// Its time is up, and its program has been killed.
    is_overdue: bool,
}

impl OpenCall {
    fn describe(&self, context: &Context, client: NodeId) -> String {
        let cluster = &context.cluster;
        let sent = sim_runtime::words::seconds(self.sent_ns);
        let (name, server) = (cluster.client_title(client), cluster.name_of(self.server));
        format!("{name}, which was given {server}, has not answered `{}` of {sent}", self.request)
    }
}

/// Lets `program` go on with the call that it got at `sent_ns`, or else kills it.
pub(super) fn keep(
    context: &Context,
    client: NodeId,
    server: NodeId,
    call: &Operation,
    sent_ns: u64,
    mut program: Program,
) {
    if !context.is_patient || context.cluster.test.allows_hanging_calls {
        return;
    }
    if context.change_client(client, |client| open(&client.open_calls)) >= MOST_KEPT {
        return Handle::current().count(NOT_KEPT.interned(), 1);
    }
    let call = OpenCall { request: call.request(), server, sent_ns, is_overdue: false };
    context.change_client(client, |client| client.open_calls.push(call));
    let context = context.clone();
    drop(task("open call").key(sent_ns).spawn(async move {
        let deadline = async {
            context.services.state.until(|state| state.healed_ns.is_some()).await;
            while let left = time_left(&context, sent_ns)
                && !left.is_zero()
            {
                sleep(left).await;
            }
        };
        let is_overdue = select! {
            () = program.returns() => false,
            () = deadline => true,
        };
        let sent = Duration::from_nanos(sent_ns);
        if is_overdue {
            tracing::warn!(?sent, "a call has not returned after the faults");
        } else {
            tracing::info!(?sent, "a call has returned after `operation_timeout`");
        }
        context.change_client(client, |client| {
            client.open_calls.retain_mut(|call| {
                call.is_overdue |= is_overdue && call.sent_ns == sent_ns;
                call.is_overdue || call.sent_ns != sent_ns
            });
        });
    }));
}

fn open(calls: &[OpenCall]) -> usize {
    calls.iter().filter(|call| !call.is_overdue).count()
}

/// After the faults: how long a call that was sent at `sent_ns` may still take.
fn time_left(context: &Context, sent_ns: u64) -> Duration {
    let from_ns = context.services.healed_ns().unwrap_or_default().max(sent_ns);
    context.services.time_left(from_ns, context.patience())
}

/// The node of `client` has started. The programs that it had kept have ended with it.
pub(super) fn forget(context: &Context, client: NodeId) {
    context.state.change_quietly(|state| {
        state
            .clients
            .get_mut(&client)
            .into_iter()
            .for_each(|client| client.open_calls.retain(|call| call.is_overdue));
    });
}

/// Waits for the open calls of a client that has finished, and reports the first that has not returned.
///
/// That is left to the end because a cluster that answers nothing at all is better described by `deadlines`.
pub(super) async fn judge(context: &Context, client: NodeId) {
    let have_ended = |state: &State| open(&state.clients[&client].open_calls) == 0;
    while !context.state.read(have_ended) {
        // Services that are slow to recover extend their time.
        context.allow(context.patience());
        _ = timeout(context.patience(), context.state.until(have_ended)).await;
    }
    let Some(call) = context
        .state
        .read(|state| Some(state.clients[&client].open_calls.first()?.describe(context, client)))
    else {
        return Handle::current().check(ANSWERS).held(1, "client");
    };
    let evidence = format!(
        "a call never returns: {call}, although it had {:?} without faults ({})",
        context.patience(),
        context.source_of_patience()
    );
    let advice = "a call without a timeout waits for ever if its peer vanishes, as in a power loss. Give it one; to accept such calls, \
                  set `hanging_calls: allow` in `x-faultrun`";
    Handle::current().fail_with(
        Category::Stuck,
        PROPERTY,
        &context.cluster.with_kind("no answer", client),
        Details::new(evidence).on(client).advice([advice.to_owned()]),
    );
}

/// A note for a run that is stuck, since a kept program can hold locks. `None` if no call from the time of the faults is open.
pub(crate) fn note(context: &Context) -> Option<String> {
    context.state.read(|state| {
        let mut calls =
            state.clients.iter().filter_map(|(node, client)| Some((*node, client.open_calls.first()?)));
        let (client, call) = calls.find(|(_, call)| Some(call.sent_ns) < context.services.healed_ns())?;
        let call = call.describe(context, client);
        Some(format!(
            "{call}. Its program was kept; with `hanging_calls: allow`, it is killed at `operation_timeout`"
        ))
    })
}
