//! The current world of a thread, in a thread-local slot. Free functions find it there.
//!
//! The slot is set while a world runs, is built or is dropped, and holds what it held before afterwards.
//! Inside the crates of this repository, code takes a [`Handle`] instead.

use std::cell::{Cell, RefCell};
use std::mem::ManuallyDrop;
use std::rc::Rc;

use crate::export::{Exported, export};
use crate::guest;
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
    static REPORTS_NEEDS: Cell<bool> = const { Cell::new(false) };
    static HAS_LACKED_WORLD: Cell<bool> = const { Cell::new(false) };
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
    note_need();
    let Some(world) = try_current() else { panic_without_world() };
    world
}

/// Ends a function that needs a world, and finds none.
///
/// The payload is a text, which `#[should_panic]` and every panic hook can show. The program may turn it into any other failure, so
/// the thread and the run of a node process keep the fact themselves.
#[cold]
#[track_caller]
pub(crate) fn panic_without_world() -> ! {
    HAS_LACKED_WORLD.set(true);
    export(|| Exported::LackOfWorld);
    panic!("no simulation runs on this thread: call this from a task of a World")
}

/// Whether a function has panicked on this thread for lack of a world, since the last call of this one.
pub fn take_lack_of_world() -> bool {
    HAS_LACKED_WORLD.take()
}

/// The caller is a function that works only in a simulation.
#[inline]
pub(crate) fn note_need() {
    #[cold]
    fn note() {
        // The simulator also calls such functions, when it answers a system call.
        sim_guard::watch::if_watched(|| {
            REPORTS_NEEDS.set(false);
            guest::hooks().inspect(|hooks| (hooks.on_need)());
        });
    }
    if REPORTS_NEEDS.get() {
        note();
    }
}

/// From now on, the hooks of the calling guest hear of a function that works only in a simulation, such as our `sleep`.
pub fn report_needs() {
    REPORTS_NEEDS.set(true);
}

/// A number that is greater while code of the simulator uses the world of this thread than before and after.
#[inline]
pub fn uses_of_world() -> usize {
    CURRENT.with(|slot| match slot.try_borrow_mut() {
        Ok(slot) => match &*slot {
            Some(world) => Rc::strong_count(&world.core),
            None => 0,
        },
        Err(_) => uses_while_lent(slot),
    })
}

#[cold]
fn uses_while_lent(slot: &RefCell<Option<Handle>>) -> usize {
    let slot = slot.try_borrow();
    1 + slot.ok().and_then(|slot| slot.as_ref().map(|world| Rc::strong_count(&world.core))).unwrap_or(0)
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
