//! Hardware breakpoints and watchpoints in a real thread, and the patches of a debugger. Only x86-64 is supported.
//!
//! Not here: when they are set, and what a hit means (`run::debugged`, `run::loops`).

use super::code::CodeMemory;
use super::memory::Memory;
use super::ptrace::{debug_register, set_debug_register};
use super::tracee::Tracee;
use crate::abi::{Result, SigInfo};
use crate::watchpoint::Watchpoint;

/// How many hardware traps a thread can have.
pub(crate) const BREAKPOINTS: usize = 4;

pub(super) const INT3: u8 = 0xcc;
/// The debug registers that say which traps have been hit, and which are enabled.
const STATUS: usize = 6;
const CONTROL: usize = 7;

/// The traps in the debug registers of a thread, which hold four in all. The watchpoints come first.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct HardwareTraps {
    pub(crate) watchpoints: Vec<Watchpoint>,
    pub(crate) instructions: Vec<u64>,
}

/// Whether a thread has stopped at a hardware trap. When it is resumed, it runs the instruction of a breakpoint.
pub(crate) fn is_breakpoint(fault: &SigInfo) -> bool {
    (fault.number, fault.code) == (libc::SIGTRAP, libc::TRAP_HWBKPT)
}

impl Tracee {
    /// Replaces the breakpoints that the run itself has in a stopped thread. New threads and programs have none.
    pub(crate) fn set_breakpoints(&self, addresses: &[u64]) -> Result<()> {
        let mut enabled = 0;
        for (number, address) in addresses.iter().take(BREAKPOINTS).enumerate() {
            set_debug_register(self.id(), number, *address)?;
            enabled |= 1 << (2 * number);
        }
        set_debug_register(self.id(), CONTROL, enabled)
    }

    pub(crate) fn has_traps(&self) -> bool {
        *self.traps.borrow() != HardwareTraps::default()
    }

    /// Replaces the traps of a stopped thread.
    pub(crate) fn set_traps(&self, traps: HardwareTraps) -> Result<()> {
        if *self.traps.borrow() == traps {
            return Ok(());
        }
        // Linux checks an address against the length that its register has so far.
        set_debug_register(self.id(), CONTROL, 0)?;
        self.traps.take();
        let data = traps.watchpoints.iter().map(|watchpoint| {
            let len: u64 = match watchpoint.len {
                8 => 0b10,
                len => u64::from(len) - 1,
            };
            (watchpoint.address, len << 2 | if watchpoint.includes_reads { 0b11 } else { 0b01 })
        });
        let mut control = 0;
        for (number, (address, kind)) in data.chain(traps.instructions.iter().map(|at| (*at, 0))).enumerate()
        {
            set_debug_register(self.id(), number, address)?;
            control |= 1 << (2 * number) | kind << (16 + 4 * number);
        }
        set_debug_register(self.id(), CONTROL, control)?;
        self.traps.replace(traps);
        Ok(())
    }

    /// The watchpoints that the last instruction has hit, if the thread has stopped after a step or at a hardware trap.
    pub(crate) fn touched(&self) -> Vec<Watchpoint> {
        let watchpoints = &self.traps.borrow().watchpoints;
        let status = if watchpoints.is_empty() { 0 } else { debug_register(self.id(), STATUS).unwrap_or(0) };
        watchpoints
            .iter()
            .enumerate()
            .filter(|(number, _)| status >> number & 1 == 1)
            .map(|(_, it)| *it)
            .collect()
    }
}

/// Breakpoint instructions in the memory of a process, until this is dropped.
#[derive(Default)]
pub(crate) struct Patches {
    memory: Option<CodeMemory>,
    originals: Vec<(u64, u8)>,
}

