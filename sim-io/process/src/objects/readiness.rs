//! Events of objects, and the queue of those who wait for them.

use std::cell::RefCell;
use std::future::poll_fn;
use std::rc::Weak;
use std::task::{Poll, Waker};

bitflags::bitflags! {
    /// The bits of `poll` and `epoll`.
    #[derive(Copy, Clone, PartialEq, Eq, Default, Debug)]
    pub(crate) struct Events: u32 {
        const IN = (libc::EPOLLIN | libc::EPOLLRDNORM) as u32;
        const OUT = (libc::EPOLLOUT | libc::EPOLLWRNORM) as u32;
        const PRI = libc::EPOLLPRI as u32;
        const ERR = libc::EPOLLERR as u32;
        const HUP = libc::EPOLLHUP as u32;
        const RDHUP = libc::EPOLLRDHUP as u32;
    }
}

impl Events {
    /// These events if `condition` holds, and otherwise none.
    pub(crate) fn when(self, condition: bool) -> Self {
        if condition { self } else { Self::empty() }
    }
}

/// Learns of every edge of an object.
pub(crate) trait Watcher {
    /// Must not call the object, which may be borrowed.
    fn notify(&self, events: Events);
}

/// The threads and watchers that wait for a change of one object.
#[derive(Default)]
pub(crate) struct WaitQueue {
    wakers: RefCell<Vec<Waker>>,
    watchers: RefCell<Vec<Weak<dyn Watcher>>>,
}

impl WaitQueue {
    /// Wakes `waker` at the next edge.
    pub(crate) fn wait(&self, waker: &Waker) {
        let wakers = &mut *self.wakers.borrow_mut();
        if wakers.is_empty() || !wakers.iter().any(|known| known.will_wake(waker)) {
            wakers.push(waker.clone());
        }
    }

    /// Calls `attempt` now and after each edge, until it has a result.
    pub(crate) async fn until<T>(&self, mut attempt: impl FnMut() -> Option<T>) -> T {
        poll_fn(|cx| match attempt() {
            Some(result) => Poll::Ready(result),
            None => {
                self.wait(cx.waker());
                Poll::Pending
            }
        })
        .await
    }

    /// Tells `watcher` of every edge until it is dropped.
    pub(crate) fn subscribe(&self, watcher: Weak<dyn Watcher>) {
        let mut watchers = self.watchers.borrow_mut();
        watchers.retain(|watcher| watcher.strong_count() > 0);
        watchers.push(watcher);
    }

    /// Reports one edge. Without events it only wakes the waiting threads.
    pub(crate) fn notify(&self, events: Events) {
        // Nearly all queues have at most one waker and one watcher, which need no list.
        let count = self.wakers.borrow().len();
        if count > 1 {
            self.wakers.take().into_iter().for_each(Waker::wake);
        } else if count == 1 {
            let waker = self.wakers.borrow_mut().swap_remove(0);
            waker.wake();
        }

        let watchers = self.watchers.borrow();
        match watchers.as_slice() {
            [] => {}
            [only] => {
                let Some(watcher) = only.upgrade() else { return };
                drop(watchers);
                watcher.notify(events);
            }
            all => {
                let alive: Vec<_> = all.iter().filter_map(Weak::upgrade).collect();
                drop(watchers);
                alive.iter().for_each(|watcher| watcher.notify(events));
            }
        }
    }
}
