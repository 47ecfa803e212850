//! Compares a run with the outcome that its timeline file records.
//!
//! | recorded | run | message | status |
//! |---|---|---|---|
//! | a failure | the same (fingerprint) | none, or a note that behaviour or draws differ | 1 |
//! | a failure | another | the failure differs | 1 |
//! | a failure | none | the failure no longer occurs, whether the simulator has changed, the first difference, what has struck | 3 |
//! | no failure | the same verdict | none, or a note | that of the run |
//! | no failure | another verdict | the verdict differs | that of the run |
//! | nothing | any | none | that of the run |
//!
//! If anything has changed (`changes.rs`), it also says so when the failure still occurs. And a file from another platform or processor is said to be one, whatever its run does here.

use sim_io::simulation::struck::Struck;
use sim_runtime::verdict::{Failure, RunReport};

use super::changes::Changes;
use crate::files::inputs::is_checksum;
use crate::files::milestones::{Milestones, Survey};
use crate::files::timeline::{CoreFile, Expected, Origin, program_version};
use crate::numbers::counted;
use crate::out::escaped;
use crate::status::Status;

/// Explains a stored failure that does not occur with this version of the simulator.
pub(crate) const SIMULATOR_CHANGED: &str = "the simulator has changed since the file was written, so the defect may still exist: search for it with `campaign`";

/// The messages, and the exit status where the run alone does not determine it.
pub(crate) struct Comparison {
    pub(crate) lines: Vec<String>,
    pub(crate) status: Option<Status>,
}

impl Comparison {
    /// Of the run of `saved` with the report `report`. `survey` is a further run, which is made if the recorded failure is gone.
    pub(crate) fn new(
        survey: Option<&Survey>,
        saved: &CoreFile,
        origin: &Origin,
        changes: &Changes,
        report: &RunReport,
    ) -> Self {
        let Self { mut lines, status } =
            Self::unescaped(survey, saved, &by_program(saved, origin, changes), report);
        if recorded_failure_occurs(saved, report) == Some(true) {
            let is_verdict = report.findings.first()
                == saved.expected.as_ref().and_then(|was| report.findings.of_kind(was.kind()));
            if !is_verdict || !changes.is_empty() {
                lines.insert(0, "the recorded failure still occurs".to_owned());
            }
        }
        lines.extend(changes.lines());
        lines.extend(other_target(saved));
        lines.extend(other_processor(saved, origin).map(|difference| format!("note: {difference}")));
        Self { lines: lines.iter().map(|line| escaped(line)).collect(), status }
    }

    /// With the strings of the file as they are. `cause` is that of [`by_program`].
    fn unescaped(survey: Option<&Survey>, saved: &CoreFile, cause: &str, report: &RunReport) -> Self {
        let Some(expected) = &saved.expected else {
            return Self { lines: Vec::new(), status: None };
        };
        let first = report.findings.first().filter(|failure| failure.category.is_failure());
        let was = format!("{}: {}", expected.verdict, expected.property);
        match first {
            _ if !expected.verdict.is_failure() => {
                let mut lines = notes(cause, expected, report);
                let is = report.findings.category();
                if is != expected.verdict {
                    let property = first.map(|now| format!(": {}", now.property)).unwrap_or_default();
                    lines.insert(
                        0,
                        format!(
                            "the file records the verdict {}, but this run has {is}{property}",
                            expected.verdict
                        ),
                    );
                }
                Self { lines, status: None }
            }
            Some(now)
                if report.findings.of_kind(expected.kind()) == Some(now)
                    && format!("{}: {}", now.category, now.property) == was =>
            {
                Self { lines: notes(cause, expected, report), status: Some(Status::Failed) }
            }
            Some(now) => {
                let mut lines = vec![another(&was, now, expected)];
                lines.extend(notes(cause, expected, report));
                Self { lines, status: Some(Status::Failed) }
            }
            None => {
                let verdict = report.findings.category();
                let mut lines = vec![format!(
                    "the failure no longer occurs: the file records {was}, but this run has {verdict}"
                )];
                lines.extend(saved.simulator_changed().then(|| SIMULATOR_CHANGED.to_owned()));
                if let Some(survey) = survey {
                    lines.extend(difference(&survey.milestones, cause, expected));
                    lines.extend(strikes(saved, &survey.struck));
                }
                Self { lines, status: Some(Status::NotAPass) }
            }
        }
    }
}

