//! The result of a campaign, as JSON that can be merged.
//!
//! ```text
//!   Summary ──► Outcome ──► file ┐
//!   Summary ──► Outcome ──► file ┴──► `merge` ──► Outcome of all seeds
//! ```
//!
//! Invariants: everything but the times is a sum, a union or a histogram over seeds, so that the outcome of a range of
//! seeds does not depend on the number of processes that ran it; derived values (medians, missing coverage) are
//! computed again after merging.
//! Not here: the failed runs (`failed.rs`), merging (`outcome_join.rs`), the exit status (`verdict.rs`), and printing (`report/`).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use sim_io::simulation::Core;
use sim_runner::campaign::{FailedRun, Summary};
use sim_runner::exercised::unreached;
use sim_runner::known;
use sim_runner::scenario::Scenario;
use sim_runner::traffic::Traffic;
use sim_runtime::assert::{Assertions, Duty};
use sim_runtime::check::CheckTable;
use sim_runtime::device::Coverage;
use sim_runtime::verdict::Category;
use sim_world::plan::HARSH_KINDS;

use super::checked::{checked, not_checked};
use super::corpus::CorpusOutcome;
use super::costs::{Compared, Costs};
use super::distribution::Distribution;
use super::failed;
pub use super::failed::Failed;
pub(crate) use super::failed::{FailedTest, RunSize, ShrunkRun, further_failures};
use super::faults;
use super::inputs::Inputs;
use super::suspicion;
use crate::invocation::reproduce;
use crate::numbers::per_second;
use crate::seeds::Seeds;
use crate::shard::{Scheduler, Shard};
use crate::waiver::Waived;

/// The order in which a campaign takes its seeds.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Direction {
    Ascending,
    Descending,
}

/// Why a campaign ended before its last seed.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stopped {
    /// The time limit was reached.
    Time,
    /// A run failed, with `--fail-fast`.
    Failure,
    /// A signal arrived.
    Interrupt,
}

/// The result of a campaign.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Outcome {
    /// The name of the simulation.
    #[serde(default)]
    pub simulation: String,
    /// The name of the user's project, where the simulation is a general one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) project: Option<String>,
    /// The seeds of the campaign, of which `shard` selects a part.
    pub seeds: String,
    /// The part that was run; absent for all seeds.
    pub shard: Option<Shard>,
    /// The scheduler that started the shard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) scheduler: Option<Scheduler>,
    /// Present if the seeds that were not run follow the others in this direction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) unfinished: Option<Direction>,
    /// The exceptions to that: seeds that were under way at a signal, or have overrun the time limit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub abandoned_seeds: Vec<u64>,
    /// Those of them that only began too late for the time limit. They prevent no pass.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub late_seeds: Vec<u64>,
    /// Only for `test`: why the search is no pass, even if all its runs have passed.
    #[serde(skip)]
    pub gap_in_tests: Option<String>,
    /// The checksum of the executable. Releases 97254d4 and 0502f30 did not write one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) program: Option<String>,
    /// The checksums of the other files that the runs depend on.
    #[serde(default, skip_serializing_if = "Inputs::is_empty")]
    pub(crate) inputs: Inputs,
    /// The flags that shaped the runs.
    pub flags: String,
    /// The faults that the user has enabled, where they are chosen by name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) enabled_faults: Option<Vec<String>>,
    /// The commands of the program that look into a run, besides `replay`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) inspect_with: Vec<String>,
    /// Number of runs.
    pub runs: u64,
    /// One digest for all runs.
    pub digest: String,
    /// Real time.
    pub wall_ms: u64,
    /// Runs per second of real time.
    pub(crate) seeds_per_second: u64,
    /// The digest of each run, in campaigns of moderate size.
    pub(crate) run_digests: BTreeMap<u64, String>,
    /// Why the campaign ended early.
    pub stopped: Option<Stopped>,
    /// Whether a signal ended it.
    pub interrupted: bool,
    /// Runs by verdict; all verdicts are listed.
    pub(crate) verdicts: BTreeMap<Category, u64>,
    /// Event counts.
    pub coverage: Coverage,
    /// System calls that failed because they are not simulated: how often, by name.
    #[serde(default)]
    pub(crate) refused_calls: BTreeMap<String, u64>,
    /// The checks of the runs. Releases up to 29202fd did not write them.
    #[serde(default, skip_serializing_if = "CheckTable::is_empty")]
    pub checks: CheckTable,
    /// The rules that are off and the checks that may be undecided. Absent if the program lacks the option `--waive`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) waived: Option<Waived>,
    /// The commands that repeat the suspicious runs which `checks` names, by seed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub suspicious_runs: BTreeMap<u64, String>,
    /// What the runs checked, in words.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) checked: Vec<String>,
    /// What the runs did not check, in words.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) not_checked: Vec<String>,
    /// The lowest seed that has each note of `coverage`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub first_seed_by_note: BTreeMap<String, u64>,
    /// How many messages the runs sent, for the warnings of storms.
    #[serde(default, skip_serializing_if = "Traffic::is_empty")]
    pub(crate) traffic: Traffic,
    /// The reasons for the exit status 3, in words.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) not_a_pass: Vec<String>,
    /// Distributions of some counters over the runs.
    pub(crate) distributions: BTreeMap<String, Distribution>,
    /// Enabled events that never happened.
    pub(crate) unreached: Vec<String>,
    /// Assertions that were never reached or never true.
    #[serde(default)]
    pub(crate) assertions_unreached: BTreeSet<String>,
    /// How often each `assert_sometimes!` was true.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) assertions_true: BTreeMap<String, u64>,
    /// Assertions with more values than are counted separately.
    #[serde(default)]
    pub(crate) assertion_limits: BTreeSet<String>,
    /// Events and records that an invariant looks for and that never occurred, in words.
    #[serde(default)]
    pub(crate) events_missing: BTreeSet<String>,
    /// Broken protocol rules: in how many runs.
    pub premise: BTreeMap<String, u64>,
    /// Trace records.
    pub(crate) records: u64,
    /// Executor steps.
    pub steps: u64,
    /// Virtual time.
    pub(crate) virtual_ns: u64,
    /// Runs that were not a pass, by seed.
    pub failures: Vec<Failed>,
    /// For a repeated command, whose runs can have several failures.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tests: Vec<FailedTest>,
    /// The failures of such a command that are only warnings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<super::failed::ExcusedTest>,
    /// The figures of the calm runs, for a later `--baseline`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) costs: Option<Costs>,
    /// The result of `--baseline`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) baseline: Option<Compared>,
    /// The results of the corpus, if there is one.
    pub corpus: Option<CorpusOutcome>,
}

