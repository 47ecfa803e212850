//! The calm runs of a campaign, and their comparison with those of `--baseline`.
//!
//! ```text
//!   seeds of the baseline ──► calm runs ──► pairs with equal settings ──► suspects ──► further runs ──► report
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `settings` | the drawn settings of the runs, and the conditions that separate two sets of runs |
//! | `runs` | makes calm runs on the workers |
//! | `loss` | decides whether a loss is clear |
//! | `words` | the report of a loss |
//!
//! Invariant: the result depends on the baseline and the program, and not on the campaign's seeds, workers or shards.
//! Not here: one calm run (`simulation/costs` in crate `sim-io`), and the stored figures (`files/costs.rs`).

mod settings;
mod runs;
mod loss;
mod words;

use std::collections::BTreeMap;
use std::path::PathBuf;

use sim_io::checks::OPERATIONS_OK;
use sim_runner::campaign::{FailedRun, Summary};

use self::loss::Pair;
use self::runs::{CutShort, Runner};
use self::settings::Settings;
use super::{Campaign, CampaignOptions};
use crate::configured::Configured;
use crate::files::Outputs;
use crate::files::costs::{Compared, CostVerdict, Costs, RunCosts};
use crate::files::outcome::Outcome;
use crate::files::parts::Part;
use crate::invocation::command_line;
use crate::numbers::counted;
use crate::status::Error;
use crate::waiver;

/// A calm run costs less than a seed with faults, so they add less than 5 % to a campaign.
const SEEDS_PER_RUN: u64 = 16;
/// A setting of one seed in forty then has three runs.
const MOST_RUNS: u64 = 125;

/// A pass needs all but one in so many runs of the baseline. With fewer, a whole setting could be missing.
const PARTS_THAT_MAY_BE_MISSING: usize = 20;

const RECORD: &str = "record a baseline with `campaign --calm-runs 125 --json FILE`";

/// The result of an earlier commit.
pub(super) struct Baseline {
    file: PathBuf,
    program: String,
    costs: Costs,
}

impl Baseline {
    /// Reads the file of `--baseline`, if there is one.
    pub(super) fn read(
        options: &CampaignOptions,
        program: &Configured<'_>,
        outputs: &mut Outputs,
    ) -> Result<Option<Self>, Error> {
        let Some(file) = &options.baseline else { return Ok(None) };
        outputs.spare(file)?;
        let outcome = Outcome::read(file)?;
        let refused = |why: String| Error::new(format!("cannot compare with {}: {why}", file.display()));

        // A waiver changes no run, so it changes no costs.
        let compared = |words: &[String]| {
            let words = if program.has_waivers() { waiver::without(words) } else { words };
            words.join(" ")
        };
        let flags = compared(&program.words);
        let stored = compared(&Vec::from_iter(outcome.flags.split(' ').map(str::to_owned)));
        if stored != flags {
            let words = |flags: &str| {
                if flags.is_empty() { "no flags".to_owned() } else { format!("the flags `{flags}`") }
            };
            return Err(refused(format!(
                "it has {}, but this campaign has {}",
                words(&stored),
                words(&flags)
            )));
        }
        let Some(costs) = outcome.costs.clone().filter(|costs| !costs.runs.is_empty()) else {
            return Err(refused("it has no calm runs".to_owned()).with_help(RECORD));
        };
        if !costs.runs.values().any(RunCosts::is_measured) {
            let help = "let the clients record their operations, also in a run without faults";
            return Err(refused("none of its calm runs has measured operations".to_owned()).with_help(help));
        }
        Ok(Some(Self { file: file.clone(), program: outcome.simulation, costs }))
    }

    /// Refuses the baseline of another simulation.
    pub(super) fn check_program(&self, campaign: &Campaign<'_>) -> Result<(), Error> {
        let name = campaign.simulation.name();
        if self.program == name {
            return Ok(());
        }
        let file = self.file.display();
        Err(Error::new(format!("cannot compare with {file}: it is of `{}`, not of `{name}`", self.program)))
    }

    fn compare(&self, campaign: &Campaign<'_>) -> (Option<Costs>, Compared) {
        if campaign.shard().number != 1 {
            return (None, Compared::new(CostVerdict::LeftToFirstShard, 0, Vec::new()));
        }
        let runner = Runner::new(campaign);
        let seeds = Vec::from_iter(self.costs.runs.keys().copied());
        let settings = Settings::draw(&runner.calm, &seeds);
        let costs = match runner.costs(&seeds, &settings) {
            Ok(costs) => costs,
            Err(CutShort { failed }) => return (failed, cut_short()),
        };

        let compared = self.judge(&costs, &settings, &runner);
        (Some(costs), compared)
    }

