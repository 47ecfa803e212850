//! Lets an examined run read the memory of a program, and finds the tasks and jobs there that have not begun.
//!
//! No hook sees a spawn, and a job that waits for a thread is never offered. So the heap is searched for the headers of tasks.
#![expect(clippy::disallowed_methods, reason = "the process and its executable are real")]

use std::fs::{self, File};
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use sim_guard::unwatched;
use sim_ordered::OrderedSet;
use sim_runtime::external::without_watchdog;
use sim_runtime::waits::{self, MemoryReader, TokioTask};
use sim_tasks::layout::header::{COMPLETE, NOTIFIED, RUNNING, STATE, TABLE};
use sim_tasks::layout::{Header, WORD};

use crate::native::memory::Memory;
use crate::native::tokio::{Program, Stub};

/// The heap is read in parts of this size.
const PART_BYTES: u64 = 1 << 20;
/// A mapping that follows an inaccessible one of at most this size is a stack.
const MOST_GUARD_BYTES: u64 = 64 << 10;
/// A state has so many bits of flags below its number of references.
const FLAG_BITS: u32 = 6;
/// Those of a new task belong to its handles, its queue and its scheduler. The word of a freed one is a large address.
const MOST_REFERENCES: u64 = 8;
/// That of the first task of a process.
const FIRST_ID: u64 = 1;

enum Reader {
    /// Earlier runs have left tasks with lower ids in the same heap. Without an id, other nodes or runs may spawn meanwhile.
    TaskNode {
        first_id: Option<u64>,
    },
    Fork(Memory),
    Executable(Stub),
}

/// For a task node that is about to begin.
pub(crate) fn offer_task_node(first_id: Option<u64>) {
    waits::offer_memory(false, &|| Rc::new(Reader::TaskNode { first_id }));
}

/// For a node process that has just asked its run a question.
pub(crate) fn offer_fork(memory: Memory) {
    waits::offer_memory(true, &|| Rc::new(Reader::Fork(memory)));
}

/// For a program that has just been made known to the run.
pub(super) fn offer_executable(stub: &Stub) {
    waits::offer_memory(true, &|| Rc::new(Reader::Executable(stub.clone())));
}

impl MemoryReader for Reader {
    fn words(&self, address: u64, count: usize) -> Option<Vec<u64>> {
        unwatched(|| {
            let memory = match self {
                Self::TaskNode { .. } => own_memory(),
                Self::Fork(memory) => *memory,
                Self::Executable(stub) => stub.memory,
            };
            memory.array(address, count).ok()
        })
    }

    fn new_tasks(&self, begun: &OrderedSet<u64>) -> Option<Vec<TokioTask>> {
        let of_own_executable = |memory, first_id| {
            let program = Program::of(&File::open("/proc/self/exe").ok()?)?;
            let base = program.base_in_own_process();
            Heap { memory, program, base, code_of: &|poll| base + poll }.new_tasks(first_id, begun)
        };
        let search = || match self {
            Self::TaskNode { first_id } => of_own_executable(own_memory(), (*first_id)?),
            Self::Fork(memory) => of_own_executable(*memory, FIRST_ID),
            Self::Executable(stub) => {
                let program = stub.program.clone();
                let code_of = |poll| stub.program.code_of(poll);
                Heap { memory: stub.memory, program, base: stub.base, code_of: &code_of }
                    .new_tasks(FIRST_ID, begun)
            }
        };
        without_watchdog(|| unwatched(search))
    }
}

/// Unlike `Memory::OWN`, this lets the kernel check each address.
fn own_memory() -> Memory {
    Memory(std::process::id() as i32)
}

struct Heap<'a> {
    memory: Memory,
    program: Arc<Program>,
    base: u64,
    /// Gets the address in the file of the function that polls a task.
    code_of: &'a dyn Fn(u64) -> u64,
}

impl Heap<'_> {
    fn new_tasks(&self, first_id: u64, begun: &OrderedSet<u64>) -> Option<Vec<TokioTask>> {
        let counters = self.program.next_task_id.iter();
        let next_id =
            counters.filter_map(|address| self.memory.get::<u64>(self.base + address).ok()).max()?;
        let mut missing = OrderedSet::from_iter((first_id..next_id).filter(|id| !begun.contains(id)));

        let maps = fs::read_to_string(format!("/proc/{}/maps", self.memory.0)).ok()?;
        let mut tasks = Vec::new();
        for range in heaps(&maps) {
            for start in range.clone().step_by(PART_BYTES as usize) {
                if missing.is_empty() {
                    return Some(tasks);
                }
                let count = PART_BYTES.min(range.end - start) / WORD;
                let words = self.memory.array::<u64>(start, count as usize).unwrap_or_default();

                // `malloc` aligns to two words.
                let states = (start..).step_by(2 * WORD as usize).zip(words.as_chunks::<2>().0);
                let found =
                    states.filter(|(_, pair)| is_new(pair[STATE])).filter_map(|(at, _)| self.task_at(at));
                tasks.extend(found.filter(|(id, _)| missing.remove(id)).map(|(_, task)| task));
            }
        }
        Some(tasks)
    }

    /// With its id.
    fn task_at(&self, address: u64) -> Option<(u64, TokioTask)> {
        let of_table = self.memory.get::<u64>(address + TABLE as u64 * WORD).ok()?.wrapping_sub(self.base);
        let table = self.program.tables.tasks.iter().find(|table| table.address == of_table)?;
        let words = self.memory.array::<u64>(address, (table.id_offset / WORD) as usize + 1).ok()?;

        let Header { scheduler, id } = Header::read(table, self.base, |index| words[index])?;
        let code = (self.code_of)(table.poll.value);
        let task = match scheduler {
            Some(_) => TokioTask::Spawned { id, code, shares_thread: false },
            None => TokioTask::Job { id, code },
        };
        Some((id, task))
    }
}

fn is_new(state: u64) -> bool {
    state & (RUNNING | COMPLETE | NOTIFIED) == NOTIFIED
        && state >> FLAG_BITS != 0
        && state >> FLAG_BITS <= MOST_REFERENCES
}

/// The writable mappings without a file. Stacks are left out, since a debug build leaves a copy of each new task there.
fn heaps(maps: &str) -> Vec<Range<u64>> {
    let mut heaps = Vec::new();
    let mut end_of_guard = 0;
    for line in maps.lines() {
        let fields = Vec::from_iter(line.split_whitespace());
        let address = |text| u64::from_str_radix(text, 16).ok();
        let Some((Some(start), Some(end))) =
            fields[0].split_once('-').map(|it| (address(it.0), address(it.1)))
        else {
            continue;
        };

        let is_anonymous = fields.get(5).is_none_or(|name| *name == "[heap]");
        match fields[1] {
            "---p" if end - start <= MOST_GUARD_BYTES => end_of_guard = end,
            "rw-p" if is_anonymous && start != end_of_guard => heaps.push(start..end),
            _ => {}
        }
    }
    heaps
}
