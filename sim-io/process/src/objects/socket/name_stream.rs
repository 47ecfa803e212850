//! The name server's end of a TCP connection.
//!
//! It has no task: the client's socket owns it, and lets it answer after each call. As in Docker, it really has another port than
//! 53, which stays free for programs.
//!
//! Invariant: it listens only within the client's `connect`, so nobody sees an open port.

use std::io::{self, ErrorKind};
use std::net::{Shutdown, SocketAddr};
use std::rc::{Rc, Weak};

use sim_world::net::posix::NAME_SERVER;
use sim_world::net::tcp::TcpSocket;

use super::options::Options;
use crate::engine::{NameServer, Transport};
use crate::objects::WaitQueue;

pub(super) struct NameStream {
    socket: TcpSocket,
    server: NameServer,
    /// The beginning of the next message, with its length.
    received: Vec<u8>,
}

impl NameStream {
    /// Returns the result of the client's `connect`, and puts the other end of a new connection into `stream`.
    pub(super) fn connect(
        client: &mut TcpSocket,
        server: &NameServer,
        stream: &mut Option<Self>,
    ) -> io::Result<()> {
        let nobody = Weak::<WaitQueue>::new;
        let mut listener = TcpSocket::new(false, Options::for_network(Rc::default()), nobody());
        listener.bind(SocketAddr::new(NAME_SERVER.ip(), 0))?;
        listener.listen(1)?;
        let result = client.connect(listener.local_addr());
        if let Ok((socket, _)) = listener.accept(nobody()) {
            *stream = Some(Self { socket, server: server.clone(), received: Vec::new() });
        }
        result
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.socket.local_addr()
    }

    /// Answers the complete messages. It closes after the client has, or when unread answers fill its buffer.
    pub(super) fn serve(&mut self) {
        while let Ok(bytes) = self.socket.peek(usize::MAX, false) {
            self.socket.consume(bytes.len());
            self.received.extend(&bytes);
            if bytes.is_empty() || self.answer().is_err() {
                self.received.clear();
                return drop(self.socket.shutdown(Shutdown::Both));
            }
        }
    }

    fn answer(&mut self) -> io::Result<()> {
        let mut rest = &self.received[..];
        while let Some((len, after)) = rest.split_first_chunk()
            && let Some((query, after)) = after.split_at_checked(u16::from_be_bytes(*len).into())
        {
            rest = after;
            let Some(answer) = (self.server)(query, Transport::Tcp) else { continue };
            let framed = [&(answer.len() as u16).to_be_bytes()[..], &answer].concat();
            if self.socket.room(framed.len(), false)? < framed.len() {
                return Err(ErrorKind::WouldBlock.into());
            }
            self.socket.send(&framed, false);
        }
        self.received = rest.to_vec();
        Ok(())
    }
}
