//! The code that is added to a process. It stands in for functions of tokio, asks the simulation, and makes the calls of the reply.
//!
//! ```text
//!   table ──► thunk: the number of the hook ──► entry: is a question needed? ──no──► the original function
//!                                                        │ yes
//!                                                       ask ──► the calls of the reply ──► its next question, if it has one
//! ```
//!
//! All those functions take one pointer. The code has no information for unwinding, which tokio allows: it catches the panics of a task
//! within the function that polls it.
#![allow(unsafe_code, reason = "the code is written in assembly")]

use std::ops::Range;
use std::sync::Arc;

use sim_binary::number;
use sim_tasks::layout::{WORD, WakerKind, WakerTable, Word};

use super::Program;
use super::processor::{CODE, thunk};
use super::task::{MOST_SENTINELS, SENTINEL_BYTES};
use crate::abi::{Errno, Result, require};
use crate::native::code::CodeMemory;
use crate::native::memory::Memory;
use crate::native::seccomp::SystemCall;
use crate::native::tracee::Tracee;
use crate::native::vdso;

const PAGE_BYTES: u64 = 4_096;

/// Unless this word is set, wakes and shutdowns need no question.
pub(super) const IS_BUSY: u64 = CODE + PAGE_BYTES;
const TRACKED_TABLE: u64 = IS_BUSY + WORD;
/// By the low byte of an owner of tasks: that owner, and the number of its polls that need no question.
pub(super) const PASSES: u64 = IS_BUSY + PAGE_BYTES;
pub(super) const SENTINELS: u64 = PASSES + PAGE_BYTES;
const THUNKS: u64 = SENTINELS + MOST_SENTINELS * SENTINEL_BYTES;
const THUNK_BYTES: u64 = 32;

/// The frame of `ask` has two words of a result, the next hook and its argument, the number of calls and of those that are made, and the
/// function and the argument of each call.
const FRAME_HEAD_WORDS: usize = 6;
const MOST_CALLS: usize = 8;
pub(super) const FRAME_BYTES: usize = (FRAME_HEAD_WORDS + 2 * MOST_CALLS) * WORD as usize;

/// The places of the entries in the code.
#[derive(Copy, Clone)]
pub(super) enum Entry {
    Ask = 0,
    Offer = 192,
    WhenBusy = 256,
    Clone = 320,
    Sentinel = 384,
}
pub(super) const CODE_BYTES: usize = 448;

fn code() -> &'static [u8; CODE_BYTES] {
    // SAFETY: the assembly of the processor defines so many constant bytes.
    unsafe extern "C" {
        safe static sim_process_tokio_stub: [u8; CODE_BYTES];
    }
    &sim_process_tokio_stub
}

/// What the process is about to do. A number is the index of a table.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Hook {
    /// To poll a sentinel.
    Turn,
    /// To go on after a poll. Only [`Reply::then`] leads here.
    Polled,
    /// To use a waker that [`Stub::tracked_waker`] has made.
    CloneTracked,
    WakeTracked,
    WakeTrackedByRef,
    DropTracked,
    Poll(usize),
    /// To put a woken task into its queue. Only [`Stub::report_wakes_of_tasks`] leads here.
    Schedule(usize),
    Shutdown(usize),
    /// To return the clone that the original function has made.
    Clone(usize),
    Wake(usize),
    WakeByRef(usize),
}

/// Those that stand in for no function. The numbers of hooks count from 1.
const OWN_HOOKS: [Hook; 6] = [
    Hook::Turn,
    Hook::Polled,
    Hook::CloneTracked,
    Hook::WakeTracked,
    Hook::WakeTrackedByRef,
    Hook::DropTracked,
];

impl Hook {
    fn own_number(self) -> u64 {
        OWN_HOOKS.iter().position(|hook| *hook == self).expect("it stands in for no function") as u64 + 1
    }

    pub(super) fn own_thunk(self) -> u64 {
        THUNKS + (self.own_number() - 1) * THUNK_BYTES
    }

