//! The names of a cluster's nodes in DNS, and the order in which Docker searches them.
//!
//! Not here: hosts files (`network`), and which hosts run (`services::resolver`).

use std::net::Ipv4Addr;

use sim_io::NodeId;
use sim_world::net::posix::Attachment;

use super::cluster::{Host, Service, client_name};
use super::network::{Network, owner};

/// The name of the Compose project.
#[derive(Clone, Default, Debug)]
pub(crate) struct ProjectName {
    pub(crate) text: String,
    pub(crate) is_of_folder: bool,
}

#[derive(Debug)]
pub(crate) struct Names {
    pub(crate) project: ProjectName,
    /// By network.
    domains: Vec<String>,
    endpoints: Vec<Endpoint>,
    links: Vec<Link>,
}

/// A node in one network.
#[derive(Debug)]
struct Endpoint {
    attachment: Attachment,
    /// That of its container comes first.
    names: Vec<String>,
}

/// The name that one host has for a service.
#[derive(Debug)]
struct Link {
    asker: NodeId,
    alias: String,
    service: String,
}

impl Names {
    pub(crate) fn new(
        project: ProjectName,
        networks: &[Network],
        services: &[Service],
        hosts: &[Host],
        attachments: &[Attachment],
    ) -> Self {
        let endpoint = |&attachment: &Attachment| {
            let names = match hosts.get(attachment.node.index() - 1) {
                Some(host) => names_of(&project, &services[host.service], host, attachment.network),
                None => vec![client_name(attachment.node.0 - hosts.len() as u16)],
            };
            Endpoint { attachment, names }
        };
        let mut links = Vec::new();
        for host in hosts {
            for (to, alias) in &services[owner(services, hosts, host).service].connections.links {
                links.push(Link {
                    asker: host.node,
                    alias: alias.clone(),
                    service: services[*to].name.clone(),
                });
            }
        }
        let domains = networks.iter().map(|network| network.domain.clone()).collect();
        Self { domains, endpoints: attachments.iter().map(endpoint).collect(), links, project }
    }

    /// The nodes that `name` can mean to `asker`, in groups. The first group with a running node is the answer.
    pub(crate) fn candidates(&self, asker: NodeId, name: &str) -> Vec<Vec<Attachment>> {
        // Both a name and the network that may follow it can contain dots.
        let qualified = name.rmatch_indices('.').map(|(dot, _)| (&name[..dot], Some(&name[dot + 1..])));
        let mut groups = Vec::new();
        for (name, domain) in [(name, None)].into_iter().chain(qualified) {
            let link = self.links.iter().find(|link| link.asker == asker && is_same(&link.alias, name));
            let name = link.map_or(name, |link| &link.service);
            let is_meant = |network: &usize| {
                domain.is_none_or(|domain| self.domains.get(*network).is_some_and(|own| is_same(own, domain)))
            };
            for network in self.networks_of(asker).filter(is_meant) {
                let named = self.members(network).filter(|it| it.names.iter().any(|own| is_same(own, name)));
                groups.push(named.map(|endpoint| endpoint.attachment).collect());
            }
        }
        groups
    }

    /// The nodes that `asker` reaches at `address`, with their full names.
    pub(crate) fn holders(&self, asker: NodeId, address: Ipv4Addr) -> impl Iterator<Item = (NodeId, String)> {
        let in_reach = self.networks_of(asker).flat_map(|network| self.members(network));
        in_reach.filter(move |it| it.attachment.ip == address).map(|Endpoint { attachment, names }| {
            let domain = self.domains.get(attachment.network).map(|domain| format!(".{domain}"));
            (attachment.node, format!("{}{}", names[0], domain.unwrap_or_default()))
        })
    }

    fn networks_of(&self, node: NodeId) -> impl Iterator<Item = usize> {
        self.endpoints.iter().filter(move |it| it.attachment.node == node).map(|it| it.attachment.network)
    }

    fn members(&self, network: usize) -> impl Iterator<Item = &Endpoint> {
        self.endpoints.iter().filter(move |it| it.attachment.network == network)
    }
}

fn names_of(project: &ProjectName, service: &Service, host: &Host, network: usize) -> Vec<String> {
    let container = service.connections.container_name.clone();
    let container = container.unwrap_or_else(|| format!("{}-{}-{}", project.text, service.name, host.index));
    let memberships = service.connections.memberships().iter().filter(|it| it.network == network);
    let further = memberships.flat_map(|membership| &membership.aliases).chain(&service.hostname);
    [&container, &service.name, &host.name].into_iter().chain(further).cloned().collect()
}

fn is_same(own: &str, asked: &str) -> bool {
    own.trim_end_matches('.').eq_ignore_ascii_case(asked)
}
