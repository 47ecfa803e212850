//! Runs a timeline under given conditions, each time on a thread of its own, and notes everything down.
//!
//! ```text
//!   timeline + Conditions ──► other runs before, others beside, heap laid out ──► run on a new thread ──► Recording
//! ```
//!
//! A deterministic program cannot see any of the conditions.
//! Not here: which conditions are tried (`perturbation.rs`), other processes (`process.rs`).

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use serde::{Deserialize, Serialize};
use sim_ordered::CompactSort;
use sim_runtime::ambient::HostVariation;
use sim_runtime::observer::RunContext;
use sim_runtime::rng::Stream;
use sim_runtime::waiting_loops::until_none_is_found;
use sim_runtime::words::panic_message;

use super::fairness;
use super::known::KnownCause;
use super::origin::Mark;
use super::run_log::{Recording, RunLog};
use super::statics::EarlierRun;
use crate::isolation::{STACK_BYTES, isolated};
use crate::scenario::{Scenario, Timeline};

/// What a deterministic program cannot see.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(super) struct Conditions {
    pub(super) host: HostVariation,
    /// The order of free blocks in the heap: by address, or shuffled by a seed.
    pub(super) heap: Option<u64>,
    /// How many other seeds are run in the process before.
    pub(super) before: u64,
    /// A fresh process makes this run first.
    pub(super) earlier_run: Option<EarlierRun>,
    /// How many threads run other seeds meanwhile.
    pub(super) beside: u64,
    /// How many threads compute and allocate meanwhile.
    pub(super) busy: u64,
    /// The entry whose origin is wanted.
    pub(super) mark: Option<Mark>,
    /// Causes whose host calls give the same answer in all runs.
    pub(super) known: Vec<KnownCause>,
}

/// Runs `timeline`.
pub(super) fn perform<S: Scenario>(
    scenario: &S,
    timeline: &Timeline<S::Config, S::Plan>,
    conditions: &Conditions,
) -> Recording {
    let over = AtomicBool::new(false);
    thread::scope(|scope| {
        let start = |name: &str| thread::Builder::new().name(name.to_owned()).stack_size(STACK_BYTES);
        for n in 0..conditions.busy {
            let over = &over;
            start("busy")
                .spawn_scoped(scope, move || keep_busy(n, over))
                .expect("the system can start a thread");
        }
        for n in 0..conditions.beside {
            let over = &over;
            let work = move || {
                let mut seed = timeline.seed.wrapping_add(n + 1);
                while !over.load(Ordering::Relaxed) {
                    run_other(scenario, seed);
                    seed = seed.wrapping_add(7);
                }
            };
            start("beside").spawn_scoped(scope, work).expect("the system can start a thread");
        }
        for n in 1..=conditions.before {
            run_other(scenario, timeline.seed.wrapping_add(n));
        }
        let recording = until_none_is_found(
            || isolated(|context| record(scenario, timeline, conditions, context)),
            |recording| recording.report.as_ref(),
        );
        over.store(true, Ordering::Relaxed);
        recording
    })
}

/// Runs `timeline` on this thread and records it.
///
/// # Panics
/// If the scenario makes its world outside of the context: nothing would be compared.
fn record<S: Scenario>(
    scenario: &S,
    timeline: &Timeline<S::Config, S::Plan>,
    conditions: &Conditions,
    context: RunContext,
) -> Recording {
    let held = lay_out_heap(conditions.heap);
    let run_log = Rc::new(RunLog::new(conditions.mark, &conditions.known));
    let context = context.with_observer(run_log.clone()).with_host(conditions.host.clone());
    let ran = catch_unwind(AssertUnwindSafe(|| scenario.run(timeline, &context)));
    if ran.is_ok() {
        context.expect_world();
    }
    drop(context);
    drop(held);
    match &ran {
        Ok(report) => run_log.conclude(report),
        Err(payload) => run_log.end("panic in the harness", panic_message(&**payload).to_owned()),
    }
    // The world is gone, unless the program keeps one from run to run.
    let run_log = Rc::try_unwrap(run_log).unwrap_or_else(|kept| kept.take());
    // Slow, so only for the search for a cause.
    let shuffled = conditions.mark.and_then(|_| fairness::was_drawn_on_this_thread());
    run_log.into_recording(ran.ok(), shuffled)
}

/// Another run, of which nothing is noted.
pub(super) fn run_other<S: Scenario>(scenario: &S, seed: u64) {
    // What it comes to is not asked here.
    let _ = catch_unwind(AssertUnwindSafe(|| scenario.run_seed(seed)));
}

/// Blocks that keep the free ones between them from growing together.
type Held = Vec<Vec<u8>>;

/// Fills the lists of free blocks of all usual sizes, in the order of addresses or in a shuffled one. Most blocks that
/// a run is given then come from these lists.
fn lay_out_heap(order: Option<u64>) -> Held {
    const STEP: usize = 16;
    const LARGEST: usize = 1_024;
    const OF_EACH: usize = 48;
    let mut held = Vec::new();
    for size in (STEP..=LARGEST).step_by(STEP) {
        let mut blocks: Vec<Vec<u8>> =
            (0..2 * OF_EACH).map(|_| Vec::with_capacity(size - STEP / 2)).collect();
        blocks.compact_sort_by_key(|block| block.as_ptr());
        let mut free = Vec::with_capacity(OF_EACH);
        for (place, block) in blocks.into_iter().enumerate() {
            if place % 2 == 0 { free.push(block) } else { held.push(block) }
        }
        if let Some(seed) = order {
            Stream::derive(seed, "free lists").shuffle(&mut free);
        }
        free.into_iter().for_each(drop);
    }
    held
}

/// Computes, allocates and yields until told to end.
fn keep_busy(n: u64, over: &AtomicBool) {
    let mut sum = n;
    while !over.load(Ordering::Relaxed) {
        let block: Vec<u64> = (0..64 + sum % 64).collect();
        sum = std::hint::black_box(block).iter().fold(sum, |sum, word| sum.rotate_left(3) ^ word);
        if sum.is_multiple_of(8) {
            thread::yield_now();
        }
    }
}
