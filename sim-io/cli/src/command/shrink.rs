//! `shrink`: finds the smallest run with the same failure as a seed or a timeline file, and explains it.
//!
//! Not here: the search, and saving its result (`shrinking.rs`).

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use clap::Args;
use serde_json::json;
use sim_io::diagnoser::causes::Part;
use sim_runner::conclusion::{Ending, Evidence};
use sim_runner::overrun::{self, Cutoff};
use sim_runtime::verdict::{Category, RunReport};

use super::certainty;
use super::options::{ResultFile, Workers, heading};
use super::shrinking::{Explained, NoFailure, Size, Start, Target, USUAL_TIME, settings, shrink_to};
use super::time_limit::Deadline;
use crate::configured::Configured;
use crate::files::timeline::{CoreFile, free_path};
use crate::files::{Kind, Outputs, write_json, write_text};
use crate::out::{Out, escaped, print_error};
use crate::report::comparison::SIMULATOR_CHANGED;
use crate::report::run::tell_briefly;
use crate::seed_or_file::{SeedOrFile, is_json};
use crate::seeds::duration;
use crate::signals;
use crate::status::{Error, Status};

/// No command fits in less. Such a time asks for an explanation without a search, so it limits only the reductions.
const SHORTEST_LIMIT: Duration = Duration::from_secs(1);

/// The options of `shrink`.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub(crate) struct ShrinkOptions {
    /// Seed, or timeline file.
    #[arg(value_name = "SEED|FILE.json")]
    pub(crate) what: SeedOrFile,
    /// Save the shrunk timeline in this file [default: shrunk-SEED.json]
    #[arg(long, value_name = "FILE.json", value_parser = a_file, help_heading = heading::OUTPUT)]
    pub(crate) out: Option<PathBuf>,
    /// Write the shrunk run as an HTML page, to look at and to search; `-` is standard output.
    #[arg(long, value_name = "FILE", help_heading = heading::OUTPUT)]
    pub(crate) html: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) workers: Workers,
    #[command(flatten)]
    pub(crate) result: ResultFile,
    /// End the whole command after about this time, and keep the smallest run so far.
    #[arg(long, value_name = "DURATION", value_parser = duration, default_value = USUAL_TIME)]
    time: Option<Duration>,
}

/// `replay` reads timelines from files only.
fn a_file(text: &str) -> Result<PathBuf, String> {
    if is_json(Path::new(text)) {
        Ok(text.into())
    } else {
        Err("expected a file named *.json, not another name or standard output".to_owned())
    }
}

