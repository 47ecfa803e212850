//! Tells a server that has rightly gone from one that does not answer.

use sim_runtime::check::{CheckHandle, Reason, Why};

use super::session::Session;
use crate::context::testbed::HostState;
use crate::context::world::open_ports;
use crate::plan::Server;
use crate::plan::gaps::NO_FRESH_INSTALLATION;
use crate::plan::learned::NewPort;

impl Session<'_> {
    /// Whether its host has left for good, its port has moved to another host as that of a leader does, or an upgrade has dropped it.
    pub(crate) fn is_gone(&self) -> bool {
        let cluster = &self.context.cluster;
        let Server { node, port, .. } = self.server;
        let has_taken_over = |node| {
            let other = Server { node, ..self.server.clone() };
            let is_known = self
                .context
                .plan()
                .sites
                .iter()
                .any(|site| (site.server.node, site.server.port) == (node, port));
            !is_known && other.may_replace(&self.server, cluster) && open_ports(node).contains(&port)
        };

        let has_left = matches!(self.context.host_state(node), HostState::Exited | HostState::Removed);
        let has_moved = || {
            !open_ports(node).contains(&port)
                && cluster.hosts.iter().map(|host| host.node).any(has_taken_over)
        };
        has_left || has_moved() || self.dropped_port().is_some()
    }

    /// If the new version runs without this port, and may do so: what its fresh installation has shown.
    fn dropped_port(&self) -> Option<NewPort> {
        let cluster = &self.context.cluster;
        let Server { node, port, .. } = self.server;
        let open = open_ports(node);
        let is_new = self.context.has_new_version(node);
        if !is_new || open.contains(&port) {
            return None;
        }

        let mut sites = self.context.plan().sites.iter().filter(|site| site.server.node == node);
        let serves_other = sites.clone().any(|site| open.contains(&site.server.port));
        let is_published = cluster.is_published(cluster.host(node)?, port);
        let new_port = sites.find(|site| site.server.port == port)?.new_port;

        (serves_other && !is_published && new_port != NewPort::Open).then_some(new_port)
    }

    /// If the server [is gone](Self::is_gone): tells `check` whether that was to be expected.
    pub(crate) fn report_absence(&self, check: &CheckHandle) {
        let name = self.name();
        match self.dropped_port() {
            Some(NewPort::Closed) => {
                check.not_applicable(format!(
                    "the new version lacks {name}, also when it starts on empty disks"
                ));
            }
            Some(_) => {
                let text = format!("after the upgrade, nothing listens at {name}");
                check.undecided(Reason::Inconclusive, Why::with_help(text, NO_FRESH_INSTALLATION));
            }
            None if self.context.host_state(self.server.node) == HostState::Exited => {
                check.undecided(Reason::Refused, format!("{name} has exited with status 0"));
            }
            None => check.not_applicable(format!("a fault has removed or replaced {name}")),
        }
    }
}
