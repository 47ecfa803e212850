//! Finds the sites at which Rust code uses what threads share: atomics, locks, wakers and the channels of tokio.
//!
//! Safe Rust has no data races, so a switch between two of these sites has the same effect as one just before the second. They are few
//! enough that a run can have a breakpoint at each.
//!
//! An unoptimised build calls a function for each such operation, and an optimised one has atomic instructions. To decode all code would
//! take seconds, so a scan of its bytes first finds the functions that may have either.

use std::ffi::CStr;
use std::fs::File;

use sim_binary::{Elf, Relocation, Symbol, SymbolTable, without_arguments};
use sim_ordered::{CompactSort, OrderedSet};
use sim_runtime::rng::hash_name;

use super::functions::{Code, Function};
use super::packages::Package;
use super::sites::SiteKind;

/// A call of these crates is a site of the caller. Their own sites would be hit by every poll.
const PRIMITIVES: [&str; 5] = ["lock_api", "mio", "parking_lot", "parking_lot_core", "tokio"];

const OF_TOKIO: &CStr = c"5tokio4sync";
const DROP: &CStr = c"4core3ptr9drop_glue";

/// A function synchronises if its symbol has the first part of a row, and one of the others if there are any.
const SYNCHRONISING: [(&CStr, &[&str]); 7] = [
    (c"4sync6atomic", &["4load", "5store", "4swap", "fetch_", "compare_"]),
    (
        c"3std4sync",
        &["lock1", "4read", "5write", "send", "recv", "wait", "get_or_init", "6RwLock", "8OnceLock"],
    ),
    (c"5alloc4sync", &["7upgrade", "strong_count", "try_unwrap", "into_inner"]),
    (c"8lock_api", &["lock1", "4read", "5write", "6RwLock"]),
    (c"Waker", &["4wake1", "wake_by_ref", "8register"]),
    (OF_TOKIO, &[]),
    (c"5tokio4task5spawn", &[]),
];

/// The parts of the symbol of an `async fn` of `tokio::sync`. It has several steps, as `send` first reserves a place and then fills it.
/// An optimised build inlines it into the program, so an unoptimised one gets its sites too.
const OPERATION: [&CStr; 2] = [c"N5tokio4sync", c"$u7b$closure$u7d$"];

const LOCK: u8 = 0xf0;

/// A site, as the place of its function in [`Code::functions`] and its own among the sites of that.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct SharedSite {
    pub(crate) function: usize,
    pub(crate) nth: usize,
}

/// Empty for a file without symbols of Rust.
pub(super) fn sites(code: &Code, file: &File) -> Option<Vec<SharedSite>> {
    let elf = Elf::of(file)?;
    let symbols = elf.symbols().unwrap_or_default();
    let targets = targets(&symbols, &elf.relative_relocations());
    let operations = addresses(&symbols, is_operation);
    let text = elf.section(".text")?;
    let text_bytes = elf.contents(".text").unwrap_or_default();
    let primitives = PRIMITIVES.map(|name| Package::Other(hash_name(name)));
    let is_of_program = |function: &Function| match function.package {
        package @ Package::Other(_) => package != Package::UNNAMED && !primitives.contains(&package),
        Package::Standard | Package::Python => false,
    };

    let has_sites = |function: &Function| {
        let address = text.address.wrapping_add(function.offset).wrapping_sub(text.offset);
        is_of_program(function) || operations.binary_search(&address).is_ok()
    };

    let mut found = OrderedSet::new();
    for (place, function) in code.functions.iter().enumerate().filter(|(_, it)| has_sites(it)) {
        let start = function.offset.checked_sub(text.offset)?;
        let bytes = text_bytes.get(start as usize..(start + function.len) as usize)?;
        for candidate in candidates(bytes, text.address.wrapping_add(start), &targets) {
            let nth = site_of(candidate, function, file);
            found.extend(nth.map(|nth| SharedSite { function: place, nth }));
        }
    }
    Some(found.into_iter().collect())
}

/// The addresses of the functions whose symbols are wanted, in ascending order.
fn addresses(symbols: &SymbolTable, is_wanted: fn(&CStr) -> bool) -> Vec<u64> {
    let mut addresses = Vec::new();
    for symbol in symbols.iter() {
        if symbol.kind() == Symbol::FUNCTION && is_wanted(symbols.name(&symbol)) {
            addresses.push(symbol.address);
        }
    }
    addresses.compact_sort();
    addresses
}

/// The addresses of the functions that synchronise, and of the words that point to them, in ascending order.
fn targets(symbols: &SymbolTable, relocations: &[Relocation]) -> Vec<u64> {
    let mut addresses = addresses(symbols, synchronises);

    // Calls of another crate go through the global offset table.
    let words = relocations.iter().filter(|word| addresses.binary_search(&word.value).is_ok());
    let words = Vec::from_iter(words.map(|word| word.place));
    addresses.extend(words);
    addresses.compact_sort();
    addresses
}

fn has(symbol: &CStr, part: &CStr) -> bool {
    sim_binary::find(symbol, part).is_some()
}

fn is_operation(symbol: &CStr) -> bool {
    has(symbol, OF_TOKIO) && OPERATION.iter().all(|part| has(&without_arguments(symbol), part))
}

fn synchronises(symbol: &CStr) -> bool {
    let is_in_table = |name: &CStr| {
        let has_any = |parts: &[&str]| parts.iter().any(|part| name.to_string_lossy().contains(part));
        SYNCHRONISING.iter().any(|(first, others)| has(name, first) && (others.is_empty() || has_any(others)))
    };
    if !SYNCHRONISING.iter().any(|(first, _)| has(symbol, first)) {
        return false;
    }
    // Dropping a guard or the end of a channel wakes others, and only the type argument tells.
    has(symbol, DROP) && has(symbol, OF_TOKIO) || is_in_table(&without_arguments(symbol))
}

