//! Finds the atomic instructions of a thread by single steps, and stops it at some of them with the processor's breakpoints.
//!
//! The program's memory is not changed. Only x86-64 is supported; elsewhere no breakpoint can be set.

use super::spin::Interruption;
use super::tracee::Tracee;
use crate::abi::{Result, SigInfo};

/// How many a thread can have.
pub(crate) const BREAKPOINTS: usize = 4;

/// A search ends in a long computation.
const MAX_STEPS: u32 = 20_000;

#[derive(Copy, Clone, PartialEq, Eq)]
#[cfg_attr(not(target_arch = "x86_64"), allow(dead_code, reason = "only x86-64 is decoded"))]
enum Instruction {
    Atomic,
    Plain,
    /// It enters the kernel, or a single step would change its effect.
    NotSteppable,
}

/// Steps a stopped thread up to its next system call. Passes the address of each atomic instruction to `found`.
pub(crate) fn search(thread: &Tracee, mut found: impl FnMut(u64)) -> std::result::Result<(), Interruption> {
    for _ in 0..MAX_STEPS {
        let address = thread.registers()?.instruction_pointer();
        match classify(thread, address) {
            Instruction::Atomic => found(address),
            Instruction::Plain => {}
            Instruction::NotSteppable => break,
        }
        if let Some(fault) = thread.step()? {
            return Err(Interruption::Fault(fault.into()));
        }
    }
    Ok(())
}

/// Whether a thread has stopped before an instruction of [`set_breakpoints`]. When it is resumed, it runs that instruction.
pub(crate) fn is_breakpoint(fault: &SigInfo) -> bool {
    (fault.number, fault.code) == (libc::SIGTRAP, libc::TRAP_HWBKPT)
}

/// Replaces the breakpoints of a stopped thread. New threads and programs have none.
#[cfg(target_arch = "x86_64")]
pub(crate) fn set_breakpoints(thread: &Tracee, addresses: &[u64]) -> Result<()> {
    use super::ptrace::set_debug_register;
    /// It has a bit for each breakpoint that is enabled.
    const CONTROL: usize = 7;
    let mut enabled = 0;
    for (number, address) in addresses.iter().take(BREAKPOINTS).enumerate() {
        set_debug_register(thread.id(), number, *address)?;
        enabled |= 1 << (2 * number);
    }
    set_debug_register(thread.id(), CONTROL, enabled)
}

#[cfg(target_arch = "x86_64")]
fn classify(thread: &Tracee, address: u64) -> Instruction {
    use iced_x86::{Mnemonic, OpKind};
    let Some(instruction) = super::spin::steppable(thread.memory(), address) else {
        return Instruction::NotSteppable;
    };
    let exchanges =
        instruction.mnemonic() == Mnemonic::Xchg && instruction.op_kinds().any(|kind| kind == OpKind::Memory);
    if instruction.has_lock_prefix() || exchanges { Instruction::Atomic } else { Instruction::Plain }
}

#[cfg(not(target_arch = "x86_64"))]
pub(crate) fn set_breakpoints(_thread: &Tracee, _addresses: &[u64]) -> Result<()> {
    Err(crate::abi::Errno(libc::ENOTSUP))
}

#[cfg(not(target_arch = "x86_64"))]
fn classify(_thread: &Tracee, _address: u64) -> Instruction {
    Instruction::NotSteppable
}
