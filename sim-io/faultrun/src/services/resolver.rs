//! Docker's name server: it knows the running nodes that share a network with the one that asks.
//!
//! Not here: the names (`model::names`), the format of messages (`dns`), and their transport (`sim_process`).

use std::net::Ipv4Addr;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::sync::Arc;

use sim_io::NodeId;
use sim_process::engine::NameServer;
use sim_runtime::Handle;
use sim_runtime::counter::Counter;
use sim_world::net::posix::Attachment;

use super::dns::{self, Zone};
use super::engine::Engine;
use super::host::HostState;
use crate::model::names::Names;

const NAME_OF_FOLDER: Counter<'_> = Counter::Note(
    "a reverse lookup returned the name of the project's folder (add `name` to get the same runs in any folder)",
);

struct Resolver {
    names: Arc<Names>,
    asker: NodeId,
}

pub(super) fn name_server(names: &Arc<Names>, asker: NodeId) -> NameServer {
    let resolver = Resolver { names: names.clone(), asker };
    Rc::new(move |message, transport| dns::answer(message, transport, &resolver))
}

/// The stopped peers that the program of `node` has looked up, and has not found since.
pub(super) fn missed_peers(node: NodeId) -> Vec<NodeId> {
    let engine = Engine::current();
    let lookups = engine.failed_lookups.borrow();
    lookups.iter().filter(|(asker, _)| *asker == node).map(|(_, peer)| *peer).collect()
}

/// Whether a program has looked up a domain outside the cluster during `span_ns`. The simulation has no such hosts.
pub(crate) fn has_looked_outside(span_ns: RangeInclusive<u64>) -> bool {
    Engine::current().outside_lookups_ns.borrow().range(span_ns).next().is_some()
}

/// A new program starts on `node`.
pub(super) fn forget(node: NodeId) {
    Engine::current().failed_lookups.borrow_mut().retain(|(asker, _)| *asker != node);
}

/// Whether the host should run. It is no outage that a finished job or an unused reserve has no name.
fn is_expected(node: NodeId) -> bool {
    let should_run = |host: &HostState| host.has_started() && (host.is_lost() || !host.is_gone());
    Engine::current().services().is_some_and(|services| services.read_host(node, should_run))
}

impl Resolver {
    fn is_listed(&self, node: NodeId) -> bool {
        let Some(services) = Engine::current().services() else { return true };
        let Some(host) = services.cluster.host(node).filter(|_| node != self.asker) else { return true };
        // Programs start in almost no time here, so they would lose races that they win under an engine.
        let is_starting = services.ready_ns().is_none()
            && !services.cluster.service_of(host).is_spare
            && !services.read_host(node, |host| host.is_gone());
        is_starting || services.state.read(|state| state.running_since(node).is_some())
    }
}

impl Zone for Resolver {
    fn addresses(&self, name: &str) -> Vec<Ipv4Addr> {
        let (engine, groups) = (Engine::current(), self.names.candidates(self.asker, name));
        // An unknown name without a dot is more likely a misspelt service.
        if groups.iter().all(Vec::is_empty) && name.trim_end_matches('.').contains('.') {
            engine.outside_lookups_ns.borrow_mut().insert(Handle::current().now_ns());
        }

        let listed = |group: &Vec<Attachment>| {
            group.iter().filter(|it| self.is_listed(it.node)).map(|it| it.ip).collect::<Vec<_>>()
        };
        let mut found = groups.iter().map(listed).find(|found| !found.is_empty()).unwrap_or_default();
        for peer in groups.iter().flatten().map(|it| it.node) {
            if found.is_empty() && is_expected(peer) {
                engine.failed_lookups.borrow_mut().insert((self.asker, peer));
            } else {
                engine.failed_lookups.borrow_mut().remove(&(self.asker, peer));
            }
        }
        found.dedup();
        engine.order_of_addresses.borrow_mut().shuffle(&mut found);
        found
    }

    fn name(&self, address: Ipv4Addr) -> Option<String> {
        let (_, name) = self.names.holders(self.asker, address).find(|(node, _)| self.is_listed(*node))?;
        if self.names.project.is_of_folder && name.contains(&self.names.project.text) {
            Handle::current().count(NAME_OF_FOLDER.interned(), 1);
        }
        Some(name)
    }
}
