//! A folder of timelines of past failures. A campaign runs them first and adds the new failures that it finds.
//!
//! ```text
//!   FOLDER/*.json ──► run each, in order of name ──► search around each failure that is gone ──► CorpusOutcome
//! ```
//!
//! Invariants: a file that cannot be read does not stop the campaign, which then is not a pass; no stored timeline is lost.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use sim_io::simulation::Core;
use sim_runner::campaign::{self, Event, Observed, Settings};
use sim_runner::conclusion::{Ending, Evidence, why_open};
use sim_runner::scenario::run_in;
use sim_runtime::observer::RunContext;
use sim_runtime::rng::hash_bytes;
use sim_runtime::verdict::{Category, Failure, NOTE, RunReport};

use crate::background::unless_interrupted;
use crate::command::finds;
use crate::command::recurrence::{Stored, renewed_name};
use crate::configured::Configured;
use crate::files::corpus::{CorpusOutcome, FailedFile, UnreadableFile, files_in};
use crate::files::milestones::survey;
use crate::files::timeline::{CoreFile, Expected, Origin};
use crate::files::{check_folder, faults};
use crate::invocation::command_line;
use crate::numbers::counted;
use crate::report::comparison::recorded_failure_occurs;
use crate::shard::Shard;
use crate::status::Error;
use crate::waiver;

/// The property of a file whose search is undecided.
const SEARCH: &str = "search for the failure";

/// The timelines of a folder with the names of their files.
pub struct Corpus {
    timelines: Vec<Entry>,
    unreadable: Vec<UnreadableFile>,
}

struct Entry {
    file: PathBuf,
    simulation: Arc<Core>,
    saved: CoreFile,
    origin: Origin,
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
                Ok((simulation, saved, program)) => {
                    timelines.push(Entry {
                        file,
                        simulation: simulation.into(),
                        saved,
                        origin: program.origin(),
                    });
                }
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
    ///
    /// # Errors
    /// When a renewed timeline cannot be saved.
    pub(super) fn run(
        self,
        settings: &Settings,
        enabled_faults: Option<&[String]>,
    ) -> Result<CorpusOutcome, Error> {
        let files = Arc::new(self);
        let count = files.timelines.len() as u64;
        let mut gone = Vec::new();
        let mut live_kinds = BTreeSet::new();
        let mut note_starts = BTreeMap::new();
        let corpus = files.clone();
        let run_one = move |place: u64, context: &RunContext| {
            let Entry { simulation, saved, .. } = &corpus.timelines[place as usize];
            let timeline = saved.timeline();
            let mut report = run_in(&**simulation, &timeline, context);
            if saved.is_failure() && timeline.config.operations == 0 {
                // Shrinking has shown that this failure needs no operation, so the run tests it without any.
                report.findings.excuse_idleness();
            }
            settle_verdict(&mut report);
            RunReport { seed: place, ..report }
        };
        let Observed { summary, abandoned, .. } =
            campaign::run_observed(run_one, 0..count, settings, &mut |event| {
                if let Event::Found(place, found) = event {
                    finds::announce(
                        &files.timelines[place as usize].file.display().to_string(),
                        found.failure,
                        None,
                    );
                }
                let Event::Ended(Some(report), _) = event else { return };
                note_starts.insert(report.seed, crate::files::failed::note_starts(&report.findings));
                let Entry { simulation, saved, .. } = &files.timelines[report.seed as usize];
                // A failure whose rule is turned off is not fixed.
                if saved.expected.as_ref().is_some_and(|it| simulation.rules_off().contains(&it.property)) {
                    return;
                }
                match recorded_failure_occurs(saved, report) {
                    Some(true) => {
                        live_kinds.extend(saved.expected.as_ref().map(|expected| expected.fingerprint))
                    }
                    Some(false) if !report.findings.has_new_failure() => gone.push(report.seed),
                    _ => {}
                }
            });
        gone.sort_unstable();

        let overdue: Vec<_> =
            abandoned.into_iter().filter(|_| !summary.interrupted).map(overdue_run).collect();
        let not_passed = summary.failures.iter().chain(&overdue).filter(|run| !gone.contains(&run.seed));
        let failed = |run: &campaign::FailedRun| {
            let entry = &files.timelines[run.seed as usize];
            let note_starts = note_starts.get(&run.seed).cloned().unwrap_or_default();
            FailedFile { note_starts, ..entry.failed_as(&entry.file, &run.first) }
        };
        let mut outcome = CorpusOutcome {
            files: summary.runs + overdue.len() as u64,
            faults: faults::counts(&summary.coverage, enabled_faults).iter().map(|(_, count)| count).sum(),
            failures: not_passed.map(failed).collect(),
            unreadable: files.unreadable.clone(),
            ..CorpusOutcome::default()
        };

        for entry in gone.into_iter().map(|place| &files.timelines[place as usize]) {
            // Another file already shows that this failure remains. Each search could add a file.
            // Not by `Expected::kind`, which all violations of linearizability share, whether they are known or not.
            let kind = entry.saved.expected.as_ref().map(|expected| expected.fingerprint);
            if kind.is_some_and(|kind| live_kinds.contains(&kind)) {
                continue;
            }

            match entry.search(settings)? {
                Some(failed) => {
                    live_kinds.extend(kind.filter(|_| failed.verdict.is_failure()));
                    outcome.failures.push(failed);
                }
                None if entry.saved.simulator_changed() => outcome.not_reproduced.push(entry.file.clone()),
                None => outcome.fixed.push(entry.file.clone()),
            }
        }
        outcome.failures.sort_by(|one, other| one.file.cmp(&other.file));
        Ok(outcome)
    }
}

