//! Single compilation units of DWARF: the names of their functions, and the lines of their types.
//!
//! `lines` reads all debug information, which can be hundreds of megabytes. This reads one unit, and one string at a time.

use std::path::{Path, PathBuf};

use gimli::{AttributeValue, Dwarf, Reader as _, SectionId, UnitOffset};

use super::elf::{Elf, LazySection};
use super::{Reader, reader};
use crate::bytes::u32_at;

/// The sections that are read whole.
const TABLES: [SectionId; 5] = [
    SectionId::DebugAbbrev,
    SectionId::DebugAddr,
    SectionId::DebugLine,
    SectionId::DebugLineStr,
    SectionId::DebugStrOffsets,
];

pub(crate) struct Units {
    elf: Elf,
    address_ranges: Vec<u8>,
    info: LazySection,
    strings: LazySection,
    /// Those of [`TABLES`] that were read.
    tables: Vec<(SectionId, Reader)>,
    /// By their offsets in `info`.
    parsed: Vec<(u64, Unit)>,
}

impl Units {
    pub(crate) fn new(elf: Elf) -> Option<Self> {
        Some(Self {
            address_ranges: elf.section(".debug_aranges")?,
            info: elf.lazy_section(".debug_info")?,
            strings: elf.lazy_section(".debug_str")?,
            tables: Vec::new(),
            parsed: Vec::new(),
            elf,
        })
    }

    /// The unit with the code at `address`.
    pub(crate) fn at(&mut self, address: u64) -> Option<&Unit> {
        let offset = self.offset_of_unit(address)?;
        if let Some(index) = self.parsed.iter().position(|(known, _)| *known == offset) {
            return Some(&self.parsed[index].1);
        }

        let unit = self.parse(offset)?;
        self.parsed.push((offset, unit));
        Some(&self.parsed.last()?.1)
    }

    /// The section has a row for each function of the program, and gimli's iterator is slow without optimisation.
    fn offset_of_unit(&self, address: u64) -> Option<u64> {
        let mut rows = self.address_ranges.as_chunks::<16>().0;
        loop {
            let header = rows.first()?;
            let (of_unit, rest) = rows.split_at_checked((u32_at(header, 0)? as usize + 4) / 16)?;

            for row in of_unit.get(1..)? {
                let row = u128::from_le_bytes(*row);
                let start = row as u64;
                let len = (row >> 64) as u64;
                // The linker moves discarded functions to 0.
                if start != 0 && start <= address && address - start < len {
                    return u32_at(header, 6);
                }
            }
            rows = rest;
        }
    }

    fn parse(&mut self, offset: u64) -> Option<Unit> {
        if self.tables.is_empty() {
            for id in TABLES {
                self.tables.push((id, reader(self.elf.section(id.name()))));
            }
        }

        let len = u32_at(&self.info.read(offset, 4)?, 0)? + 4;
        let dwarf = load(&|id| match self.tables.iter().find(|(known, _)| *known == id) {
            Some((_, table)) => table.clone(),
            None if id == SectionId::DebugInfo => reader(self.info.read(offset, len)),
            None => reader(None),
        })?;

        let mut unit = Unit::first_of(dwarf, self.strings.clone())?;
        if unit.unit.dwo_id.is_some() {
            unit = unit.into_split()?;
        }
        unit.index()?;
        Some(unit)
    }
}

fn load(section: &dyn Fn(SectionId) -> Reader) -> Option<Dwarf<Reader>> {
    Dwarf::load(|id| Ok::<_, gimli::Error>(section(id))).ok()
}

pub(crate) struct Unit {
    dwarf: Dwarf<Reader>,
    unit: gimli::Unit<Reader>,
    strings: LazySection,
    /// The working directory of the compiler.
    folder: PathBuf,
    /// With their addresses.
    functions: Vec<(u64, UnitOffset)>,
    /// The namespaces and structures in the order of the tree, with their depths.
    scopes: Vec<(u64, UnitOffset)>,
}

impl Unit {
    fn first_of(dwarf: Dwarf<Reader>, strings: LazySection) -> Option<Self> {
        let unit = dwarf.unit(dwarf.units().next().ok()??).ok()?;
        let root = unit.header.root_offset();

        let mut first =
            Self { dwarf, unit, strings, folder: PathBuf::new(), functions: Vec::new(), scopes: Vec::new() };
        first.folder = first.text_of(root, gimli::DW_AT_comp_dir).unwrap_or_default().into();
        Some(first)
    }

    /// With `split-debuginfo = "unpacked"`, the entries are in a file of their own. Addresses and file names are not.
    fn into_split(self) -> Option<Self> {
        let name = self.text(self.unit.dwo_name().ok()??)?;
        let elf = Elf::open(&self.folder.join(name))?;
        let mut dwarf = load(&|id| reader(id.dwo_name().and_then(|name| elf.section(name))))?;
        dwarf.make_dwo(&self.dwarf);
        dwarf.debug_line_str = self.dwarf.debug_line_str;

        let mut split = Self::first_of(dwarf, elf.lazy_section(".debug_str.dwo")?)?;
        split.unit.copy_relocated_attributes(&self.unit);
        split.unit.line_program = self.unit.line_program;
        split.folder = self.folder;
        (split.unit.dwo_id == self.unit.dwo_id).then_some(split)
    }