    fn judge(&self, costs: &Costs, settings: &Settings, runner: &Runner) -> Compared {
        if costs.runs.values().any(|run| run.failure.is_some()) {
            return Compared::new(CostVerdict::Failure, 0, Vec::new());
        }

        let mut pairs = Vec::new();
        let mut changed = BTreeMap::<&str, u64>::new();
        let measured = Vec::from_iter(self.costs.runs.iter().filter(|(_, run)| run.is_measured()));
        for (seed, before) in measured.iter().copied() {
            let now = &costs.runs[seed];
            match settings.changed(*seed, &self.costs.settings, &before.settings) {
                Some(name) => *changed.entry(name).or_default() += 1,
                None => pairs.push(Pair { seed: *seed, before, now }),
            }
        }

        let Some(losses) = loss::find(&pairs, settings, runner) else { return cut_short() };
        if let Some(first) = losses.first() {
            let file = self.file.display().to_string();
            let report = words::report(&file, &losses, &pairs, settings, &runner.calm);
            let commands = vec![
                (
                    "reproduce".to_owned(),
                    command_line(&["campaign", "--seeds", "1", "--baseline", &file], &runner.flags),
                ),
                ("that run".to_owned(), runner.replay_command(first.example.seed)),
            ];
            let losses = losses.iter().map(|loss| loss.measure).collect();
            return Compared { losses, commands, ..Compared::new(CostVerdict::Loss, pairs.len(), report) };
        }

        if (measured.len() - pairs.len()) * PARTS_THAT_MAY_BE_MISSING <= measured.len() {
            return Compared::new(CostVerdict::Pass, pairs.len(), Vec::new());
        }
        let (name, _) = changed.iter().max_by_key(|(_, runs)| **runs).expect("a run has no pair");
        let why = format!(
            "undecided: costs: {} of {} now draw other settings than in the baseline, such as `{name}`",
            measured.len() - pairs.len(),
            counted(measured.len() as u64, "calm run"),
        );
        Compared::new(CostVerdict::Undecided, pairs.len(), vec![why, format!("  help: {RECORD}")])
    }
}

fn cut_short() -> Compared {
    let why = "undecided: costs: the campaign has ended before its calm runs".to_owned();
    Compared::new(CostVerdict::Undecided, 0, vec![why])
}

/// The comparison of a resumed campaign. `has_costs` says whether this part has made calm runs.
fn with_earlier_part(earlier: Option<Compared>, now: Option<Compared>, has_costs: bool) -> Option<Compared> {
    match (earlier, now) {
        (Some(earlier), Some(now)) if earlier.verdict == CostVerdict::Loss && now == cut_short() => {
            Some(earlier)
        }
        // This part has made the runs that the earlier part could not.
        (Some(earlier), None) if has_costs && earlier == cut_short() => None,
        (earlier, now) => now.or(earlier),
    }
}

/// The calm runs of one campaign. They follow its seeds, so that they delay no failure. Under `--time`, the seeds would leave them none.
pub(super) struct CalmRuns<'a> {
    campaign: &'a Campaign<'a>,
    baseline: Option<Baseline>,
    /// Present if they have come before the seeds.
    early: Option<(Option<Costs>, Option<Compared>)>,
}

impl<'a> CalmRuns<'a> {
    pub(super) fn begin(campaign: &'a Campaign<'a>, baseline: Option<Baseline>) -> Self {
        let mut runs = Self { campaign, baseline, early: None };
        if campaign.options.time.is_some() {
            runs.early = Some(runs.make(0));
        }
        runs
    }

    /// Adds them to the `outcome` of the seeds.
    pub(super) fn finish(mut self, summary: &Summary, outcome: &mut Outcome) {
        // A run that hangs would take this process with it.
        let has_stopped = outcome.stopped.is_some() || summary.failures.iter().any(FailedRun::has_hung);
        let (costs, compared) = match self.early.take() {
            Some(early) => early,
            None if has_stopped => (None, self.baseline.as_ref().map(|_| cut_short())),
            None => {
                let options = self.campaign.options;
                let is_useful = options.result.json.is_some()
                    && outcome.coverage.get(OPERATIONS_OK) > 0
                    && !self.campaign.simulation.has_costly_runs();
                self.make(if is_useful { MOST_RUNS.min(options.seeds.count() / SEEDS_PER_RUN) } else { 0 })
            }
        };
        outcome.baseline = with_earlier_part(outcome.baseline.take(), compared, costs.is_some());
        outcome.costs = costs.or(outcome.costs.take());
    }

    /// Makes the runs of the baseline or of `--calm-runs`, or else the `usual` number.
    fn make(&self, usual: u64) -> (Option<Costs>, Option<Compared>) {
        let Self { campaign, baseline, .. } = self;
        if let Some(baseline) = baseline {
            let (costs, compared) = baseline.compare(campaign);
            return (costs, Some(compared));
        }

        let count = campaign.options.calm_runs.unwrap_or(usual);
        let first = campaign.options.seeds.iter(false).next().expect("a range of seeds is not empty");
        let all = Vec::from_iter(first..first + count);
        let own = all.iter().enumerate().filter(|(index, _)| campaign.shard().has(*index));
        let own = Vec::from_iter(own.map(|(_, seed)| *seed));
        if own.is_empty() {
            return (None, None);
        }

        let runner = Runner::new(campaign);
        match runner.costs(&own, &Settings::draw(&runner.calm, &all)) {
            Ok(costs) => (Some(costs), None),
            Err(CutShort { failed }) => (failed, Some(cut_short())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interruption_keeps_an_earlier_loss_and_lasts_until_the_runs_are_made() {
        let loss = || Some(Compared::new(CostVerdict::Loss, 24, Vec::new()));
        let pass = || Some(Compared::new(CostVerdict::Pass, 24, Vec::new()));
        let cut = || Some(cut_short());

        assert_eq!(with_earlier_part(loss(), cut(), false), loss());
        assert_eq!(with_earlier_part(pass(), cut(), false), cut());
        assert_eq!(with_earlier_part(cut(), None, false), cut());
        assert_eq!(with_earlier_part(cut(), None, true), None);
        assert_eq!(with_earlier_part(cut(), pass(), true), pass());
    }
}
