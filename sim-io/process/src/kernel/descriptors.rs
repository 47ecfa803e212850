//! Numbers of open files, and what they stand for.
//!
//! | numbers | |
//! |---|---|
//! | 0 to 2 | the input and the output of the process |
//! | up to 999 | real files, if it opens any |
//! | from 1,000 on | the simulation's |
//!
//! Invariant: an object lives as long as a number stands for it.

use std::cell::Cell;
use std::ffi::c_int;
use std::rc::Rc;
use std::task::{Context, Poll};

use super::epoll::Epoll;
use super::fifo::FifoEnd;
use super::files::OpenFile;
use super::pipe::{EventCounter, PipeEnd};
use super::socket::Socket;
use super::timer::Timer;
use super::unix::UnixSocket;
use super::{Answer, Errno, Kernel, Result, Wait};
use crate::native::policy::FIRST_SIMULATED as FIRST;

/// What a number stands for. `dup` makes another number for the same.
pub(super) struct Open {
    pub(super) object: Object,
    /// Calls fail with EAGAIN where others wait.
    pub(super) is_nonblocking: Cell<bool>,
}

pub(super) enum Object {
    Epoll(Epoll),
    Event(EventCounter),
    Fifo(FifoEnd),
    File(OpenFile),
    Pipe(PipeEnd),
    Socket(Socket),
    Timer(Timer),
    Unix(UnixSocket),
}

/// What can be done with an object now.
#[derive(Copy, Clone, PartialEq, Eq, Default)]
pub(super) struct Events {
    /// `EPOLLIN` and its like.
    pub(super) flags: u32,
    /// Changes whenever something happens that edge-triggered waits report.
    pub(super) version: u64,
}

struct Number {
    open: Rc<Open>,
    /// It means nothing to the next program in the process.
    closes_on_exec: bool,
}

#[derive(Default)]
pub(super) struct Descriptors(Vec<Option<Number>>);

impl Descriptors {
    /// Whether the simulation answers for this number.
    pub(super) fn is_simulated(fd: c_int) -> bool {
        fd >= FIRST
    }

    /// The lowest free number, from `least` on, now stands for `open`.
    fn insert(&mut self, open: Rc<Open>, least: c_int, flags: c_int) -> c_int {
        let least = (least - FIRST).max(0) as usize;
        if self.0.len() < least {
            self.0.resize_with(least, || None);
        }
        let free = (least..self.0.len()).find(|at| self.0[*at].is_none());
        let at = free.unwrap_or_else(|| {
            self.0.push(None);
            self.0.len() - 1
        });
        self.0[at] = Some(Number { open, closes_on_exec: flags & libc::O_CLOEXEC != 0 });
        FIRST + at as c_int
    }

    /// `O_NONBLOCK` and `O_CLOEXEC` count in `flags`. The flags of sockets, pipes and the others are the same bits.
    pub(super) fn add(&mut self, object: Object, flags: c_int) -> c_int {
        let is_nonblocking = Cell::new(flags & libc::O_NONBLOCK != 0);
        self.insert(Rc::new(Open { object, is_nonblocking }), FIRST, flags)
    }

    fn number(&mut self, fd: c_int) -> Result<&mut Number> {
        let at = usize::try_from(fd - FIRST).map_err(|_| Errno(libc::EBADF))?;
        self.0.get_mut(at).and_then(Option::as_mut).ok_or(Errno(libc::EBADF))
    }

    pub(super) fn get(&self, fd: c_int) -> Result<&Rc<Open>> {
        let at = usize::try_from(fd - FIRST).map_err(|_| Errno(libc::EBADF))?;
        self.0.get(at).and_then(Option::as_ref).map(|number| &number.open).ok_or(Errno(libc::EBADF))
    }

    /// The open files. One with two numbers is there twice.
    pub(super) fn files(&self) -> impl Iterator<Item = &OpenFile> {
        self.0.iter().flatten().filter_map(|number| match &number.open.object {
            Object::File(open) => Some(open),
            _ => None,
        })
    }

    /// Another number, from `least` on, for the same.
    pub(super) fn duplicate(&mut self, fd: c_int, least: c_int, flags: c_int) -> Result<c_int> {
        let open = self.get(fd)?.clone();
        Ok(self.insert(open, least, flags))
    }

    /// Another program begins in the process.
    pub(super) fn execute(&mut self) {
        self.0.iter_mut().for_each(|number| drop(number.take_if(|number| number.closes_on_exec)));
    }

    fn remove(&mut self, fd: c_int) -> Result<Rc<Open>> {
        self.get(fd)?;
        let number = self.0[(fd - FIRST) as usize].take();
        number.map(|number| number.open).ok_or(Errno(libc::EBADF))
    }
}

impl Open {
    /// What can be done now. The task is woken when that changes.
    pub(super) fn events(&self, cx: &mut Context<'_>) -> Events {
        match &self.object {
            Object::Epoll(epoll) => epoll.events(cx),
            Object::Event(counter) => counter.events(cx),
            Object::Fifo(fifo) => fifo.events(cx),
            // A file never has anybody wait.
            Object::File(_) => Events { flags: (libc::EPOLLIN | libc::EPOLLOUT) as u32, version: 0 },
            Object::Pipe(pipe) => pipe.events(cx),
            Object::Socket(socket) => socket.events(cx),
            Object::Timer(timer) => timer.events(cx),
            Object::Unix(socket) => socket.events(cx),
        }
    }

