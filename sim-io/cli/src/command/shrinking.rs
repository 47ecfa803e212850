//! Reduces a failing timeline to the smallest one with the same failure, and saves it.
//!
//! ```text
//!   shrink, until the end, the time limit or a signal ──► save ──► explain, run once more for milestones ──► save again
//! ```
//!
//! Invariant: the best timeline so far is saved as soon as a signal is noticed, without another run.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use serde::Serialize;
use sim_io::diagnoser::causes::{Cause, shrink_to_causes};
use sim_io::nemesis::Plan;
use sim_io::simulation::{Core, CoreConfig, CoreTimeline, ENDLESS_OPERATIONS, SimulationConfig};
use sim_io::story::{Limit, Story, Style};
use sim_runner::interruption::is_overdue;
use sim_runner::overrun::{self, Cutoff};
use sim_runner::shrink::{Settings, Shrunk, Watch};
use sim_runtime::verdict::{Category, Failure, RunReport};
use sim_runtime::words::counted;
use sim_world::circumstances::Circumstances;
use sim_world::holds;

use super::time_limit;
use crate::background::Background;
use crate::files::failed::FirstRule;
use crate::files::outcome::{ShrunkRun, further_failures};
use crate::files::timeline::{CoreFile, Origin, free_path};
use crate::files::{self, Kind};
use crate::invocation::{command_line, reproduce_file};
use crate::out::{Out, escaped, escaped_lines, print_error};
use crate::progress::Progress;
use crate::report::evidence::folded;
use crate::report::failures::print_further;
use crate::say;
use crate::seed_or_file::SeedOrFile;
use crate::shortcut::{ExplainedRun, Shortcut, Shortened};
use crate::status::{Error, note_find};

/// The default of the options that limit the time for shrinking one failure.
pub(super) const USUAL_TIME: &str = "10m";

type ShrunkTimeline = Shrunk<CoreConfig, Plan>;

/// The part of a story that a summary has.
struct Beginning {
    lines: Vec<String>,
    /// Whether they take the place of the evidence.
    has_evidence: bool,
}

impl Beginning {
    fn of(story: &Story) -> Self {
        Self { lines: story.summary_lines(), has_evidence: story.summary_has_evidence() }
    }

    fn print(&self, out: &mut Out) {
        for line in &self.lines {
            // A path that is broken cannot be opened.
            out.verbatim(format!("  {}", escaped(line)));
        }
    }
}

/// A property that has the name of its verdict is not repeated.
fn print_headline(seed: u64, Failure { category, property, .. }: &Failure, out: &mut Out) {
    if *property == category.to_string() {
        say!(out, "seed {seed}: {category}");
    } else {
        say!(out, "seed {seed}: {category}: {}", escaped(property));
    }
}

/// The result of shrinking one failure.
pub(super) struct Explained {
    pub(super) shrunk: ShrunkTimeline,
    /// `None` if a signal has left no time for it.
    pub(super) story: Option<Story>,
    /// Where it is saved.
    pub(super) file: PathBuf,
    /// The runs of the search and of the explanation.
    pub(super) runs: u64,
    /// The evidence of the failure, after that of the rule that was broken first.
    evidence: String,
    /// Where the evidence of the failure itself begins, if a rule precedes it.
    harm_start: Option<usize>,
    /// The other failures of the shrunk run, or else of the original one.
    also: Vec<String>,
    /// The holds of threads before and after.
    pub(super) holds: [u64; 2],
    /// Only the failure of a test command has them.
    pub(super) causes: Vec<Cause>,
}

impl Explained {
    /// For the result of a campaign.
    pub(super) fn in_words(&self) -> ShrunkRun {
        let story = self.story.as_ref();
        ShrunkRun {
            file: self.file.clone(),
            runs: self.runs,
            is_complete: !self.shrunk.interrupted,
            size: Size::of(&self.shrunk.timeline).to_string(),
            evidence: self.evidence.clone(),
            also: self.also.clone(),
            faults: story.map(Story::faults).unwrap_or_default(),
            explanation: story
                .map(|story| story.lines(Limit::default(), Style::default()))
                .unwrap_or_default(),
        }
    }
}

