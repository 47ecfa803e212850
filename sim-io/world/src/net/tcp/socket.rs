//! `TcpSocket`: the life of a TCP socket of a node process, with the errors of Linux.
//!
//! ```text
//!   Closed ──listen──► Listening ──accept──► Connected
//!      └────connect──► Connecting ──connect, once answered──► Connected, or Closed with the error
//! ```
//!
//! Not here: its bytes (`socket_data.rs`), what all such sockets have in common (`posix`).

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Shutdown, SocketAddr};
use std::rc::{Rc, Weak};
use std::time::Duration;

use sim_runtime::device::DeviceApi;
use sim_runtime::{Handle, Owner};

use super::connection::{CLIENT, Connection, Key, Outside, SERVER};
use super::device::Tcp;
use super::leases::{Lease, LeaseKey, Purpose};
use super::ports::{ListenerKey, Listeners, ListeningSocket};
use super::socket_end::TcpState;
use crate::net::errors::{gone, os_error};
use crate::net::posix::{BoundIp, Change, Observer, Options, Ready, Route, Shut, fail, notify, unspecified};

#[derive(Copy, Clone, Debug)]
pub(super) enum Stage {
    Closed,
    Listening(ListenerKey),
    /// No `connect` has returned the result yet. The connection may be in use all the same.
    Connecting(Key),
    Connected(Key),
    /// `shutdown` came after the connection had ended, and before a `connect` returned that.
    Abandoned(Key),
}

/// A TCP socket. Each method is the system call of its name on a non-blocking socket, and fails as that does.
#[derive(Debug)]
pub struct TcpSocket {
    world: Handle,
    pub(super) tcp: Rc<Tcp>,
    owner: Owner,
    pub(super) observer: Weak<dyn Observer>,
    options: Options,
    pub(super) stage: Stage,
    /// The argument of `bind`.
    bound: SocketAddr,
    local: SocketAddr,
    lease: Option<LeaseKey>,
    /// These two apply while there is no connection.
    pub(super) shut: Shut,
    error: Option<ErrorKind>,
}

impl TcpSocket {
    /// A socket of the calling node.
    pub fn new(is_v6: bool, options: Options, observer: Weak<dyn Observer>) -> Self {
        let world = Handle::current();
        let bound = SocketAddr::new(unspecified(is_v6), 0);
        Self {
            tcp: world.device::<Tcp>(),
            owner: world.owner(),
            world,
            observer,
            options,
            stage: Stage::Closed,
            bound,
            local: bound,
            lease: None,
            shut: Shut::default(),
            error: None,
        }
    }

