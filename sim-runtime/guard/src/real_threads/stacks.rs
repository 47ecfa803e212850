//! The stacks of the calls that have started the latest threads outside all runs.
#![allow(unsafe_code, reason = "only libc announces a fork")]

use std::backtrace::Backtrace;
use std::cell::Cell;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError};

use super::{MOST_LISTED, RealThread};
use crate::watch::has_process_clock;

type Stacks = VecDeque<(RealThread, Arc<Backtrace>)>;

static STACKS: Mutex<Stacks> = Mutex::new(VecDeque::new());

thread_local! {
    static HELD_FOR_FORK: Cell<Option<MutexGuard<'static, Stacks>>> = const { Cell::new(None) };
}

fn stacks() -> MutexGuard<'static, Stacks> {
    STACKS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The caller has just started `thread`.
pub(super) fn note(thread: RealThread) {
    static HAS_HANDLERS: Once = Once::new();
    // SAFETY: the handlers are functions of this executable.
    HAS_HANDLERS.call_once(|| _ = unsafe { libc::pthread_atfork(Some(hold), Some(release), Some(release)) });

    let mut stacks = stacks();
    stacks.truncate(MOST_LISTED - 1);
    stacks.push_front((thread, Arc::new(Backtrace::force_capture())));
}

pub(super) fn of(thread: RealThread) -> Option<Arc<Backtrace>> {
    stacks().iter().find(|(started, _)| *started == thread).map(|(_, stack)| stack.clone())
}

/// A capture holds a lock of std, which a node process must not inherit from another test.
extern "C" fn hold() {
    if !has_process_clock() {
        HELD_FOR_FORK.set(Some(stacks()));
    }
}

extern "C" fn release() {
    if !has_process_clock() {
        HELD_FOR_FORK.take();
    }
}
