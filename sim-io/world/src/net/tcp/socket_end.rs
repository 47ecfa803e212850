//! The extra state of a connection's end that belongs to a `TcpSocket`: options, port, and the edges to report.
//!
//! After every call and event, [`Connection::update_sockets`] compares each such end with its previous state. So the code
//! that moves bytes needs to know nothing of observers, ports and timeouts.
//! Not here: the timeouts (`timeouts.rs`).

use std::rc::Weak;

use super::connection::{CLIENT, Connection, Outside, Phase, SERVER};
use super::half_stream::HalfStream;
use super::leases::{Lease, LeaseKey, Purpose};
use super::timeouts::Timeouts;
use crate::net::posix::{BoundIp, Change, Charge, Observer, Options, Ready, Shut};

/// The buffers that Linux gives a connection within a machine.
const LOOPBACK_SEND_BUFFER_BYTES: usize = 2_626_560;
const LOOPBACK_RECEIVE_BUFFER_BYTES: usize = 131_072;

/// The state of a socket, with the number that Linux gives it.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
#[allow(missing_docs, reason = "the names of RFC 9293")]
pub enum TcpState {
    Established = 1,
    SynSent = 2,
    SynReceived = 3,
    FinWait1 = 4,
    FinWait2 = 5,
    #[default]
    Closed = 7,
    CloseWait = 8,
    LastAck = 9,
    Listen = 10,
    Closing = 11,
}

/// The latest urgent byte that the peer has sent.
#[derive(Copy, Clone, Debug)]
pub(super) struct Urgent {
    pub(super) place: u64,
    /// `None` once it has been read out of band.
    pub(super) byte: Option<u8>,
}

#[derive(Debug)]
pub(super) struct SocketEnd {
    pub(super) options: Options,
    /// `None` until the connection is accepted.
    pub(super) observer: Option<Weak<dyn Observer>>,
    pub(super) lease: Option<LeaseKey>,
    pub(super) shut: Shut,
    pub(super) urgent: Option<Urgent>,
    /// The program knows that the bytes before this place have arrived.
    pub(super) known_until: u64,
    pub(super) timeouts: Timeouts,
    /// It sent its FIN before it received one.
    closed_first: bool,
    previous: Snapshot,
    charge: Charge,
    /// The size of its queue of bytes, if it was established, with buffers of their full size and without a timeout.
    steady_bytes: Option<usize>,
}

impl SocketEnd {
    /// Its options or the network's settings have changed, which the next update must apply.
    pub(super) fn note_new_settings(&mut self) {
        self.steady_bytes = None;
    }
}

#[derive(Copy, Clone, Debug, Default)]
struct Snapshot {
    state: TcpState,
    arrived: u64,
    written: u64,
    acked: u64,
    can_write: bool,
}

impl Connection {
    /// Makes `side` the end of a socket.
    pub(super) fn attach_socket(&mut self, side: usize, options: Options, out: &mut Outside<'_>) {
        let purpose = Purpose::Connected(self.addr(1 - side));
        let lease = Lease::new(BoundIp::new(self.ips[side], &options), purpose, &options);
        let end = &mut self.sides[side].end;
        end.socket = Some(Box::new(SocketEnd {
            options,
            observer: None,
            lease: Some(out.kernel.listeners.leases(end.owner.node).add(end.port, lease)),
            shut: Shut::default(),
            urgent: None,
            known_until: 0,
            timeouts: Timeouts::new(out.world.now_ns()),
            closed_first: false,
            previous: Snapshot::default(),
            charge: out.net.memory(end.owner.node).charge(0),
            steady_bytes: None,
        }));
        self.has_socket = true;
    }

    #[inline(always)]
    pub(super) fn socket(&self, side: usize) -> &SocketEnd {
        let Some(socket) = &self.sides[side].end.socket else { panic!("the end belongs to no socket") };
        socket
    }

    #[inline(always)]
    pub(super) fn socket_mut(&mut self, side: usize) -> &mut SocketEnd {
        let Some(socket) = &mut self.sides[side].end.socket else { panic!("the end belongs to no socket") };
        socket
    }

