//! The memory that a stopped thread is about to use. Only x86-64 is decoded.

use super::registers::Registers;

/// An address, and what the next instruction does with it.
#[derive(Copy, Clone)]
#[cfg_attr(not(target_arch = "x86_64"), allow(dead_code, reason = "only x86-64 is decoded"))]
pub(crate) enum Operand {
    Read(u64),
    Written(u64),
    /// The first argument of a call, such as a mutex. It may be no address.
    Passed(u64),
}

impl Operand {
    #[cfg(target_arch = "x86_64")]
    pub(crate) fn of(code: &[u8], registers: &Registers, is_go: bool) -> Option<Self> {
        use iced_x86::{Decoder, DecoderOptions, InstructionInfoFactory, Mnemonic, OpAccess, Register};
        let value = |register| super::spin::address_in(registers, register);
        let instruction =
            Decoder::with_ip(64, code, registers.instruction_pointer(), DecoderOptions::NONE).decode();
        if instruction.mnemonic() == Mnemonic::Call {
            return value(if is_go { Register::RAX } else { Register::RDI }).map(Self::Passed);
        }
        let used = *InstructionInfoFactory::new().info(&instruction).used_memory().first()?;
        let address = used.virtual_address(0, |register, _, _| value(register))?;
        Some(match used.access() {
            OpAccess::Read | OpAccess::CondRead => Self::Read(address),
            _ => Self::Written(address),
        })
    }

    #[cfg(not(target_arch = "x86_64"))]
    pub(crate) fn of(_code: &[u8], _registers: &Registers, _is_go: bool) -> Option<Self> {
        None
    }
}