/// A timeline to shrink.
#[derive(Copy, Clone)]
pub(super) struct Start<'a> {
    pub(super) timeline: &'a CoreTimeline,
    pub(super) origin: &'a Origin,
    pub(super) shortcut: Option<Shortcut>,
}

/// Where a shrunk timeline is saved.
#[derive(Copy, Clone)]
pub(super) enum Target<'a> {
    File(&'a Path),
    /// X.json stands for X-shrunk.json. That gets a number if it has another timeline, since it may be part of a corpus.
    Beside(&'a Path),
}

impl Target<'_> {
    fn file(self, simulation: &Core, may_replace: &dyn Fn(&CoreFile) -> bool) -> PathBuf {
        match self {
            Self::File(file) => file.to_owned(),
            Self::Beside(file) => {
                let name = file.file_stem().unwrap_or_default().to_string_lossy();
                free_path(simulation, &file.with_file_name(format!("{name}-shrunk.json")), may_replace)
            }
        }
    }
}

/// The result for a timeline that has not failed. It has the report, unless a signal or `--time` has left no time for the run.
pub(super) struct NoFailure(pub(super) Option<Box<RunReport>>);

/// Shrinks `start` for at most `time`, saves the result at `target` and prints a summary. `settings.stop` is set by signals.
///
/// # Errors
/// When the file cannot be written.
#[expect(clippy::disallowed_methods, reason = "limits are about real time")]
pub(super) fn shrink_to(
    simulation: &Arc<Core>,
    Start { timeline: start, origin, shortcut }: Start<'_>,
    settings: &Settings,
    time: Option<Duration>,
    target: Target<'_>,
    quiet: bool,
    out: &mut Out,
) -> Result<Result<Explained, NoFailure>, Error> {
    // Announcements would be about runs that the user cannot repeat.
    crate::watch::set_quiet(true);
    if let Some(shortcut) = shortcut.filter(|shortcut| (shortcut.applies)(simulation, start)) {
        let runs = Arc::<AtomicU64>::default();
        match take(shortcut, simulation.counting_runs(runs.clone()), (origin, start), quiet)? {
            Some(Shortened::Done(run)) => {
                note_find();
                return save_shortened(
                    simulation,
                    start,
                    shortcut.goal,
                    *run,
                    runs.load(Ordering::Relaxed),
                    target,
                    out,
                )
                .map(Ok);
            }
            Some(Shortened::NoFailure(report)) => return Ok(Err(NoFailure(Some(report)))),
            None => return Ok(Err(NoFailure(None))),
            Some(Shortened::Impossible) => {}
        }
    }

    // The last quarter of the command's time is for the explanation.
    let time = time.into_iter().chain(time_limit::time_left().map(|left| left - left / 4)).min();
    let file = &target.file(simulation, &|_| false);
    let (began, watch, stop) = (Instant::now(), Arc::new(Watch::default()), Arc::<AtomicBool>::default());
    let save = |saved: &CoreFile| files::save(file, Kind::Timeline, &saved.encoded(simulation));
    let save_best = || {
        let Some((best, report)) = watch.best() else { return Ok(None) };
        note_find();
        save(&origin.file_of_run(simulation, best.timeline.clone(), &report)).map(|()| Some(best))
    };
    let is_signalled = || settings.stop.load(Ordering::Relaxed);

    let shrinking = {
        let (simulation, timeline, watch) = (simulation.clone(), start.clone(), watch.clone());
        let settings = Settings { stop: stop.clone(), ..settings.clone() };
        Background::start(move || shrink_to_causes(&simulation, timeline, &settings, &watch))?
    };
    let mut progress = Progress::endless(quiet);
    let mut has_ended = shrinking.wait_while(|| {
        if let Some((best, report)) = watch.best() {
            let size = || match (best.timeline.config.processes, best.timeline.config.operations) {
                (0, 0) => counted(report.coverage.get(holds::COUNTER), "preemption"),
                _ => Size::of(&best.timeline).to_string(),
            };
            let line = || format!("shrinking: {}, {}", counted(best.tried, "run"), size());
            progress.show(best.tried, line, line);
        } else {
            let line = || format!("repeating the failure of seed {}", start.seed);
            progress.show(0, line, line);
        }
        stop.store(is_signalled() || time.is_some_and(|time| began.elapsed() >= time), Ordering::Relaxed);
        !is_signalled()
    });
    if !has_ended {
        stop.store(true, Ordering::Relaxed);
        save_best()?;
        has_ended = shrinking.wait_while(|| !is_overdue());
    }
    let (interrupted, causes) = match has_ended.then(|| shrinking.finish()) {
        Some(Some((shrunk, causes))) => (shrunk.interrupted, causes),
        _ => (!has_ended, Vec::new()),
    };
    let cut_short = match (interrupted, is_signalled()) {
        (false, _) => "",
        (true, true) => " (interrupted)",
        (true, false) => " (time limit reached)",
    };
    let Some(best) = save_best()? else {
        progress.finish();
        if overrun::is_past(Cutoff::Saving) {
            print_error(&format!("seed {} is not shrunk: its run did not end within `--time`", start.seed));
        }
        return Ok(Err(NoFailure(watch.first_report().cloned().map(Box::new))));
    };
    let mut shrunk = Shrunk { interrupted, ..best };

    let further_runs = Arc::<AtomicU64>::default();
    let preview = Arc::<Mutex<Option<Beginning>>>::default();
    let explaining = {
        let preview = time_limit::time_left().map(|_| preview.clone());
        let category = shrunk.failure.category;
        let simulation = simulation.counting_runs(further_runs.clone());
        let (timeline, origin) = (shrunk.timeline.clone(), origin.clone());
        Background::start(move || {
            let (timeline, report, story) = match preview {
                Some(preview) => simulation.tell_shrunk_with_previews(&timeline, &|report, story| {
                    let beginning = (report.findings.category() == category).then(|| Beginning::of(story));
                    *preview.lock().expect("no holder panics") = beginning;
                }),
                None => simulation.tell_shrunk(&timeline),
            };
            let saved = origin.file(&simulation, timeline).surveyed(&simulation, &origin.watch);
            (saved.without_refuted_lead(&simulation), report, story)
        })?
    };
    let is_explained = explaining.wait_while(|| {
        let line = || format!("saved {}; explaining the failure", escaped(&file.display().to_string()));
        progress.show(shrunk.tried, line, line);
        !is_overdue()
    });
    progress.finish();
    // A recorded run is slower, and can hang by real time where the others have not.
    let explained = is_explained.then(|| explaining.finish()).filter(|(saved, report, _)| {
        let verdicts = [saved.expected.as_ref().map(|it| it.verdict), Some(report.findings.category())];
        shrunk.failure.category == Category::Hung || !verdicts.contains(&Some(Category::Hung))
    });
    let is_explained = explained.is_some();
    if let Some((saved, report, _)) = &explained {
        save(saved)?;
        shrunk.timeline = saved.timeline();
        shrunk.failure = report.findings.first().cloned().unwrap_or(shrunk.failure);
    }
    // A command that is repeated adds no second file with the same timeline.
    let same = target.file(simulation, &|old| old.timeline() == shrunk.timeline);
    let file = if same != *file && same.exists() {
        std::fs::rename(file, &same).map_err(|error| Error::Write(same.clone(), error))?;
        &same
    } else {
        file
    };
    let report = explained.as_ref().map(|(_, report, _)| report.clone()).or_else(|| Some(watch.best()?.1));
    let holds =
        [watch.first_report(), report.as_ref()].map(|it| it.map_or(0, |it| it.coverage.get(holds::COUNTER)));
    let Failure { property, evidence, .. } = &shrunk.failure;
    let first_rule = report.as_ref().and_then(|report| FirstRule::of(&report.findings));
    let harm_start = first_rule.as_ref().and_then(|rule| rule.harm_start(property));
    let evidence = first_rule.map_or_else(|| evidence.clone(), |rule| rule.before(property, evidence));
    let mut also = report.map(|report| further_failures(&report.findings)).unwrap_or_default();
    if let Some(first) = watch.first_report().filter(|_| also.is_empty()) {
        also = further_failures(&first.findings)
            .iter()
            .map(|line| format!("before shrinking, {line}"))
            .collect();
    }
    let runs = shrunk.tried + further_runs.load(Ordering::Relaxed);
    let result = Explained {
        shrunk,
        story: explained.map(|(_, _, story)| story),
        file: file.clone(),
        runs,
        evidence,
        harm_start,
        also,
        holds,
        causes,
    };
    let preview = preview.lock().expect("no holder panics").take();
    let beginning = result.story.as_ref().map(Beginning::of).or(preview);
    summarise(start, &result, beginning.as_ref(), cut_short, out);
    if !is_explained {
        out.command(format_args!("  explain: {} --trace", reproduce_file(file)));
    }
    Ok(Ok(result))
}

