//! Writes a jump at each site, and the trampoline to which it leads.
//!
//! ```text
//!   the address of the site, as data
//!   step over the red zone, and save `rdi`
//!   `rdi` = the address that the operation uses
//!   push the address of the site, and call the stub
//!   undo all that
//!   the replaced instructions
//!   jump to the instruction after them
//! ```

use std::ffi::c_void;
use std::ops::Range;

use iced_x86::{ConstantOffsets, Decoder, Instruction, Register};

use super::sites::{JUMP_BYTES, Kind, Site, bytes_at};

const PAGE_BYTES: u64 = 4_096;
/// No trampoline is longer.
const MOST_BYTES: u64 = 128;

/// The red zone and the saved `rdi`.
const SKIPPED_STACK_BYTES: u32 = 136;

const JUMP: &[u8] = &[0xe9];
/// `lea rsp, [rsp - 128]; push rdi`
const SAVE: &[u8] = &[0x48, 0x8d, 0x64, 0x24, 0x80, 0x57];
/// `pop rdi; pop rdi; lea rsp, [rsp + 128]`
const RESTORE: &[u8] = &[0x5f, 0x5f, 0x48, 0x8d, 0xa4, 0x24, 0x80, 0, 0, 0];
/// `bts rdi, 63`, for [`READS`](super::READS).
const MARK_AS_READ: &[u8] = &[0x48, 0x0f, 0xba, 0xef, 63];
/// `bts rdi, 62`, for [`IS_GUESS`](super::IS_GUESS).
const MARK_AS_GUESS: &[u8] = &[0x48, 0x0f, 0xba, 0xef, 62];
/// `mov edi, 0`, which leaves the flags alone.
const NO_ADDRESS: &[u8] = &[0xbf, 0, 0, 0, 0];
/// These three end with a distance from `rip`: `lea rdi, [..]`, `push [..]` and `call [..]`.
const LOAD_ADDRESS: &[u8] = &[0x48, 0x8d, 0x3d];
const PUSH: &[u8] = &[0xff, 0x35];
const CALL: &[u8] = &[0xff, 0x15];

/// `stubs` are the addresses of the one for entries and of the one for other sites. `None` if nothing was changed.
///
/// # Safety
/// The sites are those of this process, whose code is at `text`. No other thread runs.
pub(super) unsafe fn write(sites: &[Site], text: &Range<u64>, stubs: [u64; 2]) -> Option<()> {
    let room_bytes = ((sites.len() as u64 + 1) * MOST_BYTES).next_multiple_of(PAGE_BYTES);
    let room = map_near(text, room_bytes)?;

    let mut code = Code { start: room, bytes: stubs.map(u64::to_le_bytes).concat() };
    let jumps = Vec::from_iter(sites.iter().map(|site| {
        let mut jump = Code { start: site.replaced[0].ip(), bytes: Vec::new() };
        jump.add_relative(JUMP, code.add_trampoline(site));
        jump
    }));
    assert!(code.bytes.len() as u64 <= room_bytes, "a trampoline has at most {MOST_BYTES} bytes");

    let pages = text.start / PAGE_BYTES * PAGE_BYTES;
    let protect = |start: u64, len: u64, rights| {
        // SAFETY: the code stays executable throughout.
        unsafe {
            libc::mprotect(start as *mut c_void, len as usize, libc::PROT_READ | libc::PROT_EXEC | rights)
        }
    };
    // SAFETY: the room is ours, and each jump fits into its site.
    unsafe {
        (room as *mut u8).copy_from(code.bytes.as_ptr(), code.bytes.len());
        if protect(room, room_bytes, 0) != 0 || protect(pages, text.end - pages, libc::PROT_WRITE) != 0 {
            return None;
        }
        for jump in &jumps {
            // One call of libc, since our own code may be among the sites.
            libc::memcpy(jump.start as *mut c_void, jump.bytes.as_ptr().cast(), JUMP_BYTES as usize);
        }
    }
    protect(pages, text.end - pages, 0);
    Some(())
}

/// Writable memory that a distance of 32 bits reaches from all of the executable.
fn map_near(text: &Range<u64>, len: u64) -> Option<u64> {
    const STRIDE: u64 = 64 << 20;
    const FLAGS: i32 = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED_NOREPLACE;

    // Above the executable, the heap grows. Only one that is linked to a low address has no room below.
    let below = (1..16).filter_map(|strides| text.start.checked_sub(strides * STRIDE + len));
    let above = (8..16).map(|strides| text.end + strides * STRIDE);
    below.chain(above).map(|address| address / PAGE_BYTES * PAGE_BYTES).find(|address| {
        let rights = libc::PROT_READ | libc::PROT_WRITE;
        // SAFETY: no mapping is replaced.
        unsafe { libc::mmap(*address as *mut c_void, len as usize, rights, FLAGS, -1, 0) as u64 == *address }
    })
}

