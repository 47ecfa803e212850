//! `TcpStream`, under the names of `std::net` and `tokio::net`, with the traits of `futures::io`.
//!
//! A stream belongs to the incarnation that opened it: when that dies its kernel closes or resets it, and a
//! handle that outlives it (in shared memory of a test, say) returns errors and does nothing.
//!
//! Invariants: dropping a stream never waits; what had been written still goes out, unless unread bytes make
//! it a reset.
//! Not here: what happens on the way (`transmit.rs`).

use std::fmt;
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::io::{AsyncRead, AsyncWrite};
use sim_runtime::device::DeviceApi;
use sim_runtime::waits::{Io, Transfer};
use sim_runtime::{Handle, Owner};

use super::connection::Key;
use super::device::Tcp;
use super::split::{OwnedReadHalf, OwnedWriteHalf, ReadHalf, WriteHalf, into_halves};
use crate::backend::{return_if_real, simulated_or_return};
use crate::descriptors::Descriptor;
use crate::net::addr::Reached;
use crate::net::errors::{gone, os_error};
use crate::net::readiness::Readiness;
#[cfg(feature = "real")]
use crate::net::real;
use crate::net::resolve::{ToSocketAddrs, first_that_works};

/// A byte stream to another node, or to the own one.
///
/// # Cancel safety
/// One `read` or `write` is cancel safe, also on a half of the stream: a dropped call has moved no bytes. `read_exact` and
/// `write_all` are not: a dropped call may have moved some bytes, and does not say how many.
pub struct TcpStream {
    backend: Backend,
}

/// Where the bytes go.
enum Backend {
    Simulated(Simulated),
    #[cfg(feature = "real")]
    Real(Box<real::Stream>),
}

struct Simulated {
    world: Handle,
    tcp: Rc<Tcp>,
    owner: Owner,
    key: Key,
    local_port: u16,
    peer: SocketAddr,
    _descriptor: Descriptor,
    reading: Transfer,
    writing: Transfer,
}

impl TcpStream {
    /// Connects to a listener, from an ephemeral port. Done when the server's kernel has answered, whether or
    /// not its program has accepted.
    ///
    /// # Errors
    /// `ConnectionRefused` when nobody listens there, `TimedOut` when nobody answers for as long as the
    /// configuration says (on Linux: some two minutes), `NetworkUnreachable` outside 10.0.0.0/16, `AddrNotAvailable`
    /// when all ephemeral ports are in use, `NotConnected` for an incarnation that is dead.
    ///
    /// # Panics
    /// Outside a run.
    ///
    /// # Cancel safety
    /// Dropping the future closes the socket. The server may still accept the connection, and then finds it closed or reset.
    pub async fn connect(addr: impl ToSocketAddrs) -> io::Result<Self> {
        first_that_works(addr, async |addr| Self::connect_within(addr, None).await).await
    }

    /// [`TcpStream::connect`] with the caller's own patience, for each address if there are several.
    ///
    /// # Errors
    /// As [`TcpStream::connect`].
    ///
    /// # Cancel safety
    /// As [`TcpStream::connect`].
    pub async fn connect_timeout(addr: impl ToSocketAddrs, patience: Duration) -> io::Result<Self> {
        first_that_works(addr, async |addr| Self::connect_within(addr, Some(patience)).await).await
    }

    async fn connect_within(addr: SocketAddr, patience: Option<Duration>) -> io::Result<Self> {
        return_if_real!(Box::pin(real::Stream::connect(addr, patience)).await.map(Self::real));
        let world = Handle::current();
        let owner = world.owner();
        let to = Reached::by(addr.ip(), owner.node)?;
        if addr.port() == 0 {
            return Err(os_error(ErrorKind::ConnectionRefused));
        }
        if !world.is_live(owner) {
            return Err(gone());
        }
        let (tcp, descriptor) = (world.device::<Tcp>(), Descriptor::take(&world, owner)?);
        let (key, port) = tcp.connect(&world, owner, (to, addr.port()), patience)?;
        let stream = Self::simulated(world, tcp, owner, key, (port, to.addr(addr.port())), descriptor);
        poll_fn(|cx| stream.poll_connected(cx)).await?;
        Ok(stream)
    }