    fn entry(self) -> Entry {
        match self {
            Self::Turn => Entry::Sentinel,
            Self::Poll(_) => Entry::Offer,
            Self::Schedule(_) | Self::Shutdown(_) | Self::Wake(_) | Self::WakeByRef(_) => Entry::WhenBusy,
            Self::Clone(_) => Entry::Clone,
            _ => Entry::Ask,
        }
    }
}

/// Which functions are replaced. Each value includes those before it.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reach {
    Nothing,
    /// Polls, shutdowns, and the wakes of main futures.
    Order,
    ClonesOfTasks,
    AllWakers,
}

/// See [`Stub::watch_clones`].
#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Wakers {
    OfMain,
    OfMainAndTasks,
}

/// A call of a function of the process.
#[derive(Copy, Clone, Debug)]
pub(crate) struct Call {
    pub(super) function: u64,
    pub(super) argument: u64,
}

/// A thread is at a hook.
pub(crate) struct Question {
    pub(crate) hook: Hook,
    pub(crate) argument: u64,
    /// The address of its frame on the stack.
    pub(crate) frame: u64,
    pub(crate) thread_pointer: u64,
}

/// What that thread does next.
#[derive(Default)]
pub(crate) struct Reply {
    pub(crate) calls: Vec<Call>,
    /// After the calls.
    pub(crate) then: Option<(Hook, u64)>,
    /// In place of the result of the original function.
    pub(crate) result: Option<[u64; 2]>,
}

impl Reply {
    /// The number of calls that can still be added.
    pub(crate) fn room(&self) -> usize {
        MOST_CALLS - self.calls.len()
    }

    pub(crate) fn send(&self, memory: Memory, question: &Question) -> Result<()> {
        assert!(self.calls.len() <= MOST_CALLS, "the frame has no room for {:?}", self.calls);
        let (hook, argument) = self.then.map_or((0, 0), |(hook, argument)| (hook.own_number(), argument));

        let mut words = Vec::from_iter(self.result.into_iter().flatten());
        let start = question.frame + (2 - words.len() as u64) * WORD;
        words.extend([hook, argument, self.calls.len() as u64, 0]);
        words.extend(self.calls.iter().flat_map(|call| [call.function, call.argument]));
        memory.put_all(start, &words)
    }
}

/// The stub in one process.
#[derive(Clone)]
pub(crate) struct Stub {
    pub(crate) program: Arc<Program>,
    pub(crate) memory: Memory,
    /// The address at which the program is loaded.
    pub(crate) base: u64,
    hooks: Arc<[Hook]>,
    reach: Reach,
}

impl Stub {
    /// For a thread that is stopped at the first instruction of `program`.
    pub(crate) fn install(thread: &Tracee, program: Arc<Program>, reach: Reach) -> Result<Self> {
        let memory = thread.memory();
        let vector = vdso::auxiliary_vector(memory)?;
        let entry =
            vector.chunks(16).find(|pair| number(&pair[..8]) == libc::AT_ENTRY).ok_or(Errno(libc::EINVAL))?;
        let base = number(&entry[8..]).wrapping_sub(program.entry);

        let replaced = replaced_words(&program, reach);
        let optional = optional_words(&program, reach);
        let hooks = OWN_HOOKS.into_iter().chain(replaced.iter().chain(&optional).map(|(hook, _)| *hook));
        let hooks = hooks.collect();
        let stub = Self { program, memory, base, hooks, reach };
        if reach > Reach::Nothing {
            stub.map(thread, &replaced, &optional)?;
        }
        Ok(stub)
    }

