//! The statics of tokio and of the crate `futures` through which one run would affect the next.
//!
//! | static | effect | cure |
//! |---|---|---|
//! | the number of seeds drawn | decides which branch `select!` polls first | it is reset before each seed is drawn |
//! | the same number in `futures` | decides that for its `select!` | it is set from the run before a thread draws its seed |
//! | the next id of a task | decides the order in which a runtime drops its tasks | `hooks.rs` orders them; a process begins at 1 |
//! | the pipe for signals | each runtime copies its descriptor, which a later node lacks | each node provides its numbers |
#![allow(clippy::disallowed_macros, reason = "it seeds `futures::select!`")]

use std::cell::Cell;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use futures::FutureExt;
use futures::future::ready;
use sim_process::task::SIGNAL_PIPE;
use tokio::runtime::{Builder, Handle};

use super::{EXECUTABLE, signal_pipe};

thread_local! {
    static IS_SEEDING: Cell<bool> = const { Cell::new(false) };
}

pub(super) struct Statics {
    seed_counter: Option<&'static AtomicU32>,
    next_task_id: Option<&'static AtomicU64>,
    seed_counter_of_futures: Option<&'static AtomicU64>,
}

impl Statics {
    pub(super) fn find() -> Self {
        let symbols = &EXECUTABLE.symbols;
        // SAFETY: the symbols are statics of these sizes. They are written only if they count as expected.
        let counters = symbols
            .seed_counter
            .iter()
            .map(|at| unsafe { AtomicU32::from_ptr(EXECUTABLE.loaded(*at) as *mut u32) });
        // SAFETY: as above.
        let ids = symbols
            .next_task_id
            .iter()
            .map(|at| unsafe { AtomicU64::from_ptr(EXECUTABLE.loaded(*at) as *mut u64) });

        let (runtime, pipe) = signal_pipe::find(|| Builder::new_current_thread().enable_all().build());
        pipe.inspect(|pipe| _ = SIGNAL_PIPE.set(*pipe));
        let counts_seeds = |counter: &&AtomicU32| {
            let before = counter.load(Ordering::Relaxed);
            drop(Builder::new_current_thread());
            counter.load(Ordering::Relaxed) != before
        };
        let counts_tasks = |id: &&AtomicU64| {
            let before = id.load(Ordering::Relaxed);
            runtime.iter().for_each(|runtime| drop(runtime.spawn(async {})));
            id.load(Ordering::Relaxed) != before
        };
        Self {
            seed_counter: counters.into_iter().find(counts_seeds),
            next_task_id: ids.into_iter().find(counts_tasks),
            // SAFETY: the symbol is a static of this size, whose every value is a valid seed.
            seed_counter_of_futures: symbols
                .seed_counter_of_futures
                .map(|at| unsafe { AtomicU64::from_ptr(EXECUTABLE.loaded(at) as *mut u64) }),
        }
    }

    pub(super) fn can_seed(&self) -> bool {
        self.seed_counter.is_some()
    }

    pub(super) fn next_task_id(&self) -> Option<u64> {
        self.next_task_id.map(|id| id.load(Ordering::Relaxed))
    }

    /// Calls `draw`, in which tokio draws a seed. That then depends only on the keys of hash maps, which come from the run.
    pub(super) fn seeded<T>(&self, draw: impl FnOnce() -> T) -> T {
        static DRAWING: Mutex<()> = Mutex::new(());
        let owner = sim_io::runtime::Handle::current().owner();
        let of_node = u32::from(owner.node.0) << 16 ^ owner.incarnation;

        let _alone = DRAWING.lock().unwrap_or_else(PoisonError::into_inner);
        self.seed_counter.inspect(|counter| counter.store(of_node, Ordering::Relaxed));
        IS_SEEDING.set(true);
        let result = draw();
        IS_SEEDING.set(false);
        result
    }

    /// Whether the caller is within [`Self::seeded`].
    pub(super) fn is_seeding(&self) -> bool {
        IS_SEEDING.get()
    }

    /// Does to the counter what tokio does for each seed.
    pub(super) fn count_seed(&self) -> u32 {
        self.seed_counter.map_or(0, |counter| counter.fetch_add(1, Ordering::Relaxed))
    }

    /// A thread draws a seed of its own when it first enters a runtime.
    pub(super) fn seed_thread(&self, runtime: &Handle) {
        self.seeded(|| {
            runtime.block_on(async {});
            self.seed_select_of_futures();
        });
    }

    /// For the calling thread. In a process, later threads get the following seeds.
    pub(super) fn seed_select_of_futures(&self) {
        let from_run = RandomState::new().hash_one(());
        self.seed_counter_of_futures.inspect(|counter| counter.store(from_run, Ordering::Relaxed));

        async {
            futures::select! { () = ready(()) => {}, () = ready(()) => {} }
        }
        .now_or_never();
    }

    /// In a node that is alone in its process.
    pub(super) fn reset(&self) {
        self.seed_counter.inspect(|counter| counter.store(1, Ordering::Relaxed));
        self.next_task_id.inspect(|id| id.store(1, Ordering::Relaxed));
        self.seed_counter_of_futures.inspect(|counter| counter.store(0, Ordering::Relaxed));
    }
}