/// Bytes of a function that look like a shared site. Each counts from the start of the function.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Candidate {
    /// The last byte of an instruction that names a target.
    Reference(u64),
    /// The prefix of an atomic instruction.
    Lock(u64),
}

fn candidates(bytes: &[u8], address: u64, targets: &[u64]) -> Vec<Candidate> {
    let mut found = Vec::new();
    // An index, since an iterator takes ten times as long in a debug build.
    let mut at = 1;
    while at + 4 < bytes.len() {
        let previous = bytes[at - 1];
        let byte = bytes[at];
        // A direct call; or `call`, `mov` or `lea` with an operand that is relative to the next instruction.
        if byte == 0xe8 || byte & 0xc7 == 0x05 && matches!(previous, 0xff | 0x8b | 0x8d) {
            let distance = i32::from_le_bytes([bytes[at + 1], bytes[at + 2], bytes[at + 3], bytes[at + 4]]);
            let target = address.wrapping_add(at as u64 + 5).wrapping_add_signed(distance.into());
            if targets.binary_search(&target).is_ok() {
                found.push(Candidate::Reference(at as u64 + 4));
            }
        } else if previous == LOCK && is_atomic(&bytes[at..]) {
            found.push(Candidate::Lock(at as u64 - 1));
        }
        at += 1;
    }
    found
}

/// Whether these bytes after a `lock` are `cmpxchg`, `xadd`, `inc`, `dec`, `add`, `sub`, `or` or `and`.
fn is_atomic(bytes: &[u8]) -> bool {
    let opcode = if bytes[0] & 0xf0 == 0x40 { &bytes[1..] } else { bytes };
    matches!(opcode, [0x0f, 0xb0 | 0xb1 | 0xc0 | 0xc1, ..] | [0x01 | 0x29 | 0x80 | 0x83, ..])
        || matches!(opcode, [0xff, operand, ..] if operand & 0x30 == 0)
}

/// The place among the function's sites. A `lea` is none, so it has that of the call after it.
fn site_of(candidate: Candidate, function: &Function, file: &File) -> Option<usize> {
    let sites = function.sites(file);
    match candidate {
        Candidate::Reference(at) => {
            let nth = sites.partition_point(|site| site.offset + u64::from(site.len) <= function.offset + at);
            (nth < sites.len()).then_some(nth)
        }
        Candidate::Lock(at) => {
            sites.iter().position(|site| site.offset == function.offset + at && site.kind == SiteKind::Atomic)
        }
    }
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    #[test]
    fn operations_on_shared_state_are_told_from_others() {
        for (symbol, expected) in [
            (c"_RNvMNtNtCs1a_4core4sync6atomicNtB2_11AtomicUsize9fetch_add", true),
            (c"_RNvMNtNtCs1a_4core4sync6atomicNtB2_11AtomicUsize3new", false),
            (c"_RNvMNtNtCs3c_5tokio4sync6notifyNtB2_6Notify10notify_one", true),
            (c"_RNvCs2b_4pool3get", false),
            (c"_RNvMs5_NtNtNtCs1a_3std4sync6poison5mutexINtB5_5MutexlE4lockCs2b_4pool", true),
            (c"_RNvMs5_NtNtNtCs1a_3std4sync6poison5mutexINtB5_5MutexNtCs2b_4pool4recvE3newBK_", false),
            (c"_RNvMs9_NtNtNtCs1a_3std4sync6poison6rwlockINtB5_6RwLocklE8try_readCs2b_4pool", true),
            (c"_RNvMNtNtCs1a_3std4sync9once_lockINtB2_8OnceLocklE3setCs2b_4pool", true),
            (c"_RINvCs2b_4pool3getNtNtNtCs3c_5tokio4sync6notify6NotifyEB2_", false),
            (c"_RINvNtCs1a_4core3ptr9drop_glueNtNtNtCs3c_5tokio4sync6notify8NotifiedECs2b_4pool", true),
        ] {
            assert_eq!(synchronises(symbol), expected, "{symbol:?}");
        }
    }

    #[test]
    fn an_async_fn_of_tokio_is_an_operation() {
        assert!(is_operation(c"_RNCNvNtNtCs3c_5tokio4sync4mpsc4send0Cs2b_4pool"));
        assert!(!is_operation(c"_RNCINvCs2b_4pool3getNtNtNtCs3c_5tokio4sync6notify6NotifyE0B4_"));
    }

    #[test]
    fn calls_of_targets_and_atomic_instructions_are_candidates() {
        let (call, call_through_word, lock_inc) =
            ([0xe8, 0, 1, 0, 0], [0xff, 0x15, 0, 2, 0, 0], [0xf0, 0xff, 7]);
        let bytes = [&[0x90][..], &call, &call, &call_through_word, &lock_inc, &[0xc3; 4]].concat();
        let found = candidates(&bytes, 0x1000, &[0x1106, 0x1211]);
        assert_eq!(found, [Candidate::Reference(5), Candidate::Reference(16), Candidate::Lock(17)]);
    }

    #[test]
    fn any_bytes_have_candidates_only_within_them() {
        let mut stream = Stream::derive(1, "code");
        for len in (0..40).cycle().take(4_000) {
            let bytes = Vec::from_iter((0..len).map(|_| *stream.pick(&[0, 0x05, 0x48, 0xe8, 0xf0, 0xff])));
            for Candidate::Reference(at) | Candidate::Lock(at) in candidates(&bytes, u64::MAX, &[5, 6, 7]) {
                assert!(at < len);
            }
            assert!(targets(&SymbolTable::new(bytes.clone(), bytes), &[]).len() <= 1);
        }
    }
}
