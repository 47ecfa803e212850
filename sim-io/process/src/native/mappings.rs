//! The real mappings of a process.
#![expect(clippy::disallowed_methods, reason = "the mappings are real")]

use std::ops::Range;
use std::{fs, io};

use sim_guard::unwatched;

use super::memory::Memory;

/// One line of the real `/proc/PID/maps`.
pub(crate) struct Mapping {
    pub(crate) addresses: Range<u64>,
    /// As `rw-s`.
    pub(crate) permissions: String,
    pub(crate) offset: u64,
    pub(crate) inode: u64,
    pub(crate) name: String,
}

impl Mapping {
    fn parse(line: &str) -> Option<Self> {
        let number = |digits| u64::from_str_radix(digits, 16).ok();
        let mut fields = line.splitn(6, ' ');
        let (start, end) = fields.next()?.split_once('-')?;
        let (permissions, offset) = (fields.next()?.to_owned(), number(fields.next()?)?);
        let inode = fields.nth(1)?.parse().ok()?;
        let name = fields.next().unwrap_or_default().trim_start().to_owned();
        Some(Self { addresses: number(start)?..number(end)?, permissions, offset, inode, name })
    }

    pub(crate) fn is_shared(&self) -> bool {
        self.permissions.ends_with('s')
    }
}

fn text_of(memory: Memory, file: &str) -> io::Result<String> {
    let bytes = unwatched(|| fs::read(format!("/proc/{}/{file}", memory.id())))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The mappings of a process, by address. Linux joins anonymous neighbours less often in the copy of a process, so all are joined here.
pub(crate) fn mappings_of(memory: Memory) -> io::Result<Vec<Mapping>> {
    let mut mappings = Vec::from_iter(text_of(memory, "maps")?.lines().filter_map(Mapping::parse));
    mappings.dedup_by(|next, last| {
        let is_alike =
            (next.inode, last.inode, &next.permissions, &next.name) == (0, 0, &last.permissions, &last.name);
        let joins = is_alike && last.addresses.end == next.addresses.start;
        if joins {
            last.addresses.end = next.addresses.end;
        }
        joins
    });
    Ok(mappings)
}

/// An entry of the real `/proc/PID/smaps`.
pub(super) struct Area {
    pub(super) mapping: Mapping,
    /// As `rd wr dc`.
    pub(super) flags: String,
    /// The size of the pages that are no file's.
    pub(super) own_kib: u64,
}

/// It is slow, since Linux visits each page.
pub(super) fn areas_of(memory: Memory) -> io::Result<Vec<Area>> {
    let mut areas: Vec<Area> = Vec::new();
    for line in text_of(memory, "smaps")?.lines() {
        match (line.split_once(':'), areas.last_mut()) {
            (Some(("VmFlags", flags)), Some(area)) => area.flags = flags.to_owned(),
            (Some(("Anonymous" | "Swap", size)), Some(area)) => {
                area.own_kib += size.trim_end_matches("kB").trim().parse().unwrap_or(0);
            }
            _ => areas.extend(Mapping::parse(line).map(|mapping| Area {
                mapping,
                flags: String::new(),
                own_kib: 0,
            })),
        }
    }
    Ok(areas)
}