    pub(super) fn simulated(
        world: Handle,
        tcp: Rc<Tcp>,
        owner: Owner,
        key: Key,
        (local_port, peer): (u16, SocketAddr),
        descriptor: Descriptor,
    ) -> Self {
        let (reading, writing) = Default::default();
        let stream =
            Simulated { world, tcp, owner, key, local_port, peer, _descriptor: descriptor, reading, writing };
        Self { backend: Backend::Simulated(stream) }
    }

    #[cfg(feature = "real")]
    pub(super) fn real(stream: real::Stream) -> Self {
        Self { backend: Backend::Real(Box::new(stream)) }
    }

    fn poll_connected(&self, cx: &Context<'_>) -> Poll<io::Result<()>> {
        let stream = simulated_or_return!(self, |_real| Poll::Ready(Ok(())));
        let connected = stream.tcp.poll_connected(stream.key, cx);
        if connected.is_pending() {
            stream.world.note_wait(cx.waker(), "an answer to connect");
        }
        connected
    }

    /// The own address.
    ///
    /// # Errors
    /// None in a simulation.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        let stream = simulated_or_return!(self, |real| real.socket().local_addr());
        Ok(stream.local_addr())
    }

    /// The address of the other side.
    ///
    /// # Errors
    /// None in a simulation.
    pub fn peer_addr(&self) -> io::Result<SocketAddr> {
        let stream = simulated_or_return!(self, |real| real.socket().peer_addr());
        Ok(stream.peer)
    }

    /// Waits until there is something to read, and copies it without taking it; 0 at the end of the stream.
    ///
    /// # Errors
    /// As reading.
    ///
    /// # Cancel safety
    /// Cancel safe: it takes no bytes.
    pub async fn peek(&self, buffer: &mut [u8]) -> io::Result<usize> {
        poll_fn(|cx| {
            simulated_or_return!(self, |real| real.poll_peek(cx, buffer)).poll_read(cx, buffer, false)
        })
        .await
    }

    /// What can be done now without waiting. The task is woken when more arrives, and when there is room to write if there is
    /// none now.
    ///
    /// # Panics
    /// For a real stream: the operating system does not count arrivals.
    pub fn readiness(&self, cx: &Context<'_>) -> Readiness {
        let stream = simulated_or_return!(self, |_real| crate::backend::refuse("`TcpStream::readiness`"));
        if !stream.world.is_live(stream.owner) {
            return Readiness::CLOSED;
        }
        stream.tcp.readiness(&stream.world, stream.key, cx.waker())
    }

    /// The error that the next call would return, which is then forgotten: `SO_ERROR`.
    ///
    /// # Errors
    /// None in a simulation.
    pub fn take_error(&self) -> io::Result<Option<io::Error>> {
        let stream = simulated_or_return!(self, |real| real.socket().take_error());
        Ok(stream.tcp.take_error(stream.key))
    }

    /// Ends the stream with `TimedOut` when data has been sent again without an acknowledgement for `limit`: `TCP_USER_TIMEOUT`.
    /// Otherwise the waits between retransmissions grow to two minutes, and the stream can stay silent for that long after a
    /// partition has healed. The peer is not told. `None` removes the limit.
    ///
    /// # Errors
    /// None in a simulation. `Unsupported` on other systems than Linux.
    pub fn set_user_timeout(&self, limit: Option<Duration>) -> io::Result<()> {
        let stream = simulated_or_return!(self, |real| real.set_user_timeout(limit));
        if stream.world.is_live(stream.owner) {
            // As on Linux, zero is no limit.
            let limit = limit.filter(|limit| !limit.is_zero());
            stream.tcp.set_user_timeout(stream.key, limit.and_then(|limit| limit.as_nanos().try_into().ok()));
        }
        Ok(())
    }

    /// Closes the stream by a reset, whatever has been read and written: what `close` does when SO_LINGER is 0.
    pub fn abort(self) {
        let stream = simulated_or_return!(self, |real| real.reset_on_close());
        if stream.world.is_live(stream.owner) {
            stream.tcp.abort(&stream.world, stream.key);
        }
    }

    /// A reading and a writing half that borrow the stream. Not called `split`: that name is taken by
    /// `futures::AsyncReadExt`, whose halves own the stream and share it under a lock.
    pub fn split_borrowed(&mut self) -> (ReadHalf<'_>, WriteHalf<'_>) {
        (ReadHalf { stream: self }, WriteHalf { stream: self })
    }

    /// A reading and a writing half for two tasks. Dropping the writing half ends the stream in that direction.
    pub fn into_split(self) -> (OwnedReadHalf, OwnedWriteHalf) {
        into_halves(self)
    }
}

