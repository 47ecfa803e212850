//! Finds the static through which an earlier run changes a later one. Each step is an experiment in a fresh process.
//!
//! ```text
//!   an earlier run, whose writes are noted ──► the run differs ──► with those writes undone, it does not ──► which one must be undone?
//! ```
//!
//! Invariant: a line is named only if undoing its change makes the difference, so a counter for statistics is never blamed.
//! Not here: how writes are seen (`statics` in crate `sim-guard`).

use serde::{Deserialize, Serialize};
use sim_ordered::OrderedMap;
use sim_runtime::ambient::statics::{self, Change, Offset};
use sim_runtime::frames::{Frames, Owner};

use super::divergence::Answer;
use super::generator::Generator;
use super::perform::{Conditions, perform, run_other};
use crate::scenario::{Scenario, Timeline};

/// Each takes a process, and a signal for each write of a static.
const MOST_EARLIER_RUNS: usize = 24;

/// A run that a fresh process makes before the one that is asked for.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct EarlierRun {
    /// `None` for the same timeline.
    seed: Option<u64>,
    /// The words that get their first values back afterwards. With `None`, the changes of the run are noted.
    undone: Option<Vec<Offset>>,
}

/// The words of statics that one line of the program is the first to write.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Writer {
    pub(super) line: String,
    /// The one that this line seeds with a static.
    pub(super) generator: Option<Generator>,
    words: Vec<Offset>,
}

impl EarlierRun {
    /// Only in a process that has been started for one run.
    pub(super) fn perform<S: Scenario>(
        &self,
        scenario: &S,
        timeline: &Timeline<S::Config, S::Plan>,
    ) -> Vec<Writer> {
        let mut run = || match self.seed {
            Some(seed) => run_other(scenario, seed),
            None => drop(perform(scenario, timeline, &Conditions::default())),
        };
        let Some(words) = &self.undone else { return writers(statics::changes_in(&mut run)) };

        #[allow(unsafe_code, reason = "Rust has no other way to reset a static")]
        // SAFETY: if this process crashes, it gives no answer, and no line is named.
        unsafe {
            statics::undoing(words, &mut run);
        };
        Vec::new()
    }
}

fn writers(changes: Vec<Change>) -> Vec<Writer> {
    let mut by_line: OrderedMap<String, Writer> = OrderedMap::new();
    for Change { word, backtrace } in changes {
        let frames = Frames::parse(&backtrace);
        if let Some(line) = frames.program_line().filter(|_| is_of_program(&frames)) {
            let new = || Writer { line: line.clone(), generator: None, words: Vec::new() };
            let writer = by_line.entry(line.clone()).or_insert_with(new);
            writer.words.push(word);
            if writer.generator.is_none() {
                writer.generator = Generator::called_in(&frames);
            }
        }
    }
    by_line.into_iter().map(|(_, writer)| writer).collect()
}

/// Whether the program or one of its libraries has made a write. tracing links its call sites, and those of the simulator, into one
/// list, of which no part can be undone.
fn is_of_program(frames: &Frames) -> bool {
    let calls = frames.calls_above("").into_iter();
    let mut within_line = calls.take_while(|call| !matches!(call.source, Some((Owner::Program, ..))));
    within_line.all(|call| match call.source {
        Some((owner, file, _)) => owner != Owner::Simulator && !file.contains("tracing-core"),
        // Libraries are often built without debug information.
        None => {
            !["sim_", "tracing_core::"].iter().any(|it| call.function.trim_start_matches('<').starts_with(it))
        }
    })
}

/// The writer of the static that changes a run. `ask` makes that run in a fresh process, after an earlier one.
///
/// A cache matters only after a run that fills it with another value, which may be rare. So `seeds` are those that have run in this process.
pub(super) fn find(seeds: &[u64], ask: &dyn Fn(Option<EarlierRun>) -> Option<Answer>) -> Option<Writer> {
    let fresh = ask(None)?.digest;

    let mut earlier_runs = [None].into_iter().chain(seeds.iter().copied().map(Some)).take(MOST_EARLIER_RUNS);
    let (seed, mut writers) = earlier_runs.find_map(|seed| {
        let answer = ask(Some(EarlierRun { seed, undone: None }))?;
        (answer.digest != fresh).then_some((seed, answer.writers))
    })?;

    let differs_with_first = |kept: usize| {
        let undone = Some(writers[kept..].iter().flat_map(|writer| &writer.words).copied().collect());
        ask(Some(EarlierRun { seed, undone })).map(|answer| answer.digest != fresh)
    };
    if writers.is_empty() || differs_with_first(0)? {
        return None;
    }

    // A large program has many writers, so they are halved. The run is as a fresh one with `harmless` of them, and differs with `enough`.
    let mut harmless = 0;
    let mut enough = writers.len();
    while enough - harmless > 1 {
        let middle = harmless.midpoint(enough);
        if differs_with_first(middle)? { enough = middle } else { harmless = middle }
    }
    Some(writers.swap_remove(harmless))
}
