//! Tells for whom an atomic operation is made, by the names of the functions on the stack.
//!
//! ```text
//!   atomic_load ◄─ Mutex::lock ◄─ a function of the test or of a library      the program
//!   atomic_load ◄─ Mutex::lock ◄─ tokio::runtime, std::thread, Arc::drop, ..  the infrastructure
//!   └────── neutral ─────────┘    └─ the first other function decides
//! ```
//!
//! An unwinder takes microseconds for a frame, and a point has less than one. So a table has a byte for each 16 bytes of code, which
//! either decides, or gives the size of a neutral function's frame. Code that an optimiser has inlined counts as that of its caller.
//!
//! Invariant: the table follows from the executable alone, and never changes. A wrong origin only changes the odds of a schedule.

use std::ffi::CStr;
use std::ops::Range;

use sim_binary::{Symbol, SymbolTable, find as find_text};

use super::sites::bytes_at;
use crate::native::fiber::{Caller, Origin};

/// Compilers align functions to this, unless they optimise for size.
const CELL_BYTES: u64 = 16;
const WORD_BYTES: u64 = 8;

/// Any greater entry of the table is the size of a neutral frame in words, with its return address.
const PROGRAM: u8 = 0;
const INFRASTRUCTURE: u8 = 1;

/// A send on a channel of tokio has about ten neutral frames.
const MOST_FRAMES: u32 = 24;

struct Table {
    /// The address of its first cell.
    start: u64,
    cells: &'static [u8],
}

/// It is set before any gate opens.
static mut TABLE: Table = Table { start: 0, cells: &[] };

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Role {
    Program,
    Infrastructure,
    /// It works for its caller.
    Neutral,
}

/// The first row whose path begins that of a function decides. Any other function is of the program. Paths are as symbols write them.
const ROLES: [(&[u8], Role); 27] = [
    (b"4core", Role::Neutral),
    (b"5alloc", Role::Neutral),
    (b"3std6thread5local", Role::Neutral),
    (b"3std6thread", Role::Infrastructure),
    (b"3std3sys6thread", Role::Infrastructure),
    (b"3std2io", Role::Infrastructure),
    // The flag of a poisoned lock.
    (b"3std4sync6poisonNt", Role::Infrastructure),
    (b"3std", Role::Neutral),
    (b"5tokio7runtime", Role::Infrastructure),
    (b"5tokio4task", Role::Infrastructure),
    (b"5tokio4time", Role::Infrastructure),
    (b"5tokio", Role::Neutral),
    // tokio's runtime takes these locks too.
    (b"8lock_api", Role::Neutral),
    (b"11parking_lot", Role::Neutral),
    (b"16parking_lot_core", Role::Neutral),
    (b"7tracing", Role::Infrastructure),
    (b"12tracing_core", Role::Infrastructure),
    (b"18tracing_subscriber", Role::Infrastructure),
    (b"6sim_io", Role::Infrastructure),
    (b"9sim_calls", Role::Infrastructure),
    (b"9sim_guard", Role::Infrastructure),
    (b"9sim_hooks", Role::Infrastructure),
    (b"9sim_tasks", Role::Infrastructure),
    (b"9sim_tokio", Role::Infrastructure),
    (b"10sim_runner", Role::Infrastructure),
    (b"11sim_process", Role::Infrastructure),
    (b"11sim_runtime", Role::Infrastructure),
];

/// The methods of traits in these modules clone and drop an `Arc`, or release a lock. No program looks at their results. Those of the
/// types themselves, such as `Arc::strong_count` and `Mutex::lock`, are neutral.
const MODULES_OF_OWNERS: [&[u8]; 3] = [b"5alloc4sync", b"3std4sync6poison", b"8lock_api"];

