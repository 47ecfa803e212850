//! The description of a socket for the lists of `/proc/net` and `NETLINK_SOCK_DIAG`.

use std::ffi::c_int;
use std::net::SocketAddr;
use std::rc::Rc;

use sim_world::net::tcp::TcpState;

use super::Socket;
use super::address::octets;

/// Lists the sockets of a machine, in the order of their inode numbers.
pub(crate) type Lister = Box<dyn Fn() -> Vec<Summary>>;

pub(crate) struct Summary {
    pub(super) socket: Rc<Socket>,
    pub(crate) family: c_int,
    pub(crate) kind: c_int,
    pub(super) protocol: c_int,
    pub(crate) inode: u64,
    pub(crate) user: u32,
    pub(crate) usage: Usage,
}

/// The part of a summary that the protocol knows.
#[derive(Default)]
pub(crate) struct Usage {
    /// As in Linux, all protocols use the states of TCP.
    pub(crate) state: TcpState,
    /// Of an Internet socket that is in use: its own address, and that of its peer.
    pub(crate) addresses: Option<(SocketAddr, Option<SocketAddr>)>,
    /// Unread bytes, or the connections that wait for `accept`.
    pub(crate) received: usize,
    /// Bytes that the peer has not taken, or the backlog.
    pub(crate) sent: usize,
    /// Of a Unix socket: numbers that identify it and its peer. Only their equality may have effects.
    pub(super) ends: (usize, Option<usize>),
}

impl Summary {
    /// The IP address and the port of both ends of an Internet socket. Without a peer, its end is zero.
    pub(crate) fn endpoints(&self) -> Option<[(Vec<u8>, u16); 2]> {
        let (local, peer) = self.usage.addresses.filter(|(local, _)| local.port() != 0)?;
        let split =
            |address: SocketAddr| (octets(address.ip(), self.family == libc::AF_INET6), address.port());
        Some([split(local), peer.map_or_else(|| (vec![0; split(local).0.len()], 0), split)])
    }

    /// The address of another socket, without its family.
    pub(crate) fn name(&self) -> Vec<u8> {
        self.socket.local_address().split_off(2)
    }
}
