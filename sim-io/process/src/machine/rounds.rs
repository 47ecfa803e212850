//! The known loops in which threads wait without a system call, and the state of a thread in one.
//!
//! Not here: finding them, and holding a thread (`run::loops`).

use std::cell::{Cell, RefCell};
use std::time::Duration;

use sim_runtime::Handle;

use super::Process;

#[derive(Default)]
pub(crate) struct Rounds {
    /// The addresses of its breakpoints.
    pub(crate) armed: RefCell<Vec<u64>>,
    /// Their hits since its last call, and the time for which it was held meanwhile.
    pub(crate) count: Cell<u32>,
    pub(crate) waited: Cell<Duration>,
}

impl Rounds {
    pub(crate) fn note_call(&self) {
        self.count.take();
        self.waited.take();
    }
}

impl Process {
    /// Its name in a `WaitingLoop`.
    pub(crate) fn program_name(&self) -> String {
        let space = self.space();
        let name = space.image.executable.as_ref().and_then(|path| path.file_name());
        name.unwrap_or_default().to_string_lossy().into_owned()
    }

    /// The addresses in its known loops. They do not change during a run.
    pub(crate) fn loop_places(&self) -> Vec<u64> {
        let world = Handle::current();
        let loops = world.waiting_loops().unwrap_or_default();
        if loops.is_empty() {
            return Vec::new();
        }
        let name = self.program_name();
        loops.iter().filter(|it| it.program == name).map(|it| it.address).collect()
    }
}
