//! Names a server that waits on a connection which its peer has forgotten. That is another cause of a standstill than a library that
//! gives up, and has another cure.

use sim_io::net::Tcp;
use sim_runtime::Handle;

use super::state::Services;

/// The shape of a failure with this `anomaly`, if a host has such a connection.
pub(crate) fn shape_of(anomaly: &str) -> String {
    format!("{anomaly} on a dead connection")
}

/// A note for the evidence of a failure, if a host has such a connection now.
pub(crate) fn note(services: &Services) -> Option<String> {
    let cluster = &services.cluster;
    let calls = Handle::current().device::<Tcp>().dead_calls();
    let (caller, server, port) = calls.into_iter().find(|(caller, ..)| cluster.host(*caller).is_some())?;
    let [caller, server] = [caller, server].map(|node| cluster.name_of(node));
    Some(format!(
        "{caller} waits for an answer on a dead connection: {server}, port {port}, has forgotten it. Without a timeout or a \
         short keepalive, {caller} does not learn that"
    ))
}
