//! Finds the statics of the user's crates that a restart has not reset, as a real one would.
//!
//! ```text
//!   before the first run of a test: their bytes ──at a restart of a node without a process──► those that differ ──► a warning
//! ```
//!
//! Seeds run in parallel and share the statics, so a change is not traced to a node or a seed. The statics are not reset either: a
//! part of their data is on the heap, where values of the test and of other nodes refer to it.
//!
//! Invariant: a run is the same whatever is found here.
#![allow(unsafe_code, reason = "it reads the bytes of statics")]

mod crates;

use std::fs::File;
use std::ops::Range;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use sim_binary::{Elf, Symbol, find};
use sim_runner::{refused, surviving_statics};
use sim_runtime::{Handle, NodeId};

use self::crates::UserCrates;
use super::value_copy::{Block, Memory, Search, blocks_of};
use super::{Core, CoreConfig};

/// A restart compares about so many bytes on average, which takes some microseconds. With more, only some restarts compare.
const BYTES_PER_RESTART: usize = 32 << 10;

const SEARCH: Search<'static> = Search { budget: 1 << 20, foreign: &[] };

pub(super) struct Statics {
    all: Vec<Static>,
    /// One restart in so many compares.
    interval: usize,
    restarts: AtomicUsize,
}

struct Static {
    name: String,
    address: usize,
    bytes: Vec<u8>,
    /// Those that it had before the first run. It cannot get others without a change of its bytes or of these.
    allocations: Vec<Block>,
    has_changed: AtomicBool,
}

impl Core {
    /// Before a run. `None` outside a test.
    pub(super) fn watch_statics(&self, config: &CoreConfig) -> Option<&'static Statics> {
        static STATICS: LazyLock<Option<Statics>> = LazyLock::new(Statics::read);

        // As in the body of a test, which has a process for each seed if it has threads.
        let is_never_restarted = config.processes == 0
            && config.faults.heal_at_ms == 0
            && config.workloads <= 1
            && self.scripts.is_empty();
        if is_never_restarted || !self.is_test && !refused::is_collecting() {
            return None;
        }
        STATICS.as_ref()
    }
}

impl Statics {
    /// `None` if the executable is stripped.
    #[expect(clippy::disallowed_methods, reason = "the executable is a real file")]
    fn read() -> Option<Self> {
        let elf = Elf::of(File::open("/proc/self/exe").ok()?)?;
        let symbols = elf.symbols()?;
        // SAFETY: only integers.
        let base = (unsafe { libc::getauxval(libc::AT_ENTRY) } as u64).checked_sub(elf.header.entry)?;
        let section = |wanted: &[u8]| {
            let (_, section) = elf.sections().find(|(name, _)| *name == wanted)?;
            Some(section.address..section.address + section.len)
        };
        let writable = [section(b".data")?, section(b".bss")?];
        let crates = UserCrates::find(&symbols);

        let mut all = Vec::new();
        for symbol in symbols.iter() {
            let is_variable =
                symbol.kind() == Symbol::OBJECT && writable.iter().any(|it| it.contains(&symbol.address));
            // `tracing` has one in each log statement.
            if is_variable
                && find(symbols.name(&symbol), c"__CALLSITE").is_none()
                && let Some(name) = crates.path_of(symbols.name(&symbol))
            {
                let address = (base + symbol.address) as usize;
                all.extend(Static::copy(name, address..address + symbol.len as usize));
            }
        }

        let cost = |it: &Static| it.bytes.len() + it.allocations.iter().map(Block::cost).sum::<usize>();
        let interval = 1 + all.iter().map(cost).sum::<usize>() / BYTES_PER_RESTART;
        Some(Self { all, interval, restarts: AtomicUsize::new(0) })
    }

    /// Before the factory of `node` is called.
    pub(super) fn note_start(&'static self, world: &Handle, node: NodeId) {
        if world.incarnation(node) <= 1 || world.is_host_of_program(node) {
            return;
        }
        surviving_statics::note_restart(world);

        // A test with few restarts compares at each.
        let restarts = self.restarts.fetch_add(1, Ordering::Relaxed);
        if restarts >= 64 && !restarts.is_multiple_of(self.interval) {
            return;
        }
        for variable in &self.all {
            if !variable.has_changed.load(Ordering::Relaxed) && !variable.is_same() {
                surviving_statics::note_change(&variable.name);
                variable.has_changed.store(true, Ordering::Relaxed);
            }
        }
    }
}

impl Static {
    fn copy(name: String, range: Range<usize>) -> Option<Self> {
        let mut blocks = blocks_of(Memory::own(), range.clone(), SEARCH).into_iter();
        let bytes = blocks.next()?.into_bytes();
        Some(Self {
            name,
            address: range.start,
            bytes,
            allocations: blocks.collect(),
            has_changed: false.into(),
        })
    }

    fn is_same(&self) -> bool {
        // SAFETY: a static is always mapped. If another thread writes it meanwhile, either answer is right.
        let order = unsafe { libc::memcmp(self.address as _, self.bytes.as_ptr().cast(), self.bytes.len()) };
        order == 0 && self.allocations.iter().all(|block| block.is_same_in(Memory::own()))
    }
}
