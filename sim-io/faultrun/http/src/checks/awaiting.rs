//! The evidence for a run whose time ends while the client waits for a right answer.

use sim_runtime::Handle;
use sim_runtime::details::Details;

use super::scope;
use crate::client::session::Session;
use crate::context::Context;
use crate::context::testbed::{Awaited, Exception};

/// An error that was printed within this time belongs to the wrong answer.
const RECENT_NS: u64 = 2_000_000_000;

/// Keeps the evidence for a run whose time ends before this server answers as it should.
pub(crate) fn await_as(session: &Session<'_>, check: &str, cause: String, details: Details) {
    let (context, node) = (session.context, session.server.node);
    let service = context.cluster.host(node).map(|host| context.cluster.service_of(host).name.as_str());

    let last_lines = context.last_lines(node);
    let from_ns = Handle::current().now_ns().saturating_sub(RECENT_NS);
    let is_quoted = |it: &Exception| last_lines.as_ref().is_some_and(|lines| lines.contains(&it.line));
    let exception = context.exception_since(node, from_ns).filter(|it| !is_quoted(it));

    let awaited = Awaited {
        subject: format!("{} does not answer as before", service.unwrap_or_default()),
        cause,
        details: details.on(node).notes(exception.map(|it| it.note())).notes(last_lines),
    };
    context.await_as(awaited);
    scope::await_check(context, check);
}

/// Ends the run as stuck, with the evidence of the last [`await_as`]. This is for a step that has a time limit of its own.
pub(crate) async fn end_as_awaited(context: &Context) {
    context.end_as_awaited();
    std::future::pending().await
}
