//! `replay`: runs one seed or the timeline in a file again.
//!
//! ```text
//!   run ──► story, if asked for ──► verdict ──► comparison with the file ──► export ──► nearby timelines
//! ```

mod export;
mod export_history;
mod nearby;
mod options;

use std::sync::Arc;

use serde_json::json;
use sim_io::simulation::{Core, CoreTimeline};
use sim_io::story::Limit;
use sim_runner::conclusion::{Ending, Evidence};
use sim_runner::determinism::confirm;
use sim_runner::known;
use sim_runner::scenario::Scenario;
use sim_runtime::verdict::{Category, Failure, RunReport};

pub(super) use export::virtual_time_ns;
pub(crate) use options::ReplayOptions;
pub(crate) use options::StoryFormat;

use super::finds;
use super::recurrence::Stored;
use crate::configured::Configured;
use crate::files::files_read::Files;
use crate::files::milestones::{Survey, survey};
use crate::files::timeline::{CoreFile, Origin, program_version};
use crate::files::{Destination, Kind, Outputs, write_json, write_text};
use crate::invocation::{command_for, command_line};
use crate::out::{Out, escaped};
use crate::report;
use crate::report::changes::Changes;
use crate::report::comparison::{Comparison, recorded_failure_occurs};
use crate::seed_or_file::SeedOrFile;
use crate::status::{Error, Status, note_find};
use crate::{reading, say, watch};

/// Runs the timeline, or prints it.
///
/// # Errors
/// When a file cannot be read or written, or flags contradict a file.
pub(crate) fn run(options: &ReplayOptions, program: &Configured<'_>, out: &mut Out) -> Result<Status, Error> {
    let ReplayOptions { export, nearby, waiting, .. } = options;
    waiting.apply();
    let (what, mut outputs) = (&options.what, Outputs::default());
    let file = outputs.open(options.result.json.as_deref(), Kind::Result)?;
    let page = outputs.open(options.html.as_deref(), Kind::Page)?;
    let trace_events = outputs.open(options.perfetto.as_deref(), Kind::Trace)?;
    export.check(&mut outputs)?;
    nearby.check()?;

    let mut read = || program.timeline_of(what, &mut outputs);
    let prints_file = options.plan && matches!(what, SeedOrFile::File(_));
    let (simulation, saved, origin) = if prints_file { reading::only_reading(read) } else { read() }?;
    let (simulation, saved) = match what {
        _ if !options.calm => (simulation, saved),
        SeedOrFile::Seed(seed) => {
            let calm = simulation.calm();
            let saved = origin.file(&calm, calm.timeline(*seed));
            (calm, saved)
        }
        SeedOrFile::File(_) => return Err(Error::FlagsWithFile("--calm".to_owned())),
    };
    if options.plan {
        let has_other_flags = !program.words.is_empty() && origin.arguments != saved.arguments;
        let file = if has_other_flags { origin.file(&simulation, saved.timeline()) } else { saved };
        out.verbatim(file.encoded(&simulation).trim_end());
        return program.check_preparation_of(what).map(|()| Status::Clean);
    }

    let unrelated = nearby.unrelated_failures(&saved);
    let simulation = Arc::new(unrelated.as_deref().into_iter().fold(simulation, Core::with_known));
    let timeline = saved.timeline();
    // The replay of attempts is most of the check of a fix, so it is made only once.
    let checks_attempts = nearby.nearby.is_some() && simulation.makes_attempts(&timeline);
    let mut surveyed = None;
    let (report, files) = watch::during("replay", || {
        let told = tell(options, &simulation, &timeline, page, trace_events, out)?;
        let (report, files) = if checks_attempts {
            let (survey, files) = play_surveyed(&simulation, &saved, &origin);
            (surveyed.insert(survey).report.clone(), files)
        } else {
            play(&simulation, &saved, &origin, told)
        };
        let is_expected =
            recorded_failure_occurs(&saved, &report) == Some(true) || report.findings.are_all_known();
        if checks_attempts && is_expected {
            return Ok((report, files));
        }
        // The second run will take as long.
        if let Some(first) =
            report.findings.first().filter(|first| first.category.is_failure() && watch::is_slow())
        {
            finds::announce(&what.to_string(), first, None);
        }
        Ok::<_, Error>((confirm(&*simulation, &timeline, report), files))
    })?;
    let verdict = report.findings.category();
    let conclusion = Evidence::of_run(&report).conclude();
    // Any other result shows why the preparation has failed. A pass is that of a run which lacks checks.
    if conclusion.ending == Ending::Passed {
        program.check_preparation_of(what)?;
    }

    let mut quiet = Out::none();
    let out = if options.trace && options.format == StoryFormat::Json { &mut quiet } else { out };
    report::run::print(what, &report, out);
    program.explanation(&simulation, &conclusion).iter().for_each(|line| say!(out, "  {line}"));
    print_next_commands(options, verdict, &program.words, out);
    if let Some(failure) = report.findings.origin().or(report.findings.first()) {
        program.print_offer(&simulation, failure, out);
    }
    let pattern = report.findings.first().and_then(|first| simulation.known().matching(first));
    if pattern.is_some() && pattern == unrelated.as_deref() {
        say!(
            out,
            "  an operation that always fails is a matter of its own, and does not count against this fix"
        );
    } else if let Some(pattern) = pattern {
        say!(out, "  the failure is marked as known by `{}`, so it fails no campaign", escaped(pattern));
    } else if let Some(advice) = report.findings.first().and_then(|first| program.conventions.advice(first)) {
        say!(out, "{}", known::advice_line(&advice));
    }
    let recorded_flags =
        (!program.words.is_empty()).then(|| program.conventions.storable(saved.arguments.clone()));
    let changes = Changes::new(&saved, &origin, recorded_flags.as_deref(), &files);
    // A file without a result may be one whose run has hung, or that the user has written.
    let may_have_failed =
        matches!(what, SeedOrFile::File(_)) && saved.expected.is_none() && nearby.nearby.is_some();
    let lacks_failure = may_have_failed || recorded_failure_occurs(&saved, &report) == Some(false);
    let is_gone = lacks_failure && !report.findings.has_new_failure();
    let survey = is_gone.then(|| surveyed.unwrap_or_else(|| survey(&simulation, &timeline)));
    let comparison = Comparison::new(survey.as_ref(), &saved, &origin, &changes, &report);
    for line in &comparison.lines {
        say!(out, "  {line}");
    }
    if saved.is_failure() && !verdict.is_failure() && nearby.nearby.is_none() {
        say!(out, "  one run does not show that the defect is fixed: any change can move a failure");
        out.command(format_args!("  check: {} --nearby", command_for("replay", what, &program.words)));
    }

    let mut value = report::run::to_json(timeline.seed, &report);
    value["compared_with_file"] = json!(comparison.lines);
    value["changed_inputs"] = json!(changes.inputs);
    value["changed_flags"] = json!(changes.flags.is_some());
    value["recorded_failure_occurs"] = json!(recorded_failure_occurs(&saved, &report));
    value["known"] = json!(pattern);
    value["changed_executable"] = json!(saved.program != program_version());
    let mut status = comparison.status.unwrap_or(Status::of(conclusion.ending));
    status.note();
    if let Some(exported) = watch::during("export", || export.write(&simulation, &timeline, what, out))? {
        value["export"] = exported;
    }
    let kind = failure_in_question(&saved, &report);
    let is_in_question = report.findings.failures.iter().any(|failure| Some(failure.fingerprint()) == kind);
    let has_failed = report.findings.has_new_failure() || is_in_question;

    let struck = survey.as_ref().map(|survey| &survey.struck);
    let stored = Stored { simulation: &simulation, file: &saved, kind, struck };
    if let Some((of_nearby, tried)) = nearby.run(&stored, has_failed, &origin, what, out)? {
        status = if has_failed { Status::Failed } else { of_nearby };
        value["nearby"] = tried;
    }
    status.note();
    write_json(file, || value)?;
    Ok(status)
}

