//! Unix sockets: names, connections and shutdown.
//!
//! Invariant: two peers hold each other until one closes. A closed socket keeps only its address.
//! Not here: their messages (`unix_data`).

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::ffi::{OsStr, c_int};
use std::net::Shutdown;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::rc::{Rc, Weak};

use sim_ordered::OrderedMap;
use sim_world::net::posix::{Charge, Ready, Shut};
use sim_world::net::tcp::TcpState;

use super::address::{Address, FileId, ints, with_family};
use super::in_flight::InFlight;
use super::options::{Name, Options};
use super::protocol::{Incoming, Outgoing, Protocol};
use super::summary::Usage;
use super::unix_data::Message;
use crate::abi::{Errno, Result, Ucred, require};
use crate::objects::blocking::{AGAIN, buffer_memory};
use crate::objects::{Events, Transfer, WaitQueue};

pub(super) const PASS_CREDENTIALS: Name = (libc::SOL_SOCKET, libc::SO_PASSCRED);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    File(FileId),
    /// Each type of socket has abstract names of its own.
    Abstract(c_int, Vec<u8>),
}

/// The bound sockets of a machine, or those whose files are in volumes.
#[derive(Default)]
pub(crate) struct SocketNames(RefCell<OrderedMap<Key, Weak<Unix>>>);

/// The state that the Unix sockets of a machine share.
#[derive(Default)]
pub(super) struct Namespace {
    bound: Rc<SocketNames>,
    automatic_names: Cell<u32>,
    pub(super) in_flight: Rc<InFlight>,
}

pub(super) struct Unix {
    pub(super) kind: c_int,
    namespace: Weak<Namespace>,
    key: Cell<Option<(Key, Weak<SocketNames>)>>,
    /// `sun_path` as `getsockname` returns it. Empty without a name.
    pub(super) name: RefCell<Vec<u8>>,
    pub(super) peer: RefCell<Option<Rc<Unix>>>,
    /// The process that connected or listened.
    peer_process: Cell<Option<Ucred>>,
    /// `Some` while it listens.
    backlog: Cell<Option<u32>>,
    unaccepted: RefCell<VecDeque<Rc<Unix>>>,
    pub(super) messages: RefCell<VecDeque<Message>>,
    /// The size of its messages that nobody has read yet.
    pub(super) sent_bytes: Cell<usize>,
    /// Sockets that found its backlog or its queue of datagrams full.
    blocked: RefCell<Vec<Weak<Unix>>>,
    pub(super) shut: Cell<Shut>,
    pub(super) is_closed: Cell<bool>,
    is_reset: Cell<bool>,
    options: RefCell<Rc<Options>>,
    pub(super) queue: WaitQueue,
    pub(super) charge: Charge,
}

/// A `ucred`.
pub(super) fn credentials(Ucred { process, user, group }: Ucred) -> Vec<u8> {
    ints(&[process.0, user as c_int, group as c_int])
}

/// The `sun_path` of an address. A path ends with one zero.
fn name_of(address: &Address<'_>) -> Result<Vec<u8>> {
    require(
        address.family()? == libc::AF_UNIX && address.bytes.len() <= size_of::<libc::sockaddr_un>(),
        libc::EINVAL,
    )?;
    Ok(match &address.bytes[2..] {
        name @ ([] | [0, ..]) => name.to_vec(),
        path => path.iter().copied().take_while(|byte| *byte != 0).chain([0]).collect(),
    })
}

fn path_of(name: &[u8]) -> Option<&Path> {
    name.strip_suffix(&[0]).filter(|_| name[0] != 0).map(|path| Path::new(OsStr::from_bytes(path)))
}

impl Unix {
    pub(super) fn new(kind: c_int, namespace: Weak<Namespace>) -> Rc<Self> {
        Rc::new(Self {
            kind,
            namespace,
            key: Cell::default(),
            name: RefCell::default(),
            peer: RefCell::default(),
            peer_process: Cell::default(),
            backlog: Cell::default(),
            unaccepted: RefCell::default(),
            messages: RefCell::default(),
            sent_bytes: Cell::default(),
            blocked: RefCell::default(),
            shut: Cell::default(),
            is_closed: Cell::default(),
            is_reset: Cell::default(),
            options: RefCell::default(),
            queue: WaitQueue::default(),
            charge: buffer_memory().charge(size_of::<Self>()),
        })
    }

