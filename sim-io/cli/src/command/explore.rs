//! `explore`: searches for failures guided by coverage.
//!
//! Findings are saved as timelines, for `replay` and `shrink`, and printed with the edits that led to them.
//!
//! Not here: the search (`sim_runner::explore`).

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use clap::Args;
use serde_json::{Value, json};
use sim_io::nemesis::Plan;
use sim_io::simulation::{Core, CoreConfig};
use sim_runner::conclusion::{Ending, Evidence, HALF_PER_MILLION};
use sim_runner::explore::{self, Change, Edit, EditScript, Exploration, Explored, Settings};
use sim_runner::known::{self, KnownFailures};
use sim_runner::scenario::Scenario;
use sim_runtime::condition::Set;
use sim_runtime::verdict::Category;
use sim_runtime::words::counted;
use sim_world::nemesis::PlanEdit;

use super::finds::Finds;
use super::options::{ResultFile, heading};
use super::shrinking;
use super::time_limit::{self, Deadline};
use crate::configured::Configured;
use crate::files::{Kind, Outputs, write_json};
use crate::invocation::reproduce_file;
use crate::out::{Out, escaped, print_error};
use crate::report::failures::known_mark;
use crate::seed_or_file::SeedOrFile;
use crate::seeds::duration;
use crate::status::{Error, Status};
use crate::{say, signals, watch};

type Finding = explore::Finding<CoreConfig, Plan>;

const LIMITS: &str = "Limits";

/// The options of `explore`.
#[derive(Args, Clone, Debug)]
#[group(skip)]
pub(crate) struct ExploreOptions {
    /// Seed for the random choices of the search.
    #[arg(long, default_value_t = 0, help_heading = heading::SEARCH)]
    pub(crate) seed: u64,
    /// Seed of the first root, a run without changes at which the search begins; the next roots use the seeds after it.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=1_000_000_000_000), help_heading = heading::SEARCH)]
    pub(crate) first_root: u64,
    /// Maximum number of roots.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..=1_000_000_000), help_heading = LIMITS)]
    pub(crate) roots: u64,
    /// Stop after this many successive roots without a new state.
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u64).range(1..), help_heading = LIMITS)]
    pub(crate) plateau: u64,
    /// Maximum number of runs.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(1..), help_heading = LIMITS)]
    pub(crate) runs: u64,
    /// Number of worker threads; results do not depend on it [default: all cores]
    #[arg(long, visible_alias = "jobs", value_parser = clap::value_parser!(u16).range(1..=256))]
    pub(crate) workers: Option<u16>,
    /// Maximum number of runs for each root, including itself.
    #[arg(long, default_value_t = Exploration::default().max_runs_per_seed, value_parser = clap::value_parser!(u64).range(1..), help_heading = heading::SEARCH)]
    pub(crate) runs_per_root: u64,
    /// Number of runs started from a state each time it is selected.
    #[arg(long, default_value_t = Exploration::default().branching_factor, value_parser = clap::value_parser!(u32).range(1..=1_000), help_heading = heading::SEARCH)]
    pub(crate) branching: u32,
    /// Maximum number of states kept as starting points.
    #[arg(long, default_value_t = Exploration::default().max_frontier, help_heading = heading::SEARCH)]
    pub(crate) frontier: usize,
    /// Maximum number of changes to the timeline of a root.
    #[arg(long, default_value_t = Exploration::default().max_edits, help_heading = heading::SEARCH)]
    pub(crate) recipe: usize,
    /// Step limit per run; runs that reach it are never reported as failures.
    #[arg(long, default_value_t = Settings::default().most_steps, value_parser = clap::value_parser!(u64).range(1..), help_heading = LIMITS)]
    pub(crate) steps: u64,
    /// Abort the search after this time, for example 10m, with exit status 3.
    #[arg(long, value_name = "DURATION", value_parser = duration, help_heading = LIMITS)]
    pub(crate) time: Option<Duration>,
    /// Stop at the first finding.
    #[arg(long, help_heading = LIMITS)]
    pub(crate) fail_fast: bool,
    /// Save the timelines of findings in this folder; existing files are kept.
    #[arg(long, value_name = "FOLDER", default_value = "explored", help_heading = heading::FAILURES)]
    pub(crate) out: PathBuf,
    /// Shrink each finding and save it as *-shrunk.json in the same folder.
    #[arg(long, help_heading = heading::FAILURES)]
    pub(crate) shrink: bool,
    #[command(flatten)]
    pub(crate) result: ResultFile,
    /// Print findings only.
    #[arg(long, help_heading = heading::OUTPUT)]
    pub(crate) quiet: bool,
}

