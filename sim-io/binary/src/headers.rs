//! The headers of a file, of its segments and of its sections.

use std::fs::File;
#[cfg(unix)]
use std::os::unix::fs::FileExt;

pub const HEADER_BYTES: u64 = 64;
pub const SEGMENT_BYTES: u64 = 56;
const SECTION_BYTES: u64 = 64;
pub const PT_LOAD: u32 = 1;
/// The architecture of this program.
pub const MACHINE: u16 = if cfg!(target_arch = "aarch64") { 183 } else { 62 };

pub struct Header {
    /// Otherwise it is for another architecture or word size, and the other fields mean nothing.
    pub is_native: bool,
    pub kind: u16,
    pub entry: u64,
    pub segments_offset: u64,
    segment_count: u64,
    sections_offset: u64,
    section_count: u64,
    /// The index of the section with the names of all sections.
    pub(crate) names_index: usize,
}

impl Header {
    /// `None` if it is no ELF file.
    pub fn of(file: &File) -> Option<Self> {
        const CLASS_64: u8 = 2;
        let bytes = read(file, 0, HEADER_BYTES).filter(|bytes| bytes.starts_with(b"\x7fELF"))?;
        Some(Self {
            is_native: bytes[4] == CLASS_64 && number(&bytes[18..20]) == u64::from(MACHINE),
            kind: number(&bytes[16..18]) as u16,
            entry: number(&bytes[24..32]),
            segments_offset: number(&bytes[32..40]),
            segment_count: number(&bytes[56..58]),
            sections_offset: number(&bytes[40..48]),
            section_count: number(&bytes[60..62]),
            names_index: number(&bytes[62..64]) as usize,
        })
    }

    /// Empty if the file ends within their table.
    pub fn segments(&self, file: &File) -> Vec<Segment> {
        let table = read(file, self.segments_offset, self.segment_count * SEGMENT_BYTES);
        table.unwrap_or_default().as_chunks().0.iter().map(Segment::parse).collect()
    }

    /// Empty if the file ends within their table.
    pub fn sections(&self, file: &File) -> Vec<Section> {
        let table = read(file, self.sections_offset, self.section_count * SECTION_BYTES);
        table.unwrap_or_default().as_chunks().0.iter().map(Section::parse).collect()
    }
}

#[derive(Copy, Clone)]
pub struct Segment {
    pub kind: u32,
    pub flags: u32,
    pub offset: u64,
    pub address: u64,
    pub file_bytes: u64,
    pub memory_bytes: u64,
    pub alignment: u64,
}

impl Segment {
    pub fn parse(bytes: &[u8; SEGMENT_BYTES as usize]) -> Self {
        Self {
            kind: number(&bytes[..4]) as u32,
            flags: number(&bytes[4..8]) as u32,
            offset: number(&bytes[8..16]),
            address: number(&bytes[16..24]),
            file_bytes: number(&bytes[32..40]),
            memory_bytes: number(&bytes[40..48]),
            alignment: number(&bytes[48..]),
        }
    }
}

pub struct Section {
    pub(crate) name_offset: u64,
    pub kind: u64,
    pub flags: u64,
    pub address: u64,
    pub offset: u64,
    pub len: u64,
}

impl Section {
    fn parse(bytes: &[u8; SECTION_BYTES as usize]) -> Self {
        let [name_offset, kind, flags, address, offset, len] =
            [0..4, 4..8, 8..16, 16..24, 24..32, 32..40].map(|field| number(&bytes[field]));
        Self { name_offset, kind, flags, address, offset, len }
    }
}

pub fn number(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |high, byte| high << 8 | u64::from(*byte))
}

/// Exactly `len` bytes. It allocates no more than the file holds.
pub fn read(file: &File, offset: u64, len: u64) -> Option<Vec<u8>> {
    let fits = offset.checked_add(len)? <= file.metadata().ok()?.len();
    let mut bytes = vec![0; usize::try_from(len).ok().filter(|_| fits)?];
    #[cfg(unix)]
    file.read_exact_at(&mut bytes, offset).ok()?;
    #[cfg(windows)]
    std::os::windows::fs::FileExt::seek_read(file, &mut bytes, offset)
        .ok()
        .filter(|read| *read == bytes.len())?;
    Some(bytes)
}
