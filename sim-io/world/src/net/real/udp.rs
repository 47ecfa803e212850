//! Real datagram sockets.

use std::cell::RefCell;
use std::io::{self, ErrorKind};
use std::net::{SocketAddr, UdpSocket};
use std::task::{Context, Poll, ready};

use tokio::io::Interest;

use super::waiters::Waiters;

pub(in crate::net) struct Datagrams {
    /// For all calls. Those of tokio's socket that do not wait fail until the runtime has seen that it is ready.
    socket: UdpSocket,
    /// The same socket, to wait for it.
    registered: tokio::net::UdpSocket,
    receivers: Waiters,
    /// Room for the largest datagram, from the first use on.
    whole: RefCell<Vec<u8>>,
}

impl Datagrams {
    pub(in crate::net) fn bind(addr: SocketAddr) -> io::Result<Self> {
        let socket = UdpSocket::bind(addr)?;
        socket.set_nonblocking(true)?;
        let registered = tokio::net::UdpSocket::from_std(socket.try_clone()?)?;
        Ok(Self { socket, registered, receivers: Waiters::new(), whole: RefCell::default() })
    }

    pub(in crate::net) fn socket(&self) -> &UdpSocket {
        &self.socket
    }

    /// Sending never waits. A datagram for which the kernel has no room is lost, as it could be on its way.
    pub(in crate::net) fn send_to(&self, bytes: &[u8], to: SocketAddr) -> io::Result<usize> {
        match self.socket.send_to(bytes, to) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(bytes.len()),
            sent => sent,
        }
    }

    pub(in crate::net) fn try_recv_from(&self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        self.socket.recv_from(buffer)
    }

    pub(in crate::net) fn poll_recv_from(
        &self,
        cx: &Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<(usize, SocketAddr)>> {
        self.poll_readable(cx, |socket| socket.recv_from(buffer))
    }

    pub(in crate::net) fn poll_recv_into(
        &self,
        cx: &Context<'_>,
        buffer: &mut Vec<u8>,
    ) -> Poll<io::Result<SocketAddr>> {
        let mut whole = self.whole.borrow_mut();
        whole.resize(u16::MAX.into(), 0);
        let (len, from) = ready!(self.poll_recv_from(cx, &mut whole))?;
        buffer.clear();
        buffer.extend_from_slice(&whole[..len]);
        Poll::Ready(Ok(from))
    }

    pub(in crate::net) fn poll_recv(&self, cx: &Context<'_>) -> Poll<io::Result<(Vec<u8>, SocketAddr)>> {
        let mut bytes = Vec::new();
        self.poll_recv_into(cx, &mut bytes).map_ok(|from| (bytes, from))
    }

    pub(in crate::net) fn can_receive(&self, cx: &Context<'_>) -> bool {
        self.poll_readable(cx, |socket| socket.peek_from(&mut [0])).is_ready()
    }

    /// Calls `read` whenever the socket may have a datagram, until it has one.
    fn poll_readable<T>(
        &self,
        cx: &Context<'_>,
        mut read: impl FnMut(&UdpSocket) -> io::Result<T>,
    ) -> Poll<io::Result<T>> {
        self.receivers.poll(cx, |cx| {
            loop {
                ready!(self.registered.poll_recv_ready(cx))?;
                match self.registered.try_io(Interest::READABLE, || read(&self.socket)) {
                    Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                    result => return Poll::Ready(result),
                }
            }
        })
    }
}