impl Role {
    fn of(symbol: &CStr) -> Self {
        let name = symbol.to_bytes();
        // The first crate of a symbol is that of the function. A hash comes before its name, and ends with `_`.
        let (Some(mut at), [b'_', b'R', ..]) = (find_text(symbol, c"Cs"), name) else { return Self::Program };
        while at < name.len() && name[at] != b'_' {
            at += 1;
        }
        let [_, path @ ..] = &name[at..] else { return Self::Program };

        let is_of_trait = matches!(name, [_, _, b'N', b'v', b'X', ..]);
        let is_of_owner = is_of_trait && MODULES_OF_OWNERS.iter().any(|module| begins_with(path, module));
        // The first attempt to take the lock was the program's operation.
        let is_retry = begins_with(path, b"3std3sys4sync") && name.ends_with(b"_contended");
        if is_of_owner || is_retry {
            return Self::Infrastructure;
        }

        let mut rows = ROLES.as_slice();
        while let [(start, role), rest @ ..] = rows {
            if begins_with(path, start) {
                return *role;
            }
            rows = rest;
        }
        Self::Program
    }
}

/// It runs for each row and each of some 200,000 symbols, without optimisation. The first two bytes mostly save the call.
#[inline(always)]
fn begins_with(path: &[u8], start: &[u8]) -> bool {
    matches!((path, start), ([a, b, ..], [c, d, ..]) if *a == *c && *b == *d) && path.starts_with(start)
}

/// The words from the stack pointer in the body of a function up to the end of its return address. `None` unless its first instructions
/// make a frame of a fixed size.
fn frame_words(mut code: &[u8]) -> Option<u8> {
    let mut words = 1;
    loop {
        code = match code {
            // `push`
            [0x50..=0x57, rest @ ..] | [0x41, 0x50..=0x57, rest @ ..] => {
                words += 1;
                rest
            }
            // `mov rbp, rsp`
            [0x48, 0x89, 0xe5, rest @ ..] => rest,
            _ => break,
        };
    }
    words += match *code {
        // `sub rsp, ..`
        [0x48, 0x83, 0xec, bytes @ 0..0x80, ..] => bytes as u64 / WORD_BYTES,
        [0x48, 0x81, 0xec, low, high, 0, 0, ..] => (low as u64 + 256 * high as u64) / WORD_BYTES,
        // `and rsp, ..` aligns the stack, and the other forms of `sub` make huge frames.
        [0x48, 0x81 | 0x83, 0xe4 | 0xec, ..] | [0x49, 0x89, 0xe3, ..] => return None,
        _ => 0,
    };
    // An optimiser can leave the frame to a later part of the function.
    if words > 1 && words <= u8::MAX as u64 { Some(words as u8) } else { None }
}

/// Before any gate opens, and before the jumps replace the first instructions of functions.
///
/// # Safety
/// `symbols` are those of the executable at `base`, whose code is at `text`.
pub(super) unsafe fn find(symbols: &SymbolTable, base: u64, text: &Range<u64>) {
    let start = text.start / CELL_BYTES * CELL_BYTES;
    let cell_of = |address: u64| ((address - start) / CELL_BYTES) as usize;
    let mut cells = vec![PROGRAM; cell_of(text.end) + 1];
    let mut shared_cells = Vec::new();

    for symbol in symbols.iter() {
        let first = base + symbol.address;
        let end = first + symbol.len;
        if symbol.kind() != Symbol::FUNCTION || first == end || first < text.start || end > text.end {
            continue;
        }
        if !first.is_multiple_of(CELL_BYTES) {
            shared_cells.push(cell_of(first));
        }
        let entry = match Role::of(symbols.name(&symbol)) {
            Role::Program => continue,
            Role::Infrastructure => INFRASTRUCTURE,
            // SAFETY: the function is within the code.
            Role::Neutral => frame_words(unsafe { bytes_at(first, symbol.len) }).unwrap_or(PROGRAM),
        };
        cells[cell_of(first)..=cell_of(end - 1)].fill(entry);
    }
    // One function's frame must not be read with the size of another's.
    for cell in shared_cells {
        cells[cell] = PROGRAM;
    }
    // SAFETY: no gate is open, so nothing reads it.
    unsafe { TABLE = Table { start, cells: cells.leak() } };
}

