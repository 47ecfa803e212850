//! The tasks that wait for one direction of a socket. tokio would remember only the last of them.
//!
//! Invariant: the wakers of tasks that have stopped waiting do not pile up at a silent socket.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::time::{Duration, Instant};

/// With this many wakers, all are woken, at most once in the period: tasks that still wait register again.
const SWEEP_FROM: usize = 64;
const SWEEP_PERIOD: Duration = Duration::from_secs(1);

pub(super) struct Waiters {
    shared: Arc<Shared>,
    /// Wakes all of them.
    all: Waker,
}

#[derive(Default)]
struct Shared(Mutex<List>);

#[derive(Default)]
struct List {
    wakers: Vec<Waker>,
    swept: Option<Instant>,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, List> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Wake for Shared {
    fn wake(self: Arc<Self>) {
        let wakers = std::mem::take(&mut self.lock().wakers);
        wakers.into_iter().for_each(Waker::wake);
    }
}

impl Waiters {
    pub(super) fn new() -> Self {
        let shared = Arc::new(Shared::default());
        Self { all: shared.clone().into(), shared }
    }

    /// Polls the socket for the task of `cx`, which is woken with all others that wait.
    pub(super) fn poll<T>(
        &self,
        cx: &Context<'_>,
        poll: impl FnOnce(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        // Before the poll, which may wake at once.
        let is_new = self.add(cx.waker());
        let polled = poll(&mut Context::from_waker(&self.all));
        // A waker that was known may stand for another future of the same task.
        if polled.is_ready() && is_new {
            self.shared.lock().wakers.retain(|known| !known.will_wake(cx.waker()));
        }
        polled
    }

    /// Returns whether the waker is new.
    fn add(&self, waker: &Waker) -> bool {
        let mut list = self.shared.lock();
        if list.wakers.iter().any(|known| known.will_wake(waker)) {
            return false;
        }
        let mut swept = Vec::new();
        if list.wakers.len() >= SWEEP_FROM && list.swept.is_none_or(|at| at.elapsed() >= SWEEP_PERIOD) {
            list.swept = Some(Instant::now());
            swept = std::mem::take(&mut list.wakers);
        }
        list.wakers.push(waker.clone());
        drop(list);
        swept.into_iter().for_each(Waker::wake);
        true
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    struct Task(Arc<AtomicUsize>);

    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[test]
    fn a_crowd_at_a_silent_socket_is_woken_and_forgotten() {
        let (waiters, wakes) = (Waiters::new(), Arc::new(AtomicUsize::new(0)));
        for _ in 0..=SWEEP_FROM {
            let waker = Arc::new(Task(wakes.clone())).into();
            assert!(waiters.poll(&Context::from_waker(&waker), |_| Poll::<()>::Pending).is_pending());
        }
        assert_eq!((wakes.load(Ordering::Relaxed), waiters.shared.lock().wakers.len()), (SWEEP_FROM, 1));
    }
}
