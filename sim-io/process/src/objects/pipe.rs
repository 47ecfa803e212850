//! Pipes, with and without a name.
//!
//! As in Linux, a pipe holds a number of pages. A write of at most a page is never split, and a pipe is writable while a page is free.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::ffi::c_int;
use std::path::PathBuf;
use std::rc::{Rc, Weak};

use futures::future::LocalBoxFuture;
use sim_ordered::OrderedMap;
use sim_world::net::posix::{BufferMemory, Charge};

use super::blocking::{buffer_memory, retry};
use super::{Events, Object, Transfer, WaitQueue, anonymous_status};
use crate::abi::{Result, require};
use crate::native::memory::Memory;

const PAGE_BYTES: usize = libc::PIPE_BUF;
const DEFAULT_BYTES: usize = 64 << 10;
/// `pipe-max-size`.
const MAX_BYTES: usize = 1 << 20;

struct Page {
    bytes: Vec<u8>,
    read: usize,
    /// Written with `O_DIRECT`: one read takes all of it.
    is_packet: bool,
    _charge: Charge,
}

impl Page {
    fn rest(&self) -> &[u8] {
        &self.bytes[self.read..]
    }
}

/// The readers or the writers of a pipe.
#[derive(Default)]
struct Side {
    open: Cell<u64>,
    ever_opened: Cell<u64>,
    /// Only the edges of this side.
    queue: WaitQueue,
}

pub(crate) struct Pipe {
    pages: RefCell<VecDeque<Page>>,
    capacity_bytes: Cell<usize>,
    readers: Side,
    writers: Side,
    /// A `splice` is writing the first bytes elsewhere, so other readers wait.
    is_lent: Cell<bool>,
    /// No page was free, so the next free one is an edge.
    was_full: Cell<bool>,
    memory: BufferMemory,
    name: PathBuf,
    status: libc::stat,
    pub(crate) queue: WaitQueue,
}

impl Pipe {
    fn new(name: PathBuf, status: libc::stat) -> Rc<Self> {
        Rc::new(Self {
            pages: RefCell::default(),
            capacity_bytes: Cell::new(DEFAULT_BYTES),
            readers: Side::default(),
            writers: Side::default(),
            is_lent: Cell::default(),
            was_full: Cell::default(),
            memory: buffer_memory(),
            name,
            status,
            queue: WaitQueue::default(),
        })
    }

    pub(crate) fn anonymous(inode: u64) -> Rc<Self> {
        Self::new(format!("pipe:[{inode}]").into(), anonymous_status(libc::S_IFIFO | 0o600, inode))
    }

    pub(crate) fn inode(&self) -> u64 {
        self.status.st_ino
    }

    /// A new end with the access mode of `flags`.
    pub(crate) fn end(self: &Rc<Self>, flags: c_int) -> PipeEnd {
        let access = flags & libc::O_ACCMODE;
        let (reads, writes) = (access != libc::O_WRONLY, access != libc::O_RDONLY);
        let end = PipeEnd { pipe: self.clone(), reads, writes, writers_before: 0 };
        for count in end.sides().flat_map(|side| [&side.open, &side.ever_opened]) {
            count.set(count.get() + 1);
        }
        self.notify(Events::empty());
        end
    }

    fn notify(&self, events: Events) {
        self.queue.notify(events);
        for (side, own) in [(&self.readers, Events::IN), (&self.writers, Events::OUT)] {
            if events.intersects(own) {
                side.queue.notify(events);
            }
        }
    }

    pub(crate) fn capacity_bytes(&self) -> usize {
        self.capacity_bytes.get()
    }

    /// `F_SETPIPE_SZ`.
    pub(crate) fn resize(&self, bytes: u32) -> Result<()> {
        let bytes = (bytes as usize).max(PAGE_BYTES).next_power_of_two();
        require(bytes <= 1 << 31, libc::EINVAL)?;
        require(bytes <= MAX_BYTES, libc::EPERM)?;
        require(bytes >= self.pages.borrow().len() * PAGE_BYTES, libc::EBUSY)?;
        self.capacity_bytes.set(bytes);
        self.notify(Events::OUT);
        Ok(())
    }

