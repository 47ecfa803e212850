//! Refuses a run in which a node process has a copy of a shared value, and that copy or the value changes.
//!
//! ```text
//!   fork ──drop the closure here──► a count of references has fallen: the process has a copy ──► compare both at each call
//! ```
//!
//! As long as neither changes, the process reads what it would read in shared memory. Nothing else runs between two of its system
//! calls, so a comparison at each call misses no state that another node could see. A value that the closure does not hold, such as
//! one of an invariant, is not compared.

use std::cell::Cell;
use std::ffi::c_long;
use std::io;
use std::panic::Location;
use std::rc::Rc;

use sim_io::simulation::value_copy::{Block, Memory, Search, ValueCopy, knows_allocator};
use sim_io::simulation::{SharedValueInfo, shared_values_of_run};
use sim_runtime::Handle;
use sim_runtime::external::end_run_undecided;
use sim_runtime::marks::HELP_IN_EVIDENCE;
use sim_runtime::verdict::COPIED_VALUE;

use crate::native::memory;
use crate::native::start::Main;
use crate::run::Running;

/// In bytes: for the `Arc`s within a value, which each start of a process looks for, and for a value that a process holds.
const BUDGET_OF_START: usize = 512 << 10;
const BUDGET_OF_COPY: usize = 256 << 20;

const HELP: &str = "use `on_tokio_task` for the nodes that share it, or report `tracing` events and check them in an invariant. \
    If the process needs only its present content, read that before `on_tokio` or `process`";

/// A main function that notes which shared values it holds, when the simulator drops it after a fork.
struct WatchedMain {
    main: Option<Main>,
    values: Vec<SharedValueInfo>,
    held: Rc<Cell<Vec<Held>>>,
}

/// A value that a process holds.
struct Held {
    info: SharedValueInfo,
    /// If it holds only some `Arc`s within it. A task of tokio cannot hold the `Rc` around the value.
    parts: Option<Vec<Block>>,
}

/// The values of which one process has a copy.
#[derive(Default)]
pub(crate) struct CopiedValues {
    /// Its memory, and the simulator's. `None` if there is nothing to compare.
    memories: Option<(Memory, Memory)>,
    values: Vec<CopiedValue>,
}

struct CopiedValue {
    type_name: &'static str,
    place: &'static Location<'static>,
    /// As they were at the fork.
    blocks: Vec<Block>,
    /// Whether those are all of it.
    is_complete: bool,
}

fn count_of(info: &SharedValueInfo) -> usize {
    info.value.strong_count() + info.value.weak_count()
}

fn copy_of(memory: Memory, info: &SharedValueInfo, budget: usize) -> ValueCopy {
    let len = info.value.upgrade().map_or(0, |value| size_of_val(&*value));
    let address = info.value.as_ptr().addr();
    let budget = if info.has_destructor { budget } else { 0 };
    ValueCopy::of(memory, address..address + len, Search { budget, foreign: &info.of_run, only_owned: false })
}

/// Calls `fork`, which starts a process with `main`, and drops that here.
pub(crate) fn start(main: Main, fork: impl FnOnce(Main) -> io::Result<Running>) -> io::Result<Running> {
    let values = shared_values_of_run(Handle::current().owner().node);
    if values.is_empty() {
        return fork(main);
    }

    let held = Rc::new(Cell::default());
    let watched = WatchedMain { main: Some(main), values, held: held.clone() };
    let running = fork(Box::new(move || watched.call()))?;

    // The process has not begun its program.
    let process = Memory(running.first.memory.0);
    let values = Vec::from_iter(held.take().iter().flat_map(|held| held.copies_in(process)));
    let memories = (!values.is_empty()).then(|| (process, Memory::own()));
    running.launch.copied_values.replace(CopiedValues { memories, values });
    Ok(running)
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
        let own = Memory::own();
        let count = |info: SharedValueInfo| {
            let mut parts = copy_of(own, &info, BUDGET_OF_START).blocks;
            parts.retain(Block::has_counts);
            (count_of(&info), parts, info)
        };
        let mut counted = Vec::from_iter(self.values.drain(..).map(count));

        // The search has allocated and freed memory, to which an unused word may lead. Nothing else may change a count from here on.
        let count_parts = |counts: &mut Vec<Option<usize>>,
                           counted: &[(usize, Vec<Block>, SharedValueInfo)]| {
            counts.extend(counted.iter().flat_map(|(_, parts, _)| parts).map(|part| own.word(part.address)));
        };
        let number = counted.iter().map(|(_, parts, _)| parts.len()).sum();
        let [mut before, mut after] = [(); 2].map(|()| Vec::with_capacity(number));
        count_parts(&mut before, &counted);
        drop(self.main.take());
        count_parts(&mut after, &counted);

        let mut has_fallen = before
            .into_iter()
            .zip(after)
            .map(|(before, after)| Some(0) < after && after < before && before < Some(1 << 16));
        for (_, parts, _) in &mut counted {
            parts.retain(|_| has_fallen.next() == Some(true));
        }
        let held = counted.into_iter().filter_map(|(count, parts, info)| match count_of(&info) < count {
            true => Some(Held { info, parts: None }),
            false => (!parts.is_empty()).then_some(Held { info, parts: Some(parts) }),
        });
        self.held.set(held.collect());
    }
}

impl Held {
    fn copies_in(&self, process: Memory) -> Vec<CopiedValue> {
        let Self { info, parts } = self;
        let copied = |ValueCopy { mut blocks, is_complete }| {
            // Only an unused word leads to an allocation of the closure, which the simulator has freed.
            blocks.retain(|block: &Block| block.is_owned() || block.is_same_in(Memory::own()));
            let is_complete = !info.has_destructor || is_complete && knows_allocator();
            CopiedValue { type_name: info.type_name, place: info.place, blocks, is_complete }
        };
        let Some(parts) = parts else { return vec![copied(copy_of(process, info, BUDGET_OF_COPY))] };

        let search = Search { budget: BUDGET_OF_COPY, foreign: &info.of_run, only_owned: false };
        parts.iter().map(|part| copied(ValueCopy::of_counted(process, part, search))).collect()
    }
}

impl CopiedValues {
    /// The process with `memory` makes the system call `number`. Returns false if that has ended the run.
    pub(crate) fn permit(&mut self, memory: memory::Memory, number: c_long) -> bool {
        let Some((process, own)) = self.memories.filter(|(process, _)| process.0 == memory.0) else {
            return true;
        };
        if matches!(number, libc::SYS_execve | libc::SYS_execveat) {
            self.memories = None;
        }

        let Some((value, why)) = self.values.iter().find_map(|it| Some((it, it.fault(process, own)?))) else {
            return true;
        };
        let CopiedValue { type_name, place, .. } = value;
        let evidence = format!(
            "{} has only a copy of the `{type_name}` from `shared()` at {}:{}, and {why}{HELP_IN_EVIDENCE}{HELP}",
            Handle::current().owner().node,
            place.file(),
            place.line(),
        );
        end_run_undecided(COPIED_VALUE, evidence);
        false
    }
}

impl CopiedValue {
    fn fault(&self, process: Memory, own: Memory) -> Option<&'static str> {
        if !self.is_complete {
            return Some(
                "a change of that copy might go unnoticed, since it is very large or has another allocator than glibc's",
            );
        }
        if self.blocks.iter().any(|block| !block.is_same_in(process)) {
            return Some("changes that copy, which nothing else sees");
        }
        let is_stale = self.blocks.iter().any(|block| block.is_owned() && !block.is_same_in(own));
        is_stale.then_some("does not see that the value has changed")
    }
}
