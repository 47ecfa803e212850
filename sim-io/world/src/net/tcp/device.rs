//! `Tcp`: the device that carries byte streams.
//!
//! ```text
//!   handles ──key──► Connection ◄──token── timers
//!                        │ acts on the links, ports and counters outside of it
//!                        └──► who is to be woken, when no borrow is left
//! ```
//!
//! Invariants: one call acts on one connection, but for a node that goes down; a connection that is over is
//! forgotten in the call that ends it; nobody is woken, and nothing dropped, within a borrow.
//! Not here: what connections do (`connection.rs`), links and cuts (`Net`, whose links these are).

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use sim_runtime::condition::Condition;
use sim_runtime::details::Passage;
use sim_runtime::device::{Coverage, Device, DeviceApi, DeviceId};
use sim_runtime::trace::Down;
use sim_runtime::{Handle, NodeId, Owner};
use slab::Slab;

use super::connection::{CLIENT, Connection, End, Event, KILL_RESETS, Key, Outside, Phase, SERVER, Side};
use super::counters::Counters;
use super::half_stream::HalfStream;
use super::ports::{Listener, ListenerKey, Listeners};
use crate::moments::MomentKind;
use crate::net::addr::{Binding, Reached};
use crate::net::device::Net;
use crate::net::errors::{gone, os_error};
use crate::net::network_state::{Network, SharedNetwork};
use crate::net::posix::Notices;
use crate::net::readiness::Readiness;
use crate::net::socket::Woken;
use crate::records::{ConnectionStarted, Ended};

/// Whether reads return less than there is, by [`super::connection::stream_key`].
pub(crate) const PARTIAL_READ: Condition = Condition::new("tcp partial read");
/// Whether writes take less than there is room for, by [`super::connection::stream_key`].
pub(crate) const PARTIAL_WRITE: Condition = Condition::new("tcp partial write");

/// The streams of a world: `handle.device::<Tcp>()`.
#[derive(Debug)]
pub struct Tcp {
    pub(super) network: SharedNetwork,
}

/// All connections, and what they touch beside the links.
#[derive(Debug, Default)]
pub(in crate::net) struct Streams {
    pub(super) connections: Slab<Connection>,
    pub(super) kernel: Kernel,
}

/// What the kernels of all nodes know beside connections.
#[derive(Debug, Default)]
pub(super) struct Kernel {
    pub(super) listeners: Listeners,
    pub(super) counts: Counters,
    /// To be woken when no borrow is left; empty between calls.
    pub(super) woken: Woken,
    pub(super) notices: Notices,
    /// The segments that take no time, of the connection that acts; empty between calls.
    pub(super) due: VecDeque<(Event, usize)>,
}

/// An accepted connection: its key and the client's address.
pub(super) type Accepted = (Key, SocketAddr);

impl Tcp {
    pub(super) fn bind(&self, owner: Owner, binding: Binding, port: u16) -> io::Result<(ListenerKey, u16)> {
        self.network.borrow_mut().streams.kernel.listeners.bind(owner, binding, port)
    }

    pub(super) fn close_listener(&self, world: &Handle, key: ListenerKey) {
        let closed = self.network.borrow_mut().streams.kernel.listeners.close(key);
        if let Some(listener) = closed {
            self.reset_unaccepted(world, key, listener);
        }
    }

    /// Nobody will accept what waits at a listener: the clients are told.
    fn reset_unaccepted(&self, world: &Handle, key: ListenerKey, listener: Listener) {
        for queued in &listener.queue {
            self.with(world, *queued, |connection, out| {
                connection.sides[SERVER].end.held = false;
                if connection.sides[SERVER].end.phase == Phase::Open {
                    connection.abort(SERVER, out);
                }
            });
        }
        if listener.half_done > 0 {
            self.for_each(world, |connection, out| {
                if connection.sides[SERVER].end.listener == Some(key) {
                    connection.abort(SERVER, out);
                }
            });
        }
        listener.wake(world);
    }

    pub(super) fn poll_accept(&self, key: ListenerKey, cx: &Context<'_>) -> Poll<io::Result<Accepted>> {
        let state = &mut self.network.borrow_mut().streams;
        let Some(listener) = state.kernel.listeners.get(key) else { return Poll::Ready(Err(gone())) };
        let Some(key) = listener.queue.pop_front() else {
            listener.waiting.add(cx.waker());
            return Poll::Pending;
        };
        Poll::Ready(Ok((key, state.connections[key.slot as usize].addr(CLIENT))))
    }

