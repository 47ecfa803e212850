//! `send`, `recv` and their variants, with control messages.
//!
//! `MSG_CONFIRM`, `MSG_DONTROUTE`, `MSG_EOR`, and `MSG_MORE` on a stream are harmless hints. As in Linux, unknown flags are ignored.

use std::ffi::c_int;
use std::mem::offset_of;

use libc::{mmsghdr, msghdr};
use sim_runtime::time::Instant;

use super::poll::{read_timespec, write_time_left};
use super::socket::{MAX_ADDRESS_BYTES, read_address, write_address};
use crate::abi::{Capability, Errno, Fd, Ids, NO_ID, Pid, Ptr, Result, Ucred, require};
use crate::objects::socket::{Control, Incoming, Outgoing, Socket, int_at};
use crate::objects::{OpenFile, Transfer};
use crate::syscalls::Context;

const HEAD_BYTES: usize = size_of::<libc::cmsghdr>();
const ALIGNMENT: usize = size_of::<usize>();
/// `optmem_max`.
const MAX_CONTROL_BYTES: usize = 128 << 10;
/// `SCM_MAX_FD`.
const MAX_FILES: usize = 253;

fn socket_of(file: &OpenFile) -> Result<&Socket> {
    file.downcast().ok_or(Errno(libc::ENOTSOCK))
}

fn prepare(ctx: &Context, file: &OpenFile, flags: c_int, transfer: &mut Transfer) {
    transfer.flags = file.flags.get() | if flags & libc::MSG_DONTWAIT == 0 { 0 } else { libc::O_NONBLOCK };
    transfer.caller = ctx.real_ids();
}

fn conclude(ctx: &Context, transfer: &Transfer, outcome: Result<Result<()>>) -> Result<usize> {
    if transfer.has_timeout {
        ctx.forbid_restart();
    }
    transfer.result(outcome.and_then(|outcome| outcome))
}

async fn send(
    ctx: &Context,
    file: &OpenFile,
    transfer: &mut Transfer,
    mut message: Outgoing<'_>,
) -> Result<usize> {
    prepare(ctx, file, message.flags, transfer);
    let outcome = ctx.interruptible(socket_of(file)?.send(transfer, &mut message)).await;
    if outcome == Ok(Err(Errno(libc::EPIPE))) && transfer.raises_sigpipe {
        ctx.raise(libc::SIGPIPE);
    }
    conclude(ctx, transfer, outcome)
}

async fn receive(
    ctx: &Context,
    file: &OpenFile,
    mut transfer: Transfer,
    flags: c_int,
) -> Result<(usize, Incoming)> {
    prepare(ctx, file, flags, &mut transfer);
    let mut message = Incoming::default();
    let outcome = ctx.interruptible(socket_of(file)?.receive(&mut transfer, flags, &mut message)).await;
    let count = conclude(ctx, &transfer, outcome)?;
    Ok((message.whole_len.filter(|_| flags & libc::MSG_TRUNC != 0).unwrap_or(count), message))
}

pub(crate) async fn sendto(
    ctx: &Context,
    fd: Fd,
    from: Ptr<u8>,
    len: usize,
    flags: c_int,
    address: Ptr<u8>,
    address_len: u32,
) -> Result<usize> {
    let (mut transfer, file) = (Transfer::single(ctx.memory, from, len)?, ctx.file(fd)?);
    let is_named = !address.is_null() && address_len > 0;
    let to = is_named.then(|| read_address(ctx, address, address_len as usize)).transpose()?;
    send(ctx, &file, &mut transfer, Outgoing { to, flags, ..Outgoing::default() }).await
}

pub(crate) async fn recvfrom(
    ctx: &Context,
    fd: Fd,
    to: Ptr<u8>,
    len: usize,
    flags: c_int,
    address: Ptr<u8>,
    address_len: Ptr<c_int>,
) -> Result<usize> {
    let (count, message) =
        receive(ctx, &*ctx.file(fd)?, Transfer::single(ctx.memory, to, len)?, flags).await?;
    if !address.is_null() {
        write_address(ctx, &message.from, address, address_len)?;
    }
    Ok(count)
}

