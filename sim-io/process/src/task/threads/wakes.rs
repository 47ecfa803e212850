//! The wakers of the threads of a node, which all lead to its one task.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Wake, Waker};

#[derive(Default)]
struct State {
    /// The numbers of the threads whose wakers were called.
    threads: Vec<usize>,
    /// That of the node's task, while no thread is ready.
    task: Option<Waker>,
}

#[derive(Clone, Default)]
pub(super) struct Wakes(Arc<Mutex<State>>);

impl Wakes {
    pub(super) fn waker_of(&self, thread: usize) -> Waker {
        Arc::new(ThreadWaker { thread, wakes: self.clone() }).into()
    }

    /// The next wake of a thread also calls `task`.
    pub(super) fn pass_to(&self, task: Option<&Waker>) {
        self.lock().task = task.cloned();
    }

    pub(super) fn take(&self) -> Vec<usize> {
        std::mem::take(&mut self.lock().threads)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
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
        if let Some(task) = state.task.take() {
            drop(state);
            task.wake();
        }
    }
}
