//! `Socket`: creation, blocking, timeouts, and the options of all families.

use std::cell::{Cell, OnceCell};
use std::ffi::c_int;
use std::net::Shutdown;
use std::path::PathBuf;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use futures::future::{Either, FutureExt, LocalBoxFuture, select};
use libc::{
    AF_INET, AF_INET6, AF_NETLINK, AF_UNIX, SOCK_DGRAM, SOCK_RAW, SOCK_SEQPACKET, SOCK_STREAM, SOL_SOCKET,
};
use sim_runtime::time::sleep;

use super::address::{Address, field, ints};
use super::interfaces;
use super::netlink::Netlink;
use super::options::{Name, Options};
use super::protocol::{Incoming, Outgoing, Protocol};
use super::summary::{Lister, Summary};
use super::tcp::Tcp;
use super::udp::Udp;
use super::unix::{Namespace, Unix};
use crate::abi::{Errno, Result, Ucred, require};
use crate::engine::NameServer;
use crate::native::memory::Memory;
use crate::objects::blocking::{AGAIN, buffer_memory, retry};
use crate::objects::{Events, Object, Transfer, WaitQueue, anonymous_status, refuse_with};

/// `somaxconn`.
const MAX_BACKLOG: u32 = 4_096;
/// A longer timeout never expires, and would overflow the clock.
const MAX_TIMEOUT: Duration = Duration::from_secs(1 << 31);
/// Linux rounds a timeout up to a tick. This is more than readings of the clocks can be ahead of virtual time.
const TIMEOUT_SLACK: Duration = Duration::from_micros(512);

/// The arguments of `socket`, with the defaults filled in.
#[derive(Copy, Clone)]
struct Identity {
    family: c_int,
    kind: c_int,
    protocol: c_int,
}

impl Identity {
    fn new(family: c_int, kind: c_int, protocol: c_int) -> Result<Self> {
        const FAMILIES: c_int = 46;
        const KINDS: c_int = 11;
        require((0..FAMILIES).contains(&family), libc::EAFNOSUPPORT)?;
        require((0..KINDS).contains(&kind), libc::EINVAL)?;
        let refuse = |error| refuse_with(error, format!("socket({family}, {kind}, {protocol})"));
        let (kind, protocol) = match family {
            AF_INET | AF_INET6 => match (kind, protocol) {
                (SOCK_STREAM, 0 | libc::IPPROTO_TCP) => Ok((kind, libc::IPPROTO_TCP)),
                (SOCK_DGRAM, 0 | libc::IPPROTO_UDP) => Ok((kind, libc::IPPROTO_UDP)),
                _ if !(0..=libc::IPPROTO_MPTCP).contains(&protocol) => Err(Errno(libc::EINVAL)),
                (SOCK_DGRAM, libc::IPPROTO_ICMP | libc::IPPROTO_ICMPV6) => Err(refuse(libc::EACCES)),
                (_, libc::IPPROTO_SCTP | libc::IPPROTO_UDPLITE) => Err(refuse(libc::EPROTONOSUPPORT)),
                // Programs that try Multipath TCP fall back to TCP.
                (SOCK_STREAM | SOCK_DGRAM, _) | (SOCK_RAW, 0) => Err(Errno(libc::EPROTONOSUPPORT)),
                (SOCK_RAW, _) => Err(Errno(libc::EPERM)),
                _ => Err(Errno(libc::ESOCKTNOSUPPORT)),
            },
            AF_UNIX => match kind {
                _ if ![0, AF_UNIX].contains(&protocol) => Err(Errno(libc::EPROTONOSUPPORT)),
                SOCK_STREAM | SOCK_DGRAM | SOCK_SEQPACKET => Ok((kind, 0)),
                SOCK_RAW => Ok((SOCK_DGRAM, 0)),
                _ => Err(Errno(libc::ESOCKTNOSUPPORT)),
            },
            AF_NETLINK => match (kind, protocol) {
                (SOCK_RAW | SOCK_DGRAM, libc::NETLINK_ROUTE | libc::NETLINK_SOCK_DIAG) => {
                    Ok((kind, protocol))
                }
                (SOCK_RAW | SOCK_DGRAM, _) => Err(refuse(libc::EPROTONOSUPPORT)),
                _ => Err(Errno(libc::ESOCKTNOSUPPORT)),
            },
            libc::AF_PACKET => Err(Errno(libc::EPERM)),
            libc::AF_UNSPEC => Err(Errno(libc::EAFNOSUPPORT)),
            _ => Err(refuse(libc::EAFNOSUPPORT)),
        }?;
        Ok(Self { family, kind, protocol })
    }

