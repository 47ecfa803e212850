//! Has the wakers of tokio's tasks report their clones, so that an explanation can name the `.await` at which a poll has ended.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Poll, RawWaker, RawWakerVTable};

use sim_io::runtime::freedom;
use tokio::runtime::Builder;

use super::symbols::Symbols;

type CloneFunction = unsafe fn(*const ()) -> RawWaker;
type Words = [usize; size_of::<RawWakerVTable>() / size_of::<usize>()];

static ORIGINAL: OnceLock<CloneFunction> = OnceLock::new();

/// # Safety
/// As for the function that it replaces.
unsafe fn reporting_clone(task: *const ()) -> RawWaker {
    freedom::note_use_of_waker();
    // SAFETY: the caller keeps the contract of the original.
    unsafe { ORIGINAL.get().expect("it is set before the table changes")(task) }
}

/// After the constants have been made writable. Without a result, explanations lack some lines.
pub(super) fn install(symbols: &Symbols) -> Option<()> {
    let runtime = Builder::new_current_thread().build().ok()?;
    let of_task = std::future::poll_fn(|cx| Poll::Ready(std::ptr::from_ref(cx.waker().vtable()) as usize));
    let table = runtime.block_on(runtime.spawn(of_task)).ok().filter(|at| symbols.constants.contains(at))?;

    let replacement = reporting_clone as CloneFunction;
    // SAFETY: a table consists of four function pointers, in an order that this finds out.
    let words = unsafe {
        std::mem::transmute::<RawWakerVTable, Words>(RawWakerVTable::new(replacement, drop, drop, drop))
    };
    let place = words.iter().position(|word| *word == replacement as usize)?;

    // SAFETY: that word of tokio's table is its `clone`, and is writable. Another thread sees the old function or the new, and both work.
    unsafe {
        let slot = AtomicUsize::from_ptr((table as *mut usize).add(place));
        ORIGINAL.set(std::mem::transmute::<usize, CloneFunction>(slot.load(Ordering::Relaxed))).ok()?;
        slot.store(replacement as usize, Ordering::Release);
    }
    Some(())
}