    fn read(&self, bytes: &mut [u8], cx: &mut Context<'_>) -> Poll<Result<usize>> {
        match &self.object {
            Object::Epoll(_) => Poll::Ready(Err(Errno(libc::EINVAL))),
            Object::Event(counter) => counter.read(bytes, cx),
            Object::Fifo(fifo) => fifo.read(bytes, cx),
            Object::File(open) => Poll::Ready(open.read(bytes)),
            Object::Pipe(pipe) => pipe.read(bytes, cx),
            Object::Socket(socket) => socket.receive(bytes, false, cx).map_ok(|received| received.count),
            Object::Timer(timer) => timer.read(bytes, cx),
            Object::Unix(socket) => socket.receive(bytes, false, cx).map_ok(|received| received.count),
        }
    }

    pub(super) fn write(&self, bytes: &[u8], cx: &mut Context<'_>) -> Poll<Result<usize>> {
        match &self.object {
            Object::Epoll(_) | Object::Timer(_) => Poll::Ready(Err(Errno(libc::EINVAL))),
            Object::Event(counter) => counter.write(bytes, cx),
            Object::Fifo(fifo) => fifo.write(bytes, cx),
            Object::File(open) => Poll::Ready(open.write(bytes)),
            Object::Pipe(pipe) => pipe.write(bytes, cx),
            Object::Socket(socket) => socket.send(bytes, None, cx),
            Object::Unix(socket) => socket.send(bytes, None, cx),
        }
    }

    /// What `F_GETFL` returns.
    fn flags(&self) -> c_int {
        let flags = match &self.object {
            Object::File(open) => open.flags(),
            Object::Fifo(fifo) => fifo.access(),
            _ => libc::O_RDWR,
        };
        flags | if self.is_nonblocking.get() { libc::O_NONBLOCK } else { 0 }
    }

    fn set_flags(&self, flags: c_int) {
        self.is_nonblocking.set(flags & libc::O_NONBLOCK != 0);
        if let Object::File(open) = &self.object {
            open.set_flags(flags);
        }
    }

    /// Of a call that would wait: it fails instead, if the object is so set or `is_nonblocking` says so.
    pub(super) fn or_again<T>(&self, result: Poll<Result<T>>, is_nonblocking: bool) -> Poll<Result<T>> {
        match result {
            Poll::Pending if is_nonblocking || self.is_nonblocking.get() => {
                Poll::Ready(Err(Errno(libc::EAGAIN)))
            }
            result => result,
        }
    }
}

/// The standard streams are never closed, also not by `execve`: the next real file would get their number.
fn is_standard_stream(fd: c_int) -> bool {
    (libc::STDIN_FILENO..=libc::STDERR_FILENO).contains(&fd)
}

/// A part of the memory of a process: where it begins, and how long it is.
pub(super) type Part = (u64, u64);

impl Kernel {
    pub(super) fn read(&mut self, fd: c_int, to: u64, len: u64, cx: &mut Context<'_>) -> Poll<Result<i64>> {
        self.read_parts(fd, &[(to, len)], cx)
    }

    pub(super) fn read_parts(
        &mut self,
        fd: c_int,
        parts: &[Part],
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        let len: u64 = parts.iter().map(|(_, len)| len).sum();
        if fd == libc::STDIN_FILENO {
            let read = self.input.read(len as usize);
            return Poll::Ready(self.scatter(&read, parts));
        }
        let open = self.descriptors.get(fd)?.clone();
        let mut bytes = self.take_buffer(len as usize);
        let read = open.or_again(open.read(&mut bytes, cx), false);
        let stored = read.map(|count| self.scatter(&bytes[..count?], parts));
        self.buffer = bytes;
        stored
    }

    /// Stores `bytes` in the parts, one after the other.
    pub(super) fn scatter(&self, bytes: &[u8], parts: &[Part]) -> Result<i64> {
        let mut rest = bytes;
        for (address, len) in parts {
            let (part, after) = rest.split_at(rest.len().min(*len as usize));
            self.memory.write(*address, part)?;
            rest = after;
        }
        Ok(bytes.len() as i64)
    }