fn read_header(ctx: &Context, file: &OpenFile, at: Ptr<msghdr>) -> Result<(msghdr, Transfer)> {
    socket_of(file)?;
    let header = ctx.memory.get(at)?;
    require(header.msg_name.is_null() || header.msg_namelen as c_int >= 0, libc::EINVAL)?;
    require(header.msg_iovlen <= libc::UIO_MAXIOV as usize, libc::EMSGSIZE)?;
    Ok((header, Transfer::vectored(ctx.memory, Ptr::new(header.msg_iov as u64), header.msg_iovlen)?))
}

/// A sender may state any user and group that it could change to.
fn read_credentials(ctx: &Context, data: &[u8]) -> Result<Ucred> {
    require(data.len() == size_of::<libc::ucred>(), libc::EINVAL)?;
    let (process, user, group) = (Pid(int_at(data, 0)?), int_at(data, 4)? as u32, int_at(data, 8)? as u32);
    require(user != NO_ID && group != NO_ID, libc::EINVAL)?;
    let own = &ctx.credentials;
    let may_be = |ids: Ids, id, capability| ids.has(id) || own.can(capability);
    let is_allowed =
        may_be(own.user, user, Capability::SETUID) && may_be(own.group, group, Capability::SETGID);
    require(process == ctx.process.id && is_allowed, libc::EPERM).map(|()| Ucred { process, user, group })
}

/// Adds the control messages in `bytes` to `message`.
fn read_control(ctx: &Context, socket: &Socket, mut bytes: &[u8], message: &mut Outgoing<'_>) -> Result<()> {
    while let Some(len) = bytes.first_chunk().filter(|_| bytes.len() >= HEAD_BYTES) {
        let len = usize::from_ne_bytes(*len);
        let data = bytes.get(HEAD_BYTES..len).ok_or(Errno(libc::EINVAL))?;
        match (int_at(bytes, 8)?, int_at(bytes, 12)?) {
            (libc::SOL_SOCKET, libc::SCM_RIGHTS | libc::SCM_CREDENTIALS) if !socket.is_unix() => {}
            (libc::SOL_SOCKET, libc::SCM_RIGHTS) => {
                let (numbers, _) = data.as_chunks();
                require(message.files.len() + numbers.len() <= MAX_FILES, libc::EINVAL)?;
                for number in numbers {
                    message.files.push(ctx.process.descriptors.get(Fd(c_int::from_ne_bytes(*number)))?);
                }
            }
            (libc::SOL_SOCKET, libc::SCM_CREDENTIALS) => {
                message.credentials = Some(read_credentials(ctx, data)?)
            }
            (libc::SOL_SOCKET, _) => return Err(Errno(libc::EINVAL)),
            name => message.control.push(Control { name, data: data.to_vec() }),
        }
        bytes = bytes.get(len.next_multiple_of(ALIGNMENT)..).unwrap_or_default();
    }
    Ok(())
}

/// The control messages of `message`, in at most `room` bytes. Installs the files that fit, and closes the others.
fn write_control(ctx: &Context, message: &mut Incoming, room: usize, flags: c_int) -> Vec<u8> {
    let append = |bytes: &mut Vec<u8>, (level, kind): (c_int, c_int), data: &[u8]| {
        let len = (HEAD_BYTES + data.len()).min(room - bytes.len());
        if len >= HEAD_BYTES {
            bytes.extend(
                &[&len.to_ne_bytes()[..], &level.to_ne_bytes(), &kind.to_ne_bytes(), data].concat()[..len],
            );
            bytes.resize(bytes.len().next_multiple_of(ALIGNMENT).min(room), 0);
        }
        len == HEAD_BYTES + data.len()
    };
    let (mut bytes, mut is_whole) = (Vec::new(), true);
    for Control { name, data } in &message.control {
        is_whole &= append(&mut bytes, *name, data);
    }
    let fitting =
        message.files.iter().take(room.saturating_sub(bytes.len() + HEAD_BYTES) / size_of::<c_int>());
    let installed =
        fitting.map_while(|file| ctx.install(file.clone(), flags & libc::MSG_CMSG_CLOEXEC != 0).ok());
    let numbers: Vec<_> = installed.map(|fd| fd.0.to_ne_bytes()).collect();
    if !numbers.is_empty() {
        append(&mut bytes, (libc::SOL_SOCKET, libc::SCM_RIGHTS), numbers.as_flattened());
    }
    if !is_whole || numbers.len() < message.files.len() {
        message.flags |= libc::MSG_CTRUNC;
    }
    bytes
}

