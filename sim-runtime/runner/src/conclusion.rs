//! The one function that says whether runs are a pass, for all commands, merged shards and Rust tests.
//!
//! ```text
//!   verdicts of runs, table of checks, unfinished work ──► Evidence::conclude ──► passed, failed, or not a pass
//! ```
//!
//! Invariant: the result depends only on sums over runs, so merged shards have the result of one process.
//! Not here: the states of a check in one run (`check` in crate `sim-runtime`).

use std::collections::BTreeMap;

use sim_runtime::check::{CheckRow, CheckTable, Need, acceptance};
use sim_runtime::device::Coverage;
use sim_runtime::verdict::{Category, RunReport};
use sim_runtime::words::{escaped, grouped};

use crate::campaign::Summary;
use crate::known;

/// Fewer runs may lack the subject of a check by chance.
const MANY_RUNS: u64 = 10;

/// The share of idle runs that is allowed where the user cannot set one. It is that of undecided runs for a check.
pub const HALF_PER_MILLION: u32 = 500_000;

/// All that the result of some runs depends on.
#[derive(Clone, Debug, Default)]
pub struct Evidence {
    /// The runs that have ended.
    pub runs: u64,
    /// Whether a run has a failure that is not marked as known.
    pub has_failure: bool,
    /// The runs with the verdict `undecided`, without those that the user accepts.
    pub undecided: u64,
    /// The runs with the verdict `idle`, without those that the user accepts.
    pub idle: u64,
    /// The share of idle runs that a pass may have.
    pub idle_allowed_per_million: u32,
    /// The runs that a known failure has kept from making all their checks.
    pub cut_short: u64,
    /// The checks of the runs.
    pub checks: CheckTable,
    /// Whether all runs are variants of one timeline, which need not have something for every check.
    pub is_one_timeline: bool,
    /// What the command should have done and has not, in words: `interrupted`.
    pub unfinished: Vec<String>,
}

/// The three results, which are the exit statuses 0, 1 and 3 of a command.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Ending {
    /// Nothing has failed, and the required checks have held.
    Passed,
    /// A run has failed.
    Failed,
    /// Nothing has failed, but too little was judged, or a run is suspicious.
    NotAPass,
}

/// The result of some runs, with its reasons.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Conclusion {
    /// The result.
    pub ending: Ending,
    /// What keeps the runs from being a pass, besides failures. Each is a short phrase.
    pub gaps: Vec<String>,
    /// The checks that cause those gaps, and that the user could accept. There are none beside a failure, which often ends a
    /// run before its other checks.
    pub open_checks: Vec<CheckRow>,
}

impl Evidence {
    /// The evidence of the runs in `summary`. Known failures count as failures, and no run may be idle.
    pub fn of(summary: &Summary) -> Self {
        Self::of_counts(&summary.verdicts, &summary.coverage, &summary.checks)
    }

    /// The same from the parts of a summary that results store.
    pub fn of_counts(verdicts: &BTreeMap<Category, u64>, coverage: &Coverage, checks: &CheckTable) -> Self {
        let not_accepted = |verdict| {
            let runs = verdicts.get(&verdict).copied().unwrap_or(0);
            runs.saturating_sub(known::accepted_runs(coverage, verdict))
        };
        Self {
            runs: verdicts.values().sum(),
            has_failure: verdicts.iter().any(|(verdict, runs)| verdict.is_failure() && *runs > 0),
            undecided: not_accepted(Category::Undecided),
            idle: not_accepted(Category::Idle),
            cut_short: known::cut_short(coverage),
            checks: checks.clone(),
            ..Self::default()
        }
    }

    /// The evidence of a replay.
    pub fn of_run(report: &RunReport) -> Self {
        let mut summary = Summary::default();
        summary.add(report, &[]);
        Self { is_one_timeline: true, ..Self::of(&summary) }
    }

