//! The futexes of a node with threads. No other run shares its locks, so a wait ends only with a wake or its time, as in Linux.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use sim_runtime::time::timeout;

use crate::abi::{Errno, Result};

struct Sleeper {
    address: u64,
    is_woken: Cell<bool>,
    waker: Cell<Option<Waker>>,
}

/// The oldest sleeper comes first.
#[derive(Default)]
pub(in crate::task) struct Futexes(RefCell<Vec<Rc<Sleeper>>>);

impl Futexes {
    pub(in crate::task) async fn wait(&self, address: u64, limit: Option<Duration>) -> Result<()> {
        let sleeper = Rc::new(Sleeper { address, is_woken: Cell::new(false), waker: Cell::new(None) });
        self.0.borrow_mut().push(sleeper.clone());
        let wake = poll_fn(|cx| {
            if sleeper.is_woken.get() {
                return Poll::Ready(());
            }
            sleeper.waker.set(Some(cx.waker().clone()));
            Poll::Pending
        });

        match limit {
            Some(limit) => _ = timeout(limit, wake).await,
            None => wake.await,
        }
        if sleeper.is_woken.get() {
            return Ok(());
        }
        self.0.borrow_mut().retain(|other| !Rc::ptr_eq(other, &sleeper));
        Err(Errno(libc::ETIMEDOUT))
    }

    /// Returns the number of woken threads.
    pub(in crate::task) fn wake(&self, address: u64, most: u32) -> u32 {
        // Only `malloc` can call this while the list changes, and no thread sleeps on its lock.
        let Ok(mut sleepers) = self.0.try_borrow_mut() else { return 0 };
        let mut woken = 0;
        while woken < most
            && let Some(place) = sleepers.iter().position(|sleeper| sleeper.address == address)
        {
            let sleeper = sleepers.remove(place);
            sleeper.is_woken.set(true);
            if let Some(waker) = sleeper.waker.take() {
                waker.wake();
            }
            woken += 1;
        }
        woken
    }
}
