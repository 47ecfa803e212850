//! Finds a thread's copy of the thread-local variables of a program or library, with glibc or musl on x86-64.
//!
//! gdbserver asks `libthread_db`, which must match the program's C library. That of an image cannot be loaded here.

use sim_process::inspect::ProcessView;

use super::traveller::word;
use crate::binary::elf::Elf;

const PT_TLS: u32 = 7;
/// More than a `struct link_map` has, with its private fields.
const LINK_MAP_BYTES: u64 = 2_048;

/// The address of the variables of the module with `link_map`, which is 0 for a static program. `None` if the thread has none yet.
pub(super) fn block(process: &ProcessView, thread_pointer: u64, link_map: u64) -> Option<u64> {
    let field = |address: u64, index: u64| word(process, address.wrapping_add(index.wrapping_mul(8)), 8);
    let (base, dynamic_section, program) =
        (field(link_map, 0), field(link_map, 2), Some(process.executable()));
    let mapping = process.mappings().into_iter().find(|mapping| match link_map {
        0 => mapping.path == program,
        _ => mapping.range.contains(&dynamic_section),
    })?;
    let segment = Elf::open(&mapping.real?)?.segments.into_iter().find(|segment| segment.kind == PT_TLS)?;
    if mapping.path == program {
        return thread_pointer.checked_sub(segment.memory_bytes.checked_next_multiple_of(segment.alignment)?);
    }
    // Both linkers keep a copy of the segment's header, at a position that depends on their version.
    let header = [base.wrapping_add(segment.address), segment.file_bytes, segment.memory_bytes];
    let mut addresses = (link_map..link_map.checked_add(LINK_MAP_BYTES)?).step_by(8);
    let copy = addresses.find(|at| [0, 1, 2].map(|index| field(*at, index)) == header)?;
    let blocks = field(thread_pointer, 1);
    let block = match [4, 5, 6].map(|index| field(copy, index)) {
        // musl. At the place of this distance, glibc has a remainder of the alignment.
        [distance, module, _] if distance >= segment.alignment => field(blocks, module),
        [_, distance, _] if (1..thread_pointer).contains(&distance) => thread_pointer - distance,
        // After `dlopen`, glibc allocates a block at its first use. The length precedes the table.
        [.., module] if module <= field(blocks.checked_sub(16)?, 0) => field(blocks, module.checked_mul(2)?),
        _ => return None,
    };
    (1..u64::MAX).contains(&block).then_some(block)
}