impl ExploreOptions {
    fn settings(&self) -> Settings {
        let usual = Exploration::default();
        Settings {
            exploration: Exploration {
                workers: self.workers.map_or(usual.workers, usize::from),
                max_runs_per_seed: self.runs_per_root,
                branching_factor: self.branching,
                max_frontier: self.frontier,
                max_edits: self.recipe,
            },
            seed: self.seed,
            first_root: self.first_root,
            max_roots: self.roots,
            plateau_roots: self.plateau,
            max_runs: self.runs,
            most_steps: self.steps,
            stops_at_first: self.fail_fast,
            ..Settings::default()
        }
    }

    /// Explores and prints the findings.
    ///
    /// # Errors
    /// When a file cannot be written, or signal handlers cannot be installed.
    pub(crate) fn run(&self, program: &Configured<'_>, out: &mut Out) -> Result<Status, Error> {
        watch::set_quiet(self.quiet);
        let mut outputs = Outputs::default();
        let file = outputs.open(self.result.json.as_deref(), Kind::Result)?;
        outputs.folder(&self.out)?;
        let mut settings = self.settings();
        signals::install(&settings.stop)?;
        let mut deadline = Deadline::begin(self.time)?;
        let scenario = Arc::new(program.build_for_seeds(&mut outputs)?);
        deadline.end_preparation();
        settings.deadline = time_limit::time_left();
        let origin = program.origin();
        let mut on_round = |known: &Explored<CoreConfig, Plan>| {
            const EVERY_ROUNDS: usize = 50;
            if !self.quiet && known.frontier.len().is_multiple_of(EVERY_ROUNDS) {
                let (runs, states) = (counted(known.runs, "run"), counted(known.states, "state"));
                print_error(&format!(
                    "{runs}, {states}, {}",
                    counted(known.findings.len() as u64, "finding")
                ));
            }
        };
        let mut finds = Finds::new(&scenario, &origin, &self.out);
        let (explored, whole_runs) =
            explore::explore_observed(&scenario, &settings, &mut on_round, &mut |timeline, found| {
                finds.add("the search", timeline, found)
            });
        let is_new = |finding: &Finding| !scenario.known().contains(&finding.failure);
        let mut files = Vec::new();
        for (at, finding) in explored.findings.iter().enumerate() {
            files.push(keep(&mut finds, &scenario, at, finding, out)?);
            program.print_offer(&scenario, &finding.failure, out);
            if let Some(advice) = program.conventions.advice(&finding.failure).filter(|_| is_new(finding)) {
                say!(out, "{}", known::advice_line(&advice));
            }
        }
        finds.finish();
        let cut_short = report_known(scenario.known(), &explored, out);
        if !files.is_empty() {
            let folder = escaped(&self.out.display().to_string());
            say!(out, "{} saved in {folder}", counted(files.len() as u64, "timeline"));
        }
        if !self.quiet {
            explored.lines(&scenario.asserting()).iter().for_each(|line| say!(out, "{line}"));
        }
        if self.shrink {
            // A signal that ended the search ends shrinking, too.
            let stop = settings.stop.clone();
            let settings = sim_runner::shrink::Settings { stop, ..shrinking::settings(self.workers, None) };
            // A run that hangs would hang again, and take this process with it.
            let is_shrunk = |finding: &Finding| finding.failure.category != Category::Hung && is_new(finding);
            for (finding, file) in
                explored.findings.iter().zip(&files).filter(|(finding, _)| is_shrunk(finding))
            {
                if settings.stop.load(Ordering::Relaxed) {
                    break;
                }
                _ = shrinking::shrink_to(
                    &scenario,
                    shrinking::Start {
                        timeline: &finding.timeline,
                        origin: &origin,
                        shortcut: program.conventions.shortcut,
                    },
                    &settings,
                    None,
                    shrinking::Target::Beside(file),
                    self.quiet,
                    out,
                )?;
            }
        }

        let evidence = Evidence {
            has_failure: explored.findings.iter().any(is_new),
            idle_allowed_per_million: HALF_PER_MILLION,
            cut_short,
            unfinished: Vec::from_iter(unfinished_work(&explored).map(str::to_owned)),
            ..Evidence::of(&whole_runs)
        };
        let conclusion = evidence.conclude();
        if !self.quiet {
            crate::report::checks::print_table(&whole_runs.checks, out);
        }
        program.explanation(&scenario, &conclusion).iter().for_each(|line| say!(out, "{line}"));
        match conclusion.ending {
            Ending::Passed if !self.quiet => {
                let new = if explored.findings.is_empty() { "" } else { "new " };
                say!(out, "no {new}failure in {}", counted(explored.runs, "run"));
            }
            Ending::NotAPass => say!(out, "not a pass: {}", conclusion.gaps.join("; ")),
            Ending::Passed | Ending::Failed => {}
        }

        let mut value = as_json(&explored, &scenario, &files);
        value["checks"] = json!(whole_runs.checks);
        write_json(file, || value)?;
        Ok(Status::of(conclusion.ending))
    }
}

