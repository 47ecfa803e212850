//! The general registers of a thread, and the conventions of system calls and signal handlers on each architecture.

use std::ffi::c_long;
use std::mem::offset_of;

use libc::user_regs_struct;

const WORD: usize = size_of::<u64>();

#[cfg(target_arch = "x86_64")]
mod layout {
    use super::*;

    macro_rules! at {
        ($name:ident) => {
            offset_of!(user_regs_struct, $name) / WORD
        };
    }
    pub(super) const INSTRUCTION: usize = at!(rip);
    pub(super) const STACK: usize = at!(rsp);
    pub(super) const NUMBER: usize = at!(rax);
    pub(super) const RESULT: usize = at!(rax);
    pub(super) const ARGUMENTS: [usize; 6] = [at!(rdi), at!(rsi), at!(rdx), at!(r10), at!(r8), at!(r9)];
    /// Linux may restart the call with this number.
    pub(super) const CURRENT_CALL: Option<usize> = Some(at!(orig_rax));
    /// The register of flags, and those of its bits that only a debugger's stops change.
    pub(super) const DEBUG_FLAGS: (usize, u64) = (at!(eflags), 1 << 8 | 1 << 16);
    /// In a signal frame, `ucontext_t` follows the return address.
    pub(super) const CONTEXT_OFFSET: usize = WORD;
    pub(crate) const CALL_INSTRUCTION: &[u8] = &[0x0f, 0x05];
}

#[cfg(target_arch = "aarch64")]
mod layout {
    use super::*;

    pub(super) const INSTRUCTION: usize = offset_of!(user_regs_struct, pc) / WORD;
    pub(super) const STACK: usize = offset_of!(user_regs_struct, sp) / WORD;
    pub(super) const NUMBER: usize = 8;
    pub(super) const RESULT: usize = 0;
    pub(super) const ARGUMENTS: [usize; 6] = [0, 1, 2, 3, 4, 5];
    pub(super) const CURRENT_CALL: Option<usize> = None;
    pub(super) const DEBUG_FLAGS: (usize, u64) = (offset_of!(user_regs_struct, pstate) / WORD, 1 << 21);
    pub(super) const CONTEXT_OFFSET: usize = size_of::<libc::siginfo_t>();
    pub(crate) const CALL_INSTRUCTION: &[u8] = &[0x01, 0x00, 0x00, 0xd4];
}

pub(crate) use layout::CALL_INSTRUCTION;

/// `user_regs_struct`, as words.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct Registers(pub(crate) [u64; size_of::<user_regs_struct>() / WORD]);

impl Registers {
    pub(super) const ZERO: Self = Self([0; size_of::<user_regs_struct>() / WORD]);

    pub(crate) fn instruction_pointer(&self) -> u64 {
        self.0[layout::INSTRUCTION]
    }

    pub(crate) fn with_instruction_pointer(mut self, address: u64) -> Self {
        self.0[layout::INSTRUCTION] = address;
        self
    }

    pub(crate) fn stack_pointer(&self) -> u64 {
        self.0[layout::STACK]
    }

    pub(super) fn with_stack_pointer(mut self, address: u64) -> Self {
        self.0[layout::STACK] = address;
        self
    }

    /// Whether the thread has stopped in a system call, which Linux may restart.
    pub(super) fn is_in_call(&self) -> bool {
        layout::CURRENT_CALL.is_some_and(|number| self.0[number] as i64 >= 0)
    }

    pub(super) fn without_debug_flags(mut self) -> Self {
        let (register, bits) = layout::DEBUG_FLAGS;
        self.0[register] &= !bits;
        self
    }

    /// The address of the system call that has just returned.
    pub(super) fn call_address(&self) -> u64 {
        self.instruction_pointer().wrapping_sub(CALL_INSTRUCTION.len() as u64)
    }

    pub(super) fn result(&self) -> i64 {
        self.0[layout::RESULT] as i64
    }

    pub(super) fn with_result(mut self, result: i64) -> Self {
        self.0[layout::RESULT] = result as u64;
        if let Some(current_call) = layout::CURRENT_CALL {
            self.0[current_call] = u64::MAX;
        }
        self
    }

    pub(crate) fn arguments(&self) -> [u64; 6] {
        layout::ARGUMENTS.map(|register| self.0[register])
    }

    pub(super) fn with_arguments(mut self, arguments: [u64; 6]) -> Self {
        layout::ARGUMENTS.into_iter().zip(arguments).for_each(|(register, value)| self.0[register] = value);
        self
    }

    /// The thread will make this call with the instruction at `address`.
    pub(super) fn with_call(self, address: u64, number: c_long, arguments: [u64; 6]) -> Self {
        let mut registers = self.with_result(0).with_arguments(arguments);
        (registers.0[layout::INSTRUCTION], registers.0[layout::NUMBER]) = (address, number as u64);
        registers
    }

    /// At the first instruction of a signal handler: the address of the mask that its return restores.
    pub(super) fn saved_mask_address(&self) -> u64 {
        self.stack_pointer() + (layout::CONTEXT_OFFSET + offset_of!(libc::ucontext_t, uc_sigmask)) as u64
    }

    /// At the first instruction of a signal handler: the address of the error code of the last trap. Its number follows.
    #[cfg(target_arch = "x86_64")]
    pub(super) fn last_trap_address(&self) -> u64 {
        let saved = layout::CONTEXT_OFFSET + offset_of!(libc::ucontext_t, uc_mcontext.gregs);
        self.stack_pointer() + (saved + libc::REG_ERR as usize * WORD) as u64
    }
}
