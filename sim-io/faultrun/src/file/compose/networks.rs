//! Reads how services are connected: `networks`, `network_mode`, `extra_hosts`, and the names of `links`.
//!
//! Not here: the addresses and names that follow from it (`network`).

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use super::service::{host_name, or_leave_out};
use crate::file::Reader;
use crate::file::syntax::problem::{Problem, Result};
use crate::file::syntax::value::Value;
use crate::model::cluster::{Service, ServiceId};
use crate::model::network::{Connections, Membership, Mode, Network, Subnet};

/// The value of `extra_hosts` that means the machine of the engine.
const HOST_GATEWAY: &str = "host-gateway";

impl Reader<'_> {
    /// Sets the connections of `services`, and returns the networks that they are in.
    pub(crate) fn connect(
        &mut self,
        services: &mut [Service],
        entries: &[Value<'_>],
    ) -> Result<Vec<Network>> {
        let mut networks = Vec::new();
        for (service, entry) in services.iter_mut().zip(entries) {
            service.connections = Connections {
                mode: self.mode(*entry, entries, &mut networks)?,
                container_name: entry.get("container_name").map(host_name).transpose()?.flatten(),
                links: self.links(*entry)?,
                extra_hosts: entry.get("extra_hosts").map_or(Ok(Vec::new()), extra_hosts)?,
            };
        }
        check_modes(services, entries)?;
        check_addresses(services, entries)?;
        // Each node has its own list of names.
        let nodes: usize = services.iter().map(|service| usize::from(service.replicas)).sum();
        for (service, entry) in services.iter().zip(entries) {
            let names = service.connections.name_count() * usize::from(service.replicas);
            self.reading.spend(names * nodes * 8, entry.line)?;
        }
        Ok(networks)
    }

    fn mode(&mut self, service: Value<'_>, all: &[Value<'_>], networks: &mut Vec<Network>) -> Result<Mode> {
        let Some(value) = service.get("network_mode") else { return self.memberships(service, networks) };
        let text = value.text()?;
        match text.split_once(':').unwrap_or((&text, "")) {
            ("" | "bridge" | "default", "") => self.memberships(service, networks),
            ("none", "") => Ok(Mode::None),
            ("host", "") => {
                if all.iter().any(|other| other.key != service.key && other.get("ports").is_some()) {
                    value.note(format!(
                        "`{}` reaches no published port of another service at localhost",
                        service.key
                    ));
                }
                Ok(Mode::Host)
            }
            ("service", name) => Ok(Mode::Of(self.service_id(name, value.line)?)),
            ("container", name) => {
                let has_name = |other: &Value<'_>| {
                    other.get("container_name").is_some_and(|own| own.text().is_ok_and(|own| own == name))
                };
                all.iter().position(has_name).map(Mode::Of).ok_or_else(|| {
                    let cause = format!(
                        "`{}` needs the network of the container `{name}`, which is no service",
                        service.key
                    );
                    Problem::new(
                        value.line,
                        cause,
                        or_leave_out("add that container as a service", service.key),
                    )
                })
            }
            // Any other word is the name of a network of the engine.
            _ => Ok(Mode::Networks(vec![Membership::of(self.network(&text, networks)?)])),
        }
    }

    fn memberships(&mut self, service: Value<'_>, networks: &mut Vec<Network>) -> Result<Mode> {
        let mut memberships = Vec::new();
        match service.get("networks") {
            Some(value) if value.is_map() => {
                for entry in value.entries()? {
                    let network = self.network(entry.key, networks)?;
                    memberships.push(self.membership(network, entry)?);
                }
            }
            value => {
                for name in value.map_or(Ok(Vec::new()), Value::texts)? {
                    memberships.push(Membership::of(self.network(&name, networks)?));
                }
            }
        }
        if memberships.is_empty() {
            memberships.push(Membership::of(self.network("default", networks)?));
        }
        if memberships.len() > MAX_NETWORKS || networks.len() > MAX_NETWORKS {
            return Err(Problem::new(
                service.line,
                "too many networks",
                format!("use at most {MAX_NETWORKS}"),
            ));
        }
        Ok(Mode::Networks(memberships))
    }

    fn membership(&mut self, network: usize, value: Value<'_>) -> Result<Membership> {
        let mut membership = Membership::of(network);
        for entry in value.entries()?.into_iter().filter(|entry| !entry.is_null()) {
            match entry.key {
                "aliases" => {
                    for alias in entry.items() {
                        membership.aliases.extend(host_name(alias)?);
                    }
                }
                "ipv4_address" if entry.text()?.is_empty() => {}
                "ipv4_address" => {
                    let address = entry.text()?.parse().ok().filter(|address| is_assignable(*address));
                    membership.address =
                        Some(address.ok_or_else(|| entry.invalid("expected an address such as 172.20.0.5"))?);
                }
                _ => self.note_no_effect(entry),
            }
        }
        Ok(membership)
    }

    /// The index of the network with `key`. Definitions with one `name` are one network.
    fn network(&mut self, key: &str, networks: &mut Vec<Network>) -> Result<usize> {
        let all = self.root.get("networks");
        if let Some(all) = all {
            self.reading
                .spend(networks.len() + all.entries().map_or(0, |entries| entries.len()), all.line)?;
        }
        let definition = all.and_then(|all| all.get(key));
        let name = definition.and_then(|definition| definition.get("name")).map(Value::text).transpose()?;
        let name = name.filter(|name| !name.is_empty());
        let external = definition.and_then(|definition| definition.get("external"));
        let domain = match (&name, external) {
            (Some(name), _) => name.clone(),
            (None, Some(external)) if external.flag().unwrap_or(true) => {
                external.get("name").map_or(Ok(key.to_owned()), Value::text)?
            }
            (None, _) => format!("{}_{key}", self.variables.project_name().text),
        };
        let name = name.unwrap_or_else(|| key.to_owned());
        if let Some(known) = networks.iter().take(MAX_NETWORKS).position(|network| network.name == name) {
            return Ok(known);
        }
        let pools = definition.and_then(|definition| definition.get("ipam")?.get("config"));
        let mut subnets = Vec::new();
        for pool in pools.map(Value::items).unwrap_or_default() {
            subnets.extend(subnet(pool)?);
        }
        networks.push(Network { name, domain, subnet: subnets.first().copied() });
        Ok(networks.len() - 1)
    }

    /// The further names that a service has for others. Those that are left out have none.
    fn links(&self, service: Value<'_>) -> Result<Vec<(ServiceId, String)>> {
        let mut links = Vec::new();
        for link in service.get("links").map(Value::items).unwrap_or_default() {
            if let Some((name, alias)) = link.text()?.split_once(':').filter(|(name, alias)| name != alias) {
                super::service::check_host_name(alias, link.line)?;
                links.extend(
                    self.names.iter().position(|known| known == name).map(|id| (id, alias.to_owned())),
                );
            }
        }
        Ok(links)
    }
}

