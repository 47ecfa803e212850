//! The facts of single seeds that the result of a campaign has, and that its summary does not keep.

use std::collections::BTreeMap;

use sim_runner::traffic::Traffic;
use sim_runtime::counter::NOTE;
use sim_runtime::verdict::RunReport;

use crate::files::failed::{FirstRule, note_starts};
use crate::files::faults;
use crate::files::outcome::{Outcome, RunSize, further_failures};
use crate::files::outcome_join::keep_lowest;
use crate::files::stored::NoteStarts;

/// With at most this many seeds, the JSON has the digest of each run, for comparison with `replay`.
const DIGESTS_KEPT: u64 = 10_000;

#[derive(Default)]
pub(super) struct PerSeed {
    keeps_digests: bool,
    digests: BTreeMap<u64, String>,
    failures: BTreeMap<u64, OfFailure>,
    first_seed_by_note: BTreeMap<String, u64>,
    traffic: Traffic,
}

/// What [`Failed`](crate::files::outcome::Failed) has beyond the summary.
#[derive(Default)]
struct OfFailure {
    note_starts: NoteStarts,
    also: Vec<String>,
    size: Option<RunSize>,
    origin: Option<FirstRule>,
    is_of_first_start: bool,
}

impl PerSeed {
    /// For a campaign with so many seeds in all its shards.
    pub(super) fn new(seeds: u64) -> Self {
        Self { keeps_digests: seeds <= DIGESTS_KEPT, ..Self::default() }
    }

    pub(super) fn add(&mut self, report: &RunReport) {
        self.traffic.add(report);
        if self.keeps_digests {
            self.digests.insert(report.seed, format!("{:016x}", report.digest()));
        }
        if !report.findings.failures.is_empty() {
            let size = RunSize {
                faults: faults::total(&report.coverage),
                virtual_ms: report.virtual_ns / 1_000_000,
            };
            let origin = FirstRule::of(&report.findings);
            let also = further_failures(&report.findings);
            let is_of_first_start = super::stop::is_of_first_start(&report.findings);
            let note_starts = note_starts(&report.findings);
            self.failures.insert(
                report.seed,
                OfFailure { note_starts, also, size: Some(size), origin, is_of_first_start },
            );
        }
        // `Coverage::counters` is too slow for each run.
        let counted = report.coverage.iter().filter(|(_, count)| *count > 0);
        let notes = counted.filter_map(|(name, _)| Some((name.strip_prefix(NOTE)?.to_owned(), report.seed)));
        keep_lowest(&mut self.first_seed_by_note, notes);
    }

    pub(super) fn complete(mut self, mut outcome: Outcome) -> Outcome {
        for failed in &mut outcome.failures {
            OfFailure {
                note_starts: failed.note_starts,
                also: failed.also,
                size: failed.size,
                origin: failed.origin,
                is_of_first_start: failed.is_of_first_start,
            } = self.failures.remove(&failed.seed).unwrap_or_default();
        }
        Outcome {
            run_digests: self.digests,
            first_seed_by_note: self.first_seed_by_note,
            traffic: self.traffic,
            ..outcome
        }
    }
}
