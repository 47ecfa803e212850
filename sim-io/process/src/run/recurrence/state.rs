//! The registers of a stopped thread, and all memory that its process can write.
//!
//! Left out are the pages of the simulator, and the stack below the stack pointer. So are vector registers, which hold no value at the
//! start of a function.

use std::ops::Range;

use crate::inspect::{Mapping, ProcessView};
use crate::machine::Thread;
use crate::native::memory::MAX_COPY_BYTES;
use crate::native::registers::Registers;
use crate::native::tokio::Stub;
use crate::native::vdso;

/// The unit of comparison. tokio's smaller counters share eight bytes with other fields.
pub(super) const WORD_BYTES: usize = 4;
/// Most parts of this size are equal, which is quickly seen.
const PART_BYTES: usize = 512;
/// The polls of most tests reach no deeper.
const CLEARED_STACK_BYTES: u64 = 256 << 10;

/// That of a word.
pub(super) type Address = u64;

pub(super) struct State {
    registers: Registers,
    /// Each with its first address.
    regions: Vec<(u64, Vec<u8>)>,
    unused_stack: Range<u64>,
}

impl State {
    /// `None` unless the thread is on its own stack, which ends at `stack_end`, and its process has little memory.
    pub(super) fn of(thread: &Thread, stack_end: u64) -> Option<Self> {
        let registers = thread.real.registers().ok()?;
        let pointer = registers.stack_pointer();
        let mut ranges = Vec::from_iter(
            ProcessView(thread.process.clone()).mappings().into_iter().filter(is_state).map(|it| it.range),
        );

        let stack = ranges.iter_mut().find(|range| range.contains(&pointer) && stack_end <= range.end)?;
        let unused_stack = stack.start.max(pointer - CLEARED_STACK_BYTES)..pointer;
        stack.start = pointer;
        if ranges.iter().map(|range| range.end - range.start).sum::<u64>() > MAX_COPY_BYTES as u64 {
            return None;
        }

        let read = |Range { start, end }| {
            Some((start, thread.process.memory.bytes(start, (end - start) as usize).ok()?))
        };
        Some(Self { registers, regions: ranges.into_iter().map(read).collect::<Option<_>>()?, unused_stack })
    }

    /// Also clears the unused stack, whose stale bytes a move can copy.
    pub(super) fn restore(&self, thread: &Thread) -> Option<()> {
        let memory = thread.process.memory;
        for (start, bytes) in &self.regions {
            memory.write(*start, bytes).ok()?;
        }

        let Range { start, end } = self.unused_stack;
        memory.write(start, &vec![0; (end - start) as usize]).ok()?;
        thread.real.set_registers(self.registers).ok()
    }

    pub(super) fn bytes(&self) -> usize {
        self.regions.iter().map(|(_, bytes)| bytes.len()).sum()
    }

    pub(super) fn has_registers_of(&self, other: &Self) -> bool {
        self.registers == other.registers
    }

    /// `None` if they do not have the same addresses.
    pub(super) fn differences(&self, other: &Self) -> Option<Vec<Address>> {
        let extent = |(start, bytes): &(u64, Vec<u8>)| (*start, bytes.len());
        if !self.regions.iter().map(extent).eq(other.regions.iter().map(extent)) {
            return None;
        }

        let mut addresses = Vec::new();
        for ((start, own), (_, others)) in self.regions.iter().zip(&other.regions) {
            for (start, own, others) in unequal(*start, own, others, PART_BYTES) {
                addresses.extend(unequal(start, own, others, WORD_BYTES).map(|(address, ..)| address));
            }
        }
        Some(addresses)
    }

    /// Gives these words the values that they have in `other`.
    pub(super) fn take_from(&mut self, other: &Self, addresses: &[Address]) {
        for ((start, own), (_, others)) in self.regions.iter_mut().zip(&other.regions) {
            for offset in addresses.iter().filter_map(|address| address.checked_sub(*start)) {
                let word = offset as usize..offset as usize + WORD_BYTES;
                if let Some((own, others)) = own.get_mut(word.clone()).zip(others.get(word)) {
                    own.copy_from_slice(others);
                }
            }
        }
    }
}

fn is_state(mapping: &Mapping) -> bool {
    let start = mapping.range.start;
    mapping.is_writable && !Stub::has_instruction(start) && vdso::ADDRESS != Some(start)
}

/// The parts of this `size` in which two copies of the memory at `start` differ, with their addresses.
fn unequal<'a>(
    start: u64,
    one: &'a [u8],
    other: &'a [u8],
    size: usize,
) -> impl Iterator<Item = (u64, &'a [u8], &'a [u8])> {
    let parts = (start..).step_by(size).zip(one.chunks(size).zip(other.chunks(size)));
    parts.filter(|(_, (one, other))| one != other).map(|(address, (one, other))| (address, one, other))
}
