//! `replay --nearby`: runs timelines that are similar to one, so that a user can check a fix.
//!
//! Any change of a program changes the course of its runs, so one timeline can pass although the defect remains.
//! Not here: what is nearby (`Simulation::nearby`).

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use serde_json::{Value, json};
use sim_io::simulation::{Core, CoreTimeline};
use sim_runner::campaign::{self, FailedRun, Settings, Summary};
use sim_runner::conclusion::Evidence;
use sim_runner::scenario::{Scenario, run_in};
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Category, RunReport};

use crate::command::options::Workers;
use crate::files::timeline::{Origin, free_path};
use crate::files::{Kind, check_folder, save};
use crate::invocation::reproduce_file;
use crate::numbers::grouped;
use crate::out::{Out, escaped, escaped_lines};
use crate::progress::Progress;
use crate::seed_or_file::SeedOrFile;
use crate::status::{Error, Status};
use crate::{say, signals};

const HEADING: &str = "Checking a fix";

/// The number of nearby timelines that `replay` suggests.
pub(crate) const USUAL_COUNT: u64 = 200;

/// Options of `replay` for nearby timelines.
#[derive(Args, Clone, Default, Debug)]
pub(crate) struct NearbyArgs {
    /// Also run N timelines with the same faults, slightly shifted, and other seeds; save one that fails.
    #[arg(long, value_name = "N", conflicts_with = "plan", value_parser = clap::value_parser!(u64).range(1..=1_000_000_000), help_heading = HEADING)]
    pub(crate) nearby: Option<u64>,
    /// Number of worker threads for --nearby; results do not depend on it [default: all cores]
    #[arg(long, requires = "nearby", value_parser = clap::value_parser!(u16).range(1..=256), help_heading = HEADING)]
    jobs: Option<u16>,
}

impl NearbyArgs {
    /// Checks that a failing timeline can be saved, before the work begins.
    pub(crate) fn check(&self) -> Result<(), Error> {
        self.nearby.map_or(Ok(()), |_| check_folder(".".as_ref()))
    }

    /// Runs the timelines near `timeline`, if that was asked for, and prints how many fail. `kind` is the fingerprint of the
    /// failure in question. Returns the status and the result as data.
    ///
    /// # Errors
    /// When a file cannot be written, or signal handlers cannot be installed.
    pub(crate) fn run(
        &self,
        simulation: &Arc<Core>,
        timeline: &CoreTimeline,
        kind: Option<u64>,
        origin: &Origin,
        what: &SeedOrFile,
        out: &mut Out,
    ) -> Result<Option<(Status, Value)>, Error> {
        let Some(count) = self.nearby else { return Ok(None) };
        let settings = Settings { jobs: Workers { jobs: self.jobs }.count(), ..Settings::default() };
        signals::install(&settings.stop)?;
        let summary = run_all(simulation.clone(), timeline.clone(), kind, count, &settings);
        let is_alike = |run: &&FailedRun| Some(run.first.fingerprint()) == kind;
        // A known failure counts only if it is the one in question.
        let is_excused = |run: &&FailedRun| !is_alike(run) && simulation.known().contains(&run.first);
        let known = summary.failures.iter().filter(is_excused).count() as u64;
        let (runs, failed) = (summary.runs, summary.failed() - known);
        let inconclusive = runs - summary.failed() - summary.count(Category::Pass);
        let evidence = Evidence {
            has_failure: failed > 0,
            is_one_timeline: true,
            unfinished: Vec::from_iter(summary.interrupted.then(|| "interrupted".to_owned())),
            ..Evidence::of(&summary)
        };
        let conclusion = evidence.conclude();
        let alike = summary.failures.iter().filter(is_alike).count() as u64;
        let remarks = [
            (kind.is_some() && failed > 0).then(|| format!(", {} in the same way", grouped(alike))),
            (known > 0).then(|| format!("; {} with a known failure", grouped(known))),
        ];
        let gaps = conclusion.gaps.iter().map(|gap| format!("; {gap}"));
        let remarks: String = remarks.into_iter().flatten().chain(gaps).collect();
        say!(out, "nearby timelines: {} of {} fail{remarks}", grouped(failed), grouped(runs));
        conclusion.explanation(None).iter().for_each(|line| say!(out, "  {line}"));
        let mut file = None;
        let counted =
            || summary.failures.iter().filter(|run| run.first.category.is_failure() && !is_excused(run));
        if let Some(run) =
            counted().find(is_alike).or_else(|| counted().min_by_key(|run| run.first.category.rank()))
        {
            let nearby = simulation.nearby(timeline, run.seed);
            let path = free_path(simulation, &file_for(what), &|old| old.timeline() == nearby);
            let saved = origin.file_of_failure(simulation, nearby.clone(), &run.first)?;
            let saved = saved.unwrap_or_else(|| origin.file(simulation, nearby));
            save(&path, Kind::Timeline, &saved.to_text())?;
            let (property, evidence) = (escaped(&run.first.property), escaped_lines(&run.first.evidence));
            say!(out, "  {}: {property}: {evidence}", run.first.category);
            say!(out, "  reproduce: {}", reproduce_file(&path));
            file = Some(path.display().to_string());
        } else if !summary.interrupted {
            say!(
                out,
                "  this is evidence of a fix only if the same command finds failures in the program without it"
            );
        }
        let value = json!({
            "runs": runs,
            "failed": failed,
            "failed_alike": alike,
            "known": known,
            "inconclusive": inconclusive,
            "interrupted": summary.interrupted,
            "checks": summary.checks(),
            "file": file,
        });
        Ok(Some((Status::of(conclusion.ending), value)))
    }
}

/// In the summary, the number of each timeline stands in place of its seed.
fn run_all(
    simulation: Arc<Core>,
    timeline: CoreTimeline,
    kind: Option<u64>,
    count: u64,
    settings: &Settings,
) -> Summary {
    let lacks_operations = timeline.config.operations == 0 && simulation.config(timeline.seed).operations > 0;
    let run_one = move |number: u64, context: &RunContext| {
        let mut report = run_in(&*simulation, &simulation.nearby(&timeline, number), context);
        if lacks_operations {
            // Shrinking has shown that the failure needs no operation.
            report.findings.excuse_idleness();
        }
        if report.findings.are_all_known() {
            // Another known failure must not hide the one in question.
            report.findings.mark_known(&|failure| {
                Some(failure.fingerprint()) != kind && simulation.known().contains(failure)
            });
        }
        RunReport { seed: number, ..report }
    };
    let mut progress = Progress::of_seeds(count, false);
    let summary = campaign::run_confirmed(run_one, 0..count, settings, |_, summary| {
        let failed = || format!("{} fail", grouped(summary.failed()));
        let line = || format!("{} of {} run, {}", grouped(summary.runs), grouped(count), failed());
        progress.show(summary.runs, failed, line);
    });
    progress.finish();
    summary
}

/// In the working directory, since a corpus would take up a file beside the original.
fn file_for(what: &SeedOrFile) -> PathBuf {
    let name = match what {
        SeedOrFile::Seed(seed) => seed.to_string(),
        SeedOrFile::File(path) => path.file_stem().unwrap_or_default().to_string_lossy().into_owned(),
    };
    PathBuf::from(format!("nearby-{name}.json"))
}
