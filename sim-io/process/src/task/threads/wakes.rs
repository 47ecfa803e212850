//! The wakers of the threads of a node, which all lead to its one task.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Wake, Waker};

#[derive(Default)]
struct State {
    /// The numbers of the threads whose wakers were called.
    threads: Vec<usize>,
    /// That of the node's task, while no thread is ready.
    task: Option<Waker>,
}

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    /// Whether [`State::threads`] has any. Each switch and each system call asks, and without optimisation the lock is dear.
    has_threads: AtomicBool,
}

#[derive(Clone, Default)]
pub(super) struct Wakes(Arc<Shared>);

impl Wakes {
    pub(super) fn waker_of(&self, thread: usize) -> Waker {
        Arc::new(ThreadWaker { thread, wakes: self.clone() }).into()
    }

    /// The next wake of a thread also calls `task`.
    pub(super) fn pass_to(&self, task: Option<&Waker>) {
        self.lock().task = task.cloned();
    }

    /// `None` if no waker was called.
    pub(super) fn take(&self) -> Option<Vec<usize>> {
        if !self.0.has_threads.load(Ordering::Relaxed) {
            return None;
        }
        let mut state = self.lock();
        self.0.has_threads.store(false, Ordering::Relaxed);
        Some(std::mem::take(&mut state.threads))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct ThreadWaker {
    thread: usize,
    wakes: Wakes,
}

impl Wake for ThreadWaker {
    fn wake(self: Arc<Self>) {
        let mut state = self.wakes.lock();
        state.threads.push(self.thread);
        self.wakes.0.has_threads.store(true, Ordering::Relaxed);
        if let Some(task) = state.task.take() {
            drop(state);
            task.wake();
        }
    }
}
