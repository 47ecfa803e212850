//! Refuses a run in which a node process has a copy of a shared value. No other node would see its changes, so a check in it could not fail.
//!
//! ```text
//!   fork ──the simulator drops the main function──► a count of references has fallen: the process holds that value
//! ```
//!
//! A process that only reads is refused too. Its copy would have to be compared at each system call, and a value of an unknown type has
//! allocations that no comparison finds.

use std::io;

use sim_io::simulation::value_copy::{Block, Memory, Search, blocks_of};
use sim_io::simulation::{SharedValueInfo, shared_values_of_run};
use sim_runtime::Handle;
use sim_runtime::external::end_run_undecided;
use sim_runtime::marks::HELP_IN_EVIDENCE;
use sim_runtime::verdict::COPIED_VALUE;

use crate::native::start::Main;

/// In bytes: for the `Arc`s within a value, which each start of a process looks for.
const BUDGET: usize = 512 << 10;

const HELP: &str = "use `on_tokio_task` for the nodes that share it, or report `tracing` events and check them in an invariant. \
    If the process needs only its present content, read that before `on_tokio` or `process`";

/// A main function that looks which shared values it holds, when the simulator drops it after a fork.
struct WatchedMain {
    main: Option<Main>,
    values: Vec<SharedValueInfo>,
}

/// Calls `fork`, which starts a process with `main`, and drops that here.
pub(crate) fn start<T>(main: Main, fork: impl FnOnce(Main) -> io::Result<T>) -> io::Result<T> {
    let values = shared_values_of_run(Handle::current().owner().node);
    if values.is_empty() {
        return fork(main);
    }

    let watched = WatchedMain { main: Some(main), values };
    fork(Box::new(move || watched.call()))
}

impl WatchedMain {
    /// In the process, which changes no count of the simulator's.
    fn call(mut self) -> Option<String> {
        let main = self.main.take().expect("it is called once");
        std::mem::forget(self);
        main()
    }
}

impl Drop for WatchedMain {
    fn drop(&mut self) {
        let memory = Memory::own();
        let mut counts = Vec::from_iter(self.values.iter().map(|value| Counts::of(value, memory)));
        // The search has allocated and freed memory, so it has to end before anything is counted.
        counts.iter_mut().for_each(|counts| counts.read(memory));

        drop(self.main.take());
        if let Some(held) = counts.iter().find(|counts| counts.has_fallen(memory)) {
            refuse(held.value);
        }
    }
}

/// The references to a shared value, and to the `Arc`s within it. A task of tokio can hold only those, and not the `Rc` around the value.
struct Counts<'a> {
    value: &'a SharedValueInfo,
    of_value: usize,
    /// Each with the address of its count.
    of_parts: Vec<(usize, Option<usize>)>,
}

impl<'a> Counts<'a> {
    fn of(value: &'a SharedValueInfo, memory: Memory) -> Self {
        let address = value.value.as_ptr().addr();
        let len = value.value.upgrade().map_or(0, |value| size_of_val(&*value));
        let search = Search { budget: if value.has_destructor { BUDGET } else { 0 }, foreign: &value.of_run };

        let parts = blocks_of(memory, address..address + len, search).into_iter().filter(Block::is_counted);
        Self {
            value,
            of_value: references_to(value),
            of_parts: Vec::from_iter(parts.map(|it| (it.address, None))),
        }
    }

    fn read(&mut self, memory: Memory) {
        self.of_parts.iter_mut().for_each(|(address, count)| *count = memory.word(*address));
    }

    fn has_fallen(&self, memory: Memory) -> bool {
        // The value keeps each of its parts alive. Any other count was reached through unused memory.
        let has_fallen = |&(address, before): &(usize, Option<usize>)| {
            let now = memory.word(address);
            Some(0) < now && now < before && before < Some(1 << 16)
        };
        references_to(self.value) < self.of_value || self.of_parts.iter().any(has_fallen)
    }
}

fn references_to(value: &SharedValueInfo) -> usize {
    value.value.strong_count() + value.value.weak_count()
}

fn refuse(SharedValueInfo { type_name, place, .. }: &SharedValueInfo) {
    let evidence = format!(
        "{} has only a copy of the `{type_name}` from `shared()` at {}:{}{HELP_IN_EVIDENCE}{HELP}",
        Handle::current().owner().node,
        place.file(),
        place.line(),
    );
    end_run_undecided(COPIED_VALUE, evidence);
}
