//! TCP ports: listeners, ephemeral ports of clients, connections that wait for `accept`.
//!
//! A port that a listener let go of can be bound at once, whatever connections it had (what SO_REUSEADDR gives on
//! Linux, and what servers set). Ports of datagram sockets are others.
//!
//! Node processes share ports by the rules of `leases.rs`, but never with a `TcpListener` or `TcpStream`.
//!
//! Invariants, without node processes: a port of a node has at most one listener, or one for 127.0.0.1 and one for the node's address; a port that a client occupies has none; the listeners
//! of an incarnation go with it; the choice of ephemeral ports goes on over restarts, so that a port is not used
//! again at once.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::rc::Weak;

use sim_runtime::rng::mix;
use sim_runtime::{Handle, NodeId, Owner};
use slab::Slab;

use super::connection::Key;
use super::leases::{Lease, LeaseKey, Leases, Purpose};
use crate::net::addr::Binding;
use crate::net::errors::os_error;
use crate::net::posix::{BoundIp, Observer, Options};
use crate::net::socket::Waiting;

/// Where ports that the kernel chooses begin.
const FIRST_EPHEMERAL: u16 = 49_152;

/// Names a listener. A stale key is recognised.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) struct ListenerKey {
    slot: u32,
    serial: u64,
}

/// A port at which connections are accepted.
#[derive(Debug)]
pub(super) struct Listener {
    pub(super) owner: Owner,
    pub(super) port: u16,
    pub(super) ip: BoundIp,
    serial: u64,
    /// Connections that have answered a first segment and not heard back.
    pub(super) half_done: u32,
    /// Established, and accepted by nobody yet.
    pub(super) queue: VecDeque<Key>,
    pub(super) waiting: Waiting,
    pub(super) socket: Option<ListeningSocket>,
}

/// The extra state of a listener that belongs to a node process.
#[derive(Debug)]
pub(super) struct ListeningSocket {
    pub(super) backlog: u32,
    pub(super) options: Options,
    pub(super) observer: Weak<dyn Observer>,
}

/// Ports of one node, sorted.
#[derive(Debug, Default)]
struct Ports {
    listening: Vec<(u16, u32)>,
    occupied: Vec<u16>,
    leases: Leases,
    next_ephemeral: u16,
}

/// All listeners of a world, and the ports of all nodes.
#[derive(Debug, Default)]
pub(super) struct Listeners {
    listeners: Slab<Listener>,
    nodes: Vec<Ports>,
    bound: u64,
}

impl Listeners {
    fn ports(&mut self, node: NodeId) -> &mut Ports {
        if self.nodes.len() <= node.index() {
            self.nodes.resize_with(node.index() + 1, Ports::default);
        }
        &mut self.nodes[node.index()]
    }

    /// Listens at `port`, or at one of the kernel's choosing for 0.
    pub(super) fn bind(
        &mut self,
        owner: Owner,
        binding: Binding,
        port: u16,
    ) -> io::Result<(ListenerKey, u16)> {
        let ports = self.ports(owner.node);
        let port = if port == 0 { ports.choose(ErrorKind::AddrInUse)? } else { port };
        let is_occupied = ports.occupied.binary_search(&port).is_ok() || ports.leases.is_active(port);
        let ip = BoundIp::new(binding.ip(owner.node), &Options::default());
        let conflicts = |slot: u32| self.listeners[slot as usize].ip.overlaps(ip);
        if is_occupied || self.listening_at(owner.node, port).any(conflicts) {
            return Err(os_error(ErrorKind::AddrInUse));
        }
        Ok((self.add(owner, ip, port, None), port))
    }

    pub(super) fn has_listener(&mut self, node: NodeId) -> bool {
        !self.ports(node).listening.is_empty()
    }

    pub(super) fn leases(&mut self, node: NodeId) -> &mut Leases {
        &mut self.ports(node).leases
    }

    /// Gives a socket `port`, or one of the kernel's choosing for 0.
    pub(super) fn lease(&mut self, node: NodeId, port: u16, lease: Lease) -> io::Result<LeaseKey> {
        let attempts = if port == 0 { u16::MAX - FIRST_EPHEMERAL + 1 } else { 1 };
        for _ in 0..attempts {
            let port = if port == 0 { self.ports(node).choose(ErrorKind::AddrInUse)? } else { port };
            let task_listens =
                self.listening_at(node, port).any(|slot| self.listeners[slot as usize].socket.is_none());
            let Ports { occupied, leases, .. } = self.ports(node);
            if !task_listens
                && occupied.binary_search(&port).is_err()
                && !leases.conflicts(port, &lease, None)
            {
                return Ok(leases.add(port, lease));
            }
        }
        Err(os_error(ErrorKind::AddrInUse))
    }

    /// Listens at the port of a bound socket.
    pub(super) fn listen(
        &mut self,
        owner: Owner,
        ip: BoundIp,
        key: LeaseKey,
        socket: ListeningSocket,
    ) -> io::Result<ListenerKey> {
        let leases = self.leases(owner.node);
        if leases.conflicts(key.port, &Lease::new(ip, Purpose::Listening, &socket.options), Some(key)) {
            return Err(os_error(ErrorKind::AddrInUse));
        }
        leases.set_purpose(key, Purpose::Listening);
        Ok(self.add(owner, ip, key.port, Some(socket)))
    }

