//! `Net`: the device that carries datagrams.
//!
//! ```text
//!   send ──► link says: lost, or arrives at t (and a copy at u) ──timer──► arrive ──► receive buffer ──► wake
//! ```
//!
//! A datagram is lost to a cut when its link is cut at the moment when it is sent or at the moment when it
//! would arrive. A cut that begins and ends in between does not touch it; one that is healed before it arrives
//! lets it through only if it was sent before the cut. What reaches a frozen machine waits in the ring of its
//! network card until it goes on; what does not fit there is lost.
//!
//! Invariants: a sent datagram leaves a `DatagramSent` and, for itself and each copy, exactly one of
//! `DatagramDelivered` and `DatagramLost` (unless the run ends before); nothing is allocated per datagram once
//! buffers have grown.
//! Not here: what a link does (`link.rs`), when links are cut (`nemesis`).

use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::task::{Poll, Waker};

use sim_runtime::details::Passage;
use sim_runtime::device::{Coverage, Device, DeviceApi, DeviceId};
use sim_runtime::rng::{Stream, hash_bytes};
use sim_runtime::trace::Down;
use sim_runtime::{Handle, NodeId, Owner};

use super::addr::{Binding, Reached};
use super::archive::Archive;
use super::config::{LinkFault, NetConfig};
use super::contents::Contents;
use super::counts::Counts;
use super::endpoint::{ERROR_TOKEN, Endpoints, Envelope};
use super::errors::{gone, os_error};
use super::moments::{pass_receive, pass_send};
use super::network_state::{Network, NetworkState, SharedNetwork};
use super::packet::{COPY, ENVELOPED, FROM_LOOPBACK, Header, MARKS, Packet, Packets, TO_LOOPBACK};
use super::posix::BufferMemory;
use super::sample::Sample;
use super::socket::{OVERHEAD_BYTES, Socket, SocketKey, Sockets, Woken};
use crate::records::{DatagramDelivered, DatagramSent, Lost};

/// The network of a world: `handle.device::<Net>()`.
#[derive(Debug)]
pub struct Net {
    network: SharedNetwork,
}

/// Sockets, and what is under way to them.
#[derive(Debug, Default)]
pub(super) struct Datagrams {
    pub(super) packets: Packets,
    pub(super) sockets: Sockets,
    pub(super) endpoints: Endpoints,
    /// Machines that stand still, and what waits in the rings of their network cards.
    frozen: Vec<(NodeId, VecDeque<u32>)>,
    counts: Counts,
    /// Only in runs that may deliver old datagrams again.
    archive: Option<Box<Archive>>,
}

/// How many datagrams the ring of a network card holds: the default of virtio-net.
const RING: usize = 256;

/// A datagram that somebody sends.
pub(super) struct OutgoingDatagram<'a> {
    pub(super) from: Owner,
    pub(super) from_port: u16,
    pub(super) binding: Binding,
    pub(super) to: Reached,
    pub(super) to_port: u16,
    pub(super) bytes: &'a [u8],
}

impl OutgoingDatagram<'_> {
    /// For its number: which ends are 127.0.0.1.
    #[inline]
    fn marks(&self) -> u64 {
        let from_loopback = match self.binding {
            Binding::Any => self.to.is_loopback,
            Binding::Node => false,
            Binding::Loopback => true,
        };
        (u64::from(self.to.is_loopback) * TO_LOOPBACK) | (u64::from(from_loopback) * FROM_LOOPBACK)
    }
}

impl Net {
    /// Sets how harsh the links are from now on.
    pub fn configure(&self, config: NetConfig) {
        let Network { net, streams, .. } = &mut *self.network.borrow_mut();
        net.config = config;
        net.links.forget_conditions();
        streams.note_new_settings();
    }

    /// How harsh the links are.
    pub fn config(&self) -> NetConfig {
        self.network.borrow().net.config
    }

    /// Keeps a copy of all that is sent from now on, on streams too, for one who tells the run's explanation.
    pub fn keep_contents(&self) {
        self.network.borrow_mut().net.contents.get_or_insert_default();
    }

