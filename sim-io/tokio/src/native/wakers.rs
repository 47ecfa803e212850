//! Has wakers report their use, so that a report can name the `.await` at which a poll has ended.
//!
//! The wakers of tokio's tasks always report their clones. The rest is replaced only once a run is examined, which few processes see.

use std::mem::transmute;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Once, OnceLock};
use std::task::{Poll, RawWaker, Waker};

use sim_io::runtime::waits;
use sim_tasks::freedoms;
use sim_tasks::layout::header::{COMPLETE, RUNNING};
use sim_tasks::layout::{WakerKind, WakerTable};
use tokio::runtime::Builder;

use super::EXECUTABLE;
use super::raw_task::RawTask;

type CloneFunction = unsafe fn(*const ()) -> RawWaker;
type WakeFunction = unsafe fn(*const ());

struct Original {
    clone: CloneFunction,
    wake_by_ref: WakeFunction,
    table: &'static WakerTable,
    shows_completion: bool,
}

static ORIGINAL: OnceLock<Original> = OnceLock::new();

fn original() -> &'static Original {
    ORIGINAL.get().expect("it is set before the table changes")
}

/// # Safety
/// As for the function that it replaces.
unsafe fn reporting_clone(task: *const ()) -> RawWaker {
    freedoms::note_use_of_waker();
    super::work::note_clone();
    super::threads::note_clone();
    // SAFETY: the caller keeps the contract of the original.
    unsafe { tracked((original().clone)(task), false) }
}

/// # Safety
/// As for the function that it replaces.
unsafe fn reporting_wake(task: *const ()) {
    waits::note_self_wake(Some(task.addr()));
    // SAFETY: the caller keeps the contract of the original.
    unsafe { (original().wake_by_ref)(task) }
}

/// # Safety
/// `clone` keeps the contract of [`RawWaker`].
#[inline(always)]
unsafe fn tracked(clone: RawWaker, is_nested: bool) -> RawWaker {
    // SAFETY: says the caller.
    let waker = std::mem::ManuallyDrop::new(waits::track(unsafe { Waker::from_raw(clone) }, is_nested));
    RawWaker::new(waker.data(), waker.vtable())
}

/// A `FuturesUnordered` has a table of wakers for each type of future. A function gets no table, so each needs its own replacement.
static NESTED_ORIGINALS: [AtomicUsize; NESTED_CLONES.len()] = [const { AtomicUsize::new(0) }; _];

macro_rules! nested_clones {
    ($($tens:literal)*) => { [$(
        nested_clone::<{ $tens * 8 }>, nested_clone::<{ $tens * 8 + 1 }>, nested_clone::<{ $tens * 8 + 2 }>,
        nested_clone::<{ $tens * 8 + 3 }>, nested_clone::<{ $tens * 8 + 4 }>, nested_clone::<{ $tens * 8 + 5 }>,
        nested_clone::<{ $tens * 8 + 6 }>, nested_clone::<{ $tens * 8 + 7 }>,
    )*] };
}

/// With more types, the waits within some sets are shown as a wait for the whole set.
const NESTED_CLONES: [CloneFunction; 128] = nested_clones!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15);

/// # Safety
/// As for the function that it replaces.
unsafe fn nested_clone<const NUMBER: usize>(data: *const ()) -> RawWaker {
    // SAFETY: says the caller.
    unsafe { clone_nested(NUMBER, data) }
}

/// # Safety
/// As for the original with this `number`.
#[inline(never)]
unsafe fn clone_nested(number: usize, data: *const ()) -> RawWaker {
    // SAFETY: the original is stored before its replacement is, and the caller keeps its contract.
    unsafe {
        let original = transmute::<usize, CloneFunction>(NESTED_ORIGINALS[number].load(Ordering::Acquire));
        tracked(original(data), true)
    }
}

/// # Safety
/// `waker` is that of a task of tokio.
unsafe fn state_of(waker: &Waker) -> u64 {
    // SAFETY: the waker keeps the header alive, which has at least one word.
    unsafe { AtomicU64::from_ptr(waker.data().cast_mut().cast()) }.load(Ordering::Acquire)
        & (RUNNING | COMPLETE)
}

/// Without a result, explanations lack some lines, and hangs their tasks.
pub(super) fn install() -> Option<()> {
    let runtime = Builder::new_current_thread().build().ok()?;
    // SAFETY: it is the waker of a task.
    let of_task =
        std::future::poll_fn(|cx| Poll::Ready((cx.waker().clone(), unsafe { state_of(cx.waker()) })));
    let (waker, state_in_poll) = runtime.block_on(runtime.spawn(of_task)).ok()?;

    // Another copy of tokio has a table of its own.
    let address = std::ptr::from_ref(waker.vtable()).addr();
    let table =
        EXECUTABLE.tables.wakers.iter().find(|table| EXECUTABLE.loaded(table.clone.source) == address)?;

    // SAFETY: those words of tokio's table are its `clone` and its `wake_by_ref`, and the waker is that of a task.
    unsafe {
        let original = Original {
            clone: transmute::<usize, CloneFunction>(EXECUTABLE.loaded(table.clone.value)),
            wake_by_ref: transmute::<usize, WakeFunction>(EXECUTABLE.loaded(table.wake_by_ref.value)),
            table,
            shows_completion: state_in_poll == RUNNING && state_of(&waker) == COMPLETE,
        };
        ORIGINAL.set(original).ok()?;
        EXECUTABLE.replace(table.clone, reporting_clone as CloneFunction as usize);
    }
    Some(())
}

/// Has all wakers that we know report their use. Returns whether the tasks of this tokio can be examined.
pub(super) fn prepare_examination() -> bool {
    static REPLACED: Once = Once::new();

    let Some(original) = ORIGINAL.get().filter(|original| original.shows_completion) else { return false };
    REPLACED.call_once(|| {
        // SAFETY: it calls the original function.
        unsafe { EXECUTABLE.replace(original.table.wake_by_ref, reporting_wake as WakeFunction as usize) };

        let clones = EXECUTABLE.symbols.clones.iter().filter(|(_, kind)| *kind == WakerKind::Nested);
        for (number, (function, _)) in clones.take(NESTED_CLONES.len()).enumerate() {
            NESTED_ORIGINALS[number].store(EXECUTABLE.loaded(*function), Ordering::Release);
            for table in EXECUTABLE.tables.wakers.iter().filter(|table| table.clone.value == *function) {
                // SAFETY: it calls the function that was just stored.
                unsafe { EXECUTABLE.replace(table.clone, NESTED_CLONES[number] as usize) };
            }
        }
    });
    true
}

/// A waker that keeps its task allocated, and reports nothing.
pub(super) struct TaskWaker(pub(super) Waker);

impl TaskWaker {
    /// `None` if the wakers of its tokio are not known.
    pub(super) fn of(task: &RawTask) -> Option<Self> {
        task.header()?;
        // SAFETY: `task` is such a reference, with the layout that we know.
        ORIGINAL
            .get()
            .filter(|original| original.shows_completion)
            .map(|_| unsafe { Self::of_task(task.address()) })
    }

    /// # Safety
    /// `address` is that of the header of a task to which the caller has a reference.
    pub(super) unsafe fn of_task(address: usize) -> Self {
        // SAFETY: the data of a task's waker is that address.
        Self(unsafe { Waker::from_raw((original().clone)(address as *const ())) })
    }

    pub(super) fn has_ended(&self) -> bool {
        // SAFETY: it is the waker of a task.
        unsafe { state_of(&self.0) & COMPLETE != 0 }
    }
}