    /// Connects two sockets, each with its process.
    pub(super) fn join(one: (&Rc<Self>, Ucred), other: (&Rc<Self>, Ucred)) {
        for ((socket, _), (peer, process)) in [(one, other), (other, one)] {
            socket.peer.replace(Some(peer.clone()));
            socket.peer_process.set(Some(process));
        }
    }

    pub(super) fn namespace(&self) -> Rc<Namespace> {
        self.namespace.upgrade().expect("the machine outlives its calls")
    }

    pub(super) fn peer(&self) -> Option<Rc<Self>> {
        self.peer.borrow().clone()
    }

    pub(super) fn has_peer(&self, peer: &Self) -> bool {
        self.peer().is_some_and(|own| std::ptr::eq(&*own, peer))
    }

    fn has_connections(&self) -> bool {
        self.kind != libc::SOCK_DGRAM
    }

    /// The socket that has `address`.
    pub(super) fn find(&self, address: &Address<'_>) -> Result<Rc<Self>> {
        let name = name_of(address)?;
        require(!name.is_empty(), libc::EINVAL)?;
        let key = match path_of(&name) {
            Some(path) => Key::File(address.files.find(path)?),
            None => Key::Abstract(self.kind, name),
        };
        let found = self.names_for(&key, address).0.borrow().get(&key).and_then(Weak::upgrade);
        let found = found.ok_or(Errno(libc::ECONNREFUSED))?;
        require(found.kind == self.kind, libc::EPROTOTYPE).map(|()| found)
    }

    fn names_for(&self, key: &Key, address: &Address<'_>) -> Rc<SocketNames> {
        let shared = if let Key::File(file) = key { address.files.shared_names(*file) } else { None };
        shared.unwrap_or_else(|| self.namespace().bound.clone())
    }

    pub(super) fn is_on_machine_of(&self, other: &Self) -> bool {
        self.namespace.ptr_eq(&other.namespace)
    }

    fn take_name(self: &Rc<Self>, names: &Rc<SocketNames>, key: Key, name: Vec<u8>) -> Result<()> {
        // A new file may have the number of a removed one.
        require(matches!(key, Key::File(_)) || !names.0.borrow().contains_key(&key), libc::EADDRINUSE)?;
        names.0.borrow_mut().insert(key.clone(), Rc::downgrade(self));
        self.key.set(Some((key, Rc::downgrade(names))));
        self.name.replace(name);
        Ok(())
    }

    /// Takes an abstract name of five digits, unless it has a name.
    pub(super) fn autobind(self: &Rc<Self>) {
        while self.name.borrow().is_empty() {
            let count = &self.namespace().automatic_names;
            let name = format!("\0{:05x}", count.replace((count.get() + 1) & 0xf_ffff)).into_bytes();
            let _ = self.take_name(&self.namespace().bound, Key::Abstract(self.kind, name.clone()), name);
        }
    }

    /// `sender` gets an edge when this socket has room again.
    pub(super) fn block(&self, sender: &Rc<Self>) {
        let mut blocked = self.blocked.borrow_mut();
        blocked.retain(|known| known.strong_count() > 0 && known.as_ptr() != Rc::as_ptr(sender));
        blocked.push(Rc::downgrade(sender));
    }

    pub(super) fn unblock(&self) {
        self.blocked
            .take()
            .iter()
            .filter_map(Weak::upgrade)
            .for_each(|sender| sender.queue.notify(Events::OUT));
    }

    fn shut_down(&self, how: Shutdown) {
        let mut shut = self.shut.get();
        shut.add(how);
        self.shut.set(shut);
        self.queue.notify(Events::all());
    }

    /// Changes the peer of a datagram socket. The datagrams of a former peer are discarded.
    pub(super) fn set_peer(&self, peer: Option<Rc<Self>>) {
        if let Some(former) = self.peer.replace(peer).filter(|former| !self.has_peer(former)) {
            if !self.messages.take().is_empty() && former.has_peer(self) {
                former.is_reset.set(true);
                former.queue.notify(Events::ERR);
            }
            self.unblock();
        }
    }

