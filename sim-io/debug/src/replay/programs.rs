//! The programs that run at a moment. A process has a new one after each `execve`.

use sim_ordered::OrderedMap;
use sim_process::inspect::{ProcessView, processes};
use sim_runtime::NodeId;

/// The number of a program's first stretch, which is the same in every run of a timeline.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct ProgramId(pub(crate) u64);

/// A process, by its node and its id there.
pub(crate) type ProcessId = (NodeId, u32);

#[derive(Clone, Debug)]
pub(crate) struct Program {
    pub(crate) id: ProgramId,
    pub(crate) process: ProcessId,
    pub(crate) stretches: u64,
    /// For each thread, its last stretch that has ended.
    pub(crate) finished: OrderedMap<u32, u64>,
}

impl Program {
    pub(crate) fn view(&self) -> Option<ProcessView> {
        processes(self.process.0).into_iter().find(|process| process.id() == self.process.1)
    }

    /// The last stretch that has ended, with its thread.
    pub(crate) fn latest(&self) -> Option<(u64, u32)> {
        self.finished.iter().map(|(thread, stretch)| (*stretch, *thread)).max()
    }
}

#[derive(Default)]
pub(crate) struct Programs {
    /// The number of the latest stretch of the run.
    pub(crate) stretch: u64,
    living: OrderedMap<ProcessId, Program>,
}

impl Programs {
    pub(crate) fn begin_stretch(&mut self, process: ProcessId) {
        self.stretch += 1;
        let id = ProgramId(self.stretch);
        let new = || Program { id, process, stretches: 0, finished: OrderedMap::new() };
        self.living.entry(process).or_insert_with(new).stretches += 1;
    }

    pub(crate) fn end_stretch(&mut self, process: ProcessId, thread: u32) {
        if let Some(program) = self.living.get_mut(&process) {
            program.finished.insert(thread, self.stretch);
        }
    }

    pub(crate) fn remove(&mut self, process: ProcessId) {
        self.living.remove(&process);
    }

    pub(crate) fn of(&self, process: ProcessId) -> Option<&Program> {
        self.living.get(&process)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Program> {
        self.living.values()
    }
}