impl Outcome {
    /// The outcome of the runs in `summary`, which are of a campaign over `seeds` with the program's `flags`.
    pub(crate) fn of(
        seeds: &Seeds,
        shard: Option<Shard>,
        flags: &[String],
        scenario: &Core,
        summary: &Summary,
        elapsed: Duration,
        stopped: Option<Stopped>,
    ) -> Self {
        let hex = |digest: u64| format!("{digest:016x}");
        let failed = |run: &FailedRun| Failed {
            seed: run.seed,
            verdict: run.first.category,
            property: run.first.property.clone(),
            properties: run.properties.clone(),
            fingerprint: hex(run.first.fingerprint()),
            evidence: run.first.evidence.clone(),
            note_starts: Default::default(),
            also: Vec::new(),
            reproduce: reproduce(run.seed, flags),
            known: scenario.known().matching(&run.first).map(str::to_owned),
            to_mark_as_known: None,
            to_turn_off: None,
            title: None,
            is_of_first_start: false,
            origin: None,
            outline: None,
            size: None,
            shrunk: None,
        };
        let distribution = |values: &Vec<u64>| {
            let mut runs = BTreeMap::new();
            values.iter().for_each(|value| *runs.entry(*value).or_default() += 1);
            Distribution::of(runs)
        };
        let distributions = summary.distributions.iter();
        Self {
            simulation: scenario.name().to_owned(),
            seeds: seeds.to_string(),
            shard,
            scheduler: shard.and_then(|_| Scheduler::current()),
            flags: flags.join(" "),
            enabled_faults: scenario.enabled_faults().map(<[String]>::to_vec),
            runs: summary.runs,
            digest: hex(summary.digest),
            wall_ms: elapsed.as_millis() as u64,
            seeds_per_second: per_second(summary.runs, elapsed),
            stopped,
            interrupted: stopped == Some(Stopped::Interrupt),
            verdicts: Category::ALL.iter().map(|c| (*c, summary.count(*c))).collect(),
            coverage: summary.coverage.clone(),
            refused_calls: refused_calls(&summary.coverage),
            checks: summary.checks.clone(),
            suspicious_runs: suspicion::seeds(&summary.checks)
                .into_iter()
                .map(|seed| (seed, reproduce(seed, flags)))
                .collect(),
            checked: checked(&summary.checks, &summary.coverage),
            not_checked: not_checked(&summary.checks, &summary.coverage),
            distributions: distributions
                .map(|(name, values)| ((*name).to_owned(), distribution(values)))
                .collect(),
            unreached: unreached(&summary.coverage).map(str::to_owned).collect(),
            assertions_unreached: summary
                .assertions
                .missing(&scenario.asserting())
                .into_iter()
                .map(ToString::to_string)
                .collect(),
            assertions_true: times_true(&summary.assertions),
            assertion_limits: summary.assertions.limits_met().into_iter().collect(),
            events_missing: summary
                .events
                .missing()
                .map(|(invariant, subject)| format!("invariant {invariant:?} looks for {subject}"))
                .collect(),
            premise: summary.premise.iter().map(|(name, n)| ((*name).to_owned(), *n)).collect(),
            records: summary.records,
            steps: summary.steps,
            virtual_ns: u64::try_from(summary.virtual_ns).unwrap_or(u64::MAX),
            failures: summary.failures.iter().map(failed).collect(),
            ..Self::default()
        }
    }

    /// The name of the program for a reader. Results of the first release have none.
    pub(crate) fn name(&self) -> &str {
        self.project.as_deref().unwrap_or(&self.simulation)
    }

