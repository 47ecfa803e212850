//! The outlines of failures, from the second run that confirms each kind.
//!
//! Invariant: an outline costs no run of its own.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use sim_io::simulation::Core;
use sim_io::story::Outline;
use sim_runner::empty_budget::Review;
use sim_runner::isolation::is_repeat;
use sim_runner::scenario::run_in;
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Category, RunReport};

use crate::files::outcome::Outcome;

/// By seed. `None` stands for a second run that had no failure.
#[derive(Clone, Default)]
pub(super) struct Outlines(Arc<Mutex<BTreeMap<u64, Option<Outline>>>>);

impl Outlines {
    /// The function that runs a seed of `simulation`. It records the second run of a seed, and keeps its outline.
    pub(super) fn run_by_seed(
        &self,
        simulation: Arc<Core>,
        review: Arc<Review>,
    ) -> impl Fn(u64, &RunContext) -> RunReport + Send + Sync + 'static + use<> {
        let outlines = self.clone();
        move |seed, context| {
            let timeline = review.timeline(&*simulation, seed);
            // Any further runs look for the cause of nondeterminism.
            let is_second_run = is_repeat() && !outlines.by_seed().contains_key(&seed);
            if !is_second_run {
                return run_in(&*simulation, &timeline, context);
            }

            let (report, outline) = simulation.run_outlined(&timeline, context);
            outlines.by_seed().insert(seed, outline);
            report
        }
    }

    /// Gives the failures of `outcome` their outlines.
    pub(super) fn complete(&self, mut outcome: Outcome) -> Outcome {
        let mut outlines = std::mem::take(&mut *self.by_seed());
        // The second run of such a seed has differed from the one that is reported.
        let repeatable =
            outcome.failures.iter_mut().filter(|failed| failed.verdict != Category::Nondeterministic);
        for failed in repeatable {
            failed.outline = outlines.remove(&failed.seed).flatten();
        }
        outcome.keep_first_outlines();
        outcome
    }

    fn by_seed(&self) -> MutexGuard<'_, BTreeMap<u64, Option<Outline>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
