//! Finds the functions of an ELF file in `.eh_frame`, in its symbols, and in the table of Go 1.18 and later.
//!
//! Invariant: a damaged file has fewer functions, and none outside its code. No two overlap.

use std::fs::File;
use std::sync::OnceLock;

use sim_binary::{Elf, Symbol, SymbolTable, number, without_arguments};
use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::external::without_watchdog;
use sim_runtime::rng::hash_name;

use super::packages::{Package, without_hash};
use super::shared::{self, SharedSite};
use super::sites::{Site, sites_in};

#[derive(Default)]
pub(crate) struct Code {
    pub(crate) functions: Vec<Function>,
    /// The size of each package.
    pub(crate) package_bytes: OrderedMap<Package, u64>,
    shared_sites: OnceLock<Vec<SharedSite>>,
}

pub(crate) struct Function {
    /// In the file.
    pub(crate) offset: u64,
    pub(crate) len: u64,
    pub(crate) package: Package,
    /// The hash of its symbol, which is the same in each build.
    pub(crate) name: Option<u64>,
    sites: OnceLock<Vec<Site>>,
}

impl Function {
    /// A seed needs few functions of a large program, so each is decoded when it is first asked for.
    pub(crate) fn sites(&self, file: &File) -> &[Site] {
        let decode = || sites_in(&sim_binary::read(file, self.offset, self.len)?, self.offset);
        sim_guard::unwatched(|| self.sites.get_or_init(|| decode().unwrap_or_default()))
    }
}

/// The address, the length, the package and the name of a function.
type Entry = (u64, u64, Package, Option<u64>);

impl Code {
    /// Other runs wait here for the first, so each is excused.
    pub(crate) fn shared_sites(&self, file: &File) -> &[SharedSite] {
        let find = || shared::sites(self, file).unwrap_or_default();
        without_watchdog(|| sim_guard::unwatched(|| self.shared_sites.get_or_init(find)))
    }

    /// That of the function which begins at `offset`.
    pub(crate) fn package_at(&self, offset: u64) -> Option<Package> {
        self.function_at(offset).filter(|it| it.offset == offset).map(|it| it.package)
    }

    /// The function that contains `offset`.
    pub(crate) fn function_at(&self, offset: u64) -> Option<&Function> {
        let function = self.functions[..self.functions.partition_point(|it| it.offset <= offset)].last()?;
        (offset < function.offset + function.len).then_some(function)
    }

    pub(super) fn read(file: &File) -> Option<Self> {
        let elf = Elf::of(file)?;
        let bytes = |name| elf.contents(name).unwrap_or_default();
        let text = elf.section(".text")?;

        // Of two entries for one function, the first counts.
        let mut entries = Vec::new();
        for name in [".gopclntab", ".data.rel.ro.gopclntab"] {
            entries.extend(of_go(&bytes(name), text.address).unwrap_or_default());
        }
        for table in [elf.symbols(), elf.dynamic_symbols()].iter().flatten() {
            entries.extend(of_symbols(table));
        }
        entries.extend(of_frames(&bytes(".eh_frame"), elf.section(".eh_frame").map_or(0, |it| it.address)));
        entries.compact_sort_by_key(|(address, ..)| *address);

        let (mut code, mut free) = (Self::default(), 0);
        for (address, len, package, name) in entries {
            let start = address.wrapping_sub(text.address);
            if start >= free && len > 0 && start.checked_add(len).is_some_and(|end| end <= text.len) {
                free = start + len;
                *code.package_bytes.entry(package).or_insert(0) += len;
                let offset = text.offset.checked_add(free)? - len;
                code.functions.push(Function { offset, len, package, name, sites: OnceLock::new() });
            }
        }
        Some(code)
    }
}

fn number_at(bytes: &[u8], at: u64, len: usize) -> Option<u64> {
    Some(number(bytes.get(at as usize..)?.get(..len)?))
}

fn name_at(names: &[u8], at: u64) -> &str {
    let name = names.get(at as usize..).and_then(|rest| std::ffi::CStr::from_bytes_until_nul(rest).ok());
    name.and_then(|name| name.to_str().ok()).unwrap_or_default()
}

