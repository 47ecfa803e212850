//! `TcpListener`, under the names of `std::net` and `tokio::net`.
//!
//! Invariants: a listener belongs to the incarnation that bound it, and is inert when that is dead; a connection
//! that nobody accepted is reset when its listener goes.

use std::fmt;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};

use futures::Stream;
use sim_runtime::device::DeviceApi;
use sim_runtime::{Handle, Owner};

use super::device::Tcp;
use super::ports::ListenerKey;
use super::stream::TcpStream;
use crate::backend::{return_if_real, simulated_or_return};
use crate::descriptors::Descriptor;
use crate::net::addr::Binding;
use crate::net::errors::gone;
#[cfg(feature = "real")]
use crate::net::real;
use crate::net::resolve::{ToSocketAddrs, first_that_works};

/// A port at which connections are accepted.
pub struct TcpListener {
    backend: Backend,
}

/// Where the connections come from.
enum Backend {
    Simulated(Simulated),
    #[cfg(feature = "real")]
    Real(Box<real::Listener>),
}

struct Simulated {
    world: Handle,
    tcp: Rc<Tcp>,
    owner: Owner,
    key: ListenerKey,
    binding: Binding,
    port: u16,
}

impl TcpListener {
    /// Listens at a port of the caller's node: of its own address, of 127.0.0.1, or of both with 0.0.0.0; any free port
    /// from 49,152 on for port 0. A port whose listener is gone is free at once, as with SO_REUSEADDR. From now on clients can
    /// connect, whether or not anybody accepts.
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
        return_if_real!(Ok(Self { backend: Backend::Real(Box::new(real::Listener::bind(addr)?)) }));
        let world = Handle::current();
        let owner = world.owner();
        let binding = Binding::of(addr.ip(), owner.node)?;
        if !world.is_live(owner) {
            return Err(gone());
        }
        let tcp = world.device::<Tcp>();
        let (key, port) = tcp.bind(owner, binding, addr.port())?;
        Ok(Self { backend: Backend::Simulated(Simulated { world, tcp, owner, key, binding, port }) })
    }

    /// Waits for a connection; returns it and the client's address.
    ///
    /// # Errors
    /// `NotConnected` when the incarnation that bound the listener is dead.
    ///
    /// # Cancel safety
    /// Cancel safe: a dropped call has taken no connection.
    pub async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        poll_fn(|cx| self.poll_accept(cx)).await
    }

    /// [`TcpListener::accept`] for futures written by hand.
    ///
    /// # Errors
    /// As [`TcpListener::accept`].
    pub fn poll_accept(&self, cx: &mut Context<'_>) -> Poll<io::Result<(TcpStream, SocketAddr)>> {
        let listener = simulated_or_return!(self, |real| real
            .poll_accept(cx)
            .map_ok(|(stream, peer)| (TcpStream::real(stream), peer)));
        listener.poll_accept(cx)
    }

    /// Whether [`TcpListener::accept`] would return at once. Otherwise the task is woken when it would.
    pub fn can_accept(&self, cx: &Context<'_>) -> bool {
        let listener = simulated_or_return!(self, |real| real.can_accept(cx));
        !listener.world.is_live(listener.owner) || listener.tcp.can_accept(listener.key, cx.waker())
    }

    /// All connections, one after the other; it never ends.
    ///
    /// # Cancel safety
    /// Waiting for the next connection is cancel safe, as [`TcpListener::accept`] is.
    pub fn incoming(&self) -> Incoming<'_> {
        Incoming { listener: self }
    }

    /// The address that the listener is bound to: 0.0.0.0, if that was asked for.
    ///
    /// # Errors
    /// None in a simulation.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        let listener = simulated_or_return!(self, |real| real.socket().local_addr());
        Ok(SocketAddr::new(listener.binding.ip(listener.owner.node), listener.port))
    }
}

impl Simulated {
    fn poll_accept(&self, cx: &mut Context<'_>) -> Poll<io::Result<(TcpStream, SocketAddr)>> {
        if !self.world.is_live(self.owner) {
            return Poll::Ready(Err(gone()));
        }
        let descriptor = Descriptor::take(&self.world, self.owner)?;
        let accepted = self.tcp.poll_accept(self.key, cx);
        if accepted.is_pending() {
            self.world.note_wait(cx.waker(), "a connection to accept");
        }
        accepted.map_ok(|(key, peer)| {
            let (world, tcp) = (self.world.clone(), self.tcp.clone());
            (TcpStream::simulated(world, tcp, self.owner, key, (self.port, peer), descriptor), peer)
        })
    }
}

impl Drop for Simulated {
    fn drop(&mut self) {
        // The kernel closes the listeners of a dead process.
        if self.world.is_live(self.owner) {
            self.tcp.close_listener(&self.world, self.key);
        }
    }
}

impl fmt::Debug for TcpListener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Simulated { owner, binding, port, .. } = simulated_or_return!(self, |real| real.socket().fmt(f));
        let local = SocketAddr::new(binding.ip(owner.node), *port);
        write!(f, "TcpListener({local}, {}, incarnation {})", owner.node, owner.incarnation)
    }
}

/// See [`TcpListener::incoming`].
#[derive(Debug)]
pub struct Incoming<'a> {
    listener: &'a TcpListener,
}

impl Stream for Incoming<'_> {
    type Item = io::Result<TcpStream>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.listener.poll_accept(cx).map(|accepted| Some(accepted.map(|(stream, _)| stream)))
    }
}
