//! The trait of protocols, and the messages that they send and receive.

use std::ffi::c_int;
use std::net::Shutdown;
use std::rc::Rc;
use std::time::Duration;

use sim_runtime::Handle;
use sim_world::net::posix::{Change, Observer, Ready};

use super::address::Address;
use super::options::{Name, Options};
use super::summary::Usage;
use crate::abi::{Errno, Result, Ucred};
use crate::objects::{Events, OpenFile, Transfer, WaitQueue};

/// One family and type of socket. No method waits: it fails with EAGAIN, and is called again after the next edge.
pub(super) trait Protocol {
    fn queue(&self) -> &WaitQueue;
    fn events(&self) -> Events;
    fn bind(&self, address: &Address<'_>, caller: Ucred) -> Result<()>;
    fn connect(&self, address: &Address<'_>, caller: Ucred) -> Result<()>;

    /// The result of a `connect` that failed with EINPROGRESS or EALREADY.
    fn finish_connect(&self) -> Result<()> {
        Ok(())
    }

    fn listen(&self, _backlog: u32, _caller: Ucred) -> Result<()> {
        Err(Errno(libc::EOPNOTSUPP))
    }

    fn is_listening(&self) -> bool {
        false
    }

    /// Also returns the address of the peer.
    fn accept(&self, _may_wait: bool) -> Result<(Box<dyn Protocol>, Vec<u8>)> {
        Err(Errno(libc::EOPNOTSUPP))
    }

    fn shutdown(&self, how: Shutdown) -> Result<()>;
    fn local_address(&self) -> Vec<u8>;
    fn peer_address(&self) -> Result<Vec<u8>>;
    fn take_error(&self) -> Option<Errno>;

    /// May transfer some bytes and still fail with EAGAIN.
    fn send(&self, transfer: &mut Transfer, message: &mut Outgoing<'_>) -> Result<()>;
    /// The same.
    fn receive(&self, transfer: &mut Transfer, flags: c_int, message: &mut Incoming) -> Result<()>;

    /// The TCP socket behind it, unless the simulator itself serves the other end.
    fn plain_stream(&self) -> Option<std::cell::Ref<'_, sim_world::net::tcp::TcpSocket>> {
        None
    }

    fn options(&self) -> Rc<Options>;
    fn apply(&self, options: Rc<Options>);

    /// Reads an option that is state of the protocol. `None` leaves it to the table.
    fn get_option(&self, _name: Name) -> Option<Result<Vec<u8>>> {
        None
    }

    /// Sets such an option.
    fn set_option(&self, _name: Name, _value: &[u8]) -> Option<Result<()>> {
        None
    }

    /// Answers an `ioctl` that stores one `int`.
    fn count(&self, request: u64) -> Option<Result<usize>>;

    fn usage(&self) -> Usage {
        Usage::default()
    }

    /// For `SO_LINGER`: ends the stream, and fails with EAGAIN until the peer has acknowledged it.
    fn flush(&self) -> Result<()> {
        Ok(())
    }

    /// The last reference is gone.
    fn close(&self) {}
}

/// A control message.
pub(crate) struct Control {
    pub(crate) name: Name,
    pub(crate) data: Vec<u8>,
}

/// The parts of a message to send, beside its bytes.
#[derive(Default)]
pub(crate) struct Outgoing<'a> {
    pub(crate) to: Option<Address<'a>>,
    pub(crate) flags: c_int,
    /// Those of other levels than `SOL_SOCKET`.
    pub(crate) control: Vec<Control>,
    pub(crate) files: Vec<Rc<OpenFile>>,
    /// Those of `SCM_CREDENTIALS`, in place of the caller's.
    pub(crate) credentials: Option<Ucred>,
    /// The sender's `RLIMIT_NOFILE`, which also limits the files in flight.
    pub(crate) max_files: u64,
}

/// The parts of a received message, beside its bytes.
#[derive(Default)]
pub(crate) struct Incoming {
    pub(crate) from: Vec<u8>,
    pub(crate) flags: c_int,
    /// The length of a datagram before it was cut.
    pub(crate) whole_len: Option<usize>,
    pub(crate) control: Vec<Control>,
    pub(crate) files: Vec<Rc<OpenFile>>,
    /// Of a Unix stream: the process that wrote the bytes so far.
    pub(super) writer: Option<Ucred>,
}

impl Incoming {
    /// Stores as much of a datagram as fits.
    pub(super) fn put_datagram(&mut self, transfer: &mut Transfer, bytes: &[u8]) -> Result<()> {
        if transfer.put(bytes)? < bytes.len() {
            self.flags |= libc::MSG_TRUNC;
        }
        self.whole_len = Some(bytes.len());
        Ok(())
    }

    pub(super) fn add(&mut self, name: Name, data: Vec<u8>) {
        self.control.push(Control { name, data });
    }

    /// Adds the time of a datagram's arrival, if an option asks for it.
    pub(super) fn add_timestamp(&mut self, options: &Options, arrived_ns: u64) {
        let units =
            [((libc::SOL_SOCKET, libc::SO_TIMESTAMPNS), 1), ((libc::SOL_SOCKET, libc::SO_TIMESTAMP), 1_000)];
        if let Some((name, unit_ns)) = units.into_iter().find(|(name, _)| options.is_on(*name)) {
            let age = Duration::from_nanos(Handle::current().now_ns() - arrived_ns);
            let time = sim_runtime::time::wall_now().saturating_sub(age);
            self.add(
                name,
                [time.as_secs(), (time.subsec_nanos() / unit_ns).into()].map(u64::to_ne_bytes).concat(),
            );
        }
    }
}

/// The number of bytes that a read of a stream waits for.
pub(super) fn awaited_bytes(transfer: &Transfer, flags: c_int, options: &Options) -> usize {
    let len = transfer.done() + transfer.remaining();
    if flags & libc::MSG_WAITALL != 0 {
        len
    } else {
        len.min(options.get((libc::SOL_SOCKET, libc::SO_RCVLOWAT)) as usize)
    }
}

impl Observer for WaitQueue {
    fn notify(&self, change: Change) {
        self.notify(match change {
            Change::Readable => Events::IN | Events::PRI,
            Change::Writable => Events::OUT,
            Change::Error => Events::ERR,
            Change::State => Events::all(),
        });
    }
}

impl From<Ready> for Events {
    /// Without the operators of `bitflags`, each of which is several calls in a debug build.
    fn from(ready: Ready) -> Self {
        Self::from_bits_retain(
            const { Self::IN.bits() } * ready.can_read as u32
                + const { Self::OUT.bits() } * ready.can_write as u32
                + const { Self::PRI.bits() } * ready.has_urgent as u32
                + const { Self::ERR.bits() } * ready.has_failed as u32
                + const { Self::RDHUP.bits() } * ready.is_read_closed as u32
                + const { Self::HUP.bits() } * ready.is_closed as u32,
        )
    }
}