    fn free_bytes(&self) -> usize {
        let free =
            self.memory.allow(self.capacity_bytes()).saturating_sub(self.pages.borrow().len() * PAGE_BYTES);
        self.was_full.set(self.was_full.get() || free == 0);
        free
    }

    /// The size of the free pages. Fails as a write would.
    pub(crate) fn room(&self) -> Result<usize> {
        require(self.readers.open.get() > 0, libc::EPIPE)?;
        require(self.free_bytes() > 0, libc::EAGAIN).map(|()| self.free_bytes())
    }

    /// Adds bytes in new pages.
    pub(crate) fn push(&self, bytes: &[u8], is_packet: bool) {
        let page = |bytes: &[u8]| Page {
            bytes: bytes.to_vec(),
            read: 0,
            is_packet,
            _charge: self.memory.charge(PAGE_BYTES),
        };
        self.pages.borrow_mut().extend(bytes.chunks(PAGE_BYTES).map(page));
        self.notify(Events::IN);
    }

    /// The next bytes, at most `limit` and up to the end of a packet. Fails as a read would.
    pub(crate) fn peek(&self, limit: usize) -> Result<Vec<u8>> {
        let pages = self.pages.borrow();
        require(!self.is_lent.get() && (!pages.is_empty() || self.writers.open.get() == 0), libc::EAGAIN)?;
        let mut bytes = Vec::new();
        for page in pages.iter() {
            bytes.extend_from_slice(&page.rest()[..page.rest().len().min(limit - bytes.len())]);
            if page.is_packet || bytes.len() == limit {
                break;
            }
        }
        Ok(bytes)
    }

    /// Removes bytes that [`Pipe::peek`] has returned.
    pub(crate) fn consume(&self, mut count: usize) {
        let is_edge = self.free_bytes() == 0 || self.was_full.get();
        let mut pages = self.pages.borrow_mut();
        while let Some(page) = pages.front_mut().filter(|_| count > 0) {
            let taken = page.rest().len().min(count);
            (page.read, count) = (page.read + taken, count - taken);
            if page.is_packet || page.rest().is_empty() {
                pages.pop_front();
            }
        }
        drop(pages);
        if is_edge && self.free_bytes() > 0 {
            self.was_full.set(false);
            self.notify(Events::OUT);
        }
    }

    /// Keeps other readers waiting until the result is dropped.
    pub(crate) fn lend(&self) -> Loan<'_> {
        self.is_lent.set(true);
        Loan(self)
    }

    /// Appends the part of a write that fills no whole page to the last page, if it fits.
    fn merge(&self, transfer: &mut Transfer) -> Result<()> {
        let count = transfer.remaining() % PAGE_BYTES;
        let mut pages = self.pages.borrow_mut();
        if let Some(last) =
            pages.back_mut().filter(|last| !last.is_packet && last.bytes.len() + count <= PAGE_BYTES)
            && count > 0
            && self.readers.open.get() > 0
        {
            last.bytes.extend(transfer.take(count)?);
            self.notify(Events::IN);
        }
        Ok(())
    }
}

/// See [`Pipe::lend`].
pub(crate) struct Loan<'a>(&'a Pipe);

impl Drop for Loan<'_> {
    fn drop(&mut self) {
        self.0.is_lent.set(false);
        self.0.notify(Events::empty());
    }
}

/// A pipe that is open for reading, writing or both.
pub(crate) struct PipeEnd {
    pub(crate) pipe: Rc<Pipe>,
    reads: bool,
    writes: bool,
    /// A reader that opened a FIFO without writers sees no hang-up until one more than these has come and gone.
    writers_before: u64,
}