impl ShrinkOptions {
    /// Shrinks a seed or a file.
    ///
    /// # Errors
    /// When the timeline passes, or a file cannot be read or written.
    #[expect(clippy::disallowed_methods, reason = "the duration is real time")]
    pub(crate) fn run(&self, program: &Configured<'_>, out: &mut Out) -> Result<Status, Error> {
        let time = self.time;
        let mut deadline = Deadline::begin(time.filter(|time| *time >= SHORTEST_LIMIT))?;
        // An interrupt keeps the best so far, from the beginning.
        let settings = settings(self.workers.jobs, None);
        signals::install(&settings.stop)?;
        let mut outputs = Outputs::default();
        let json_file = outputs.open(self.result.json.as_deref(), Kind::Result)?;
        let page = outputs.open(self.html.as_deref(), Kind::Page)?;
        let (simulation, start, origin) = program.timeline_of(&self.what, &mut outputs)?;
        let (simulation, seed) = (Arc::new(simulation), start.timeline().seed);
        let usual = PathBuf::from(format!("shrunk-{seed}.json"));
        let file = self.out.clone().unwrap_or_else(|| free_path(&simulation, &usual, &|old| *old != start));
        outputs.open(Some(&file), Kind::Timeline)?;
        deadline.end_preparation();
        let began = Instant::now();
        let before = Size::of(&start.timeline());
        let result = shrink_to(
            &simulation,
            Start { timeline: &start.timeline(), origin: &origin, shortcut: program.conventions.shortcut },
            &settings,
            time,
            Target::File(&file),
            false,
            out,
        )?;
        let Explained { shrunk, story, runs, holds, causes, .. } = match result {
            Ok(explained) => explained,
            Err(_) if settings.stop.load(Ordering::Relaxed) => {
                print_error("interrupted: no run has failed yet, so nothing is saved");
                return Ok(Status::NotAPass);
            }
            Err(NoFailure(report)) => return self.end_without_failure(program, &start, report.as_deref()),
        };
        let recorded = start.expected.as_ref().map(|expected| expected.verdict);
        if shrunk.failure.category == Category::Hung && recorded.is_some_and(|it| it != Category::Hung) {
            print_error("error: the run has hung, so the recorded failure was not shrunk");
            print_error("help: if the machine is only busy, set SIM_HUNG_AFTER to more seconds");
            return Ok(Status::NotAPass);
        }
        let wall_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        let mut certainty_as_json = None;
        if let Some(story) = story {
            let found = certainty::search(&simulation, &shrunk.timeline, time, &settings.stop)?;
            certainty_as_json = found.as_ref().map(certainty::to_json);
            let story = story.with_certainty(found);

            // The steps of threads say nothing about a time or a random value.
            if causes.is_empty()
                || causes
                    .iter()
                    .any(|cause| [Part::Threads, Part::Tasks, Part::Lateness].contains(&cause.part))
            {
                tell_briefly(&story, out);
            }
            let state = if shrunk.timeline == start.timeline() { "" } else { ", shrunk" };
            write_text(page, || story.page(&format!("{}, seed {seed}{state}", simulation.name())))?;
        } else if page.is_some() {
            print_error("warning: no time was left for the page; `replay --html` writes it");
        }
        program.print_offer(&simulation, &shrunk.failure, out);
        let mut value = json!({
            "seed": seed,
            "verdict": shrunk.failure.category.name(),
            "property": shrunk.failure.property,
            "before": before,
            "after": Size::of(&shrunk.timeline),
            "tried": shrunk.tried,
            "runs": runs,
            "complete": !shrunk.interrupted,
            "wall_ms": wall_ms,
            "file": file,
        });
        if let Some(certainty) = certainty_as_json {
            value["certainty"] = certainty;
        }
        if let [before @ (1..), after] = holds {
            (value["before"]["holds"], value["after"]["holds"]) = (before.into(), after.into());
        }
        if !causes.is_empty() {
            value["causes"] =
                causes.iter().map(|cause| json!({ "part": cause.part, "text": cause.words })).collect();
        }
        if let Some(occurrence) = causes.iter().find_map(|cause| cause.can_happen) {
            value["can_happen"] = json!(occurrence);
        }
        write_json(json_file, || value)?;
        Ok(Status::Failed)
    }

    /// Says why `start` was not shrunk. `report` is that of its run.
    fn end_without_failure(
        &self,
        program: &Configured<'_>,
        start: &CoreFile,
        report: Option<&RunReport>,
    ) -> Result<Status, Error> {
        if overrun::is_past(Cutoff::Saving) {
            print_error("not a pass: no run has failed within `--time`, so nothing is saved");
            return Ok(Status::NotAPass);
        }
        program.check_preparation_of(&self.what)?;

        let what = &self.what;
        let report = report
            .ok_or_else(|| Error::new(format!("nothing to shrink: {what} has ended without a verdict")))?;
        if start.is_failure() && start.simulator_changed() {
            return Err(Error::new(format!(
                "nothing to shrink: {what} does not fail, but {SIMULATOR_CHANGED}"
            )));
        }

        let conclusion = Evidence::of_run(report).conclude();
        if conclusion.ending == Ending::NotAPass {
            print_error(&format!("not a pass: {what} is undecided, and only a failure can be shrunk"));
            for line in conclusion.gaps.iter().chain(&conclusion.explanation(None)) {
                print_error(&format!("  {}", escaped(line)));
            }
            print_error("help: `replay` shows the run");
            return Ok(Status::NotAPass);
        }

        Err(Error::Passes(what.clone()))
    }
}
