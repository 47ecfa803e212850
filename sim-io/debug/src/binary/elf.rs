//! The segments and sections of a 64-bit little-endian ELF file.
//!
//! Invariant: a damaged file gives `None`, and no allocation exceeds what its bytes can hold or expand to.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;

use flate2::bufread::ZlibDecoder;

use crate::bytes::{from, string_at, u16_at, u32_at, u64_at};

pub(crate) const HEADER_BYTES: u64 = 64;
pub(crate) const SEGMENT_BYTES: u64 = 56;
const SECTION_BYTES: u64 = 64;
pub(crate) const PT_LOAD: u64 = 1;
const SHT_NOBITS: u64 = 8;
const SHF_COMPRESSED: u64 = 0x800;
const ELFCOMPRESS_ZLIB: u64 = 1;
const MAX_EXPANDED_BYTES: u64 = 2 << 30;

pub(crate) struct Elf {
    file: File,
    pub(super) len: u64,
    segments: Vec<u8>,
    sections: Vec<u8>,
    names: Vec<u8>,
}

impl Elf {
    #[expect(clippy::disallowed_methods, reason = "programs are real files")]
    pub(crate) fn open(path: &Path) -> Option<Self> {
        let len = path.metadata().ok().filter(|it| it.is_file())?.len();
        let (segments, sections, names) = Default::default();
        let mut elf = Self { file: File::open(path).ok()?, len, segments, sections, names };
        let head = elf.read(0, HEADER_BYTES).filter(|head| head.starts_with(b"\x7fELF\x02\x01"))?;
        elf.segments = elf.read(u64_at(&head, 32)?, u16_at(&head, 56)? * SEGMENT_BYTES)?;
        elf.sections = elf.read(u64_at(&head, 40)?, u16_at(&head, 60)? * SECTION_BYTES).unwrap_or_default();
        let names = from(&elf.sections, u16_at(&head, 62)? * SECTION_BYTES);
        elf.names = names.and_then(|header| elf.contents(header)).unwrap_or_default();
        Some(elf)
    }

    /// For each loaded segment: its offset in the file, its length there, and its address.
    pub(super) fn loads(&self) -> Vec<[u64; 3]> {
        let load = |header: &[u8]| {
            (u32_at(header, 0)? == PT_LOAD).then_some([
                u64_at(header, 8)?,
                u64_at(header, 32)?,
                u64_at(header, 16)?,
            ])
        };
        self.segments.chunks(SEGMENT_BYTES as usize).filter_map(load).collect()
    }

    pub(super) fn address_of(&self, section: &str) -> Option<u64> {
        u64_at(self.header_of(section)?, 16)
    }

    /// Its bytes, which are expanded if zlib has compressed them.
    pub(super) fn section(&self, name: &str) -> Option<Vec<u8>> {
        let Some(header) = self.header_of(name) else {
            // The older form, with `ZLIB` and a length in front.
            let bytes =
                self.contents(self.header_of(&format!(".zdebug{}", name.strip_prefix(".debug")?))?)?;
            return expand(from(&bytes, 12)?);
        };
        let bytes = self.contents(header)?;
        if u64_at(header, 8)? & SHF_COMPRESSED == 0 {
            return Some(bytes);
        }
        (u32_at(&bytes, 0)? == ELFCOMPRESS_ZLIB).then(|| expand(from(&bytes, 24)?))?
    }

    /// The path of its separate debug file, by its build id.
    pub(crate) fn debug_path(&self) -> Option<String> {
        let note = self.section(".note.gnu.build-id")?;
        let id = from(&note, 16)?.get(..u32_at(&note, 4)?.min(64) as usize)?;
        let digits: String = id.iter().map(|byte| format!("{byte:02x}")).collect();
        Some(format!("/usr/lib/debug/.build-id/{}/{}.debug", digits.get(..2)?, digits.get(2..)?))
    }

    fn header_of(&self, name: &str) -> Option<&[u8]> {
        let is_it = |header: &&[u8]| {
            u32_at(header, 0).and_then(|at| string_at(&self.names, at)) == Some(name.as_bytes())
                && u32_at(header, 4) != Some(SHT_NOBITS)
        };
        self.sections.chunks(SECTION_BYTES as usize).find(is_it)
    }

    fn contents(&self, header: &[u8]) -> Option<Vec<u8>> {
        self.read(u64_at(header, 24)?, u64_at(header, 32)?)
    }

    fn read(&self, offset: u64, len: u64) -> Option<Vec<u8>> {
        offset.checked_add(len).filter(|end| *end <= self.len)?;
        let (mut file, mut bytes) = (&self.file, vec![0; usize::try_from(len).ok()?]);
        file.seek(SeekFrom::Start(offset)).and_then(|_| file.read_exact(&mut bytes)).ok()?;
        Some(bytes)
    }
}

fn expand(compressed: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    ZlibDecoder::new(compressed).take(MAX_EXPANDED_BYTES).read_to_end(&mut bytes).ok()?;
    Some(bytes)
}