fn unfinished_work(explored: &Explored<CoreConfig, Plan>) -> Option<&'static str> {
    if explored.stopped.is_abort() {
        return Some(explored.stopped.why());
    }
    (explored.pruned == explored.runs).then_some("every run reached the limit of steps")
}

/// Prints how often each pattern has matched. Returns the runs that were cut short: a search follows no run beyond its failure.
fn report_known(known: &KnownFailures, explored: &Explored<CoreConfig, Plan>, out: &mut Out) -> u64 {
    let runs = |holds: &dyn Fn(&Finding) -> bool| -> u64 {
        explored.findings.iter().filter(|finding| holds(finding)).map(|finding| finding.times).sum()
    };
    for pattern in known.of_failures() {
        let matched = runs(&|finding| known.matches(pattern, &finding.failure));
        if matched > 0 || explored.stopped != explore::Stopped::Finding {
            say!(out, "{}", known::count_line(pattern, matched));
        }
        let kinds = explored.findings.iter().filter(|finding| known.matches(pattern, &finding.failure));
        known::several_kinds(pattern, kinds.map(|it| it.failure.fingerprint()))
            .inspect(|line| say!(out, "{line}"));
    }
    runs(&|finding| known.contains(&finding.failure))
}

/// Saves the timeline of a finding and prints a summary.
fn keep(
    finds: &mut Finds<'_>,
    simulation: &Core,
    at: usize,
    finding: &Finding,
    out: &mut Out,
) -> Result<PathBuf, Error> {
    let Finding { failure, root, edits, runs_before, times, .. } = finding;
    let path =
        finds.keep(&format!("{:016x}-{root}.json", failure.fingerprint()), &finding.timeline, failure)?;
    let number = at + 1;
    let evidence = escaped(&failure.evidence);
    let mark = known_mark(simulation.known().matching(failure));
    say!(out, "finding {number}: {mark}{}: {}: {evidence}", failure.category, escaped(&failure.property));
    let (after, met) = (counted(*runs_before, "run"), counted(*times, "time"));
    say!(out, "  after {after}, found {met}; root {root}");
    if !edits.0.is_empty() {
        say!(out, "  changes to the root: {}", in_words(edits));
    }
    crate::report::run::print_reproduction(&SeedOrFile::File(path.clone()), &[], out);
    Ok(path)
}