/// Runs the timeline, and finds the files that it reads if those can be compared. Telling a story makes further runs, which can read
/// other files, so its report is enough only if they cannot.
fn play(simulation: &Core, saved: &CoreFile, origin: &Origin, told: Option<RunReport>) -> (RunReport, Files) {
    let (timeline, mut report) = (saved.timeline(), None);
    if saved.files_read.is_empty() {
        return (told.unwrap_or_else(|| simulation.replay(&timeline)), Files::default());
    }
    let files = origin.watch.during(&mut || report = Some(simulation.replay(&timeline)));
    (told.or(report).expect("the function was called"), files)
}

/// [`play`] with a survey of the same run.
fn play_surveyed(simulation: &Core, saved: &CoreFile, origin: &Origin) -> (Survey, Files) {
    let timeline = saved.timeline();
    let mut surveyed = None;
    let files = origin.watch.during(&mut || {
        surveyed =
            Some(simulation.found_loops().until_known(timeline.seed, || survey(simulation, &timeline)));
    });

    let files = if saved.files_read.is_empty() { Files::default() } else { files };
    (surveyed.expect("the function was called"), files)
}

/// Runs the timeline and tells its story, if that was asked for in any form.
fn tell(
    options: &ReplayOptions,
    simulation: &Core,
    timeline: &CoreTimeline,
    page: Option<Destination>,
    trace_events: Option<Destination>,
    out: &mut Out,
) -> Result<Option<RunReport>, Error> {
    if !options.trace && page.is_none() && trace_events.is_none() {
        return Ok(None);
    }
    let (report, story) = simulation.tell(timeline);
    if report.findings.category().is_failure() {
        note_find();
    }
    write_text(page, || story.page(&format!("{}, {}", simulation.name(), options.what)))?;
    write_json(trace_events, || story.trace_events())?;
    if options.trace {
        let limit = Limit { all: options.all, until: options.until, lines: options.lines };
        let lines = match options.format {
            StoryFormat::Text => story.lines(limit, out.style()),
            StoryFormat::Json => story.json_lines(limit),
        };
        lines.iter().for_each(|line| out.verbatim(line));
    }
    Ok(Some(report))
}

fn print_next_commands(options: &ReplayOptions, verdict: Category, flags: &[String], out: &mut Out) {
    if verdict != Category::Pass {
        let calm = Vec::from_iter(options.calm.then(|| "--calm".to_owned()));
        report::run::print_reproduction(&options.what, &[&calm, flags].concat(), out);
    }
    if let SeedOrFile::Seed(seed) = options.what
        && !options.calm
        && options.trace
        && verdict.is_failure()
    {
        out.command(format_args!("  shrink: {}", command_line(&["shrink", &seed.to_string()], flags)));
    }
}

/// The fingerprint of the failure that the file records, or else of that of this run.
fn failure_in_question(saved: &CoreFile, report: &RunReport) -> Option<u64> {
    let recorded = saved.expected.as_ref().filter(|_| saved.is_failure());
    let found = report.findings.first().filter(|_| report.findings.category().is_failure());
    let current = |stored| report.findings.of_kind(stored).map_or(stored, Failure::fingerprint);
    recorded.map(|expected| current(expected.kind())).or(found.map(Failure::fingerprint))
}
