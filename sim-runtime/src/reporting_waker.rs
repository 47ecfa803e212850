//! A waker that reports each use.
//!
//! A future that waits stores a clone of its waker. At that moment, every `.await` that leads to the wait is on the stack.
#![allow(unsafe_code, reason = "`Wake` does not show when a waker is cloned")]

use std::mem::ManuallyDrop;
use std::task::{Context, Poll, RawWaker, RawWakerVTable, Waker};

static TABLE: RawWakerVTable = RawWakerVTable::new(clone, wake, wake, |_| {});

struct Reporting<'a> {
    waker: &'a Waker,
    on_wake: &'a (dyn Fn() + Sync),
    on_clone: &'a (dyn Fn(Waker) -> Waker + Sync),
}

/// Calls `poll` with a waker that calls `report` when it is cloned or woken, and is otherwise `waker`. Its clones are those of `waker`.
pub fn lend(
    waker: &Waker,
    report: &(dyn Fn() + Sync),
    poll: &mut dyn FnMut(&mut Context<'_>) -> Poll<()>,
) -> Poll<()> {
    let on_clone = |clone| {
        report();
        clone
    };
    lend_with(waker, report, &on_clone, poll)
}

/// The same with a function for each kind of use. `on_clone` may replace the clone.
pub(crate) fn lend_with(
    waker: &Waker,
    on_wake: &(dyn Fn() + Sync),
    on_clone: &(dyn Fn(Waker) -> Waker + Sync),
    poll: &mut dyn FnMut(&mut Context<'_>) -> Poll<()>,
) -> Poll<()> {
    let reporting = Reporting { waker, on_wake, on_clone };
    // SAFETY: the functions of the table only read `reporting`, which is `Sync`. The waker is only lent and its clones do not refer
    // to `reporting`, so nothing uses the pointer after this call.
    let lent = unsafe { Waker::new((&raw const reporting).cast(), &TABLE) };
    poll(&mut Context::from_waker(&lent))
}

unsafe fn clone(data: *const ()) -> RawWaker {
    // SAFETY: only the waker in `lend_with` has this function in its table.
    let reporting = unsafe { &*data.cast::<Reporting<'_>>() };
    let clone = ManuallyDrop::new((reporting.on_clone)(reporting.waker.clone()));
    RawWaker::new(clone.data(), clone.vtable())
}

unsafe fn wake(data: *const ()) {
    // SAFETY: as above.
    let reporting = unsafe { &*data.cast::<Reporting<'_>>() };
    (reporting.on_wake)();
    reporting.waker.wake_by_ref();
}