    fn map(&self, thread: &Tracee, replaced: &[(Hook, Word)], optional: &[(Hook, Word)]) -> Result<()> {
        let originals = replaced.iter().chain(optional).map(|(_, word)| self.loaded(word.value));
        let originals = OWN_HOOKS.map(|_| 0).into_iter().chain(originals);
        let mut thunks = Vec::new();
        for ((hook, original), number) in self.hooks.iter().zip(originals).zip(1..) {
            let distance = (CODE + hook.entry() as u64).wrapping_sub(THUNKS + thunks.len() as u64);
            thunks.extend(thunk(number, original, distance as i32));
            thunks.resize(thunks.len().next_multiple_of(THUNK_BYTES as usize), 0);
        }

        let bytes = (THUNKS - CODE + thunks.len() as u64).next_multiple_of(PAGE_BYTES);
        vdso::map_at(thread, CODE, bytes)?;
        // Unlike a plain write, this also brings the instruction cache of AArch64 up to date.
        let constants = CodeMemory::open(self.memory);
        require(constants.write(CODE, code()) && constants.write(THUNKS, &thunks), libc::EIO)?;
        let of_tracked = [Hook::CloneTracked, Hook::WakeTracked, Hook::WakeTrackedByRef, Hook::DropTracked];
        self.memory.put(TRACKED_TABLE, of_tracked.map(Hook::own_thunk))?;

        let thunks = (THUNKS..).step_by(THUNK_BYTES as usize).skip(OWN_HOOKS.len());
        // The table of a task has its shutdown replaced first, since a held task needs that.
        let mut at_start =
            replaced.iter().zip(thunks).filter(|((hook, _), _)| !matches!(hook, Hook::Schedule(_)));
        let is_written = at_start.all(|((_, word), thunk)| {
            constants.write(self.loaded(word.source), &thunk.wrapping_sub(self.base).to_ne_bytes())
        });
        if is_written { Ok(()) } else { Err(Errno(libc::EIO)) }
    }

    /// From now on, each wake of a task asks while the process is busy. That is a system call, and only a paused clock needs it.
    pub(crate) fn report_wakes_of_tasks(&self) -> Result<()> {
        let constants = CodeMemory::open(self.memory);
        for (hook, thunk) in self.hooks.iter().zip((THUNKS..).step_by(THUNK_BYTES as usize)) {
            if let Hook::Schedule(table) = hook {
                // The program has started, so the word itself changes, which is the second of its table.
                let word = self.loaded(self.program.tables.tasks[*table].address) + WORD;
                require(constants.write(word, &thunk.to_ne_bytes()), libc::EIO)?;
            }
        }
        Ok(())
    }

    pub(super) fn loaded(&self, address: u64) -> u64 {
        self.base.wrapping_add(address)
    }

    pub(crate) fn question(&self, call: &SystemCall) -> Option<Question> {
        let [_, frame, _, number, argument, thread_pointer] = call.arguments;
        let hook = *self.hooks.get(number.checked_sub(1)? as usize)?;
        Some(Question { hook, argument, frame, thread_pointer })
    }

    /// Whether an instruction belongs to the stub of any process.
    pub(crate) fn has_instruction(address: u64) -> bool {
        (CODE..CODE + PAGE_BYTES).contains(&address)
    }

    /// The instructions of the program.
    pub(crate) fn text(&self) -> Range<u64> {
        self.loaded(self.program.text.start)..self.loaded(self.program.text.end)
    }

    /// Sets whether wakes and shutdowns ask.
    pub(crate) fn set_busy(&self, is_busy: bool) -> Result<()> {
        self.memory.put(IS_BUSY, u64::from(is_busy))
    }

    /// Sets whether the clones of these wakers ask, unless they always do. Only for a program that has started.
    pub(crate) fn watch_clones(&self, wakers: Wakers, is_wanted: bool) {
        let constants = CodeMemory::open(self.memory);
        for (hook, thunk) in self.hooks.iter().zip((THUNKS..).step_by(THUNK_BYTES as usize)) {
            let Hook::Clone(index) = *hook else { continue };
            let table = &self.program.tables.wakers[index];
            if is_optional(table, self.reach) && (wakers == Wakers::OfMainAndTasks || is_of_main(table)) {
                let function = if is_wanted { thunk } else { self.loaded(table.clone.value) };
                constants.write(self.loaded(table.address), &function.to_ne_bytes());
            }
        }
    }

    /// So many polls of the tasks of `owner` need no question, unless another owner takes its place.
    pub(crate) fn let_pass(&self, owner: u64, polls: u64) -> Result<()> {
        self.memory.put(PASSES + owner % 256 * 2 * WORD, [owner, polls.min(i64::MAX as u64)])
    }

