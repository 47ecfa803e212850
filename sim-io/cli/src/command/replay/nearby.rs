//! `replay --nearby`: searches around a timeline, so that a user can check a fix.
//!
//! Any change of a program changes the course of its runs, so one timeline can pass although the defect remains.
//! Not here: the search and its result (`command/recurrence.rs`).

use std::path::PathBuf;

use clap::Args;
use serde_json::{Value, json};
use sim_runner::campaign::Settings;
use sim_runner::conclusion::Ending;
use sim_runtime::verdict::Category;
use sim_world::test_results::SERVER_ERROR;

use crate::command::attempt_search::AttemptSearch;
use crate::command::options::Workers;
use crate::command::recurrence::{Recurrence, Stored, renewed_name};
use crate::files::check_folder;
use crate::files::timeline::{CoreFile, Origin};
use crate::invocation::reproduce_file;
use crate::numbers::{counted, grouped};
use crate::out::{Out, escaped, escaped_lines};
use crate::seed_or_file::SeedOrFile;
use crate::status::{Error, Status};
use crate::{say, signals};

const HEADING: &str = "Checking a fix";

/// Options of `replay` for nearby timelines.
#[derive(Args, Clone, Default, Debug)]
pub(crate) struct NearbyArgs {
    /// Also search around the timeline, with its faults at other times and other preemptions of threads; save a run that fails. Without
    /// N, the search ends with the first failure, or after 45 runs; for a race between requests, after enough attempts.
    #[arg(long, value_name = "N", conflicts_with = "plan", value_parser = clap::value_parser!(u64).range(1..=1_000_000_000), help_heading = HEADING)]
    #[allow(clippy::option_option, reason = "this is how clap spells an optional value")]
    pub(crate) nearby: Option<Option<u64>>,
    /// Number of worker threads for --nearby; results do not depend on it [default: all cores]
    #[arg(long, requires = "nearby", value_parser = clap::value_parser!(u16).range(1..=256), help_heading = HEADING)]
    jobs: Option<u16>,
}

impl NearbyArgs {
    /// Checks that a failing timeline can be saved, before the work begins.
    pub(crate) fn check(&self) -> Result<(), Error> {
        self.nearby.map_or(Ok(()), |_| check_folder(".".as_ref()))
    }

    /// The pattern of the failures that every run of an application has, whatever its timeline. They would fail the check of each fix.
    /// The failure in question counts even if it matches.
    pub(super) fn unrelated_failures(&self, saved: &CoreFile) -> Option<String> {
        let checks_fix = self.nearby.is_some() && saved.is_failure();
        checks_fix.then(|| format!("{}: {SERVER_ERROR}: ", Category::Stuck))
    }

    /// Searches around `stored`, if that was asked for, and prints the result. Returns the status and the result as data.
    ///
    /// # Errors
    /// When a file cannot be written, or signal handlers cannot be installed.
    pub(super) fn run(
        &self,
        stored: &Stored<'_>,
        has_failed: bool,
        origin: &Origin,
        what: &SeedOrFile,
        out: &mut Out,
    ) -> Result<Option<(Status, Value)>, Error> {
        // The replay has the answer, unless the user asks how many runs fail.
        let Some(count) = self.nearby.filter(|count| count.is_some() || !has_failed) else { return Ok(None) };
        let settings = Settings { jobs: Workers { jobs: self.jobs }.count(), ..Settings::default() };
        signals::install(&settings.stop)?;

        let result = stored.search(count, &settings);
        let Recurrence { summary, conclusion, .. } = &result;
        print_counts(&result, stored.kind.is_some(), out);

        let file = stored.renew(&result, origin, &file_for(what))?;
        if let Some((run, path)) = result.failed.first().zip(file.as_ref()) {
            let (property, evidence) = (escaped(&run.first.property), escaped_lines(&run.first.evidence));
            say!(out, "  {}: {property}: {evidence}", run.first.category);
            out.command(format_args!("  reproduce: {}", reproduce_file(path)));
        }
        match conclusion.ending {
            _ if stored.struck.is_none() => {}
            Ending::Failed if result.failed_alike > 0 || stored.kind.is_none() => say!(out, "still fails"),
            Ending::Failed => say!(out, "still fails, but with another failure than the file records"),
            Ending::Passed => match &result.attempts {
                Some(attempts) => {
                    say!(out, "not found in {} of the pair", counted(attempts.count.held, "attempt"))
                }
                None => say!(out, "not found in {} that reached the place", counted(result.reached, "run")),
            },
            Ending::NotAPass => {
                say!(out, "undecided: this search does not show that the defect is fixed");
                let more_runs = if result.reached > 0 { ", or give `--nearby` a higher number" } else { "" };
                if result.attempts.is_some() {
                    say!(
                        out,
                        "  help: make both requests work one after the other, or check the fix with a campaign"
                    );
                } else if result.lacks_check {
                    say!(out, "  help: {}", result.search.check().cure());
                } else {
                    say!(out, "  help: check the fix with a campaign{more_runs}");
                }
            }
        }

        let mut value = json!({
            "runs": summary.runs,
            "reached": result.reached,
            "failed": result.failed.len(),
            "failed_alike": result.failed_alike,
            "known": result.known,
            "inconclusive": summary.failures.iter().filter(|run| !run.first.category.is_failure()).count(),
            "interrupted": summary.interrupted,
            "checks": summary.checks,
            "file": file,
        });
        if let Some(attempts) = &result.attempts {
            value["attempts"] = json!({ "needed": attempts.demand.attempts, "held": attempts.count.held });
        }
        Ok(Some((Status::of(conclusion.ending), value)))
    }
}

fn print_counts(result: &Recurrence, has_kind: bool, out: &mut Out) {
    let failed = result.failed.len() as u64;
    let remarks = [
        (has_kind && failed > 0).then(|| format!(", {} in the same way", grouped(result.failed_alike))),
        (result.known > 0).then(|| format!("; {} with a known failure", grouped(result.known))),
    ];
    let gaps = result.conclusion.gaps.iter().map(|gap| format!("; {gap}"));
    let remarks: String = remarks.into_iter().flatten().chain(gaps).collect();

    if let Some(AttemptSearch { demand, .. }) = &result.attempts {
        say!(out, "a fix must pass {}: {}", counted(demand.attempts, "attempt"), demand.reason);
    }
    if result.attempts.is_some() && result.summary.runs == 0 {
        result.conclusion.gaps.iter().for_each(|gap| say!(out, "  {gap}"));
    } else {
        say!(out, "nearby timelines: {} of {} fail{remarks}", grouped(failed), grouped(result.summary.runs));
    }
    result.conclusion.explanation(None).iter().for_each(|line| say!(out, "  {line}"));
}

/// In the working directory, since a corpus would take up a file beside the original.
fn file_for(what: &SeedOrFile) -> PathBuf {
    match what {
        SeedOrFile::Seed(seed) => format!("nearby-{seed}.json").into(),
        SeedOrFile::File(path) => renewed_name(path),
    }
}
