//! The bound UDP sockets of node processes, and which of them receives a datagram.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};
use std::rc::{Rc, Weak};

use sim_ordered::OrderedMap;
use sim_runtime::rng::mix;
use sim_runtime::{NodeId, Owner};
use slab::Slab;

use crate::net::posix::{BoundIp, Change, Charge, Interface, Notices, Observer, Options};
use crate::net::socket::OVERHEAD_BYTES;

/// The IP and UDP headers of a datagram.
#[derive(Copy, Clone, Debug)]
pub struct Envelope {
    /// The sender.
    pub from: SocketAddr,
    /// The address that it was sent to.
    pub to: SocketAddr,
    /// The interface on which it arrives.
    pub interface: Interface,
    /// Whether it is a broadcast or a multicast.
    pub is_to_group: bool,
    /// The time to live.
    pub ttl: u8,
    /// The type of service.
    pub tos: u8,
}

impl Envelope {
    /// Of a datagram that a `UdpSocket` sends.
    pub(in crate::net) fn plain(from: SocketAddr, to: SocketAddr) -> Self {
        let interface = if to.ip().is_loopback() { Interface::Loopback } else { Interface::Ethernet };
        Self { from, to, interface, is_to_group: false, ttl: 64, tos: 0 }
    }
}

/// A datagram in a receive buffer or an error queue.
#[derive(Debug)]
pub struct Datagram {
    /// Its headers.
    pub envelope: Envelope,
    /// Its payload.
    pub bytes: Vec<u8>,
    /// The virtual time of its arrival.
    pub arrived_ns: u64,
    pub(super) _charge: Charge,
}

impl Datagram {
    pub(super) fn size(&self) -> usize {
        self.bytes.len() + OVERHEAD_BYTES
    }
}

/// A multicast group on an interface.
pub type Membership = (IpAddr, Interface);

/// The part of a socket that the network reaches.
#[derive(Debug)]
pub(super) struct Endpoint {
    pub(super) owner: Owner,
    pub(super) observer: Weak<dyn Observer>,
    pub(super) options: Options,
    /// The port is 0 until the socket is bound.
    pub(super) local: SocketAddr,
    pub(super) peer: Option<SocketAddr>,
    pub(super) groups: Vec<Membership>,
    pub(super) received: VecDeque<Rc<Datagram>>,
    /// The error queue: datagrams that met a closed port.
    pub(super) refused: VecDeque<Rc<Datagram>>,
    /// The size of both queues.
    pub(super) queued_bytes: usize,
    /// The next call fails with `ECONNREFUSED`.
    pub(super) is_refused: bool,
}

pub(super) type SharedEndpoint = Rc<RefCell<Endpoint>>;

impl Endpoint {
    pub(super) fn ip(&self) -> BoundIp {
        BoundIp::new(self.local.ip(), &self.options)
    }

    fn hears(&self, from: SocketAddr, to: SocketAddr) -> bool {
        let is_peer = |peer: SocketAddr| peer.ip() == from.ip() && [0, from.port()].contains(&peer.port());
        self.ip().covers(to.ip()) && self.peer.is_none_or(is_peer)
    }

    /// Takes room for a datagram, if there is any. An empty buffer takes one of any size.
    fn reserve(&mut self, datagram: &Datagram, usual_buffer_bytes: usize) -> bool {
        let bytes = self.queued_bytes + datagram.size();
        let fits = self.queued_bytes == 0
            || bytes <= self.options.receive_buffer_bytes.unwrap_or(usual_buffer_bytes);
        if fits {
            self.queued_bytes = bytes;
        }
        fits
    }

    /// Queues a datagram, unless the buffer is full.
    pub(super) fn receive(
        &mut self,
        datagram: &Rc<Datagram>,
        buffer_bytes: usize,
        notices: &mut Notices,
    ) -> bool {
        let fits = self.reserve(datagram, buffer_bytes);
        if fits {
            self.received.push_back(datagram.clone());
            notices.add(&self.observer, Change::Readable);
        }
        fits
    }

    /// Learns that `datagram` met a closed port.
    pub(super) fn refuse(&mut self, datagram: Datagram, buffer_bytes: usize, notices: &mut Notices) {
        if self.options.queues_errors && self.reserve(&datagram, buffer_bytes) {
            self.refused.push_back(Rc::new(datagram));
        }
        if self.options.queues_errors || self.peer.is_some() {
            self.is_refused = true;
            notices.add(&self.observer, Change::Error);
        }
    }
}

