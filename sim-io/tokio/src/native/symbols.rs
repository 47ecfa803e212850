//! Finds private functions and statics of tokio in the symbols of this executable.

use std::ffi::CStr;
use std::fs::File;
use std::ops::Range;

use sim_ordered::CompactSort;
use sim_process::elf::{self, Header};

const SHT_SYMTAB: u64 = 2;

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
        let file = File::open("/proc/self/exe").ok()?;
        let header = Header::of(&file)?;
        let sections = header.sections(&file);
        let read = |section: &elf::Section| elf::read(&file, section.offset, section.len);
        let section_names = read(sections.get(header.names_index)?)?;
        let named = |name: &[u8]| {
            let name_of = |section: &elf::Section| section_names.get(section.name_offset as usize..);
            sections.iter().find(|section| name_of(section).is_some_and(|text| text.starts_with(name)))
        };

        let table = read(sections.iter().find(|section| section.kind == SHT_SYMTAB)?)?;
        let names = read(named(b".strtab\0")?).filter(|names| names.last() == Some(&0))?;
        let constants = named(b".data.rel.ro\0")?;
        // SAFETY: only integers.
        let base = unsafe { libc::getauxval(libc::AT_ENTRY) }.checked_sub(header.entry)?;

        let start = (base + constants.address) as usize;
        let mut symbols = Self { constants: start..start + constants.len as usize, ..Self::default() };
        for entry in table.as_chunks::<{ size_of::<libc::Elf64_Sym>() }>().0 {
            // SAFETY: the structure consists of integers.
            let symbol: libc::Elf64_Sym = unsafe { std::mem::transmute(*entry) };
            let name = names.get(symbol.st_name as usize..).filter(|name| !name.is_empty())?;
            // SAFETY: the names end with a zero. Unlike our code, libc's search is fast in a debug build.
            let find = |part: &CStr| unsafe { libc::strstr(name.as_ptr().cast(), part.as_ptr()) };
            if symbol.st_size == 8 && !find(SEED_COUNTER_OF_FUTURES).is_null() {
                symbols.seed_counter_of_futures = Some((base + symbol.st_value) as usize);
            }
            let clone = find(CLONE_OF_ARC_WAKER);
            // Type arguments come after the name of the function, and may name any crate.
            if !clone.is_null() && (1..clone.addr()).contains(&find(c"futures_").addr()) {
                symbols.clones_of_futures.push((base + symbol.st_value) as usize);
            }
            let path = find(c"5tokio");
            if !path.is_null() {
                // SAFETY: it is the end of that name.
                let path = unsafe { CStr::from_ptr(path) }.to_bytes();
                symbols.add(path, (base + symbol.st_value) as usize, symbol.st_size);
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