    /// Whether anything has been sent over a link.
    pub fn is_used(&self) -> bool {
        !self.network.borrow().net.links.is_empty()
    }

    pub fn take_sample(&self) -> Sample {
        std::mem::take(&mut self.network.borrow_mut().net.sample)
    }

    /// What was kept since [`Net::keep_contents`]; nothing more is kept.
    pub fn take_contents(&self) -> Contents {
        self.network.borrow_mut().net.contents.take().map(|contents| *contents).unwrap_or_default()
    }

    /// Keeps the datagrams that arrive from now on, for [`Net::send_old_datagrams`].
    pub fn keep_datagrams(&self) {
        self.network.borrow_mut().datagrams.archive.get_or_insert_default();
    }

    /// Lets copies of kept datagrams arrive at `to` now, unless their links are cut.
    pub fn send_old_datagrams(&self, world: &Handle, to: NodeId, stream: &mut Stream) {
        let Datagrams { archive, packets, .. } = &mut self.network.borrow_mut().datagrams;
        let Some(archive) = archive else { return };
        for (arrives_ns, (header, bytes)) in (world.now_ns() + 1..).zip(archive.choose(to, stream)) {
            world.at(arrives_ns, Net::ID, u64::from(packets.insert(header, bytes)));
        }
    }

    /// Cuts the link from `from` to `to`, in this direction. Cuts count: the link is open again when each has
    /// been healed.
    ///
    /// # Panics
    /// If `from` is `to`.
    pub fn cut(&self, from: NodeId, to: NodeId) {
        let net = &mut self.network.borrow_mut().net;
        net.links.cut(from, to);
        net.cuts_made += 1;
    }

    /// Takes one cut back.
    ///
    /// # Panics
    /// If the link is not cut.
    pub fn heal(&self, from: NodeId, to: NodeId) {
        self.network.borrow_mut().net.links.heal(from, to);
    }

    /// Takes all cuts back, also those of faults that are under way.
    pub fn heal_all(&self) {
        self.network.borrow_mut().net.links.heal_all();
    }

    /// From now on until [`Net::end_fault`], `fault` does this to the link from `from` to `to`, in this direction.
    ///
    /// # Panics
    /// If `from` is `to`.
    pub fn begin_fault(&self, fault: u64, from: NodeId, to: NodeId, what: LinkFault) {
        self.network.borrow_mut().net.links.begin_fault(fault, from, to, what);
    }

    /// Ends all faults of `fault`.
    pub fn end_fault(&self, fault: u64) {
        self.network.borrow_mut().net.links.end_fault(fault);
    }