impl Patches {
    /// Leaves out the addresses that cannot be written.
    pub(crate) fn insert(memory: Memory, addresses: &[u64]) -> Self {
        if addresses.is_empty() {
            return Self::default();
        }
        let mut patches = Self { memory: Some(CodeMemory::open(memory)), originals: Vec::new() };
        for &address in addresses {
            if let Some(byte) =
                patches.get(address).filter(|byte| *byte != INT3 && patches.put(address, INT3))
            {
                patches.originals.push((address, byte));
            }
        }
        patches
    }

    pub(crate) fn count(&self) -> usize {
        self.originals.len()
    }

    /// If `fault` is the hit of a patch, moves the thread back to its address, and returns true.
    pub(crate) fn undo_hit(&self, thread: &Tracee, fault: &SigInfo) -> Result<bool> {
        if (fault.number, fault.code) != (libc::SIGTRAP, libc::SI_KERNEL) {
            return Ok(false);
        }
        let registers = thread.registers()?;
        let address = registers.instruction_pointer().wrapping_sub(1);
        let is_hit = self.originals.iter().any(|(patched, _)| *patched == address);
        if is_hit {
            thread.set_registers(registers.with_instruction_pointer(address))?;
        }
        Ok(is_hit)
    }

    fn get(&self, address: u64) -> Option<u8> {
        let (memory, mut byte) = (self.memory.as_ref()?, [0]);
        memory.read(address, &mut byte).then_some(byte[0])
    }

    fn put(&self, address: u64, byte: u8) -> bool {
        self.memory.as_ref().is_some_and(|memory| memory.write(address, &[byte]))
    }
}

impl Drop for Patches {
    fn drop(&mut self) {
        // The program may have replaced its code meanwhile.
        for (address, byte) in self.originals.iter().filter(|(address, _)| self.get(*address) == Some(INT3)) {
            self.put(*address, *byte);
        }
    }
}

/// How a thread can be moved by exactly one instruction.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[cfg_attr(not(target_arch = "x86_64"), allow(dead_code, reason = "only x86-64 is decoded"))]
pub(crate) enum Instruction {
    Steppable,
    /// A single step would run one round only. With the address of the next instruction.
    Repeated(u64),
    /// A single step would change its effect. With the address of the next instruction.
    NotSteppable(u64),
}

#[cfg(target_arch = "x86_64")]
fn decode(memory: Memory, address: u64) -> iced_x86::Instruction {
    let code = (1..=15).rev().find_map(|len| memory.bytes(address, len).ok()).unwrap_or_default();
    iced_x86::Decoder::with_ip(64, &code, address, iced_x86::DecoderOptions::NONE).decode()
}

#[cfg(target_arch = "x86_64")]
pub(crate) fn instruction_at(memory: Memory, address: u64) -> Instruction {
    match super::spin::steppable(memory, address) {
        Some(it) if it.is_string_instruction() && (it.has_rep_prefix() || it.has_repne_prefix()) => {
            Instruction::Repeated(it.next_ip())
        }
        Some(_) => Instruction::Steppable,
        None => match decode(memory, address) {
            // It faults.
            it if it.is_invalid() => Instruction::Steppable,
            it => Instruction::NotSteppable(it.next_ip()),
        },
    }
}

/// The likely start of the instruction that ends at `end`. Decoding from a wrong start finds the true boundaries after a few bytes.
#[cfg(target_arch = "x86_64")]
pub(crate) fn instruction_before(memory: Memory, end: u64) -> Option<u64> {
    (1..=64).rev().find_map(|distance| {
        let start = end.checked_sub(distance)?;
        let code = memory.bytes(start, distance as usize).ok()?;
        let last = iced_x86::Decoder::with_ip(64, &code, start, iced_x86::DecoderOptions::NONE)
            .into_iter()
            .last()?;
        (!last.is_invalid()).then(|| last.ip())
    })
}

#[cfg(not(target_arch = "x86_64"))]
pub(crate) fn instruction_at(_memory: Memory, _address: u64) -> Instruction {
    Instruction::Steppable
}

#[cfg(not(target_arch = "x86_64"))]
pub(crate) fn instruction_before(_memory: Memory, _end: u64) -> Option<u64> {
    None
}
