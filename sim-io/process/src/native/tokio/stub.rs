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

use super::Program;
use super::tables::{WORD, WakerKind, WakerTable, Word};
use super::task::{MOST_SENTINELS, SENTINEL_BYTES};
use crate::abi::{Errno, Result};
use crate::elf::number;
use crate::native::code::CodeMemory;
use crate::native::memory::Memory;
use crate::native::seccomp::SystemCall;
use crate::native::tracee::Tracee;
use crate::native::vdso;

const PAGE_BYTES: u64 = 4_096;

/// Near the vDSO.
const CODE: u64 = 0x6fff_0001_0000;
/// Unless this word is set, wakes and shutdowns need no question.
const IS_BUSY: u64 = CODE + PAGE_BYTES;
const TRACKED_TABLE: u64 = IS_BUSY + WORD;
/// By the low byte of an owner of tasks: that owner, and the number of its polls that need no question.
const PASSES: u64 = IS_BUSY + PAGE_BYTES;
pub(super) const SENTINELS: u64 = PASSES + PAGE_BYTES;
const THUNKS: u64 = SENTINELS + MOST_SENTINELS * SENTINEL_BYTES;
const THUNK_BYTES: u64 = 32;

/// The frame of `ask` has two words of a result, the next hook and its argument, the number of calls and of those that are made, and the
/// function and the argument of each call.
const FRAME_HEAD_WORDS: usize = 6;
const MOST_CALLS: usize = 8;

/// The places of the entries in the code.
#[derive(Copy, Clone)]
enum Entry {
    Ask = 0,
    Offer = 192,
    WhenBusy = 256,
    Clone = 320,
    Sentinel = 384,
}
const CODE_BYTES: usize = 448;

// A thunk leaves the number of its hook in `rax`, and the original function in `r11`.
#[cfg(target_arch = "x86_64")]
std::arch::global_asm!(
    ".pushsection .rodata.sim_process_tokio_stub, \"a\"",
    ".globl sim_process_tokio_stub",
    ".hidden sim_process_tokio_stub",
    "sim_process_tokio_stub:",
    // `r11` and `rcx` are the result, unless the reply has another.
    "2:  push rbp",
    "    mov rbp, rsp",
    "    sub rsp, {frame_bytes}",
    "    mov [rsp], r11",
    "    mov [rsp + 8], rcx",
    "3:  xor edx, edx",
    "    mov [rsp + 16], rdx",
    "    mov [rsp + 32], rdx",
    "    mov [rsp + 40], rdx",
    "    mov r10, rax",
    "    mov r8, rdi",
    "    mov r9, fs:[0]",
    "    mov rsi, rsp",
    "    mov edi, {host_call}",
    "    mov eax, {write}",
    "    syscall",
    "4:  mov rax, [rsp + 40]",
    "    cmp rax, [rsp + 32]",
    "    jae 5f",
    "    inc qword ptr [rsp + 40]",
    "    shl rax, 4",
    "    mov rdi, [rsp + rax + 56]",
    "    call [rsp + rax + 48]",
    "    jmp 4b",
    "5:  mov rax, [rsp + 16]",
    "    mov rdi, [rsp + 24]",
    "    test rax, rax",
    "    jnz 3b",
    "    mov rax, [rsp]",
    "    mov rdx, [rsp + 8]",
    "    leave",
    "    ret",
    //
    ".org sim_process_tokio_stub + {offer}",
    "    mov rcx, [rdi + {owner}]",
    "    movzx edx, cl",
    "    shl edx, 4",
    "    movabs rsi, {passes}",
    "    cmp [rsi + rdx], rcx",
    "    jne 2b",
    "    cmp qword ptr [rsi + rdx + 8], 0",
    "    jle 2b",
    "    dec qword ptr [rsi + rdx + 8]",
    "    jmp r11",
    //
    ".org sim_process_tokio_stub + {when_busy}",
    "    movabs rsi, {is_busy}",
    "    cmp qword ptr [rsi], 0",
    "    jne 2b",
    "    jmp r11",
    //
    ".org sim_process_tokio_stub + {clone}",
    "    push rbp",
    "    mov rbp, rsp",
    "    push rax",
    "    push rdi",
    "    call r11",
    "    mov r11, rax",
    "    mov rcx, rdx",
    "    pop rdi",
    "    pop rax",
    "    pop rbp",
    "    jmp 2b",
    //
    ".org sim_process_tokio_stub + {sentinel}",
    "    cmp qword ptr [rdi + {rounds}], 0",
    "    je 2b",
    "    dec qword ptr [rdi + {rounds}]",
    "    jmp [rdi + {schedule}]",
    ".org sim_process_tokio_stub + {code_bytes}",
    ".popsection",
    frame_bytes = const (FRAME_HEAD_WORDS + 2 * MOST_CALLS) * WORD as usize,
    host_call = const crate::native::host_call::HostCall::Tokio as i32,
    write = const libc::SYS_write,
    offer = const Entry::Offer as u64,
    when_busy = const Entry::WhenBusy as u64,
    clone = const Entry::Clone as u64,
    sentinel = const Entry::Sentinel as u64,
    code_bytes = const CODE_BYTES,
    owner = const super::task::OWNER as u64 * WORD,
    passes = const PASSES,
    is_busy = const IS_BUSY,
    rounds = const super::task::ROUNDS as u64 * WORD,
    schedule = const (super::task::OWN_TABLE as u64 + 1) * WORD,
);