    /// Whether messages from `from` to `to` are cut off now.
    pub fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.network.borrow().net.links.is_cut(from, to)
    }

    /// Whether that link is cut or held, or a fault makes it worse.
    pub(crate) fn is_impaired(&self, from: NodeId, to: NodeId) -> bool {
        let NetworkState { links, held, .. } = &self.network.borrow().net;
        links.is_cut(from, to) || links.faults((from, to)).next().is_some() || held.has((from, to))
    }

    /// Whether `node` drops new connections for a reason that its program cannot remove. That can long outlast a partition.
    pub(crate) fn is_full_of_handshakes(&self, node: NodeId) -> bool {
        let network = self.network.borrow();
        network.streams.is_full_of_handshakes(node, network.net.config.tcp.backlog)
    }

    /// The address that `node` has now: that of [`ip_of`](super::ip_of), unless its process has asked for a new one.
    pub fn address(&self, node: NodeId) -> IpAddr {
        self.network.borrow().net.addresses.ip(node)
    }

    /// Puts the nodes into separate networks, for `faultrun`.
    pub fn attach(&self, attachments: std::sync::Arc<[super::posix::Attachment]>) {
        self.network.borrow_mut().net.addresses.attachments = attachments;
    }

    /// The length of the prefix of the network in which a node's [address](Self::address) is, for `sim-process`.
    pub fn prefix_bits(&self, node: NodeId) -> u8 {
        self.network.borrow().net.addresses.attached(node).next().map_or(16, |first| first.prefix_bits)
    }

    /// The account of a node's buffers, for `sim-process`.
    pub fn buffer_memory(&self, node: NodeId) -> BufferMemory {
        self.network.borrow_mut().net.memory(node)
    }

    /// For streams.
    pub(super) fn network(&self) -> SharedNetwork {
        self.network.clone()
    }

    pub(super) fn bind(&self, owner: Owner, binding: Binding, port: u16) -> io::Result<(SocketKey, u16)> {
        let Datagrams { sockets, endpoints, .. } = &mut self.network.borrow_mut().datagrams;
        let is_taken = |port| endpoints.is_bound(owner.node, port);
        if is_taken(port) {
            return Err(os_error(io::ErrorKind::AddrInUse));
        }
        let port = if port == 0 { sockets.choose(owner.node, is_taken)? } else { port };
        Ok((sockets.bind(owner, binding, port)?, port))
    }

    pub(super) fn close(&self, key: SocketKey) {
        let closed = {
            let state = &mut self.network.borrow_mut().datagrams;
            let closed = state.sockets.close(key);
            if let Some(socket) = &closed {
                socket.queue.iter().for_each(|slot| state.packets.free(*slot));
            }
            closed
        };
        drop(closed);
    }

    #[inline]
    pub(super) fn send(&self, world: &Handle, datagram: &OutgoingDatagram<'_>) {
        let Network { net, datagrams: state, .. } = &mut *self.network.borrow_mut();
        if net.addresses.has_moves() {
            return state.send_among_moved(world, net, datagram);
        }
        state.transmit(world, net, datagram, None);
    }

    /// Reports changes to the sockets of node processes.
    #[cold]
    fn notify(&self) {
        let notices = std::mem::take(&mut self.network.borrow_mut().datagrams.endpoints.notices);
        notices.send();
    }

    /// Whether a datagram waits at the socket. Otherwise `waker` is woken when one does.
    pub(super) fn can_receive(&self, key: SocketKey, waker: &Waker) -> bool {
        let state = &mut self.network.borrow_mut().datagrams;
        let Some(socket) = state.sockets.get(key) else { return true };
        let is_empty = socket.queue.first().is_none();
        if is_empty {
            socket.waiting.add(waker);
        }
        !is_empty
    }

    /// Takes the first datagram that waits at the socket; also returns its sender. With none there, `waker` will be woken.
    #[inline]
    pub(super) fn receive<T>(
        &self,
        key: SocketKey,
        waker: Option<&Waker>,
        take: impl FnOnce(&mut Inbound<'_>) -> T,
    ) -> Poll<io::Result<(T, SocketAddr)>> {
        let Network { net, datagrams: state, .. } = &mut *self.network.borrow_mut();
        let Some(socket) = state.sockets.get(key) else { return Poll::Ready(Err(gone())) };
        let slot = socket.queue.take_first();
        if let Some(contents) = &mut net.contents {
            contents.read(socket.owner.node, slot.map(|slot| state.packets.get(slot).header.id));
        }
        let Some(slot) = slot else {
            if let Some(waker) = waker {
                socket.waiting.add(waker);
            }
            return Poll::Pending;
        };
        let packet = state.packets.get(slot);
        socket.queued_bytes -= packet.bytes.len() + OVERHEAD_BYTES;
        if let Some(moments) = &net.moments {
            pass_receive(moments, socket.owner, Some(packet.header.from));
        }
        let mut from = packet.header.source();
        if net.addresses.has_moves() && !from.ip().is_loopback() {
            from.set_ip(net.addresses.ip(packet.header.from));
        }
        let mut inbound = Inbound { packets: &mut state.packets, slot, taken: false };
        let value = take(&mut inbound);
        if !inbound.taken {
            state.packets.free(slot);
        }
        Poll::Ready(Ok((value, from)))
    }
}

/// A datagram that is being taken out of a receive buffer.
pub(super) struct Inbound<'a> {
    packets: &'a mut Packets,
    slot: u32,
    taken: bool,
}

