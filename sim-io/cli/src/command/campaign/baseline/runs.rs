//! Makes calm runs on the workers of a campaign.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use sim_io::simulation::{Core, CoreTimeline};
use sim_runner::campaign;
use sim_runner::overrun::{self, Cutoff};
use sim_runner::scenario::Scenario;
use sim_runtime::rng::mix;
use sim_runtime::verdict::Failure;

use super::settings::Settings;
use crate::command::campaign::Campaign;
use crate::files::costs::{CalmFailure, Costs, RunCosts};
use crate::invocation::command_line;

/// A seed, and the number of one of the runs with its settings. Run 0 is the calm run of the seed.
pub(super) type RunId = (u64, u64);

/// A signal or the time limit has ended the calm runs.
pub(super) struct CutShort {
    /// Those that had failed until then. The others are left out, since they would make an incomplete baseline.
    pub(super) failed: Option<Costs>,
}

pub(super) struct Runner {
    pub(super) calm: Arc<Core>,
    /// Those of the program.
    pub(super) flags: Vec<String>,
    workers: campaign::Settings,
}

impl Runner {
    pub(super) fn new(campaign: &Campaign<'_>) -> Self {
        let workers = campaign::Settings { failed: Arc::default(), ..campaign.settings.clone() };
        Self { calm: Arc::new(campaign.simulation.calm()), flags: campaign.origin.arguments.clone(), workers }
    }

    pub(super) fn replay_command(&self, seed: u64) -> String {
        command_line(&["replay", &seed.to_string(), "--calm"], &self.flags)
    }

    /// The calm runs of `seeds`.
    pub(super) fn costs(&self, seeds: &[u64], settings: &Settings) -> Result<Costs, CutShort> {
        let runs = self.attempt(seeds.iter().map(|seed| (*seed, 0)).collect());
        let with_settings = |(seed, run): (&u64, Option<RunCosts>)| {
            Some((*seed, RunCosts { settings: settings.values_of(*seed), ..run? }))
        };
        let runs: BTreeMap<_, _> = seeds.iter().zip(runs).filter_map(with_settings).collect();
        let costs = Costs { settings: settings.names(), runs };
        if costs.runs.len() == seeds.len() {
            return Ok(costs);
        }
        Err(CutShort { failed: (!costs.runs.is_empty()).then_some(costs) })
    }

    /// The same for any runs, in their order and without their settings. `None` if they are cut short.
    pub(super) fn run(&self, ids: Vec<RunId>) -> Option<Vec<RunCosts>> {
        self.attempt(ids).into_iter().collect()
    }

    /// If the runs are cut short, only those that have failed are present.
    fn attempt(&self, ids: Vec<RunId>) -> Vec<Option<RunCosts>> {
        let count = ids.len() as u64;
        let seeds = Vec::from_iter(ids.iter().map(|(seed, _)| *seed));
        let ended = Arc::new(Mutex::new(BTreeMap::new()));
        let calm = self.calm.clone();
        let results = ended.clone();
        let run_one = move |index: u64, _: &_| {
            let (seed, number) = ids[index as usize];
            let other_seed = if number == 0 { seed } else { mix(seed, number) >> 1 };
            let (mut report, run) = calm.measure(&CoreTimeline { seed: other_seed, ..calm.timeline(seed) });
            results.lock().expect("no holder panics").insert(index, run);
            report.seed = index;
            report
        };

        let indices = (0..count).take_while(|_| !overrun::is_past(Cutoff::Search));
        let summary = campaign::run_each(run_one, indices, &self.workers, |_, _| {});

        let mut ended = ended.lock().expect("no holder panics");
        let costs_of = |index: u64| {
            let (figures, waits, sources, failure) = match ended.remove(&index) {
                Some(run) => (run.figures, run.waits, run.sources, run.failure),
                // It has panicked outside its world.
                None => {
                    let lost = summary.failures.iter().find(|run| run.seed == index);
                    (BTreeMap::new(), BTreeMap::new(), BTreeMap::new(), lost.map(|run| run.first.clone()))
                }
            };
            let failure = failure.map(|failure| CalmFailure {
                summary: first_line(&failure),
                reproduce: self.replay_command(seeds[index as usize]),
            });
            let has_failed = failure.is_some() && summary.failures.iter().any(|run| run.seed == index);
            let run = RunCosts { settings: String::new(), figures, waits, sources, failure };
            (summary.runs >= count || has_failed).then_some(run)
        };
        (0..count).map(costs_of).collect()
    }
}

fn first_line(Failure { category, property, evidence, .. }: &Failure) -> String {
    format!("{category}: {property}: {}", evidence.lines().next().unwrap_or_default())
}
