//! The addresses that a socket can bind and reach.
//!
//! A node has 127.0.0.0/8 and `::1` on its loopback interface, and one address of 10.0.0.0/16 on its network card, unless it is
//! attached to other networks. IPv4-mapped addresses appear here as IPv4 addresses.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use sim_runtime::NodeId;

use super::{Options, fail};
use crate::net::addresses::Addresses;

/// The broadcast address of the network.
pub const BROADCAST: Ipv4Addr = Ipv4Addr::new(10, 0, 255, 255);
const LOOPBACK_BROADCAST: Ipv4Addr = Ipv4Addr::new(127, 255, 255, 255);
/// Where a container engine answers DNS queries.
pub const NAME_SERVER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(127, 0, 0, 11)), 53);

/// A network interface of a node, by its index.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Interface {
    /// `lo`.
    Loopback = 1,
    /// `eth0`.
    Ethernet = 2,
}

pub(in crate::net) fn unspecified(is_v6: bool) -> IpAddr {
    if is_v6 { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() }
}

fn is_group(ip: IpAddr) -> bool {
    ip.is_multicast() || matches!(ip, IpAddr::V4(Ipv4Addr::BROADCAST | BROADCAST | LOOPBACK_BROADCAST))
}

/// The local address of a socket, which may be a wildcard.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(in crate::net) struct BoundIp {
    pub ip: IpAddr,
    v6_only: bool,
}

impl BoundIp {
    pub fn new(ip: IpAddr, options: &Options) -> Self {
        Self { ip, v6_only: options.v6_only }
    }

    /// Checks that the node `own` can bind `ip`.
    pub fn check(ip: IpAddr, addresses: &Addresses, own: NodeId, options: &Options) -> io::Result<()> {
        if options.v6_only && ip.is_ipv4() {
            return fail(libc::EINVAL);
        }
        let is_local = ip.is_unspecified() || addresses.has(own, ip) || is_group(ip);
        if is_local || options.free_bind { Ok(()) } else { fail(libc::EADDRNOTAVAIL) }
    }

    /// Whether the socket receives what is sent to `ip`.
    pub fn covers(self, ip: IpAddr) -> bool {
        match self.ip {
            IpAddr::V4(Ipv4Addr::UNSPECIFIED) => ip.is_ipv4(),
            IpAddr::V6(Ipv6Addr::UNSPECIFIED) => ip.is_ipv6() || !self.v6_only,
            own => own == ip,
        }
    }

    pub fn overlaps(self, other: Self) -> bool {
        self.covers(other.ip) || other.covers(self.ip)
    }

    /// Of several sockets that cover an address, the one with the highest rank receives.
    pub fn rank(self) -> (bool, bool) {
        (!self.ip.is_unspecified(), self.ip.is_ipv4())
    }
}

/// The source and the destination of a packet.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(in crate::net) struct Route {
    pub from: IpAddr,
    pub to: IpAddr,
    /// The receiver. `None` for a group, and for an address outside the network.
    pub node: Option<NodeId>,
}

impl Route {
    /// The route from a socket of `own` to `to`.
    pub fn find(addresses: &Addresses, own: NodeId, bound: BoundIp, to: IpAddr) -> io::Result<Self> {
        let source = Some(bound.ip).filter(|ip| !ip.is_unspecified() && !is_group(*ip));
        if to.is_ipv6() {
            let localhost = Ipv6Addr::LOCALHOST.into();
            return match (bound.ip.is_ipv6(), to.is_loopback() || to.is_unspecified()) {
                (false, _) => fail(libc::EAFNOSUPPORT),
                (true, false) => fail(libc::ENETUNREACH),
                (true, true) => Ok(Self { from: localhost, to: localhost, node: Some(own) }),
            };
        }
        let localhost = Ipv4Addr::LOCALHOST.into();
        if bound.v6_only || source.is_some_and(|ip| ip.is_ipv6() || !addresses.has(own, ip)) {
            return fail(libc::ENETUNREACH);
        }
        let to = if to.is_unspecified() { source.unwrap_or(localhost) } else { to };
        let path = addresses.path(own, to);
        let own_ip = path.map_or_else(|| addresses.ip(own), |(_, near)| near);
        let from = source.unwrap_or(if to.is_loopback() { localhost } else { own_ip });
        let node = match path {
            _ if is_group(to) => None,
            _ if addresses.has(own, to) => Some(own),
            _ if from.is_loopback() => return fail(libc::EINVAL),
            path => path.map(|(node, _)| node),
        };
        Ok(Self { from, to, node })
    }

    /// Whether it is a broadcast or a multicast.
    pub fn is_to_group(self) -> bool {
        is_group(self.to)
    }
}
