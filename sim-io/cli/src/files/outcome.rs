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
//! Not here: the failed runs (`failed.rs`), the exit status (`verdict.rs`), and printing (`report/`).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use sim_io::simulation::Core;
use sim_runner::campaign::{FailedRun, Summary};
use sim_runner::conclusion::why_open;
use sim_runner::exercised::unreached;
use sim_runner::known;
use sim_runner::scenario::Scenario;
use sim_runner::traffic::Traffic;
use sim_runtime::assert::{Assertions, Duty};
use sim_runtime::check::{CheckRow, CheckTable, Reason};
use sim_runtime::counter::Counter;
use sim_runtime::device::Coverage;
use sim_runtime::verdict::Category;

use super::corpus::CorpusOutcome;
use super::costs::{self, Compared, Costs};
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

/// The distribution of a counter over runs.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Distribution {
    /// The minimum.
    pub(crate) fewest: u64,
    /// The median; the upper of two middle values.
    pub median: u64,
    /// Runs by value.
    pub runs: BTreeMap<u64, u64>,
}

impl Distribution {
    fn of(runs: BTreeMap<u64, u64>) -> Self {
        let mut before = runs.values().sum::<u64>() / 2;
        let median = runs.iter().find(|(_, count)| match before.checked_sub(**count) {
            Some(left) => {
                before = left;
                false
            }
            None => true,
        });
        let (fewest, median) =
            (runs.keys().next().copied().unwrap_or(0), median.map_or(0, |(value, _)| *value));
        Self { fewest, median, runs }
    }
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

    /// Adds the outcome of another shard of the same campaign.
    pub fn merge(&mut self, other: Self) -> Result<(), NotADigest> {
        // A part without runs does not know what the invariants look for.
        match (self.runs, other.runs) {
            (0, _) => self.events_missing = other.events_missing,
            (_, 0) => {}
            _ => self.events_missing.retain(|missing| other.events_missing.contains(missing)),
        }
        self.runs += other.runs;
        self.digest = format!("{:016x}", digest(&self.digest)?.wrapping_add(digest(&other.digest)?));
        // Parts run side by side.
        self.wall_ms = self.wall_ms.max(other.wall_ms);
        self.seeds_per_second = per_second(self.runs, Duration::from_millis(self.wall_ms));
        self.run_digests.extend(other.run_digests);
        self.stopped = self.stopped.max(other.stopped);
        self.interrupted |= other.interrupted;
        self.abandoned_seeds.extend(other.abandoned_seeds);
        self.late_seeds.extend(other.late_seeds);
        keep_lowest(&mut self.first_seed_by_note, other.first_seed_by_note);
        self.traffic.merge(other.traffic);
        add(&mut self.verdicts, other.verdicts);
        self.coverage.merge(&other.coverage);
        self.refused_calls = refused_calls(&self.coverage);
        self.checks.merge(&other.checks);
        let suspicious_seeds = suspicion::seeds(&self.checks);
        self.suspicious_runs.extend(other.suspicious_runs);
        self.suspicious_runs.retain(|seed, _| suspicious_seeds.contains(seed));
        self.checked = checked(&self.checks, &self.coverage);
        self.not_checked = not_checked(&self.checks, &self.coverage);
        for (name, theirs) in other.distributions {
            let ours = self.distributions.entry(name).or_default();
            let mut runs = std::mem::take(&mut ours.runs);
            add(&mut runs, theirs.runs);
            *ours = Distribution::of(runs);
        }
        self.unreached = unreached(&self.coverage).map(str::to_owned).collect();
        // What one part has reached is reached.
        self.assertions_unreached.retain(|gap| other.assertions_unreached.contains(gap));
        add(&mut self.assertions_true, other.assertions_true);
        self.assertion_limits.extend(other.assertion_limits);
        add(&mut self.premise, other.premise);
        self.records += other.records;
        self.steps += other.steps;
        self.virtual_ns = self.virtual_ns.saturating_add(other.virtual_ns);
        self.failures.extend(other.failures);
        self.failures.sort_by_key(|failed| failed.seed);
        self.keep_first_outlines();
        self.costs = costs::merged(self.costs.take(), other.costs);
        self.baseline = Compared::merged(self.baseline.take(), other.baseline);
        match (&mut self.corpus, other.corpus) {
            (Some(ours), Some(theirs)) => ours.merge(theirs),
            (ours, theirs) => *ours = ours.take().or(theirs),
        }
        Ok(())
    }

