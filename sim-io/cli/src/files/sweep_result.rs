//! The JSON result of `sweep`, as `merge` reads it and adds it to those of other shards.
//!
//! Invariant: the sum of all shards is the result of a single process, except for the paths of timeline files.
//! Not here: the keys that `SweepReport::to_json` writes; which shards are missing (`parts.rs`).

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use sim_io::sweep::StrikeCounts;
use sim_runner::known;
use sim_runtime::check::CheckTable;
use sim_runtime::verdict::Category;

use super::input::read_text;
use super::inputs::Inputs;
use super::kind::{SWEEP, kind_of};
use super::parts::{Builds, Part};
use super::stored;
use crate::numbers::{counted, grouped};
use crate::out::{Out, escaped, escaped_lines};
use crate::say;
use crate::shard::{Scheduler, Shard};
use crate::status::{Error, Status};

/// More strikes than any sweep has, and few enough that their sums cannot overflow.
const MOST_STRIKES: u64 = u32::MAX as u64;

/// What the shards of a sweep have in common, beyond the pilot run and the faults.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Setup {
    /// The checksum of the executable.
    pub(crate) program: String,
    pub(crate) flags: Vec<String>,
    pub(crate) inputs: Inputs,
    pub(crate) strike_for: Option<Duration>,
    pub(crate) strike_from: Option<Duration>,
    pub(crate) runs: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SweepResult {
    simulation: String,
    seed: u64,
    pilot_digest: String,
    pilot_failure: Option<Failure>,
    faults: Vec<String>,
    total: StrikeCounts,
    interrupted: bool,
    /// The strikes that were begun and have no result, in words.
    #[serde(default)]
    abandoned_strikes: Vec<String>,
    classes: Vec<Class>,
    /// Releases up to 29202fd did not write them.
    #[serde(default)]
    pub(crate) checks: CheckTable,
    findings: Vec<Finding>,
    /// The patterns of known failures that have matched in no run.
    #[serde(default)]
    known_unmatched: Vec<String>,
    /// One for each finding.
    timelines: Vec<PathBuf>,
    shard: Shard,
    scheduler: Option<Scheduler>,
    setup: Setup,
    #[serde(flatten)]
    other: Map<String, Value>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Class {
    class: Value,
    moments: u64,
    faults: BTreeMap<String, StrikeCounts>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Finding {
    failure: Failure,
    strike: u64,
    times: u64,
    reproduce: String,
    #[serde(flatten)]
    other: Map<String, Value>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Failure {
    verdict: Category,
    property: String,
    evidence: String,
    fingerprint: String,
    /// The pattern that marks it as known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    known: Option<String>,
}

impl Failure {
    fn is_like(&self, other: &Self) -> bool {
        self.fingerprint == other.fingerprint && self.known.is_some() == other.known.is_some()
    }
}

impl SweepResult {
    fn migrate_flags(&mut self) {
        let current = stored::flags_of_result(&self.simulation, &self.setup.flags);
        if current != self.setup.flags {
            self.setup.flags = current;
            self.findings.iter_mut().for_each(|finding| stored::replay_with_faultrun(&mut finding.reproduce));
        }
    }

    fn parse(text: &str) -> Result<Self, String> {
        let mut result: Self = serde_json::from_str(text).map_err(|error| error.to_string())?;
        result.migrate_flags();

        let (mut sum, mut failed) = (StrikeCounts::default(), 0_u64);
        for counts in result.classes.iter().flat_map(|class| class.faults.values()) {
            let runs = counts.tried.saturating_add(counts.missed);
            let not_passed = counts.failed.saturating_add(counts.undecided).saturating_add(counts.known);
            let is_possible =
                not_passed <= runs && runs <= counts.possible && counts.cut_short <= counts.known;
            if !is_possible || sum.possible.saturating_add(counts.possible) > MOST_STRIKES {
                return Err("a class has impossible counts".to_owned());
            }
            sum += *counts;
        }
        result.findings.iter().for_each(|finding| failed = failed.saturating_add(finding.times));
        if sum != result.total
            || failed != sum.failed + sum.known
            || result.findings.len() != result.timelines.len()
        {
            return Err("its classes, findings and totals contradict each other".to_owned());
        }
        Ok(result)
    }

    /// The result as a single process writes it.
    pub(crate) fn whole(self) -> Self {
        Self { shard: Shard::WHOLE, scheduler: None, ..self }
    }

    pub(crate) fn print_findings(&self, out: &mut Out) {
        for Finding { failure, times, reproduce, .. } in &self.findings {
            let Failure { verdict, property, evidence, .. } = failure;
            let mark = if failure.known.is_some() { "known: " } else { "" };
            say!(out, "{mark}{verdict}: {}: {}", escaped(property), escaped_lines(evidence));
            out.command(format_args!("  in {}; reproduce: {}", counted(*times, "run"), escaped(reproduce)));
        }
        self.abandoned_strikes
            .iter()
            .for_each(|strike| say!(out, "begun, but not finished: {}", escaped(strike)));
        self.known_unmatched.iter().for_each(|pattern| say!(out, "{}", known::count_line(pattern, 0)));
    }

    /// The exit status, and the verdict in one line.
    pub(crate) fn status(&self) -> (Status, String) {
        let Self { total, interrupted, .. } = self;
        let mut evidence = total.evidence(&self.checks);
        if let Some(pilot) = &self.pilot_failure {
            evidence.has_failure = pilot.verdict.is_failure() && pilot.known.is_none();
            let verdict =
                "nothing was tried: the base run does not pass, even before a fault is added".to_owned();
            return (Status::of(evidence.conclude().ending), verdict);
        }

        evidence.unfinished.extend(interrupted.then(|| "interrupted".to_owned()));
        let conclusion = evidence.conclude();
        let parts: Vec<String> = [total.to_string()].into_iter().chain(conclusion.gaps).collect();
        (Status::of(conclusion.ending), parts.join("; "))
    }

    fn moments(&self) -> impl Iterator<Item = (&Value, u64)> {
        self.classes.iter().map(|class| (&class.class, class.moments))
    }
}

impl Part for SweepResult {
    const HOW_TO_FINISH: &str = "run these shards again, and give `merge` their new results";

    fn read(file: &Path) -> Result<Self, Error> {
        let text = read_text(file).map_err(|error| Error::Read(file.to_owned(), error))?;
        Self::parse(&text).map_err(|why| {
            let why = match kind_of(&text).filter(|kind| *kind != SWEEP) {
                Some(kind) => format!("it is {kind}, but the first file is {SWEEP}"),
                None => format!("invalid result of `sweep`: {why}"),
            };
            Error::Parts(file.to_owned(), why)
        })
    }

    fn shard(&self) -> Shard {
        self.shard
    }

    fn scheduler(&self) -> Option<Scheduler> {
        self.scheduler
    }

    fn runs(&self) -> u64 {
        self.total.tried + self.total.missed
    }

    fn stopped_after(&self) -> Option<String> {
        self.interrupted
            .then(|| format!("{} of {}", grouped(self.runs()), counted(self.total.possible, "injection")))
    }

    fn conflict(&self, other: &Self, name: &str, builds: Builds) -> Option<String> {
        let (theirs, ours) = (&self.setup, &other.setup);
        let options = |setup: &Setup| (setup.strike_for, setup.strike_from, setup.runs);
        let changed_inputs = theirs.inputs.changes_since(&ours.inputs);
        Some(if self.simulation != other.simulation {
            format!("it is of `{}`, but {name} is of `{}`", self.simulation, other.simulation)
        } else if (self.seed, &theirs.flags) != (other.seed, &ours.flags) {
            let [theirs, ours] = [self, other]
                .map(|result| format!("seed {} and flags `{}`", result.seed, result.setup.flags.join(" ")));
            format!("it has {theirs}, but {name} has {ours}")
        } else if !changed_inputs.is_empty() {
            format!("it has other inputs than {name}: {}", changed_inputs.join(", "))
        } else if self.faults != other.faults || options(theirs) != options(ours) {
            format!("it and {name} differ in `--strike`, `--strike-for`, `--strike-from` or `--runs`")
        } else if self.pilot_digest != other.pilot_digest || !self.moments().eq(other.moments()) {
            format!(
                "it sweeps another run than {name}: they differ in their timelines, programs or `--no-planned-faults`"
            )
        } else if builds == Builds::Same && theirs.program != ours.program {
            format!(
                "it is of another executable than {name} (checksum {}, not {})",
                theirs.program, ours.program
            )
        } else {
            return None;
        })
    }

    fn failure_missing_in(&self, later: &Self) -> Option<String> {
        let is_lost =
            |finding: &&Finding| later.findings.iter().all(|other| !other.failure.is_like(&finding.failure));
        self.findings.iter().find(is_lost).map(|lost| format!("injection {} failed", lost.strike))
    }

    fn add(&mut self, other: Self) {
        // A part without runs does not know the patterns.
        match (self.runs(), other.runs()) {
            (0, _) => self.known_unmatched = other.known_unmatched,
            (_, 0) => {}
            _ => self.known_unmatched.retain(|pattern| other.known_unmatched.contains(pattern)),
        }
        self.total += other.total;
        self.checks.merge(&other.checks);
        self.interrupted |= other.interrupted;
        self.abandoned_strikes.extend(other.abandoned_strikes);
        for (ours, theirs) in self.classes.iter_mut().zip(other.classes) {
            for (fault, counts) in theirs.faults {
                *ours.faults.entry(fault).or_default() += counts;
            }
        }
        let ours = self.findings.drain(..).zip(self.timelines.drain(..));
        let mut all: Vec<_> = ours.chain(other.findings.into_iter().zip(other.timelines)).collect();
        all.sort_by_key(|(finding, _)| {
            (finding.failure.known.is_some(), finding.failure.verdict.rank(), finding.strike)
        });
        for (finding, timeline) in all {
            let is_same = |first: &&mut Finding| first.failure.is_like(&finding.failure);
            if let Some(first) = self.findings.iter_mut().find(is_same) {
                first.times += finding.times;
            } else {
                self.findings.push(finding);
                self.timelines.push(timeline);
            }
        }
    }
}
