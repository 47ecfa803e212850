//! Proves by single steps that a thread is in a cycle, and moves it to chosen positions of that cycle.
//!
//! Invariant: positions count from the least rotation of the cycle, so they do not depend on where the search began.

use std::ops::Range;
use std::rc::Rc;

use sim_ordered::{CompactSort, OrderedMap};

use super::Interruption;
use super::instruction::Footprint;
use crate::abi::Errno;
use crate::native::memory::Memory;
use crate::native::ptrace;
use crate::native::registers::Registers;
use crate::native::tracee::Tracee;

/// Stores this close to the stack pointer are taken for local variables, for which no other thread waits.
const FRAME_BYTES: u64 = 2_048;

/// All registers of a thread.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct State {
    instruction_pointer: u64,
    general: Registers,
    vector: Rc<[u8]>,
}

impl State {
    pub(super) fn of(thread: &Tracee) -> Result<Self, Errno> {
        let general = thread.registers()?.without_debug_flags();
        let vector = ptrace::vector_registers(thread.id())?.into();
        Ok(Self { instruction_pointer: general.instruction_pointer(), general, vector })
    }

    pub(super) fn stack_pointer(&self) -> u64 {
        self.general.stack_pointer()
    }
}

/// The contents of some ranges of memory, with `None` for an unreadable one.
fn read(memory: Memory, ranges: &[Range<u64>]) -> Vec<Option<Vec<u8>>> {
    ranges.iter().map(|range| memory.bytes(range.start, (range.end - range.start) as usize).ok()).collect()
}

/// One instruction of a cycle.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Step {
    before: State,
    operands: Vec<Option<Vec<u8>>>,
    changes_shared_memory: bool,
}

/// The steps of a search so far.
#[derive(Default)]
struct Search {
    steps: Vec<Step>,
    accessed: Vec<Range<u64>>,
    /// The first value of each byte that has another value now.
    changed: OrderedMap<u64, u8>,
}

impl Search {
    fn step(&mut self, thread: &Tracee, mut before: State, footprint: Footprint) -> Result<(), Interruption> {
        let operands = read(thread.memory(), &footprint.data);
        step(thread)?;
        let mut changes = OrderedMap::new();
        for ((range, old), new) in
            footprint.data.iter().zip(&operands).zip(read(thread.memory(), &footprint.data))
        {
            let bytes = old.iter().flatten().copied().zip(new.into_iter().flatten());
            changes.extend(range.clone().zip(bytes).filter(|(_, (old, new))| old != new));
        }
        for (&address, &(old, new)) in &changes {
            if *self.changed.entry(address).or_insert(old) == new {
                self.changed.remove(&address);
            }
        }
        // They take 2.6 kB, and rarely change.
        if let Some(last) = self.steps.last().filter(|last| last.before.vector == before.vector) {
            before.vector = last.before.vector.clone();
        }
        let changes_shared_memory =
            changes.keys().any(|address| address.abs_diff(before.stack_pointer()) > FRAME_BYTES);
        self.steps.push(Step { before, operands, changes_shared_memory });
        self.accessed.extend(footprint.data.into_iter().chain([footprint.code]));
        Ok(())
    }

    fn into_cycle(self) -> Cycle {
        let Self { steps, mut accessed, .. } = self;
        let rotation = |start: usize| steps[start..].iter().chain(&steps[..start]);
        let origin = (0..steps.len()).min_by(|a, b| rotation(*a).cmp(rotation(*b))).unwrap_or(0);
        accessed.compact_sort_by_key(|range| range.start);
        accessed.dedup_by(|next, merged| {
            let touches = next.start <= merged.end;
            if touches {
                merged.end = merged.end.max(next.end);
            }
            touches
        });
        Cycle {
            stores: rotation(origin).map(|step| step.changes_shared_memory).collect(),
            position: (steps.len() - origin) % steps.len(),
            accessed,
        }
    }
}

fn step(thread: &Tracee) -> Result<(), Interruption> {
    // The executor's watchdog must not take a long search for a stuck simulation.
    sim_runtime::external::note_progress();
    thread.step()?.map_or(Ok(()), |fault| Err(Interruption::Fault(fault.into())))
}

/// The instructions that a stopped thread would repeat for ever.
pub(crate) struct Cycle {
    /// For each instruction, whether it changes memory that other threads may wait for.
    stores: Vec<bool>,
    /// The next instruction of the thread.
    position: usize,
    /// Data and code: a compiler may end a loop by patching it.
    accessed: Vec<Range<u64>>,
}

impl Cycle {
    /// Steps a stopped thread until its registers and memory are as they are now.
    pub(super) fn find(thread: &Tracee, max_steps: u32) -> Result<Option<Self>, Interruption> {
        let first = State::of(thread)?;
        let (mut state, mut search) = (first.clone(), Search::default());
        for _ in 0..max_steps {
            let Some(footprint) = Footprint::of_next(thread.memory(), &state.general) else { break };
            search.step(thread, state, footprint)?;
            state = State::of(thread)?;
            if state == first && search.changed.is_empty() {
                return Ok(Some(search.into_cycle()));
            }
        }
        Ok(None)
    }

    /// Whether other threads can tell its positions apart, as when it takes and releases a lock.
    pub(crate) fn changes_shared_memory(&self) -> bool {
        self.stores.contains(&true)
    }

    /// Roughly the work of finding this cycle. It leaves out the failed searches, whose number depends on real time.
    pub(crate) fn cost_in_wake_ups(&self) -> u64 {
        const FOR_SAMPLES: u64 = 20;
        FOR_SAMPLES + 2 * self.stores.len() as u64
    }

    /// Moves the thread to `position`, modulo the length. No other thread may have changed its memory.
    pub(crate) fn move_to(&mut self, thread: &Tracee, position: usize) -> Result<(), Interruption> {
        while self.position != position % self.stores.len() {
            step(thread)?;
            self.position = (self.position + 1) % self.stores.len();
        }
        Ok(())
    }

    /// The position after the next change of shared memory, or the current one.
    pub(crate) fn after_next_store(&self) -> usize {
        let mut ahead = self.position..self.position + self.stores.len();
        ahead
            .find(|position| self.stores[position % self.stores.len()])
            .map_or(self.position, |store| store + 1)
    }

    pub(crate) fn snapshot(&self, memory: Memory) -> Snapshot {
        Snapshot { memory, contents: read(memory, &self.accessed), ranges: self.accessed.clone() }
    }
}

/// All memory that a cycle depends on.
pub(crate) struct Snapshot {
    memory: Memory,
    ranges: Vec<Range<u64>>,
    contents: Vec<Option<Vec<u8>>>,
}

impl Snapshot {
    /// Whether the thread might leave its cycle now.
    pub(crate) fn has_changed(&self) -> bool {
        read(self.memory, &self.ranges) != self.contents
    }
}
