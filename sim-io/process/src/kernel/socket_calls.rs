//! System calls on sockets of all families.
//!
//! Not here: what sockets do (`socket`, `unix`), and addresses and messages in memory (`message`).

use std::ffi::c_int;
use std::task::{Context, Poll};
use std::time::Duration;

use syscalls::Sysno;

use super::descriptors::{Object, Open};
use super::message::Address;
use super::options::Options;
use super::socket::{Received, Socket, Stage};
use super::unix::UnixSocket;
use super::{Errno, Kernel, Result};
use crate::native::seccomp::SystemCall;

const TYPE_MASK: c_int = !(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC);

impl Open {
    fn receive(&self, bytes: &mut [u8], flags: c_int, cx: &mut Context<'_>) -> Poll<Result<Received>> {
        let is_peek = flags & libc::MSG_PEEK != 0;
        let received = match &self.object {
            Object::Socket(socket) => socket.receive(bytes, is_peek, cx),
            Object::Unix(socket) => socket.receive(bytes, is_peek, cx),
            _ => Poll::Ready(Err(Errno(libc::ENOTSOCK))),
        };
        self.or_again(received, flags & libc::MSG_DONTWAIT != 0)
    }

    fn options(&self) -> Result<&Options> {
        match &self.object {
            Object::Socket(socket) => Ok(&socket.options),
            Object::Unix(socket) => Ok(&socket.options),
            _ => Err(Errno(libc::ENOTSOCK)),
        }
    }
}

impl Kernel {
    pub(super) fn socket(&mut self, domain: c_int, kind: c_int) -> Result<i64> {
        let object = match (domain, kind & TYPE_MASK) {
            (libc::AF_INET | libc::AF_INET6, libc::SOCK_STREAM | libc::SOCK_DGRAM) => {
                let is_datagram = kind & TYPE_MASK == libc::SOCK_DGRAM;
                Object::Socket(Socket::new(Stage::Fresh, is_datagram, domain == libc::AF_INET6))
            }
            (libc::AF_UNIX, kind) => Object::Unix(UnixSocket::new(kind)?),
            _ => return Err(Errno(libc::EAFNOSUPPORT)),
        };
        Ok(self.descriptors.add(object, kind).into())
    }

    pub(super) fn socketpair(&mut self, domain: c_int, kind: c_int, to: u64) -> Result<i64> {
        if domain != libc::AF_UNIX {
            return Err(Errno(libc::EOPNOTSUPP));
        }
        let (one, other) = UnixSocket::pair(kind & TYPE_MASK)?;
        let numbers = [one, other].map(|socket| self.descriptors.add(Object::Unix(socket), kind));
        self.memory.put_all(to, &numbers)?;
        Ok(0)
    }

    pub(super) fn bind(&mut self, fd: c_int, address: u64, len: u64) -> Result<i64> {
        let address = self.memory.socket_address(address, len)?;
        match &self.descriptors.get(fd)?.object {
            // As on a machine without IPv6: whoever asks for nothing else has another socket for IPv4.
            Object::Socket(socket) if socket.options.is_on(libc::IPPROTO_IPV6, libc::IPV6_V6ONLY) => {
                return Err(Errno(libc::EADDRNOTAVAIL));
            }
            Object::Socket(socket) => socket.bind(socket.inward(address)?)?,
            Object::Unix(_) => self.bind_unix(fd, address.name()?)?,
            _ => return Err(Errno(libc::ENOTSOCK)),
        }
        Ok(0)
    }

    pub(super) fn listen(&self, fd: c_int) -> Result<i64> {
        match &self.descriptors.get(fd)?.object {
            Object::Socket(socket) => socket.listen()?,
            Object::Unix(socket) => socket.listen()?,
            _ => return Err(Errno(libc::ENOTSOCK)),
        }
        Ok(0)
    }

