//! The addresses of nodes that have moved, as a rescheduled container does.
//!
//! New addresses count up from 10.0.128.1. None is given out twice, and nobody answers at a former one.
//! Not here: the address that a node begins with (`addr.rs`).

use std::net::IpAddr;

use sim_ordered::OrderedMap;
use sim_runtime::NodeId;

use super::addr::ip_of;

/// The last two bytes of the first new address.
const FIRST_NEW: usize = 0x8001;

#[derive(Debug, Default)]
pub(super) struct Addresses {
    current: OrderedMap<NodeId, IpAddr>,
    /// The node that got each new address.
    holders: Vec<NodeId>,
}

impl Addresses {
    #[inline]
    pub(super) fn has_moves(&self) -> bool {
        !self.holders.is_empty()
    }

    /// The address that `node` has now.
    pub(super) fn ip(&self, node: NodeId) -> IpAddr {
        self.current.get(&node).copied().unwrap_or(ip_of(node))
    }

    /// Whether `ip` is an address of `node` now.
    pub(super) fn has(&self, node: NodeId, ip: IpAddr) -> bool {
        ip.is_loopback() || ip == self.ip(node)
    }

    /// The node that has or had the address that `node_of` reads as `named`.
    pub(super) fn holder(&self, named: NodeId) -> NodeId {
        let index = named.index().checked_sub(FIRST_NEW);
        index.and_then(|index| self.holders.get(index)).copied().unwrap_or(named)
    }

    /// Gives `node` a new address, unless the network has none left.
    pub(super) fn renew(&mut self, node: NodeId) {
        if let Ok(number) = u16::try_from(FIRST_NEW + self.holders.len())
            && number < u16::MAX
        {
            self.holders.push(node);
            self.current.insert(node, ip_of(NodeId(number)));
        }
    }
}
