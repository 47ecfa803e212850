//! The sections of a file by their names.

use std::borrow::Borrow;
use std::ffi::CStr;
use std::fs::File;

use crate::headers::{Header, Section, number, read};
use crate::symbols::SymbolTable;

const SHT_NOBITS: u64 = 8;
const RELOCATION_BYTES: usize = 24;
/// `R_AARCH64_RELATIVE` or `R_X86_64_RELATIVE`
const RELATIVE_RELOCATION: u64 = if cfg!(target_arch = "aarch64") { 1_027 } else { 8 };

/// A file for this processor. `F` is a [`File`], or a reference to one.
pub struct Elf<F> {
    pub file: F,
    pub header: Header,
    sections: Vec<Section>,
    names: Vec<u8>,
}

/// A word to which the dynamic linker adds the address of the program.
pub struct Relocation {
    /// The address of the word.
    pub place: u64,
    pub value: u64,
    /// The address from which the linker takes that value.
    pub source: u64,
}

impl<F: Borrow<File>> Elf<F> {
    pub fn of(file: F) -> Option<Self> {
        let header = Header::of(file.borrow()).filter(|header| header.is_native)?;
        let sections = header.sections(file.borrow());
        let names = sections.get(header.names_index).and_then(|it| read(file.borrow(), it.offset, it.len));
        Some(Self { file, header, sections, names: names.unwrap_or_default() })
    }

    /// All sections with their names.
    pub fn sections(&self) -> impl Iterator<Item = (&[u8], &Section)> {
        let name_at = |offset| CStr::from_bytes_until_nul(self.names.get(offset as usize..)?).ok();
        self.sections.iter().filter_map(move |it| Some((name_at(it.name_offset)?.to_bytes(), it)))
    }

    /// Only one whose bytes are in the file.
    pub fn section(&self, name: &str) -> Option<&Section> {
        let is_wanted =
            |(its_name, it): &(&[u8], &Section)| *its_name == name.as_bytes() && it.kind != SHT_NOBITS;
        self.sections().find(is_wanted).map(|(_, section)| section)
    }

    pub fn contents(&self, name: &str) -> Option<Vec<u8>> {
        let section = self.section(name)?;
        read(self.file.borrow(), section.offset, section.len)
    }

    /// `None` if the file is stripped.
    pub fn symbols(&self) -> Option<SymbolTable> {
        Some(SymbolTable::new(self.contents(".symtab")?, self.contents(".strtab")?))
    }

    /// The symbols that the dynamic linker sees.
    pub fn dynamic_symbols(&self) -> Option<SymbolTable> {
        Some(SymbolTable::new(self.contents(".dynsym")?, self.contents(".dynstr")?))
    }

    /// Packed relocations are not listed. Their words have their values themselves.
    pub fn relative_relocations(&self) -> Vec<Relocation> {
        const SECTION: &str = ".rela.dyn";
        let (Some(section), Some(entries)) = (self.section(SECTION), self.contents(SECTION)) else {
            return Vec::new();
        };

        let mut relocations = Vec::new();
        for (index, entry) in entries.as_chunks::<RELOCATION_BYTES>().0.iter().enumerate() {
            if number(&entry[8..16]) == RELATIVE_RELOCATION {
                let source = section.address.wrapping_add((index * RELOCATION_BYTES + 16) as u64);
                relocations.push(Relocation {
                    place: number(&entry[..8]),
                    value: number(&entry[16..]),
                    source,
                });
            }
        }
        relocations
    }
}
