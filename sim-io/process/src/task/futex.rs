//! Waits of a task node for locks, channels and other threads.
//!
//! A lock may be held by a thread of this run, which needs the simulation to go on. It may also be held by another run in this
//! process, which must leave no trace in this one. So a thread first lets all other runs come to rest, and waits in virtual time only
//! if the word of the futex is still unchanged.
//!
//! Each lock changes its word before it wakes a waiter. So the words are watched, and wakes are left to Linux.
//!
//! Not here: the waits of a node with threads, which is alone in its process (`threads/futexes.rs`).

use std::cell::{Cell, RefCell};
use std::ffi::c_int;
use std::future::poll_fn;
use std::rc::{Rc, Weak};
use std::task::{Poll, Waker};
use std::time::Duration;

use sim_runner::isolation::exclusively;
use sim_runtime::time::timeout;

use super::thread::{TaskThread, Wait};
use crate::abi::time::from_timespec;
use crate::abi::{Ptr, Result, require};
use crate::native::fiber::{Fiber, Word};
use crate::native::fork;
use crate::objects::clock::Clock;

/// Threads outside all runs take the locks of libc and of statics too, but not for this long.
const LONGEST_REAL_WAIT: Duration = Duration::from_secs(2);
const WAIT_FOR_WATCHDOG: Duration = Duration::from_millis(20);

/// Nothing shows when a task that is no task node changes a word. So a waiter also looks after this time, and then ever more rarely.
const FIRST_LOOK: Duration = Duration::from_millis(1);
const LAST_LOOK: Duration = Duration::from_secs(1 << 26);

struct Waiter {
    word: Word,
    waker: Cell<Option<Waker>>,
}

/// The threads of a run that wait on a futex.
#[derive(Default)]
pub(super) struct Waiters(RefCell<Vec<Weak<Waiter>>>);

impl Waiters {
    /// After the code of a task node has run.
    #[inline]
    pub(super) fn wake_changed(&self) {
        if self.0.borrow().is_empty() {
            return;
        }
        self.0.borrow_mut().retain(|waiter| {
            let Some(waiter) = waiter.upgrade() else { return false };
            if waiter.word.has_changed() {
                waiter.waker.take().into_iter().for_each(Waker::wake);
            }
            true
        });
    }

    async fn wait(&self, word: Word, limit: Option<Duration>) -> Result<()> {
        let waiter = Rc::new(Waiter { word, waker: Cell::new(None) });
        self.0.borrow_mut().push(Rc::downgrade(&waiter));
        let mut change = poll_fn(|cx| {
            waiter.waker.set(Some(cx.waker().clone()));
            if word.has_changed() { Poll::Ready(()) } else { Poll::Pending }
        });

        let mut waited = Duration::ZERO;
        while waited < LAST_LOOK {
            let left = limit.unwrap_or(Duration::MAX) - waited;
            require(!left.is_zero(), libc::ETIMEDOUT)?;

            let part = (waited / 8).max(FIRST_LOOK).min(left);
            if timeout(part, &mut change).await.is_ok() {
                return Ok(());
            }
            waited += part;
        }
        change.await;
        Ok(())
    }
}

impl TaskThread {
    /// The caller may be `malloc`, or code that has borrowed the world. Their locks are never those of a suspended thread.
    #[cold]
    pub(super) fn wait_on_futex(&self, [address, operation, expected, time, ..]: [u64; 6]) -> Result<()> {
        let operation = operation as c_int;
        let word = Word { address, expected: expected as u32 };
        let limit = self.limit_of_wait(operation, Ptr::new(time))?;
        require(!word.has_changed(), libc::EAGAIN)?;
        require(limit != Some(Duration::ZERO), libc::ETIMEDOUT)?;

        // std waits with a bit set, and parking_lot for the value 1.
        let is_lock_of_libc = operation == libc::FUTEX_WAIT | libc::FUTEX_PRIVATE_FLAG && word.expected == 2;
        if let Some(threads) = &self.node.threads {
            // Outside a fork, a watchdog may hold the lock of `malloc` for a moment.
            if is_lock_of_libc && fork::progress().is_none() && word.wait_in_reality(WAIT_FOR_WATCHDOG) {
                return Ok(());
            }
            return self.wait(Wait::Lock, threads.futexes.wait(address, limit)).unwrap_or(Ok(()));
        }

        if !is_lock_of_libc && self.await_real_thread(word) {
            return Ok(());
        }

        let is_of_process = is_lock_of_libc || word.is_static();
        if is_of_process && word.wait_in_reality(LONGEST_REAL_WAIT) {
            return Ok(());
        }

        let mut has_changed = false;
        Fiber::call_outside(&mut || {
            has_changed = sim_guard::unwatched(|| exclusively(|| word.has_changed()))
        });
        if has_changed {
            return Ok(());
        }
        if is_of_process {
            self.refuse("waits for a lock of a static or of C code, which a waiting or killed thread holds");
        }

        // A wait may return without a reason.
        self.as_sleeper(address, || self.wait(Wait::Lock, self.node.all.waiters.wait(word, limit)))
            .unwrap_or(Ok(()))
    }

    pub(super) fn limit_of_wait(
        &self,
        operation: c_int,
        time: Ptr<libc::timespec>,
    ) -> Result<Option<Duration>> {
        let is_absolute = match operation & libc::FUTEX_CMD_MASK {
            libc::FUTEX_WAIT => false,
            libc::FUTEX_WAIT_BITSET => true,
            _ => self.refuse("uses a rare operation of `futex`"),
        };
        let clock = if operation & libc::FUTEX_CLOCK_REALTIME == 0 { Clock::Monotonic } else { Clock::Wall };

        let time = self.node.context.memory.get_optional(time)?.map(from_timespec).transpose()?;
        Ok(time.map(|time| if is_absolute { time.saturating_sub(clock.now()) } else { time }))
    }
}
