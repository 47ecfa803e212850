//! The current world of a thread, in a thread-local slot. Free functions find it there.
//!
//! The slot is set while a world runs, is built or is dropped, and holds what it held before afterwards.
//! Inside the crates of this repository, code takes a [`Handle`] instead.

use std::cell::RefCell;
use std::mem::ManuallyDrop;
use std::rc::Rc;

use crate::handle::Handle;
use crate::process_exit;
use crate::world::Core;

/// Notices that its thread ends while a world is current.
struct ExitWatch;

impl Drop for ExitWatch {
    /// A thread ends in the middle of a run only when the program calls `exit`, which runs the thread's destructors.
    fn drop(&mut self) {
        if let Some(handle) = replace(None).filter(|handle| !handle.is_real()) {
            process_exit::end_process(&handle.core, "exit", false);
        }
    }
}

thread_local! {
    // A slot with a destructor checks at each access that it is alive: 3 instructions and a cold call, twice a step.
    static CURRENT: ManuallyDrop<RefCell<Option<Handle>>> = const { ManuallyDrop::new(RefCell::new(None)) };
    static EXIT_WATCH: ExitWatch = const { ExitWatch };
}

pub(crate) fn replace(world: Option<Handle>) -> Option<Handle> {
    CURRENT.with(|slot| slot.replace(world))
}

/// Makes a world the current one until it is dropped.
pub(crate) struct Entered {
    before: Option<Handle>,
}

pub(crate) fn enter(core: &Rc<Core>) -> Entered {
    // The first access registers the destructor.
    EXIT_WATCH.with(|_| {});

    Entered { before: replace(Some(Handle::of(core.clone()))) }
}

/// Leaves the current world until the result is dropped.
pub(crate) fn leave() -> Entered {
    Entered { before: replace(None) }
}

impl Drop for Entered {
    fn drop(&mut self) {
        let before = self.before.take();
        // The world that leaves is dropped outside the borrow: its drop may ask for the current one.
        drop(replace(before));
    }
}

/// The world that runs on this thread.
///
/// # Panics
/// When there is none.
#[inline]
#[track_caller]
pub(crate) fn current() -> Handle {
    try_current().expect("no simulation runs on this thread: call this from a task of a World")
}

#[inline]
pub(crate) fn try_current() -> Option<Handle> {
    CURRENT.with(|slot| slot.borrow().clone())
}

/// Lends the world that runs on this thread, if any. `f` must not enter or leave a world, nor run code that might.
#[inline]
pub(crate) fn with<R>(f: impl FnOnce(&Handle) -> R) -> Option<R> {
    CURRENT.with(|slot| slot.borrow().as_ref().map(f))
}