impl Entry {
    fn failed_as(&self, file: &Path, failure: &Failure) -> FailedFile {
        FailedFile {
            reproduce: command_line(
                &["replay", &file.display().to_string()],
                &waiver::with(&[], self.simulation.rules_off().iter()),
            ),
            file: file.to_owned(),
            known: self.simulation.known().matching(failure).map(str::to_owned),
            verdict: failure.category,
            property: failure.property.clone(),
            evidence: failure.evidence.clone(),
            note_starts: Default::default(),
        }
    }

    /// Searches around a failure that its replay no longer has. `None` if it is not found in enough runs.
    fn search(&self, settings: &Settings) -> Result<Option<FailedFile>, Error> {
        let Self { file, simulation, saved, origin } = self;
        if settings.stop.load(Ordering::Relaxed) {
            return Ok(Some(self.failed_as(file, &undecided(SEARCH, "it was interrupted".to_owned()))));
        }

        let surveyed = simulation.clone();
        let timeline = saved.timeline();
        let Some(struck) = unless_interrupted(move || survey(&surveyed, &timeline).struck)? else {
            return Ok(Some(self.failed_as(file, &undecided(SEARCH, "no time was left for it".to_owned()))));
        };
        let kind = saved.expected.as_ref().map(Expected::kind);
        let stored = Stored { simulation, file: saved, kind, struck: Some(&struck) };
        let result = stored.search(None, settings);

        if let Some(renewed) = stored.renew(&result, origin, &file.with_file_name(renewed_name(file)))? {
            let mut failed = self.failed_as(&renewed, &result.failed[0].first);
            failed.evidence +=
                &format!("{NOTE}{} passes, but a search around it has found this run", file.display());
            return Ok(Some(failed));
        }
        if result.conclusion.ending == Ending::Passed {
            return Ok(None);
        }

        let evidence = format!(
            "the failure is gone, but that proves no fix: of {}, {}{NOTE}if a campaign finds nothing either, delete the file",
            counted(result.summary.runs, "run"),
            result.conclusion.gaps.join("; ")
        );
        Ok(Some(self.failed_as(file, &undecided(SEARCH, evidence))))
    }
}

/// Stands for the result of the timeline at `place`, which has overrun the time limit.
fn overdue_run(place: u64) -> campaign::FailedRun {
    let first = undecided("time limit", "the run did not end within `--time`".to_owned());
    campaign::FailedRun { seed: place, first, properties: Vec::new() }
}

fn undecided(property: &str, evidence: String) -> Failure {
    Failure::new(Category::Undecided, property, "", evidence)
}

/// Each timeline of a corpus must pass alone, so its verdict is made to agree with the result of its replay.
fn settle_verdict(report: &mut RunReport) {
    let conclusion = Evidence::of_run(report).conclude();
    let failures = &mut report.findings.failures;

    if conclusion.ending == Ending::Passed {
        failures.clear();
    } else if failures.is_empty() {
        failures.extend(conclusion.open_checks.iter().map(|check| {
            Failure::new(Category::Undecided, &check.name, "", why_open(check))
                .at(report.virtual_ns, report.records)
        }));
    }
}
