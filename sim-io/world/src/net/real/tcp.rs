//! Real streams and listeners.

use std::cell::RefCell;
use std::io::{self, ErrorKind};
use std::net::{Shutdown, SocketAddr};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use sim_runtime::time::timeout;
use socket2::SockRef;
use tokio::io::ReadBuf;
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use super::waiters::Waiters;

/// How many connections may wait to be accepted.
const BACKLOG: u32 = 1_024;

pub(in crate::net) struct Stream {
    socket: TcpStream,
    readers: Waiters,
    writers: Waiters,
}

impl Stream {
    fn new(socket: TcpStream) -> Self {
        // It fails on some systems if the peer has reset the stream already. The first read or write reports that.
        let _ = socket.set_nodelay(true);
        Self { socket, readers: Waiters::new(), writers: Waiters::new() }
    }

    pub(in crate::net) async fn connect(addr: SocketAddr, patience: Option<Duration>) -> io::Result<Self> {
        let connected = timeout(patience.unwrap_or(Duration::MAX), TcpStream::connect(addr)).await;
        connected?.map(Self::new)
    }

    pub(in crate::net) fn socket(&self) -> &TcpStream {
        &self.socket
    }

    pub(in crate::net) fn poll_read(&self, cx: &Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        if buffer.is_empty() {
            return Poll::Ready(Ok(0));
        }
        self.readers.poll(cx, |cx| {
            loop {
                ready!(self.socket.poll_read_ready(cx))?;
                match self.socket.try_read(buffer) {
                    Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                    read => return Poll::Ready(read),
                }
            }
        })
    }

    pub(in crate::net) fn poll_peek(&self, cx: &Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        self.readers.poll(cx, |cx| self.socket.poll_peek(cx, &mut ReadBuf::new(buffer)))
    }

    pub(in crate::net) fn poll_write(&self, cx: &Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.writers.poll(cx, |cx| {
            loop {
                ready!(self.socket.poll_write_ready(cx))?;
                match self.socket.try_write(bytes) {
                    Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                    written => return Poll::Ready(written),
                }
            }
        })
    }

    pub(in crate::net) fn shut_down_write(&self) -> io::Result<()> {
        SockRef::from(&self.socket).shutdown(Shutdown::Write)
    }

    #[cfg(target_os = "linux")]
    pub(in crate::net) fn set_user_timeout(&self, limit: Option<Duration>) -> io::Result<()> {
        SockRef::from(&self.socket).set_tcp_user_timeout(limit)
    }

    #[cfg(not(target_os = "linux"))]
    pub(in crate::net) fn set_user_timeout(&self, _limit: Option<Duration>) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    pub(in crate::net) fn reset_on_close(&self) {
        // It fails only for a stream that has ended already.
        let _ = SockRef::from(&self.socket).set_linger(Some(Duration::ZERO));
    }
}

type Accepted = io::Result<(Stream, SocketAddr)>;

pub(in crate::net) struct Listener {
    socket: TcpListener,
    acceptors: Waiters,
    /// The result that [`Listener::can_accept`] has seen.
    next: RefCell<Option<Accepted>>,
}

impl Listener {
    pub(in crate::net) fn bind(addr: SocketAddr) -> io::Result<Self> {
        let socket = if addr.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_reuseaddr(true)?;
        socket.bind(addr)?;
        Ok(Self { socket: socket.listen(BACKLOG)?, acceptors: Waiters::new(), next: RefCell::new(None) })
    }

    pub(in crate::net) fn socket(&self) -> &TcpListener {
        &self.socket
    }

    pub(in crate::net) fn poll_accept(&self, cx: &Context<'_>) -> Poll<Accepted> {
        if let Some(accepted) = self.next.take() {
            return Poll::Ready(accepted);
        }
        let accepted = self.acceptors.poll(cx, |cx| self.socket.poll_accept(cx));
        accepted.map_ok(|(socket, peer)| (Stream::new(socket), peer))
    }

    pub(in crate::net) fn can_accept(&self, cx: &Context<'_>) -> bool {
        self.poll_accept(cx).map(|accepted| self.next.replace(Some(accepted))).is_ready()
    }
}
