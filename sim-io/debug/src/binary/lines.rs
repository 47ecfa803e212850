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

const MOST_BYTES_WITHOUT_LINE: u64 = 32;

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

        // The compiler gives no line to code that several lines share, such as the jump of a loop. The code before it is near.
        if let Some(innermost) = positions.first_mut().filter(|position| position.source.is_none()) {
            innermost.source = (1..=MOST_BYTES_WITHOUT_LINE).find_map(|back| {
                let location = self.0.find_location(address.checked_sub(back)?).ok()??;
                Some((location.file?.to_owned(), location.line?))
            });
        }
        positions
    }
}
