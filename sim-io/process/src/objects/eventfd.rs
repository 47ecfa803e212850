//! The counter of `eventfd`.

use std::cell::Cell;
use std::ffi::c_int;
use std::path::PathBuf;

use futures::future::LocalBoxFuture;

use super::blocking::retry;
use super::{Events, Object, Transfer, WaitQueue};
use crate::abi::{Errno, Result, require};

const MAX_COUNT: u64 = u64::MAX - 1;

pub(crate) struct EventFd {
    count: Cell<u64>,
    is_semaphore: bool,
    queue: WaitQueue,
}

impl EventFd {
    pub(crate) fn new(count: u64, is_semaphore: bool) -> Self {
        Self { count: Cell::new(count), is_semaphore, queue: WaitQueue::default() }
    }

    /// Adds 1 on behalf of the kernel, which never waits.
    pub(crate) fn signal(&self) {
        self.count.set(MAX_COUNT.min(self.count.get() + 1));
        self.queue.notify(Events::IN);
    }
}

impl Object for EventFd {
    fn name(&self) -> PathBuf {
        "anon_inode:[eventfd]".into()
    }

    fn read<'a>(&'a self, transfer: &'a mut Transfer) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(retry(&self.queue, transfer.is_nonblocking(), || {
            require(transfer.remaining() >= size_of::<u64>(), libc::EINVAL)?;
            require(self.count.get() > 0, libc::EAGAIN)?;
            let taken = if self.is_semaphore { 1 } else { self.count.get() };
            self.count.set(self.count.get() - taken);
            self.queue.notify(Events::OUT);
            transfer.put(&taken.to_ne_bytes()).map(drop)
        }))
    }

    fn write<'a>(&'a self, transfer: &'a mut Transfer) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(retry(&self.queue, transfer.is_nonblocking(), || {
            let bytes = transfer.peek(size_of::<u64>())?;
            let added = u64::from_ne_bytes(bytes.try_into().or(Err(Errno(libc::EINVAL)))?);
            require(added <= MAX_COUNT, libc::EINVAL)?;
            require(added <= MAX_COUNT - self.count.get(), libc::EAGAIN)?;
            self.count.set(self.count.get() + added);
            self.queue.notify(Events::IN);
            transfer.advance(size_of::<u64>());
            Ok(())
        }))
    }

    fn seek(&self, _offset: i64, _whence: c_int) -> Result<u64> {
        Ok(0)
    }

    fn events(&self) -> Events {
        Events::IN.when(self.count.get() > 0) | Events::OUT.when(self.count.get() < MAX_COUNT)
    }

    fn wait_queue(&self) -> Option<&WaitQueue> {
        Some(&self.queue)
    }
}