/// On the thread that stands at the point of `caller`.
pub(crate) fn origin_of(caller: Caller) -> Origin {
    // SAFETY: see the static.
    let (start, cells) = unsafe { (TABLE.start, TABLE.cells) };
    let Caller { mut instruction, mut stack_pointer } = caller;
    let mut site = 0_u64;

    let mut frames = 0;
    while frames < MOST_FRAMES {
        // Outside the executable, libc starts and ends threads.
        if instruction < start || (instruction - start) / CELL_BYTES >= cells.len() as u64 {
            return Origin::Infrastructure;
        }
        site = site.rotate_left(7) ^ (instruction - start);
        match cells[((instruction - start) / CELL_BYTES) as usize] {
            PROGRAM => break,
            INFRASTRUCTURE => return Origin::Infrastructure,
            words => stack_pointer += words as u64 * WORD_BYTES,
        }
        // SAFETY: the word is the last of a frame of this thread's stack.
        let return_address = unsafe { *((stack_pointer - WORD_BYTES) as *const u64) };
        // The call may be the last instruction of its function.
        instruction = return_address.wrapping_sub(1);
        frames += 1;
    }
    Origin::Program { site }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_has_the_role_of_its_own_crate_and_not_of_its_arguments() {
        for (symbol, role) in [
            (c"_RNvMs_NtCs1a_4pool4idleINtB4_4ListNtCs2b_5tokio7runtimeE3get", Role::Program),
            (c"_RNvNtCs1a_8sim_city3log5count", Role::Program),
            (c"_RNvCs1a_10tokio_util4send", Role::Program),
            (c"lock_of_c", Role::Program),
            (c"_RINvNtNtCs3c_4core4sync6atomic11atomic_loadmECs1a_4pool", Role::Neutral),
            (c"_RNvMsn_NtCs4d_5alloc4syncINtB5_3ArcuE12strong_countCs1a_4pool", Role::Neutral),
            (c"_RNvMs5_NtNtNtCs5e_3std4sync6poison5mutexINtB5_5MutexmE4lock", Role::Neutral),
            (c"_RNvMNtNtCs2b_5tokio4sync6notifyNtB2_6Notify14notify_waiters", Role::Neutral),
            (c"_RNvXsu_NtCs4d_5alloc4syncINtB5_3ArcuENtNtCs3c_4core5clone5Clone5clone", Role::Infrastructure),
            (c"_RNvMNtNtCs5e_3std4sync6poisonNtB2_4Flag4done", Role::Infrastructure),
            (c"_RNvMNtNtNtNtCs5e_3std3sys4sync5mutex5futexNtB2_5Mutex14lock_contended", Role::Infrastructure),
            (c"_RINvNtNtCs5e_3std6thread6scoped5scopeNCNvCs1a_4pool3run0uE", Role::Infrastructure),
            (c"_RNvMNtNtNtCs2b_5tokio7runtime4task5stateNtB2_5State7ref_inc", Role::Infrastructure),
        ] {
            assert_eq!(Role::of(symbol), role, "{symbol:?}");
        }
    }

    #[test]
    fn only_a_frame_of_a_fixed_size_is_stepped_over() {
        let (push_rbp, set_rbp, push_r15) = (&[0x55][..], &[0x48, 0x89, 0xe5][..], &[0x41, 0x57][..]);
        let words = |parts: &[&[u8]]| frame_words(&[parts.concat(), vec![0xc3]].concat());
        assert_eq!(words(&[&[0x48, 0x83, 0xec, 24]]), Some(4));
        assert_eq!(words(&[&[0x48, 0x81, 0xec, 8, 1, 0, 0]]), Some(34));
        assert_eq!(words(&[push_rbp, set_rbp, push_r15, &[0x48, 0x83, 0xec, 8]]), Some(4));

        let (align, huge) = ([0x48, 0x83, 0xe4, 0xc0], [0x48, 0x81, 0xec, 0, 16, 0, 0]);
        assert_eq!([words(&[]), words(&[push_rbp, set_rbp, &align]), words(&[&huge])], [None; 3]);
    }
}