    fn index(&mut self) -> Option<()> {
        let mut entries = self.unit.entries_raw(None).ok()?;
        while !entries.is_empty() {
            let offset = entries.next_offset();
            let depth = entries.next_depth() as u64;
            let Some(abbreviation) = entries.read_abbreviation().ok()? else { continue };

            let mut attributes = abbreviation.attributes();
            match (abbreviation.tag(), attributes) {
                (gimli::DW_TAG_namespace | gimli::DW_TAG_structure_type, _) => {
                    self.scopes.push((depth, offset))
                }
                // LLVM writes the address first.
                (gimli::DW_TAG_subprogram, [first, rest @ ..]) if first.name() == gimli::DW_AT_low_pc => {
                    let value = entries.read_attribute(*first).ok()?.value();
                    self.functions.push((self.dwarf.attr_address(&self.unit, value).ok()??, offset));
                    attributes = rest;
                }
                _ => {}
            }
            entries.skip_attributes(attributes).ok()?;
        }
        Some(())
    }

    /// The name of the function that starts at `address`, with its generic arguments and without its module.
    pub(crate) fn function_name(&self, address: u64) -> Option<String> {
        self.text_of(self.declaration(address)?, gimli::DW_AT_name)
    }

    /// The same with its modules and the functions around it, and without generic arguments.
    pub(crate) fn path_of_function(&self, address: u64) -> Option<String> {
        let function = self.declaration(address)?;
        let mut entries = self.unit.entries_raw(None).ok()?;
        let mut path = Vec::new();
        while path.last() != Some(&function) {
            path.truncate(entries.next_depth().try_into().ok()?);
            path.push(entries.next_offset());
            if let Some(abbreviation) = entries.read_abbreviation().ok()? {
                entries.skip_attributes(abbreviation.attributes()).ok()?;
            }
        }

        let name = |entry| Some(self.text_of(entry, gimli::DW_AT_name)?.split('<').next()?.to_owned());
        Some(path.into_iter().skip(1).map(name).collect::<Option<Vec<_>>>()?.join("::"))
    }

    /// The entry with the name of the function that starts at `address`.
    fn declaration(&self, address: u64) -> Option<UnitOffset> {
        let (_, function) = self.functions.iter().find(|(start, _)| *start == address)?;
        match self.value_of(*function, gimli::DW_AT_abstract_origin) {
            Some(AttributeValue::UnitRef(origin)) => Some(origin),
            _ => Some(*function),
        }
    }

    /// The file and the line of the first variant of the type `path`, which has no generic arguments.
    pub(crate) fn source_of_first_variant(&self, path: &str) -> Option<(String, u64)> {
        let mut entries = self.unit.entries_at_offset(self.find_type(path)?).ok()?;
        entries.next_dfs().ok()?;
        while entries.next_dfs().ok()?.filter(|entry| entry.depth() > 0)?.tag() != gimli::DW_TAG_variant {}

        let member = entries.next_dfs().ok()??;
        let file = self.file(member.attr(gimli::DW_AT_decl_file)?.udata_value()?)?;
        Some((file, member.attr(gimli::DW_AT_decl_line)?.udata_value()?))
    }

    fn find_type(&self, path: &str) -> Option<UnitOffset> {
        let mut scopes = self.scopes.iter();
        let mut found = None;
        for (level, segment) in (1..).zip(path.split("::")) {
            found = loop {
                let &(depth, scope) = scopes.next().filter(|(depth, _)| *depth >= level)?;
                if depth == level
                    && let Some(name) = self.text_of(scope, gimli::DW_AT_name)
                    && name.split('<').next() == Some(segment)
                {
                    break Some(scope);
                }
            };
        }
        found
    }

    /// Relative to `folder`, if it is in there.
    fn file(&self, index: u64) -> Option<String> {
        let header = self.unit.line_program.as_ref()?.header();
        let file = header.file(index)?;
        let directory = file.directory(header).and_then(|name| self.text(name)).unwrap_or_default();

        let path = Path::new(&directory).join(self.text(file.path_name())?);
        Some(path.strip_prefix(&self.folder).unwrap_or(&path).to_string_lossy().into_owned())
    }

    fn value_of(&self, entry: UnitOffset, attribute: gimli::DwAt) -> Option<AttributeValue<Reader>> {
        self.unit.entry(entry).ok()?.attr_value(attribute)
    }

    fn text_of(&self, entry: UnitOffset, attribute: gimli::DwAt) -> Option<String> {
        self.text(self.value_of(entry, attribute)?)
    }

    fn text(&self, value: AttributeValue<Reader>) -> Option<String> {
        let offset = match value {
            AttributeValue::DebugStrRef(offset) => offset,
            AttributeValue::DebugStrOffsetsIndex(index) => {
                self.dwarf.string_offset(&self.unit, index).ok()?
            }
            _ => return Some(self.dwarf.attr_string(&self.unit, value).ok()?.to_string_lossy().ok()?.into()),
        };
        self.strings.text_at(offset.0 as u64)
    }
}
