//! The memory that one instruction accesses.

use std::ops::Range;

use crate::native::memory::Memory;
use crate::native::registers::Registers;

pub(super) struct Footprint {
    pub(super) code: Range<u64>,
    /// At least the bytes that it reads or writes.
    pub(super) data: Vec<Range<u64>>,
}

#[cfg(target_arch = "x86_64")]
impl Footprint {
    /// `None` if a single step would change the instruction's effect, or if that depends on more than registers and known memory.
    pub(super) fn of_next(memory: Memory, registers: &Registers) -> Option<Self> {
        let start = registers.instruction_pointer();
        let instruction = steppable(memory, start)?;
        let mut factory = iced_x86::InstructionInfoFactory::new();
        let data = factory.info(&instruction).used_memory().iter().map(|used| {
            // A step runs one round of a repeated instruction.
            let size = if instruction.is_string_instruction() {
                instruction.memory_size()
            } else {
                used.memory_size()
            };
            let start = used.virtual_address(0, |register, _, _| address_in(registers, register))?;
            Some(start..start.checked_add(size.size() as u64)?).filter(|range| !range.is_empty())
        });
        Some(Self { code: start..instruction.next_ip(), data: data.collect::<Option<_>>()? })
    }
}

/// The instruction at `start`. `None` if a single step would change its effect, or if that effect is random.
#[cfg(target_arch = "x86_64")]
pub(crate) fn steppable(memory: Memory, start: u64) -> Option<iced_x86::Instruction> {
    use iced_x86::{Decoder, DecoderOptions, FlowControl, Mnemonic as M};
    const MAX_BYTES: usize = 15;
    const PAGE_BYTES: usize = 4_096;
    let code = memory
        .bytes(start, MAX_BYTES)
        .or_else(|_| memory.bytes(start, PAGE_BYTES - start as usize % PAGE_BYTES))
        .ok()?;
    let instruction = Decoder::with_ip(64, &code, start, DecoderOptions::NONE).decode();
    let enters_kernel = matches!(instruction.mnemonic(), M::Syscall | M::Sysenter)
        || matches!(instruction.flow_control(), FlowControl::Interrupt | FlowControl::Exception);
    let notices_steps =
        matches!(instruction.mnemonic(), M::Pushf | M::Pushfq | M::Popf | M::Popfq | M::Iretq | M::Xbegin);
    if enters_kernel || notices_steps || matches!(instruction.mnemonic(), M::Rdrand | M::Rdseed) {
        return None;
    }
    Some(instruction)
}

/// The value of a register that is part of an address.
#[cfg(target_arch = "x86_64")]
pub(crate) fn address_in(registers: &Registers, register: iced_x86::Register) -> Option<u64> {
    use iced_x86::Register;
    macro_rules! offsets {
        ($($name:ident),*) => { [$(std::mem::offset_of!(libc::user_regs_struct, $name)),*] };
    }
    let general = offsets!(rax, rcx, rdx, rbx, rsp, rbp, rsi, rdi, r8, r9, r10, r11, r12, r13, r14, r15);
    let [fs, gs] = offsets!(fs_base, gs_base);
    let offset = match register {
        Register::CS | Register::DS | Register::ES | Register::SS => return Some(0),
        Register::FS => fs,
        Register::GS => gs,
        _ if register.is_gpr64() || register.is_gpr32() => *general.get(register.number())?,
        _ => return None,
    };
    Some(registers.0[offset / size_of::<u64>()])
}

#[cfg(target_arch = "aarch64")]
impl Footprint {
    /// `None` if a single step would change the instruction's effect, or if that depends on more than registers and known memory.
    pub(super) fn of_next(memory: Memory, registers: &Registers) -> Option<Self> {
        /// The longest access: four vector registers.
        const MAX_BYTES: u64 = 64;
        const PAGE_BYTES: u64 = 4_096;
        let start = registers.instruction_pointer();
        let word: u32 = memory.get(start).ok()?;
        let is = |mask: u32, pattern: u32| word & mask == pattern;
        let field = |low: u32, bits: u32| u64::from(word >> low) & ((1 << bits) - 1);
        let signed = |low: u32, bits: u32| ((field(low, bits) << (64 - bits)) as i64 >> (64 - bits)) as u64;
        let code = start..start + 4;
        // Exceptions, SVE, and exclusive stores, which always fail in a single step.
        if is(0xff00_0000, 0xd400_0000) || is(0x1e00_0000, 0x0400_0000) || is(0x3fc0_0000, 0x0800_0000) {
            return None;
        }
        // No load or store, or the load of a constant.
        if !is(0x0a00_0000, 0x0800_0000) || is(0x3b00_0000, 0x1800_0000) {
            return Some(Self { code, data: Vec::new() });
        }
        let is_vector = field(26, 1) == 1;
        let scale = if is_vector && field(23, 1) == 1 { 4 } else { field(30, 2) };
        let offset = if is(0x3b00_0000, 0x3900_0000) {
            field(10, 12) << scale
        } else if is(0x3b20_0c00, 0x3820_0800) {
            let index = registers.0[..31].get(field(16, 5) as usize).copied().unwrap_or(0);
            let extended = match field(13, 3) {
                0b010 => u64::from(index as u32),
                0b110 => index as i32 as u64,
                _ => index,
            };
            extended << (scale * field(12, 1))
        } else if is(0x3b20_0000, 0x3800_0000) && field(10, 2) != 0b01 || is(0x3f20_0c00, 0x1900_0000) {
            signed(12, 9)
        } else if is(0x3a00_0000, 0x2800_0000) && field(23, 2) != 0b01 {
            signed(15, 7) << (2 + if is_vector { field(30, 2) } else { field(31, 1) })
        } else {
            0
        };
        // The stack pointer has the number 31, also in `user_regs_struct`.
        let first = registers.0[field(5, 5) as usize].wrapping_add(offset);
        let (end, next_page) = (first.checked_add(MAX_BYTES)?, (first | (PAGE_BYTES - 1)).checked_add(1)?);
        Some(Self { code, data: vec![first..end.min(next_page), end.min(next_page)..end] })
    }
}