impl Simulated {
    /// Both ends of a connection are 127.0.0.1, or neither.
    fn local_addr(&self) -> SocketAddr {
        let is_loopback = self.peer.ip().is_loopback();
        Reached { node: self.owner.node, is_loopback }.addr(self.local_port)
    }

    // Stands once, not wherever a program reads: it is large, and has few arguments.
    #[inline(never)]
    fn poll_read(&self, cx: &Context<'_>, buffer: &mut [u8], is_taken: bool) -> Poll<io::Result<usize>> {
        if !self.world.is_live(self.owner) {
            return Poll::Ready(Err(gone()));
        }
        let read = self.tcp.poll_read(&self.world, self.key, cx.waker(), buffer, is_taken);
        if read.is_pending() {
            self.world.note_wait(cx.waker(), "bytes of a stream");
        }
        if is_taken {
            self.reading.note(&self.world, Io::Read, buffer, &read);
        }
        read
    }

    #[inline(never)]
    fn poll_write(&self, cx: &Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if !self.world.is_live(self.owner) {
            return Poll::Ready(Err(gone()));
        }
        let written = self.tcp.poll_write(&self.world, self.key, cx.waker(), bytes);
        if written.is_pending() {
            self.world.note_wait(cx.waker(), "room in a stream");
        }
        self.writing.note(&self.world, Io::Write, bytes, &written);
        written
    }

    fn shut_down_write(&self) -> io::Result<()> {
        if !self.world.is_live(self.owner) {
            return Err(gone());
        }
        self.tcp.shut_down_write(&self.world, self.key)
    }
}

impl AsyncRead for &TcpStream {
    #[inline]
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let stream = simulated_or_return!(self, |real| real.poll_read(cx, buffer));
        stream.poll_read(cx, buffer, true)
    }
}

impl AsyncWrite for &TcpStream {
    #[inline]
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let stream = simulated_or_return!(self, |real| real.poll_write(cx, bytes));
        stream.poll_write(cx, bytes)
    }

    /// Nothing is held back: a write goes to the kernel.
    fn poll_flush(self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    /// Ends the stream in this direction, as `shutdown(Write)` does; reading goes on.
    fn poll_close(self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let stream = simulated_or_return!(self, |real| Poll::Ready(real.shut_down_write()));
        Poll::Ready(stream.shut_down_write())
    }
}

impl AsyncRead for TcpStream {
    #[inline]
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut &*self).poll_read(cx, buffer)
    }
}

impl AsyncWrite for TcpStream {
    #[inline]
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut &*self).poll_write(cx, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut &*self).poll_flush(cx)
    }

    fn poll_close(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut &*self).poll_close(cx)
    }
}

impl Drop for Simulated {
    fn drop(&mut self) {
        // The kernel closes the streams of a dead process.
        if self.world.is_live(self.owner) {
            self.tcp.let_go(&self.world, self.key);
        }
    }
}

impl fmt::Debug for TcpStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stream = simulated_or_return!(self, |real| real.socket().fmt(f));
        let (local, peer, Owner { incarnation, .. }) = (stream.local_addr(), stream.peer, stream.owner);
        write!(f, "TcpStream({local} -> {peer}, incarnation {incarnation})")
    }
}
