//! Counts the waits of a marked future, and says when it is to be dropped.
//!
//! A *wait* begins when the future returns `Pending` for the first time, or after it was woken. A task also polls it when something
//! else has woken the task, as within a `join`. Those polls do not count, so the future gets a waker of its own.
//!
//! The poll that reaches the chosen wait gets a waker that reports its clones, so that an explanation can name the `.await`s.

use std::borrow::Cow;
use std::panic::Location;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};

use super::fate::{Fate, Reply, Report, Stage, Strike};
use crate::frames::with_slashes;
use crate::reporting_waker;

/// The name of the function below which a stack has no frame of the marked future.
pub(super) const MARK_FRAME: &str = "poll_watched";

#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Ending {
    Finished,
    Dropped,
}

pub(super) struct Watch {
    fate: Fate,
    /// The waits that have begun.
    waits: u64,
    relay: Arc<Relay>,
}

/// Passes wakes on to the task.
struct Relay {
    task: Mutex<Waker>,
    is_woken: AtomicBool,
}

impl Relay {
    fn task(&self) -> MutexGuard<'_, Waker> {
        self.task.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Wake for Relay {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Ordering::Release);
        let task = self.task().clone();
        task.wake();
    }
}

impl Watch {
    /// Asks the run about a future of this type. `None` if it is spared.
    pub(super) fn begin(
        place: &'static Location<'static>,
        future: &'static str,
        task: &Waker,
    ) -> Option<Box<Self>> {
        let (file, future) = (with_slashes(place.file()), Cow::Borrowed(future));
        let Reply::Watch(fate) = Report::Begins { file, line: place.line(), future }.send() else {
            return None;
        };

        let relay = Arc::new(Relay { task: Mutex::new(task.clone()), is_woken: AtomicBool::new(true) });
        Some(Box::new(Self { fate, waits: 0, relay }))
    }

    #[inline(never)]
    pub(super) fn poll_watched(
        &mut self,
        task: &Waker,
        poll: &mut dyn FnMut(&mut Context<'_>) -> Poll<()>,
    ) -> Poll<Ending> {
        self.relay.task().clone_from(task);
        let is_woken = self.relay.is_woken.swap(false, Ordering::AcqRel);
        let is_due = self.stage_at(self.waits).is_some_and(|stage| is_woken || stage == Stage::AfterTurn);
        if is_due && self.may_drop(is_woken) {
            return Poll::Ready(Ending::Dropped);
        }

        let waker = Waker::from(self.relay.clone());
        let next_stage = self.stage_at(self.waits + 1);
        let key = self.fate.key;
        let result = match next_stage {
            Some(_) => reporting_waker::lend(&waker, &|| _ = Report::Stands { key }.send(), poll),
            None => poll(&mut Context::from_waker(&waker)),
        };
        if result.is_ready() || !is_woken {
            return result.map(|()| Ending::Finished);
        }

        self.waits += 1;
        if self.fate.reports_waits {
            Report::Waits { key: self.fate.key, wait: self.waits }.send();
        }
        match next_stage {
            Some(Stage::AtOnce) if self.may_drop(false) => return Poll::Ready(Ending::Dropped),
            Some(Stage::AfterTurn) => task.wake_by_ref(),
            _ => {}
        }
        Poll::Pending
    }

    /// When the future is dropped within its wait with this number, if it is.
    fn stage_at(&self, number: u64) -> Option<Stage> {
        self.fate.strike.filter(|strike| strike.wait == number).map(|Strike { stage, .. }| stage)
    }

    /// The faults may have ended since the future began.
    fn may_drop(&mut self, is_woken: bool) -> bool {
        let Some(strike) = self.fate.strike.take() else { return false };
        Report::Due { key: self.fate.key, strike, is_woken }.send() == Reply::Drop
    }
}
