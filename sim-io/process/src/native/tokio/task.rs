//! An offered task, and the sentinel: a task of our own, which tokio's schedulers take for one of theirs.
//!
//! ```text
//!   task:      state, next, table, owner, .. │ scheduler, id, .. │ future │ trailer
//!   sentinel:  state, next, table, owner, .. │ scheduler, id, .. │ rounds │ its table
//! ```

use sim_tasks::layout::header::{COMPLETE, NEXT, NOTIFIED, STATE, SchedulerId, TABLE};
use sim_tasks::layout::{Header, TABLE_WORDS, TaskTable, WORD};

use super::stub::{Call, Hook, SENTINELS, Stub};
use crate::abi::Result;

/// The indices of words in a sentinel.
const OWN_SCHEDULER: usize = 8;
pub(super) const ROUNDS: usize = 12;
pub(super) const OWN_TABLE: usize = 16;
/// The scheduler, the id, and perhaps the place of the spawn.
const CORE_WORDS: usize = 3;
/// It has so many references that it is never freed.
const OWN_STATE: u64 = 1 << 40 | NOTIFIED;

pub(super) const SENTINEL_BYTES: u64 = 256;
pub(super) const MOST_SENTINELS: u64 = 1_024;

/// One reference to a task that is ready. Each of its calls takes that over.
#[derive(Copy, Clone)]
pub(crate) struct Task {
    /// It can be reused once the task is freed.
    pub(crate) address: u64,
    /// `None` for a job of `spawn_blocking`.
    pub(crate) scheduler: Option<SchedulerId>,
    /// Ids grow in the order of spawning.
    pub(crate) id: u64,
    /// Names its type of future: see [`super::executable_of`].
    pub(crate) code: u64,
    pub(crate) poll: Call,
    pub(crate) schedule: Call,
    pub(crate) shutdown: Call,
    table: usize,
}

impl Stub {
    /// The task that tokio offers for a poll. `None` if its header does not look as the picture shows.
    pub(crate) fn offered_task(&self, table: usize, address: u64) -> Option<Task> {
        let (state, Header { scheduler, id }) = self.header(table, address)?;
        if state & NOTIFIED == 0 {
            return None;
        }

        let functions = &self.program.tables.tasks[table];
        let call = |function| Call { function: self.loaded(function), argument: address };
        Some(Task {
            address,
            scheduler,
            id,
            code: self
                .program
                .code_of(self.poll_of_erased(functions, address).unwrap_or(functions.poll.value)),
            poll: call(functions.poll.value),
            schedule: call(functions.schedule.value),
            shutdown: call(functions.shutdown.value),
            table,
        })
    }

    /// The address in the file of the `poll` of the future at `task`, if its `table` does not tell its type.
    fn poll_of_erased(&self, table: &TaskTable, task: u64) -> Option<u64> {
        let indices = table.is_erased.then(|| table.words_of_future())?;
        let words = self.memory.array::<u64>(task + indices.start as u64 * WORD, indices.len()).ok()?;
        let pointer = self.program.tables.poll_of_erased(self.base, words)?;
        let function =
            self.memory.get::<u64>(pointer).ok().filter(|function| self.text().contains(function))?;
        Some(function - self.base)
    }

    /// The state and the header of any task.
    pub(crate) fn header(&self, table: usize, address: u64) -> Option<(u64, Header)> {
        let table = &self.program.tables.tasks[table];
        let words = self.memory.array::<u64>(address, (table.id_offset / WORD) as usize + 1).ok()?;
        Some((words[STATE], Header::read(table, self.base, |index| words[index])?))
    }

    /// For a task that is still allocated.
    pub(crate) fn has_task_ended(&self, address: u64) -> Result<bool> {
        Ok(self.memory.get::<u64>(address)? & COMPLETE != 0)
    }

    /// Makes a sentinel for the scheduler of `task`. `None` if all places are `taken`.
    pub(crate) fn new_sentinel(&self, task: &Task, taken: &dyn Fn(u64) -> bool) -> Option<Sentinel> {
        let address =
            (0..MOST_SENTINELS).map(|index| SENTINELS + index * SENTINEL_BYTES).find(|it| !taken(*it))?;
        let functions = &self.program.tables.tasks[task.table];
        let core = (functions.scheduler_offset / WORD) as usize;
        let real = self.memory.array::<u64>(task.address, core + CORE_WORDS).ok()?;

        let mut words = [0; OWN_TABLE + TABLE_WORDS];
        let header = core.min(OWN_SCHEDULER);
        words[..header].copy_from_slice(&real[..header]);
        words[OWN_SCHEDULER..][..CORE_WORDS].copy_from_slice(&real[core..]);
        words[STATE] = OWN_STATE;
        words[NEXT] = 0;
        words[TABLE] = address + OWN_TABLE as u64 * WORD;

        // A queue uses no other function, and not the trailer.
        let table = &mut words[OWN_TABLE..];
        table[..2].copy_from_slice(&[Hook::Turn.own_thunk(), task.schedule.function]);
        for (offset, index) in
            table[functions.offsets_at + 1..][..CORE_WORDS].iter_mut().zip(OWN_SCHEDULER as u64..)
        {
            *offset = index * WORD;
        }

        self.memory.put(address, words).ok()?;
        Some(Sentinel { address, schedule: Call { argument: address, ..task.schedule } })
    }

    /// The sentinel goes through its queue so many times before it asks again.
    pub(crate) fn set_rounds(&self, sentinel: &Sentinel, rounds: u64) -> Result<()> {
        self.memory.put(sentinel.address + ROUNDS as u64 * WORD, rounds)
    }

    /// Whether its scheduler has ended, and has dropped it with the rest of its queue.
    pub(crate) fn is_dropped(&self, sentinel: &Sentinel) -> bool {
        self.memory.get::<u64>(sentinel.address) != Ok(OWN_STATE)
    }
}

#[derive(Copy, Clone)]
pub(crate) struct Sentinel {
    pub(crate) address: u64,
    /// Puts it at the end of its scheduler's queue.
    pub(crate) schedule: Call,
}
