//! Tables of symbols.
//!
//! Each test with `#[sim_tokio::test]` reads all symbols of its executable, usually in a build without optimisation. So this file
//! leaves the work for each symbol to libc.
#![allow(unsafe_code, reason = "unlike our code, the functions of libc are fast in a debug build")]

use std::ffi::CStr;

/// An entry as the file has it.
#[derive(Copy, Clone)]
#[repr(C)]
pub struct Symbol {
    name_offset: u32,
    info: u8,
    visibility: u8,
    section: u16,
    /// For a thread-local variable, its offset.
    pub address: u64,
    pub len: u64,
}

impl Symbol {
    pub const OBJECT: u8 = 1;
    pub const FUNCTION: u8 = 2;
    pub const THREAD_LOCAL: u8 = 6;

    pub fn kind(&self) -> u8 {
        self.info & 0xf
    }
}

#[derive(Default)]
pub struct SymbolTable {
    entries: Vec<u8>,
    /// Invariant: it is empty, or ends with a zero.
    names: Vec<u8>,
}

impl Drop for SymbolTable {
    /// Once glibc has freed a large block, it takes the next such block from a heap that it never shrinks. A second table would then stay
    /// in memory, and its 30 MB would make a seed with node processes a tenth slower, since each fork copies their page tables.
    fn drop(&mut self) {
        for bytes in [&mut self.entries, &mut self.names] {
            bytes.truncate(1);
            bytes.shrink_to_fit();
        }
    }
}

impl SymbolTable {
    pub fn new(entries: Vec<u8>, mut names: Vec<u8>) -> Self {
        if names.last() != Some(&0) {
            names.push(0);
        }
        Self { entries, names }
    }

    pub fn iter(&self) -> impl Iterator<Item = Symbol> {
        let entries = self.entries.as_chunks::<{ size_of::<Symbol>() }>().0;
        // SAFETY: the structure consists of integers.
        entries
            .iter()
            .map(|entry| unsafe { std::mem::transmute::<[u8; size_of::<Symbol>()], Symbol>(*entry) })
    }

    /// Empty if the entry is damaged.
    pub fn name(&self, symbol: &Symbol) -> &CStr {
        let offset = symbol.name_offset as usize;
        if offset >= self.names.len() {
            return c"";
        }
        // SAFETY: the offset is within the names, which end with a zero.
        unsafe { CStr::from_ptr(self.names.as_ptr().add(offset).cast()) }
    }

    /// All names, each with a zero after it.
    pub fn names(&self) -> &[u8] {
        &self.names
    }
}

/// The offset of the first `part` in `name`.
pub fn find(name: &CStr, part: &CStr) -> Option<usize> {
    let start = name.as_ptr();
    // SAFETY: both texts end with a zero.
    let found = unsafe { libc::strstr(start, part.as_ptr()) } as usize;
    if found == 0 { None } else { Some(found - start as usize) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_table_has_only_names_within_it() {
        let entry = |name_offset: u32| [&name_offset.to_le_bytes()[..], &[0; 20]].concat();
        let entries = [entry(1), entry(6), entry(9), entry(u32::MAX), vec![0; 23]].concat();
        let table = SymbolTable::new(entries, b"\0main\0cut".to_vec());

        let names = Vec::from_iter(table.iter().map(|symbol| table.name(&symbol)));
        assert_eq!(names, [c"main", c"cut", c"", c""]);
    }
}
