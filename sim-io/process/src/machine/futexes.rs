//! The queues of futexes, and the futexes that the end of a thread releases.
//!
//! Invariant: the thread that has waited longest at a futex is woken first.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use sim_ordered::OrderedMap;

use super::{Process, Thread};
use crate::abi::{Ptr, Result, Tid, require};
use crate::native::sharing::{SharedByte, shared_byte};

pub(crate) const EVERY_BIT: u32 = u32::MAX;

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Key {
    /// As in Linux, calls with and without `FUTEX_PRIVATE_FLAG` do not meet.
    Address {
        address: u64,
        is_private: bool,
    },
    Shared(SharedByte),
}

struct Waiter {
    thread: Tid,
    bits: u32,
    waker: Waker,
    /// `None` once it is woken.
    futex: RefCell<Option<Futex>>,
}

type Queue = VecDeque<Rc<Waiter>>;

/// The futexes of one address space, or those in shared memory.
#[derive(Clone, Default)]
pub(crate) struct Futexes(Rc<RefCell<OrderedMap<Key, Queue>>>);

#[derive(Clone)]
pub(crate) struct Futex {
    table: Futexes,
    key: Key,
}

/// A place in a queue. It is ready when the thread is woken, and dropping it leaves the queue.
pub(crate) struct Waiting(Rc<Waiter>);

impl Future for Waiting {
    type Output = ();

    fn poll(self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<()> {
        if self.0.futex.borrow().is_none() { Poll::Ready(()) } else { Poll::Pending }
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        if let Some(futex) = self.0.futex.take() {
            futex.remove(1, |waiter| Rc::ptr_eq(waiter, &self.0));
        }
    }
}

impl Futex {
    pub(crate) fn at(process: &Process, word: Ptr<u32>, is_private: bool) -> Result<Self> {
        let address = word.address();
        require(address.is_multiple_of(4), libc::EINVAL)?;
        if !is_private {
            process.memory.get(word)?;
            if let Some(byte) = shared_byte(process.memory, address) {
                return Ok(Self { table: process.machine().shared.futexes.clone(), key: Key::Shared(byte) });
            }
        }
        Ok(Self { table: process.space().futexes.clone(), key: Key::Address { address, is_private } })
    }

    pub(crate) fn enqueue(&self, thread: &Thread, bits: u32) -> Waiting {
        let waiter = Rc::new(Waiter {
            thread: thread.id(),
            bits,
            waker: thread.waker.clone(),
            futex: RefCell::default(),
        });
        self.push(&waiter);
        Waiting(waiter)
    }

    pub(crate) fn first_waiter(&self) -> Option<Tid> {
        Some(self.table.0.borrow().get(&self.key)?.front()?.thread)
    }

    /// Wakes up to `max_count` threads that wait for one of `bits`, and returns their number.
    pub(crate) fn wake(&self, max_count: usize, bits: u32) -> usize {
        let woken = self.remove(max_count, |waiter| waiter.bits & bits != 0);
        for waiter in &woken {
            waiter.futex.take();
            waiter.waker.wake_by_ref();
        }
        woken.len()
    }

    /// Moves up to `max_count` threads to `target`, and returns their number.
    pub(crate) fn requeue(&self, target: &Self, max_count: usize) -> usize {
        let moved = self.remove(max_count, |_| true);
        moved.iter().for_each(|waiter| target.push(waiter));
        moved.len()
    }

    fn push(&self, waiter: &Rc<Waiter>) {
        waiter.futex.replace(Some(self.clone()));
        self.table.0.borrow_mut().entry(self.key).or_default().push_back(waiter.clone());
    }

    fn remove(&self, max_count: usize, is_meant: impl Fn(&Rc<Waiter>) -> bool) -> Vec<Rc<Waiter>> {
        let mut table = self.table.0.borrow_mut();
        let Some(queue) = table.get_mut(&self.key) else { return Vec::new() };
        let next = || queue.iter().position(&is_meant).and_then(|index| queue.remove(index));
        let removed = std::iter::from_fn(next).take(max_count).collect();
        if queue.is_empty() {
            table.remove(&self.key);
        }
        removed
    }
}

/// A robust mutex that is marked as having lost its owner.
pub(crate) struct Abandoned {
    futex: Futex,
    word: Ptr<u32>,
    old_value: u32,
}

impl Abandoned {
    pub(crate) fn wake_waiter(&self) {
        self.futex.wake(1, EVERY_BIT);
    }

    /// Removes the mark, because the owner lives on.
    pub(crate) fn restore(&self, process: &Process) -> Result<()> {
        process.memory.put(self.word, self.old_value)
    }
}

impl Thread {
    /// At its end: marks the robust mutexes that it holds, and wakes a thread that joins it. Like Linux, it ignores bad addresses.
    pub(crate) fn release_futexes(&self) {
        self.abandon_mutexes().iter().for_each(Abandoned::wake_waiter);
        let word = self.exit_futex.take();
        let shares_memory = !self.process.has_ended() || Rc::strong_count(&self.process.space.borrow()) > 1;
        if !word.is_null() && shares_memory && self.process.memory.put(word, 0).is_ok() {
            let _ = Futex::at(&self.process, word, false).map(|futex| futex.wake(1, EVERY_BIT));
        }
    }

    /// Marks the robust mutexes that it holds.
    pub(crate) fn abandon_mutexes(&self) -> Vec<Abandoned> {
        /// `ROBUST_LIST_LIMIT`
        const MAX_ENTRIES: usize = 2_048;
        /// The lowest bit marks a mutex with priority inheritance.
        const ADDRESS: u64 = !1;
        let (head, memory) = (self.robust_list.get(), self.process.memory);
        let Ok(Some([first, offset, pending])) = memory.get_optional(head) else { return Vec::new() };
        let list = std::iter::successors(Some(first), |entry| memory.get(entry & ADDRESS).ok());
        let list = list.take(MAX_ENTRIES).take_while(|entry| entry & ADDRESS != head.address());
        let entries = list.filter(|entry| *entry != pending).chain((pending != 0).then_some(pending));
        entries.filter_map(|entry| self.abandon(Ptr::new((entry & ADDRESS).wrapping_add(offset)))).collect()
    }

    fn abandon(&self, word: Ptr<u32>) -> Option<Abandoned> {
        let (futex, old_value) =
            (Futex::at(&self.process, word, false).ok()?, self.process.memory.get(word).ok()?);
        match (old_value & libc::FUTEX_TID_MASK) as i32 {
            // It has unlocked the mutex, and has not woken the next thread yet.
            0 => {}
            owner if owner == self.id().0 => self
                .process
                .memory
                .put(word, old_value & libc::FUTEX_WAITERS | libc::FUTEX_OWNER_DIED)
                .ok()?,
            _ => return None,
        }
        Some(Abandoned { futex, word, old_value })
    }
}
