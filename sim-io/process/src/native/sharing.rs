//! Finds the object behind an address, so that processes agree on a futex in shared memory.
#![expect(clippy::disallowed_methods, reason = "these files are real")]

use std::fs::{self, File};
use std::os::unix::fs::FileExt;

use super::memory::Memory;

/// A byte of a real object. The numbers differ between runs, so only their equality may have effects.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct SharedByte {
    device: (u64, u64),
    inode: u64,
    offset: u64,
}

/// `None` if `address` is in private memory.
pub(crate) fn shared_byte(Memory(process): Memory, address: u64) -> Option<SharedByte> {
    sim_guard::unwatched(|| {
        if is_anonymous(process, address) == Some(true) {
            return None;
        }
        let maps = fs::read(format!("/proc/{process}/maps")).ok()?;
        String::from_utf8_lossy(&maps).lines().find_map(|line| in_mapping(line, address))
    })
}

/// Each `pthread_join` comes here, and the list of mappings grows with the number of threads.
#[allow(unsafe_code, reason = "the page size is C's")]
fn is_anonymous(process: i32, address: u64) -> Option<bool> {
    const PRESENT: u64 = 1 << 63;
    const FILE_OR_SHARED: u64 = 1 << 61;
    // SAFETY: only integers.
    let page = address / unsafe { libc::sysconf(libc::_SC_PAGESIZE) } as u64;
    let mut entry = [0; 8];
    File::open(format!("/proc/{process}/pagemap")).ok()?.read_exact_at(&mut entry, page * 8).ok()?;
    Some(u64::from_ne_bytes(entry) & (PRESENT | FILE_OR_SHARED) == PRESENT)
}

/// `line` is `start-end rwxs offset major:minor inode path`.
fn in_mapping(line: &str, address: u64) -> Option<SharedByte> {
    let hex = |digits| u64::from_str_radix(digits, 16).ok();
    let mut fields = line.split(' ');
    let (start, end) = fields.next()?.split_once('-')?;
    let range = hex(start)?..hex(end)?;
    fields.next().filter(|access| access.ends_with('s') && range.contains(&address))?;
    let offset = hex(fields.next()?)?.wrapping_add(address - range.start);
    let (major, minor) = fields.next()?.split_once(':')?;
    Some(SharedByte { device: (hex(major)?, hex(minor)?), inode: fields.next()?.parse().ok()?, offset })
}
