//! What the sockets of node processes have in common: options, readiness, addresses, buffer memory.
//!
//! `tcp::TcpSocket` and `endpoint::DatagramSocket` follow the socket interface of Linux. They use the same links and ports as
//! `TcpStream` and `UdpSocket`. No call waits: it fails with `EAGAIN`, and an [`Observer`] learns of each change. As on Linux,
//! traffic within a node arrives before the call that sends it returns.
//!
//! These items serve `sim-process` and may change in any release.

mod memory;
mod options;
mod route;

use std::io;
use std::net::Shutdown;
use std::rc::Weak;

pub use super::addresses::Attachment;
pub use memory::{BufferMemory, Charge};
pub use options::{Keepalive, Options};
pub use route::{BROADCAST, Interface, NAME_SERVER};
pub(super) use route::{BoundIp, Route, unspecified};

/// An event at a socket. Each is one edge for edge-triggered waits.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Change {
    /// Data or a connection has arrived.
    Readable,
    /// The send buffer has room again.
    Writable,
    /// An error has arrived.
    Error,
    /// The state of the connection has changed, which concerns every waiter.
    State,
}

/// Learns of the changes of a socket.
pub trait Observer {
    /// Must not call the socket.
    fn notify(&self, change: Change);
}

/// Changes that are reported when the network is no longer borrowed.
#[derive(Debug, Default)]
#[must_use]
pub(super) struct Notices {
    /// Most calls cause one, which needs no allocation.
    first: Option<Notice>,
    others: Option<Vec<Notice>>,
}

type Notice = (Weak<dyn Observer>, Change);

impl Notices {
    #[inline]
    pub(super) fn add(&mut self, observer: &Weak<dyn Observer>, change: Change) {
        let notice = (observer.clone(), change);
        match self.first {
            None => self.first = Some(notice),
            Some(_) => self.others.get_or_insert_default().push(notice),
        }
    }

    #[inline(always)]
    pub(super) fn is_empty(&self) -> bool {
        self.first.is_none()
    }

    #[inline]
    pub(super) fn send(self) {
        if let Some((observer, change)) = &self.first {
            notify(observer, *change);
        }
        if let Some(others) = &self.others {
            others.iter().for_each(|(observer, change)| notify(observer, *change));
        }
    }
}

pub(super) fn notify(observer: &Weak<dyn Observer>, change: Change) {
    if let Some(observer) = observer.upgrade() {
        observer.notify(change);
    }
}

/// The flags that `poll` reports.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub struct Ready {
    /// `POLLIN`.
    pub can_read: bool,
    /// `POLLOUT`.
    pub can_write: bool,
    /// `POLLPRI`.
    pub has_urgent: bool,
    /// `POLLERR`.
    pub has_failed: bool,
    /// `POLLRDHUP`.
    pub is_read_closed: bool,
    /// `POLLHUP`.
    pub is_closed: bool,
}

/// The directions of a socket that are shut down.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub struct Shut {
    /// Reads do not wait.
    pub read: bool,
    /// Writes fail.
    pub write: bool,
}

impl Shut {
    /// Adds the directions of a `shutdown`.
    pub fn add(&mut self, how: Shutdown) {
        self.read |= how != Shutdown::Write;
        self.write |= how != Shutdown::Read;
    }
}

pub(super) fn fail<T>(errno: i32) -> io::Result<T> {
    Err(crate::conventions::os_error(errno))
}
