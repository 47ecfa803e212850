//! The threads of a program that can go on, and the choice among them.
//!
//! Invariants: the choice is a condition, so a further call changes no choice of another node or of a later time bucket. Its cost does
//! not depend on the number of threads.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Wake, Waker};

use sim_runtime::Handle;
use sim_runtime::condition::Condition;
use sim_runtime::device::DeviceApi;

use super::{Process, Thread};
use crate::abi::Tid;

/// Which of several threads runs next, by node. Where it is disabled, they run in the order in which they were woken.
const THREAD_ORDER: Condition = Condition::new("thread order");

/// Names a thread for the scheduler: the id that it was born with, which `execve` does not change.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Task(pub(super) Tid);

/// The next step of the scheduler.
pub(crate) enum Work {
    Start(Rc<Thread>),
    Poll(Task),
    /// The thread has ended.
    Remove(Task),
    /// The process has exited or was killed, and still has its threads and descriptors.
    Release(Rc<Process>),
}

#[derive(Default)]
struct Woken {
    threads: VecDeque<Arc<ThreadWaker>>,
    /// Set while the scheduler has nothing to do.
    scheduler: Option<Waker>,
}

fn lock(woken: &Mutex<Woken>) -> MutexGuard<'_, Woken> {
    woken.lock().unwrap_or_else(PoisonError::into_inner)
}

fn wake_scheduler(mut woken: MutexGuard<'_, Woken>) {
    let scheduler = woken.scheduler.take();
    drop(woken);
    scheduler.into_iter().for_each(Waker::wake);
}

struct ThreadWaker {
    task: Task,
    is_queued: AtomicBool,
    woken: Weak<Mutex<Woken>>,
}

impl Wake for ThreadWaker {
    fn wake(self: Arc<Self>) {
        if !self.is_queued.swap(true, Ordering::Relaxed)
            && let Some(woken) = self.woken.upgrade()
        {
            let mut woken = lock(&woken);
            woken.threads.push_back(self);
            wake_scheduler(woken);
        }
    }
}

#[derive(Default)]
pub(crate) struct RunQueue {
    /// Done in order, before any thread runs.
    urgent: RefCell<VecDeque<Work>>,
    woken: Arc<Mutex<Woken>>,
    /// The time bucket of the last choice, and the number of that choice within it.
    last_choice: Cell<(u64, u64)>,
}

impl RunQueue {
    pub(super) fn waker(&self, task: Task) -> Waker {
        Arc::new(ThreadWaker { task, is_queued: AtomicBool::new(false), woken: Arc::downgrade(&self.woken) })
            .into()
    }

    pub(super) fn push(&self, work: Work) {
        self.urgent.borrow_mut().push_back(work);
        wake_scheduler(lock(&self.woken));
    }

    /// Whether no thread waits for its turn.
    pub(crate) fn is_empty(&self) -> bool {
        self.urgent.borrow().is_empty() && lock(&self.woken).threads.is_empty()
    }

    pub(crate) fn next_urgent(&self) -> Option<Work> {
        self.urgent.borrow_mut().pop_front()
    }

    /// With `None`, `scheduler` is woken when there is work again.
    pub(crate) fn next(&self, scheduler: &Waker) -> Option<Work> {
        self.next_urgent().or_else(|| {
            let mut woken = lock(&self.woken);
            woken.scheduler = woken.threads.is_empty().then(|| scheduler.clone());
            let index = match woken.threads.len() {
                0 => return None,
                1 => 0,
                count => self.choose(count),
            };
            let thread = woken.threads.swap_remove_front(index)?;
            thread.is_queued.store(false, Ordering::Relaxed);
            Some(Work::Poll(thread.task))
        })
    }

    /// An index below `count`.
    fn choose(&self, count: usize) -> usize {
        let world = Handle::current();
        let (bucket, (last_bucket, last)) = (THREAD_ORDER.bucket(world.now_ns()), self.last_choice.get());
        let number = if bucket == last_bucket { last + 1 } else { 0 };
        self.last_choice.set((bucket, number));
        let sample = world.sample(THREAD_ORDER, world.owner().node.0.into());
        sample.split(number).range(0, count as u64 - 1) as usize
    }
}