#[cfg(target_arch = "x86_64")]
fn code() -> &'static [u8; CODE_BYTES] {
    // SAFETY: the assembly above defines so many constant bytes.
    unsafe extern "C" {
        safe static sim_process_tokio_stub: [u8; CODE_BYTES];
    }
    &sim_process_tokio_stub
}

#[cfg(not(target_arch = "x86_64"))]
fn code() -> &'static [u8; CODE_BYTES] {
    unreachable!("no program of another architecture is known")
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
            Self::Shutdown(_) | Self::Wake(_) | Self::WakeByRef(_) => Entry::WhenBusy,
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
    pub(super) base: u64,
    hooks: Arc<[Hook]>,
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
        let hooks = OWN_HOOKS.into_iter().chain(replaced.iter().map(|(hook, _)| *hook)).collect();
        let stub = Self { program, memory, base, hooks };
        if reach > Reach::Nothing {
            stub.map(thread, &replaced)?;
        }
        Ok(stub)
    }

    fn map(&self, thread: &Tracee, replaced: &[(Hook, Word)]) -> Result<()> {
        let originals =
            OWN_HOOKS.map(|_| 0).into_iter().chain(replaced.iter().map(|(_, word)| self.loaded(word.value)));
        let mut thunks = Vec::new();
        for ((hook, original), number) in self.hooks.iter().zip(originals).zip(1..) {
            thunks.extend(thunk(number, original, hook.entry()));
        }

        let bytes = (THUNKS - CODE + thunks.len() as u64).next_multiple_of(PAGE_BYTES);
        vdso::map_at(thread, CODE, bytes)?;
        self.memory.write(CODE, code())?;
        self.memory.write(THUNKS, &thunks)?;
        let of_tracked = [Hook::CloneTracked, Hook::WakeTracked, Hook::WakeTrackedByRef, Hook::DropTracked];
        self.memory.put(TRACKED_TABLE, of_tracked.map(Hook::own_thunk))?;

        let constants = CodeMemory::open(self.memory);
        let thunks = (THUNKS..).step_by(THUNK_BYTES as usize).skip(OWN_HOOKS.len());
        // The table of a task has its shutdown replaced first, since a held task needs that.
        let is_written = replaced.iter().zip(thunks).all(|((_, word), thunk)| {
            constants.write(self.loaded(word.source), &thunk.wrapping_sub(self.base).to_ne_bytes())
        });
        if is_written { Ok(()) } else { Err(Errno(libc::EIO)) }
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

    /// So many polls of the tasks of `owner` need no question, unless another owner takes its place.
    pub(crate) fn let_pass(&self, owner: u64, polls: u64) -> Result<()> {
        self.memory.put(PASSES + owner % 256 * 2 * WORD, [owner, polls.min(i64::MAX as u64)])
    }

    /// The call that a thread would have made without its hook.
    pub(crate) fn original(&self, hook: Hook, argument: u64) -> Option<Call> {
        let tables = &self.program.tables;
        let word = match hook {
            Hook::Poll(table) => tables.tasks[table].poll,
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

fn replaced_words(program: &Program, reach: Reach) -> Vec<(Hook, Word)> {
    let mut words = Vec::new();
    let mut add = |least, hook, word| words.extend((reach >= least).then_some((hook, word)));

    for (index, table) in program.tables.tasks.iter().enumerate() {
        add(Reach::Order, Hook::Shutdown(index), table.shutdown);
        add(Reach::Order, Hook::Poll(index), table.poll);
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

/// `mov eax, number; movabs r11, original; jmp entry`
fn thunk(number: u32, original: u64, entry: Entry) -> [u8; THUNK_BYTES as usize] {
    const INSTRUCTION_BYTES: usize = 20;
    let end = THUNKS + u64::from(number - 1) * THUNK_BYTES + INSTRUCTION_BYTES as u64;
    let distance = (CODE + entry as u64).wrapping_sub(end) as u32;

    let parts: [&[u8]; 6] = [
        &[0xb8],
        &number.to_le_bytes(),
        &[0x49, 0xbb],
        &original.to_le_bytes(),
        &[0xe9],
        &distance.to_le_bytes(),
    ];
    let mut bytes = [0; THUNK_BYTES as usize];
    bytes[..INSTRUCTION_BYTES].copy_from_slice(&parts.concat());
    bytes
}