    /// Acts on the socket's side of its connection, if it has one.
    pub(super) fn with<R>(
        &self,
        act: impl FnOnce(&mut Connection, usize, &mut Outside<'_>) -> R,
    ) -> Option<R> {
        let (Stage::Connecting(key) | Stage::Connected(key) | Stage::Abandoned(key)) = self.stage else {
            return None;
        };
        self.tcp.with(&self.world, key, |connection, out| act(connection, key.side.into(), out))
    }

    /// As [`Self::with`], for a question: it changes nothing and notifies nobody.
    #[inline(always)]
    pub(super) fn ask<R>(&self, ask: impl FnOnce(&Connection, usize, &Outside<'_>) -> R) -> Option<R> {
        let (Stage::Connecting(key) | Stage::Connected(key) | Stage::Abandoned(key)) = self.stage else {
            return None;
        };
        self.tcp.inspect(&self.world, key, |connection, out| ask(connection, key.side.into(), out))
    }

    pub(super) fn ports<R>(&self, act: impl FnOnce(&mut Listeners) -> R) -> R {
        let listeners = &mut self.tcp.network.borrow_mut().streams.kernel.listeners;
        listeners.leases(self.owner.node).expire(self.world.now_ns());
        act(listeners)
    }

    /// The options that were set or inherited.
    pub fn options(&self) -> &Options {
        &self.options
    }

    /// Replaces all options.
    pub fn set_options(&mut self, options: Options) {
        let lease_of_end = self.with(|connection, side, _| {
            connection.socket_mut(side).options = options.clone();
            connection.socket_mut(side).note_new_settings();
            connection.socket(side).lease
        });
        self.ports(|ports| {
            for lease in self.lease.into_iter().chain(lease_of_end.flatten()) {
                ports.leases(self.owner.node).set_options(lease, &options);
            }
            if let Stage::Listening(key) = self.stage
                && let Some(socket) = ports.socket(key)
            {
                socket.options = options.clone();
            }
        });
        let before = std::mem::replace(&mut self.options, options);
        if self.options.low_water_bytes < before.low_water_bytes {
            notify(&self.observer, Change::Readable);
        }
    }

    /// The state of the socket.
    pub fn state(&self) -> TcpState {
        match self.stage {
            Stage::Listening(_) => TcpState::Listen,
            _ => self.ask(|connection, side, _| connection.state(side)).unwrap_or_default(),
        }
    }

    /// Takes a port, but does not listen.
    pub fn bind(&mut self, address: SocketAddr) -> io::Result<()> {
        BoundIp::check(
            address.ip(),
            &self.tcp.network.borrow().net.addresses,
            self.owner.node,
            &self.options,
        )?;
        if self.lease.is_some() || self.state() != TcpState::Closed {
            return fail(libc::EINVAL);
        }
        let lease = Lease::new(BoundIp::new(address.ip(), &self.options), Purpose::Bound, &self.options);
        let key = self.ports(|ports| ports.lease(self.owner.node, address.port(), lease))?;
        (self.bound, self.local, self.lease) = (address, SocketAddr::new(address.ip(), key.port), Some(key));
        Ok(())
    }

    fn bound_ip(&self) -> BoundIp {
        BoundIp::new(self.bound.ip(), &self.options)
    }

    /// Listens, or changes the backlog. As on Linux, one connection more than `backlog` can wait.
    pub fn listen(&mut self, backlog: u32) -> io::Result<()> {
        match self.stage {
            Stage::Closed => {}
            Stage::Listening(key) => {
                return self.ports(|ports| ports.socket(key).map(|it| it.backlog = backlog).ok_or_else(gone));
            }
            Stage::Connecting(_) | Stage::Connected(_) | Stage::Abandoned(_) => return fail(libc::EINVAL),
        }
        let Some(lease) = self.lease else {
            return self.bind(self.bound).and_then(|()| self.listen(backlog));
        };
        let (options, observer) = (self.options.clone(), self.observer.clone());
        let socket = ListeningSocket { backlog, options, observer };
        self.stage =
            Stage::Listening(self.ports(|ports| ports.listen(self.owner, self.bound_ip(), lease, socket))?);
        Ok(())
    }

    /// Takes a connection. Also returns the address of its client.
    pub fn accept(&self, observer: Weak<dyn Observer>) -> io::Result<(Self, SocketAddr)> {
        let Stage::Listening(listener) = self.stage else { return fail(libc::EINVAL) };
        let Some(key) = self.ports(|ports| ports.get(listener)?.queue.pop_front()) else {
            return fail(libc::EAGAIN);
        };
        let taken = self.tcp.with(&self.world, key, |connection, _| {
            connection.socket_mut(SERVER).observer = Some(observer.clone());
            (connection.socket(SERVER).options.clone(), connection.addr(SERVER), connection.addr(CLIENT))
        });
        let (options, local, peer) = taken.ok_or_else(gone)?;
        let mut accepted = Self::new(self.bound.is_ipv6(), options, observer);
        (accepted.stage, accepted.local) = (Stage::Connected(key), local);
        accepted.bound.set_ip(self.bound.ip());
        Ok((accepted, peer))
    }

    /// Begins to connect and fails with `EINPROGRESS`. Later calls are [`Self::finish_connect`].
    pub fn connect(&mut self, to: SocketAddr) -> io::Result<()> {
        match self.stage {
            Stage::Closed => self.begin_connect(to).and(fail(libc::EINPROGRESS)),
            Stage::Connecting(_) => self.finish_connect(),
            Stage::Listening(_) | Stage::Connected(_) => fail(libc::EISCONN),
            Stage::Abandoned(_) => fail(libc::EINVAL),
        }
    }

    /// The result of the handshake, or `EALREADY`.
    pub fn finish_connect(&mut self) -> io::Result<()> {
        match (self.state(), self.stage) {
            (TcpState::SynSent, _) => fail(libc::EALREADY),
            (TcpState::Closed, _) | (_, Stage::Closed | Stage::Listening(_) | Stage::Abandoned(_)) => {
                let error = self.take_error();
                self.disconnect();
                error.map_or(fail(libc::ECONNABORTED), Err)
            }
            (_, Stage::Connecting(key) | Stage::Connected(key)) => {
                self.stage = Stage::Connected(key);
                Ok(())
            }
        }
    }

    fn begin_connect(&mut self, to: SocketAddr) -> io::Result<()> {
        let own = self.owner.node;
        let (route, syn_retry_ms) = {
            let net = &self.tcp.network.borrow().net;
            (Route::find(&net.addresses, own, self.bound_ip(), to.ip())?, net.config.tcp.syn_retry_ms)
        };
        let Some(node) = route.node else { return fail(libc::ENETUNREACH) };
        let to = SocketAddr::new(route.to, to.port());
        let node = {
            let network = self.tcp.network.borrow();
            let listens = |node| network.streams.kernel.listeners.at(node, to, 0).is_some();
            network.net.addresses.port_owner(node, &listens)
        };
        let from = SocketAddr::new(route.from, self.source_port(route.from, to)?);
        let patience = self.options.syn_retries.map(|retries| {
            let waits_ms = (0..=retries).map(|retry| syn_retry_ms.saturating_mul(1 << retry.min(30)));
            Duration::from_millis(waits_ms.map(|wait_ms| wait_ms.min(120_000)).sum())
        });
        let key = self.tcp.open(&self.world, (self.owner, from), (node, to), patience, |connection, out| {
            connection.is_immediate = node == own;
            connection.attach_socket(CLIENT, self.options.clone(), out);
            let socket = connection.socket_mut(CLIENT);
            (socket.observer, socket.shut) = (Some(self.observer.clone()), self.shut);
        });
        (self.stage, self.local, self.error) = (Stage::Connecting(key), from, None);
        self.release_chosen_port();
        Ok(())
    }

    fn source_port(&self, from: IpAddr, to: SocketAddr) -> io::Result<u16> {
        self.ports(|ports| {
            let Some(LeaseKey { port, .. }) = self.lease else { return ports.choose(self.owner.node) };
            let is_same = |held: &Lease| held.ip.ip == from && held.purpose == Purpose::Connected(to);
            let exists = ports.leases(self.owner.node).at(port).any(|(_, held)| is_same(held));
            if exists { fail(libc::EADDRNOTAVAIL) } else { Ok(port) }
        })
    }

    /// A port that the kernel chose lasts only for one connection, or while the socket listens.
    fn release_chosen_port(&mut self) {
        if let Some(lease) = self.lease.take_if(|_| self.bound.port() == 0) {
            self.ports(|ports| ports.leases(self.owner.node).release(lease));
        }
    }

    /// Stops listening, or resets the connection: `connect` to `AF_UNSPEC`.
    pub fn disconnect(&mut self) {
        match self.stage {
            Stage::Closed => {}
            Stage::Listening(key) => {
                self.tcp.close_listener(&self.world, key);
                if let Some(lease) = self.lease {
                    self.ports(|ports| ports.leases(self.owner.node).set_purpose(lease, Purpose::Bound));
                }
                self.release_chosen_port();
            }
            Stage::Connecting(_) | Stage::Connected(_) | Stage::Abandoned(_) => {
                let error = self.with(|connection, side, out| {
                    let is_reset = connection.state(side) != TcpState::Closed;
                    let pending = connection.sides[side].end.error;
                    connection.socket_mut(side).options.resets_on_close = true;
                    connection.let_go(side, out);
                    if is_reset { Some(ErrorKind::ConnectionReset) } else { pending }
                });
                self.error = error.flatten();
            }
        }
        (self.stage, self.shut) = (Stage::Closed, Shut::default());
        self.local.set_ip(self.bound.ip());
        notify(&self.observer, Change::State);
    }

    /// Ends one or both directions.
    pub fn shutdown(&mut self, how: Shutdown) -> io::Result<()> {
        let state = self.state();
        if let Stage::Connecting(key) = self.stage {
            self.stage =
                if state == TcpState::Closed { Stage::Abandoned(key) } else { Stage::Connected(key) };
        }
        match state {
            TcpState::Listen if how == Shutdown::Write => {}
            TcpState::Listen | TcpState::SynSent => self.disconnect(),
            TcpState::Closed => self.shut.add(how),
            _ => {
                self.with(|connection, side, out| {
                    connection.socket_mut(side).shut.add(how);
                    if how != Shutdown::Read {
                        connection.shut_down(side, out);
                    }
                });
            }
        }
        notify(&self.observer, Change::State);
        if state == TcpState::Closed { fail(libc::ENOTCONN) } else { Ok(()) }
    }

    /// `getsockname`.
    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// `getpeername`.
    pub fn peer_addr(&self) -> io::Result<SocketAddr> {
        match self.state() {
            TcpState::Closed | TcpState::SynSent | TcpState::Listen => fail(libc::ENOTCONN),
            _ => self.ask(|connection, side, _| connection.addr(1 - side)).ok_or_else(gone),
        }
    }

    /// The address of its peer, also while it connects.
    pub fn remote_addr(&self) -> Option<SocketAddr> {
        self.ask(|connection, side, _| connection.addr(1 - side))
    }

    /// `SO_ERROR`.
    pub fn take_error(&mut self) -> Option<io::Error> {
        let error = self.with(|connection, side, _| connection.sides[side].end.error.take());
        error.flatten().or(self.error.take()).map(os_error)
    }

    /// `poll`.
    pub fn ready(&self) -> Ready {
        if let Stage::Listening(key) = self.stage {
            let can_read = self.ports(|ports| ports.get(key).is_some_and(|it| !it.queue.is_empty()));
            return Ready { can_read, ..Ready::default() };
        }
        self.ask(Connection::ready).unwrap_or(Ready {
            can_read: self.shut.read,
            can_write: true,
            has_urgent: false,
            has_failed: self.error.is_some(),
            is_read_closed: self.shut.read,
            is_closed: true,
        })
    }
}

impl Drop for TcpSocket {
    fn drop(&mut self) {
        // The kernel closes the sockets of a dead incarnation.
        if !self.world.is_live(self.owner) {
            return;
        }
        if let Stage::Listening(key) = self.stage {
            self.tcp.close_listener(&self.world, key);
        }
        self.with(Connection::let_go);
        if let Some(lease) = self.lease {
            self.ports(|ports| ports.leases(self.owner.node).release(lease));
        }
    }
}
