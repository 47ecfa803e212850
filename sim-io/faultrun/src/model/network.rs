//! The addresses of a cluster's nodes, and the hosts file of each.
//!
//! Invariants: a node reaches and resolves exactly the nodes with which it shares a network, and clients are in all networks.
//! Node `n` has the address 10.0.0.n unless the file gives it another. The addresses of hosts do not depend on the clients.
//! Not here: reading the keys (`file::compose::networks`).

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use sim_io::NodeId;
use sim_world::net::posix::Attachment;

use super::cluster::{Cluster, Host, Service, ServiceId};

/// Of the machine of the engine, if no service has its network. Nobody answers there.
const VACANT_MACHINE: Ipv4Addr = Ipv4Addr::new(10, 0, 127, 254);

/// Of 10.0.0.0/16, in which nodes are by default.
const DEFAULT_PREFIX_BITS: u8 = 16;

#[derive(Debug)]
pub(crate) struct Network {
    pub(crate) name: String,
    /// Its name in the engine, which can follow that of a host.
    pub(crate) domain: String,
    pub(crate) subnet: Option<Subnet>,
}

#[derive(Copy, Clone, Debug)]
pub(crate) struct Subnet {
    prefix_bits: u8,
    /// The first and the last address that hosts get by themselves.
    pool: (u32, u32),
    gateway: u32,
}

/// How the hosts of a service are connected.
#[derive(Default, Debug)]
pub(crate) struct Connections {
    pub(crate) mode: Mode,
    pub(crate) container_name: Option<String>,
    /// Its own names for other services.
    pub(crate) links: Vec<(ServiceId, String)>,
    /// `None` is the address of the machine.
    pub(crate) extra_hosts: Vec<(String, Option<IpAddr>)>,
}

#[derive(Default, Debug)]
pub(crate) enum Mode {
    #[default]
    None,
    Networks(Vec<Membership>),
    /// All such hosts have one address, which is in every network.
    Host,
    /// They have the addresses of the first host of that service.
    Of(ServiceId),
}

#[derive(Debug)]
pub(crate) struct Membership {
    pub(crate) network: usize,
    pub(crate) aliases: Vec<String>,
    pub(crate) address: Option<Ipv4Addr>,
}

impl Subnet {
    /// Each range is an address with the length of its prefix, from 8 to 30.
    pub(crate) fn new(
        whole: (Ipv4Addr, u8),
        pool: Option<(Ipv4Addr, u8)>,
        gateway: Option<Ipv4Addr>,
    ) -> Self {
        let bounds = |(address, bits): (Ipv4Addr, u8)| {
            (address.to_bits() & !(u32::MAX >> bits), address.to_bits() | u32::MAX >> bits)
        };
        let ((first, last), (from, to)) = (bounds(whole), bounds(pool.unwrap_or(whole)));
        let pool = (from.max(first + 1), to.min(last - 1));
        Self { prefix_bits: whole.1, pool, gateway: gateway.map_or(pool.0, Ipv4Addr::to_bits) }
    }

    fn addresses(self) -> impl Iterator<Item = Ipv4Addr> {
        (self.pool.0..=self.pool.1).filter(move |address| *address != self.gateway).map(Ipv4Addr::from_bits)
    }
}

impl Connections {
    pub(crate) fn memberships(&self) -> &[Membership] {
        match &self.mode {
            Mode::Networks(memberships) => memberships,
            _ => &[],
        }
    }

    pub(crate) fn name_count(&self) -> usize {
        let aliases: usize = self.memberships().iter().map(|membership| membership.aliases.len()).sum();
        aliases + self.links.len() + self.extra_hosts.len()
    }
}

impl Membership {
    pub(crate) fn of(network: usize) -> Self {
        Self { network, aliases: Vec::new(), address: None }
    }
}

/// Gives each host and client its addresses. Those of one node follow each other, the one of its network card first.
pub(crate) fn attach(
    networks: &[Network],
    services: &[Service],
    hosts: &[Host],
    clients: u16,
) -> Arc<[Attachment]> {
    let fixed = services
        .iter()
        .flat_map(|service| service.connections.memberships())
        .filter_map(|membership| membership.address);
    let mut addresses = Addresses { networks, taken: fixed.chain([VACANT_MACHINE]).collect() };
    // Clients and the machine also meet in a network of their own, since the file may have none.
    let everywhere: Vec<_> = (0..=networks.len()).map(Membership::of).collect();
    let owner_of = |host: &Host| owner(services, hosts, host).node;
    let mut owned = Vec::new();
    for host in hosts.iter().filter(|host| owner_of(host) == host.node) {
        owned.extend(match &services[host.service].connections.mode {
            Mode::Networks(memberships) => addresses.give(host.node, memberships),
            Mode::Host => addresses.give(host.node, &everywhere),
            Mode::None | Mode::Of(_) => {
                addresses.give(host.node, &[Membership::of(networks.len() + host.node.index())])
            }
        });
    }
    let mut all = Vec::new();
    for host in hosts {
        let of_owner = owned.iter().filter(|attachment| attachment.node == owner_of(host));
        all.extend(of_owner.map(|attachment| Attachment { node: host.node, ..*attachment }));
    }
    for client in 1..=clients {
        all.extend(addresses.give(NodeId(hosts.len() as u16 + client), &everywhere));
    }
    all.into()
}

