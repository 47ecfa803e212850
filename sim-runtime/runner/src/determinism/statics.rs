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
use super::perform::{Conditions, perform, run_other};
use crate::scenario::{Scenario, Timeline};

/// So many other seeds are tried as the earlier run, and so many lines as the cause.
const OTHER_SEEDS: u64 = 4;
const MOST_LINES: usize = 12;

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
    line: String,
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
    let mut by_line: OrderedMap<String, Vec<Offset>> = OrderedMap::new();
    for Change { word, backtrace } in changes {
        let frames = Frames::parse(&backtrace);
        if let Some(line) = frames.program_line().filter(|_| is_of_program(&frames)) {
            by_line.entry(line).or_default().push(word);
        }
    }
    by_line.into_iter().map(|(line, words)| Writer { line, words }).collect()
}

/// Whether the program or one of its libraries has made a write. tracing links its call sites, and those of the simulator, into one
/// list, of which no part can be undone.
fn is_of_program(frames: &Frames) -> bool {
    let sources = frames.calls_above("").into_iter().filter_map(|call| call.source);
    let mut within_line = sources.take_while(|(owner, ..)| *owner != Owner::Program);
    within_line.all(|(owner, file, _)| owner != Owner::Simulator && !file.contains("tracing-core"))
}

/// The line that writes the static which changes the run of `seed`. `ask` makes that run in a fresh process, after an earlier one.
pub(super) fn find(seed: u64, ask: &dyn Fn(Option<EarlierRun>) -> Option<Answer>) -> Option<String> {
    let fresh = ask(None)?.digest;

    // A counter shows after any run, but a cache only after one that fills it with another value.
    let others = (1..=OTHER_SEEDS + 1).filter(|other| *other != seed).take(OTHER_SEEDS as usize);
    let (seed, writers) = [None].into_iter().chain(others.map(Some)).find_map(|seed| {
        let answer = ask(Some(EarlierRun { seed, undone: None }))?;
        (answer.digest != fresh).then_some((seed, answer.writers))
    })?;

    let differs_with = |kept: Option<&Writer>| {
        let undone = writers.iter().filter(|writer| kept.is_none_or(|kept| kept.line != writer.line));
        let undone = Some(undone.flat_map(|writer| &writer.words).copied().collect());
        ask(Some(EarlierRun { seed, undone })).map(|answer| answer.digest != fresh)
    };
    if writers.is_empty() || differs_with(None)? {
        return None;
    }
    let cause = writers.iter().take(MOST_LINES).find(|writer| differs_with(Some(writer)) == Some(true))?;
    Some(cause.line.clone())
}
