//! Finds private functions and statics of tokio in the symbols of this executable.

use std::ffi::CStr;
use std::fs::File;
use std::ops::Range;

use sim_binary::{Elf, find};
use sim_ordered::CompactSort;

const SEED_COUNTER_OF_FUTURES: &CStr = c"12futures_util11async_await6random6random9prng_seed7COUNTER";

const CLONE_OF_ARC_WAKER: &CStr = c"13clone_arc_raw";

/// Addresses in this process. A generic function has one for each of its instances, in ascending order.
#[derive(Default)]
pub(super) struct Symbols {
    pub(super) poll: Vec<usize>,
    pub(super) schedule: Vec<usize>,
    pub(super) shutdown: Vec<usize>,
    /// Of 32 bits. It enters the seed of each runtime.
    pub(super) seed_counter: Vec<usize>,
    /// Of 64 bits.
    pub(super) next_task_id: Vec<usize>,
    /// Of 64 bits. It enters the seed of `futures::select!` on each thread.
    pub(super) seed_counter_of_futures: Option<usize>,
    /// The functions that clone the wakers within a `FuturesUnordered` and its like.
    pub(super) clones_of_futures: Vec<usize>,
    /// The constants that contain addresses, such as the tables of tasks.
    pub(super) constants: Range<usize>,
}

impl Symbols {
    /// `None` if it is stripped.
    #[expect(clippy::disallowed_methods, reason = "the executable is a real file")]
    pub(super) fn of_executable() -> Option<Self> {
        let elf = Elf::of(File::open("/proc/self/exe").ok()?)?;
        let table = elf.symbols()?;
        let constants = elf.section(".data.rel.ro")?;
        // SAFETY: only integers.
        let base = unsafe { libc::getauxval(libc::AT_ENTRY) }.checked_sub(elf.header.entry)?;

        let start = (base + constants.address) as usize;
        let mut symbols = Self { constants: start..start + constants.len as usize, ..Self::default() };
        for symbol in table.iter() {
            let name = table.name(&symbol);
            let address = (base + symbol.address) as usize;
            if symbol.len == 8 && find(name, SEED_COUNTER_OF_FUTURES).is_some() {
                symbols.seed_counter_of_futures = Some(address);
            }
            // Type arguments come after the name of the function, and may name any crate.
            if let Some(clone) = find(name, CLONE_OF_ARC_WAKER)
                && find(name, c"futures_").is_some_and(|at| at < clone)
            {
                symbols.clones_of_futures.push(address);
            }
            if let Some(at) = find(name, c"5tokio") {
                symbols.add(&name.to_bytes()[at..], address, symbol.len);
            }
        }

        for addresses in
            [&mut symbols.poll, &mut symbols.schedule, &mut symbols.shutdown, &mut symbols.clones_of_futures]
        {
            addresses.compact_sort();
        }
        Some(symbols)
    }

    /// Both of rustc's manglings write a path as its parts, each after its length.
    fn add(&mut self, path: &[u8], address: usize, bytes: u64) {
        let is_next_id = || path.windows(8).any(|part| part == b"7NEXT_ID");
        let list = match path.strip_prefix(b"5tokio7runtime4task") {
            Some(rest) if rest.starts_with(b"3raw4poll") => &mut self.poll,
            Some(rest) if rest.starts_with(b"3raw8schedule") => &mut self.schedule,
            Some(rest) if rest.starts_with(b"3raw8shutdown") => &mut self.shutdown,
            Some(rest) if bytes == 8 && rest.starts_with(b"2id") && is_next_id() => &mut self.next_task_id,
            None if bytes == 4 && path.starts_with(b"5tokio4loom3std4rand7COUNTER") => &mut self.seed_counter,
            _ => return,
        };
        list.push(address);
    }
}
