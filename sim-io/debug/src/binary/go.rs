//! Names, lines and frame sizes from `pclntab`, which a program of Go keeps even when it is stripped. For Go 1.18 and later.

use super::elf::Elf;
use super::registers::{FRAME_POINTER, ReadWord, Registers, STACK_POINTER};
use super::symbols::demangled;
use super::{Position, Unwound};
use crate::bytes::{from, text_at, u32_at, u64_at};

/// Of Go 1.18, and of Go 1.20.
const MAGIC: [u64; 2] = [0xffff_fff0, 0xffff_fff1];

/// Offsets in the header, of numbers and of the offsets of tables.
const FUNCTION_COUNT: u64 = 8;
const TEXT_START: u64 = 24;
const NAMES: u64 = 32;
const UNITS: u64 = 40;
const FILES: u64 = 48;
const VALUES: u64 = 56;
const FUNCTIONS: u64 = 64;

/// Offsets in the record of a function.
const NAME: u64 = 4;
const FRAME_SIZES: u64 = 16;
const FILE_NUMBERS: u64 = 20;
const LINE_NUMBERS: u64 = 24;
const UNIT: u64 = 32;

/// These begin a stack, or have changed to another.
const FIRST_FRAMES: [&str; 6] = ["goexit", "mcall", "morestack", "mstart", "rt0_go", "systemstack"];
/// These call the vDSO on the stack of the thread. The frame pointer stays on that of the goroutine.
const CLOCK_FRAMES: [&str; 2] = ["time.now", "runtime.nanotime1"];

pub(super) struct Table {
    bytes: Vec<u8>,
    text_start: u64,
}

/// The record of a function, and the distance of an instruction from its start.
struct Function<'a> {
    table: &'a Table,
    record: &'a [u8],
    distance: u64,
}

impl Table {
    pub(super) fn new(elf: &Elf) -> Option<Self> {
        let bytes = elf.section(".gopclntab").or_else(|| elf.section(".data.rel.ro.gopclntab"))?;
        MAGIC.contains(&u32_at(&bytes, 0)?).then_some(())?;
        let text_start = u64_at(&bytes, TEXT_START).filter(|it| *it != 0).or(elf.address_of(".text"))?;
        Some(Self { bytes, text_start })
    }

    pub(super) fn position(&self, address: u64) -> Option<Position> {
        let function = self.function(address)?;
        Some(Position { function: function.name().map(|name| demangled(&name)), source: function.source() })
    }

    /// Only on x86-64. Frame pointers alone would skip the caller of a function without a frame.
    pub(super) fn unwind(&self, address: u64, registers: &Registers, read: ReadWord) -> Option<Unwound> {
        let function = self.function(address).filter(|_| cfg!(target_arch = "x86_64"))?;
        if function.name()?.strip_prefix("runtime.").is_some_and(|name| FIRST_FRAMES.contains(&name)) {
            return Some(Unwound::End);
        }
        if CLOCK_FRAMES.contains(&&*function.name()?) {
            let frame = registers.get(FRAME_POINTER)?;
            let mut caller = registers.returned(read(frame.wrapping_add(8))?, frame.wrapping_add(16));
            caller.0[FRAME_POINTER] = read(frame);
            return Some(Unwound::CallerOnOtherStack(Box::new(caller)));
        }
        let size = function.value(FRAME_SIZES)?;
        let top = registers.get(STACK_POINTER)?.wrapping_add(size.into());
        let mut caller = registers.returned(read(top)?, top.wrapping_add(8));
        if size > 0 {
            caller.0[FRAME_POINTER] = read(top.wrapping_sub(8));
        }
        Some(Unwound::Caller(Box::new(caller)))
    }

    fn part(&self, field: u64) -> Option<&[u8]> {
        from(&self.bytes, u64_at(&self.bytes, field)?)
    }

    fn function(&self, address: u64) -> Option<Function<'_>> {
        let (offset, functions) = (address.checked_sub(self.text_start)?, self.part(FUNCTIONS)?);
        // Pairs of a start and the offset of a record. One more has the end of the last function.
        let count = usize::try_from(u64_at(&self.bytes, FUNCTION_COUNT)?).ok()?;
        let pairs = functions.as_chunks::<8>().0.get(..count.checked_add(1)?)?;
        let next = pairs.partition_point(|pair| u32_at(pair, 0) <= Some(offset));
        let pair = pairs[..count].get(next.checked_sub(1)?)?;
        let distance = offset.checked_sub(u32_at(pair, 0)?)?;
        Some(Function { table: self, record: from(functions, u32_at(pair, 4)?)?, distance })
    }
}

impl Function<'_> {
    fn name(&self) -> Option<String> {
        text_at(self.table.part(NAMES)?, u32_at(self.record, NAME)?)
    }

    fn source(&self) -> Option<(String, u32)> {
        let index = u32_at(self.record, UNIT)? + u64::from(self.value(FILE_NUMBERS)?);
        let file = text_at(self.table.part(FILES)?, u32_at(self.table.part(UNITS)?, 4 * index)?)?;
        Some((file, self.value(LINE_NUMBERS)?))
    }

    /// The value for the instruction in a list of pairs: a change of the value, and the instructions for which it holds.
    fn value(&self, field: u64) -> Option<u32> {
        let start = u32_at(self.record, field).filter(|start| *start != 0)?;
        let mut bytes = from(self.table.part(VALUES)?, start)?.iter();
        let instruction_bytes = u64::from(*self.table.bytes.get(6)?);
        let (mut value, mut end) = (-1_i32, 0_u64);
        loop {
            let change = varint(&mut bytes).filter(|change| *change != 0 || end == 0)?;
            value = value.wrapping_add((change >> 1) as i32 ^ -((change & 1) as i32));
            end = end.saturating_add(u64::from(varint(&mut bytes)?) * instruction_bytes);
            if self.distance < end {
                return value.try_into().ok();
            }
        }
    }
}

fn varint(bytes: &mut std::slice::Iter<'_, u8>) -> Option<u32> {
    let mut value = 0;
    for shift in (0..u32::BITS).step_by(7) {
        let byte = bytes.next()?;
        value |= u32::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(value);
        }
    }
    None
}