    pub(super) fn gather(&self, parts: &[Part]) -> Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(parts.iter().map(|(_, len)| *len as usize).sum());
        for (address, len) in parts {
            bytes.extend(self.memory.bytes(*address, *len as usize)?);
        }
        Ok(bytes)
    }

    pub(super) fn write(&mut self, fd: c_int, parts: &[Part], cx: &mut Context<'_>) -> Poll<Result<i64>> {
        self.write_some(fd, parts, 0, cx)
    }

    /// Writes all of `part`, as Linux does where a program waits for room. Datagrams and files are whole, or their disk is full.
    pub(super) fn write_whole(
        &mut self,
        fd: c_int,
        (from, len): Part,
        flags: c_int,
        wait: &mut Wait,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        let waits = flags & libc::MSG_DONTWAIT == 0
            && self
                .descriptors
                .get(fd)
                .is_ok_and(|open| !open.is_nonblocking.get() && !matches!(open.object, Object::File(_)));
        // More than any object takes at once, and than the longest datagram.
        const MOST: u64 = 1 << 20;
        loop {
            let rest = if waits { (len - wait.written).min(MOST) } else { len };
            match self.write_some(fd, &[(from + wait.written, rest)], flags, cx) {
                Poll::Ready(Ok(count)) => wait.written += count as u64,
                Poll::Ready(Err(_)) if wait.written > 0 => return Poll::Ready(Ok(wait.written as i64)),
                failed_or_waits => return failed_or_waits,
            }
            if !waits || wait.written == len {
                return Poll::Ready(Ok(wait.written as i64));
            }
        }
    }

    /// [`Kernel::write`] with the flags that `send` has.
    pub(super) fn write_some(
        &mut self,
        fd: c_int,
        parts: &[Part],
        flags: c_int,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        let bytes = self.gather(parts)?;
        if fd == 1 || fd == 2 {
            self.output.write(fd, &bytes);
            return Poll::Ready(Ok(bytes.len() as i64));
        }
        let open = self.descriptors.get(fd)?;
        open.or_again(open.write(&bytes, cx), flags & libc::MSG_DONTWAIT != 0).map_ok(|count| count as i64)
    }

    /// The parts that an array of `iovec` names.
    pub(super) fn parts(&self, vectors: u64, count: u64) -> Result<Vec<Part>> {
        const MOST: u64 = 1_024;
        if count > MOST {
            return Err(Errno(libc::EINVAL));
        }
        let vectors = self.memory.array::<libc::iovec>(vectors, count as usize)?;
        Ok(vectors.iter().map(|vector| (vector.iov_base as u64, vector.iov_len as u64)).collect())
    }

    pub(super) fn read_vectored(
        &mut self,
        fd: c_int,
        vectors: u64,
        count: u64,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        self.read_parts(fd, &self.parts(vectors, count)?, cx)
    }

    pub(super) fn write_vectored(
        &mut self,
        fd: c_int,
        vectors: u64,
        count: u64,
        cx: &mut Context<'_>,
    ) -> Poll<Result<i64>> {
        self.write(fd, &self.parts(vectors, count)?, cx)
    }

    pub(super) fn close(&mut self, fd: c_int) -> Poll<Result<Answer>> {
        if is_standard_stream(fd) {
            return Poll::Ready(Ok(Answer::Value(0)));
        }
        if !Descriptors::is_simulated(fd) {
            return Poll::Ready(Ok(Answer::Native));
        }
        let open = self.descriptors.remove(fd)?;
        if let Object::File(file) = &open.object {
            self.file_closed(file);
        }
        Poll::Ready(Ok(Answer::Value(0)))
    }

    pub(super) fn fcntl(&mut self, fd: c_int, command: c_int, argument: u64) -> Poll<Result<Answer>> {
        if is_standard_stream(fd) && command == libc::F_SETFD {
            return Poll::Ready(Ok(Answer::Value(0)));
        }
        if !Descriptors::is_simulated(fd) {
            return Poll::Ready(Ok(Answer::Native));
        }
        Poll::Ready(self.fcntl_simulated(fd, command, argument).map(|value| Answer::Value(value.into())))
    }

    fn fcntl_simulated(&mut self, fd: c_int, command: c_int, argument: u64) -> Result<c_int> {
        let number = self.descriptors.number(fd)?;
        let open = &number.open;
        match command {
            libc::F_DUPFD => self.descriptors.duplicate(fd, argument as c_int, 0),
            libc::F_DUPFD_CLOEXEC => self.descriptors.duplicate(fd, argument as c_int, libc::O_CLOEXEC),
            libc::F_GETFD => Ok(if number.closes_on_exec { libc::FD_CLOEXEC } else { 0 }),
            libc::F_SETFD => {
                number.closes_on_exec = argument as c_int & libc::FD_CLOEXEC != 0;
                Ok(0)
            }
            libc::F_GETFL => Ok(open.flags()),
            libc::F_SETFL => {
                open.set_flags(argument as c_int);
                Ok(0)
            }
            _ => self.refuse(&format!("fcntl, command {command}")).map(|value| value as c_int),
        }
    }

    pub(super) fn ioctl(&mut self, fd: c_int, request: u64, argument: u64) -> Result<i64> {
        if !Descriptors::is_simulated(fd) {
            return Err(Errno(libc::ENOTTY));
        }
        let open = self.descriptors.get(fd)?;
        match request {
            libc::FIONBIO => {
                open.is_nonblocking.set(self.memory.get::<c_int>(argument)? != 0);
                Ok(0)
            }
            libc::TCGETS | libc::TIOCGWINSZ => Err(Errno(libc::ENOTTY)),
            _ => self.refuse(&format!("ioctl, request {request:#x}")),
        }
    }
}