/// Returns the finished transfer.
async fn send_one(ctx: &Context, file: &OpenFile, at: Ptr<msghdr>, flags: c_int) -> Result<Transfer> {
    let (header, mut transfer) = read_header(ctx, file, at)?;
    let (name, name_len) =
        (Ptr::new(header.msg_name as u64), MAX_ADDRESS_BYTES.min(header.msg_namelen as usize));
    let to = (!name.is_null() && name_len > 0).then(|| read_address(ctx, name, name_len)).transpose()?;
    let max_files = ctx.process.limits.soft(libc::RLIMIT_NOFILE);
    let mut message = Outgoing { to, flags, max_files, ..Outgoing::default() };
    require(header.msg_controllen <= MAX_CONTROL_BYTES, libc::ENOBUFS)?;
    read_control(
        ctx,
        socket_of(file)?,
        &ctx.memory.bytes(header.msg_control as u64, header.msg_controllen)?,
        &mut message,
    )?;
    send(ctx, file, &mut transfer, message).await.map(|_| transfer)
}

async fn receive_one(ctx: &Context, file: &OpenFile, at: Ptr<msghdr>, flags: c_int) -> Result<usize> {
    let (header, transfer) = read_header(ctx, file, at)?;
    let (count, mut message) = receive(ctx, file, transfer, flags).await?;
    if !header.msg_name.is_null() {
        write_address(
            ctx,
            &message.from,
            Ptr::new(header.msg_name as u64),
            at.field(offset_of!(msghdr, msg_namelen)),
        )?;
    }
    let room = if header.msg_control.is_null() { 0 } else { header.msg_controllen };
    let control = write_control(ctx, &mut message, room, flags);
    ctx.memory.write(header.msg_control as u64, &control)?;
    ctx.memory.put(at.field(offset_of!(msghdr, msg_controllen)), control.len() as u64)?;
    ctx.memory
        .put(at.field(offset_of!(msghdr, msg_flags)), message.flags | flags & libc::MSG_CMSG_CLOEXEC)?;
    Ok(count)
}

pub(crate) async fn sendmsg(ctx: &Context, fd: Fd, at: Ptr<msghdr>, flags: c_int) -> Result<usize> {
    send_one(ctx, &*ctx.file(fd)?, at, flags).await.map(|transfer| transfer.done())
}

pub(crate) async fn recvmsg(ctx: &Context, fd: Fd, at: Ptr<msghdr>, flags: c_int) -> Result<usize> {
    receive_one(ctx, &*ctx.file(fd)?, at, flags).await
}

fn write_len(ctx: &Context, message: Ptr<mmsghdr>, len: usize) -> Result<()> {
    ctx.memory.put(message.field(offset_of!(mmsghdr, msg_len)), len as u32)
}

pub(crate) async fn sendmmsg(
    ctx: &Context,
    fd: Fd,
    messages: Ptr<mmsghdr>,
    count: u32,
    flags: c_int,
) -> Result<usize> {
    let (file, count) = (ctx.file(fd)?, count.min(libc::UIO_MAXIOV as u32) as usize);
    socket_of(&file)?;
    for index in 0..count {
        let transfer = match send_one(ctx, &file, messages.at(index).cast(), flags).await {
            Err(_) if index > 0 => return Ok(index),
            result => result?,
        };
        write_len(ctx, messages.at(index), transfer.done())?;
        if transfer.remaining() > 0 {
            return Ok(index + 1);
        }
    }
    Ok(count)
}

/// As in Linux, the timeout is checked only after a message has arrived.
pub(crate) async fn recvmmsg(
    ctx: &Context,
    fd: Fd,
    messages: Ptr<mmsghdr>,
    count: u32,
    mut flags: c_int,
    time: Ptr<[i64; 2]>,
) -> Result<usize> {
    let (timeout, begun, file) = (read_timespec(ctx, time)?, Instant::now(), ctx.file(fd)?);
    socket_of(&file)?;
    for index in 0..count as usize {
        match receive_one(ctx, &file, messages.at(index).cast(), flags).await {
            Err(_) if index > 0 => return Ok(index),
            result => write_len(ctx, messages.at(index), result?)?,
        }
        if flags & libc::MSG_WAITFORONE != 0 {
            flags |= libc::MSG_DONTWAIT;
        }
        write_time_left(ctx, time, timeout, begun, 1);
        if timeout.is_some_and(|timeout| begun.elapsed() >= timeout) {
            return Ok(index + 1);
        }
    }
    Ok(count as usize)
}
