//! Replaces the functions of the wakers in our own process, but for those of tokio, so that each call can be noted.
//!
//! The tables stay replaced for the rest of the process.
//! Invariant: a replacement makes no atomic operation, since a thread could switch there.

use std::fs::File;
use std::mem::transmute;
use std::sync::Once;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::RawWaker;

use sim_runtime::waits::passive::WakerUse;

use super::memory::page_bytes;
use super::wakers::{FUNCTIONS, Wakers};

type CloneFunction = unsafe fn(*const ()) -> RawWaker;
type OtherFunction = unsafe fn(*const ());

/// A function gets no table, so each needs its own replacement. With more tables, the waits of some tasks are not shown.
const MOST_TABLES: usize = 64;

/// By the number of a table. A row is written before its table is replaced, and never again.
static mut ORIGINALS: [[usize; 4]; MOST_TABLES] = [[0; 4]; MOST_TABLES];

/// It is written before any table is replaced, and never again.
static mut ON_CALL: fn(WakerUse, *const ()) = |_, _| {};

macro_rules! replacements {
    ($($eights:literal)*) => { [$(
        replacement::<{ $eights * 8 }>(), replacement::<{ $eights * 8 + 1 }>(), replacement::<{ $eights * 8 + 2 }>(),
        replacement::<{ $eights * 8 + 3 }>(), replacement::<{ $eights * 8 + 4 }>(), replacement::<{ $eights * 8 + 5 }>(),
        replacement::<{ $eights * 8 + 6 }>(), replacement::<{ $eights * 8 + 7 }>(),
    )*] };
}

const REPLACEMENTS: [(CloneFunction, [OtherFunction; 3]); MOST_TABLES] = replacements!(0 1 2 3 4 5 6 7);

const fn replacement<const TABLE: usize>() -> (CloneFunction, [OtherFunction; 3]) {
    // SAFETY: each calls the function that it replaces, whose contract the caller keeps.
    let clone = |data| unsafe { transmute::<usize, CloneFunction>(note(TABLE, 0, data))(data) };
    (clone, [|data| pass_on(TABLE, 1, data), |data| pass_on(TABLE, 2, data), |data| pass_on(TABLE, 3, data)])
}

#[inline(never)]
fn pass_on(table: usize, function: usize, data: *const ()) {
    // SAFETY: only the replacement of that function comes here, whose caller keeps its contract.
    unsafe { transmute::<usize, OtherFunction>(note(table, function, data))(data) }
}

/// Returns the original function.
#[inline(never)]
fn note(table: usize, function: usize, data: *const ()) -> usize {
    // SAFETY: see the statics.
    let (on_call, original) = unsafe { (ON_CALL, ORIGINALS[table][function]) };
    on_call(FUNCTIONS[function], data);
    original
}

/// From now on, `on_call` gets each call with the data of its waker. Only the first call of this function has an effect.
pub(crate) fn replace(on_call: fn(WakerUse, *const ())) {
    static REPLACED: Once = Once::new();
    REPLACED.call_once(|| {
        // SAFETY: see the static.
        unsafe { ON_CALL = on_call };
        replace_tables();
    });
}

#[expect(clippy::disallowed_methods, reason = "the executable is a real file")]
fn replace_tables() -> Option<()> {
    let wakers = Wakers::of(&File::open("/proc/self/exe").ok()?)?;
    // SAFETY: only integers.
    let base = unsafe { libc::getauxval(libc::AT_ENTRY) }.checked_sub(wakers.entry)?;

    let tables = wakers.tables.iter().filter(|table| !table.is_of_tokio);
    for (number, (table, (clone, [wake, wake_by_ref, drop]))) in tables.zip(REPLACEMENTS).enumerate() {
        let address = base + table.address;
        let page = address / page_bytes() * page_bytes();
        let len = (address - page) as usize + size_of::<[usize; 4]>();
        // SAFETY: more access to the executable's own data harms no code.
        if unsafe { libc::mprotect(page as _, len, libc::PROT_READ | libc::PROT_WRITE) } != 0 {
            return None;
        }

        let words = address as *mut usize;
        // SAFETY: the table is writable. Another thread sees the old function or the new, and both work.
        unsafe {
            ORIGINALS[number] = words.cast::<[usize; 4]>().read();
            for (index, function) in
                [clone as usize, wake as usize, wake_by_ref as usize, drop as usize].into_iter().enumerate()
            {
                AtomicUsize::from_ptr(words.add(index)).store(function, Ordering::Release);
            }
        }
    }
    Some(())
}
