//! The contents of the sections of an ELF file, by their names.
//!
//! Invariant: a damaged file gives `None`, and no allocation exceeds what its bytes can hold or expand to.

use std::ffi::CStr;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use flate2::bufread::ZlibDecoder;
use sim_binary::{Section, Segment, SymbolTable, read};

use crate::bytes::{from, u32_at};

const SHF_COMPRESSED: u64 = 0x800;
const ELFCOMPRESS_ZLIB: u64 = 1;
const MAX_EXPANDED_BYTES: u64 = 2 << 30;

pub(crate) struct Elf {
    file: sim_binary::Elf<File>,
    pub(super) len: u64,
    pub(crate) entry: u64,
    pub(crate) segments: Vec<Segment>,
}

impl Elf {
    #[expect(clippy::disallowed_methods, reason = "programs are real files")]
    pub(crate) fn open(path: &Path) -> Option<Self> {
        let len = path.metadata().ok().filter(|it| it.is_file())?.len();
        let file = sim_binary::Elf::of(File::open(path).ok()?)?;
        Some(Self { len, entry: file.header.entry, segments: file.header.segments(&file.file), file })
    }

    pub(super) fn symbols(&self) -> Option<SymbolTable> {
        self.file.symbols()
    }

    pub(super) fn dynamic_symbols(&self) -> Option<SymbolTable> {
        self.file.dynamic_symbols()
    }

    pub(super) fn address_of(&self, section: &str) -> Option<u64> {
        Some(self.header_of(section)?.address)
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
        if header.flags & SHF_COMPRESSED == 0 {
            return Some(bytes);
        }
        (u32_at(&bytes, 0)? == ELFCOMPRESS_ZLIB).then(|| expand(from(&bytes, 24)?))?
    }

    pub(super) fn lazy_section(&self, name: &str) -> Option<LazySection> {
        Some(match self.header_of(name) {
            Some(&Section { flags, offset, len, .. }) if flags & SHF_COMPRESSED == 0 => {
                LazySection::Stored { file: self.file.file.try_clone().ok()?.into(), offset, len }
            }
            _ => LazySection::Expanded(self.section(name)?.into()),
        })
    }

    /// The path of its separate debug file, by its build id.
    pub(crate) fn debug_path(&self) -> Option<String> {
        let note = self.section(".note.gnu.build-id")?;
        let id = from(&note, 16)?.get(..u32_at(&note, 4)?.min(64) as usize)?;
        let digits: String = id.iter().map(|byte| format!("{byte:02x}")).collect();
        Some(format!("/usr/lib/debug/.build-id/{}/{}.debug", digits.get(..2)?, digits.get(2..)?))
    }

    fn header_of(&self, name: &str) -> Option<&Section> {
        self.file.section(name)
    }

    fn contents(&self, section: &Section) -> Option<Vec<u8>> {
        read(&self.file.file, section.offset, section.len)
    }
}

/// A section that is read in parts, unless it is compressed.
#[derive(Clone)]
pub(super) enum LazySection {
    Stored { file: Arc<File>, offset: u64, len: u64 },
    Expanded(Arc<[u8]>),
}

impl LazySection {
    /// Fewer than `max_len` bytes only at the end of the section.
    pub(super) fn read(&self, at: u64, max_len: u64) -> Option<Vec<u8>> {
        match self {
            Self::Stored { file, offset, len } => {
                read(file, offset.checked_add(at)?, max_len.min(len.checked_sub(at)?))
            }
            Self::Expanded(bytes) => {
                from(bytes, at).map(|rest| rest[..rest.len().min(max_len as usize)].to_vec())
            }
        }
    }

    /// The text from `at` up to a zero.
    pub(super) fn text_at(&self, at: u64) -> Option<String> {
        // Most names are short, but those of nested generic types are very long.
        for max_len in [1 << 8, 1 << 14, 1 << 20] {
            if let Ok(text) = CStr::from_bytes_until_nul(&self.read(at, max_len)?) {
                return Some(text.to_string_lossy().into_owned());
            }
        }
        None
    }
}

fn expand(compressed: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    ZlibDecoder::new(compressed).take(MAX_EXPANDED_BYTES).read_to_end(&mut bytes).ok()?;
    Some(bytes)
}
