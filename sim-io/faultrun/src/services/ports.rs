//! The TCP ports on which a host listened before the faults. Without a health check, it is healthy when it listens on them again.
//!
//! Ports on 127.0.0.1 do not count: no other host can use them, and entrypoints run temporary servers there. No connection is made,
//! since a server need not survive a caller who says nothing.

use std::time::Duration;

use sim_io::NodeId;
use sim_io::net::Tcp;
use sim_io::time::{Instant, sleep};
use sim_runtime::Handle;

use super::state::{Services, State};

/// A port counts if it is open twice, this far apart.
const CONFIRMATION: Duration = Duration::from_secs(1);
const FIRST_POLL: Duration = Duration::from_millis(10);

pub(crate) fn open(node: NodeId) -> Vec<u16> {
    Handle::current().device::<Tcp>().open_ports(node)
}

/// Notes the usual ports of all hosts.
pub(crate) async fn remember(services: &Services) {
    let before: Vec<_> = services.cluster.hosts.iter().map(|host| (host.node, open(host.node))).collect();
    sleep(CONFIRMATION).await;
    for (node, before) in before {
        let ports = open(node).into_iter().filter(|port| before.contains(port)).collect();
        services.change_host(node, |host| host.usual_ports = ports);
    }
}

/// Returns at once if no ports were noted.
pub(crate) async fn until_open_again(services: &Services, node: NodeId) {
    let began = Instant::now();
    while let Some(port) = services.state.read(|state| missing(state, node)) {
        let trouble = format!(
            "it listened on port {port} before the faults, and does not now{}",
            services.last_lines(node)
        );
        services.change_host(node, |host| host.trouble = Some(trouble));
        sleep(FIRST_POLL.max(began.elapsed() / 8)).await;
    }
}

fn missing(state: &State, node: NodeId) -> Option<u16> {
    let change = |node: NodeId| Change::new(&state.hosts[&node].usual_ports, &open(node));
    let others =
        || state.hosts.keys().filter(|other| **other != node).flat_map(|other| change(*other).opened);
    change(node).lost(|port| others().any(|opened| opened == port))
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