    /// Delivers the segments that take no time, and draws the consequences of all changes.
    #[inline(never)]
    pub(super) fn update_sockets(&mut self, out: &mut Outside<'_>) {
        loop {
            self.update_socket(CLIENT, out);
            self.update_socket(SERVER, out);

            let Some((event, side)) = out.kernel.due.pop_front() else { return };
            self.experience(event, side, out);
        }
    }

    #[inline(always)]
    fn update_socket(&mut self, side: usize, out: &mut Outside<'_>) {
        if self.sides[side].end.socket.is_none() {
            return;
        }
        if !self.is_steady(side) {
            return self.update_fully(side, out);
        }

        let outbound = &self.sides[side].half;
        let arrived = self.sides[1 - side].half.delivered;
        let before = &self.socket(side).previous;
        if arrived != before.arrived || outbound.written != before.written || outbound.acked != before.acked {
            self.report_edges(side, TcpState::Established, out);
            self.note_progress(side, out);
        }
    }

    /// Whether nothing but the flow of bytes can have changed for `side` since [`Connection::update_fully`].
    #[inline(always)]
    fn is_steady(&mut self, side: usize) -> bool {
        let held_bytes = self.sides[side].half.bytes.trim();
        let own = &self.sides[side];
        let socket = self.socket(side);

        let is_open = matches!(own.end.phase, Phase::Open) && !own.half.fin && !self.sides[1 - side].half.fin;
        let has_same_buffer = matches!(socket.steady_bytes, Some(bytes) if bytes == held_bytes);
        is_open && has_same_buffer && !socket.shut.write && !socket.charge.memory().is_exhausted()
    }

    #[inline(never)]
    fn update_fully(&mut self, side: usize, out: &mut Outside<'_>) {
        let held_bytes = self.sides[side].half.bytes.trim();
        self.size_buffers(side, held_bytes, out);
        self.report_changes(side, out);
        self.note_progress(side, out);
        self.arm_timeout(side, out);

        let socket = self.socket_mut(side);
        let has_timeout = socket.options.keepalive.is_some() || socket.options.user_timeout.is_some();
        let is_usual =
            socket.previous.state == TcpState::Established && !socket.charge.memory().is_exhausted();
        socket.steady_bytes = (is_usual && !has_timeout).then_some(held_bytes);
    }

    fn size_buffers(&mut self, side: usize, held_bytes: usize, out: &Outside<'_>) {
        let tcp = &out.net.config.tcp;
        let (send, receive) = if self.is_immediate {
            (LOOPBACK_SEND_BUFFER_BYTES, LOOPBACK_RECEIVE_BUFFER_BYTES)
        } else {
            (tcp.send_buffer_bytes, tcp.receive_buffer_bytes)
        };
        let SocketEnd { options, charge, .. } = self.socket_mut(side);
        charge.set(held_bytes + size_of::<Self>());
        let size =
            |chosen: Option<usize>, usual| charge.memory().allow(chosen.unwrap_or(usual)).try_into().ok();
        let sizes = (size(options.send_buffer_bytes, send), size(options.receive_buffer_bytes, receive));
        (self.sides[side].half.buffer_bytes, self.sides[1 - side].half.window_bytes) = sizes;
    }

    fn report_changes(&mut self, side: usize, out: &mut Outside<'_>) {
        if self.sides[side].half.fin && !self.sides[1 - side].half.is_ended() {
            self.socket_mut(side).closed_first = true;
        }
        let state = self.state(side);
        let end = &self.sides[side].end;
        let (node, is_orderly) = (end.owner.node, end.phase != Phase::Gone);
        let socket = self.socket_mut(side);
        if let Some(lease) = socket.lease.take_if(|_| state == TcpState::Closed) {
            let leases = out.kernel.listeners.leases(node);
            if is_orderly && socket.closed_first {
                leases.begin_time_wait(lease, out.world.now_ns());
            } else {
                leases.release(lease);
            }
        }
        self.report_edges(side, state, out);
    }

    #[inline(always)]
    fn report_edges(&mut self, side: usize, state: TcpState, out: &mut Outside<'_>) {
        let HalfStream { written, acked, .. } = self.sides[side].half;
        let arrived = self.sides[1 - side].half.delivered;
        let now = Snapshot { state, arrived, written, acked, can_write: self.can_write(side, out) };
        let socket = self.socket_mut(side);
        let before = std::mem::replace(&mut socket.previous, now);

        let Some(observer) = &socket.observer else { return };
        if state != before.state {
            return out.kernel.notices.add(observer, Change::State);
        }
        if now.arrived > before.arrived {
            out.kernel.notices.add(observer, Change::Readable);
        }
        if now.can_write && !before.can_write {
            out.kernel.notices.add(observer, Change::Writable);
        }
    }

