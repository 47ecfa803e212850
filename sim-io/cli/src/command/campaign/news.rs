//! What a campaign says while its seeds run: its progress, and the kinds of failure that it has found.
//!
//! The report at the end shows each failure. So a find is announced only if the campaign goes on for a while after it.
#![expect(clippy::disallowed_methods, reason = "progress is about real time")]

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use sim_runner::campaign::{Found, Summary};
use sim_runtime::verdict::{Failure, RunReport};

use crate::command::finds;
use crate::numbers::{counted, grouped};
use crate::progress::{Progress, plain_every};

pub(super) struct News {
    progress: Progress,
    seeds: u64,
    /// The runs that have only known failures.
    known: u64,
    /// Whether a run has failed. It enters the summary only after its second run.
    has_failure: bool,
    delay: Duration,
    kinds: BTreeSet<u64>,
    postponed: Vec<Find>,
}

struct Find {
    due: Instant,
    seed: u64,
    failure: Failure,
}

impl News {
    pub(super) fn new(seeds: u64, is_quiet: bool) -> Self {
        Self {
            progress: Progress::of_seeds(seeds, is_quiet),
            seeds,
            known: 0,
            has_failure: false,
            delay: plain_every(),
            kinds: BTreeSet::new(),
            postponed: Vec::new(),
        }
    }

    pub(super) fn note_failure(&mut self) {
        self.has_failure = true;
    }

    /// `seed` is the first with this fingerprint. It is news unless another has begun with the same broken rule.
    pub(super) fn postpone(&mut self, seed: u64, found: Found<'_>) {
        let failure = found.report.and_then(|report| report.findings.origin()).unwrap_or(found.failure);
        if !self.kinds.insert(failure.fingerprint()) {
            return;
        }
        self.postponed.push(Find { due: Instant::now() + self.delay, seed, failure: failure.clone() });
        self.announce_due();
    }

    pub(super) fn announce_due(&mut self) {
        for find in self.postponed.extract_if(.., |find| find.due <= Instant::now()) {
            finds::announce(&format!("seed {}", find.seed), &find.failure, None);
        }
    }

    /// A run has ended.
    pub(super) fn show(&mut self, report: Option<&RunReport>, summary: &Summary) {
        self.announce_due();
        self.known += u64::from(report.is_some_and(|report| report.findings.are_all_known()));

        let failures = || match summary.failed() - self.known {
            0 if self.has_failure => "a failure is being confirmed".to_owned(),
            0 if self.known > 0 => "no new failures".to_owned(),
            0 => "no failures".to_owned(),
            failed => counted(failed, "failure"),
        };
        let line =
            || format!("{} of {} run, {}", grouped(summary.runs), counted(self.seeds, "seed"), failures());
        self.progress.show(summary.runs, failures, line);
    }

    pub(super) fn finish(self) {
        self.progress.finish();
    }
}
