//! The waker of a call. It only sets a flag: a step or an oracle decides when the call is polled.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Wake, Waker};

/// The waker of the task that runs the sequence, while that sleeps until a call is woken.
#[derive(Default)]
pub(super) struct Sleeper(Mutex<Option<Waker>>);

impl Sleeper {
    pub(super) fn replace(&self, waker: Option<Waker>) -> Option<Waker> {
        std::mem::replace(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner), waker)
    }
}

struct Flag {
    is_woken: AtomicBool,
    /// It grows after the flag is set, and no poll clears it.
    wake_ups: AtomicUsize,
    sleeper: Arc<Sleeper>,
}

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_woken.store(true, Ordering::Release);
        self.wake_ups.fetch_add(1, Ordering::Release);
        if let Some(sleeper) = self.sleeper.replace(None) {
            sleeper.wake();
        }
    }
}

#[derive(Clone)]
pub(super) struct CallWaker {
    flag: Arc<Flag>,
    pub(super) waker: Waker,
}

impl CallWaker {
    pub(super) fn new(sleeper: &Arc<Sleeper>) -> Self {
        let flag = Arc::new(Flag {
            is_woken: AtomicBool::new(false),
            wake_ups: AtomicUsize::new(0),
            sleeper: sleeper.clone(),
        });
        Self { waker: flag.clone().into(), flag }
    }

    pub(super) fn is_woken(&self) -> bool {
        self.flag.is_woken.load(Ordering::Acquire)
    }

    pub(super) fn wake_ups(&self) -> usize {
        self.flag.wake_ups.load(Ordering::Acquire)
    }

    pub(super) fn clear(&self) {
        self.flag.is_woken.store(false, Ordering::Release);
    }
}