    pub(super) fn accept(
        &mut self,
        fd: c_int,
        address: u64,
        len: u64,
        flags: c_int,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        let open = self.descriptors.get(fd)?;
        let accepted = match &open.object {
            Object::Socket(socket) => socket.accept(cx).map_ok(|(stream, from)| {
                let accepted = Socket::new(Stage::Stream(stream), false, socket.is_v6);
                (Object::Socket(accepted), socket.outward(from))
            }),
            Object::Unix(socket) => socket.accept(cx).map_ok(|accepted| {
                let from = Address::Unix(accepted.peer_name().unwrap_or_default());
                (Object::Unix(accepted), from)
            }),
            _ => Poll::Ready(Err(Errno(libc::ENOTSOCK))),
        };
        open.or_again(accepted, false).map(|accepted| {
            let (object, from) = accepted?;
            self.memory.put_socket_address(&from, address, len)?;
            Ok(self.descriptors.add(object, flags).into())
        })
    }

    pub(super) fn connect(
        &self,
        fd: c_int,
        address: u64,
        len: u64,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        let open = self.descriptors.get(fd)?;
        let to = self.memory.socket_address(address, len)?;
        let connected = match &open.object {
            Object::Socket(socket) => socket.connect(socket.inward(to)?, cx),
            Object::Unix(socket) => {
                let name = to.name()?;
                Poll::Ready(socket.connect(&name, &self.reach_unix(&name)?).map(|()| 0))
            }
            _ => Poll::Ready(Err(Errno(libc::ENOTSOCK))),
        };
        match connected {
            Poll::Pending if open.is_nonblocking.get() => Poll::Ready(Err(Errno(libc::EINPROGRESS))),
            connected => connected,
        }
    }

    pub(super) fn socket_name(&self, fd: c_int, address: u64, len: u64, is_peer: bool) -> Result<i64> {
        let name = match &self.descriptors.get(fd)?.object {
            Object::Socket(socket) if is_peer => socket.outward(socket.peer_name()?),
            Object::Socket(socket) => socket.outward(socket.name()?),
            Object::Unix(socket) if is_peer => Address::Unix(socket.peer_name()?),
            Object::Unix(socket) => Address::Unix(socket.name()),
            _ => return Err(Errno(libc::ENOTSOCK)),
        };
        self.memory.put_socket_address(&name, address, len).map(|()| 0)
    }

    pub(super) fn socket_option(
        &self,
        fd: c_int,
        level: c_int,
        name: c_int,
        to: u64,
        len: u64,
    ) -> Result<i64> {
        let value = match &self.descriptors.get(fd)?.object {
            Object::Socket(socket) => socket.option(level, name)?,
            Object::Unix(socket) => socket.option(level, name)?,
            _ => return Err(Errno(libc::ENOTSOCK)),
        };
        let room = self.memory.get::<u32>(len)? as usize;
        let value = &value[..value.len().min(room)];
        self.memory.write(to, value)?;
        self.memory.put(len, value.len() as u32).map(|()| 0)
    }

    pub(super) fn set_socket_option(
        &self,
        fd: c_int,
        level: c_int,
        name: c_int,
        from: u64,
        len: u64,
    ) -> Result<i64> {
        let value = self.memory.bytes(from, len as usize)?;
        self.descriptors.get(fd)?.options()?.set(level, name, value).map(|()| 0)
    }

    /// How long a call on a socket may wait, and what it returns then.
    pub(super) fn time_limit(&self, call: &SystemCall) -> Option<(Duration, Errno)> {
        let (name, error) = match Sysno::new(call.number as usize)? {
            Sysno::read
            | Sysno::readv
            | Sysno::recvfrom
            | Sysno::recvmsg
            | Sysno::accept
            | Sysno::accept4 => (libc::SO_RCVTIMEO, libc::EAGAIN),
            Sysno::write | Sysno::writev | Sysno::sendto | Sysno::sendmsg => {
                (libc::SO_SNDTIMEO, libc::EAGAIN)
            }
            Sysno::connect => (libc::SO_SNDTIMEO, libc::EINPROGRESS),
            _ => return None,
        };
        let options = self.descriptors.get(call.arguments[0] as c_int).ok()?.options().ok()?;
        Some((options.time_limit(name)?, Errno(error)))
    }

    pub(super) fn shutdown(&self, fd: c_int, how: c_int) -> Result<i64> {
        match &self.descriptors.get(fd)?.object {
            Object::Socket(socket) => socket.shut_down(how)?,
            Object::Unix(socket) => socket.shut_down(how)?,
            _ => return Err(Errno(libc::ENOTSOCK)),
        }
        Ok(0)
    }

