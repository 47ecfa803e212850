//! The header of a task, and the sentinel: a task of our own, which tokio's schedulers take for one of theirs.
//!
//! ```text
//!   task:      state, next, table, owner, .. │ scheduler, id, .. │ future │ trailer
//!   sentinel:  state, next, table, owner, .. │ scheduler, id, .. │ rounds │ its table
//! ```

use super::ADDRESS_BITS;
use super::stub::{Call, Hook, SENTINELS, Stub};
use super::tables::{TABLE_WORDS, WORD};
use crate::abi::Result;

/// The indices of words in a header.
const STATE: usize = 0;
const NEXT: usize = 1;
const TABLE: usize = 2;
pub(super) const OWNER: usize = 3;

/// Bits of the state. The number of references stands above them.
const COMPLETE: u64 = 0b010;
const NOTIFIED: u64 = 0b100;
/// tokio counts its runtimes, so a larger number is an address.
const MOST_OWNERS: u64 = 1 << 32;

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
    /// Names its runtime or `LocalSet`. A job of `spawn_blocking` has 0.
    pub(crate) owner: u64,
    /// The address of that scheduler.
    pub(crate) scheduler: u64,
    /// Ids grow in the order of spawning.
    pub(crate) id: u64,
    /// Names its type of future: see [`super::executable_of`].
    pub(crate) code: u64,
    pub(crate) poll: Call,
    pub(crate) schedule: Call,
    pub(crate) shutdown: Call,
    table: usize,
}

/// Whether the waker with this data is that of the main future of the runtime at `scheduler`, which is an `Arc`.
pub(crate) fn is_waker_of(data: u64, scheduler: u64) -> bool {
    [16, 32, 64, 128].contains(&data.wrapping_sub(scheduler))
}

impl Stub {
    /// The task that tokio offers for a poll. `None` if its header does not look as the picture shows.
    pub(crate) fn offered_task(&self, table: usize, address: u64) -> Option<Task> {
        let functions = &self.program.tables.tasks[table];
        let words = self.memory.array::<u64>(address, (functions.id_offset / WORD) as usize + 1).ok()?;
        let owner = words[OWNER];
        let has_known_core = owner == 0 || functions.id_offset == functions.scheduler_offset + WORD;
        let has_known_header = words[TABLE] == self.loaded(functions.address)
            && words[STATE] & NOTIFIED != 0
            && owner < MOST_OWNERS;

        let call = |function| Call { function: self.loaded(function), argument: address };
        (has_known_header && has_known_core).then(|| Task {
            address,
            owner,
            scheduler: words[(functions.scheduler_offset / WORD) as usize],
            id: words[words.len() - 1],
            code: if self.program.number == 0 {
                0
            } else {
                self.program.number << ADDRESS_BITS | functions.poll.value
            },
            poll: call(functions.poll.value),
            schedule: call(functions.schedule),
            shutdown: call(functions.shutdown.value),
            table,
        })
    }

    /// The owner and the id of any task.
    pub(crate) fn identify_task(&self, table: usize, address: u64) -> Result<(u64, u64)> {
        let id_offset = self.program.tables.tasks[table].id_offset;
        Ok((self.memory.get(address + OWNER as u64 * WORD)?, self.memory.get(address + id_offset)?))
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
        Some(Sentinel {
            address,
            scheduler: task.scheduler,
            schedule: Call { argument: address, ..task.schedule },
        })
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
    /// See [`Task::scheduler`].
    pub(crate) scheduler: u64,
    /// Puts it at the end of that scheduler's queue.
    pub(crate) schedule: Call,
}