impl PipeEnd {
    fn sides(&self) -> impl Iterator<Item = &Side> {
        self.reads.then_some(&self.pipe.readers).into_iter().chain(self.writes.then_some(&self.pipe.writers))
    }
}

impl Drop for PipeEnd {
    fn drop(&mut self) {
        for side in self.sides() {
            side.open.set(side.open.get() - 1);
            self.pipe.notify(Events::all().when(side.open.get() == 0));
        }
    }
}

impl Object for PipeEnd {
    fn name(&self) -> PathBuf {
        self.pipe.name.clone()
    }

    fn read<'a>(&'a self, transfer: &'a mut Transfer) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(retry(&self.pipe.queue, transfer.is_nonblocking(), || {
            if transfer.remaining() > 0 {
                self.pipe.consume(transfer.put(&self.pipe.peek(transfer.remaining())?)?);
            }
            Ok(())
        }))
    }

    fn write<'a>(&'a self, transfer: &'a mut Transfer) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async {
            self.pipe.merge(transfer)?;
            while transfer.remaining() > 0 {
                let room = retry(&self.pipe.queue, transfer.is_nonblocking(), || self.pipe.room()).await?;
                self.pipe.push(&transfer.take(room)?, transfer.flags & libc::O_DIRECT != 0);
            }
            Ok(())
        })
    }

    fn stat(&self) -> Result<libc::stat> {
        Ok(self.pipe.status)
    }

    fn ioctl(&self, memory: Memory, request: u64, argument: u64) -> Option<Result<i64>> {
        let unread = || self.pipe.pages.borrow().iter().map(|page| page.rest().len() as c_int).sum::<c_int>();
        (request == libc::FIONREAD).then(|| memory.put(argument, unread()).map(|()| 0))
    }

    fn events(&self) -> Events {
        let Pipe { pages, readers, writers, .. } = &*self.pipe;
        let has_hung_up = writers.open.get() == 0 && writers.ever_opened.get() > self.writers_before;
        let of_reader = Events::IN.when(!pages.borrow().is_empty()) | Events::HUP.when(has_hung_up);
        let of_writer =
            Events::OUT.when(self.pipe.free_bytes() > 0) | Events::ERR.when(readers.open.get() == 0);
        of_reader.when(self.reads) | of_writer.when(self.writes)
    }

    fn wait_queue(&self) -> Option<&WaitQueue> {
        Some(match (self.reads, self.writes) {
            (true, false) => &self.pipe.readers.queue,
            (false, true) => &self.pipe.writers.queue,
            _ => &self.pipe.queue,
        })
    }
}

/// The named pipes that are open, by device and inode.
#[derive(Default)]
pub(crate) struct Fifos(RefCell<OrderedMap<(u64, u64), Weak<Pipe>>>);

impl Fifos {
    /// Opens the FIFO that has this path and status. Waits for the other side unless `flags` has `O_NONBLOCK`.
    pub(crate) async fn open(&self, path: PathBuf, status: libc::stat, flags: c_int) -> Result<PipeEnd> {
        require(flags & libc::O_ACCMODE != libc::O_ACCMODE, libc::EINVAL)?;
        let pipe = {
            let mut pipes = self.0.borrow_mut();
            pipes.retain(|_, pipe| pipe.strong_count() > 0);
            let entry = pipes.entry((status.st_dev, status.st_ino)).or_default();
            let pipe = entry.upgrade().unwrap_or_else(|| Pipe::new(path, status));
            *entry = Rc::downgrade(&pipe);
            pipe
        };
        let mut end = pipe.end(flags);
        let other = if end.reads { &pipe.writers } else { &pipe.readers };
        let before = other.ever_opened.get();
        if other.open.get() == 0 && flags & libc::O_NONBLOCK != 0 {
            require(end.reads, libc::ENXIO)?;
            end.writers_before = before;
        } else if other.open.get() == 0 {
            pipe.queue.until(|| (other.ever_opened.get() > before).then_some(())).await;
        }
        Ok(end)
    }
}
