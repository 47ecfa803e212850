//! Calls that create, connect, name and configure sockets.

use std::ffi::c_int;
use std::net::Shutdown;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use super::pipe::install_pair;
use crate::abi::{Capability, Errno, Fd, Ptr, Result, require};
use crate::objects::OpenFile;
use crate::objects::fs::Key;
use crate::objects::socket::{Address, Lister, Socket, SocketFiles, SocketNames};
use crate::syscalls::files::{create_socket_file, find_socket_file};
use crate::syscalls::{Context, credentials};

const KIND_MASK: c_int = 0xf;
pub(super) const MAX_ADDRESS_BYTES: usize = size_of::<libc::sockaddr_storage>();
/// No simulated option is longer.
const MAX_OPTION_BYTES: usize = 256;

impl SocketFiles for Context {
    fn create(&self, path: &Path) -> Result<u64> {
        create_socket_file(self, path)
    }

    fn find(&self, path: &Path) -> Result<u64> {
        find_socket_file(self, path)
    }

    fn shared_names(&self, file: u64) -> Option<Rc<SocketNames>> {
        Key::is_in_volume(file).then(|| self.machine.shared.socket_names.clone())
    }
}

fn socket_of(ctx: &Context, fd: Fd) -> Result<Rc<Socket>> {
    ctx.object(fd, libc::ENOTSOCK)
}

fn length(len: c_int) -> Result<usize> {
    len.try_into().or(Err(Errno(libc::EINVAL)))
}

pub(super) fn read_address(ctx: &Context, from: Ptr<u8>, len: usize) -> Result<Address<'_>> {
    require(len <= MAX_ADDRESS_BYTES, libc::EINVAL)?;
    Ok(Address { bytes: ctx.memory.bytes(from, len)?, files: ctx })
}

/// Stores as much of `address` as fits, and its whole length.
pub(super) fn write_address(ctx: &Context, address: &[u8], to: Ptr<u8>, len: Ptr<c_int>) -> Result<()> {
    let room = length(ctx.memory.get(len)?)?;
    ctx.memory.write(to, &address[..room.min(address.len())])?;
    ctx.memory.put(len, address.len() as c_int)
}

/// The flags of the open file, from `SOCK_NONBLOCK` and `SOCK_CLOEXEC`.
fn open_flags(flags: c_int) -> Result<c_int> {
    require(flags & !(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC) == 0, libc::EINVAL)
        .map(|()| flags | libc::O_RDWR)
}

/// The socket of a call that may wait, and its timeout under `option`.
fn with_timeout(ctx: &Context, fd: Fd, option: c_int) -> Result<(Rc<Socket>, Option<Duration>)> {
    let socket = socket_of(ctx, fd)?;
    let timeout = socket.timeout(option, ctx.file(fd)?.is_nonblocking());
    Ok((socket, timeout.inspect(|_| ctx.forbid_restart())))
}

pub(crate) fn socket(ctx: &Context, family: c_int, kind: c_int, protocol: c_int) -> Result<Fd> {
    let flags = open_flags(kind & !KIND_MASK)?;
    let machine = Rc::downgrade(&ctx.machine);
    let list: Lister = Box::new(move || machine.upgrade().map(|it| it.open_sockets()).unwrap_or_default());
    match ctx.machine.sockets.create(family, kind & KIND_MASK, protocol, list) {
        Err(Errno(libc::EPERM)) => Err(credentials::unsupported(ctx, Capability::NET_RAW, "raw sockets")),
        socket => ctx.open(socket?, flags),
    }
}

pub(crate) fn socketpair(
    ctx: &Context,
    family: c_int,
    kind: c_int,
    protocol: c_int,
    to: Ptr<c_int>,
) -> Result<()> {
    let flags = open_flags(kind & !KIND_MASK)?;
    let ends = ctx.machine.sockets.pair(family, kind & KIND_MASK, protocol, ctx.effective_ids())?;
    install_pair(ctx, ends.map(|end| OpenFile::new(end, flags)), flags, to)
}

pub(crate) fn bind(ctx: &Context, fd: Fd, address: Ptr<u8>, len: c_int) -> Result<()> {
    socket_of(ctx, fd)?.bind(&read_address(ctx, address, length(len)?)?, ctx.effective_ids())
}

pub(crate) fn listen(ctx: &Context, fd: Fd, backlog: u32) -> Result<()> {
    socket_of(ctx, fd)?.listen(backlog, ctx.effective_ids())
}

pub(crate) async fn accept4(ctx: &Context, fd: Fd, to: Ptr<u8>, len: Ptr<c_int>, flags: c_int) -> Result<Fd> {
    let (socket, timeout) = with_timeout(ctx, fd, libc::SO_RCVTIMEO)?;
    let flags = open_flags(flags)?;
    let has_descriptor = || ctx.free_descriptor().map(drop);
    let (accepted, peer) =
        ctx.interruptible(socket.accept(&ctx.machine.sockets, timeout, has_descriptor)).await??;
    if !to.is_null() {
        write_address(ctx, &peer, to, len)?;
    }
    ctx.open(accepted, flags)
}

pub(crate) async fn connect(ctx: &Context, fd: Fd, address: Ptr<u8>, len: c_int) -> Result<()> {
    let (socket, timeout) = with_timeout(ctx, fd, libc::SO_SNDTIMEO)?;
    ctx.interruptible(socket.connect(
        &read_address(ctx, address, length(len)?)?,
        ctx.effective_ids(),
        timeout,
    ))
    .await?
}

pub(crate) fn shutdown(ctx: &Context, fd: Fd, how: c_int) -> Result<()> {
    socket_of(ctx, fd)?.shutdown(match how {
        libc::SHUT_RD => Shutdown::Read,
        libc::SHUT_WR => Shutdown::Write,
        libc::SHUT_RDWR => Shutdown::Both,
        _ => return Err(Errno(libc::EINVAL)),
    })
}

pub(crate) fn getsockname(ctx: &Context, fd: Fd, to: Ptr<u8>, len: Ptr<c_int>) -> Result<()> {
    write_address(ctx, &socket_of(ctx, fd)?.local_address(), to, len)
}

pub(crate) fn getpeername(ctx: &Context, fd: Fd, to: Ptr<u8>, len: Ptr<c_int>) -> Result<()> {
    write_address(ctx, &socket_of(ctx, fd)?.peer_address()?, to, len)
}

pub(crate) fn getsockopt(
    ctx: &Context,
    fd: Fd,
    level: c_int,
    number: c_int,
    to: Ptr<u8>,
    len: Ptr<c_int>,
) -> Result<()> {
    let (socket, room) = (socket_of(ctx, fd)?, length(ctx.memory.get(len)?)?);
    let mut value = socket.get_option((level, number))?;
    value.truncate(room);
    ctx.memory.write(to, &value)?;
    ctx.memory.put(len, value.len() as c_int)
}

pub(crate) fn setsockopt(
    ctx: &Context,
    fd: Fd,
    level: c_int,
    number: c_int,
    from: Ptr<u8>,
    len: c_int,
) -> Result<()> {
    socket_of(ctx, fd)?
        .set_option((level, number), &ctx.memory.bytes(from, length(len)?.min(MAX_OPTION_BYTES))?)
}
