//! TCP sockets: flags, partial transfers and C structures.
//!
//! Not here: the protocol and its states (`sim_world::net::tcp`).

use std::cell::{Cell, RefCell};
use std::ffi::c_int;
use std::io;
use std::net::{Shutdown, SocketAddr};
use std::rc::Rc;

use libc::{SOL_SOCKET, SOL_TCP};
use sim_world::net::posix::NAME_SERVER;
use sim_world::net::tcp::{TcpSocket, TcpState};

use super::address::{Address, encode, ints};
use super::interfaces;
use super::name_stream::NameStream;
use super::options::{Name, Options};
use super::protocol::{Incoming, Outgoing, Protocol, awaited_bytes};
use super::summary::Usage;
use crate::abi::{Errno, Result, Ucred, require};
use crate::engine::NameServer;
use crate::objects::blocking::AGAIN;
use crate::objects::{Events, Transfer, WaitQueue, refuse_with};

const SIOCATMARK: u64 = 0x8905;
const SIOCOUTQNSD: u64 = 0x894b;
/// The names that `TCP_CONGESTION` accepts. Links have no congestion, so the choice has no effect.
const ALGORITHMS: [&str; 3] = ["cubic", "reno", "bbr"];

pub(super) struct Tcp {
    socket: RefCell<TcpSocket>,
    is_v6: bool,
    algorithm: Cell<&'static str>,
    queue: Rc<WaitQueue>,
    name_server: Option<NameServer>,
    name_stream: RefCell<Option<NameStream>>,
}

impl Tcp {
    pub(super) fn new(is_v6: bool, name_server: Option<NameServer>) -> Self {
        let queue = Rc::new(WaitQueue::default());
        let socket =
            TcpSocket::new(is_v6, Options::for_network(Rc::default()), Rc::<WaitQueue>::downgrade(&queue));
        let (algorithm, name_stream) = (Cell::new(ALGORITHMS[0]), RefCell::default());
        Self { socket: RefCell::new(socket), is_v6, algorithm, queue, name_server, name_stream }
    }

    fn connect_to(&self, to: SocketAddr) -> io::Result<()> {
        let socket = &mut self.socket.borrow_mut();
        match self.name_server.as_ref().filter(|_| to == NAME_SERVER) {
            Some(server) => NameStream::connect(socket, server, &mut self.name_stream.borrow_mut()),
            None => socket.connect(to),
        }
    }

    fn serve_names(&self) {
        self.name_stream.borrow_mut().iter_mut().for_each(NameStream::serve);
    }

    /// A `tcp_info`, up to `tcpi_snd_wnd`.
    fn info(&self) -> Vec<u8> {
        let (state, info) = (self.socket.borrow().state(), self.socket.borrow().info());
        let mut bytes = vec![0; 232];
        bytes[..5].copy_from_slice(&[
            state as u8,
            0,
            info.retries as u8,
            info.probes as u8,
            info.retries as u8,
        ]);
        let (segment, round_trip_us) = (info.segment_bytes as u32, info.round_trip.as_micros() as u32);
        let in_flight = (info.unacknowledged_bytes - info.unsent_bytes).div_ceil(segment.into()) as usize;
        let (unacknowledged, backlog) = info.accept_queue.unwrap_or((in_flight, 0));
        let fields = [
            (8, info.retry_timeout.as_micros() as u32), // tcpi_rto
            (16, segment),                              // tcpi_snd_mss
            (20, segment),                              // tcpi_rcv_mss
            (24, unacknowledged as u32),                // tcpi_unacked
            (28, backlog),                              // tcpi_sacked
            (52, info.silence.as_millis() as u32),      // tcpi_last_data_recv
            (56, info.silence.as_millis() as u32),      // tcpi_last_ack_recv
            (68, round_trip_us),                        // tcpi_rtt
            (72, round_trip_us / 2),                    // tcpi_rttvar
            (80, 10),                                   // tcpi_snd_cwnd
            (84, segment),                              // tcpi_advmss
            (96, info.receive_buffer_bytes as u32),     // tcpi_rcv_space
            (144, info.unsent_bytes as u32),            // tcpi_notsent_bytes
            (148, round_trip_us),                       // tcpi_min_rtt
        ];
        for (offset, value) in fields {
            bytes[offset..][..4].copy_from_slice(&value.to_ne_bytes());
        }
        bytes[120..136]
            .copy_from_slice(&[info.acknowledged_bytes, info.received_bytes].map(u64::to_ne_bytes).concat());
        bytes
    }
}