    fn has_level(self, level: c_int) -> bool {
        match (self.family, level) {
            (_, SOL_SOCKET) | (AF_INET6, libc::SOL_IPV6) | (AF_NETLINK, libc::SOL_NETLINK) => true,
            (AF_INET | AF_INET6, _) => level == libc::SOL_IP || level == self.protocol,
            _ => false,
        }
    }
}

/// The state that the sockets of a machine share.
#[derive(Default)]
pub(crate) struct Sockets {
    inodes: Cell<u64>,
    unix: Rc<Namespace>,
    pub(crate) name_server: OnceCell<NameServer>,
}

impl Sockets {
    /// A number for a socket or a pipe.
    pub(crate) fn next_inode(&self) -> u64 {
        10_000 + self.inodes.replace(self.inodes.get() + 1)
    }

    fn wrap(&self, identity: Identity, protocol: Box<dyn Protocol>) -> Rc<Socket> {
        Rc::new(Socket { identity, inode: self.next_inode(), protocol })
    }

    pub(crate) fn create(
        &self,
        family: c_int,
        kind: c_int,
        protocol: c_int,
        list: Lister,
    ) -> Result<Rc<Socket>> {
        let identity = Identity::new(family, kind, protocol)?;
        let protocol: Box<dyn Protocol> = match (family, kind) {
            (AF_UNIX, _) => Box::new(Unix::new(identity.kind, Rc::downgrade(&self.unix))),
            (AF_NETLINK, _) => Box::new(Netlink::new((protocol == libc::NETLINK_SOCK_DIAG).then_some(list))),
            (_, SOCK_STREAM) => Box::new(Tcp::new(family == AF_INET6, self.name_server.get().cloned())),
            _ => Box::new(Udp::new(family == AF_INET6, self.name_server.get().cloned())),
        };
        Ok(self.wrap(identity, protocol))
    }

    pub(crate) fn pair(
        &self,
        family: c_int,
        kind: c_int,
        protocol: c_int,
        caller: Ucred,
    ) -> Result<[Rc<Socket>; 2]> {
        let identity = Identity::new(family, kind, protocol)?;
        require(family == AF_UNIX, libc::EOPNOTSUPP)?;
        let ends = [(); 2].map(|()| Unix::new(identity.kind, Rc::downgrade(&self.unix)));
        Unix::join((&ends[0], caller), (&ends[1], caller));
        Ok(ends.map(|end| self.wrap(identity, Box::new(end))))
    }
}

pub(crate) struct Socket {
    identity: Identity,
    inode: u64,
    protocol: Box<dyn Protocol>,
}

impl Socket {
    /// How long a call may wait under the option `SO_RCVTIMEO` or `SO_SNDTIMEO`.
    pub(crate) fn timeout(&self, option: c_int, is_nonblocking: bool) -> Option<Duration> {
        if is_nonblocking { Some(Duration::ZERO) } else { self.protocol.options().timeout(option) }
    }

    /// Repeats `attempt` while it fails with EAGAIN, for at most `timeout`.
    async fn retry<T>(&self, timeout: Option<Duration>, mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
        match timeout.filter(|timeout| *timeout < MAX_TIMEOUT) {
            Some(Duration::ZERO) => attempt(),
            None => retry(self.protocol.queue(), false, attempt).await,
            Some(timeout) => {
                match select(
                    pin!(retry(self.protocol.queue(), false, attempt)),
                    pin!(sleep(timeout + TIMEOUT_SLACK)),
                )
                .await
                {
                    Either::Left((result, _)) => result,
                    Either::Right(_) => Err(AGAIN),
                }
            }
        }
    }

