//! The TCP ports on which a host listened before the faults. Without a health check, it is healthy when it listens on them again.
//!
//! Ports on 127.0.0.1 do not count: no other host can use them, and entrypoints run temporary servers there. No connection is made,
//! since a server need not survive a caller who says nothing.

use std::ops::RangeInclusive;

pub(crate) use faultrun_http::context::world::open_ports as open;
use sim_io::NodeId;

use super::state::Services;
use crate::model::cluster::{Host, Version};
use crate::model::network::Mode;

/// Notes the usual ports of all hosts.
pub(crate) fn remember(services: &Services) {
    for host in &services.cluster.hosts {
        services.state.change_quietly(|state| state.host(host.node).usual_ports = open(host.node));
    }
}

/// The items of `ports` at which nothing listens. A host can publish those of others that share its network.
pub(crate) fn unopened<'a>(services: &'a Services, host: &Host) -> Vec<&'a RangeInclusive<u16>> {
    let (cluster, service) = (&services.cluster, services.cluster.service_of(host));
    // An engine discards `ports` in the network of its machine.
    if !matches!(service.connections.mode, Mode::Networks(_)) {
        return Vec::new();
    }
    let sharing =
        cluster.hosts.iter().filter(|other| cluster.address_of(other.node) == cluster.address_of(host.node));
    let open: Vec<u16> = sharing.flat_map(|other| open(other.node)).collect();
    service.published.iter().filter(|ports| !open.iter().any(|port| ports.contains(port))).collect()
}

/// As in `port 80` or `ports 80, 90-99`.
pub(crate) fn listed(ports: &[&RangeInclusive<u16>]) -> String {
    let text = |range: &&RangeInclusive<u16>| match (range.start(), range.end()) {
        (first, last) if first == last => first.to_string(),
        (first, last) => format!("{first}-{last}"),
    };
    let noun = if matches!(ports, [one] if one.start() == one.end()) { "port" } else { "ports" };
    format!("{noun} {}", ports.iter().map(text).collect::<Vec<_>>().join(", "))
}

/// A usual port on which it does not listen now.
pub(crate) fn closed(services: &Services, host: &Host) -> Option<u16> {
    let (node, published) = (host.node, &services.cluster.service_of(host).published);
    services.state.read(|state| {
        let change = |node: NodeId| Change::new(&state.hosts[&node].usual_ports, &open(node));
        let others =
            || state.hosts.keys().filter(|other| **other != node).flat_map(|other| change(*other).opened);
        // A port that all replicas have cannot move, though a new one opens it too.
        let is_single =
            |port| state.hosts.values().filter(|host| host.usual_ports.contains(&port)).count() == 1;
        let has_moved = |port| is_single(port) && others().any(|opened| opened == port);
        // No other port replaces one that is published.
        let needed = change(node)
            .closed
            .into_iter()
            .find(|port| published.contains(&(*port..=*port)) && !has_moved(*port));
        // Another version may have fewer.
        let is_excused = state.hosts[&node].version == Some(Version::New) && !open(node).is_empty();
        needed.or_else(|| change(node).lost(has_moved).filter(|_| !is_excused))
    })
}

/// How the ports of a host differ from its usual ones.
struct Change {
    closed: Vec<u16>,
    opened: Vec<u16>,
}

impl Change {
    fn new(usual: &[u16], now: &[u16]) -> Self {
        let without =
            |all: &[u16], some: &[u16]| all.iter().copied().filter(|port| !some.contains(port)).collect();
        Self { closed: without(usual, now), opened: without(now, usual) }
    }

    /// A port may move to another host, as that of ZooKeeper's leader does. And a program may choose another port at each start.
    fn lost(&self, has_moved: impl Fn(u16) -> bool) -> Option<u16> {
        let gone: Vec<u16> = self.closed.iter().copied().filter(|port| !has_moved(*port)).collect();
        gone.first().copied().filter(|_| gone.len() > self.opened.len())
    }
}

#[cfg(test)]
mod tests {
    use super::Change;

    #[test]
    fn a_port_is_lost_unless_it_has_moved_or_was_replaced() {
        let lost = |now: &[u16]| Change::new(&[80, 2888, 49152], now).lost(|port| port == 2888);
        assert_eq!(lost(&[80, 2888, 49152]), None);
        assert_eq!(lost(&[80, 49152]), None);
        assert_eq!(lost(&[80, 49170]), None);
        assert_eq!(lost(&[2888, 49152]), Some(80));
        assert_eq!(lost(&[49170]), Some(80));
    }
}
