//! Selects the defects of a report, and finds their failing seeds.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use clap::{Args, value_parser};
use raft_async::mutant::{Mutant, Part, Planted};
use sim_io::simulation::Core;
use sim_runner::{campaign, shrink};
use sim_runtime::verdict::Category;

use crate::mutants::{Mutants, mutants};
use crate::raft::{Profile, Raft};

/// The flags that select failures.
#[derive(Args, Debug)]
pub(super) struct Failures {
    /// Number of seeds in which failures are searched.
    #[arg(long, default_value_t = 20_000, value_parser = value_parser!(u64).range(1..=1_000_000_000))]
    budget: u64,
    /// Names of defects, or parts of the catalogue.
    #[arg(long, value_delimiter = ',', default_value = "a", value_parser = defects)]
    pub(super) only: Vec<Mutants>,
}

impl Failures {
    /// The first `count` seeds that fail. Runs that hang cannot be shrunk, and are left out.
    pub(super) fn seeds(&self, raft: &Arc<Core>, count: u16, settings: &campaign::Settings) -> Vec<u64> {
        const BATCH: u64 = 32;
        let batches =
            (1..=self.budget).step_by(BATCH as usize).map(|from| from..=self.budget.min(from + BATCH - 1));
        batches
            .take_while(|_| !settings.stop.load(Ordering::Relaxed))
            .flat_map(|seeds| campaign::run(raft, seeds, settings, |_, _| {}).failures)
            .filter(|run| run.first.category.is_failure() && run.first.category != Category::Hung)
            .map(|run| run.seed)
            .take(count.into())
            .collect()
    }
}

/// Parses a value of `--only`.
pub(super) fn defects(text: &str) -> Result<Mutants, String> {
    let named = mutants(text);
    let listed = Vec::from_iter(named.0.iter().filter_map(|planted| planted.mutant()));
    if listed.is_empty() {
        return Err("there is no such defect".to_owned());
    }
    if listed.iter().any(|mutant| mutant.row().part == Part::Control) {
        return Err("controls have no failures: expected a defect".to_owned());
    }
    Ok(named)
}

/// The selected defects in the order of the catalogue, each with the Raft that has it.
pub(super) fn selected(only: &[Mutants], profile: Profile) -> impl Iterator<Item = (Mutant, Raft)> {
    let is_named = |mutant: &Mutant| only.iter().any(|named| named.0.contains(&Planted::one(*mutant)));
    let mutants = Mutant::all().filter(is_named);
    mutants.map(move |mutant| (mutant, Raft { planted: Planted::one(mutant), ..Raft::of(profile) }))
}

/// Shrinks on the threads of a search, and stops with it.
pub(super) fn shrinking(search: &campaign::Settings) -> shrink::Settings {
    shrink::Settings { jobs: search.jobs as u16, stop: search.stop.clone(), ..shrink::Settings::default() }
}
