//! The way of a datagram from or to a node process, and of the ICMP error that answers it at a closed port.
//!
//! A broadcast or multicast is one datagram to each node that has a receiver, with the fate of that link.

use std::rc::Rc;

use sim_runtime::device::{Device, DeviceApi};
use sim_runtime::{Handle, NodeId, Owner};

use super::table::{Datagram, Envelope};
use crate::net::addr::{Binding, Reached};
use crate::net::device::{Datagrams, Net, OutgoingDatagram};
use crate::net::network_state::NetworkState;
use crate::net::packet::{Packet, TO_LOOPBACK};
use crate::net::socket::{OVERHEAD_BYTES, Woken};
use crate::records::Lost;

/// Marks the timer of an ICMP error.
pub(in crate::net) const ERROR_TOKEN: u64 = 1 << 32;
/// Marks the timer of an answer of the name server.
pub(super) const ANSWER_TOKEN: u64 = ERROR_TOKEN | 1 << 33;
/// The payload that fits into an ICMP error.
const QUOTED_BYTES: usize = 520;

impl Datagrams {
    /// Sends a datagram to one node. Within a node it arrives at once.
    pub(in crate::net) fn send_enveloped(
        &mut self,
        world: &Handle,
        net: &mut NetworkState,
        (from, node): (Owner, NodeId),
        envelope: Envelope,
        bytes: &[u8],
    ) -> Woken {
        let datagram = OutgoingDatagram {
            from,
            from_port: envelope.from.port(),
            binding: if envelope.from.ip().is_loopback() { Binding::Loopback } else { Binding::Node },
            to: Reached { node, is_loopback: envelope.to.ip().is_loopback() },
            to_port: envelope.to.port(),
            bytes,
        };
        let arrived = self.transmit(world, net, &datagram, Some(envelope));
        arrived.map(|slot| self.deliver(world, net, slot)).unwrap_or_default()
    }

    /// Whether a `UdpSocket` of `node` receives the datagram.
    pub(super) fn task_receives(&mut self, node: NodeId, envelope: &Envelope) -> bool {
        let ip = envelope.to.ip();
        let socket = self.sockets.at(node, envelope.to.port(), ip.is_loopback());
        let is_bound = socket.is_some_and(|socket| !envelope.is_to_group || socket.binding == Binding::Any);
        is_bound && ip.is_ipv4() && !ip.is_multicast()
    }

    /// Delivers or loses a datagram. Returns false, and leaves it, if it is for a `UdpSocket`.
    #[cold]
    pub(in crate::net) fn deliver_to_endpoints(
        &mut self,
        world: &Handle,
        net: &mut NetworkState,
        slot: u32,
    ) -> bool {
        let header = self.packets.get(slot).header;
        let sealed = self.endpoints.envelopes.remove(&slot).map(|(envelope, _)| envelope);
        let envelope = sealed.unwrap_or_else(|| {
            let to = Reached { node: header.to, is_loopback: header.number & TO_LOOPBACK > 0 };
            Envelope::plain(header.source(), to.addr(header.to_port))
        });
        if !envelope.is_to_group && !net.addresses.has(header.to, envelope.to.ip()) {
            self.lose(world, slot, Lost::NoReceiver);
            return true;
        }
        if self.task_receives(header.to, &envelope) {
            return false;
        }
        let receivers = self.endpoints.receivers(header.to, &envelope);
        let Some(owner) = receivers.first().map(|endpoint| endpoint.borrow().owner) else {
            if sealed.is_some() && !envelope.is_to_group && net.answers(world, header.to) {
                self.send_error(world, net, slot, envelope);
            }
            self.lose(world, slot, Lost::NoReceiver);
            return true;
        };
        let (bytes, memory) = (self.packets.get(slot).bytes.clone(), net.memory(header.to));
        let _charge = memory.charge(bytes.len() + OVERHEAD_BYTES);
        let datagram = Rc::new(Datagram { envelope, bytes, arrived_ns: world.now_ns(), _charge });
        let mut is_queued = false;
        for endpoint in receivers.iter().filter(|_| !memory.is_exhausted()) {
            let notices = &mut self.endpoints.notices;
            is_queued |= endpoint.borrow_mut().receive(&datagram, net.config.receive_buffer_bytes, notices);
        }
        if is_queued {
            self.note_delivery(world, net, slot, owner);
            self.packets.free(slot);
        } else {
            self.lose(world, slot, Lost::BufferFull);
        }
        true
    }

    /// Answers a datagram with "port unreachable".
    fn send_error(&mut self, world: &Handle, net: &mut NetworkState, slot: u32, envelope: Envelope) {
        let Packet { header, bytes } = self.packets.get(slot);
        let (from, to) = (header.to, header.from);
        let place = net.links.place(from, to);
        let Ok(after_ns) = net.segment(world, (from, to), place) else { return };
        let bytes = bytes[..bytes.len().min(QUOTED_BYTES)].to_vec();
        let _charge = net.memory(to).charge(bytes.len() + OVERHEAD_BYTES);
        let arrived_ns = world.now_ns() + if from == to { 0 } else { after_ns };
        let index =
            self.endpoints.returning.insert(((from, to), Datagram { envelope, bytes, arrived_ns, _charge }));
        if from == to {
            self.error_arrives(world, net, index);
        } else {
            world.at(arrived_ns, Net::ID, ERROR_TOKEN | index as u64);
        }
    }

    /// A timer with [`ERROR_TOKEN`] fires.
    #[cold]
    pub(in crate::net) fn reply_arrives(&mut self, world: &Handle, net: &mut NetworkState, token: u64) {
        let index = token as u32 as usize;
        if token & ANSWER_TOKEN != ANSWER_TOKEN {
            return self.error_arrives(world, net, index);
        }
        let (endpoint, answer) = self.endpoints.answers.remove(index);
        if let Some(endpoint) = endpoint.upgrade() {
            let notices = &mut self.endpoints.notices;
            endpoint.borrow_mut().receive(&Rc::new(answer), net.config.receive_buffer_bytes, notices);
        }
    }

    fn error_arrives(&mut self, world: &Handle, net: &mut NetworkState, index: usize) {
        let ((from, to), datagram) = self.endpoints.returning.remove(index);
        let (closed, sender) = (datagram.envelope.to, datagram.envelope.from);
        if !net.links.is_cut(from, to)
            && net.answers(world, to)
            && let Some(endpoint) = self.endpoints.receiver(to, closed, sender)
        {
            endpoint.borrow_mut().refuse(
                datagram,
                net.config.receive_buffer_bytes,
                &mut self.endpoints.notices,
            );
        }
    }
}
