//! The descriptor table of a process.
//!
//! Invariant: no object is called or dropped while the table is borrowed.

use std::cell::{Cell, RefCell};
use std::ffi::c_int;
use std::rc::Rc;

use sim_ordered::OrderedMap;

use crate::abi::{Errno, Fd, Pid, Result, require};
use crate::objects::{OpenFile, refuse_with};

/// The most descriptors of a program and its descendants together.
const MAX_TOTAL: usize = 1 << 18;

#[derive(Clone)]
struct Descriptor {
    file: Rc<OpenFile>,
    closes_on_exec: bool,
}

pub(crate) struct Descriptors {
    owner: Pid,
    open: RefCell<OrderedMap<Fd, Descriptor>>,
    /// No lower number is free.
    first_free: Cell<Fd>,
    /// In a task node, it replaces `RLIMIT_NOFILE`.
    end: Cell<Option<u64>>,
    /// Shared by the tables of one program and its descendants.
    total: Rc<Cell<usize>>,
}

impl Descriptors {
    /// An empty table, or a copy of `parent`.
    pub(super) fn new(owner: Pid, parent: Option<&Self>) -> Self {
        let (open, total) =
            parent.map(|parent| (parent.open.clone(), parent.total.clone())).unwrap_or_default();
        total.set(total.get() + open.borrow().len());
        Self { owner, open, first_free: Cell::new(Fd(0)), end: Cell::new(None), total }
    }

    /// Makes an empty table use only these numbers.
    pub(crate) fn confine_to(&self, numbers: std::ops::Range<c_int>) {
        self.first_free.set(Fd(numbers.start));
        self.end.set(Some(numbers.end as u64));
    }

    /// Fails with `error` if a copy of the table would exceed the limit.
    pub(crate) fn check_room_for_copy(&self, error: c_int) -> Result<()> {
        self.check_room(self.open.borrow().len(), error)
    }

    fn check_room(&self, count: usize, error: c_int) -> Result<()> {
        if self.total.get() + count > MAX_TOTAL {
            return Err(refuse_with(error, format!("more than {MAX_TOTAL} descriptors")));
        }
        Ok(())
    }

    fn with<T>(&self, fd: Fd, access: impl FnOnce(&mut Descriptor) -> T) -> Result<T> {
        self.open.borrow_mut().get_mut(&fd).map(access).ok_or(Errno(libc::EBADF))
    }

    #[inline]
    pub(crate) fn get(&self, fd: Fd) -> Result<Rc<OpenFile>> {
        match self.open.borrow().get(&fd) {
            Some(descriptor) => Ok(descriptor.file.clone()),
            None => Err(Errno(libc::EBADF)),
        }
    }

    pub(crate) fn closes_on_exec(&self, fd: Fd) -> Result<bool> {
        self.with(fd, |descriptor| descriptor.closes_on_exec)
    }

    pub(crate) fn set_closes_on_exec(&self, fd: Fd, closes: bool) -> Result<()> {
        self.with(fd, |descriptor| descriptor.closes_on_exec = closes)
    }

    /// The open descriptors, in order.
    pub(crate) fn numbers(&self) -> Vec<Fd> {
        self.open.borrow().keys().copied().collect()
    }

    /// In the order of their descriptors.
    pub(crate) fn files(&self) -> Vec<Rc<OpenFile>> {
        self.open.borrow().values().map(|descriptor| descriptor.file.clone()).collect()
    }

    /// The lowest free number from `least` on, if that is below `limit`.
    pub(crate) fn lowest_free(&self, least: Fd, limit: u64) -> Result<Fd> {
        let start = least.max(self.first_free.get());
        let open = self.open.borrow();
        let mut free = start;
        for (used, _) in open.range(start..) {
            if *used != free {
                break;
            }
            free.0 += 1;
        }
        if start == self.first_free.get() {
            self.first_free.set(free);
        }
        require((free.0 as u64) < self.end.get().unwrap_or(limit), libc::EMFILE)?;
        self.check_room(1, libc::ENFILE).map(|()| free)
    }

    /// Closes `fd` if it is open, and makes it refer to `file`.
    pub(crate) fn insert(&self, fd: Fd, file: Rc<OpenFile>, closes_on_exec: bool) -> Result<()> {
        drop(self.remove(fd));
        self.check_room(1, libc::ENFILE)?;
        self.open.borrow_mut().insert(fd, Descriptor { file, closes_on_exec });
        self.total.set(self.total.get() + 1);
        Ok(())
    }

    /// Closes `fd`.
    pub(crate) fn remove(&self, fd: Fd) -> Result<Rc<OpenFile>> {
        let Descriptor { file, .. } = self.open.borrow_mut().remove(&fd).ok_or(Errno(libc::EBADF))?;
        self.first_free.set(self.first_free.get().min(fd));
        self.total.set(self.total.get() - 1);
        if !file.is_path_only() {
            file.object.descriptor_closed(self.owner);
        }
        Ok(file)
    }

    pub(super) fn close_on_exec(&self) {
        let closing = self.numbers().into_iter().filter(|fd| self.closes_on_exec(*fd) == Ok(true));
        closing.for_each(|fd| drop(self.remove(fd)));
    }

    pub(crate) fn close_all(&self) {
        self.numbers().into_iter().for_each(|fd| drop(self.remove(fd)));
    }
}
