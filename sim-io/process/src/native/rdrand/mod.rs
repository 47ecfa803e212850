//! Takes the results of x86's `rdrand` and `rdseed` from the seed. No setting of the processor makes them fault, so they are replaced.
//!
//! ```text
//!   file ──scan, once──► sites ──when it is mapped──► an undefined instruction ──SIGILL──► the tracer supplies the result
//! ```
//!
//! The replacement holds its own operand, so nothing is noted for a process, and a fork needs no work. Files never change.
//! Not covered: code that a program generates or unpacks itself.
#![expect(clippy::disallowed_methods, reason = "programs are real files")]

mod scan;

use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::LazyLock;

use sim_guard::unwatched;

use super::memory::Memory;
use super::registers::Registers;
use super::tracee::Tracee;
use crate::abi::{Result, SigInfo};
use scan::sites_of;

/// Twice an opcode that is undefined in 64-bit mode, and that no compiler emits.
const MARK: [u8; 2] = [0xd6; 2];
const SHORTEST_BYTES: u8 = 3;

/// Indices in x86's `user_regs_struct`. The general registers are in the order of their numbers in instructions.
const GENERAL: [usize; 16] = [10, 11, 12, 5, 19, 4, 13, 14, 9, 8, 7, 6, 3, 2, 1, 0];
const FLAGS: usize = 18;
/// The instructions set the carry, which means success, and clear the other flags of arithmetic.
const CARRY: u64 = 1;
const ARITHMETIC_FLAGS: u64 = 0x8d5;

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
struct Instruction {
    /// The number of the general register.
    register: u8,
    /// 2, 4 or 8.
    result_bytes: u8,
    /// From 3 to 6.
    len: u8,
}

impl Instruction {
    fn replacement(self) -> [u8; 3] {
        let size = self.result_bytes.ilog2() as u8;
        [MARK[0], MARK[1], self.register | size << 4 | (self.len - SHORTEST_BYTES) << 6]
    }

    fn of_replacement([first, second, operand]: [u8; 3]) -> Option<Self> {
        let (result_bytes, len) = (1 << (operand >> 4 & 3), SHORTEST_BYTES + (operand >> 6));
        ([first, second] == MARK).then_some(Self { register: operand & 15, result_bytes, len })
    }
}

/// Instructions with their addresses in a process.
pub(crate) struct Replacements(Vec<(u64, Instruction)>);

impl Replacements {
    /// Those in the bytes `offsets` of a file, at addresses that count from the start of that range.
    pub(crate) fn in_part(file: &File, offsets: Range<u64>) -> Self {
        let sites = sites_of(file);
        let within = sites.iter().filter(|site| offsets.contains(&site.offset));
        Self(within.map(|site| (site.offset - offsets.start, site.instruction)).collect())
    }

    /// Those in a whole program, at addresses that count from its entry point.
    pub(super) fn in_program(file: &File) -> Self {
        Self(sites_of(file).iter().map(|site| (site.from_entry, site.instruction)).collect())
    }

    /// Those in the code of this process, which a fork inherits. Their addresses count from 0.
    pub(crate) fn in_own_code() -> &'static Self {
        static OWN: LazyLock<Replacements> = LazyLock::new(|| {
            let maps = std::fs::read("/proc/self/maps").unwrap_or_default();
            Replacements(
                String::from_utf8_lossy(&maps).lines().filter_map(in_own_mapping).flatten().collect(),
            )
        });
        unwatched(|| &*OWN)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Writes them into the private mappings of a process. Unlike `ptrace`, its file of memory needs no stopped thread.
    pub(crate) fn apply(&self, Memory(process): Memory, origin: u64) {
        if self.is_empty() {
            return;
        }
        let written = unwatched(|| {
            let memory = File::options().write(true).open(format!("/proc/{process}/mem"))?;
            self.0
                .iter()
                .try_for_each(|(at, it)| memory.write_all_at(&it.replacement(), origin.wrapping_add(*at)))
        });
        if written.is_err() {
            sim_runtime::Handle::current().count(NOT_REPLACED, 1);
        }
    }
}

const NOT_REPLACED: &str = "programs in which `rdrand` could not be replaced";

/// `line` is `start-end rwxp offset device inode path`.
fn in_own_mapping(line: &str) -> Option<impl Iterator<Item = (u64, Instruction)>> {
    let hex = |digits| u64::from_str_radix(digits, 16).ok();
    let mut fields = line.splitn(6, ' ');
    let (start, end) = fields.next()?.split_once('-')?;
    let (start, end) = (hex(start)?, hex(end)?);
    fields.next().filter(|access| access.ends_with("xp"))?;
    let offset = hex(fields.next()?)?;
    let file = File::open(Some(fields.nth(2)?.trim_start()).filter(|path| path.starts_with('/'))?).ok()?;
    let Replacements(found) = Replacements::in_part(&file, offset..offset + (end - start));
    Some(found.into_iter().map(move |(at, instruction)| (start + at, instruction)))
}

/// A thread that has stopped at a replaced instruction.
pub(crate) struct Draw {
    registers: Registers,
    instruction: Instruction,
}

impl Draw {
    /// `None` for any other fault.
    pub(crate) fn of(thread: &Tracee, fault: &SigInfo) -> Option<Self> {
        if !cfg!(target_arch = "x86_64") || fault.number != libc::SIGILL {
            return None;
        }
        let registers = thread.registers().ok()?;
        let code = thread.memory().get(registers.instruction_pointer()).ok()?;
        Some(Self { registers, instruction: Instruction::of_replacement(code)? })
    }

    /// Moves the thread past the instruction.
    pub(crate) fn finish(self, thread: &Tracee, random: u64) -> Result<()> {
        let Instruction { register, result_bytes, len } = self.instruction;
        let next = self.registers.instruction_pointer() + u64::from(len);
        let Registers(mut words) = self.registers.with_instruction_pointer(next);
        let result = &mut words[GENERAL[usize::from(register)]];
        *result = match result_bytes {
            2 => *result & !0xffff | random & 0xffff,
            4 => random & 0xffff_ffff,
            _ => random,
        };
        words[FLAGS] = words[FLAGS] & !ARITHMETIC_FLAGS | CARRY;
        thread.set_registers(Registers(words))
    }
}
