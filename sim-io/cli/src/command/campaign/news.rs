//! What a campaign says while its seeds run: its progress, its finds, and that it can no longer pass.
//!
//! Runs of real programs are slow, so their finds are printed at once. A campaign of simulated tasks often ends within seconds, and
//! then shows each failure only in its report. So does a short campaign with `--quiet`.
#![expect(clippy::disallowed_methods, reason = "progress is about real time")]

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use sim_runner::campaign::{Found, Summary};
use sim_runner::{conclusion, variables};
use sim_runtime::status;
use sim_runtime::verdict::{Findings, RunReport};

use super::early_finds::EarlyFinds;
use crate::numbers::{counted, grouped, seed_list};
use crate::out::{escaped, print_news};
use crate::progress::Progress;

const SHORT_CAMPAIGN: Duration = Duration::from_secs(3);

pub(super) struct News<'a> {
    progress: Progress,
    finds: EarlyFinds<'a>,
    is_quiet: bool,
    began: Instant,
    short_campaign: Duration,
    seeds: u64,
    runs: u64,
    failed: u64,
    /// The runs that have only known failures.
    known: u64,
    /// The seeds that are in their second run.
    repeated: BTreeSet<u64>,
    can_pass: bool,
    /// Why it cannot, until that is printed.
    gap: Option<String>,
}

impl<'a> News<'a> {
    /// Unless the campaign `can_pass`, the user has been told so.
    pub(super) fn new(seeds: u64, finds: EarlyFinds<'a>, can_pass: bool, is_quiet: bool) -> Self {
        Self {
            progress: Progress::of_seeds(seeds, is_quiet),
            finds,
            is_quiet,
            began: Instant::now(),
            short_campaign: variables::progress_after().ok().flatten().unwrap_or(SHORT_CAMPAIGN),
            seeds,
            runs: 0,
            failed: 0,
            known: 0,
            repeated: BTreeSet::new(),
            can_pass,
            gap: None,
        }
    }

    pub(super) fn note_judged(&mut self, seed: u64, findings: &Findings) {
        self.finds.add_judged(seed, findings);
        self.print_if_due();
    }

    pub(super) fn note_found(&mut self, seed: u64, found: Found<'_>, file: Option<&Path>) {
        self.repeated.insert(seed);
        self.finds.add_found(seed, found, file);
        self.print_if_due();
    }

    /// A run has entered the summary.
    pub(super) fn note_end(&mut self, report: Option<&RunReport>, summary: &Summary) {
        self.runs = summary.runs;
        self.failed = summary.failed();
        self.known += u64::from(report.is_some_and(|report| report.findings.are_all_known()));

        // After the last seed, the report says it.
        if self.can_pass && self.finds.is_empty() && self.runs < self.seeds {
            self.gap = conclusion::lasting_gap(summary);
            self.can_pass = self.gap.is_none();
        }
        self.show(&[]);
    }

    /// `under_way` has the seeds for which the campaign has been waiting.
    pub(super) fn show(&mut self, under_way: &[u64]) {
        self.print_if_due();

        let state = || {
            let failures = match self.failed - self.known {
                0 if !self.finds.is_empty() => "1 failure".to_owned(),
                0 if self.known > 0 => "no new failures".to_owned(),
                0 => "no failures".to_owned(),
                failed => counted(failed, "failure"),
            };
            match under_way.iter().find(|seed| self.repeated.contains(seed)) {
                Some(seed) => format!("{failures}; confirming seed {seed}"),
                None if under_way.is_empty() => failures,
                None => format!("{failures}; running {}", seed_list(under_way)),
            }
        };
        let line = || format!("{} of {} run, {}", grouped(self.runs), counted(self.seeds, "seed"), state());
        self.progress.show(self.runs, state, line);
    }

    fn print_if_due(&mut self) {
        let is_slow = status::has_run_programs() && !self.is_quiet;
        if !is_slow && self.began.elapsed() < self.short_campaign {
            return;
        }

        self.finds.print();
        if let Some(gap) = self.gap.take() {
            print_news(&escaped(&format!("warning: this campaign can no longer pass: {gap}")));
        }
    }

    pub(super) fn finish(self) {
        self.progress.finish();
    }
}
