//! The hosts of a cluster, as far as the client needs to know them. Nothing here changes in a run.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::ops::RangeInclusive;

use sim_io::NodeId;

pub type Environment = BTreeMap<String, String>;

/// The index of a service in [`Hosts::services`].
pub type ServiceId = usize;

pub struct Hosts {
    /// In the order of their nodes, from node 1.
    pub hosts: Vec<Host>,
    pub services: Vec<Service>,
}

pub struct Host {
    pub node: NodeId,
    pub name: String,
    pub address: Ipv4Addr,
    pub service: ServiceId,
}

#[derive(Default)]
pub struct Service {
    pub name: String,
    /// Services of one family do the same job, as `web1` and `web2` do.
    pub family: String,
    /// The digest of its image, and the first word of its command.
    pub program: (Option<String>, Option<String>),
    pub published: Vec<RangeInclusive<u16>>,
    pub environment: Environment,
    /// The services that it depends on, also through others.
    pub dependencies: BTreeSet<ServiceId>,
    /// Whether another service waits for its end.
    pub is_job: bool,
}

impl Hosts {
    pub(crate) fn host(&self, node: NodeId) -> Option<&Host> {
        self.hosts.get(node.index().checked_sub(1)?)
    }

    pub(crate) fn service_of(&self, host: &Host) -> &Service {
        &self.services[host.service]
    }

    pub(crate) fn hosts_of(&self, service: ServiceId) -> impl Iterator<Item = &Host> {
        self.hosts.iter().filter(move |host| host.service == service)
    }

    pub(crate) fn name_of(&self, node: NodeId) -> String {
        self.host(node).map_or_else(|| node.to_string(), |host| host.name.clone())
    }

    pub(crate) fn address_of(&self, server: NodeId) -> Ipv4Addr {
        self.host(server).expect("a server is a host").address
    }

    pub(crate) fn is_published(&self, host: &Host, port: u16) -> bool {
        self.service_of(host).published.iter().any(|ports| ports.contains(&port))
    }
}
