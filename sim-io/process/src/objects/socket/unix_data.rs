//! The messages of Unix sockets: streams, datagrams and packets, with descriptors and credentials.
//!
//! As in Linux, a message waits at its receiver and counts towards the send buffer of its sender.

use std::ffi::c_int;
use std::rc::Rc;

use sim_runtime::Handle;
use sim_world::net::posix::Charge;

use super::in_flight::Ticket;
use super::protocol::{Incoming, Outgoing, Protocol, awaited_bytes};
use super::unix::{PASS_CREDENTIALS, Unix, credentials};
use crate::abi::{Errno, Result, Ucred, require};
use crate::objects::blocking::AGAIN;
use crate::objects::{Events, Transfer, refuse_with};

/// The buffer space of a message beside its bytes.
const OVERHEAD_BYTES: usize = 767;
/// The largest message of a stream.
const CHUNK_BYTES: usize = 36_544;
/// `max_dgram_qlen`, as systemd sets it.
const MAX_DATAGRAMS: usize = 512;

pub(super) struct Message {
    bytes: Vec<u8>,
    read: usize,
    sender: Rc<Unix>,
    process: Ucred,
    sent_ns: u64,
    files: Option<Ticket>,
    _charge: Charge,
}

impl Message {
    pub(super) fn rest(&self) -> &[u8] {
        &self.bytes[self.read..]
    }

    fn describe_sender(&self, receiver: &Rc<Unix>, incoming: &mut Incoming) {
        incoming.writer = Some(self.process);
        if !self.sender.name.borrow().is_empty() {
            incoming.from = self.sender.local_address();
        }
        if receiver.options().is_on(PASS_CREDENTIALS) {
            incoming.add((libc::SOL_SOCKET, libc::SCM_CREDENTIALS), credentials(self.process));
        }
    }
}

impl Drop for Message {
    fn drop(&mut self) {
        self.sender.sent_bytes.set(self.sender.sent_bytes.get() - self.bytes.len() - OVERHEAD_BYTES);
        if self.sender.has_room() {
            self.sender.queue.notify(Events::OUT);
        }
    }
}

impl Unix {
    fn buffer_bytes(self: &Rc<Self>) -> usize {
        self.options().get((libc::SOL_SOCKET, libc::SO_SNDBUF)) as usize
    }

    /// Linux reports room when three quarters of the buffer are free.
    pub(super) fn has_room(self: &Rc<Self>) -> bool {
        4 * self.sent_bytes.get() <= self.charge.memory().allow(self.buffer_bytes())
    }

    /// Whether its queue takes a message of `sender`. If not, `sender` gets an edge when it does.
    pub(super) fn admits(&self, sender: &Rc<Self>) -> bool {
        let admits = self.has_peer(sender) || self.messages.borrow().len() <= MAX_DATAGRAMS;
        if !admits {
            self.block(sender);
        }
        admits
    }

    /// Fails if the socket cannot add a message now.
    fn check_buffer(self: &Rc<Self>) -> Result<()> {
        require(!self.shut.get().write, libc::EPIPE)?;
        require(self.sent_bytes.get() < self.charge.memory().allow(self.buffer_bytes()), libc::EAGAIN)
    }

    /// Sends the next `len` bytes, and the files if they have not left yet.
    fn post(
        self: &Rc<Self>,
        receiver: &Self,
        transfer: &mut Transfer,
        len: usize,
        outgoing: &mut Outgoing<'_>,
    ) -> Result<()> {
        require(!receiver.shut.get().read, libc::EPIPE)?;
        require(receiver.admits(self), libc::EAGAIN)?;
        if self.charge.memory().is_overdrawn() {
            return Err(refuse_with(libc::ENOBUFS, "send beyond the node's buffer memory"));
        }
        if !outgoing.files.is_empty() && !self.is_on_machine_of(receiver) {
            return Err(refuse_with(libc::EPERM, "passing a descriptor to another node"));
        }
        let files = Some(std::mem::take(&mut outgoing.files)).filter(|files| !files.is_empty());
        let files =
            files.map(|files| self.namespace().in_flight.store(files, outgoing.max_files)).transpose()?;
        let bytes = transfer.take(len)?;
        let size = bytes.len() + OVERHEAD_BYTES;
        self.sent_bytes.set(self.sent_bytes.get() + size);
        receiver.messages.borrow_mut().push_back(Message {
            bytes,
            read: 0,
            sender: self.clone(),
            process: outgoing.credentials.unwrap_or(transfer.caller),
            sent_ns: Handle::current().now_ns(),
            files,
            _charge: self.charge.memory().charge(size),
        });
        receiver.queue.notify(Events::IN | Events::PRI);
        Ok(())
    }