/// Docker's default pools have room for 31.
const MAX_NETWORKS: usize = 64;

fn is_assignable(address: Ipv4Addr) -> bool {
    matches!(address.octets()[0], 1..=126 | 128..=223) && address != sim_world::net::posix::BROADCAST
}

/// An item of `ipam.config`. `None` unless it is a range of IPv4.
fn subnet(pool: Value<'_>) -> Result<Option<Subnet>> {
    let range = |key| -> Result<Option<(Ipv4Addr, u8)>> {
        let Some(value) = pool.get(key) else { return Ok(None) };
        let text = value.text()?;
        let parsed =
            text.split_once('/').and_then(|(address, bits)| address.parse().ok().zip(bits.parse().ok()));
        let range = parsed.filter(|(address, bits)| is_assignable(*address) && (8..=30).contains(bits));
        if range.is_none() {
            value.note(format!(
                "`{key}: {text}` has no effect, since it is no range of IPv4 addresses for hosts"
            ));
        }
        Ok(range)
    };
    let Some(whole) = range("subnet")? else { return Ok(None) };
    let gateway = pool.get("gateway").map(Value::text).transpose()?.and_then(|gateway| gateway.parse().ok());
    Ok(Some(Subnet::new(whole, range("ip_range")?, gateway)))
}

/// A list of `NAME=ADDRESS` or `NAME:ADDRESS`, or a mapping. `None` is the address of the machine.
fn extra_hosts(value: Value<'_>) -> Result<Vec<(String, Option<IpAddr>)>> {
    let mut hosts = Vec::new();
    for item in if value.is_map() { value.entries()? } else { value.items() } {
        let (name, addresses) = match item.as_entry().or(value.is_map().then_some(item)) {
            Some(entry) => (entry.key.to_owned(), entry.texts()?),
            None => {
                let text = item.text()?;
                let pair = text.split_once('=').or_else(|| text.split_once(':'));
                let (name, addresses) = pair.ok_or_else(|| item.invalid("write NAME=ADDRESS"))?;
                (name.to_owned(), addresses.split(',').map(str::to_owned).collect())
            }
        };
        for address in addresses {
            let address = match address.trim_matches(['[', ']']) {
                HOST_GATEWAY => {
                    item.note(format!("only services with `network_mode: host` answer at `{name}`"));
                    None
                }
                address => {
                    Some(address.parse().map_err(|_| item.invalid(format!("`{address}` is no IP address")))?)
                }
            };
            // One item can have several names, as a line of /etc/hosts has.
            hosts.extend(name.split_whitespace().map(|name| (name.to_owned(), address)));
        }
    }
    Ok(hosts)
}

fn check_modes(services: &[Service], entries: &[Value<'_>]) -> Result<()> {
    for (id, entry) in entries.iter().enumerate() {
        let lender = |id: &ServiceId| match services[*id].connections.mode {
            Mode::Of(other) => Some(other),
            _ => None,
        };
        if std::iter::successors(Some(id), lender).nth(services.len()).is_some() {
            let cause = format!("`{}` has no network: `network_mode` has a cycle", entry.key);
            return Err(Problem::new(entry.line, cause, "remove one of them"));
        }
    }
    Ok(())
}

fn check_addresses(services: &[Service], entries: &[Value<'_>]) -> Result<()> {
    let mut owners = BTreeMap::new();
    for (service, entry) in services.iter().zip(entries) {
        for address in service.connections.memberships().iter().filter_map(|membership| membership.address) {
            let (cause, help) = match owners.insert(address, &service.name) {
                Some(owner) if *owner != service.name => {
                    (format!("`{owner}` has the address {address} already"), "choose another")
                }
                _ if service.replicas > 1 => (
                    format!(
                        "the {} replicas of `{}` cannot all have the address {address}",
                        service.replicas, service.name
                    ),
                    "remove `ipv4_address`, or write one service for each address",
                ),
                _ => continue,
            };
            return Err(Problem::new(entry.line, cause, help));
        }
    }
    Ok(())
}
