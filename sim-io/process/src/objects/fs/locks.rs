//! The advisory locks of all processes of a machine, or of the files in volumes.
//!
//! Invariant: the locks of one owner on one file do not overlap, and adjacent ones of the same type are merged.

use std::cell::{Cell, OnceCell, RefCell};
use std::ops::Range;
use std::rc::Rc;

use sim_ordered::{CompactSort, OrderedMap, OrderedSet};
use sim_runtime::NodeId;

use super::node::{FileSystem, Key};
use crate::abi::{Errno, Pid, Result, require};
use crate::objects::{Events, WaitQueue, refuse_with};

const MAX_LOCKS_PER_FILE: usize = 1 << 14;

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum LockOwner {
    /// `F_SETLK`. The locks end when the process closes any descriptor of the file.
    Process(NodeId, Pid),
    /// `F_OFD_SETLK`. The locks end with the open file.
    OpenFile(u64),
    /// `flock` of an open file. It never conflicts with the other two.
    Flock(u64),
}

#[derive(Clone, Debug)]
pub(crate) struct Lock {
    pub(crate) owner: LockOwner,
    pub(crate) bytes: Range<u64>,
    pub(crate) is_exclusive: bool,
}

impl Lock {
    /// The end of a lock that covers the rest of the file.
    pub(crate) const END: u64 = 1 << 63;

    fn conflicts_with(&self, other: &Self) -> bool {
        self.owner != other.owner
            && matches!(self.owner, LockOwner::Flock(_)) == matches!(other.owner, LockOwner::Flock(_))
            && (self.is_exclusive || other.is_exclusive)
            && self.bytes.start < other.bytes.end
            && other.bytes.start < self.bytes.end
    }
}

#[derive(Default)]
pub(crate) struct Locks {
    /// The locks of an owner stand together, by their start. `F_GETLK` reports the first conflict.
    held: RefCell<OrderedMap<Key, Vec<Lock>>>,
    waiting: RefCell<OrderedMap<u64, (Key, Lock)>>,
    changed: WaitQueue,
    last_id: Cell<u64>,
    pub(super) in_volumes: OnceCell<Rc<Locks>>,
}

/// Ends an entry of [`Locks::waiting`] with its wait.
struct Waiter<'a>(&'a Locks, u64);

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.0.waiting.borrow_mut().remove(&self.1);
    }
}

impl Locks {
    /// The table that has the locks of `file`.
    pub(crate) fn of(&self, file: Key) -> &Self {
        self.in_volumes
            .get()
            .filter(|_| matches!(file.0, FileSystem::Volume(_)))
            .map_or(self, |shared| shared)
    }

    /// The locks that are held, with those in volumes.
    pub(crate) fn all(&self) -> Vec<(Key, Lock)> {
        let mut all = self.in_volumes.get().map(|shared| shared.all()).unwrap_or_default();
        for (file, locks) in self.held.borrow().iter() {
            all.extend(locks.iter().map(|lock| (*file, lock.clone())));
        }
        all
    }

    pub(super) fn new_id(&self) -> u64 {
        self.last_id.replace(self.last_id.get() + 1)
    }

    pub(crate) fn conflict(&self, file: Key, wanted: &Lock) -> Option<Lock> {
        self.held.borrow().get(&file)?.iter().find(|held| held.conflicts_with(wanted)).cloned()
    }

    /// Sets the type of `bytes` for `owner`: exclusive, shared or unlocked.
    fn set(&self, file: Key, owner: LockOwner, mut bytes: Range<u64>, is_exclusive: Option<bool>) {
        let mut held = self.held.borrow_mut();
        let mut locks = held.remove(&file).unwrap_or_default();
        let first = locks.iter().position(|lock| lock.owner == owner).unwrap_or(locks.len());
        let old = first..first + locks[first..].iter().take_while(|lock| lock.owner == owner).count();
        let mut new = Vec::new();
        for lock in &locks[old.clone()] {
            let Range { start, end } = lock.bytes;
            if Some(lock.is_exclusive) == is_exclusive && start <= bytes.end && bytes.start <= end {
                bytes = start.min(bytes.start)..end.max(bytes.end);
            }
            let rest = [start..end.min(bytes.start), start.max(bytes.end)..end];
            new.extend(rest.into_iter().filter(|rest| !rest.is_empty()).map(|bytes| Lock { bytes, ..*lock }));
        }
        new.extend(is_exclusive.map(|is_exclusive| Lock { owner, bytes, is_exclusive }));
        new.compact_sort_by_key(|lock| lock.bytes.start);
        locks.splice(old.clone(), new);
        if !locks.is_empty() {
            held.insert(file, locks);
        }
        drop(held);
        if !old.is_empty() {
            self.changed.notify(Events::IN);
        }
    }

    pub(crate) fn release(&self, file: Key, owner: LockOwner, bytes: Range<u64>) {
        if self.held.borrow().contains_key(&file) {
            self.set(file, owner, bytes, None);
        }
    }

    pub(crate) fn release_all(&self, file: Key, owner: LockOwner) {
        self.release(file, owner, 0..Lock::END);
    }

    /// Fails with EAGAIN if another lock is in the way.
    pub(crate) fn try_acquire(&self, file: Key, lock: &Lock) -> Result<()> {
        require(self.conflict(file, lock).is_none(), libc::EAGAIN)?;
        if self.held.borrow().get(&file).is_some_and(|locks| locks.len() >= MAX_LOCKS_PER_FILE) {
            return Err(refuse_with(libc::ENOLCK, format!("more than {MAX_LOCKS_PER_FILE} locks on a file")));
        }
        self.set(file, lock.owner, lock.bytes.clone(), Some(lock.is_exclusive));
        Ok(())
    }

    pub(crate) async fn acquire(&self, file: Key, lock: &Lock) -> Result<()> {
        let waiter = Waiter(self, self.new_id());
        self.waiting.borrow_mut().insert(waiter.1, (file, lock.clone()));
        let attempt = || match self.try_acquire(file, lock) {
            Err(Errno(libc::EAGAIN)) => self.would_deadlock(file, lock).then_some(Err(Errno(libc::EDEADLK))),
            result => Some(result),
        };
        self.changed.until(attempt).await
    }

    /// As in Linux, only cycles of processes are found.
    fn would_deadlock(&self, file: Key, wanted: &Lock) -> bool {
        let (waiting, mut seen) = (self.waiting.borrow(), OrderedSet::new());
        let mut obstacle = self.conflict(file, wanted);
        while let Some(Lock { owner: owner @ LockOwner::Process(..), .. }) = obstacle
            && seen.insert(owner)
        {
            let wait = waiting.values().find(|(_, lock)| lock.owner == owner);
            obstacle = wait.and_then(|(file, lock)| self.conflict(*file, lock));
        }
        seen.contains(&wanted.owner)
    }
}