/// `None` if a signal leaves no time for it.
fn take(
    shortcut: Shortcut,
    simulation: Core,
    (origin, start): (&Origin, &CoreTimeline),
    quiet: bool,
) -> Result<Option<Shortened>, Error> {
    let origin = origin.clone();
    let start = start.clone();
    let work = Background::start(move || (shortcut.take)(&simulation, &origin, &start))?;

    let mut progress = Progress::endless(quiet);
    let has_ended = work.wait_while(|| {
        let line = || format!("shrinking to {}", shortcut.goal);
        progress.show(0, line, line);
        !is_overdue()
    });
    progress.finish();
    Ok(has_ended.then(|| work.finish()))
}

fn save_shortened(
    simulation: &Core,
    start: &CoreTimeline,
    goal: &str,
    ExplainedRun { saved, report, story, .. }: ExplainedRun,
    runs: u64,
    target: Target<'_>,
    out: &mut Out,
) -> Result<Explained, Error> {
    let timeline = saved.timeline();
    let file = target.file(simulation, &|old| old.timeline() == timeline);
    files::save(&file, Kind::Timeline, &saved.encoded(simulation))?;

    let failure = report.findings.first().expect("the shrunk run has failed").clone();
    let also = further_failures(&report.findings);
    print_headline(start.seed, &failure, out);
    if !story.summary_has_evidence() {
        say!(out, "  {}", escaped_lines(&failure.evidence));
    }
    Beginning::of(&story).print(out);
    print_further(&also, out);
    say!(out, "  shrunk to {goal} in {}", counted(runs, "run"));
    crate::report::run::print_reproduction(&SeedOrFile::File(file.clone()), &[], out);
    out.command(format_args!("  check a fix: {} --nearby", reproduce_file(&file)));

    Ok(Explained {
        evidence: failure.evidence.clone(),
        shrunk: Shrunk { timeline, failure, tried: runs, steps: 1, interrupted: false },
        story: Some(story),
        file,
        runs,
        also,
        harm_start: None,
        holds: [0; 2],
        causes: Vec::new(),
    })
}