    pub(crate) fn summary(self: Rc<Self>, user: u32) -> Summary {
        let Identity { family, kind, protocol } = self.identity;
        Summary {
            family,
            kind,
            protocol,
            inode: self.inode,
            user,
            usage: self.protocol.usage(),
            socket: self,
        }
    }

    pub(crate) fn plain_stream(&self) -> Option<std::cell::Ref<'_, sim_world::net::tcp::TcpSocket>> {
        self.protocol.plain_stream()
    }

    pub(crate) fn is_unix(&self) -> bool {
        self.identity.family == AF_UNIX
    }

    pub(crate) fn bind(&self, address: &Address<'_>, caller: Ucred) -> Result<()> {
        self.protocol.bind(address, caller)
    }

    pub(crate) fn listen(&self, backlog: u32, caller: Ucred) -> Result<()> {
        self.protocol.listen(backlog.min(MAX_BACKLOG), caller)
    }

    /// Also returns the address of the peer. The connection stays in the queue if `check` fails.
    pub(crate) async fn accept(
        &self,
        sockets: &Sockets,
        timeout: Option<Duration>,
        check: impl Fn() -> Result<()>,
    ) -> Result<(Rc<Self>, Vec<u8>)> {
        let attempt = || check().and_then(|()| self.protocol.accept(timeout != Some(Duration::ZERO)));
        let (protocol, peer) = self.retry(timeout, attempt).await?;
        Ok((sockets.wrap(self.identity, protocol), peer))
    }

    pub(crate) async fn connect(
        &self,
        address: &Address<'_>,
        caller: Ucred,
        timeout: Option<Duration>,
    ) -> Result<()> {
        if buffer_memory().is_overdrawn() {
            return Err(refuse_with(libc::ENOBUFS, "connect beyond the node's buffer memory"));
        }
        match self.retry(timeout, || self.protocol.connect(address, caller)).await {
            Err(pending @ Errno(libc::EINPROGRESS | libc::EALREADY)) if timeout != Some(Duration::ZERO) => {
                let result = self.retry(timeout, || self.protocol.finish_connect()).await;
                result.map_err(|error| if error == AGAIN { pending } else { error })
            }
            result => result,
        }
    }

    pub(crate) fn shutdown(&self, how: Shutdown) -> Result<()> {
        self.protocol.shutdown(how)
    }

    pub(crate) fn local_address(&self) -> Vec<u8> {
        self.protocol.local_address()
    }

    pub(crate) fn peer_address(&self) -> Result<Vec<u8>> {
        self.protocol.peer_address()
    }

    pub(crate) async fn send(&self, transfer: &mut Transfer, message: &mut Outgoing<'_>) -> Result<()> {
        let timeout = self.timeout(libc::SO_SNDTIMEO, transfer.is_nonblocking());
        transfer.has_timeout = timeout.is_some();
        let result = self.retry(timeout, || self.protocol.send(transfer, message)).await;
        transfer.raises_sigpipe = self.identity.kind == SOCK_STREAM
            && message.flags & libc::MSG_NOSIGNAL == 0
            && transfer.done() == 0;
        result
    }

    pub(crate) async fn receive(
        &self,
        transfer: &mut Transfer,
        flags: c_int,
        message: &mut Incoming,
    ) -> Result<()> {
        let is_nonblocking = transfer.is_nonblocking() || flags & libc::MSG_ERRQUEUE != 0 && !self.is_unix();
        let timeout = self.timeout(libc::SO_RCVTIMEO, is_nonblocking);
        transfer.has_timeout = timeout.is_some();
        self.retry(timeout, || self.protocol.receive(transfer, flags, message)).await
    }

    /// An option that cannot be set.
    fn fixed_option(&self, name: Name) -> Option<Vec<u8>> {
        Some(match name {
            (SOL_SOCKET, libc::SO_DOMAIN) => ints(&[self.identity.family]),
            (SOL_SOCKET, libc::SO_TYPE) => ints(&[self.identity.kind]),
            (SOL_SOCKET, libc::SO_PROTOCOL) => ints(&[self.identity.protocol]),
            (SOL_SOCKET, libc::SO_ACCEPTCONN) => ints(&[self.protocol.is_listening().into()]),
            (SOL_SOCKET, libc::SO_SNDLOWAT) => ints(&[1]),
            (SOL_SOCKET, libc::SO_INCOMING_NAPI_ID) => ints(&[0]),
            (SOL_SOCKET, libc::SO_PEERCRED) => ints(&[0, -1, -1]),
            (SOL_SOCKET, libc::SO_COOKIE) => self.inode.to_ne_bytes().to_vec(),
            _ => return None,
        })
    }

    pub(crate) fn get_option(&self, name: Name) -> Result<Vec<u8>> {
        let other_level = if matches!(self.identity.family, AF_UNIX | AF_INET) {
            libc::EOPNOTSUPP
        } else {
            libc::ENOPROTOOPT
        };
        require(self.identity.has_level(name.0), other_level)?;
        let known = self.protocol.get_option(name).or_else(|| self.fixed_option(name).map(Ok));
        known.unwrap_or_else(|| match name {
            (SOL_SOCKET, libc::SO_ERROR) => {
                Ok(ints(&[self.protocol.take_error().map_or(0, |Errno(number)| number)]))
            }
            (SOL_SOCKET, libc::SO_BINDTODEVICE) | (libc::SOL_IP, libc::IP_OPTIONS) => Ok(Vec::new()),
            (SOL_SOCKET, libc::SO_PEERSEC) => Err(Errno(libc::ENOPROTOOPT)),
            _ => self.protocol.options().read(name),
        })
    }

    pub(crate) fn set_option(&self, name: Name, value: &[u8]) -> Result<()> {
        require(
            self.identity.has_level(name.0),
            if self.is_unix() { libc::EOPNOTSUPP } else { libc::ENOPROTOOPT },
        )?;
        require(
            self.fixed_option(name).is_none() && name != (SOL_SOCKET, libc::SO_ERROR),
            libc::ENOPROTOOPT,
        )?;
        // As before Linux 4.20. Programs then filter the lists themselves, so this is not reported as a refusal.
        require(name != (libc::SOL_NETLINK, libc::NETLINK_GET_STRICT_CHK), libc::ENOPROTOOPT)?;
        if name == (libc::SOL_IPV6, libc::IPV6_V6ONLY) {
            let port = field(&self.local_address(), 2)?;
            require(port == [0, 0], libc::EINVAL)?;
        }
        self.protocol.set_option(name, value).unwrap_or_else(|| {
            let mut options = Options::clone(&self.protocol.options());
            options.write(name, value)?;
            self.protocol.apply(Rc::new(options));
            Ok(())
        })
    }
}