impl Protocol for Tcp {
    fn queue(&self) -> &WaitQueue {
        &self.queue
    }

    fn events(&self) -> Events {
        self.socket.borrow().ready().into()
    }

    fn bind(&self, address: &Address<'_>, _caller: Ucred) -> Result<()> {
        Ok(self.socket.borrow_mut().bind(address.internet(self.is_v6)?)?)
    }

    fn connect(&self, address: &Address<'_>, _caller: Ucred) -> Result<()> {
        match address.family()? {
            libc::AF_UNSPEC => self.socket.borrow_mut().disconnect(),
            _ => self.connect_to(address.internet(self.is_v6)?)?,
        }
        Ok(())
    }

    fn finish_connect(&self) -> Result<()> {
        require(self.socket.borrow().state() != TcpState::SynSent, libc::EAGAIN)?;
        Ok(self.socket.borrow_mut().finish_connect()?)
    }

    fn listen(&self, backlog: u32, _caller: Ucred) -> Result<()> {
        Ok(self.socket.borrow_mut().listen(backlog)?)
    }

    fn is_listening(&self) -> bool {
        self.socket.borrow().state() == TcpState::Listen
    }

    fn accept(&self, _may_wait: bool) -> Result<(Box<dyn Protocol>, Vec<u8>)> {
        let queue = Rc::new(WaitQueue::default());
        let (socket, peer) = self.socket.borrow().accept(Rc::<WaitQueue>::downgrade(&queue))?;
        let accepted = Self {
            socket: RefCell::new(socket),
            is_v6: self.is_v6,
            algorithm: self.algorithm.clone(),
            queue,
            name_server: None,
            name_stream: RefCell::default(),
        };
        Ok((Box::new(accepted), encode(peer, self.is_v6)))
    }

    fn shutdown(&self, how: Shutdown) -> Result<()> {
        self.socket.borrow_mut().shutdown(how)?;
        self.serve_names();
        Ok(())
    }

    fn local_address(&self) -> Vec<u8> {
        encode(self.socket.borrow().local_addr(), self.is_v6)
    }

    fn peer_address(&self) -> Result<Vec<u8>> {
        let peer = self.socket.borrow().peer_addr()?;
        let is_name_server =
            self.name_stream.borrow().as_ref().is_some_and(|stream| stream.address() == peer);
        Ok(encode(if is_name_server { NAME_SERVER } else { peer }, self.is_v6))
    }

    fn take_error(&self) -> Option<Errno> {
        self.socket.borrow_mut().take_error().map(Errno::from)
    }

    fn send(&self, transfer: &mut Transfer, message: &mut Outgoing<'_>) -> Result<()> {
        if message.flags & libc::MSG_FASTOPEN != 0 {
            return Err(refuse_with(libc::EOPNOTSUPP, "sendto(MSG_FASTOPEN)"));
        }
        let mut socket = self.socket.borrow_mut();
        // After some bytes, an error is left for the next call.
        while transfer.done() == 0 || !socket.ready().has_failed {
            let bytes = transfer.take(socket.room(transfer.remaining(), transfer.is_nonblocking())?)?;
            socket.send(&bytes, message.flags & libc::MSG_OOB != 0 && transfer.remaining() == 0);
            self.serve_names();
            if transfer.remaining() == 0 || transfer.is_nonblocking() {
                break;
            }
        }
        Ok(())
    }