    /// The result as JSON, whose keys are sorted.
    pub fn to_json(&self) -> serde_json::Value {
        serde_json::to_value(self).expect("an outcome is plain data")
    }

    /// The number of seeds that belong to its shard.
    pub fn share(&self) -> u64 {
        self.shard.unwrap_or(Shard::WHOLE).share(self.seeds.parse().map_or(0, |seeds: Seeds| seeds.count()))
    }

    /// Whether it has all seeds of its shard.
    pub(crate) fn is_finished(&self) -> bool {
        self.runs == self.share()
    }

    /// Runs with that verdict.
    pub fn count(&self, category: Category) -> u64 {
        self.verdicts.get(&category).copied().unwrap_or(0)
    }

    /// Number of runs with a failure that is not known.
    pub fn failed(&self) -> u64 {
        let all: u64 =
            self.verdicts.iter().filter(|(category, _)| category.is_failure()).map(|(_, n)| n).sum();
        all.saturating_sub(self.known())
    }

    /// Number of runs whose failures are all known.
    pub(crate) fn known(&self) -> u64 {
        self.failures.iter().filter(|failed| failed.known.is_some()).count() as u64
    }

    /// For each pattern of known failures: how often it has matched, and whether it is too general.
    pub fn known_lines(&self) -> Vec<String> {
        let files = || self.corpus.iter().flat_map(|corpus| &corpus.failures);
        let is_in_corpus = |pattern| files().any(|file| file.known.as_deref() == Some(pattern));
        // A campaign that has stopped at a failure cannot tell that another is gone.
        let may_be_gone = |pattern| self.stopped != Some(Stopped::Failure) && !is_in_corpus(pattern);
        let counts =
            known::counts(&self.coverage).filter(|(pattern, runs)| *runs > 0 || may_be_gone(*pattern));
        let mut lines = Vec::new();
        for (pattern, runs) in counts {
            let matched = self.failures.iter().filter(|failed| failed.known.as_deref() == Some(pattern));
            lines.push(known::count_line(pattern, runs));
            lines.extend(known::several_kinds(pattern, matched.map(|failed| &failed.fingerprint)));
        }
        lines
    }

    /// Runs that were not a pass, by kind: see [`failed::by_kind`].
    pub(crate) fn kinds(&self) -> Vec<Vec<&Failed>> {
        failed::by_kind(&self.failures)
    }

    /// Each enabled fault, and how often it struck.
    pub(crate) fn fault_counts(&self) -> Vec<(&str, u64)> {
        faults::counts(&self.coverage, self.enabled_faults.as_deref())
    }

    /// Whether faults were enabled, and neither the seeds nor the corpus had one.
    pub(crate) fn none_struck(&self) -> bool {
        let (mut counts, in_corpus) =
            (self.fault_counts(), self.corpus.as_ref().map_or(0, |corpus| corpus.faults));
        // Harsh links begin at once, and would hide that the runs end before any other fault.
        let is_harsh = |name: &str| HARSH_KINDS.iter().any(|kind| kind.total_name() == name);
        if !counts.iter().all(|(name, _)| is_harsh(name)) {
            counts.retain(|(name, _)| !is_harsh(name));
        }

        self.runs > 0 && in_corpus == 0 && !counts.is_empty() && counts.iter().all(|(_, count)| *count == 0)
    }

    /// Whether that keeps it from being a pass.
    pub(crate) fn lacks_faults(&self) -> bool {
        /// Released Rust programs pass with a few seeds that have no fault by chance. This many are no chance.
        const MANY_RUNS: u64 = 100;
        self.none_struck() && self.failed() == 0 && (self.enabled_faults.is_some() || self.runs >= MANY_RUNS)
    }
}

/// By message, since several sites may have the same one.
fn times_true(assertions: &Assertions) -> BTreeMap<String, u64> {
    let mut times = BTreeMap::new();
    for (site, hits) in assertions.iter().filter(|(site, _)| site.duty == Duty::Sometimes) {
        *times.entry(site.message.to_owned()).or_default() += hits.so;
    }
    times
}

pub(crate) fn refused_calls(coverage: &Coverage) -> BTreeMap<String, u64> {
    coverage.refused_calls().map(|(name, count)| (name.to_owned(), count)).collect()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in crate::files) fn outcome(verdicts: &[(Category, u64)]) -> Outcome {
        let runs = verdicts.iter().map(|(_, n)| n).sum();
        let summary = Summary { runs, verdicts: verdicts.iter().copied().collect(), ..Summary::default() };
        let (seeds, simulation) = ("9".parse().expect("seeds"), sim_io::Simulation::new("any"));
        Outcome::of(&seeds, None, &[], simulation.core(), &summary, Duration::ZERO, None)
    }

    #[test]
    fn an_outcome_survives_its_file() {
        let before = outcome(&[(Category::Pass, 3)]);
        let text = serde_json::to_string(&before).expect("plain data");
        assert_eq!(serde_json::from_str::<Outcome>(&text).expect("what was written"), before);
    }
}
