//! The frames of Java code, from the memory of HotSpot 17 to 21 on x86-64.
//!
//! Invariant: the work is bounded, whatever the memory contains. A version that lacks a field has no such frames.

mod structures;

use super::{Frame, FrameKind, InnermostFrame};
use crate::binary::registers::{FRAME_POINTER, INSTRUCTION, ReadWord, Registers, STACK_POINTER};
pub(crate) use structures::Structures;
use structures::{Numbers, text};

const MAX_HEAPS: u64 = 3;
const MAX_INLINED: usize = 32;
const MAX_ENTRIES: usize = 4_096;

pub(super) struct HotSpot<'a> {
    pub(super) structures: &'a Structures,
    pub(super) read: ReadWord<'a>,
}

/// For a thread that is stopped in the interpreter.
pub(super) fn innermost(structures: Structures) -> InnermostFrame {
    Box::new(move |read, words| {
        let registers = Registers::of_thread(words.try_into().ok()?);
        HotSpot { structures: &structures, read }.interpreted(&registers, true)?.0.pop()
    })
}

impl HotSpot<'_> {
    /// The frames of one call in generated code, and the registers of its caller.
    pub(super) fn unwind(
        &self,
        registers: &Registers,
        is_interrupted: bool,
    ) -> Option<(Vec<Frame>, Registers)> {
        let address = registers.get(INSTRUCTION)?;
        let blob = self.blob_at(address)?;
        let name = text(self.field(blob, "CodeBlob::_name")?, u64::MAX, self.read)?;
        if name == "Interpreter" {
            return self.interpreted(registers, is_interrupted);
        }
        let words = self.int(blob, "CodeBlob::_frame_size").filter(|words| *words > 0)?;
        let top = registers.get(STACK_POINTER)?.wrapping_add(8 * words);
        let mut caller = registers.returned((self.read)(top.wrapping_sub(8))?, top);
        caller.0[FRAME_POINTER] = (self.read)(top.wrapping_sub(16));
        let whole = || Some(vec![self.frame(self.field(blob, "CompiledMethod::_method")?, 0)?]);
        let frames = name.ends_with("nmethod").then(|| self.compiled(blob, address).or_else(whole));
        Some((frames.flatten().unwrap_or_default(), caller))
    }

    fn interpreted(&self, registers: &Registers, is_interrupted: bool) -> Option<(Vec<Frame>, Registers)> {
        /// It points to the current bytecode, and is saved in the frame only at calls.
        const R13: usize = 13;
        let below = |words: u64| (self.read)(registers.get(FRAME_POINTER)?.wrapping_sub(8 * words));
        let [callers_stack, method, saved_bytecode] = [1, 3, 8].map(below);
        let (start, len) = self.bytecodes(self.field(method?, "Method::_constMethod")?)?;
        let pointers = [registers.get(R13).filter(|_| is_interrupted), saved_bytecode];
        let index =
            pointers.into_iter().flatten().map(|at| at.wrapping_sub(start)).find(|index| *index < len);
        let mut caller = registers.caller_by_frame_pointer(self.read)?;
        caller.0[STACK_POINTER] = callers_stack;
        Some((vec![self.frame(method?, index.unwrap_or(0))?], caller))
    }

    /// With inlined methods. Only calls and safepoints have a description, so that of the next one is used.
    fn compiled(&self, blob: u64, address: u64) -> Option<Vec<Frame>> {
        let part = |name| Some(blob.wrapping_add(self.int(blob, name)?));
        let offset = address.wrapping_sub(self.field(blob, "CodeBlob::_code_begin")?) as i32;
        let descriptions = part("nmethod::_scopes_pcs_offset")?..part("nmethod::_dependencies_offset")?;
        let mut scope = (descriptions.step_by(self.known("PcDesc")?.max(1) as usize).take(MAX_ENTRIES))
            .filter(|it| self.int(*it, "PcDesc::_pc_offset").is_some_and(|own| own as i32 >= offset))
            .find_map(|it| self.int(it, "PcDesc::_scope_decode_offset").filter(|scope| *scope != 0))?;
        let (scopes, mut frames) = (self.field(blob, "CompiledMethod::_scopes_data_begin")?, Vec::new());
        while scope != 0 && frames.len() < MAX_INLINED {
            let mut numbers = self.numbers(scopes.wrapping_add(scope))?;
            scope = numbers.unsigned()?;
            let method =
                part("nmethod::_metadata_offset")?.wrapping_add(8 * numbers.unsigned()?.checked_sub(1)?);
            frames.push(self.frame((self.read)(method)?, numbers.unsigned()?.saturating_sub(1))?);
        }
        Some(frames)
    }

    /// A heap of code has a byte for each segment, with a distance towards the start of its block.
    fn blob_at(&self, address: u64) -> Option<u64> {
        let heaps = self.field(self.field(0, "CodeCache::_heaps")?, "GrowableArray<int>::_data")?;
        (0..MAX_HEAPS).find_map(|index| {
            let heap = (self.read)(heaps.wrapping_add(8 * index))?;
            let bound = |space, end| self.field(heap.wrapping_add(self.known(space)?), end);
            let start = bound("CodeHeap::_memory", "VirtualSpace::_low")?;
            bound("CodeHeap::_memory", "VirtualSpace::_high")
                .filter(|end| (start..*end).contains(&address))?;
            let map = bound("CodeHeap::_segmap", "VirtualSpace::_low")?;
            let shift = self.int(heap, "CodeHeap::_log2_segment_size")? % 64;
            let earlier = |segment: &u64| {
                let distance = (self.read)(map.wrapping_add(*segment))? & 0xff;
                segment.checked_sub(distance).filter(|_| distance > 0)
            };
            let first =
                std::iter::successors(Some((address - start) >> shift), earlier).take(MAX_ENTRIES).last()?;
            (start + (first << shift)).checked_add(self.known("HeapBlock")?)
        })
    }

    /// At the bytecode with this `index`.
    fn frame(&self, method: u64, index: u64) -> Option<Frame> {
        let code = self.field(method, "Method::_constMethod")?;
        let pool = self.field(code, "ConstMethod::_constants")?;
        let constant = |object, name| {
            let entries = pool.wrapping_add(self.known("ConstantPool")?);
            self.symbol((self.read)(entries.wrapping_add(8 * self.short(object, name)?))?)
        };
        let class =
            self.symbol(self.field(self.field(pool, "ConstantPool::_pool_holder")?, "Klass::_name")?)?;
        let function =
            Some(format!("{}.{}", class.replace('/', "."), constant(code, "ConstMethod::_name_index")?));
        let source = constant(pool, "ConstantPool::_source_file_name_index").zip(self.line(code, index));
        Some(Frame { kind: FrameKind::Interpreted, address: 0, binary: None, function, source, object: None })
    }

    /// The table of lines follows the bytecodes.
    fn line(&self, code: u64, index: u64) -> Option<u32> {
        const HAS_LINES: u64 = 1;
        let flags =
            self.field(code, "ConstMethod::_flags").or(self.field(code, "ConstMethod::_flags._flags"))?;
        let (start, len) = self.bytecodes(code).filter(|_| flags & HAS_LINES != 0)?;
        let (mut numbers, mut at, mut line) = (self.numbers(start.wrapping_add(len))?, 0, 0);
        let entries = std::iter::from_fn(|| {
            let (bytes, lines) = match numbers.byte()? {
                0 => return None,
                0xff => (numbers.signed()?, numbers.signed()?),
                both => (i64::from(both >> 3), i64::from(both & 7)),
            };
            (at, line) = (at + bytes, line + lines);
            Some((at, line))
        });
        entries.take(MAX_ENTRIES).filter(|(at, _)| *at <= index.cast_signed()).max()?.1.try_into().ok()
    }

    /// Their address and their length.
    fn bytecodes(&self, code: u64) -> Option<(u64, u64)> {
        code.checked_add(self.known("ConstMethod")?).zip(self.short(code, "ConstMethod::_code_size"))
    }

    fn symbol(&self, symbol: u64) -> Option<String> {
        text(
            symbol.wrapping_add(self.known("Symbol::_body")?),
            self.short(symbol, "Symbol::_length")?,
            self.read,
        )
    }

    fn numbers(&self, address: u64) -> Option<Numbers<'_>> {
        let version = self.int(0, "Abstract_VM_Version::_vm_major_version")?;
        Some(Numbers { read: self.read, address, excludes_zero: version >= 20 })
    }

    fn known(&self, name: &str) -> Option<u64> {
        self.structures.0.get(name).copied()
    }

    /// The object of a static field is 0.
    fn field(&self, object: u64, name: &str) -> Option<u64> {
        (self.read)(object.wrapping_add(self.known(name)?))
    }

    fn int(&self, object: u64, name: &str) -> Option<u64> {
        Some(self.field(object, name)? & 0xffff_ffff)
    }

    fn short(&self, object: u64, name: &str) -> Option<u64> {
        Some(self.field(object, name)? & 0xffff)
    }
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::hash_bytes;

    use super::*;

    #[test]
    fn random_memory_gives_a_bounded_result() {
        let mut found = 0;
        for seed in 0..300 {
            let random = |bytes: &[u8]| hash_bytes(seed, bytes) >> (hash_bytes(!seed, bytes) % 3 * 28);
            let read = &|address: u64| Some(random(&address.to_le_bytes())).filter(|word| word % 61 != 0);
            Structures::read(0, 8, read);
            // All names that this file asks for.
            let names = include_str!("mod.rs").split('"').skip(1).step_by(2);
            let structures =
                &Structures(names.map(|name| (name.to_owned(), random(name.as_bytes()))).collect());
            let (java, registers) =
                (HotSpot { structures, read }, Registers(std::array::from_fn(|at| read(at as u64))));
            java.unwind(&registers, true);
            assert!(java.compiled(seed, 0).unwrap_or_default().len() <= MAX_INLINED);
            found += u32::from(java.interpreted(&registers, true).is_some());
        }
        assert!(found > 20, "only {found} frames");
    }
}