    /// Leaves each kind only the outline of its lowest seed. Which others were repeated depends on the workers and the shards.
    pub(crate) fn keep_first_outlines(&mut self) {
        let mut kinds = BTreeSet::new();
        for failed in &mut self.failures {
            if !kinds.insert(failed.fingerprint.clone()) {
                failed.outline = None;
            }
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
        let (counts, in_corpus) =
            (self.fault_counts(), self.corpus.as_ref().map_or(0, |corpus| corpus.faults));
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

/// The checks that have judged something, in words. Results of releases up to 29202fd have them as counters.
pub(crate) fn checked(checks: &CheckTable, coverage: &Coverage) -> Vec<String> {
    let in_words = |row: &CheckRow| match &row.scope {
        Some(scope) => format!("{}: {scope}", row.name),
        None => row.name.clone(),
    };
    let rows = checks.rows().iter().filter(|row| row.judged() > 0).map(in_words);
    let counted = coverage.counters().filter_map(|(counter, _)| match counter {
        Counter::Checked(text) => Some(text.to_owned()),
        _ => None,
    });
    rows.chain(counted).collect()
}

/// The same for those that have judged nothing.
pub(crate) fn not_checked(checks: &CheckTable, coverage: &Coverage) -> Vec<String> {
    let rows = checks.rows().iter().filter(|row| is_unchecked(row));
    let rows = rows.map(|row| format!("{}: {}", row.name, why_open(row)));
    rows.chain(not_checked_by_counters(coverage)).collect()
}

/// Whether a check has judged nothing, for another reason than that failures have ended its runs.
pub(crate) fn is_unchecked(row: &CheckRow) -> bool {
    let reason = row.example.as_ref().and_then(|example| example.reason);
    row.judged() == 0 && reason != Some(Reason::NotReached)
}

pub(crate) fn not_checked_by_counters(coverage: &Coverage) -> Vec<String> {
    let properties = coverage.counters().filter_map(|counted| match counted {
        (Counter::NotChecked(property), _) | (Counter::Needed(property), 0) => Some(property.to_owned()),
        _ => None,
    });
    properties.collect()
}

/// An invalid digest in a file.
#[derive(Debug, thiserror::Error)]
#[error("invalid digest `{0}`")]
pub struct NotADigest(String);

pub(crate) fn digest(text: &str) -> Result<u64, NotADigest> {
    u64::from_str_radix(text, 16).map_err(|_| NotADigest(text.to_owned()))
}

pub(crate) fn keep_lowest(seeds: &mut BTreeMap<String, u64>, more: impl IntoIterator<Item = (String, u64)>) {
    for (key, seed) in more {
        let lowest = seeds.entry(key).or_insert(seed);
        *lowest = seed.min(*lowest);
    }
}

fn add<K: Ord>(sums: &mut BTreeMap<K, u64>, more: BTreeMap<K, u64>) {
    for (key, n) in more {
        *sums.entry(key).or_default() += n;
    }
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
    fn medians_come_from_histograms() {
        let of = |values: &[u64]| {
            let mut runs = BTreeMap::new();
            values.iter().for_each(|value| *runs.entry(*value).or_default() += 1);
            let Distribution { fewest, median, .. } = Distribution::of(runs);
            (fewest, median)
        };
        assert_eq!(of(&[9, 1, 5]), (1, 5));
        assert_eq!(of(&[4, 4, 7, 7]), (4, 7));
        assert_eq!(of(&[3, 3, 3, 8]), (3, 3));
        assert_eq!(of(&[]), (0, 0));
    }

    #[test]
    fn an_outcome_survives_its_file() {
        let before = outcome(&[(Category::Pass, 3)]);
        let text = serde_json::to_string(&before).expect("plain data");
        assert_eq!(serde_json::from_str::<Outcome>(&text).expect("what was written"), before);
    }
}