/// What a search has changed in the timeline of a seed.
fn in_words(edits: &EditScript) -> String {
    let following = |nth: usize| match nth {
        0 => "the next fault".to_owned(),
        _ => format!("the next fault but {nth}"),
    };
    let change = |change: &Change| match change {
        Change::Condition { condition, set: Set::Disabled, .. } => format!("nothing more of `{condition}`"),
        Change::Condition { condition, .. } => format!("other values of `{condition}`"),
        Change::Plan(edit) => match serde_json::from_value(edit.clone()) {
            Ok(PlanEdit::Insert(fault)) => format!("one more fault ({})", fault.action.name()),
            Ok(PlanEdit::Remove { nth }) => format!("without {}", following(nth)),
            Ok(PlanEdit::Move { nth, delay_us }) => {
                format!("{} begins {} ms later", following(nth), delay_us / 1_000)
            }
            Ok(PlanEdit::Redraw { .. }) => "other faults from then on".to_owned(),
            Err(_) => edit.to_string(),
        },
    };
    let edit = |Edit { after, changes }: &Edit| {
        let changes: Vec<_> = changes.iter().map(change).collect();
        format!("after {after}: {}", changes.join(", "))
    };
    edits.0.iter().map(edit).collect::<Vec<_>>().join("; ")
}

fn as_json(explored: &Explored<CoreConfig, Plan>, simulation: &Core, files: &[PathBuf]) -> Value {
    let finding = |(finding, file): (&Finding, &PathBuf)| {
        let Finding { root, edits, failure, runs_before, times, .. } = finding;
        json!({
            "timeline": file,
            "verdict": failure.category.name(),
            "property": failure.property,
            "known": simulation.known().matching(failure),
            "runs_before": runs_before,
            "times": times,
            "root": root,
            "recipe": edits,
            "fingerprint": format!("{:016x}", failure.fingerprint()),
            "reproduce": reproduce_file(file),
        })
    };
    let root = |root: &explore::RootReport| {
        json!({
            "seed": root.seed,
            "runs": root.runs,
            "virtual_ms": (root.virtual_ns / 1_000_000) as u64,
            "new": root.fresh,
            "failed": root.failed,
        })
    };
    json!({
        "roots": explored.roots.len(),
        "by_root": explored.roots.iter().map(root).collect::<Vec<_>>(),
        "runs": explored.runs,
        "virtual_ms": (explored.virtual_ns / 1_000_000) as u64,
        "states": explored.states,
        "near_misses": explored.near_misses,
        "assertion_steps": explored.assertion_steps,
        "findings": explored.findings.iter().zip(files).map(finding).collect::<Vec<_>>(),
        "first_hits": explored.first_hits.iter().map(|hit| {
            json!({ "site": hit.site.to_string(), "root": hit.root, "run": hit.run })
        }).collect::<Vec<_>>(),
        "unreached": explored.assertions.gaps(&simulation.asserting()),
        "limits_met": explored.assertions.limits_met(),
        "frontier": explored.frontier,
        "evicted": explored.evicted,
        "pruned": explored.pruned,
        "dropped": explored.dropped,
        "stopped": explored.stopped.why(),
    })
}

#[cfg(test)]
mod tests {
    use sim_runner::explore::TracePoint;
    use sim_runtime::NodeId;

    use super::*;

    #[test]
    fn changes_are_told_in_words() {
        let after = TracePoint { node: NodeId(2), moment: "vote granted".to_owned(), ordinal: 3 };
        let plan = |edit| Change::Plan(serde_json::to_value(edit).expect("plain data"));
        let changes = vec![plan(PlanEdit::Remove { nth: 0 }), plan(PlanEdit::Redraw { seed: 7 })];
        assert_eq!(
            in_words(&EditScript(vec![Edit { after, changes }])),
            "after n2's \"vote granted\" number 3: without the next fault, other faults from then on"
        );
    }
}