    fn connect_to_listener(self: &Rc<Self>, listener: &Self, caller: Ucred) -> Result<()> {
        let listening = listener.backlog.get().zip(listener.peer_process.get());
        let (backlog, process) =
            listening.filter(|_| !listener.shut.get().read).ok_or(Errno(libc::ECONNREFUSED))?;
        if listener.unaccepted.borrow().len() > backlog as usize {
            listener.block(self);
            return Err(AGAIN);
        }
        require(self.peer().is_none(), libc::EISCONN)?;
        require(!self.is_listening(), libc::EINVAL)?;
        let server = Self::new(self.kind, listener.namespace.clone());
        server.name.replace(listener.name.borrow().clone());
        let mut inherited = Options::default();
        inherited.write(PASS_CREDENTIALS, &listener.options.borrow().read(PASS_CREDENTIALS)?)?;
        server.apply(Rc::new(inherited));
        Self::join((self, caller), (&server, process));
        listener.unaccepted.borrow_mut().push_back(server);
        listener.queue.notify(Events::IN);
        Ok(())
    }

    fn release(&self, is_unaccepted: bool) {
        self.is_closed.set(true);
        if let Some((key, names)) = self.key.take()
            && let Some(names) = names.upgrade()
        {
            let mut bound = names.0.borrow_mut();
            if bound.get(&key).is_some_and(|holder| std::ptr::eq(holder.as_ptr(), self)) {
                bound.remove(&key);
            }
        }
        let unread = self.messages.take();
        if let Some(peer) = self.peer.take().filter(|_| self.has_connections()) {
            // Linux overlooks a single empty packet.
            let has_unread = unread.len() > 1 || unread.iter().any(|message| !message.rest().is_empty());
            peer.is_reset.set(is_unaccepted || has_unread);
            peer.shut_down(Shutdown::Both);
        }
        self.unaccepted.take().iter().for_each(|server| server.release(true));
        self.unblock();
    }
}

impl Protocol for Rc<Unix> {
    fn queue(&self) -> &WaitQueue {
        &self.queue
    }

    fn events(&self) -> Events {
        let (shut, peer) = (self.shut.get(), self.peer());
        let is_unconnected = self.has_connections() && peer.is_none() && !self.is_listening();
        Events::from(Ready {
            can_read: shut.read || !self.messages.borrow().is_empty() || !self.unaccepted.borrow().is_empty(),
            can_write: !self.is_listening() && self.has_room() && peer.is_none_or(|peer| peer.admits(self)),
            has_urgent: false,
            has_failed: self.is_reset.get(),
            is_read_closed: shut.read,
            is_closed: shut.read && shut.write || is_unconnected,
        })
    }

    fn bind(&self, address: &Address<'_>, _caller: Ucred) -> Result<()> {
        let name = name_of(address)?;
        if name.is_empty() {
            self.autobind();
            return Ok(());
        }
        if !self.name.borrow().is_empty() {
            let exists = path_of(&name).is_some_and(|path| address.files.find(path).is_ok());
            return Err(Errno(if exists { libc::EADDRINUSE } else { libc::EINVAL }));
        }
        let key = match path_of(&name) {
            Some(path) => Key::File(address.files.create(path)?),
            None => Key::Abstract(self.kind, name.clone()),
        };
        self.take_name(&self.names_for(&key, address), key, name)
    }

    fn connect(&self, address: &Address<'_>, caller: Ucred) -> Result<()> {
        if !self.has_connections() && address.family()? == libc::AF_UNSPEC {
            self.set_peer(None);
            return Ok(());
        }
        if self.options().is_on(PASS_CREDENTIALS) {
            self.autobind();
        }
        let other = self.find(address)?;
        if self.has_connections() {
            return self.connect_to_listener(&other, caller);
        }
        require(other.peer().is_none() || other.has_peer(self), libc::EPERM)?;
        self.set_peer(Some(other));
        Ok(())
    }

