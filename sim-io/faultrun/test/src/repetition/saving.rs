//! Saves the timelines of failed tests. The tests of one seed share a run, since the choice of a failure changes nothing in it.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use faultrun_common::Words;
use sim_cli::internal::app::Configured;
use sim_cli::internal::campaign::{Finds, runs_to_save};
use sim_cli::internal::files::TracedRun;
use sim_cli::internal::out::{escaped, print_error};
use sim_cli::internal::{Error, reproduce_file, unless_interrupted};
use sim_diagnosis::causes::TestRun;
use sim_io::simulation::{Core, CoreTimeline};
use sim_runner::conclusion::Conclusion;
use sim_runner::empty_budget::Review;
use sim_runtime::check::{Check, State};
use sim_runtime::verdict::{Category, Failure, Findings};

use super::UNDISTURBED_SEED;
use crate::subject::{Kept, keep};

type RunKey = (Words, (u64, Option<u64>));

/// The run whose timeline is saved.
#[derive(Copy, Clone)]
pub(super) enum Source<'a> {
    Seed(u64),
    Test(&'a TestRun),
}

impl Source<'_> {
    fn timeline(self, simulation: &Core, review: &Review) -> CoreTimeline {
        match self {
            Self::Seed(seed) => review.timeline(simulation, seed),
            Self::Test(run) => run.timeline().clone(),
        }
    }

    fn key(self) -> (u64, Option<u64>) {
        match self {
            Self::Seed(seed) => (seed, None),
            Self::Test(run) => (run.timeline().seed, Some(run.failure().fingerprint())),
        }
    }
}

/// Saves the timelines of one campaign.
pub(super) struct Saver<'a> {
    program: &'a Configured<'a>,
    corpus: Option<&'a Path>,
    /// The fingerprints of all failures of the campaign.
    seen: BTreeSet<u64>,
    review: Arc<Review>,
    /// Whether the lean flags are still tried. `None` until the undisturbed seed has run with them.
    is_lean_enough: Option<bool>,
    /// By flags and [`Source::key`]. `None` stands for a run without a result.
    runs: BTreeMap<RunKey, Option<Rc<TracedRun>>>,
    simulations: BTreeMap<Words, Core>,
}

impl<'a> Saver<'a> {
    pub(super) fn new(
        program: &'a Configured<'a>,
        corpus: Option<&'a Path>,
        seen: BTreeSet<u64>,
        review: Arc<Review>,
    ) -> Self {
        Self {
            program,
            corpus,
            seen,
            review,
            is_lean_enough: None,
            runs: BTreeMap::new(),
            simulations: BTreeMap::new(),
        }
    }

    /// The number of runs so far.
    pub(super) fn runs(&self) -> u64 {
        // A run of one test is short.
        self.runs.keys().filter(|(_, (_, test))| test.is_none()).count() as u64
    }

    /// Returns the commands that repeat the saved runs, by seed.
    pub(super) fn save_suspicious(&mut self, conclusion: &Conclusion) -> BTreeMap<u64, String> {
        let save = |(seed, failure)| {
            Some((seed, reproduce_file(&self.save_or_warn(Source::Seed(seed), &failure, true)?)))
        };
        runs_to_save(conclusion).into_iter().filter_map(save).collect()
    }

    /// Unless the run `has_ended`, its timeline is saved without a result.
    pub(super) fn save_or_warn(
        &mut self,
        source: Source<'_>,
        failure: &Failure,
        has_ended: bool,
    ) -> Option<PathBuf> {
        let warn = |error: &Error| print_error(&escaped(&format!("warning: no timeline is saved: {error}")));
        self.save(source, failure, has_ended).inspect_err(warn).ok()
    }

    /// One whose runs report no other failure beside this one.
    pub(super) fn simulation_of(&mut self, failure: &Failure) -> Result<Core, Error> {
        self.simulation(&self.kept(failure)?.whole.of_failure)
    }

