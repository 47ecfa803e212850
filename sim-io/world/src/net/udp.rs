//! `UdpSocket`, under the names of `std::net` and `tokio::net`.
//!
//! A socket belongs to the incarnation that bound it: when that dies the socket is gone, and a handle that
//! outlives it (in shared memory of a test, say) returns errors and does nothing.
//!
//! Invariants: sending never waits; a datagram is received whole, once per copy, and cut off at the end of
//! the caller's buffer as UDP does; nobody learns of a datagram that did not arrive.
//! Not here: the way of a datagram (`device.rs`).

use std::fmt;
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use sim_runtime::device::DeviceApi;
use sim_runtime::{Handle, Owner};

use super::addr::{Binding, Reached};
use super::device::{Inbound, Net, OutgoingDatagram};
use super::errors::{gone, message_too_long, os_error};
#[cfg(feature = "real")]
use super::real;
use super::resolve::{ToSocketAddrs, first, first_that_works};
use super::socket::SocketKey;
use crate::backend::{return_if_real, simulated_or_return};

/// What fits into one datagram over IPv4.
pub const MAX_DATAGRAM_BYTES: usize = 65_507;

/// A bound datagram socket.
pub struct UdpSocket {
    backend: Backend,
}

/// Where the datagrams go.
enum Backend {
    Simulated(Simulated),
    #[cfg(feature = "real")]
    Real(Box<real::Datagrams>),
}

struct Simulated {
    world: Handle,
    net: Rc<Net>,
    owner: Owner,
    key: SocketKey,
    binding: Binding,
    port: u16,
}

impl UdpSocket {
    /// Binds a port of the caller's node: of its own address, of 127.0.0.1, or of both with 0.0.0.0; any free port from
    /// 49,152 on for port 0.
    ///
    /// # Errors
    /// `AddrInUse`, and `AddrNotAvailable` for an address of another node.
    ///
    /// # Panics
    /// Outside a run.
    ///
    /// # Cancel safety
    /// Cancel safe: it never waits.
    pub async fn bind(addr: impl ToSocketAddrs) -> io::Result<Self> {
        first_that_works(addr, async |addr| Self::bind_one(addr)).await
    }

    fn bind_one(addr: SocketAddr) -> io::Result<Self> {
        return_if_real!(Ok(Self { backend: Backend::Real(Box::new(real::Datagrams::bind(addr)?)) }));
        let world = Handle::current();
        let owner = world.owner();
        let binding = Binding::of(addr.ip(), owner.node)?;
        if !world.is_live(owner) {
            return Err(gone());
        }
        let net = world.device::<Net>();
        let (key, port) = net.bind(owner, binding, addr.port())?;
        Ok(Self { backend: Backend::Simulated(Simulated { world, net, owner, key, binding, port }) })
    }