    /// The state of the socket at `side`. As on Linux, it is closed during TIME_WAIT.
    pub(super) fn state(&self, side: usize) -> TcpState {
        let (outbound, inbound) = (&self.sides[side].half, &self.sides[1 - side].half);
        match self.sides[side].end.phase {
            Phase::SynSent => TcpState::SynSent,
            Phase::SynReceived => TcpState::SynReceived,
            Phase::Done | Phase::Gone => TcpState::Closed,
            Phase::Open => match (outbound.fin, outbound.is_finished(), inbound.is_ended()) {
                (false, _, false) => TcpState::Established,
                (false, _, true) => TcpState::CloseWait,
                (true, false, false) => TcpState::FinWait1,
                (true, true, false) => TcpState::FinWait2,
                (true, false, true) if self.socket(side).closed_first => TcpState::Closing,
                (true, false, true) => TcpState::LastAck,
                (true, true, true) => TcpState::Closed,
            },
        }
    }

    /// Whether `side` answers further bytes with a reset, although a program holds it.
    pub(super) fn is_shut_both_ways(&self, side: usize) -> bool {
        self.sides[side].half.fin
            && self.sides[side].end.socket.as_ref().is_some_and(|socket| socket.shut.read)
    }

    /// The urgent byte, if it has arrived and no read has passed it.
    pub(super) fn urgent(&self, side: usize) -> Option<Urgent> {
        let inbound = &self.sides[1 - side].half;
        self.socket(side).urgent.filter(|urgent| (inbound.read..inbound.delivered).contains(&urgent.place))
    }

    pub(super) fn is_at_mark(&self, side: usize) -> bool {
        self.urgent(side).is_some_and(|urgent| urgent.place == self.sides[1 - side].half.read)
    }

    /// Whether the next byte is urgent and no part of the stream.
    pub(super) fn skips_next(&self, side: usize) -> bool {
        self.is_at_mark(side) && !self.socket(side).options.urgent_inline
    }

    #[inline(always)]
    fn can_write(&self, side: usize, out: &Outside<'_>) -> bool {
        let own = &self.sides[side];
        let buffer_bytes = own.half.buffer(&out.net.config.tcp);
        match own.end.phase {
            Phase::SynSent | Phase::SynReceived => false,
            Phase::Done | Phase::Gone => true,
            // Linux reports room when a third of the buffer is free.
            Phase::Open => {
                self.socket(side).shut.write || own.half.room(buffer_bytes) >= buffer_bytes.div_ceil(3)
            }
        }
    }

    pub(super) fn ready(&self, side: usize, out: &Outside<'_>) -> Ready {
        let (end, socket, tcp) = (&self.sides[side].end, self.socket(side), &out.net.config.tcp);
        if matches!(end.phase, Phase::SynSent | Phase::SynReceived) {
            return Ready::default();
        }
        let inbound = &self.sides[1 - side].half;
        let is_read_closed = socket.shut.read || inbound.is_ended() || end.phase != Phase::Open;
        let is_write_closed = socket.shut.write || end.phase != Phase::Open;
        let enough = socket.options.low_water_bytes.min(inbound.window(tcp) / 2).max(1);
        Ready {
            can_read: is_read_closed || inbound.available() >= enough + usize::from(self.skips_next(side)),
            can_write: self.can_write(side, out),
            has_urgent: self.urgent(side).is_some_and(|urgent| urgent.byte.is_some()),
            has_failed: end.error.is_some(),
            is_read_closed,
            is_closed: is_read_closed && is_write_closed,
        }
    }

    /// Whether a reset may destroy the unread bytes of `side`. Linux never does that, so for a socket it stands for bytes that
    /// were lost on the link, which the program must not have learnt of.
    pub(super) fn may_lose_unread(&self, side: usize) -> bool {
        let inbound = &self.sides[1 - side].half;
        self.sides[side].end.socket.as_ref().is_none_or(|socket| {
            !self.is_immediate && !inbound.is_ended() && socket.known_until <= inbound.read
        })
    }
}
