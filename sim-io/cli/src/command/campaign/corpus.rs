//! A folder of timelines of past failures. A campaign runs them first and adds the new failures that it finds.
//!
//! ```text
//!   FOLDER/*.json ──► run each, in order of name ──────► CorpusOutcome
//! ```
//!
//! Invariants: a file that cannot be read does not stop the campaign, which then is not a pass; no stored timeline is lost.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use sim_io::simulation::Core;
use sim_runner::campaign::{self, Event, Observed, Settings};
use sim_runner::conclusion::{Ending, Evidence, why_open};
use sim_runner::scenario::run_in;
use sim_runtime::observer::RunContext;
use sim_runtime::rng::hash_bytes;
use sim_runtime::verdict::{Category, Failure, RunReport};

use crate::command::finds;
use crate::configured::Configured;
use crate::files::corpus::{CorpusOutcome, FailedFile, UnreadableFile, files_in};
use crate::files::timeline::CoreFile;
use crate::files::{check_folder, faults};
use crate::invocation::reproduce_file;
use crate::shard::Shard;
use crate::status::Error;

/// The timelines of a folder with the names of their files.
pub(super) struct Corpus {
    timelines: Vec<(PathBuf, Core, CoreFile)>,
    unreadable: Vec<UnreadableFile>,
}

impl Corpus {
    /// Reads the files of `folder` that belong to `shard`, and creates a missing folder.
    ///
    /// # Errors
    /// [`Error::Read`] if the folder cannot be read, [`Error::Write`] if new failures cannot be saved there.
    pub(super) fn read(folder: &Path, shard: Shard, program: &Configured<'_>) -> Result<Self, Error> {
        check_folder(folder)?;
        std::fs::create_dir_all(folder).map_err(|error| Error::Write(folder.to_owned(), error))?;
        // By name and not by position, which changes when another shard adds a file to the same folder.
        let is_mine = |file: &PathBuf| {
            let hash = hash_bytes(0, file.file_name().unwrap_or_default().as_encoded_bytes());
            hash % shard.of == shard.number - 1
        };
        let (mut timelines, mut unreadable) = (Vec::new(), Vec::new());
        for file in files_in(folder)?.into_iter().filter(is_mine) {
            match program.read(&file) {
                Ok((simulation, saved, _)) => timelines.push((file, simulation, saved)),
                // Another shard has removed its provisional file.
                Err(_) if file.symlink_metadata().is_err() => {}
                Err(error) => unreadable.push(UnreadableFile { file, error: error.to_string() }),
            }
        }
        Ok(Self { timelines, unreadable })
    }

    /// The files that cannot be run.
    pub(super) fn unreadable(&self) -> &[UnreadableFile] {
        &self.unreadable
    }

    /// Runs every timeline. `enabled_faults` are those of the campaign.
    pub(super) fn run(self, settings: &Settings, enabled_faults: Option<&[String]>) -> CorpusOutcome {
        let files = Arc::new(self);
        let count = files.timelines.len() as u64;
        let (mut fixed, mut not_reproduced) = (Vec::new(), Vec::new());
        let corpus = files.clone();
        let run_one = move |place: u64, context: &RunContext| {
            let (_, simulation, saved) = &corpus.timelines[place as usize];
            let timeline = saved.timeline();
            let mut report = run_in(simulation, &timeline, context);
            if saved.is_failure() && timeline.config.operations == 0 {
                // Shrinking has shown that this failure needs no operation, so the run tests it without any.
                report.findings.excuse_idleness();
            }
            settle_verdict(&mut report);
            RunReport { seed: place, ..report }
        };
        let Observed { summary, abandoned } =
            campaign::run_observed(run_one, 0..count, settings, &mut |event| {
                if let Event::Found(place, found) = event {
                    finds::announce(
                        &files.timelines[place as usize].0.display().to_string(),
                        found.failure,
                        None,
                    );
                }
                let Event::Ended(Some(report), _) = event else { return };
                let ((file, _, saved), verdict) =
                    (&files.timelines[report.seed as usize], report.findings.category());
                if !saved.is_failure() || verdict.is_failure() {
                    return;
                }
                if saved.simulator_changed() {
                    not_reproduced.push(file.clone());
                } else if verdict == Category::Pass {
                    fixed.push(file.clone());
                }
            });
        fixed.sort_unstable();
        not_reproduced.sort_unstable();
        let failed = |run: &campaign::FailedRun| {
            let (file, simulation, _) = &files.timelines[run.seed as usize];
            FailedFile {
                reproduce: reproduce_file(file),
                file: file.clone(),
                known: simulation.known().matching(&run.first).map(str::to_owned),
                verdict: run.first.category,
                property: run.first.property.clone(),
                evidence: run.first.evidence.clone(),
            }
        };
        let overdue: Vec<_> =
            abandoned.into_iter().filter(|_| !summary.interrupted).map(overdue_run).collect();
        CorpusOutcome {
            files: summary.runs + overdue.len() as u64,
            faults: faults::counts(&summary.coverage, enabled_faults).iter().map(|(_, count)| count).sum(),
            failures: summary.failures.iter().chain(&overdue).map(failed).collect(),
            fixed,
            not_reproduced,
            unreadable: files.unreadable.clone(),
        }
    }
}

/// Stands for the result of the timeline at `place`, which has overrun the time limit.
fn overdue_run(place: u64) -> campaign::FailedRun {
    let first = Failure {
        category: Category::Undecided,
        property: "time limit".to_owned(),
        shape: String::new(),
        evidence: "the run did not end within `--time`".to_owned(),
        time_ns: 0,
        record: 0,
    };
    campaign::FailedRun { seed: place, first, properties: Vec::new() }
}

/// Each timeline of a corpus must pass alone, so its verdict is made to agree with the result of its replay.
fn settle_verdict(report: &mut RunReport) {
    let conclusion = Evidence::of_run(report).conclude();
    let failures = &mut report.findings.failures;

    if conclusion.ending == Ending::Passed {
        failures.clear();
    } else if failures.is_empty() {
        failures.extend(conclusion.open_checks.iter().map(|check| Failure {
            category: Category::Undecided,
            property: check.name.clone(),
            shape: String::new(),
            evidence: why_open(check),
            time_ns: report.virtual_ns,
            record: report.records,
        }));
    }
}