    fn kept(&self, failure: &Failure) -> Result<Kept, Error> {
        let Configured { definition, words, .. } = self.program;
        let matches = definition.clone().no_binary_name(true).try_get_matches_from(words);
        keep(&matches.expect("they were parsed"), failure).map_err(Error::of_program)
    }

    fn save(&mut self, source: Source<'_>, failure: &Failure, has_ended: bool) -> Result<PathBuf, Error> {
        let Kept { whole, lean, file } = self.kept(failure)?;

        // A run that hangs would take this process with it.
        let is_hang = failure.category == Category::Hung;
        let may_run = has_ended && !is_hang;
        let flags = if may_run && self.fails_alike(&lean.of_all, source, failure) { lean } else { whole };
        let run = if may_run { self.run(&flags.of_all, source)? } else { None };

        let simulation = self.simulation(&flags.of_all)?;
        let origin = self.program.with_flags(&flags.of_failure).expect("`keep` returns valid flags").origin();
        let timeline = source.timeline(&simulation, &self.review);
        let seed = timeline.seed;
        let mut saved = origin.file(&simulation, timeline.clone());
        if let Some(run) = run {
            saved = saved.with_run(&simulation, run.with_only(failure));
        } else if is_hang {
            saved = origin.file_of_failure(&simulation, timeline, failure)?.unwrap_or(saved);
        }

        let folder = self.corpus.or(file.parent()).unwrap_or(&file);
        let name = format!("{}-{seed}.json", file.file_name().unwrap_or_default().display());
        Finds::new(&simulation, &origin, folder).save(&name, &saved)
    }

    fn simulation(&mut self, flags: &Words) -> Result<Core, Error> {
        if !self.simulations.contains_key(flags) {
            let program = self.program.with_flags(flags).expect("`keep` returns valid flags");
            self.simulations.insert(flags.clone(), program.recipe.build().map_err(Error::of_program)?);
        }
        Ok(self.simulations[flags].clone())
    }

    /// `None` if a signal leaves no time for the run, or if it panics outside its world.
    fn run(&mut self, flags: &Words, source: Source<'_>) -> Result<Option<Rc<TracedRun>>, Error> {
        let key = (flags.clone(), source.key());
        if let Some(run) = self.runs.get(&key) {
            return Ok(run.clone());
        }

        let simulation = self.simulation(flags)?;
        let watch = self.program.with_flags(flags).expect("`keep` returns valid flags").origin().watch;
        let timeline = source.timeline(&simulation, &self.review);
        let trace = move || TracedRun::of(&simulation, &timeline, &watch);
        let run =
            unless_interrupted(move || catch_unwind(AssertUnwindSafe(trace)).ok())?.flatten().map(Rc::new);

        self.runs.insert(key, run.clone());
        Ok(run)
    }

    fn fails_alike(&mut self, lean: &Words, source: Source<'_>, failure: &Failure) -> bool {
        if self.is_lean_enough == Some(false) {
            return false;
        }

        let run = self.run(lean, source).ok().flatten();
        if !run.is_some_and(|run| has_evidence(run.findings(), &failure.evidence)) {
            // The variables move the holds of this command, so other seeds would also be run twice.
            self.is_lean_enough = Some(false);
            return false;
        }

        // After a fix, a test goes on, and may need further variables.
        if self.is_lean_enough.is_none() {
            let run = self.run(lean, Source::Seed(UNDISTURBED_SEED)).ok().flatten();
            let is_seen = |failure: &Failure| self.seen.contains(&failure.fingerprint());
            self.is_lean_enough = Some(run.is_some_and(|run| run.findings().failures.iter().all(is_seen)));
        }
        self.is_lean_enough == Some(true)
    }
}

/// Whether a failure has this evidence, or else an undecided check.
fn has_evidence(findings: &Findings, evidence: &str) -> bool {
    let has_same_doubt =
        |check: &Check| matches!(&check.state, State::Undecided(_, why) if why.text == evidence);
    match &findings.failures[..] {
        [] => findings.checks().iter().any(has_same_doubt),
        failures => failures.iter().any(|failure| failure.evidence == evidence),
    }
}