    /// The address that the socket is bound to: 0.0.0.0, if that was asked for.
    ///
    /// # Errors
    /// None in a simulation.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        let socket = simulated_or_return!(self, |real| real.socket().local_addr());
        Ok(SocketAddr::new(socket.binding.ip(socket.owner.node), socket.port))
    }

    /// Sends `bytes` as one datagram. Success says that it left, not that it arrives.
    ///
    /// # Errors
    /// EMSGSIZE above 65,507 bytes, `InvalidInput` for port 0 and from 127.0.0.1 to another node, `NetworkUnreachable`
    /// outside 10.0.0.0/16, `NotConnected` when the incarnation that bound the socket is dead.
    ///
    /// # Cancel safety
    /// Cancel safe: it never waits. The first poll sends the datagram.
    // Not `async`, which would add a state to look up at every poll; nor are `recv_from` and `recv`.
    pub fn send_to(&self, bytes: &[u8], to: impl ToSocketAddrs) -> impl Future<Output = io::Result<usize>> {
        let mut socket = Some(self);
        poll_fn(move |_| Poll::Ready(socket.take().expect(ENDED).try_send_to(bytes, &to)))
    }

    /// [`UdpSocket::send_to`] without `await`: sending never waits.
    ///
    /// # Errors
    /// As [`UdpSocket::send_to`].
    #[inline]
    pub fn try_send_to(&self, bytes: &[u8], to: impl ToSocketAddrs) -> io::Result<usize> {
        let socket = simulated_or_return!(self, |real| real.send_to(bytes, first(&to)?));
        socket.send_to(bytes, first(&to)?)
    }

    /// Waits for a datagram, copies what fits into `buffer` and returns how much that is, and the sender.
    ///
    /// # Errors
    /// `NotConnected` when the incarnation that bound the socket is dead.
    ///
    /// # Cancel safety
    /// Cancel safe: a dropped call has taken no datagram.
    pub fn recv_from(&self, buffer: &mut [u8]) -> impl Future<Output = io::Result<(usize, SocketAddr)>> {
        once(self, move |socket, cx| socket.poll_recv_from(cx, buffer))
    }

    /// Waits for a datagram and returns it whole, and the sender.
    ///
    /// # Errors
    /// As [`UdpSocket::recv_from`].
    ///
    /// # Cancel safety
    /// Cancel safe: a dropped call has taken no datagram.
    pub fn recv(&self) -> impl Future<Output = io::Result<(Vec<u8>, SocketAddr)>> {
        once(self, |socket, cx| {
            let socket = simulated_or_return!(socket, |real| real.poll_recv(cx));
            socket.poll_receive(Some(cx.waker()), |datagram| datagram.take_bytes())
        })
    }

    /// [`UdpSocket::recv_from`] for futures written by hand.
    ///
    /// # Errors
    /// As [`UdpSocket::recv_from`].
    #[inline]
    pub fn poll_recv_from(
        &self,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<(usize, SocketAddr)>> {
        let socket = simulated_or_return!(self, |real| real.poll_recv_from(cx, buffer));
        socket.poll_receive(Some(cx.waker()), |datagram| copy(datagram, buffer))
    }

    /// Polls for the next datagram, which replaces what `buffer` held. Unlike [`UdpSocket::poll_recv_from`] it needs
    /// no room beforehand and cuts nothing off.
    ///
    /// # Errors
    /// As [`UdpSocket::recv_from`].
    pub fn poll_recv_into(&self, cx: &mut Context<'_>, buffer: &mut Vec<u8>) -> Poll<io::Result<SocketAddr>> {
        let socket = simulated_or_return!(self, |real| real.poll_recv_into(cx, buffer));
        let take = |datagram: &mut Inbound<'_>| datagram.swap_bytes(buffer);
        socket.poll_receive(Some(cx.waker()), take).map_ok(|((), from)| from)
    }

    /// Whether [`UdpSocket::recv_from`] would return at once. Otherwise the task is woken when it would.
    pub fn can_receive(&self, cx: &Context<'_>) -> bool {
        let socket = simulated_or_return!(self, |real| real.can_receive(cx));
        socket.net.can_receive(socket.key, cx.waker())
    }

    /// [`UdpSocket::recv_from`] if a datagram is there already.
    ///
    /// # Errors
    /// `WouldBlock` if none is, else as [`UdpSocket::recv_from`].
    pub fn try_recv_from(&self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        let socket = simulated_or_return!(self, |real| real.try_recv_from(buffer));
        match socket.poll_receive(None, |datagram| copy(datagram, buffer)) {
            Poll::Ready(result) => result,
            Poll::Pending => Err(os_error(ErrorKind::WouldBlock)),
        }
    }
}

/// What a future says that is polled after its end, as one of an `async fn` would.
const ENDED: &str = "a future of a socket is not polled after its end";

/// The future of `poll`, which ends once.
#[inline]
fn once<T>(
    socket: &UdpSocket,
    mut poll: impl FnMut(&UdpSocket, &mut Context<'_>) -> Poll<T>,
) -> impl Future<Output = T> {
    let mut socket = Some(socket);
    poll_fn(move |cx| {
        let polled = poll(socket.expect(ENDED), cx);
        if polled.is_ready() {
            socket = None;
        }
        polled
    })
}

#[inline]
fn copy(datagram: &mut Inbound<'_>, buffer: &mut [u8]) -> usize {
    let bytes = datagram.bytes();
    let fits = bytes.len().min(buffer.len());
    buffer[..fits].copy_from_slice(&bytes[..fits]);
    fits
}

impl Simulated {
    #[inline]
    fn send_to(&self, bytes: &[u8], to: SocketAddr) -> io::Result<usize> {
        if bytes.len() > MAX_DATAGRAM_BYTES {
            return Err(message_too_long());
        }
        let (binding, to_port) = (self.binding, to.port());
        let to = Reached::by(to.ip(), self.owner.node)?;
        if to_port == 0 || binding == Binding::Loopback && to.node != self.owner.node {
            return Err(os_error(ErrorKind::InvalidInput));
        }
        if !self.world.is_live(self.owner) {
            return Err(gone());
        }
        let datagram =
            OutgoingDatagram { from: self.owner, from_port: self.port, binding, to, to_port, bytes };
        self.net.send(&self.world, &datagram);
        Ok(bytes.len())
    }

    #[inline]
    fn poll_receive<T>(
        &self,
        waker: Option<&Waker>,
        take: impl FnOnce(&mut Inbound<'_>) -> T,
    ) -> Poll<io::Result<(T, SocketAddr)>> {
        // The device drops the sockets of a dead incarnation, so a socket that is there is alive.
        let received = self.net.receive(self.key, waker, take);
        if let (true, Some(waker)) = (received.is_pending(), waker) {
            self.world.note_wait(waker, "a datagram");
        }
        received
    }
}

impl Drop for Simulated {
    fn drop(&mut self) {
        self.net.close(self.key);
    }
}

impl fmt::Debug for UdpSocket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let socket = simulated_or_return!(self, |real| real.socket().fmt(f));
        let Owner { node, incarnation } = socket.owner;
        let local = SocketAddr::new(socket.binding.ip(node), socket.port);
        write!(f, "UdpSocket({local}, {node}, incarnation {incarnation})")
    }
}
