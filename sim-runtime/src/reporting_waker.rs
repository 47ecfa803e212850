//! A waker that reports each use.
//!
//! A future that waits stores a clone of its waker. At that moment, every `.await` that leads to the wait is on the stack.
#![allow(unsafe_code, reason = "`Wake` does not show when a waker is cloned")]

use std::mem::ManuallyDrop;
use std::task::{Context, Poll, RawWaker, RawWakerVTable, Waker};

static TABLE: RawWakerVTable = RawWakerVTable::new(clone, wake, wake, |_| {});

struct Reporting<'a> {
    waker: &'a Waker,
    report: &'a (dyn Fn() + Sync),
}

/// Calls `poll` with a waker that calls `report` when it is cloned or woken, and is otherwise `waker`. Its clones are those of `waker`.
pub(crate) fn lend(
    waker: &Waker,
    report: &(dyn Fn() + Sync),
    poll: &mut dyn FnMut(&mut Context<'_>) -> Poll<()>,
) -> Poll<()> {
    let reporting = Reporting { waker, report };
    // SAFETY: the functions of the table only read `reporting`, which is `Sync`. The waker is only lent and its clones do not refer
    // to `reporting`, so nothing uses the pointer after this call.
    let lent = unsafe { Waker::new((&raw const reporting).cast(), &TABLE) };
    poll(&mut Context::from_waker(&lent))
}

/// # Safety
/// `data` is that of the waker in [`lend`].
unsafe fn used<'a>(data: *const ()) -> &'a Waker {
    // SAFETY: by the contract of this function.
    let reporting = unsafe { &*data.cast::<Reporting<'a>>() };
    (reporting.report)();
    reporting.waker
}

unsafe fn clone(data: *const ()) -> RawWaker {
    // SAFETY: only that waker has this function in its table.
    let clone = ManuallyDrop::new(unsafe { used(data) }.clone());
    RawWaker::new(clone.data(), clone.vtable())
}

unsafe fn wake(data: *const ()) {
    // SAFETY: as above.
    unsafe { used(data) }.wake_by_ref();
}
