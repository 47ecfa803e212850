//! The stacks of blocked goroutines, for a program of Go that has its symbols.

use sim_process::inspect::ProcessView;

use super::walk::{Space, walk};
use super::{Frame, ProcessSpace, Stack};
use crate::binary::registers::{INSTRUCTION, Registers};

const MAX_GOROUTINES: u64 = 1_024;
/// The offsets of `sched.sp` and `sched.pc` in a goroutine.
const SAVED: [u64; 2] = [56, 64];

/// Without those of the runtime itself.
pub(super) fn blocked(process: &ProcessView) -> Option<Vec<Stack>> {
    let space = ProcessSpace::new(process);
    let field = |object: u64, offset: u64| space.word(object.wrapping_add(offset));
    let all = space.variable_in(&process.executable(), "runtime.allgs")?;
    let is_in =
        |frame: &Frame, start| frame.function.as_ref().is_some_and(|name| name.starts_with::<&str>(start));
    let stack = |index| {
        let goroutine = field(field(all, 0)?, 8 * index)?;
        let [top, address] = SAVED.map(|offset| field(goroutine, offset));
        let stack = walk(&space, Registers([None; INSTRUCTION + 1]).returned(address?, top?));
        let is_own = stack.frames.iter().any(|frame| !is_in(frame, "runtime."));
        (is_own && is_in(&stack.frames[0], "runtime.gopark")).then_some(stack)
    };
    Some((0..field(all, 8)?.min(MAX_GOROUTINES)).filter_map(stack).collect())
}