/// Instructions that will be at `start`.
struct Code {
    start: u64,
    bytes: Vec<u8>,
}

impl Code {
    fn end(&self) -> u64 {
        self.start + self.bytes.len() as u64
    }

    /// Returns its address. The addresses of the two stubs are at the start.
    fn add_trampoline(&mut self, site: &Site) -> u64 {
        let first = &site.replaced[0];
        let of_site = self.end();
        self.bytes.extend_from_slice(&first.ip().to_le_bytes());

        let entry = self.end();
        self.bytes.extend_from_slice(SAVE);
        match site.kind {
            Kind::EntryOfLoad => self.bytes.extend_from_slice(MARK_AS_READ),
            Kind::EntryOfUpdate => {}
            Kind::EntryOfLock => self.bytes.extend_from_slice(MARK_AS_GUESS),
            Kind::Update => self.add_address_of_operand(first),
            Kind::Pause => self.bytes.extend_from_slice(NO_ADDRESS),
        }
        self.add_relative(PUSH, of_site);
        self.add_relative(CALL, self.start + if site.kind.is_entry() { 0 } else { 8 });
        self.bytes.extend_from_slice(RESTORE);

        let mut next = first.ip();
        for instruction in &site.replaced {
            self.add_moved(instruction);
            next = instruction.next_ip();
        }
        self.add_relative(JUMP, next);
        entry
    }

    fn add_relative(&mut self, opcode: &[u8], to: u64) {
        self.bytes.extend_from_slice(opcode);
        let distance = to.wrapping_sub(self.end() + 4) as u32;
        self.bytes.extend_from_slice(&distance.to_le_bytes());
    }

    /// `lea rdi, [operand]`
    fn add_address_of_operand(&mut self, instruction: &Instruction) {
        /// In the byte for scale, index and base: `rsp` as an index means none, and so does `rbp` as a base without a mode.
        const NO_INDEX: u8 = 4;
        const NO_BASE: u8 = 5;

        if instruction.is_ip_rel_memory_operand() {
            return self.add_relative(LOAD_ADDRESS, instruction.ip_rel_memory_address());
        }
        let number = |register: Register, otherwise| match register {
            Register::None => otherwise,
            _ => register.number() as u8,
        };
        let base = number(instruction.memory_base(), NO_BASE);
        let index = number(instruction.memory_index(), NO_INDEX);

        let prefix = 0x48 | (index >> 3) << 1 | base >> 3;
        let mode = if instruction.memory_base() == Register::None { 0x3c } else { 0xbc };
        let parts = (instruction.memory_index_scale().ilog2() as u8) << 6 | (index & 7) << 3 | base & 7;
        self.bytes.extend_from_slice(&[prefix, 0x8d, mode, parts]);

        let skipped = if instruction.memory_base() == Register::RSP { SKIPPED_STACK_BYTES } else { 0 };
        self.bytes
            .extend_from_slice(&instruction.memory_displacement32().wrapping_add(skipped).to_le_bytes());
    }

    fn add_moved(&mut self, instruction: &Instruction) {
        // SAFETY: it was decoded there, and no jump is written yet.
        let bytes = unsafe { bytes_at(instruction.ip(), instruction.len() as u64) };
        let target = instruction.near_branch_target();
        if target != 0 {
            // The distance is the last part of a jump, and the last byte of its opcode has the condition.
            return match bytes[bytes.len() - offsets_in(bytes).immediate_size() - 1] {
                0xe9 | 0xeb => self.add_relative(JUMP, target),
                opcode => self.add_relative(&[0x0f, 0x80 | opcode & 15], target),
            };
        }

        let start = self.bytes.len();
        self.bytes.extend_from_slice(bytes);
        if instruction.is_ip_rel_memory_operand() {
            let at = start + offsets_in(bytes).displacement_offset();
            let distance = instruction.ip_rel_memory_address().wrapping_sub(self.end()) as u32;
            self.bytes[at..at + 4].copy_from_slice(&distance.to_le_bytes());
        }
    }
}

/// Where the distances are in the `bytes` of one instruction. Only the decoder knows that, and few instructions need it.
fn offsets_in(bytes: &[u8]) -> ConstantOffsets {
    let mut decoder = Decoder::new(64, bytes, 0);
    let instruction = decoder.decode();
    decoder.get_constant_offsets(&instruction)
}
