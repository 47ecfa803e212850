//! Maps a program for a dynamic linker that Linux cannot find, such as the one of an image.
//!
//! ```text
//!   execveat(linker) ──► stopped at the linker's first instruction ──► mmap of each segment of the program
//!                                                                  ──► AT_PHDR, AT_PHNUM, AT_ENTRY, AT_BASE
//! ```
//!
//! The linker then finds what it finds after an `execve` of the program. Naming the program as the linker's argument would
//! change its arguments, and needs a file that the node may read.

use std::ffi::c_int;
use std::fs::File;
use std::os::fd::AsRawFd;

use sim_binary::{Header, Segment};

use super::memory::page_bytes;
use super::tracee::Tracee;
use crate::abi::{Errno, Result};

/// The address of a position-independent program. It is below the heap that Linux gives to the linker.
const BASE: u64 = if cfg!(target_arch = "x86_64") { 0x5500_0000_0000 } else { 0x48_0000_0000 };
/// No address or size of a valid program is larger, so sums of a few cannot overflow.
const MAX_ADDRESS: u64 = 1 << 48;

fn protection_of(segment: &Segment) -> c_int {
    let bit = |flag, protection| if segment.flags & flag == 0 { 0 } else { protection };
    bit(libc::PF_R, libc::PROT_READ) | bit(libc::PF_W, libc::PROT_WRITE) | bit(libc::PF_X, libc::PROT_EXEC)
}

fn map_segment(segment: &Segment, thread: &Tracee, file: &File, base: u64) -> Result<()> {
    let page = page_bytes();
    let address = base + segment.address;
    let start = address - address % page;
    let data_end = address + segment.file_bytes;
    let protection = protection_of(segment);
    let flags = libc::MAP_PRIVATE | libc::MAP_FIXED;
    let mut mapped_end = start;
    if segment.file_bytes > 0 {
        mapped_end = data_end.next_multiple_of(page);
        let offset = segment.offset.wrapping_sub(address % page);
        let arguments = [start, mapped_end - start, protection as u64, flags as u64, 0, offset];
        thread.call(libc::SYS_mmap, arguments, Some((4, file.as_raw_fd()))).map_err(|no| no.errno())?;
        if segment.memory_bytes > segment.file_bytes && segment.flags & libc::PF_W != 0 {
            thread.memory().write(data_end, &vec![0; (mapped_end - data_end) as usize])?;
        }
    }
    match (address + segment.memory_bytes).next_multiple_of(page).saturating_sub(mapped_end) {
        0 => Ok(()),
        len => map_zeros(thread, mapped_end, len, protection, flags),
    }
}

fn map_zeros(thread: &Tracee, start: u64, len: u64, protection: c_int, flags: c_int) -> Result<()> {
    let arguments = [start, len, protection as u64, (flags | libc::MAP_ANONYMOUS) as u64, u64::MAX, 0];
    thread.call(libc::SYS_mmap, arguments, None).map(drop).map_err(|denial| denial.errno())
}

/// The headers of an ELF file.
struct Layout {
    header: Header,
    segments: Vec<Segment>,
}

impl Layout {
    fn of(file: &File) -> Option<Self> {
        let header = Header::of(file).filter(|header| matches!(header.kind, libc::ET_EXEC | libc::ET_DYN))?;
        let segments = header.segments(file);
        let numbers = segments.iter().flat_map(|it| [it.offset, it.address, it.file_bytes, it.memory_bytes]);
        let is_bounded = numbers.chain([header.entry]).all(|number| number < MAX_ADDRESS);
        Some(Self { header, segments }).filter(|layout| is_bounded && layout.loaded().next().is_some())
    }

    fn loaded(&self) -> impl Iterator<Item = &Segment> {
        self.segments.iter().filter(|segment| segment.kind == libc::PT_LOAD)
    }

