//! The trait of objects, and the open file: the state that `dup` and `fork` share.
//!
//! Invariant: an object is dropped when its last descriptor is closed and no call uses it.

use std::any::Any;
use std::cell::{Cell, OnceCell};
use std::ffi::c_int;
use std::future::ready;
use std::path::PathBuf;
use std::rc::Rc;

use futures::future::LocalBoxFuture;

use super::readiness::{Events, WaitQueue};
use super::transfer::Transfer;
use crate::abi::{Errno, NO_ID, Pid, Result};
use crate::native::memory::{Memory, zeroed};
use crate::tap::Channel;

/// A file, socket, pipe or other target of a descriptor. The caller has checked the access mode.
pub(crate) trait Object: Any {
    /// The target of its link in `/proc/self/fd`, such as `anon_inode:[eventfd]`.
    fn name(&self) -> PathBuf;

    /// Fills `transfer`. Fails with EAGAIN where it would wait and the transfer is nonblocking. A signal drops the future, unless
    /// the object is seekable.
    fn read<'a>(&'a self, _transfer: &'a mut Transfer) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(ready(Err(Errno(libc::EINVAL))))
    }

    /// Drains `transfer`, under the rules of [`Object::read`]. The caller raises SIGPIPE for EPIPE.
    fn write<'a>(&'a self, _transfer: &'a mut Transfer) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(ready(Err(Errno(libc::EINVAL))))
    }

    /// If not, even an empty `readv` or `writev` fails.
    fn has_transfers(&self) -> bool {
        true
    }

    /// Whether transfers may have an offset.
    fn is_seekable(&self) -> bool {
        false
    }

    fn seek(&self, _offset: i64, _whence: c_int) -> Result<u64> {
        Err(Errno(libc::ESPIPE))
    }

    fn stat(&self) -> Result<libc::stat> {
        Ok(anonymous_status(0o600, 1))
    }

    /// `None` for an unknown request: one for terminals fails with ENOTTY, and any other is refused.
    fn ioctl(&self, _memory: Memory, _request: u64, _argument: u64) -> Option<Result<i64>> {
        None
    }

    /// The events that hold now. Has no effects.
    fn events(&self) -> Events {
        Events::IN | Events::OUT
    }

    /// The queue that is notified of each edge. `None` if `epoll` does not accept the object.
    fn wait_queue(&self) -> Option<&WaitQueue> {
        None
    }

    /// `process` has closed one of its descriptors, by `close`, `dup2`, `execve` or its exit.
    fn descriptor_closed(&self, _process: Pid) {}

    /// The wait of a `close` that removes the last reference, as with `SO_LINGER`. A signal ends it.
    fn linger(&self) -> Option<LocalBoxFuture<'_, ()>> {
        None
    }
}

/// The status of an object that is in no folder. It has no owner.
pub(crate) fn anonymous_status(mode: libc::mode_t, inode: u64) -> libc::stat {
    let mut status = zeroed::<libc::stat>();
    (status.st_mode, status.st_ino, status.st_nlink, status.st_blksize) = (mode, inode, 1, 4_096);
    (status.st_uid, status.st_gid, status.st_dev) = (NO_ID, NO_ID, 15);
    status
}

/// Whether the writes to an open file reach the [`Tap`](crate::tap::Tap) of its program.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Tapping {
    /// Its first write decides.
    Unwritten,
    /// It was opened by a path that the tap names.
    Named(Channel),
    /// Its first write began with the mark of the tap.
    Marked,
    None,
}

/// An open file description.
pub(crate) struct OpenFile {
    pub(crate) object: Rc<dyn Object>,
    /// The result of `F_GETFL`.
    pub(crate) flags: Cell<c_int>,
    /// The state of `O_ASYNC`. Its type refers to processes, and is in `machine`.
    pub(crate) io_signal: OnceCell<Rc<dyn Any>>,
    pub(crate) tapping: Cell<Tapping>,
    /// The bytes that the tap has received, and the last write has not stored.
    pub(crate) tapped_ahead: Cell<Vec<u8>>,
}

impl OpenFile {
    /// `flags` are those of `open`, with the access mode.
    pub(crate) fn new(object: Rc<dyn Object>, flags: c_int) -> Rc<Self> {
        const NOT_KEPT: c_int =
            libc::O_CLOEXEC | libc::O_CREAT | libc::O_EXCL | libc::O_NOCTTY | libc::O_TRUNC;
        Rc::new(Self {
            object,
            flags: Cell::new(flags & !NOT_KEPT),
            io_signal: OnceCell::new(),
            tapping: Cell::new(Tapping::Unwritten),
            tapped_ahead: Cell::default(),
        })
    }

    pub(crate) fn downcast<T: Object>(&self) -> Option<&T> {
        (&*self.object as &dyn Any).downcast_ref()
    }

    pub(crate) fn downcast_rc<T: Object>(&self) -> Option<Rc<T>> {
        (self.object.clone() as Rc<dyn Any>).downcast().ok()
    }

    pub(crate) fn is_nonblocking(&self) -> bool {
        self.flags.get() & libc::O_NONBLOCK != 0
    }

    pub(crate) fn is_path_only(&self) -> bool {
        self.flags.get() & libc::O_PATH != 0
    }

    pub(crate) fn is_readable(&self) -> bool {
        !self.is_path_only() && matches!(self.flags.get() & libc::O_ACCMODE, libc::O_RDONLY | libc::O_RDWR)
    }

    pub(crate) fn is_writable(&self) -> bool {
        !self.is_path_only() && matches!(self.flags.get() & libc::O_ACCMODE, libc::O_WRONLY | libc::O_RDWR)
    }
}