    /// Whether a connection can be accepted. Otherwise `waker` is woken when one can.
    pub(super) fn can_accept(&self, key: ListenerKey, waker: &Waker) -> bool {
        let state = &mut self.network.borrow_mut().streams;
        let Some(listener) = state.kernel.listeners.get(key) else { return true };
        if listener.queue.is_empty() {
            listener.waiting.add(waker);
        }
        !listener.queue.is_empty()
    }

    /// Begins to connect; returns the client's end and port.
    pub(super) fn connect(
        &self,
        world: &Handle,
        owner: Owner,
        (to, port): (Reached, u16),
        patience: Option<Duration>,
    ) -> io::Result<(Key, u16)> {
        let (from, node) = {
            let Network { net, streams, .. } = &mut *self.network.borrow_mut();
            let ip = if to.is_loopback { to.addr(0).ip() } else { net.addresses.ip(owner.node) };
            (SocketAddr::new(ip, streams.kernel.listeners.occupy(owner.node)?), net.addresses.holder(to.node))
        };
        Ok((self.open(world, (owner, from), (node, to.addr(port)), patience, |_, _| {}), from.port()))
    }

    /// Adds a connection, lets `prepare` change it, and sends its request. Returns the client's end.
    pub(super) fn open(
        &self,
        world: &Handle,
        (owner, client): (Owner, SocketAddr),
        (to, server): (NodeId, SocketAddr),
        patience: Option<Duration>,
        prepare: impl FnOnce(&mut Connection, &mut Outside<'_>),
    ) -> Key {
        let (from_port, port) = (client.port(), server.port());
        let key = {
            let Network { net, streams: state, .. } = &mut *self.network.borrow_mut();
            let tcp = net.config.tcp;
            let patience = patience.unwrap_or(Duration::from_millis(tcp.connect_timeout_ms));
            let patience_ns = u64::try_from(patience.as_nanos()).unwrap_or(u64::MAX);
            let entry = state.connections.vacant_entry();
            let slot = u32::try_from(entry.key()).ok().filter(|slot| *slot < 1 << 24);
            let id = state.kernel.counts.started;
            let half = |place| HalfStream::new(place, tcp.receive_buffer_bytes.max(1));
            let nobody = Owner { node: to, incarnation: 0 };
            let connection = Connection {
                id,
                slot: slot.expect("fewer than 2^24 connections at once"),
                serial: id as u32,
                sides: [
                    Side::new(End::new(owner, from_port, Phase::SynSent), half(0)),
                    Side::new(End::new(nobody, port, Phase::Gone), half(1)),
                ],
                ips: [client.ip(), server.ip()],
                has_socket: false,
                is_immediate: false,
                request_again: None,
                requests: 0,
                answers_again: 0,
                connect_until_ns: world.now_ns().saturating_add(patience_ns),
            };
            state.kernel.counts.started += 1;
            entry.insert(connection).key(CLIENT)
        };
        let ports = u64::from(from_port) << 16 | u64::from(port);
        self.with(world, key, |connection, out| {
            let started = ConnectionStarted { connection: connection.id, to: u64::from(to.0), ports };
            world.emit_for(owner, started);
            if out.net.contents.is_some() {
                connection.note_former_address(out);
            }
            prepare(connection, out);
            let fate = connection.pass(MomentKind::Connect, CLIENT, true, out);
            connection.request(fate, out);
        });
        key
    }

    pub(super) fn poll_connected(&self, key: Key, cx: &Context<'_>) -> Poll<io::Result<()>> {
        let state = &mut self.network.borrow_mut().streams;
        let Some(connection) = state.held(key) else { return Poll::Ready(Err(gone())) };
        let end = &mut connection.sides[usize::from(key.side)].end;
        if end.phase == Phase::SynSent {
            end.write_waiting.add(cx.waker());
            return Poll::Pending;
        }
        Poll::Ready(end.error.take().map_or(Ok(()), |kind| Err(os_error(kind))))
    }

    /// What the end can do now without waiting. `waker` is woken when more arrives, and when there is room if there is none.
    pub(super) fn readiness(&self, world: &Handle, key: Key, waker: &Waker) -> Readiness {
        let side = usize::from(key.side);
        let readiness = self.with(world, key, |connection, out| {
            let buffer_bytes = out.net.config.tcp.send_buffer_bytes.max(1);
            let incoming = &connection.sides[1 - side].half;
            let (arrived, is_ended) = (incoming.delivered, incoming.is_ended());
            let has_bytes = incoming.available() > 0;
            let Side { end, half, .. } = &mut connection.sides[side];
            if end.phase == Phase::SynSent {
                end.write_waiting.add(waker);
                return Readiness::default();
            }
            half.settle(world.now_ns());
            let is_open = end.phase == Phase::Open;
            let has_failed = end.error.is_some();
            let readiness = Readiness {
                can_read: has_bytes || is_ended || has_failed || !is_open,
                can_write: has_failed || !is_open || half.fin || half.room(buffer_bytes) > 0,
                is_read_closed: is_ended || !is_open,
                is_write_closed: half.fin || !is_open,
                has_failed,
                arrived,
            };
            end.read_waiting.add(waker);
            if !readiness.can_write {
                end.write_waiting.add(waker);
                connection.await_credit(side, out);
            }
            readiness
        });
        readiness.unwrap_or(Readiness::CLOSED)
    }

    /// Takes the error that the next call would return.
    pub(super) fn take_error(&self, key: Key) -> Option<io::Error> {
        let state = &mut self.network.borrow_mut().streams;
        state.held(key)?.sides[usize::from(key.side)].end.error.take().map(os_error)
    }

    pub(super) fn set_user_timeout(&self, key: Key, limit_ns: Option<u64>) {
        if let Some(connection) = self.network.borrow_mut().streams.held(key) {
            connection.sides[usize::from(key.side)].half.user_timeout_ns = limit_ns;
        }
    }

    /// Copies the bytes that can be read to `buffer`, and takes them if that is wanted.
    #[inline]
    pub(super) fn poll_read(
        &self,
        world: &Handle,
        key: Key,
        waker: &Waker,
        buffer: &mut [u8],
        is_taken: bool,
    ) -> Poll<io::Result<usize>> {
        let side = usize::from(key.side);
        let result = self.with(world, key, |connection, out| {
            let there = connection.sides[1 - side].half.available().min(buffer.len());
            if there > 0 || buffer.is_empty() {
                let count = connection.granted_read(1 - side, there, out);
                buffer[..count].copy_from_slice(&connection.sides[1 - side].half.bytes.rest()[..count]);
                connection.consume(1 - side, if is_taken { count } else { 0 }, out);
                return Poll::Ready(Ok(count));
            }
            let (end, half) = (&mut connection.sides[side].end, &connection.sides[1 - side].half);
            // As Linux: who has read to the end reads no error; it is kept for a write.
            if half.is_ended() {
                return Poll::Ready(Ok(0));
            }
            if let Some(kind) = end.error.take() {
                return Poll::Ready(Err(os_error(kind)));
            }
            if end.phase != Phase::Open {
                return Poll::Ready(Ok(0));
            }
            end.read_waiting.add(waker);
            Poll::Pending
        });
        result.unwrap_or_else(|| Poll::Ready(Err(gone())))
    }

    #[inline]
    pub(super) fn poll_write(
        &self,
        world: &Handle,
        key: Key,
        waker: &Waker,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let side = usize::from(key.side);
        let result = self.with(world, key, |connection, out| {
            let (end, half) = (&mut connection.sides[side].end, &mut connection.sides[side].half);
            if let Some(moments) = &out.net.moments {
                std::task::ready!(moments.poll_turn(end.owner.node, waker));
            }
            if let Some(kind) = end.error.take() {
                return Poll::Ready(Err(os_error(kind)));
            }
            if half.fin || end.phase != Phase::Open {
                return Poll::Ready(Err(os_error(ErrorKind::BrokenPipe)));
            }
            half.settle(world.now_ns());
            let fits = half.room(out.net.config.tcp.send_buffer_bytes.max(1)).min(bytes.len());
            let granted = connection.granted_write(side, fits, out);
            let count = connection.accepted(side, granted, out);
            if count == 0 && !bytes.is_empty() {
                out.kernel.counts.writers_stalled += 1;
                connection.sides[side].end.write_waiting.add(waker);
                connection.await_credit(side, out);
                return Poll::Pending;
            }
            // A message that takes several short writes counts once.
            if count == bytes.len() {
                out.net.sample.note(bytes);
            }
            connection.write(side, &bytes[..count], out);
            Poll::Ready(Ok(count))
        });
        result.unwrap_or_else(|| Poll::Ready(Err(gone())))
    }

    pub(super) fn shut_down_write(&self, world: &Handle, key: Key) -> io::Result<()> {
        let side = usize::from(key.side);
        let result = self.with(world, key, |connection, out| match connection.sides[side].end.phase {
            Phase::Open => {
                connection.shut_down(side, out);
                Ok(())
            }
            Phase::Done => Ok(()),
            Phase::SynSent | Phase::SynReceived | Phase::Gone => Err(os_error(ErrorKind::NotConnected)),
        });
        result.unwrap_or_else(|| Err(gone()))
    }

    pub(super) fn let_go(&self, world: &Handle, key: Key) {
        self.with(world, key, |connection, out| connection.let_go(usize::from(key.side), out));
    }

    pub(super) fn abort(&self, world: &Handle, key: Key) {
        let side = usize::from(key.side);
        self.with(world, key, |connection, out| {
            connection.sides[side].end.held = false;
            if connection.sides[side].end.phase == Phase::Open {
                connection.abort(side, out);
            }
        });
    }

    /// Lets an end that somebody holds act.
    #[inline]
    pub(super) fn with<R>(
        &self,
        world: &Handle,
        key: Key,
        act: impl FnOnce(&mut Connection, &mut Outside<'_>) -> R,
    ) -> Option<R> {
        self.act(world, key.slot, act, |connection| connection.is_held(key))
    }

    /// Looks at an end that somebody holds.
    #[inline(always)]
    pub(super) fn inspect<R>(
        &self,
        world: &Handle,
        key: Key,
        ask: impl FnOnce(&Connection, &Outside<'_>) -> R,
    ) -> Option<R> {
        let Network { net, streams, .. } = &mut *self.network.borrow_mut();
        match streams.connections.get(key.slot as usize) {
            Some(connection) if connection.is_held(key) => {
                Some(ask(connection, &Outside { world, net, kernel: &mut streams.kernel }))
            }
            _ => None,
        }
    }

    /// Gives a node that has no open sockets a new address, for `sim-process`. Its kernel forgets all connections.
    pub fn renew_address(&self, world: &Handle, node: NodeId) {
        self.forget_connections(world, node);
        self.network.borrow_mut().net.addresses.renew(node);
    }

    /// Frees the ports that earlier connections of `node` hold, as a new network namespace does. For `sim-process`.
    pub fn renew_ports(&self, node: NodeId) {
        self.network.borrow_mut().streams.kernel.listeners.leases(node).release_connections();
    }

    /// Whether a program of `node` listens on any port.
    pub fn is_listening(&self, node: NodeId) -> bool {
        self.network.borrow_mut().streams.kernel.listeners.has_listener(node)
    }

    /// Whether the program at `side` of the connection with this id has ended its direction.
    pub(crate) fn is_shut_down(&self, id: u64, side: usize) -> bool {
        let connections = &self.network.borrow().streams.connections;
        connections.iter().any(|(_, connection)| connection.id == id && connection.sides[side].half.fin)
    }

    /// The ports at which other nodes can connect to `node`, in rising order.
    pub fn open_ports(&self, node: NodeId) -> Vec<u16> {
        let network = self.network.borrow();
        let listeners = network.streams.kernel.listeners.iter();
        let open = listeners.filter(|listener| listener.owner.node == node && !listener.ip.ip.is_loopback());
        let mut ports: Vec<u16> = open.map(|listener| listener.port).collect();
        ports.dedup();
        ports
    }

    /// The connections of `node` end, and no peer is told.
    fn forget_connections(&self, world: &Handle, node: NodeId) {
        self.for_each(world, |connection, out| {
            for side in [CLIENT, SERVER] {
                if connection.sides[side].end.owner.node == node {
                    connection.vanish(side, out);
                }
            }
        });
        self.network.borrow_mut().streams.kernel.listeners.leases(node).release_all();
    }

    /// Resets the open connections between two nodes, as a load balancer does that has forgotten them. Both ends learn it at
    /// once.
    pub fn reset_connections(&self, world: &Handle, one: NodeId, other: NodeId) {
        self.for_each(world, |connection, out| {
            let is_open = connection.sides.iter().all(|side| side.end.phase == Phase::Open);
            let ends = connection.way(CLIENT);
            if is_open && (ends == (one, other) || ends == (other, one)) {
                for side in [CLIENT, SERVER] {
                    connection.finish(side, Ended::Reset, Some(ErrorKind::ConnectionReset), out);
                }
            }
        });
    }

    /// Lets a connection act if it is still the one that is `meant`, and then does what must be done outside
    /// of borrows.
    #[inline]
    fn act<R>(
        &self,
        world: &Handle,
        slot: u32,
        act: impl FnOnce(&mut Connection, &mut Outside<'_>) -> R,
        is_meant: impl FnOnce(&Connection) -> bool,
    ) -> Option<R> {
        let (result, is_over, wakes) = {
            let Network { net, streams: Streams { connections, kernel }, .. } =
                &mut *self.network.borrow_mut();
            let connection = match connections.get_mut(slot as usize) {
                Some(connection) if is_meant(connection) => connection,
                _ => return None,
            };
            let result = act(connection, &mut Outside { world, net, kernel });
            if connection.has_socket {
                connection.update_sockets(&mut Outside { world, net, kernel });
            }
            (result, connection.is_over(), !kernel.woken.is_empty() || !kernel.notices.is_empty())
        };
        if is_over {
            self.forget(slot);
        }
        if wakes {
            self.wake(world);
        }
        Some(result)
    }

    /// Not a part of [`Tcp::act`]: most calls wake nobody.
    #[inline(never)]
    fn wake(&self, world: &Handle) {
        let (woken, has_notices) = {
            let kernel = &mut self.network.borrow_mut().streams.kernel;
            (std::mem::take(&mut kernel.woken), !kernel.notices.is_empty())
        };
        woken.wake(world);
        if has_notices {
            self.notify();
        }
    }

    #[cold]
    fn notify(&self) {
        let notices = std::mem::take(&mut self.network.borrow_mut().streams.kernel.notices);
        notices.send();
    }

    /// Not a part of [`Tcp::act`], where a whole connection would have to find room at every call.
    #[cold]
    fn forget(&self, slot: u32) {
        let over = self.network.borrow_mut().streams.connections.remove(slot as usize);
        drop(over);
    }

    /// Lets all connections act, in the order of their slots.
    pub(super) fn for_each(&self, world: &Handle, mut act: impl FnMut(&mut Connection, &mut Outside<'_>)) {
        let slots: Vec<usize> =
            self.network.borrow().streams.connections.iter().map(|(slot, _)| slot).collect();
        for slot in slots {
            self.act(world, slot as u32, &mut act, |_| true);
        }
    }
}

impl Streams {
    /// The sizes of buffers may have changed.
    pub(in crate::net) fn note_new_settings(&mut self) {
        let sides = self.connections.iter_mut().flat_map(|(_, connection)| &mut connection.sides);
        sides.filter_map(|side| side.end.socket.as_mut()).for_each(|socket| socket.note_new_settings());
    }

    /// Whether unfinished handshakes alone fill the `backlog` of a listener of `node`. In a node process, they do not count.
    pub(in crate::net) fn is_full_of_handshakes(&self, node: NodeId, backlog: u32) -> bool {
        let mut listeners = self.kernel.listeners.iter();
        listeners.any(|it| it.owner.node == node && it.socket.is_none() && it.half_done >= backlog)
    }

    fn held(&mut self, key: Key) -> Option<&mut Connection> {
        self.connections.get_mut(key.slot as usize).filter(|connection| connection.is_held(key))
    }
}

impl Device for Tcp {
    const ID: DeviceId = DeviceId(2);

    fn new(world: &Handle) -> Self {
        Self { network: world.device::<Net>().network() }
    }

    #[inline]
    fn fire(&self, world: &Handle, token: u64) {
        let (slot, serial, event, side) = Event::of(token);
        let act = |connection: &mut Connection, out: &mut Outside<'_>| match event {
            _ if !out.net.held.is_empty() && connection.is_held_back(event, side, out) => {}
            Event::Arrive => connection.arrive(side, out),
            _ => connection.experience(event, side, out),
        };
        self.act(world, slot, act, |connection| connection.serial == serial);
    }

    fn node_down(&self, world: &Handle, node: NodeId, how: Down, _fault: u64) {
        let listeners = self.network.borrow_mut().streams.kernel.listeners.close_all(node);
        if how == Down::PowerOff {
            self.forget_connections(world, node);
            return drop(listeners);
        }
        for (key, listener) in listeners {
            self.reset_unaccepted(world, key, listener);
        }
        self.for_each(world, |connection, out| {
            for side in [CLIENT, SERVER] {
                if connection.sides[side].end.owner.node == node && connection.sides[side].end.held {
                    connection.bury(side, how == Down::Kill, out);
                }
            }
        });
    }

    fn coverage(&self, into: &mut Coverage) {
        let Network { net, streams, .. } = &*self.network.borrow();
        streams.kernel.counts.report(net, into);
    }

    fn clear(&self) {
        let streams = std::mem::take(&mut self.network.borrow_mut().streams);
        drop(streams);
    }

    fn describe(&self) -> Vec<Passage> {
        vec![Passage::Text(self.sockets())]
    }
}

impl Connection {
    /// Whether `key` still means this connection, and a program holds that end.
    #[inline(always)]
    fn is_held(&self, key: Key) -> bool {
        self.serial == key.serial && self.sides[key.side as usize].end.held
    }

    /// How many of the bytes that a read of the half stream of `side` could have it gets: nearly always all.
    #[inline]
    pub(super) fn granted_read(&mut self, side: usize, there: usize, out: &mut Outside<'_>) -> usize {
        let chance = out.net.config.tcp.partial_read_per_million;
        if chance == 0 || there < 2 {
            return there;
        }
        let key = self.field_key(side);
        let count = self.sides[side].half.short_read.shorten(out.world, &PARTIAL_READ, key, chance, there);
        out.kernel.counts.partial_reads += u64::from(count < there);
        count
    }

    /// How many of the bytes that there is room for a write to the half stream of `side` takes: nearly always all.
    #[inline]
    pub(super) fn granted_write(&mut self, side: usize, fits: usize, out: &mut Outside<'_>) -> usize {
        let chance = out.net.config.tcp.partial_write_per_million;
        if chance == 0 || fits < 2 {
            return fits;
        }
        let key = self.field_key(side);
        let count = self.sides[side].half.short_write.shorten(out.world, &PARTIAL_WRITE, key, chance, fits);
        out.kernel.counts.partial_writes += u64::from(count < fits);
        count
    }

    /// The receiver of the half stream of `side` says that there is much room again.
    #[inline(never)]
    pub(super) fn announce_room(&mut self, side: usize, out: &mut Outside<'_>) {
        self.acknowledge(side, out.world.now_ns(), out);
    }

    /// Keeps a segment of `side` that has arrived over a held link, and returns whether it did. Acknowledgements and probes pass, so
    /// that no end gives the connection up.
    #[cold]
    fn is_held_back(&self, event: Event, side: usize, out: &mut Outside<'_>) -> bool {
        matches!(event, Event::Arrive | Event::Request | Event::Answer | Event::Reset)
            && out.net.held.keep(self.way(side), Tcp::ID, self.token(event, side))
    }

    /// What is rarer than a flight that arrives.
    #[cold]
    pub(super) fn experience(&mut self, event: Event, side: usize, out: &mut Outside<'_>) {
        match event {
            Event::Arrive => self.arrive(side, out),
            Event::Credit => self.credit_arrives(side, out),
            Event::Retry => self.retry(side, out),
            Event::Request => self.request_arrives(out),
            Event::RequestAgain => self.request_again(out),
            Event::Answer => self.answer_arrives(out),
            Event::Reset => self.reset_arrives(side, out),
            Event::AnswerAgain => self.answer_again(out),
            Event::Timeout => self.time_out(side, out),
            Event::Probe | Event::ProbeAnswer => self.probe_arrives(event, side, out),
        }
    }

    /// The process of `side` is dead: its kernel closes what it held.
    fn bury(&mut self, side: usize, is_killed: bool, out: &mut Outside<'_>) {
        let chance = out.net.config.tcp.kill_resets_per_million;
        let is_reset = is_killed
            && self.sides[side].end.phase == Phase::Open
            && out.world.sample(KILL_RESETS, self.field_key(side)).chance(chance);
        if is_reset {
            self.sides[side].end.held = false;
            self.abort(side, out);
        } else {
            self.let_go(side, out);
        }
    }
}