/// The host whose addresses `host` has.
pub(super) fn owner<'a>(services: &[Service], hosts: &'a [Host], host: &'a Host) -> &'a Host {
    let first = |is_meant: &dyn Fn(&Host) -> bool| hosts.iter().find(|other| is_meant(other)).unwrap_or(host);
    match services[host.service].connections.mode {
        Mode::None | Mode::Networks(_) => host,
        Mode::Host => first(&|other| matches!(services[other.service].connections.mode, Mode::Host)),
        Mode::Of(service) => owner(services, hosts, first(&|other| other.service == service)),
    }
}

struct Addresses<'a> {
    networks: &'a [Network],
    taken: BTreeSet<Ipv4Addr>,
}

impl Addresses<'_> {
    /// In all networks that have no subnet, or no room in it, the node has one and the same address.
    fn give(&mut self, node: NodeId, memberships: &[Membership]) -> Vec<Attachment> {
        let (mut chosen, mut defaults, mut default) = (Vec::new(), Vec::new(), None);
        for Membership { network, address, .. } in memberships {
            let subnet = self.networks.get(*network).and_then(|network| network.subnet);
            let attachment = |ip, prefix_bits| Attachment { node, network: *network, ip, prefix_bits };
            if let Some(ip) = address.or_else(|| self.take(subnet?.addresses())) {
                chosen.push(attachment(ip, subnet.map_or(DEFAULT_PREFIX_BITS, |subnet| subnet.prefix_bits)));
            } else {
                let candidates =
                    (node.0..).step_by(256).map(|number| Ipv4Addr::from_bits(10 << 24 | u32::from(number)));
                default = default.or_else(|| self.take(candidates.take(127)));
                defaults.extend(default.map(|ip| attachment(ip, DEFAULT_PREFIX_BITS)));
            }
        }
        [chosen, defaults].concat()
    }

    fn take(&mut self, mut candidates: impl Iterator<Item = Ipv4Addr>) -> Option<Ipv4Addr> {
        candidates.find(|address| self.taken.insert(*address))
    }
}

impl Cluster {
    fn attachments_of(&self, node: NodeId) -> impl Iterator<Item = &Attachment> {
        self.attachments.iter().filter(move |attachment| attachment.node == node)
    }

    /// The address of its network card.
    pub(crate) fn address_of(&self, node: NodeId) -> Ipv4Addr {
        self.attachments_of(node).next().map_or(VACANT_MACHINE, |attachment| attachment.ip)
    }

    /// The lines of a hosts file for the name of the host itself.
    fn own_lines(&self, host: &Host) -> String {
        let name = self.service_of(host).hostname.as_ref().unwrap_or(&host.name);
        let short = name.split_once('.').map(|(first, _)| format!(" {first}")).unwrap_or_default();
        let mut addresses: Vec<_> = self.attachments_of(host.node).map(|attachment| attachment.ip).collect();
        addresses.dedup();
        addresses.iter().map(|address| format!("{address}\t{name}{short}\n")).collect()
    }

    /// The contents of the `/etc/hosts` of `reader`. That of a host with an image names no other node, as in Docker.
    pub(crate) fn hosts_file(&self, reader: NodeId) -> String {
        let networks: BTreeSet<_> =
            self.attachments_of(reader).map(|attachment| attachment.network).collect();
        let in_reach =
            |node| self.attachments_of(node).find(|attachment| networks.contains(&attachment.network));
        // A host with the network of another also has its links and extra hosts.
        let readers = self.host(reader).map(|host| [host, owner(&self.services, &self.hosts, host)]);
        let readers: BTreeSet<_> = readers.into_iter().flatten().map(|host| host.service).collect();
        let readers = || readers.iter().map(|service| &self.services[*service].connections);
        let machine =
            self.hosts.iter().find(|host| matches!(self.service_of(host).connections.mode, Mode::Host));
        let machine =
            machine.and_then(|host| in_reach(host.node)).map_or(VACANT_MACHINE, |attachment| attachment.ip);

        let mut text = "127.0.0.1 localhost\n::1 ip6-localhost ip6-loopback\n".to_owned();
        let mut extra_names = BTreeSet::new();
        for (name, address) in readers().flat_map(|connections| &connections.extra_hosts) {
            text += &format!("{} {name}\n", address.unwrap_or(machine.into()));
            extra_names.insert(name);
        }
        if let Some(host) = self.host(reader).filter(|host| self.service_of(host).image.is_some()) {
            return text + &self.own_lines(host);
        }
        for node in (1..=self.hosts.len() as u16 + self.test.clients).map(NodeId) {
            let Some(attachment) = in_reach(node) else { continue };
            let own_name = self.name_of(node);
            let mut names = vec![&own_name];
            if let Some(host) = self.host(node) {
                let service = self.service_of(host);
                let shared = service
                    .connections
                    .memberships()
                    .iter()
                    .filter(|membership| networks.contains(&membership.network));
                let links = readers()
                    .flat_map(|connections| &connections.links)
                    .filter(|(to, _)| *to == host.service);
                names.extend(
                    [&service.name]
                        .into_iter()
                        .chain(&service.hostname)
                        .chain(&service.connections.container_name),
                );
                names.extend(
                    shared.flat_map(|membership| &membership.aliases).chain(links.map(|(_, alias)| alias)),
                );
            }
            let names: Vec<_> =
                names.into_iter().filter(|name| !extra_names.contains(name)).map(String::as_str).collect();
            // musl reads 512 bytes of a line.
            for names in names.chunks(if names.concat().len() > 400 { 7 } else { usize::MAX }) {
                text += &format!("{} {}\n", attachment.ip, names.join(" "));
            }
        }
        text
    }
}