    pub(super) fn send_stream(
        self: &Rc<Self>,
        transfer: &mut Transfer,
        outgoing: &mut Outgoing<'_>,
    ) -> Result<()> {
        if outgoing.flags & libc::MSG_OOB != 0 {
            return Err(refuse_with(libc::EOPNOTSUPP, "send(MSG_OOB) on a Unix socket"));
        }
        require(outgoing.to.is_none(), if self.peer().is_some() { libc::EISCONN } else { libc::EOPNOTSUPP })?;
        let peer = self.peer().ok_or(Errno(libc::ENOTCONN))?;
        require(!self.shut.get().write, libc::EPIPE)?;
        while transfer.remaining() > 0 {
            self.check_buffer()?;
            let len = self.charge.memory().allow(CHUNK_BYTES.min(self.buffer_bytes() / 2 - 64));
            self.post(&peer, transfer, len, outgoing)?;
        }
        Ok(())
    }

    pub(super) fn send_packet(
        self: &Rc<Self>,
        transfer: &mut Transfer,
        outgoing: &mut Outgoing<'_>,
    ) -> Result<()> {
        self.take_error().map_or(Ok(()), Err)?;
        require(outgoing.flags & libc::MSG_OOB == 0, libc::EOPNOTSUPP)?;
        if self.options().is_on(PASS_CREDENTIALS) {
            self.autobind();
        }
        let len = transfer.remaining();
        require(self.kind == libc::SOCK_DGRAM || self.peer().is_some(), libc::ENOTCONN)?;
        require(len <= self.buffer_bytes() - 32, libc::EMSGSIZE)?;
        self.check_buffer()?;
        let sent = self.receiver(outgoing).and_then(|receiver| self.post(&receiver, transfer, len, outgoing));
        if sent.is_err_and(|error| error != AGAIN) {
            // Linux has taken buffer space by now. Freeing it is an edge.
            self.queue.notify(Events::OUT);
        }
        sent
    }

    fn receiver(&self, outgoing: &Outgoing<'_>) -> Result<Rc<Self>> {
        let receiver = match &outgoing.to {
            Some(address) if self.kind == libc::SOCK_DGRAM => self.find(address)?,
            _ => self.peer().ok_or(Errno(libc::ENOTCONN))?,
        };
        if receiver.is_closed.get() {
            self.set_peer(None);
            return Err(Errno(libc::ECONNREFUSED));
        }
        require(receiver.peer().is_none() || receiver.has_peer(self), libc::EPERM)?;
        Ok(receiver)
    }

    pub(super) fn receive_stream(
        self: &Rc<Self>,
        transfer: &mut Transfer,
        flags: c_int,
        incoming: &mut Incoming,
    ) -> Result<()> {
        require(self.peer().is_some() && flags & libc::MSG_OOB == 0, libc::EINVAL)?;
        let (is_peek, options) = (flags & libc::MSG_PEEK != 0, self.options());
        let mut messages = self.messages.borrow_mut();
        let mut next = 0;
        while let Some(message) = messages.get_mut(next) {
            match incoming.writer {
                None => message.describe_sender(self, incoming),
                Some(writer) if writer != message.process && options.is_on(PASS_CREDENTIALS) => return Ok(()),
                Some(_) => {}
            }
            let count = transfer.put(message.rest())?;
            // `incoming` keeps the files open, so nothing closes within this borrow.
            incoming.files = message.files.as_ref().map(Ticket::files).unwrap_or_default();
            if is_peek {
                next += 1;
            } else {
                (message.read, message.files) = (message.read + count, None);
                if message.rest().is_empty() {
                    messages.pop_front();
                }
            }
            if transfer.remaining() == 0 || !incoming.files.is_empty() {
                return Ok(());
            }
        }
        if transfer.done() > 0 && (is_peek || transfer.done() >= awaited_bytes(transfer, flags, &options)) {
            return Ok(());
        }
        self.take_error().map_or(require(self.shut.get().read, libc::EAGAIN), Err)
    }

    pub(super) fn receive_packet(
        self: &Rc<Self>,
        transfer: &mut Transfer,
        flags: c_int,
        incoming: &mut Incoming,
    ) -> Result<()> {
        let is_datagram = self.kind == libc::SOCK_DGRAM;
        require(is_datagram || self.peer().is_some(), libc::ENOTCONN)?;
        require(flags & libc::MSG_OOB == 0, libc::EOPNOTSUPP)?;
        self.take_error().map_or(Ok(()), Err)?;
        let Some(message) = self.messages.borrow_mut().pop_front() else {
            return require(
                self.shut.get().read && !(is_datagram && transfer.is_nonblocking()),
                libc::EAGAIN,
            );
        };
        incoming.add_timestamp(&self.options(), message.sent_ns);
        message.describe_sender(self, incoming);
        incoming.files = message.files.as_ref().map(Ticket::files).unwrap_or_default();
        let stored = incoming.put_datagram(transfer, &message.bytes);
        if flags & libc::MSG_PEEK == 0 {
            self.unblock();
        } else {
            self.messages.borrow_mut().push_front(message);
        }
        stored
    }
}
