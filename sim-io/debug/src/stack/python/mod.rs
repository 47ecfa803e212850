//! The frames of Python code, from the memory of CPython.
//!
//! ```text
//!   _PyRuntime ──► interpreter ──► thread ──► frame ──► code: name, file, line table
//! ```
//!
//! Invariant: the work is bounded, whatever the memory contains. A thread may be stopped in the middle of any update.

mod layout;
mod lines;

use std::iter::successors;
use std::ops::Range;
use std::path::Path;

use sim_process::inspect::Object;

use super::walk::{MAX_CALLS, Space};
use super::{FS_BASE, Frame, FrameKind, InnermostFrame, Stack};
use crate::binary::registers::ReadWord;
use crate::bytes::text_at;
use layout::Layout;

const MAX_THREADS: usize = 4_096;
const MAX_WITH_SAME_ID: usize = 8;
const MAX_CHARACTERS: u64 = 1_024;
const MAX_TABLE_BYTES: u64 = 1 << 20;

/// Offsets in every object, in strings and in bytes.
const TYPE: u64 = 8;
const LENGTH: u64 = 16;
const STRING_STATE: u64 = 32;
const BYTES: u64 = 32;

/// Replaces the interpreter's frames by those of Python. The frames of a library that Python has called stay.
/// Returns the memory of `_PyRuntime`.
pub(super) fn interpret(space: &dyn Space, pthread: u64, stack: &mut Stack) -> Option<Range<u64>> {
    let (first, runtime) = (stack.frames.iter().enumerate())
        .find_map(|(at, frame)| Some((at, space.variable(frame.address, "_PyRuntime")?)))?;
    let (frame, read) = (&stack.frames[first], &|at| space.word(at));
    let (layout, code_type) = layout_of(space, frame.address, runtime.start)?;
    if let Some(python) = (Interpreter { read, layout, code_type }).stack(runtime.start, pthread, MAX_CALLS) {
        stack.frames.splice(first.., python.frames);
        stack.is_cut = python.is_cut;
    }
    Some(runtime)
}

/// With the address of the type of code objects.
fn layout_of(space: &dyn Space, code: u64, runtime: u64) -> Option<(Layout, u64)> {
    let minor = match space.variable(code, "Py_Version") {
        Some(version) => space.word(version.start)? >> 16 & 0xff,
        None => minor_in_name(space.code_at(code)?.path.as_ref()?)?,
    };
    Some((Layout::of(minor, runtime, &|at| space.word(at))?, space.variable(code, "PyCode_Type")?.start))
}

/// For the CPython that has code at this address.
pub(super) fn innermost(space: &dyn Space, code: u64) -> Option<InnermostFrame> {
    let runtime = space.variable(code, "_PyRuntime")?.start;
    let (layout, code_type) = layout_of(space, code, runtime)?;
    Some(Box::new(move |read, registers| {
        Interpreter { read, layout, code_type }.stack(runtime, registers[FS_BASE], 1)?.frames.pop()
    }))
}

/// Before 3.11, only a name such as `libpython3.10.so.1.0` has the version.
fn minor_in_name(path: &Path) -> Option<u64> {
    let (_, version) = path.file_name()?.to_str()?.split_once("python3.")?;
    version.split('.').next()?.parse().ok()
}

struct Interpreter<'a> {
    read: ReadWord<'a>,
    layout: Layout,
    code_type: u64,
}

