//! Thread-local variables of tokio and std. The compiler orders their fields, so those are recognised by their values.

use std::fs::File;
use std::sync::Arc;

use sim_binary::Elf;
use sim_tasks::layout::header::is_waker_of;
use sim_tasks::layout::{Symbols, WORD, clock};

use super::processor::offset_of_locals;
use super::stub::Stub;
use super::{HARNESS, Program, is_of_rust};
use crate::abi::Result;
use crate::native::code::ByFile;
use crate::native::memory::Memory;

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
    /// Of each copy of tokio, with its size.
    contexts: Vec<(u64, u64)>,
    names: ThreadNames,
}

impl Places {
    pub(super) fn of(elf: &Elf<&File>, symbols: &Symbols) -> Self {
        let segment = elf.header.segments(elf.file).into_iter().find(|segment| segment.kind == PT_TLS);
        let first = segment.as_ref().and_then(offset_of_locals);
        let distance = |offset: u64| Some(first?.wrapping_add(offset));

        let contexts =
            symbols.contexts.iter().filter(|(_, len)| (SMALL_FIELD_BYTES..=MOST_CONTEXT_BYTES).contains(len));
        Self {
            contexts: contexts.filter_map(|(offset, len)| Some((distance(*offset)?, *len))).collect(),
            names: ThreadNames(
                symbols.current_thread.iter().filter_map(|offset| distance(*offset)).collect(),
            ),
        }
    }
}

/// The place of the cooperative budget, as its distance from the thread pointer.
#[derive(Copy, Clone)]
pub(crate) struct Budget(u64);

impl Stub {
    /// The number of copies of tokio. Each has its own budget, and counts its runtimes from 1.
    pub(crate) fn copies(&self) -> usize {
        self.program.locals.contexts.len()
    }

    /// For a thread on which a poll of that `copy` has just begun.
    pub(crate) fn find_budget(&self, copy: usize, thread_pointer: u64) -> Option<Budget> {
        let (context, len) = self.program.locals.contexts[copy];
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

    /// The operations that are left. `None` outside a poll.
    pub(crate) fn budget(&self, Budget(distance): Budget, thread_pointer: u64) -> Option<u8> {
        let [tag, operations] = self.memory.get::<[u8; 2]>(thread_pointer.wrapping_add(distance)).ok()?;
        (tag == SOME).then_some(operations)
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
        self.words_of_contexts(thread_pointer).any(|word| is_waker_of(data, word))
    }

    /// Whether the thread has entered a runtime whose clock is paused.
    pub(crate) fn has_paused_clock(&self, thread_pointer: u64) -> bool {
        let is_set = |flag: &u64| self.memory.get::<u8>(self.loaded(*flag)) == Ok(1);
        if !self.program.did_pause_clock.iter().any(is_set) {
            return false;
        }

        // The context also points to the stack, which can have a stale copy of a clock. A runtime begins with the counts of its `Arc`.
        let is_arc =
            |[strong, weak]: [u64; 2]| (1..1 << 32).contains(&strong) && (1..1 << 32).contains(&weak);
        let mut runtimes =
            self.words_of_contexts(thread_pointer).filter(|it| self.memory.get(*it).is_ok_and(is_arc));
        runtimes.any(|address| {
            self.memory
                .array::<u64>(address, clock::SEARCHED_WORDS)
                .is_ok_and(|words| clock::has_paused(&words))
        })
    }

    /// Whether the scheduler at `address`, of which the thread polls a task, is a `LocalSet`. A runtime is named by the thread's context.
    pub(crate) fn is_local_set(&self, address: u64, thread_pointer: u64) -> bool {
        !self.words_of_contexts(thread_pointer).any(|word| word == address)
    }

    fn words_of_contexts(&self, thread_pointer: u64) -> impl Iterator<Item = u64> {
        self.program.locals.contexts.iter().flat_map(move |(distance, len)| {
            self.memory
                .array::<u64>(thread_pointer.wrapping_add(*distance), (len / WORD) as usize)
                .unwrap_or_default()
        })
    }

    /// See [`ThreadNames::whole`].
    pub(crate) fn whole_name(&self, thread_pointer: u64, start: &[u8]) -> Option<String> {
        self.program.locals.names.whole(self.memory, thread_pointer, start)
    }
}

/// The distances from the thread pointer at which the copies of std keep their `Thread`.
#[derive(Clone, Default)]
pub(crate) struct ThreadNames(Arc<[u64]>);

impl ThreadNames {
    /// `None` unless the executable has Rust's test harness.
    pub(crate) fn of_harness(file: &File) -> Option<Self> {
        static WITHOUT_TOKIO: ByFile<Option<ThreadNames>> = ByFile::new();
        if let Some(program) = Program::of(file) {
            return if program.has_libtest { Some(program.locals.names.clone()) } else { None };
        }

        WITHOUT_TOKIO.get(file, || {
            let elf = Elf::of(file).filter(is_of_rust)?;
            let table = elf.symbols()?;
            memchr::memmem::find(table.names(), HARNESS)?;
            Some(Places::of(&elf, &Symbols::of(&table)).names)
        })
    }

    /// The name of a thread of std, of which Linux gets only the `start`.
    pub(crate) fn whole(&self, memory: Memory, thread_pointer: u64, start: &[u8]) -> Option<String> {
        let string = |pair: &[u64]| {
            let len = Some(pair[1]).filter(|len| *len <= LONGEST_NAME)?;
            let bytes = memory.bytes(pair[0], len as usize).ok()?;
            String::from_utf8(bytes.strip_suffix(b"\0").filter(|name| name.starts_with(start))?.to_vec()).ok()
        };
        self.0.iter().find_map(|distance| {
            let thread = memory.get::<u64>(thread_pointer.wrapping_add(*distance)).ok()?;
            memory.get::<[u64; THREAD_WORDS]>(thread).ok()?.windows(2).find_map(string)
        })
    }
}