    pub(super) fn socket(&mut self, key: ListenerKey) -> Option<&mut ListeningSocket> {
        self.get(key)?.socket.as_mut()
    }

    /// A free ephemeral port for a socket that connects.
    pub(super) fn choose(&mut self, node: NodeId) -> io::Result<u16> {
        self.ports(node).choose(ErrorKind::AddrNotAvailable)
    }

    fn add(&mut self, owner: Owner, ip: BoundIp, port: u16, socket: Option<ListeningSocket>) -> ListenerKey {
        let serial = self.bound;
        self.bound += 1;
        let listener = Listener {
            owner,
            port,
            ip,
            socket,
            serial,
            half_done: 0,
            queue: VecDeque::new(),
            waiting: Waiting::default(),
        };
        let slot = u32::try_from(self.listeners.insert(listener)).expect("fewer than 2^32 listeners");
        let listening = &mut self.ports(owner.node).listening;
        let at = listening.partition_point(|(other, _)| *other < port);
        listening.insert(at, (port, slot));
        ListenerKey { slot, serial }
    }

    /// Occupies an ephemeral port for a client.
    pub(super) fn occupy(&mut self, node: NodeId) -> io::Result<u16> {
        let ports = self.ports(node);
        let port = ports.choose(ErrorKind::AddrNotAvailable)?;
        let at = ports.occupied.partition_point(|other| *other < port);
        ports.occupied.insert(at, port);
        Ok(port)
    }

    pub(super) fn release(&mut self, node: NodeId, port: u16) {
        let occupied = &mut self.ports(node).occupied;
        if let Ok(at) = occupied.binary_search(&port) {
            occupied.remove(at);
        }
    }

    /// The listener behind a handle; `None` when it is gone.
    pub(super) fn get(&mut self, key: ListenerKey) -> Option<&mut Listener> {
        self.listeners.get_mut(key.slot as usize).filter(|listener| listener.serial == key.serial)
    }

    /// The slots of those who listen at a port.
    fn listening_at(&self, node: NodeId, port: u16) -> impl Iterator<Item = u32> {
        let listening = self.nodes.get(node.index()).map_or(&[][..], |ports| &ports.listening);
        let first = listening.partition_point(|(other, _)| *other < port);
        listening[first..].iter().take_while(move |(other, _)| *other == port).map(|(_, slot)| *slot)
    }

    /// The most specific listener for `to`. Among those that share a port, `flow` decides, which stands for the client.
    pub(super) fn at(&self, node: NodeId, to: SocketAddr, flow: u64) -> Option<ListenerKey> {
        let listener = |slot: &u32| &self.listeners[*slot as usize];
        let hearing = self.listening_at(node, to.port()).filter(|slot| listener(slot).ip.covers(to.ip()));
        let slot = hearing.max_by_key(|slot| (listener(slot).ip.rank(), mix(flow, listener(slot).serial)))?;
        Some(ListenerKey { slot, serial: self.listeners[slot as usize].serial })
    }

    /// Takes a listener out.
    pub(super) fn close(&mut self, key: ListenerKey) -> Option<Listener> {
        let node = self.get(key)?.owner.node;
        self.ports(node).listening.retain(|(_, slot)| *slot != key.slot);
        Some(self.listeners.remove(key.slot as usize))
    }

    /// Takes all listeners of a node out.
    pub(super) fn close_all(&mut self, node: NodeId) -> Vec<(ListenerKey, Listener)> {
        self.leases(node).release_sockets();
        let listening = std::mem::take(&mut self.ports(node).listening);
        let take = |(_, slot)| {
            let listener = self.listeners.remove(slot as usize);
            (ListenerKey { slot, serial: listener.serial }, listener)
        };
        listening.into_iter().map(take).collect()
    }

    /// All listeners by node and port.
    pub(super) fn iter(&self) -> impl Iterator<Item = &Listener> {
        let listening = self.nodes.iter().flat_map(|ports| &ports.listening);
        listening.map(|(_, slot)| &self.listeners[*slot as usize])
    }
}

impl Listener {
    /// Whether further connections are dropped.
    pub(super) fn is_full(&self, configured_backlog: u32) -> bool {
        match &self.socket {
            Some(socket) => self.queue.len() > socket.backlog as usize,
            None => self.half_done as usize + self.queue.len() >= configured_backlog as usize,
        }
    }

    /// Wakes who waits, to learn that it is gone. Only outside borrows.
    pub(super) fn wake(mut self, world: &Handle) {
        self.waiting.take().wake(world);
    }
}

impl Ports {
    fn is_taken(&self, port: u16) -> bool {
        self.listening.binary_search_by_key(&port, |(port, _)| *port).is_ok()
            || self.occupied.binary_search(&port).is_ok()
            || self.leases.is_active(port)
    }

    /// A free port, or an error of this kind.
    fn choose(&mut self, none_is_free: ErrorKind) -> io::Result<u16> {
        for _ in FIRST_EPHEMERAL..=u16::MAX {
            let port = self.next_ephemeral.max(FIRST_EPHEMERAL);
            self.next_ephemeral = port.wrapping_add(1);
            if !self.is_taken(port) {
                return Ok(port);
            }
        }
        Err(os_error(none_is_free))
    }
}