impl Object for Socket {
    fn name(&self) -> PathBuf {
        format!("socket:[{}]", self.inode).into()
    }

    fn read<'a>(&'a self, transfer: &'a mut Transfer) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async {
            if transfer.remaining() == 0 {
                Ok(())
            } else {
                self.receive(transfer, 0, &mut Incoming::default()).await
            }
        })
    }

    fn write<'a>(&'a self, transfer: &'a mut Transfer) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async { self.send(transfer, &mut Outgoing::default()).await })
    }

    fn stat(&self) -> Result<libc::stat> {
        Ok(anonymous_status(libc::S_IFSOCK | 0o777, self.inode))
    }

    fn ioctl(&self, memory: Memory, request: u64, argument: u64) -> Option<Result<i64>> {
        let stored = match self.protocol.count(request) {
            Some(count) => count.and_then(|count| memory.put(argument, count as c_int)),
            None => interfaces::ioctl(memory, request, argument.into())?,
        };
        Some(stored.map(|()| 0))
    }

    fn events(&self) -> Events {
        self.protocol.events()
    }

    fn wait_queue(&self) -> Option<&WaitQueue> {
        Some(self.protocol.queue())
    }

    fn linger(&self) -> Option<LocalBoxFuture<'_, ()>> {
        let time = self.protocol.options().linger().filter(|time| !time.is_zero())?;
        Some(Box::pin(self.retry(Some(time), || self.protocol.flush()).map(drop)))
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        self.protocol.close();
    }
}
