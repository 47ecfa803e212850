//! The statics whose atomic operations are no points.
//!
//! The simulator shares them with the program. Whether one is already initialised depends on what the test's process has done before
//! a seed, which must not change that seed. They are also most of what a quiet log statement or an uncontended lock reads.

use std::ffi::CStr;

use sim_binary::{Symbol, SymbolTable, find as find_text};

/// As symbols write them.
const CRATES: [&str; 15] = [
    "3std",
    "4core",
    "10std_detect",
    "3log",
    "6memchr",
    "12tracing_core",
    "11sim_runtime",
    "9sim_guard",
    "9sim_hooks",
    "10sim_runner",
    "9sim_world",
    "6sim_io",
    "9sim_tasks",
    "11sim_process",
    "9sim_tokio",
];

/// `tracing` has one in each log statement.
const CALLSITE: &CStr = c"CALLSITE";

unsafe extern "C" {
    // The C runtime and the linker put these around `.data` and `.bss`.
    safe static __data_start: u8;
    safe static _end: u8;
}

/// For each byte from `__data_start` on. It is set before any gate opens, and never changes.
static mut IS_IGNORED: &[bool] = &[];

/// Each point comes here, in users' builds without optimisation.
#[inline(always)]
pub(super) fn is_ignored(address: u64) -> bool {
    // SAFETY: see the static.
    let is_ignored = unsafe { IS_IGNORED };
    let (address, start) = (address as usize, &raw const __data_start as usize);
    address >= start && address - start < is_ignored.len() && is_ignored[address - start]
}

/// Before any gate opens. `base` is the address of the executable.
pub(super) fn find(symbols: &SymbolTable, base: u64) {
    let start = &raw const __data_start as u64;
    let mut is_ignored = vec![false; (&raw const _end as u64 - start) as usize];

    for symbol in symbols.iter() {
        if symbol.kind() != Symbol::OBJECT || base + symbol.address < start {
            continue;
        }
        let offset = (base + symbol.address - start) as usize;
        if let Some(bytes) = is_ignored.get_mut(offset..offset + symbol.len as usize)
            && is_shared(symbols.name(&symbol))
        {
            bytes.fill(true);
        }
    }
    // SAFETY: no gate is open, so nothing reads it.
    unsafe { IS_IGNORED = is_ignored.leak() };
}

fn is_shared(symbol: &CStr) -> bool {
    let name = symbol.to_str().unwrap_or_default();
    // A hash comes before the name of the crate, and ends with `_`.
    let path = name.strip_prefix("_R").and_then(|rest| rest.split_once("Cs")?.1.split_once('_'));
    path.is_some_and(|(_, path)| CRATES.iter().any(|it| path.starts_with(it)))
        || find_text(symbol, CALLSITE).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_statics_of_shared_crates_and_of_log_statements_are_ignored() {
        for symbol in [
            c"_RNvNtCs1a2b_9sim_guard5watch9CALL_HOOK",
            c"_RNvNtNtCsjrHSEGnQ3l9_3std9panicking11panic_count18GLOBAL_PANIC_COUNT",
            c"_RNvNvXCs1a2b_6sim_ioNtB4_4NodeNtNtCs3c_4core7default7Default7default4NEXT",
            c"_RNvNvXNtCs1a2b_9sim_hooks7backendNtB4_7BackendNtCs3c_9inventory7Collect8registry8REGISTRY",
            c"_RNvNvCs1a2b_4pool3get10___CALLSITE",
        ] {
            assert!(is_shared(symbol), "{symbol:?}");
        }
        for symbol in [
            c"_RNvNtNtNtCs1a2b_5tokio4loom3std4rand7COUNTER",
            c"_RNvNtCs1a2b_8sim_city3log5COUNT",
            c"_RNvNtCs1a2b_4pool3log5LINES",
            c"counter_of_c",
        ] {
            assert!(!is_shared(symbol), "{symbol:?}");
        }
    }
}