    fn send(
        &self,
        fd: c_int,
        bytes: &[u8],
        to: Address,
        flags: c_int,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        let open = self.descriptors.get(fd)?;
        let sent = match &open.object {
            Object::Socket(socket) => socket.send(bytes, Some(socket.inward(to)?), cx),
            Object::Unix(socket) => {
                let receiver = self.reach_unix(&to.name()?)?;
                socket.send(bytes, Some(&receiver), cx)
            }
            _ => Poll::Ready(Err(Errno(libc::ENOTSOCK))),
        };
        open.or_again(sent, flags & libc::MSG_DONTWAIT != 0).map_ok(|count| count as i64)
    }

    #[expect(clippy::too_many_arguments, reason = "the call has six")]
    pub(super) fn send_to(
        &mut self,
        fd: c_int,
        from: u64,
        len: u64,
        flags: c_int,
        address: u64,
        address_len: u64,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        if address == 0 {
            return self.write_some(fd, &[(from, len)], flags, cx);
        }
        let to = self.memory.socket_address(address, address_len)?;
        self.send(fd, &self.memory.bytes(from, len as usize)?, to, flags, cx)
    }

    #[expect(clippy::too_many_arguments, reason = "the call has six")]
    pub(super) fn receive_from(
        &mut self,
        fd: c_int,
        to: u64,
        len: u64,
        flags: c_int,
        address: u64,
        address_len: u64,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        let open = self.descriptors.get(fd)?.clone();
        let mut bytes = self.take_buffer(len as usize);
        let stored = open.receive(&mut bytes, flags, cx).map(|received| {
            let received = received?;
            if let Some(from) = &received.from {
                self.memory.put_socket_address(from, address, address_len)?;
            }
            self.memory.write(to, &bytes[..received.count])?;
            let wants_len = flags & libc::MSG_TRUNC != 0;
            Ok(received.datagram.filter(|_| wants_len).unwrap_or(received.count) as i64)
        });
        self.buffer = bytes;
        stored
    }

    pub(super) fn send_message(
        &mut self,
        fd: c_int,
        at: u64,
        flags: c_int,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        let message = self.message(at)?;
        let Some(to) = message.to(self.memory)? else {
            return self.write_some(fd, &message.parts, flags, cx);
        };
        self.send(fd, &self.gather(&message.parts)?, to, flags, cx)
    }

    pub(super) fn receive_message(
        &mut self,
        fd: c_int,
        at: u64,
        flags: c_int,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        let message = self.message(at)?;
        let open = self.descriptors.get(fd)?.clone();
        let mut bytes = self.take_buffer(message.len());
        let stored = open.receive(&mut bytes, flags, cx).map(|received| {
            let received = received?;
            let control = match (&open.object, &received.from) {
                (Object::Socket(socket), Some(from)) => socket.control_messages(from),
                _ => Vec::new(),
            };
            message.finish(self.memory, &received, &control)?;
            self.scatter(&bytes[..received.count], &message.parts)
        });
        self.buffer = bytes;
        stored
    }

    /// As many messages as can be sent or received at once; the first may be waited for.
    fn each_message(
        &mut self,
        messages: u64,
        count: usize,
        mut act: impl FnMut(&mut Self, u64) -> Poll<Result<i64>>,
    ) -> Poll<Result<i64>> {
        const SIZE: u64 = size_of::<libc::mmsghdr>() as u64;
        const LEN_AT: u64 = std::mem::offset_of!(libc::mmsghdr, msg_len) as u64;
        let mut done = 0;
        while done < count as u64 {
            let at = messages + done * SIZE;
            match act(self, at) {
                Poll::Ready(Ok(len)) => self.memory.put(at + LEN_AT, len as u32)?,
                result if done == 0 => return result,
                _ => break,
            }
            done += 1;
        }
        Poll::Ready(Ok(done as i64))
    }

    pub(super) fn send_messages(
        &mut self,
        fd: c_int,
        messages: u64,
        count: usize,
        flags: c_int,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        self.each_message(messages, count, |kernel, at| kernel.send_message(fd, at, flags, cx))
    }

    pub(super) fn receive_messages(
        &mut self,
        fd: c_int,
        messages: u64,
        count: usize,
        flags: c_int,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        self.each_message(messages, count, |kernel, at| kernel.receive_message(fd, at, flags, cx))
    }
}