/// Prints the rule that was broken first, its cause and its code, and then the harm, which begins at `harm_start`.
fn print_opening(evidence: &str, harm_start: Option<usize>, beginning: Option<&Beginning>, out: &mut Out) {
    let (first, harm) =
        harm_start.and_then(|start| evidence.split_at_checked(start)).unwrap_or((evidence, ""));
    if !beginning.is_some_and(|it| it.has_evidence) {
        say!(out, "  {}", escaped_lines(&folded(first.trim_end())));
    }
    if let Some(beginning) = beginning {
        beginning.print(out);
    }
    if !harm.is_empty() {
        say!(out, "  {}", escaped_lines(&folded(harm)));
    }
}

fn summarise(
    start: &CoreTimeline,
    result: &Explained,
    beginning: Option<&Beginning>,
    cut_short: &str,
    out: &mut Out,
) {
    let Explained {
        shrunk,
        story,
        file,
        runs,
        evidence,
        harm_start,
        also,
        holds: [holds_before, holds],
        causes,
    } = result;
    print_headline(start.seed, &shrunk.failure, out);
    for cause in causes {
        say!(out, "  cause: the test {}", escaped(&cause.words));
    }
    for occurrence in causes.iter().filter_map(|cause| cause.can_happen) {
        say!(out, "  can happen: {occurrence}");
    }
    if causes.is_empty() && Circumstances::of(&start.overrides).start.is_some() {
        say!(out, "  cause: unknown");
    }
    print_opening(evidence, *harm_start, beginning, out);
    print_further(also, out);
    say!(out, "  {}, {} of them for the explanation{cut_short}", counted(*runs, "run"), runs - shrunk.tried);
    let size = Size::of(&shrunk.timeline);
    let struck = story.as_ref().map(|story| story.faults().len()).filter(|struck| *struck < size.faults);
    let struck =
        struck.map(|struck| format!("; {} took effect before the failure", counted(struck as u64, "fault")));
    let conditions = story.as_ref().map(Story::needed_conditions).filter(|conditions| *conditions > 0);
    let conditions = conditions.map(|conditions| {
        format!("; the failure needs {} of the whole run", counted(conditions as u64, "condition"))
    });
    // A single command has nothing but holds to lose.
    if (start.config.processes, start.config.operations) != (0, 0) {
        say!(out, "  from {}", Size::of(start));
        say!(out, "  to   {size}{}{}", struck.unwrap_or_default(), conditions.unwrap_or_default());
    }
    if *holds_before > 0 {
        say!(out, "  from {} of threads to {holds}", counted(*holds_before, "preemption"));
    }
    crate::report::run::print_reproduction(&SeedOrFile::File(file.clone()), &[], out);
    if shrunk.interrupted {
        out.command(format_args!(
            "  continue: {}",
            command_line(&["shrink", &file.display().to_string()], &[])
        ));
    }
}