impl Inbound<'_> {
    #[inline]
    pub(super) fn bytes(&self) -> &[u8] {
        &self.packets.get(self.slot).bytes
    }

    /// Gives the bytes away, for a buffer that will do for another datagram.
    #[inline]
    pub(super) fn swap_bytes(&mut self, buffer: &mut Vec<u8>) {
        self.packets.swap_bytes(self.slot, buffer);
    }

    pub(super) fn take_bytes(&mut self) -> Vec<u8> {
        self.taken = true;
        self.packets.take_bytes(self.slot)
    }
}

impl Datagrams {
    /// Puts a datagram on its link. One with an envelope takes no time within a node: its slot is returned for delivery.
    #[inline(always)]
    pub(super) fn transmit(
        &mut self,
        world: &Handle,
        net: &mut NetworkState,
        datagram: &OutgoingDatagram<'_>,
        envelope: Option<Envelope>,
    ) -> Option<u32> {
        let is_dropped = envelope.is_some() && net.memory(datagram.from.node).is_exhausted();
        net.sample.note(datagram.bytes);
        let NetworkState { config, links, contents, moments, .. } = net;
        let OutgoingDatagram { from, from_port, to: Reached { node: to, .. }, to_port, bytes, .. } =
            *datagram;
        let now_ns = world.now_ns();
        let id = self.counts.sent;
        self.counts.sent += 1;
        if let Some(contents) = contents {
            contents.sent(id, bytes);
        }
        let payload_hash = hash_bytes(0, bytes);
        let place = links.place(from.node, to);
        let is_cut = links.is_cut(from.node, to);
        let link = links.link(place);
        link.look(world, config, now_ns);
        let is_immediate = envelope.is_some() && from.node == to;
        let way = match link.plain(now_ns) {
            _ if is_dropped => Err(Lost::BufferFull),
            _ if is_immediate => Ok((0, None)),
            Some(after_ns) if !is_cut => Ok((after_ns, None)),
            _ => self.counts.find_way(link, is_cut),
        };
        let way = moments.as_ref().map_or(way, |moments| pass_send(moments, world, from, to, way));
        let sent = |arrives_ns| DatagramSent {
            to,
            len: bytes.len() as u32,
            payload: payload_hash,
            ports: (from_port, to_port),
            arrives_ns,
            id,
        };
        let (after_ns, copy_ns) = match way {
            Ok(way) => way,
            Err(why) => {
                world.emit_for(from, sent(0));
                self.counts.lose(world, from, to, id, why);
                return None;
            }
        };
        link.sent += 1;
        let number = link.sent | datagram.marks() | envelope.map_or(0, |_| ENVELOPED);
        world.emit_for(from, sent(now_ns + after_ns));
        let Owner { node, incarnation } = from;
        let header =
            Header { id, payload_hash, number, link: place, incarnation, from: node, to, from_port, to_port };
        let slot = self.packets.insert(header, bytes);
        if let Some(envelope) = envelope {
            self.seal(net, slot, envelope);
        }
        if is_immediate {
            return Some(slot);
        }
        world.at(now_ns + after_ns, Net::ID, u64::from(slot));
        if let Some(copy_ns) = copy_ns {
            self.copy(world, net, slot, now_ns + copy_ns);
        }
        None
    }

    #[cold]
    fn seal(&mut self, net: &mut NetworkState, slot: u32, envelope: Envelope) {
        let Packet { header, bytes } = self.packets.get(slot);
        let charge = net.memory(header.from).charge(bytes.len() + OVERHEAD_BYTES);
        self.endpoints.envelopes.insert(slot, (envelope, charge));
    }

    /// Sends the datagram of a `UdpSocket` when an address no longer tells its node.
    #[cold]
    fn send_among_moved(&mut self, world: &Handle, net: &mut NetworkState, datagram: &OutgoingDatagram<'_>) {
        let to = Reached { node: net.addresses.holder(datagram.to.node), ..datagram.to };
        let from = SocketAddr::new(net.addresses.ip(datagram.from.node), datagram.from_port);
        let envelope = Envelope::plain(from, datagram.to.addr(datagram.to_port));
        let envelope = (to.node != datagram.from.node).then_some(envelope);
        self.transmit(world, net, &OutgoingDatagram { to, ..*datagram }, envelope);
    }