    fn receive(&self, transfer: &mut Transfer, flags: c_int, message: &mut Incoming) -> Result<()> {
        require(flags & libc::MSG_ERRQUEUE == 0, libc::EAGAIN)?;
        let (is_peek, awaited) =
            (flags & libc::MSG_PEEK != 0, awaited_bytes(transfer, flags, &self.options()));
        let mut socket = self.socket.borrow_mut();
        if flags & libc::MSG_OOB != 0 {
            message.flags |= libc::MSG_OOB;
            return message.put_datagram(transfer, &[socket.receive_urgent(!is_peek)?]);
        }
        if is_peek {
            transfer.rewind();
        }
        loop {
            let ready = socket.ready();
            // After some bytes, an error is left for the next call.
            if transfer.done() > 0
                && (socket.is_at_mark() || ready.is_read_closed && socket.unread_bytes() == 0)
            {
                return Ok(());
            }
            let bytes = socket.peek(transfer.remaining(), !is_peek)?;
            if flags & libc::MSG_TRUNC == 0 {
                transfer.put(&bytes)?;
            } else {
                transfer.advance(bytes.len());
            }
            if !is_peek {
                socket.consume(bytes.len());
            }
            if bytes.is_empty() || transfer.done() >= awaited {
                return Ok(());
            }
            if is_peek {
                return require(ready.is_read_closed, libc::EAGAIN);
            }
        }
    }

    fn plain_stream(&self) -> Option<std::cell::Ref<'_, TcpSocket>> {
        self.name_server.is_none().then(|| self.socket.borrow())
    }

    fn options(&self) -> Rc<Options> {
        let record = self.socket.borrow().options().record.clone();
        record.and_then(|record| record.downcast().ok()).expect("`for_network` has stored them")
    }

    fn apply(&self, options: Rc<Options>) {
        self.socket.borrow_mut().set_options(options.for_network());
    }

    fn get_option(&self, name: Name) -> Option<Result<Vec<u8>>> {
        let socket = self.socket.borrow();
        let size = match name {
            (SOL_TCP, libc::TCP_INFO) => return Some(Ok(self.info())),
            (SOL_TCP, libc::TCP_CONGESTION) => {
                return Some(Ok(format!("{:\0<16}", self.algorithm.get()).into()));
            }
            (libc::SOL_IP, libc::IP_MTU) => return Some(interfaces::path_mtu(socket.peer_addr().ok())),
            _ if self.options().chosen(name).is_some() => return None,
            (SOL_SOCKET, libc::SO_SNDBUF) => socket.info().send_buffer_bytes,
            (SOL_SOCKET, libc::SO_RCVBUF) => socket.info().receive_buffer_bytes,
            (SOL_TCP, libc::TCP_MAXSEG) => socket.info().segment_bytes,
            _ => return None,
        };
        Some(Ok(ints(&[size.try_into().unwrap_or(c_int::MAX)])))
    }

    fn set_option(&self, name: Name, value: &[u8]) -> Option<Result<()>> {
        (name == (SOL_TCP, libc::TCP_CONGESTION)).then(|| {
            let text = value.split(|byte| *byte == 0).next();
            let known = ALGORITHMS.into_iter().find(|known| Some(known.as_bytes()) == text);
            known.map(|known| self.algorithm.set(known)).ok_or(Errno(libc::ENOENT))
        })
    }

    fn count(&self, request: u64) -> Option<Result<usize>> {
        let socket = self.socket.borrow();
        let count = match request {
            SIOCATMARK => return Some(Ok(socket.is_at_mark().into())),
            libc::FIONREAD => socket.unread_bytes(),
            libc::TIOCOUTQ => socket.info().unacknowledged_bytes as usize,
            SIOCOUTQNSD => socket.info().unsent_bytes as usize,
            _ => return None,
        };
        Some(require(!self.is_listening(), libc::EINVAL).map(|()| count))
    }

    fn usage(&self) -> Usage {
        let socket = self.socket.borrow();
        let (state, info) = (socket.state(), socket.info());
        let queues = info.accept_queue.map(|(waiting, backlog)| (waiting, backlog as usize));
        let (received, sent) =
            queues.unwrap_or_else(|| (socket.unread_bytes(), info.unacknowledged_bytes as usize));
        let addresses = (state != TcpState::Closed).then(|| (socket.local_addr(), socket.remote_addr()));
        Usage { state, addresses, received, sent, ..Usage::default() }
    }

    fn flush(&self) -> Result<()> {
        let mut socket = self.socket.borrow_mut();
        // Unread bytes make the close a reset.
        if socket.unread_bytes() > 0 {
            return Ok(());
        }
        if !socket.ready().is_closed {
            socket.shutdown(Shutdown::Both)?;
        }
        match socket.state() {
            TcpState::FinWait1 | TcpState::Closing | TcpState::LastAck => Err(AGAIN),
            _ => Ok(()),
        }
    }
}
