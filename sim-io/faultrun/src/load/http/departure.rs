//! Tells a server that has rightly gone from one that does not answer.

use sim_runtime::check::{CheckHandle, Reason, Why};

use super::NO_FRESH_INSTALLATION;
use super::session::Session;
use crate::model::cluster::Version;
use crate::model::http::Server;
use crate::model::http::plan::NewPort;
use crate::services::ports;

impl Session<'_> {
    /// Whether its host has left for good, its port has moved to another host as that of a leader does, or an upgrade has dropped it.
    pub(super) fn is_gone(&self) -> bool {
        let cluster = &self.context.cluster;
        let Server { node, port, .. } = self.server;
        let has_taken_over = |node| {
            let other = Server { node, ..self.server.clone() };
            let is_known =
                cluster.plan.sites.iter().any(|site| (site.server.node, site.server.port) == (node, port));
            !is_known && other.may_replace(&self.server, cluster) && ports::open(node).contains(&port)
        };

        let has_left = self.context.services.read_host(node, |host| host.is_gone());
        let has_moved = || {
            !ports::open(node).contains(&port) && self.context.run.processes().into_iter().any(has_taken_over)
        };
        has_left || has_moved() || self.dropped_port().is_some()
    }

    /// If the new version runs without this port, and may do so: what its fresh installation has shown.
    fn dropped_port(&self) -> Option<NewPort> {
        let cluster = &self.context.cluster;
        let Server { node, port, .. } = self.server;
        let open = ports::open(node);
        let is_new = self.context.services.read_host(node, |host| host.version == Some(Version::New));
        if !is_new || open.contains(&port) {
            return None;
        }

        let mut sites = cluster.plan.sites.iter().filter(|site| site.server.node == node);
        let serves_other = sites.clone().any(|site| open.contains(&site.server.port));
        let is_published = super::ports::is_published(cluster, cluster.host(node)?, port);
        let new_port = sites.find(|site| site.server.port == port)?.new_port;

        (serves_other && !is_published && new_port != NewPort::Open).then_some(new_port)
    }

    /// If the server [is gone](Self::is_gone): tells `check` whether that was to be expected.
    pub(super) fn report_absence(&self, check: &CheckHandle) {
        let services = &self.context.services;
        let has_exited = services.read_host(self.server.node, |host| host.is_gone() && !host.is_lost());
        let may_be_removed = services.state.read(|state| state.has_had_command);

        let name = self.name();
        match self.dropped_port() {
            Some(NewPort::Closed) => {
                check.not_applicable(format!("the new version lacks {name}, also on a fresh installation"));
            }
            Some(_) => {
                let text = format!("after the upgrade, nothing listens at {name}");
                check.undecided(Reason::Inconclusive, Why::with_help(text, NO_FRESH_INSTALLATION));
            }
            None if has_exited && !may_be_removed => {
                check.undecided(Reason::Refused, format!("{name} has exited with status 0"));
            }
            None => check.not_applicable(format!("a fault has removed or replaced {name}")),
        }
    }
}