    /// A datagram has come to the end of its way. Returns who is to be woken.
    #[inline]
    fn arrive(&mut self, world: &Handle, net: &mut NetworkState, slot: u32) -> Woken {
        let Header { from, to, .. } = self.packets.get(slot).header;
        if !net.held.is_empty() && net.held.keep((from, to), Net::ID, slot.into()) {
            return Woken::default();
        }
        if net.links.is_cut(from, to) {
            self.lose(world, slot, Lost::Cut);
            return Woken::default();
        }
        if !self.frozen.is_empty() && self.is_held(world, to, slot) {
            return Woken::default();
        }
        self.deliver(world, net, slot)
    }

    /// A datagram arrives while some machine is frozen: whether it was this one, so that it waits, or is lost.
    #[cold]
    fn is_held(&mut self, world: &Handle, to: NodeId, slot: u32) -> bool {
        let Some((_, ring)) = self.frozen.iter_mut().find(|(node, _)| *node == to) else { return false };
        if ring.len() < RING {
            ring.push_back(slot);
            self.counts.frozen_held += 1;
        } else {
            self.lose(world, slot, Lost::Frozen);
        }
        true
    }

    /// A second datagram like one that was just sent.
    #[cold]
    fn copy(&mut self, world: &Handle, net: &mut NetworkState, of: u32, arrives_ns: u64) {
        let Packet { header, bytes } = self.packets.get(of);
        let (header, bytes) = (Header { number: header.number | COPY, ..*header }, bytes.clone());
        let slot = self.packets.insert(header, &bytes);
        if let Some(&(envelope, _)) = self.endpoints.envelopes.get(&of) {
            self.seal(net, slot, envelope);
        }
        world.at(arrives_ns, Net::ID, u64::from(slot));
        self.counts.duplicated += 1;
    }

    /// The machine takes a datagram. Returns who is to be woken.
    #[inline]
    pub(super) fn deliver(&mut self, world: &Handle, net: &mut NetworkState, slot: u32) -> Woken {
        let Packet { header: Header { to, to_port, number, .. }, ref bytes } = *self.packets.get(slot);
        let size = bytes.len() + OVERHEAD_BYTES;
        if number & ENVELOPED > 0 && self.deliver_to_endpoints(world, net, slot) {
            return Woken::default();
        }
        let Some(socket) = self.sockets.at(to, to_port, number & TO_LOOPBACK > 0) else {
            self.deliver_to_endpoints(world, net, slot);
            return Woken::default();
        };
        if socket.queued_bytes + size > net.config.receive_buffer_bytes {
            self.lose(world, slot, Lost::BufferFull);
            return Woken::default();
        }
        socket.queue.push(slot);
        socket.queued_bytes += size;
        let (owner, woken) = (socket.owner, socket.waiting.take());
        self.note_delivery(world, net, slot, owner);
        woken
    }

    #[inline(always)]
    pub(super) fn note_delivery(&mut self, world: &Handle, net: &mut NetworkState, slot: u32, to: Owner) {
        if let Some(archive) = &mut self.archive {
            archive.keep(self.packets.get(slot));
        }
        let Packet { header: packet, bytes } = self.packets.get(slot);
        let link = net.links.link(packet.link);
        self.counts.delivered += 1;
        // A copy overtakes nobody.
        let number = packet.number & !MARKS;
        self.counts.reordered += u64::from(packet.number & COPY == 0 && number < link.arrived);
        link.arrived = link.arrived.max(number);
        let len = bytes.len() as u32;
        world.emit_for(
            to,
            DatagramDelivered { from: packet.from, len, payload: packet.payload_hash, id: packet.id },
        );
    }