    /// The call that a thread would have made without its hook.
    pub(crate) fn original(&self, hook: Hook, argument: u64) -> Option<Call> {
        let tables = &self.program.tables;
        let word = match hook {
            Hook::Poll(table) => tables.tasks[table].poll,
            Hook::Schedule(table) => tables.tasks[table].schedule,
            Hook::Shutdown(table) => tables.tasks[table].shutdown,
            Hook::Wake(table) => tables.wakers[table].wake,
            Hook::WakeByRef(table) => tables.wakers[table].wake_by_ref,
            _ => return None,
        };
        Some(Call { function: self.loaded(word.value), argument })
    }

    /// The waker with the table that has this index.
    pub(crate) fn waker(&self, table: usize, data: u64) -> RealWaker {
        let WakerTable { kind, clone, wake_by_ref, drop, .. } = self.program.tables.wakers[table];
        let [clone, wake_by_ref, drop] =
            [clone, wake_by_ref, drop].map(|word| Call { function: self.loaded(word.value), argument: data });
        RealWaker { kind, data, clone, wake_by_ref, drop }
    }

    /// The waker of the task at `address`.
    pub(crate) fn waker_of_task(&self, address: u64) -> RealWaker {
        let table = self.program.tables.wakers.iter().position(|table| table.kind == WakerKind::Task);
        self.waker(table.expect("a known program with tasks has their wakers"), address)
    }

    /// At [`Hook::Clone`]: whether the data of a waker is the first of its two words. The compiler chooses that.
    pub(crate) fn is_data_first(&self, question: &Question) -> Result<bool> {
        Ok(self.memory.get::<u64>(question.frame)? == question.argument)
    }

    /// A waker whose functions are hooks, with `number` as their argument.
    pub(crate) fn tracked_waker(number: u64, is_data_first: bool) -> [u64; 2] {
        if is_data_first { [number, TRACKED_TABLE] } else { [TRACKED_TABLE, number] }
    }
}

/// A waker of the process, and the calls of its original functions.
#[derive(Copy, Clone)]
pub(crate) struct RealWaker {
    pub(crate) kind: WakerKind,
    pub(crate) data: u64,
    pub(crate) clone: Call,
    pub(crate) wake_by_ref: Call,
    pub(crate) drop: Call,
}

fn is_of_main(table: &WakerTable) -> bool {
    matches!(table.kind, WakerKind::Runtime | WakerKind::Thread)
}

/// Whether its clone has a thunk, and is replaced only for a while: see [`Stub::watch_clones`].
fn is_optional(table: &WakerTable, reach: Reach) -> bool {
    match reach {
        Reach::Nothing | Reach::AllWakers => false,
        Reach::Order => is_of_main(table) || table.kind == WakerKind::Task,
        Reach::ClonesOfTasks => is_of_main(table),
    }
}

fn optional_words(program: &Program, reach: Reach) -> Vec<(Hook, Word)> {
    let tables = program.tables.wakers.iter().enumerate().filter(|(_, table)| is_optional(table, reach));
    tables.map(|(index, table)| (Hook::Clone(index), table.clone)).collect()
}

fn replaced_words(program: &Program, reach: Reach) -> Vec<(Hook, Word)> {
    let mut words = Vec::new();
    let mut add = |least, hook, word| words.extend((reach >= least).then_some((hook, word)));

    for (index, table) in program.tables.tasks.iter().enumerate() {
        add(Reach::Order, Hook::Shutdown(index), table.shutdown);
        add(Reach::Order, Hook::Poll(index), table.poll);
        if !program.did_pause_clock.is_empty() {
            add(Reach::Order, Hook::Schedule(index), table.schedule);
        }
    }
    for (index, table) in program.tables.wakers.iter().enumerate() {
        let of_clone = if table.kind == WakerKind::Task { Reach::ClonesOfTasks } else { Reach::AllWakers };
        add(of_clone, Hook::Clone(index), table.clone);
        match table.kind {
            WakerKind::Runtime => {
                add(Reach::Order, Hook::Wake(index), table.wake);
                add(Reach::Order, Hook::WakeByRef(index), table.wake_by_ref);
            }
            WakerKind::Task | WakerKind::Thread => {
                add(Reach::AllWakers, Hook::WakeByRef(index), table.wake_by_ref)
            }
            WakerKind::Nested => {}
        }
    }
    words
}
