//! Nodes as IP addresses: node `n` is 10.0.(n / 256).(n mod 256), and 127.0.0.1 to itself.
//!
//! A node has these two addresses, as a machine has the one of its network card and the one of its loopback interface. What
//! is bound to 127.0.0.1 hears only its own node; what is bound to 10.0.0.1 hears nothing that is sent to 127.0.0.1; 0.0.0.0
//! stands for both. There is no IPv6.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use sim_runtime::NodeId;

use super::errors::os_error;

/// The address of a node.
pub const fn ip_of(node: NodeId) -> IpAddr {
    let [high, low] = node.0.to_be_bytes();
    IpAddr::V4(Ipv4Addr::new(10, 0, high, low))
}

/// A port of a node.
pub const fn addr_of(node: NodeId, port: u16) -> SocketAddr {
    SocketAddr::new(ip_of(node), port)
}

/// The node that has this address (whether or not it exists); `None` for addresses outside 10.0.0.0/16.
pub const fn node_of(ip: IpAddr) -> Option<NodeId> {
    match ip {
        IpAddr::V4(v4) => match v4.octets() {
            [10, 0, high, low] => Some(NodeId(u16::from_be_bytes([high, low]))),
            _ => None,
        },
        IpAddr::V6(_) => None,
    }
}

/// What a socket is bound to.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Binding {
    /// 0.0.0.0: every address of the node.
    Any,
    /// The node's own address in the network.
    Node,
    /// 127.0.0.1.
    Loopback,
}

impl Binding {
    /// What `ip` means to a program of `own` that binds it.
    pub(super) fn of(ip: IpAddr, own: NodeId) -> io::Result<Self> {
        match ip {
            IpAddr::V4(Ipv4Addr::UNSPECIFIED) => Ok(Self::Any),
            IpAddr::V4(Ipv4Addr::LOCALHOST) => Ok(Self::Loopback),
            _ if node_of(ip) == Some(own) => Ok(Self::Node),
            _ => Err(os_error(ErrorKind::AddrNotAvailable)),
        }
    }

    /// Whether two sockets cannot have the same port.
    pub(super) fn conflicts_with(self, other: Self) -> bool {
        self == other || self == Self::Any || other == Self::Any
    }

    /// Whether it is reached by what was sent to 127.0.0.1, or to the node's address.
    #[inline]
    pub(super) fn hears(self, is_loopback: bool) -> bool {
        match self {
            Self::Any => true,
            Self::Node => !is_loopback,
            Self::Loopback => is_loopback,
        }
    }

    /// The address that it is bound to.
    pub(super) fn ip(self, own: NodeId) -> IpAddr {
        match self {
            Self::Any => Ipv4Addr::UNSPECIFIED.into(),
            Self::Node => ip_of(own),
            Self::Loopback => Ipv4Addr::LOCALHOST.into(),
        }
    }
}

/// A node as it is reached: by its address in the network, or by itself at 127.0.0.1.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) struct Reached {
    pub(super) node: NodeId,
    pub(super) is_loopback: bool,
}

impl Reached {
    /// Whom `ip` reaches from `own`. As Linux takes it, 0.0.0.0 is the own node.
    #[inline]
    pub(super) fn by(ip: IpAddr, own: NodeId) -> io::Result<Self> {
        match node_of(ip) {
            Some(node) => Ok(Self { node, is_loopback: false }),
            None => Self::by_itself(ip, own),
        }
    }

    #[cold]
    fn by_itself(ip: IpAddr, own: NodeId) -> io::Result<Self> {
        match ip {
            IpAddr::V4(Ipv4Addr::UNSPECIFIED | Ipv4Addr::LOCALHOST) => {
                Ok(Self { node: own, is_loopback: true })
            }
            // What a machine says that has no IPv6.
            IpAddr::V6(v6) if v6.is_loopback() || v6.is_unspecified() => {
                Err(os_error(ErrorKind::AddrNotAvailable))
            }
            _ => Err(os_error(ErrorKind::NetworkUnreachable)),
        }
    }

    /// Its address, as seen by whoever reaches it so.
    #[inline]
    pub(super) fn addr(self, port: u16) -> SocketAddr {
        if self.is_loopback {
            SocketAddr::new(Ipv4Addr::LOCALHOST.into(), port)
        } else {
            addr_of(self.node, port)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_node_has_an_address_of_its_own_and_back() {
        for id in [0, 1, 255, 256, 999, u16::MAX] {
            assert_eq!(node_of(ip_of(NodeId(id))), Some(NodeId(id)));
        }
        assert_eq!(ip_of(NodeId(258)).to_string(), "10.0.1.2");
        assert_eq!(node_of(IpAddr::V4(Ipv4Addr::LOCALHOST)), None);
    }
}
