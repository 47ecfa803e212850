//! A task of tokio as its schedulers see it: a pointer to a header, and the original functions of its table.
//!
//! Not here: where their fields are (`layout` in crate `sim-tasks`).

use sim_io::runtime::waits;
use sim_tasks::layout::header::{OWNER, TABLE};
use sim_tasks::layout::{Header, TaskTable};

use super::{EXECUTABLE, examined, threads, work};

/// One reference to a task. Dropping it leaks the task.
#[repr(transparent)]
pub(super) struct RawTask(*const u64);

pub(super) type Function = fn(RawTask);

/// The header of the task at `address`, with its table. `None` if it has another layout than we know.
///
/// # Safety
/// The caller has a reference to that task.
pub(super) unsafe fn header_at(address: *const u64) -> Option<(Header, &'static TaskTable)> {
    // SAFETY: the reference keeps the task alive. Its first words are those of any header, and its table names the others.
    let word = |index| unsafe { *address.add(index) };
    let table = table_at(word(TABLE))?;
    Some((Header::read(table, EXECUTABLE.base, word)?, table))
}

fn table_at(address: u64) -> Option<&'static TaskTable> {
    let executable = &*EXECUTABLE;
    let tables = executable.tables.tasks.as_slice();
    let wanted = address.wrapping_sub(executable.base);

    // Each poll and wake comes here, in users' builds without optimisation. There the search of `std` takes several times as long.
    let (mut start, mut end) = (0, tables.len());
    while start < end {
        let middle = (start + end) / 2;
        let table = &tables[middle];
        if table.address == wanted {
            return Some(table);
        }
        if table.address < wanted { start = middle + 1 } else { end = middle }
    }
    None
}

impl RawTask {
    /// The address of the task's header. It can be reused once the task is freed.
    pub(super) fn address(&self) -> usize {
        self.0 as usize
    }

    /// # Safety
    /// Of the two values, only one is polled, scheduled or shut down.
    pub(super) unsafe fn alias(&self) -> Self {
        Self(self.0)
    }

    fn table(&self) -> &'static TaskTable {
        // SAFETY: the reference keeps the header alive.
        table_at(unsafe { *self.0.add(TABLE) }).expect("only known tables are changed")
    }

    /// Whether it is a job of `spawn_blocking`.
    pub(super) fn is_job(&self) -> bool {
        // SAFETY: the reference keeps the header alive.
        unsafe { *self.0.add(OWNER) == 0 }
    }

    /// Whether it is such a job, and not one of tokio itself.
    pub(super) fn is_job_of_program(&self) -> bool {
        self.table().is_job_of_program
    }

    /// With the address of the function that polls its type of future. `None` for a task of a tokio with another layout.
    pub(super) fn header(&self) -> Option<(Header, u64)> {
        // SAFETY: `self` is such a reference.
        let (header, table) = unsafe { header_at(self.0) }?;
        Some((header, EXECUTABLE.base + table.poll.value))
    }

    /// The same for a task that is about to be polled. If its future is erased, the function is the `poll` of that future.
    pub(super) fn header_with_future(&self) -> Option<(Header, u64)> {
        // SAFETY: `self` is such a reference.
        let (header, table) = unsafe { header_at(self.0) }?;
        let code = EXECUTABLE.base + table.poll.value;
        if !table.is_erased {
            return Some((header, code));
        }

        // SAFETY: these words are within the task, which no other thread polls.
        let words = table.words_of_future().map(|index| unsafe { self.0.add(index).read_volatile() });
        let pointer = EXECUTABLE.tables.poll_of_erased(EXECUTABLE.base, words);
        // SAFETY: it is an aligned address among the constants of this process.
        Some((header, pointer.map_or(code, |pointer| unsafe { *(pointer as *const u64) })))
    }

    /// Only within a poll of a task of the same scheduler, or the hook that took its place.
    pub(super) fn poll(self) {
        if threads::is_inside() {
            threads::poll(self, Self::poll_as_examined);
        } else {
            self.poll_as_examined();
        }
        work::note_end_of_poll();
    }

    #[inline(always)]
    fn poll_as_examined(self) {
        if examined::is_examined() { examined::poll(self) } else { self.poll_unreported() }
    }

    #[inline(always)]
    pub(super) fn poll_unreported(self) {
        let function = self.table().poll.value;
        self.pass_to(function);
    }

    /// Puts a task that was ready at the end of its scheduler's queue.
    pub(super) fn schedule(self) {
        let function = self.table().schedule.value;
        self.pass_to(function);
    }

    /// Drops its future.
    pub(super) fn shutdown(self) {
        if examined::is_examined() {
            waits::forget_task(self.address());
        }
        self.shut_down_unreported();
    }

    pub(super) fn shut_down_unreported(self) {
        let function = self.table().shutdown.value;
        self.pass_to(function);
    }

    /// `function` is one of the three of its table.
    #[inline(always)]
    fn pass_to(self, function: u64) {
        // SAFETY: each of those takes over one reference, which `self` owns.
        let function = unsafe { std::mem::transmute::<usize, Function>(EXECUTABLE.loaded(function)) };
        function(self);
    }
}

/// Has tokio call these functions for all tasks of this process.
pub(super) fn replace_functions(poll: Function, schedule: Function, shutdown: Function) {
    for table in &EXECUTABLE.tables.tasks {
        // SAFETY: all take over one reference to a task, as the original ones do.
        unsafe {
            EXECUTABLE.replace(table.poll, poll as usize);
            EXECUTABLE.replace(table.schedule, schedule as usize);
            EXECUTABLE.replace(table.shutdown, shutdown as usize);
        }
    }
}