fn of_symbols(table: &SymbolTable) -> impl Iterator<Item = Entry> {
    table.iter().filter(|symbol| symbol.kind() == Symbol::FUNCTION).map(|symbol| {
        let name = without_arguments(table.name(&symbol));
        let name = name.to_str().unwrap_or_default();
        (symbol.address, symbol.len, Package::of_symbol(name), Some(lasting_hash(name)))
    })
}

/// Leaves out what a compiler adds to a symbol: Rust's hashes of the build, and suffixes such as `.constprop.0`.
fn lasting_hash(symbol: &str) -> u64 {
    let name = match without_hash(symbol) {
        Some(path) => path,
        None => symbol.split('.').next().unwrap_or(symbol),
    };
    hash_name(name)
}

/// Linkers store the start of a function in four bytes, relative to that field. Any other form gives an address outside the code.
fn of_frames(table: &[u8], address: u64) -> Vec<Entry> {
    let (mut entries, mut at) = (Vec::new(), 0);
    while let [Some(bytes @ 1..), Some(common_part), Some(start), Some(len)] =
        [0, 4, 8, 12].map(|field| number_at(table, at + field, 4))
    {
        if common_part != 0 {
            let start = address.wrapping_add(at + 8).wrapping_add_signed((start as i32).into());
            entries.push((start, len, Package::UNNAMED, None));
        }
        at += 4 + bytes;
    }
    entries
}

fn of_go(table: &[u8], text_address: u64) -> Option<Vec<Entry>> {
    number_at(table, 0, 4).filter(|magic| [0xffff_fff0, 0xffff_fff1].contains(magic))?;
    let [count, start, names, functions] = [8, 24, 32, 64].map(|field| number_at(table, field, 8));
    let start = start.filter(|start| *start != 0).unwrap_or(text_address);
    let (names, functions) = (table.get(names? as usize..)?, table.get(functions? as usize..)?);
    // Pairs of a start and the offset of a record. One more has the end of the last function.
    let entry = |index: u64| {
        let [from, record, to] = [0, 4, 8].map(|field| number_at(functions, 8 * index + field, 4));
        let name = name_at(names, number_at(functions, record? + 4, 4)?);
        Some((
            start.wrapping_add(from?),
            to?.checked_sub(from?)?,
            Package::of_go(name),
            Some(hash_name(name)),
        ))
    };
    Some((0..count?).map_while(entry).collect())
}

#[cfg(all(test, target_arch = "x86_64"))]
mod tests {
    use std::os::unix::fs::FileExt;

    use sim_runtime::rng::Stream;

    use super::*;
    use crate::native::memory::create_memory_file;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "programs are real files")]
    fn a_damaged_file_has_sites_only_within_its_functions() {
        let (intact, file) = (std::fs::read("/bin/true").unwrap(), create_memory_file("program").unwrap());
        let (mut stream, mut sites) = (Stream::derive(1, "damage"), 0);
        for _ in 0..60 {
            let mut bytes = intact.clone();
            (0..200)
                .for_each(|_| bytes[stream.below(intact.len() as u64) as usize] = stream.below(256) as u8);
            file.write_all_at(&bytes, 0).unwrap();
            for function in Code::read(&file).unwrap_or_default().functions.iter().take(20) {
                let within = function.offset..function.offset + function.len;
                assert!(function.sites(&file).iter().all(|site| within.contains(&site.offset)));
                sites += function.sites(&file).len();
            }
        }
        assert!(sites > 100, "{sites}");
    }

    #[test]
    fn a_damaged_table_has_no_more_functions_than_it_has_room_for() {
        let mut stream = Stream::derive(1, "tables");
        for _ in 0..2_000 {
            let word = |_| stream.pick(&[0, 0, 8, 72, 1 << 32, 1 << 63, u64::MAX]).to_le_bytes();
            let table: Vec<u8> =
                0xffff_fff1_u64.to_le_bytes().into_iter().chain((0..20).flat_map(word)).collect();
            assert!(of_go(&table, u64::MAX).unwrap_or_default().len() <= 21);
            assert!(of_frames(&table[8..], u64::MAX).len() <= 32);
        }
    }
}
