//! Judges the operations of a document that get 5xx even without faults.
//!
//! Invariant: an operation that works does not excuse one that fails. Only something that the simulation withholds does.

use sim_runtime::check::Reason;

use super::call::Call;
use super::session::Session;
use crate::model::http::gaps::{Gap, Topic};
use crate::services::resolver;

const HELP: &str =
    "if the server lacks its set-up, add `setup` under `http`; to leave the path out, add it to `skip`";

/// Whether the server has failed at `call`, and nothing explains that.
pub(super) fn is_unexplained(session: &Session<'_>, call: &Call) -> bool {
    let cluster = &session.context.cluster;
    let has_replicas =
        cluster.host(session.server.node).is_some_and(|host| cluster.hosts_of(host.service).count() > 1);
    let may_be_standby = has_replicas && call.status() == Some(503);

    let answered_ns = call.sent_ns + call.latency.as_nanos() as u64;
    call.is_server_error() && !may_be_standby && !resolver::has_looked_outside(call.sent_ns..=answered_ns)
}

/// The gap for the page or collection `name`, whose `call` [is unexplained](is_unexplained). It keeps a campaign from passing.
pub(super) fn gap(session: &Session<'_>, topic: Topic, name: &str, call: &Call) -> Gap {
    let cause =
        format!("{} at {} gets {} even without faults", call.request(), session.name(), call.result());
    Gap::new(topic, name, cause).answer(session.quote(call)).help(HELP).required_if(true, Reason::Refused)
}
