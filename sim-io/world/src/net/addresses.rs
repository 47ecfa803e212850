//! The addresses of nodes that have moved, as a rescheduled container does, or that are attached to separate networks.
//!
//! New addresses count up from 10.0.128.1. None is given out twice, and nobody answers at a former one.
//! Not here: the address that a node begins with (`addr.rs`).

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use sim_ordered::OrderedMap;
use sim_runtime::NodeId;

use super::addr::{ip_of, node_of};

/// The last two bytes of the first new address.
const FIRST_NEW: usize = 0x8001;

/// An address of a node in one of several networks. It takes the place of the one that the node begins with.
///
/// The sockets of node processes reach an attached node only in a network that both are in. Nodes with the same first address
/// share their ports, also those of localhost, as the containers of a pod do.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Attachment {
    /// The node.
    pub node: NodeId,
    /// Any number that identifies the network.
    pub network: usize,
    /// The address. The first one of a node is that of its network card.
    pub ip: Ipv4Addr,
    /// The length of the network's prefix.
    pub prefix_bits: u8,
}

#[derive(Debug, Default)]
pub(super) struct Addresses {
    pub(super) attachments: Arc<[Attachment]>,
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
        let attached = || self.attached(node).next().map(|attachment| attachment.ip.into());
        self.current.get(&node).copied().or_else(attached).unwrap_or(ip_of(node))
    }

    pub(super) fn attached(&self, node: NodeId) -> impl Iterator<Item = &Attachment> {
        self.attachments.iter().filter(move |attachment| attachment.node == node)
    }

    /// The node that `own` reaches at `to`, and the address that `own` has for it.
    pub(super) fn path(&self, own: NodeId, to: IpAddr) -> Option<(NodeId, IpAddr)> {
        let mut holders = self.attachments.iter().filter(|attachment| attachment.ip == to).peekable();
        if holders.peek().is_none() {
            return node_of(to).map(|named| (self.holder(named), self.ip(own)));
        }
        holders.find_map(|holder| {
            let near = self.attached(own).find(|attachment| attachment.network == holder.network)?;
            Some((holder.node, near.ip.into()))
        })
    }

    /// Whether a broadcast of one node reaches the other.
    pub(super) fn share_a_network(&self, one: NodeId, other: NodeId) -> bool {
        self.attachments.is_empty()
            || self.attached(one).any(|near| self.attached(other).any(|far| near.network == far.network))
    }

    /// Of the nodes that share their ports with `node`, the one that `is_bound` to a port; or else `node`.
    pub(super) fn port_owner(&self, node: NodeId, is_bound: &dyn Fn(NodeId) -> bool) -> NodeId {
        let Some(own) = self.attached(node).next().filter(|_| !is_bound(node)) else { return node };
        let sharing = self.attachments.iter().filter(|other| other.ip == own.ip);
        sharing.map(|other| other.node).find(|other| is_bound(*other)).unwrap_or(node)
    }

    /// Whether `ip` is an address of `node` now.
    pub(super) fn has(&self, node: NodeId, ip: IpAddr) -> bool {
        ip.is_loopback() || ip == self.ip(node) || self.attached(node).any(|attachment| attachment.ip == ip)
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
