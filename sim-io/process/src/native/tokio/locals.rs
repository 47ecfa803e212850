//! Thread-local variables of tokio and std. The compiler orders their fields, so those are recognised by their values.

use std::fs::File;

use sim_binary::Elf;
use sim_tasks::layout::header::is_waker_of;
use sim_tasks::layout::{Symbols, WORD};

use super::processor::offset_of_locals;
use super::stub::Stub;
use crate::abi::Result;

const PT_TLS: u32 = 7;

/// tokio's state is no larger.
const MOST_CONTEXT_BYTES: u64 = 512;
/// Its fields of single bytes, such as the budget, are among so many at its end.
const SMALL_FIELD_BYTES: u64 = 12;
/// A budget is an `Option<u8>`, and begins with 128 operations.
const SOME: u8 = 1;
const RECOGNISED_BUDGETS: std::ops::RangeInclusive<u8> = 64..=128;

/// std's `Thread` has its name among so many words.
const THREAD_WORDS: usize = 8;
const LONGEST_NAME: u64 = 4_096;

/// The distances of variables from the thread pointer. A negative one wraps around.
#[derive(Default)]
pub(super) struct Places {
    /// With its size.
    context: Option<(u64, u64)>,
    current_thread: Vec<u64>,
}

impl Places {
    pub(super) fn of(elf: &Elf<&File>, symbols: &Symbols) -> Self {
        let segment = elf.header.segments(elf.file).into_iter().find(|segment| segment.kind == PT_TLS);
        let first = segment.as_ref().and_then(offset_of_locals);
        let distance = |offset: u64| Some(first?.wrapping_add(offset));

        let context = symbols
            .contexts
            .last()
            .copied()
            .filter(|(_, len)| (SMALL_FIELD_BYTES..=MOST_CONTEXT_BYTES).contains(len));
        Self {
            context: context.and_then(|(offset, len)| Some((distance(offset)?, len))),
            current_thread: symbols.current_thread.iter().filter_map(|offset| distance(*offset)).collect(),
        }
    }
}

/// The place of the cooperative budget, as its distance from the thread pointer.
#[derive(Copy, Clone)]
pub(crate) struct Budget(u64);

impl Stub {
    /// For a thread whose poll has just begun.
    pub(crate) fn find_budget(&self, thread_pointer: u64) -> Option<Budget> {
        let (context, len) = self.program.locals.context?;
        let first = context.wrapping_add(len - SMALL_FIELD_BYTES);
        let bytes: [u8; SMALL_FIELD_BYTES as usize] =
            self.memory.get(thread_pointer.wrapping_add(first)).ok()?;

        let is_budget = |pair: &[u8]| pair[0] == SOME && RECOGNISED_BUDGETS.contains(&pair[1]);
        let mut found = bytes.windows(2).zip(0..).filter(|(pair, _)| is_budget(pair));
        let (_, index) = found.next()?;
        found.next().is_none().then_some(Budget(first.wrapping_add(index)))
    }

    /// tokio gives a thread a budget for the time of each poll.
    pub(crate) fn has_budget(&self, Budget(distance): Budget, thread_pointer: u64) -> bool {
        self.memory.get::<u8>(thread_pointer.wrapping_add(distance)) == Ok(SOME)
    }

    pub(crate) fn set_budget(
        &self,
        Budget(distance): Budget,
        thread_pointer: u64,
        operations: u8,
    ) -> Result<()> {
        self.memory.put(thread_pointer.wrapping_add(distance) + 1, operations)
    }

    /// Whether the waker with this data is that of the main future of the runtime which the thread has entered.
    pub(crate) fn is_waker_of_current_runtime(&self, data: u64, thread_pointer: u64) -> bool {
        let words = |(distance, len): (u64, u64)| {
            self.memory.array::<u64>(thread_pointer.wrapping_add(distance), (len / WORD) as usize).ok()
        };
        self.program
            .locals
            .context
            .and_then(words)
            .is_some_and(|words| words.iter().any(|it| is_waker_of(data, *it)))
    }

    /// The name of a thread of std, of which Linux gets only the `start`.
    pub(crate) fn whole_name(&self, thread_pointer: u64, start: &[u8]) -> Option<String> {
        let string = |pair: &[u64]| {
            let len = Some(pair[1]).filter(|len| *len <= LONGEST_NAME)?;
            let bytes = self.memory.bytes(pair[0], len as usize).ok()?;
            String::from_utf8(bytes.strip_suffix(b"\0").filter(|name| name.starts_with(start))?.to_vec()).ok()
        };
        self.program.locals.current_thread.iter().find_map(|distance| {
            let thread = self.memory.get::<u64>(thread_pointer.wrapping_add(*distance)).ok()?;
            self.memory.get::<[u64; THREAD_WORDS]>(thread).ok()?.windows(2).find_map(string)
        })
    }
}
