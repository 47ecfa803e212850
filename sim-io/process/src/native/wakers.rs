//! Finds the tables of all wakers in an executable, whichever executor has made them. Those of the simulator are left out.
//!
//! ```text
//!   table:  clone, wake, wake_by_ref, drop
//! ```
//!
//! A table is recognised by the names of its functions. A wrong guess does no harm, since each call is passed on.
//! Not here: what is done at such a call (`run::passive`, `task::wakers`).

use std::ffi::CStr;
use std::fs::File;
use std::sync::Arc;

use sim_binary::{Elf, Symbol, find, number};
use sim_ordered::OrderedMap;
use sim_runtime::waits::passive::WakerUse;
use sim_tasks::layout::{Tables, WORD};

use super::code::{ByFile, CodeMemory};

/// The words of a table.
pub(crate) const FUNCTIONS: [WakerUse; 4] =
    [WakerUse::Clone, WakerUse::Release, WakerUse::WakeByRef, WakerUse::Release];

/// The wakers of an executable. Addresses are those in its file.
#[derive(Default)]
pub(crate) struct Wakers {
    pub(crate) entry: u64,
    pub(crate) tables: Vec<WakerTable>,
}

pub(crate) struct WakerTable {
    pub(crate) address: u64,
    pub(crate) functions: [u64; 4],
    pub(crate) is_of_tokio: bool,
}

/// What a run that looks for waits has done with an address space.
#[derive(Clone, Default)]
pub(crate) enum WakerWatch {
    #[default]
    New,
    /// The dynamic linker has not filled in its tables yet. The number is that of its process in the run.
    Loading(u32, Arc<Wakers>),
    Watched(u32),
    NotOfRust,
}

/// What the names of a function say. It has several if the compiler has merged equal functions.
#[derive(Copy, Clone, Default)]
struct Names {
    clones: bool,
    wakes: bool,
    is_of_tokio: bool,
    is_of_simulator: bool,
}

/// Whether rustc has compiled any part of `file`. This reads only a few bytes.
pub(crate) fn has_rust(file: &File) -> bool {
    static KNOWN: ByFile<bool> = ByFile::new();
    KNOWN.get(file, || Elf::of(file).is_some_and(|elf| super::tokio::is_of_rust(&elf)))
}

impl Wakers {
    /// `None` unless the `main` of that executable is written in Rust, and it has its symbols.
    pub(crate) fn of(file: &File) -> Option<Arc<Self>> {
        static KNOWN: ByFile<Option<Arc<Wakers>>> = ByFile::new();
        has_rust(file).then(|| KNOWN.get(file, || Self::read(file).map(Arc::new)))?
    }

    fn read(file: &File) -> Option<Self> {
        let elf = Elf::of(file)?;
        let symbols = elf.symbols()?;
        memchr::memmem::find(symbols.names(), b"lang_start")?;

        let mut functions = OrderedMap::<u64, Names>::new();
        for symbol in symbols.iter().filter(|symbol| symbol.kind() == Symbol::FUNCTION) {
            let name = symbols.name(&symbol);
            let has = |part: &CStr| find(name, part).is_some();
            let (clones, wakes) = (has(c"clone"), has(c"wake"));
            if clones || wakes {
                let names = functions.entry(symbol.address).or_default();
                names.clones |= clones;
                names.wakes |= wakes;
                names.is_of_tokio |= has(c"5tokio7runtime") || has(c"5tokio4util");
                names.is_of_simulator |=
                    [c"11sim_runtime", c"11sim_process", c"9sim_world"].into_iter().any(has);
            }
        }

        let start = elf.section(Tables::SECTION)?.address;
        let bytes = elf.contents(Tables::SECTION)?;
        let mut words = Vec::from_iter(bytes.as_chunks::<{ WORD as usize }>().0.iter().map(|it| number(it)));
        for relocation in elf.relative_relocations() {
            if let Some(word) = words.get_mut((relocation.place.wrapping_sub(start) / WORD) as usize) {
                *word = relocation.value;
            }
        }

        let text = elf.section(".text")?;
        let is_code = |word: &u64| word.wrapping_sub(text.address) < text.len;
        Some(Self { entry: elf.header.entry, tables: tables_among(start, &words, &functions, &is_code) })
    }
}

fn tables_among(
    start: u64,
    words: &[u64],
    functions: &OrderedMap<u64, Names>,
    is_code: &dyn Fn(&u64) -> bool,
) -> Vec<WakerTable> {
    let mut tables = Vec::new();
    let mut index = 0;
    while let Some(table) = words[index..].first_chunk::<4>() {
        let names = |at: usize| functions.get(&table[at]).copied().unwrap_or_default();
        if table.iter().all(is_code) && names(0).clones && (names(1).wakes || names(2).wakes) {
            let address = start.wrapping_add(index as u64 * WORD);
            // The `clone` of async-task is the same for all executors, so its `wake` must tell.
            if !names(1).is_of_simulator {
                tables.push(WakerTable { address, functions: *table, is_of_tokio: names(0).is_of_tokio });
            }
            index += table.len();
        } else {
            index += 1;
        }
    }
    tables
}

impl WakerTable {
    /// Writes its `functions` in a process that has loaded the executable at `base`.
    pub(crate) fn replace(&self, memory: &CodeMemory, base: u64, functions: [u64; 4]) {
        memory.write(base.wrapping_add(self.address), functions.map(u64::to_ne_bytes).as_flattened());
    }
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    const CLONE: u64 = 0x100;
    const WAKE: u64 = 0x200;
    const OTHER: u64 = 0x300;

    fn addresses(words: &[u64]) -> Vec<u64> {
        let wakes = Names { wakes: true, ..Names::default() };
        let functions = OrderedMap::from_iter([(CLONE, Names { clones: true, ..wakes }), (WAKE, wakes)]);
        tables_among(0, words, &functions, &|word| *word >= CLONE).iter().map(|table| table.address).collect()
    }

    #[test]
    fn a_table_has_four_functions_and_shares_none_with_another() {
        assert_eq!(addresses(&[8, CLONE, WAKE, WAKE, OTHER, CLONE, OTHER, WAKE, WAKE]), [8, 40]);
        assert_eq!(addresses(&[CLONE, WAKE, 8, WAKE, CLONE, OTHER, OTHER, OTHER, CLONE, WAKE, WAKE]), [0; 0]);

        let mut random = Stream::derive(1, "wakers");
        for len in (0..20).cycle().take(2_000) {
            let words = Vec::from_iter((0..len).map(|_| *random.pick(&[CLONE, WAKE, OTHER, 0, u64::MAX])));
            assert!(addresses(&words).windows(2).all(|pair| pair[1] - pair[0] >= 4 * WORD), "{words:?}");
        }
    }
}