    /// Decides the result.
    pub fn conclude(&self) -> Conclusion {
        let mut gaps = self.gaps_of_verdicts();
        let has_undecided_runs = !gaps.is_empty();
        gaps.extend(known::too_little_tested(self.cut_short, self.runs));

        let is_binding = |row: &&CheckRow| !self.has_failure && row.need > Need::Optional && !row.is_accepted;
        let is_open = |row: &&CheckRow| {
            let explains_verdicts = has_undecided_runs && row.undecided > 0;
            let is_suspicious = row.suspicious_run().is_some();
            explains_verdicts || is_suspicious || self.is_mostly_undecided(row) || self.is_missed(row)
        };
        let open_checks: Vec<_> =
            self.checks.rows().iter().filter(is_binding).filter(is_open).cloned().collect();
        if gaps.is_empty() {
            gaps.extend(gap_of_checks(&open_checks));
        }

        gaps.extend(self.unfinished.iter().cloned());
        if self.runs == 0 && gaps.is_empty() {
            gaps.push("no seeds run".to_owned());
        }

        let ending = if self.has_failure {
            Ending::Failed
        } else if gaps.is_empty() {
            Ending::Passed
        } else {
            Ending::NotAPass
        };
        Conclusion { ending, gaps, open_checks }
    }

    fn gaps_of_verdicts(&self) -> Vec<String> {
        let mut gaps = Vec::new();
        if self.undecided > 0 {
            gaps.push(format!("{} undecided", share(self.undecided, self.runs)));
        }

        let allowed = self.idle_allowed_per_million;
        if u128::from(self.idle) * 1_000_000 > u128::from(self.runs) * u128::from(allowed) {
            let limit = match allowed {
                0 => String::new(),
                _ => format!(", more than {} %", f64::from(allowed) / 10_000.0),
            };
            gaps.push(format!("{} idle{limit}", share(self.idle, self.runs)));
        }
        gaps
    }

    /// Whether the check could not judge in most of the runs in which it applied. Idle runs have their own limit.
    fn is_mostly_undecided(&self, row: &CheckRow) -> bool {
        let is_all_idle = self.idle == self.runs;
        let has_never_judged = row.judged() == 0 && row.undecided > 0 && !is_all_idle;
        has_never_judged || row.undecided.saturating_sub(self.idle) > row.judged()
    }

    /// Whether the check should have applied in some run, and has not.
    fn is_missed(&self, row: &CheckRow) -> bool {
        let has_other_evidence = self.checks.rows().iter().any(|other| other.judged() > 0);
        if row.judged() > 0 || (self.is_one_timeline && has_other_evidence) {
            return false;
        }
        match row.need {
            Need::Optional | Need::Required => false,
            Need::Expected => self.runs.saturating_sub(self.idle) >= MANY_RUNS,
            Need::Requested => true,
        }
    }
}

/// Why no further run can make these runs a pass, if none has failed. This is cheap enough to be asked after each run.
pub fn lasting_gap(summary: &Summary) -> Option<String> {
    let mut binding =
        summary.checks.rows().iter().filter(|row| row.need > Need::Optional && !row.is_accepted);
    if let Some((name, run)) = binding.find_map(|row| Some((&row.name, row.suspicious_run()?))) {
        return Some(format!("the check \"{name}\" is undecided in seed {}: {}", run.seed, run.why.text));
    }

    let undecided = summary.count(Category::Undecided);
    let is_open = undecided > 0 && undecided > known::accepted_runs(&summary.coverage, Category::Undecided);
    is_open.then(|| format!("{} undecided", share(undecided, summary.runs)))
}

fn share(part: u64, runs: u64) -> String {
    format!("{} of {} run{}", grouped(part), grouped(runs), if runs == 1 { "" } else { "s" })
}

fn gap_of_checks(open: &[CheckRow]) -> Option<String> {
    match open {
        [] => None,
        [row] => Some(format!("the check \"{}\" could not judge", escaped(&row.name))),
        several => Some(format!("{} checks could not judge", several.len())),
    }
}

impl Conclusion {
    /// Explains each open check in a few lines. `marking` says how the user marks a pattern as known, if that is possible.
    pub fn explanation(&self, marking: Option<fn(&str) -> String>) -> Vec<String> {
        let mut lines = Vec::new();
        for row in &self.open_checks {
            lines.push(format!("undecided: {}: {}", row.name, why_open(row)));

            let help = row.example.as_ref().and_then(|example| example.why.help.as_ref());
            lines.extend(help.map(|help| format!("  help: {help}")));
            lines.extend(
                marking.map(|marking| format!("  to accept it: {}", marking(&acceptance(&row.name)))),
            );
        }
        lines.iter().map(|line| escaped(line)).collect()
    }
}

/// Why a check has not judged, and in how many runs.
pub fn why_open(row: &CheckRow) -> String {
    let why = row.example.as_ref().map_or("", |example| &example.why.text);
    match row.undecided {
        0 => why.to_owned(),
        runs => format!("{why} ({})", share(runs, runs.saturating_add(row.judged()))),
    }
}