    /// The address of the program headers, before the base is added.
    fn table_address(&self) -> u64 {
        let within = |segment: &Segment| {
            let offset = self.header.segments_offset.checked_sub(segment.offset)?;
            (offset < segment.file_bytes).then_some(segment.address + offset)
        };
        self.loaded().find_map(within).unwrap_or(0)
    }
}

/// A program that is mapped after Linux has started its linker.
pub(crate) struct LinkedProgram<'a> {
    file: &'a File,
    layout: Layout,
    linker_entry: u64,
}

impl<'a> LinkedProgram<'a> {
    /// Fails with ENOEXEC for a damaged program, and with ELIBBAD for a damaged linker.
    pub(crate) fn new(file: &'a File, linker: &File) -> Result<Self> {
        let layout = Layout::of(file).ok_or(Errno(libc::ENOEXEC))?;
        Ok(Self { file, layout, linker_entry: Layout::of(linker).ok_or(Errno(libc::ELIBBAD))?.header.entry })
    }

    /// For a thread that is stopped at the first instruction of the linker. `vector` is its auxiliary vector.
    pub(super) fn map(&self, thread: &Tracee, vector: &mut [[u64; 2]]) -> Result<()> {
        let layout = &self.layout;
        let base = if layout.header.kind == libc::ET_DYN { BASE } else { 0 };
        layout.loaded().try_for_each(|segment| map_segment(segment, thread, self.file, base))?;
        let registers = thread.registers()?;
        for [key, value] in vector {
            match *key {
                libc::AT_PHDR => *value = base + layout.table_address(),
                libc::AT_PHNUM => *value = layout.segments.len() as u64,
                libc::AT_ENTRY => *value = base + layout.header.entry,
                libc::AT_BASE => *value = registers.instruction_pointer().wrapping_sub(self.linker_entry),
                _ => {}
            }
        }
        let page = page_bytes();
        let stack = layout.segments.iter().find(|segment| segment.kind == libc::PT_GNU_STACK);
        if let Some(stack) = stack.filter(|stack| stack.flags & libc::PF_X != 0) {
            let top = registers.stack_pointer() / page * page;
            let protection = protection_of(stack);
            let arguments = [top, page, (protection | libc::PROT_GROWSDOWN) as u64, 0, 0, 0];
            thread.call(libc::SYS_mprotect, arguments, None).map_err(|denial| denial.errno())?;
        }
        // Some kernels begin the heap behind the linker, where it would take the room of the stack. If `brk` fails, allocators use
        // `mmap`.
        let heap = thread.call(libc::SYS_brk, [0; 6], None).map_err(|denial| denial.errno())? as u64;
        if (registers.instruction_pointer()..registers.stack_pointer()).contains(&heap) {
            let flags = libc::MAP_PRIVATE | libc::MAP_FIXED_NOREPLACE;
            // It fails if the page is taken, which has the same effect.
            _ = map_zeros(thread, heap.next_multiple_of(page), page, libc::PROT_NONE, flags);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt;

    use sim_runtime::rng::hash_bytes;

    use super::*;
    use crate::native::memory::create_memory_file;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "programs are real files")]
    fn a_damaged_executable_gives_bounded_addresses_or_none() {
        let intact = sim_binary::read(&File::open("/proc/self/exe").unwrap(), 0, 1_024).unwrap();
        let (file, mut accepted) = (create_memory_file("program").unwrap(), 0);
        for seed in 0..1_000 {
            let random = |draw: u8| hash_bytes(seed, &[draw]) as usize;
            let mut bytes = intact.clone();
            (0..4).for_each(|draw| bytes[random(draw) % intact.len()] = random(draw + 4) as u8);
            file.write_all_at(&bytes, 0).unwrap();
            if let Some(layout) = Layout::of(&file) {
                let ends = layout.loaded().map(|segment| segment.address + segment.memory_bytes);
                assert!(ends.chain([layout.table_address()]).all(|end| end < 2 * MAX_ADDRESS), "seed {seed}");
                accepted += 1;
            }
        }
        assert!((100..900).contains(&accepted), "{accepted}");
    }
}
