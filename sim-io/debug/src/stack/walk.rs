//! Finds the frames of a stack.
//!
//! ```text
//!   registers ──► the end of a signal handler? ──► a table of the binary? ──► the start of a function? ──► frame pointer
//! ```
//!
//! Invariant: it ends after a bounded number of frames, whatever the memory and the files contain.

use std::ops::Range;

use sim_process::inspect::Mapping;

use super::java::{HotSpot, Structures};
use super::{Frame, FrameKind, Stack};
use crate::binary::registers::{INSTRUCTION, Registers, STACK_POINTER};
use crate::binary::{Binary, Position, Unwound};

/// A crash handler can add some dozens to those that are shown, and recursion is folded.
pub(super) const MAX_CALLS: usize = 128;

/// The memory of a process, and its binaries.
pub(crate) trait Space {
    fn word(&self, address: u64) -> Option<u64>;
    /// The executable mapping with this address.
    fn code_at(&self, address: u64) -> Option<&Mapping>;
    /// Calls `look` if the mapping shows a binary.
    fn with_binary(&self, mapping: &Mapping, look: &mut dyn FnMut(&Binary));

    /// `None` unless the process is a JVM.
    fn java(&self) -> Option<&Structures> {
        None
    }

    /// The memory of a variable in the binary that has code at the address `code`.
    fn variable(&self, code: u64, name: &str) -> Option<Range<u64>> {
        let (mapping, mut found) = (self.code_at(code)?, None);
        let offset = mapping.offset.wrapping_add(code - mapping.range.start);
        self.with_binary(mapping, &mut |binary| found = binary.variable(name).zip(binary.address_at(offset)));
        let (variable, within) = found?;
        let base = code.wrapping_sub(within);
        Some(base.wrapping_add(variable.start)..base.wrapping_add(variable.end))
    }
}

pub(crate) fn walk(space: &dyn Space, mut registers: Registers) -> Stack {
    let (mut frames, mut is_interrupted) = (Vec::new(), true);
    for _ in 0..MAX_CALLS {
        let Some(address) = registers.get(INSTRUCTION) else { return Stack { frames, is_cut: false } };
        if let Some(interrupted) = registers.before_signal(&|at| space.word(at)) {
            frames.push(Frame {
                kind: FrameKind::Signal,
                address,
                binary: None,
                function: None,
                source: None,
                object: None,
            });
            (registers, is_interrupted) = (interrupted, true);
            continue;
        }
        let Some(caller) = step(space, address, &registers, is_interrupted, &mut frames) else {
            return Stack { frames, is_cut: false };
        };
        (registers, is_interrupted) = (caller, false);
    }
    Stack { frames, is_cut: true }
}

/// Adds the frames of one call, and returns the registers of its caller.
fn step(
    space: &dyn Space,
    address: u64,
    registers: &Registers,
    is_interrupted: bool,
    frames: &mut Vec<Frame>,
) -> Option<Registers> {
    let read = |at| space.word(at);
    // After a call that never returns, a return address is in the next function.
    let back = u64::from(!is_interrupted);
    let (mut binary, mut positions, mut unwound) = (None, vec![Position::default()], None);
    if let Some(mapping) = space.code_at(address.wrapping_sub(back)) {
        let offset = mapping.offset.wrapping_add(address.wrapping_sub(back) - mapping.range.start);
        let mut shown = offset;
        space.with_binary(mapping, &mut |file| {
            if let Some(within) = file.address_at(offset) {
                (shown, positions, unwound) =
                    (within, file.positions(within), file.unwind(within, registers, &read));
            }
        });
        binary = mapping.path.clone().map(|path| (path, shown.wrapping_add(back)));
    }
    let outermost = positions.len() - 1;
    if binary.is_none()
        && let Some(structures) = space.java()
        && let Some((of_java, caller)) =
            (HotSpot { structures, read: &read }).unwind(registers, is_interrupted)
    {
        frames.extend(of_java.into_iter().map(|frame| Frame { address, ..frame }));
        (positions, unwound) = (Vec::new(), Some(Unwound::Caller(Box::new(caller))));
    }
    for (index, Position { function, source }) in positions.into_iter().enumerate() {
        let kind = if index == outermost { FrameKind::Call } else { FrameKind::Inlined };
        frames.push(Frame { kind, address, binary: binary.clone(), function, source, object: None });
    }

    let is_plausible = |caller: &Registers| {
        let [old, new] = [registers, caller].map(|it| it.get(STACK_POINTER));
        (new > old || new == old && is_interrupted)
            && caller.get(INSTRUCTION).is_some_and(|address| space.code_at(address.wrapping_sub(1)).is_some())
    };
    match unwound {
        Some(Unwound::Caller(caller)) => Some(*caller).filter(is_plausible),
        Some(Unwound::CallerOnOtherStack(caller)) => Some(*caller),
        Some(Unwound::End) => None,
        // The first is a call through an invalid pointer, or a small function such as those of the vDSO.
        None => (registers.caller_at_entry(&read).filter(|it| is_interrupted && is_plausible(it)))
            .or_else(|| registers.caller_by_frame_pointer(&read).filter(is_plausible)),
    }
}