    fn listen(&self, backlog: u32, caller: Ucred) -> Result<()> {
        require(self.has_connections(), libc::EOPNOTSUPP)?;
        require(!self.name.borrow().is_empty() && self.peer().is_none(), libc::EINVAL)?;
        self.backlog.set(Some(backlog));
        self.peer_process.set(Some(caller));
        self.unblock();
        Ok(())
    }

    fn is_listening(&self) -> bool {
        self.backlog.get().is_some()
    }

    fn accept(&self, may_wait: bool) -> Result<(Box<dyn Protocol>, Vec<u8>)> {
        require(self.has_connections(), libc::EOPNOTSUPP)?;
        require(self.is_listening(), libc::EINVAL)?;
        let none = if may_wait && self.shut.get().read { Errno(libc::EINVAL) } else { AGAIN };
        let server = self.unaccepted.borrow_mut().pop_front().ok_or(none)?;
        self.unblock();
        let peer = server.peer_address()?;
        Ok((Box::new(server), peer))
    }

    fn shutdown(&self, how: Shutdown) -> Result<()> {
        self.shut_down(how);
        if let Some(peer) = self.peer().filter(|_| self.has_connections()) {
            peer.shut_down(match how {
                Shutdown::Read => Shutdown::Write,
                Shutdown::Write => Shutdown::Read,
                Shutdown::Both => Shutdown::Both,
            });
        }
        Ok(())
    }

    fn local_address(&self) -> Vec<u8> {
        with_family(libc::AF_UNIX, &self.name.borrow())
    }

    fn peer_address(&self) -> Result<Vec<u8>> {
        self.peer().map(|peer| peer.local_address()).ok_or(Errno(libc::ENOTCONN))
    }

    fn take_error(&self) -> Option<Errno> {
        self.is_reset.take().then_some(Errno(libc::ECONNRESET))
    }

    fn send(&self, transfer: &mut Transfer, message: &mut Outgoing<'_>) -> Result<()> {
        if self.kind == libc::SOCK_STREAM {
            self.send_stream(transfer, message)
        } else {
            self.send_packet(transfer, message)
        }
    }

    fn receive(&self, transfer: &mut Transfer, flags: c_int, message: &mut Incoming) -> Result<()> {
        if self.kind == libc::SOCK_STREAM {
            self.receive_stream(transfer, flags, message)
        } else {
            self.receive_packet(transfer, flags, message)
        }
    }

    fn options(&self) -> Rc<Options> {
        self.options.borrow().clone()
    }

    fn apply(&self, options: Rc<Options>) {
        let had_room = self.has_room();
        self.options.replace(options);
        self.queue.notify(Events::OUT.when(!had_room));
    }

    fn get_option(&self, name: Name) -> Option<Result<Vec<u8>>> {
        self.peer_process
            .get()
            .filter(|_| name == (libc::SOL_SOCKET, libc::SO_PEERCRED))
            .map(credentials)
            .map(Ok)
    }

    fn count(&self, request: u64) -> Option<Result<usize>> {
        let counted = if self.has_connections() { usize::MAX } else { 1 };
        match request {
            libc::FIONREAD if self.is_listening() => Some(Err(Errno(libc::EINVAL))),
            libc::FIONREAD => {
                Some(Ok(self.messages.borrow().iter().take(counted).map(|it| it.rest().len()).sum()))
            }
            libc::TIOCOUTQ => Some(Ok(self.sent_bytes.get())),
            _ => None,
        }
    }

    fn usage(&self) -> Usage {
        let ends = (Self::as_ptr(self).addr(), self.peer().map(|peer| Self::as_ptr(&peer).addr()));
        let (state, received, sent) = match self.backlog.get() {
            Some(backlog) => (TcpState::Listen, self.unaccepted.borrow().len(), backlog as usize),
            None => (
                ends.1.map_or(TcpState::Closed, |_| TcpState::Established),
                self.count(libc::FIONREAD).and_then(Result::ok).unwrap_or(0),
                self.sent_bytes.get(),
            ),
        };
        Usage { state, addresses: None, received, sent, ends }
    }

    fn close(&self) {
        self.release(false);
    }
}