    #[cold]
    pub(super) fn lose(&mut self, world: &Handle, slot: u32, why: Lost) {
        let header = self.packets.get(slot).header;
        self.packets.free(slot);
        self.endpoints.envelopes.remove(&slot);
        self.counts.lose(world, header.sender(), header.to, header.id, why);
    }

    /// What waits in the ring of a machine that was frozen until now.
    fn take_ring(&mut self, node: NodeId) -> VecDeque<u32> {
        let at = self.frozen.iter().position(|(frozen, _)| *frozen == node);
        at.map(|at| self.frozen.remove(at).1).unwrap_or_default()
    }
}

impl Device for Net {
    const ID: DeviceId = DeviceId(0);

    fn new(_world: &Handle) -> Self {
        Self { network: SharedNetwork::default() }
    }

    #[inline]
    fn fire(&self, world: &Handle, token: u64) {
        let woken = {
            let Network { net, datagrams, .. } = &mut *self.network.borrow_mut();
            if token < ERROR_TOKEN {
                datagrams.arrive(world, net, token as u32)
            } else {
                datagrams.reply_arrives(world, net, token);
                Woken::default()
            }
        };
        // A datagram that wakes a task was not for a node process.
        if woken.is_empty() && !self.network.borrow().datagrams.endpoints.notices.is_empty() {
            self.notify();
        }
        woken.wake(world);
    }

    fn node_frozen(&self, world: &Handle, node: NodeId, frozen: bool) {
        let woken: Vec<Woken> = {
            let Network { net, datagrams: state, .. } = &mut *self.network.borrow_mut();
            net.set_frozen(node, frozen);
            if frozen {
                state.frozen.push((node, VecDeque::new()));
            }
            let ring = if frozen { VecDeque::new() } else { state.take_ring(node) };
            ring.into_iter().map(|slot| state.deliver(world, net, slot)).collect()
        };
        woken.into_iter().for_each(|woken| woken.wake(world));
        self.notify();
    }

    fn node_up(&self, _world: &Handle, node: NodeId) {
        self.network.borrow_mut().net.set_powered(node, true);
    }

    fn node_down(&self, world: &Handle, node: NodeId, how: Down, _fault: u64) {
        {
            let net = &mut self.network.borrow_mut().net;
            net.set_frozen(node, false);
            if how == Down::PowerOff {
                net.set_powered(node, false);
            }
        }
        let closed = {
            let state = &mut self.network.borrow_mut().datagrams;
            for slot in state.take_ring(node) {
                state.lose(world, slot, Lost::NoReceiver);
            }
            state.endpoints.close_all(node);
            let closed = state.sockets.close_all(node);
            for socket in &closed {
                socket.queue.iter().for_each(|slot| state.packets.free(*slot));
            }
            closed
        };
        drop(closed);
    }

    fn coverage(&self, into: &mut Coverage) {
        let Network { net, datagrams, .. } = &*self.network.borrow();
        datagrams.counts.coverage(&net.config, net.cuts_made, into);
    }

    /// A line a socket, as `netstat` has it: protocol, own address, what can be read, owner.
    fn describe(&self) -> Vec<Passage> {
        const SHOWN: usize = 40;
        let Datagrams { sockets, endpoints, .. } = &self.network.borrow().datagrams;
        let row = |socket: &Socket| {
            let local = SocketAddr::new(socket.binding.ip(socket.owner.node), socket.port);
            (socket.owner, local, socket.queue.len(), socket.queued_bytes)
        };
        let mut rows = sockets.iter().map(row).chain(endpoints.list());
        let line = |(Owner { node, incarnation }, local, count, bytes)| {
            format!(
                "udp {local}, {count} datagrams to read ({bytes} bytes with overhead), {node} ({incarnation})"
            )
        };
        let mut lines: Vec<String> = rows.by_ref().take(SHOWN).map(line).collect();
        let more = rows.count();
        if more > 0 {
            lines.push(format!("and {more} more sockets"));
        }
        vec![Passage::Text(lines.join("\n"))]
    }

    fn clear(&self) {
        let sockets = self.network.borrow_mut().datagrams.sockets.clear();
        drop(sockets);
    }
}