impl Interpreter<'_> {
    /// `None` if the thread runs no Python code.
    fn stack(&self, runtime: u64, pthread: u64, most: usize) -> Option<Stack> {
        let Layout { lists: [interpreters, threads], thread: [next, id, innermost], .. } = self.layout;
        let first = self.field(self.field(runtime, interpreters)?, threads)?;
        // Until a new thread runs, its state has the id of its creator, and no frame.
        let own = self.list(first, next).take(MAX_THREADS).filter(|it| self.field(*it, id) == Some(pthread));
        own.take(MAX_WITH_SAME_ID).find_map(|thread| {
            let mut frame = self.field(thread, innermost)?;
            if let Some(offset) = self.layout.in_c_frame {
                frame = self.field(frame, offset)?;
            }
            let [caller, ..] = self.layout.frame;
            let mut calls = self.list(frame, caller);
            let frames: Vec<_> = calls.by_ref().take(most).filter_map(|it| self.frame(it)).collect();
            (!frames.is_empty()).then(|| Stack { frames, is_cut: calls.next().is_some() })
        })
    }

    /// `None` for a frame that only marks a call from C.
    fn frame(&self, frame: u64) -> Option<Frame> {
        /// The low bits of a reference, in 3.14.
        const TAGS: u64 = 3;
        let [_, code, instruction, variables] = self.layout.frame;
        let [file, name, table, first_line, instructions] = self.layout.code;
        let code = self.field(frame, code)? & !TAGS;
        self.field(code, TYPE).filter(|it| *it == self.code_type)?;
        let instruction = self.field(frame, instruction)?;
        let offset = match self.layout.minor {
            9 => i64::from(instruction as i32),
            10 => i64::from(instruction as i32) * 2,
            _ => instruction.wrapping_sub(code.wrapping_add(instructions)).cast_signed(),
        };
        let table = self.field(code, table)?;
        let table = self.bytes(table.wrapping_add(BYTES), self.field(table, LENGTH)?.min(MAX_TABLE_BYTES))?;
        let line = i64::from(self.field(code, first_line)? as i32)
            + lines::distance(self.layout.minor, &table, offset);
        let file = self.string(self.field(code, file)?).filter(|file| file != "<shim>")?;
        let function = self.string(self.field(code, name)?)?;
        let instance = self.field(frame, variables).and_then(|first| self.instance(first & !TAGS));
        Some(Frame {
            object: instance
                .or_else(|| Some(Object { address: code, name: format!("function `{function}`") })),
            kind: FrameKind::Interpreted,
            address: 0,
            binary: None,
            function: Some(function),
            source: Some((file, line.try_into().ok()?)),
        })
    }

    /// `None` unless the class of the object is written in Python. All threads share `None` and small numbers.
    fn instance(&self, address: u64) -> Option<Object> {
        const NAME: u64 = 24;
        const FLAGS: u64 = 168;
        const HEAP_TYPE: u64 = 1 << 9;
        const NAME_BYTES: u64 = 64;
        let class = self.field(address, TYPE)?;
        self.field(class, FLAGS).filter(|flags| flags & HEAP_TYPE != 0)?;
        let name = text_at(&self.bytes(self.field(class, NAME)?, NAME_BYTES)?, 0)?;
        Some(Object { address, name: format!("`{name}` object") })
    }

    fn string(&self, object: u64) -> Option<String> {
        let state = self.field(object, STRING_STATE)?;
        let (width, is_ascii) = (state >> 2 & 7, state & 0x40 != 0);
        [1, 2, 4].contains(&width).then_some(())?;
        let start = object.wrapping_add(self.layout.string_header(is_ascii));
        let character = |index| {
            let number = self.field(start, index * width)? & ((1 << (8 * width)) - 1);
            Some(char::from_u32(number as u32).unwrap_or(char::REPLACEMENT_CHARACTER))
        };
        (0..self.field(object, LENGTH)?.min(MAX_CHARACTERS)).map(character).collect()
    }

    fn bytes(&self, start: u64, len: u64) -> Option<Vec<u8>> {
        let words: Vec<u64> = (0..len).step_by(8).map(|at| self.field(start, at)).collect::<Option<_>>()?;
        Some(words.into_iter().flat_map(u64::to_le_bytes).take(len as usize).collect())
    }

    fn list(&self, first: u64, next: u64) -> impl Iterator<Item = u64> {
        successors(Some(first), move |item| self.field(*item, next)).take_while(|item| *item != 0)
    }

    fn field(&self, object: u64, offset: u64) -> Option<u64> {
        (self.read)(object.wrapping_add(offset))
    }
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::hash_bytes;

    use super::*;

    #[test]
    fn random_memory_gives_a_bounded_stack() {
        /// Also the state of an ASCII string.
        const COMMON: u64 = 0x64;
        let mut found = 0;
        for seed in 0..300 {
            let read = &|address: u64| match hash_bytes(seed, &address.to_le_bytes()) {
                random if random % 64 == 0 => None,
                random if random % 64 < 8 => Some(random >> (random >> 58)),
                random if random % 64 < 12 => Some(0),
                _ => Some(COMMON),
            };
            let Some(layout) = Layout::of(9 + seed % 6, 0, read) else { continue };
            let table: Vec<u8> = (0..50).map(|at| hash_bytes(seed, &[at]) as u8).collect();
            lines::distance(layout.minor, &table, i64::MAX);
            let stack = Interpreter { read, layout, code_type: COMMON }
                .stack(0, COMMON, MAX_CALLS)
                .unwrap_or_default();
            assert!(stack.frames.len() <= MAX_CALLS && !stack.lines().concat().contains(char::is_control));
            found += usize::from(!stack.frames.is_empty());
        }
        assert!(found > 3, "only {found} stacks");
    }
}