/// The order of a hash map is the same on platforms of one kind only.
fn other_target(saved: &CoreFile) -> Option<String> {
    let (recorded, here) = (saved.target.as_ref()?, sim_runner::target());
    (*recorded != here)
        .then(|| format!("note: recorded on {recorded}; this is {here}: the order of a HashMap can differ"))
}

fn other_processor(saved: &CoreFile, origin: &Origin) -> Option<String> {
    origin.processor.as_ref()?.difference_from(saved.processor.as_ref()?)
}

fn another(was: &str, now: &Failure, expected: &Expected) -> String {
    let is = format!("{}: {}", now.category, now.property);
    if is == was {
        format!("another failure of the same property: the file records {was}: {}", expected.evidence)
    } else {
        format!("another failure: the file records {was}")
    }
}

/// What differs where the failure is the same.
fn notes(cause: &str, expected: &Expected, report: &RunReport) -> Vec<String> {
    if report.behaviour != expected.behaviour {
        vec![format!("note: the run differs from the recorded one{cause}")]
    } else if report.draws != expected.draws {
        vec!["note: same behaviour, but other random draws".to_owned()]
    } else {
        Vec::new()
    }
}

/// Whether the failure in the file is among those of the run. `None` if the file records no failure.
pub(crate) fn recorded_failure_occurs(saved: &CoreFile, report: &RunReport) -> Option<bool> {
    let expected = saved.expected.as_ref().filter(|_| saved.is_failure())?;
    Some(report.findings.of_kind(expected.kind()).is_some())
}

/// The likely cause of a difference, as the end of a sentence about the recorded run.
fn by_program(saved: &CoreFile, origin: &Origin, changes: &Changes) -> String {
    let here = program_version();
    if saved.program != here {
        return format!(
            ", which another build of the program has written ({}; this is {here})",
            saved.program
        );
    }

    // Only then is the whole program in the checksum. Programs in nodes also depend on files that no run opens, such as the
    // sources of what was built before.
    let is_one_executable = is_checksum(here) && !origin.watch.can_trace() && origin.processor.is_none();
    let cause = if saved.inputs.is_empty() && !origin.inputs.is_empty() {
        ", whose inputs the file does not record"
    } else if !changes.inputs.is_empty() {
        ", which had other inputs"
    } else if changes.flags.is_some() {
        ", which had other flags"
    } else if other_processor(saved, origin).is_some() {
        ", which ran on another processor"
    } else if origin.watch.can_trace() && saved.files_read.is_empty() {
        "; the file does not record which files that run has read, so the program may have changed"
    } else if saved.has_secrets() || !is_one_executable {
        ", although no recorded input has changed: the cause can be another file, a secret, a cache or the path of the project"
    } else {
        ", although the program is the same: the file was edited, or the run depends on something outside the timeline"
    };
    cause.to_owned()
}

/// The first difference between the run and the recorded one.
fn difference(milestones: &Milestones, cause: &str, expected: &Expected) -> Vec<String> {
    let why = format!("the run differs from the recorded one{cause}");
    if expected.milestones == Milestones::default() {
        return vec![why];
    }
    let place = match expected.milestones.first_difference(milestones) {
        Some((from_ms, to_ms)) => {
            format!("the first difference is between {from_ms} and {to_ms} ms of virtual time")
        }
        None => "there is no difference up to the last milestone".to_owned(),
    };
    vec![why, place]
}

/// Which faults and holds of `saved` have struck.
fn strikes(saved: &CoreFile, struck: &Struck) -> Vec<String> {
    /// Of a timeline that was not shrunk, only so many faults and lines are named.
    const SHOWN: usize = 4;
    let mut lines = Vec::new();

    if struck.faults.len() <= SHOWN {
        let verb = |has_struck| if has_struck { "injected" } else { "not injected" };
        lines
            .extend(struck.faults.iter().map(|fault| format!("{}: {}", verb(fault.has_struck), fault.words)));
    } else {
        let count = struck.faults.iter().filter(|fault| fault.has_struck).count();
        lines.push(format!("injected: {count} of {} faults", struck.faults.len()));
    }

    if let Some(held_lines) = saved.held_lines.as_ref().filter(|lines| (1..=SHOWN).contains(&lines.len())) {
        for line in held_lines {
            let has_struck = struck.lines.iter().any(|now| now.site.function == line.site.function);
            lines.push(format!(
                "{}: a preemption in {line}",
                if has_struck { "injected" } else { "not injected" }
            ));
        }
    } else {
        lines.extend(
            struck.holds.map(|holds| format!("injected: {} of threads", counted(holds, "preemption"))),
        );
    }
    lines
}
