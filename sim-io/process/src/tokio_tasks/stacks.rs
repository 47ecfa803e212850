//! Cuts the stack of a thread down to the frames of its innermost poll.

use std::rc::Rc;

use sim_runtime::query::{StackFrame, StackReader};
use sim_runtime::rng::mix;

use crate::native::tokio::Stub;

/// A longer stack is not compared with others.
const MOST_HASHED_BYTES: u64 = 1 << 20;

pub(crate) struct Frame {
    /// Its next instruction.
    pub(crate) address: u64,
    pub(crate) function: String,
    /// Empty if it is not known.
    pub(crate) file: String,
    pub(crate) line: u32,
}

/// Reads all frames of a thread, the innermost first.
pub(crate) type FrameReader = Rc<dyn Fn() -> Vec<Frame>>;

impl Frame {
    /// Whether it is of tokio's code that polls a main future.
    fn is_of_block_on(&self) -> bool {
        const FUNCTIONS: [&str; 2] = [
            "tokio::runtime::scheduler::current_thread::",
            "tokio::runtime::park::CachedParkThread::block_on",
        ];
        const FILES: [&str; 2] = ["src/runtime/scheduler/current_thread/mod.rs", "src/runtime/park.rs"];

        let is_of_module =
            FUNCTIONS.iter().any(|start| self.function.trim_start_matches('<').starts_with(start))
                || FILES.iter().any(|end| self.file.ends_with(end));
        // A future that yields calls into the same module.
        is_of_module && !self.function.contains("defer")
    }
}

pub(super) fn reader_of_poll(frames: FrameReader) -> StackReader {
    Rc::new(move || {
        let is_of_stub = |frame: &Frame| Stub::has_instruction(frame.address);
        let mut frames = Vec::from_iter(frames().into_iter().skip_while(is_of_stub));

        // The stub calls the poll of a spawned task.
        let end =
            frames.iter().position(is_of_stub).or_else(|| frames.iter().position(Frame::is_of_block_on));
        frames.truncate(end.unwrap_or(usize::MAX));
        frames.into_iter().map(stack_frame).collect()
    })
}

fn stack_frame(Frame { function, file, line, .. }: Frame) -> StackFrame {
    (function, (!file.is_empty()).then_some((file, line)))
}

/// A hash of the addresses of code between `start` and `end`. It is equal only for equal stacks, and needs no debug information.
pub(super) fn site(stub: &Stub, start: u64, end: u64) -> Option<u64> {
    let bytes = end.checked_sub(start).filter(|bytes| *bytes <= MOST_HASHED_BYTES)?;
    let words = stub.memory.array::<u64>(start, bytes as usize / size_of::<u64>()).ok()?;
    let text = stub.text();
    Some(words.into_iter().filter(|word| text.contains(word)).fold(bytes, mix))
}