/// One seed for each reduction means a quick search: few reductions are tried, and only the result is run without its faults.
pub(super) fn settings(jobs: Option<u16>, seeds: Option<u32>) -> Settings {
    let usual = Settings::default();
    let seeds = seeds.unwrap_or(usual.seeds);
    let jobs = jobs.unwrap_or(usual.jobs);
    match seeds {
        1 => Settings { jobs, seeds, many_seeds: 1, most: 60, controls_last: true, ..usual },
        _ => Settings { jobs, seeds, many_seeds: usual.many_seeds.max(seeds), ..usual },
    }
}

/// The size of a timeline.
#[derive(Serialize)]
pub(super) struct Size {
    nodes: u16,
    clients: u16,
    /// `None`: as many as there is time for.
    operations: Option<u64>,
    final_reads: bool,
    /// Probes and idle time are none.
    faults: usize,
    overrides: usize,
    duration_ms: u64,
}

impl Size {
    pub(super) fn of(timeline: &CoreTimeline) -> Self {
        let SimulationConfig { processes, workloads, operations, omitted, recovers, .. } = &timeline.config;
        let omitted = omitted.iter().filter(|(_, operation)| operation <= operations).count();
        let planned = operations.saturating_mul(u64::from(*workloads)).saturating_sub(omitted as u64);
        Self {
            nodes: *processes,
            clients: *workloads,
            operations: (*operations < ENDLESS_OPERATIONS).then_some(planned),
            final_reads: *recovers,
            faults: timeline.plan.faults.iter().filter(|fault| !fault.action.steers_workloads()).count(),
            overrides: timeline.overrides.len(),
            duration_ms: timeline.plan.heal_at_ns / 1_000_000,
        }
    }
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, ", counted(self.nodes.into(), "server"))?;
        if self.clients > 0 {
            let operations = match self.operations {
                Some(0) if self.final_reads => "only the final reads".to_owned(),
                Some(count) => counted(count, "operation"),
                None => "any number of operations".to_owned(),
            };
            write!(f, "{}, {operations}, ", counted(self.clients.into(), "client"))?;
        }
        f.write_str(&counted(self.faults as u64, "fault"))?;
        if self.faults == 0 { Ok(()) } else { write!(f, ", faults end at {} ms", self.duration_ms) }
    }
}