#[derive(Debug, Default)]
pub(in crate::net) struct Endpoints {
    /// By node and port, in the order of binding. Unbound sockets are at port 0, since they can join groups.
    bound: OrderedMap<(NodeId, u16), Vec<SharedEndpoint>>,
    /// The headers of datagrams that are under way, by the slot of their packet.
    pub(in crate::net) envelopes: OrderedMap<u32, (Envelope, Charge)>,
    /// Datagrams that ICMP errors are carrying back, with the link that they take.
    pub(super) returning: Slab<((NodeId, NodeId), Datagram)>,
    /// The answers of the name server that are under way.
    pub(super) answers: Slab<(Weak<RefCell<Endpoint>>, Datagram)>,
    pub(in crate::net) notices: Notices,
}

impl Endpoints {
    pub(super) fn at(&self, node: NodeId, port: u16) -> &[SharedEndpoint] {
        self.bound.get(&(node, port)).filter(|_| port != 0).map_or(&[], Vec::as_slice)
    }

    pub(in crate::net) fn is_bound(&self, node: NodeId, port: u16) -> bool {
        !self.at(node, port).is_empty()
    }

    pub(super) fn add(&mut self, endpoint: &SharedEndpoint) {
        let Endpoint { owner, local, .. } = *endpoint.borrow();
        self.bound.entry((owner.node, local.port())).or_default().push(endpoint.clone());
    }

    pub(super) fn remove(&mut self, endpoint: &SharedEndpoint) {
        let Endpoint { owner, local, .. } = *endpoint.borrow();
        let key = (owner.node, local.port());
        let Some(sharing) = self.bound.get_mut(&key) else { return };
        sharing.retain(|other| !Rc::ptr_eq(other, endpoint));
        if sharing.is_empty() {
            self.bound.remove(&key);
        }
    }

    pub(in crate::net) fn close_all(&mut self, node: NodeId) {
        self.bound.retain(|(owner, _), _| *owner != node);
    }

    /// The socket that receives a unicast: the most specific one, and of those the latest. With `SO_REUSEPORT`, the sender's
    /// address decides.
    pub(super) fn receiver(&self, node: NodeId, from: SocketAddr, to: SocketAddr) -> Option<SharedEndpoint> {
        let sender = crate::net::node_of(from.ip()).map_or(0, |node| u64::from(node.0) << 16);
        let hearing = self.at(node, to.port()).iter().zip(0..).filter(|(it, _)| it.borrow().hears(from, to));
        let best = hearing.max_by_key(|(endpoint, index)| {
            let endpoint = endpoint.borrow();
            let share = endpoint.options.reuse_port.then(|| mix(sender | u64::from(from.port()), *index));
            (endpoint.peer.is_some(), endpoint.ip().rank(), share)
        });
        best.map(|(endpoint, _)| endpoint.clone())
    }

    /// The sockets of `node` that receive a datagram.
    pub(super) fn receivers(&self, node: NodeId, envelope: &Envelope) -> Vec<SharedEndpoint> {
        let Envelope { from, to, interface, .. } = *envelope;
        if !envelope.is_to_group {
            return Vec::from_iter(self.receiver(node, from, to));
        }
        let has_joined = |endpoint: &SharedEndpoint| endpoint.borrow().groups.contains(&(to.ip(), interface));
        let is_all_hosts = to.ip() == IpAddr::from([224, 0, 0, 1]);
        let mut of_node = self.bound.range((node, 0)..=(node, u16::MAX)).flat_map(|(_, sharing)| sharing);
        let node_has_joined = is_all_hosts || of_node.any(has_joined);
        let receives = |endpoint: &&SharedEndpoint| {
            let is_member =
                has_joined(endpoint) || node_has_joined && endpoint.borrow().options.multicast_all;
            endpoint.borrow().hears(from, to) && (is_member || !to.ip().is_multicast())
        };
        self.at(node, to.port()).iter().filter(receives).cloned().collect()
    }

    /// Of each bound socket: its owner, its address, and the number and size of its unread datagrams.
    pub(in crate::net) fn list(&self) -> impl Iterator<Item = (Owner, SocketAddr, usize, usize)> {
        let all = self.bound.values().flatten().map(|endpoint| endpoint.borrow());
        all.filter(|it| it.local.port() != 0)
            .map(|it| (it.owner, it.local, it.received.len(), it.queued_bytes))
    }
}
