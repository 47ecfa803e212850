//! Lines and inlined functions from DWARF.

use gimli::{AbbreviationsCacheStrategy, Dwarf, SectionId};

use super::elf::Elf;
use super::symbols::demangled;
use super::{Position, Reader, reader};

/// These are large, and describe no code.
const UNUSED: [SectionId; 6] = [
    SectionId::DebugLoc,
    SectionId::DebugLocLists,
    SectionId::DebugMacinfo,
    SectionId::DebugMacro,
    SectionId::DebugNames,
    SectionId::DebugTypes,
];

pub(super) struct Lines(addr2line::Context<Reader>);

impl Lines {
    pub(super) fn new(elf: &Elf) -> Option<Self> {
        let load = |id: SectionId| {
            Ok::<_, gimli::Error>(reader(if UNUSED.contains(&id) { None } else { elf.section(id.name()) }))
        };
        let mut dwarf = Dwarf::load(load).ok()?;
        dwarf.populate_abbreviations_cache(AbbreviationsCacheStrategy::Duplicates);
        addr2line::Context::from_dwarf(dwarf).ok().map(Self)
    }

    /// The innermost inlined function first.
    pub(super) fn positions(&self, address: u64) -> Vec<Position> {
        let mut positions = Vec::new();
        let Ok(mut frames) = self.0.find_frames(address).skip_all_loads() else { return positions };
        while let Ok(Some(frame)) = frames.next() {
            positions.push(Position {
                function: frame.function.and_then(|it| it.raw_name().ok().map(|name| demangled(&name))),
                source: frame.location.and_then(|it| Some((it.file?.to_owned(), it.line?))),
            });
        }
        positions
    }
}
