//! The result of a campaign as JUnit XML.
//!
//! | test case | result |
//! |---|---|
//! | a kind of failure, or a timeline of the corpus that fails | `failure` |
//! | the same, marked as known; runs that are idle or undecided | `skipped` |
//! | `campaign`, which has the verdict and the table of checks | passed for the exit status 0, `failure` for 1, `error` for any other |
//!
//! A repeated command has a case for each test that its runner names, in place of the kinds. It has the case `campaign` unless a failed
//! test gives the verdict.
//!
//! Invariant: unless the campaign is a pass, one test case is a `failure` or an `error`.

use sim_world::test_results::NamedResult;

use super::kinds::{self, KindOfFailure, markup};
use super::{checks, failures, summary};
use crate::files::kind::JUNIT_HEAD;
use crate::files::outcome::{FailedTest, Outcome};
use crate::files::verdict::Verdict;
use crate::invocation::reproduce_file;
use crate::numbers::counted;
use crate::status::Status;

/// The name of the case with the verdict.
const WHOLE: &str = "campaign";

#[derive(Copy, Clone, PartialEq, Eq)]
enum Ending {
    Passed,
    Failure,
    Error,
    Skipped,
}

struct Case {
    name: String,
    ending: Ending,
    /// One line.
    message: String,
    details: String,
}

/// The lines of `coverage` end its details.
fn whole(outcome: &Outcome, verdict: &Verdict, coverage: Vec<String>) -> Case {
    let ending = match verdict.status {
        Status::Clean => Ending::Passed,
        Status::Failed => Ending::Failure,
        Status::NotAPass | Status::Unusable => Ending::Error,
    };
    let details =
        [vec![verdict.line()], checks::table_lines(&outcome.checks), verdict.explanation(None), coverage];
    let details = details.concat().join("\n");
    Case { name: WHOLE.to_owned(), ending, message: verdict.line(), details }
}

pub(crate) fn of(outcome: &Outcome, verdict: &Verdict) -> String {
    let coverage = [summary::untested(outcome), summary::totals(outcome)].concat();
    let cases: Vec<Case> =
        kinds::all(outcome).iter().map(case).chain([whole(outcome, verdict, coverage)]).collect();

    // Results of the first release have no name.
    let name = if outcome.simulation.is_empty() { "campaign" } else { &outcome.simulation };
    document(name, outcome.wall_ms, &cases)
}

/// The result of a repeated command. The `named` tests have passed or were skipped in some run.
pub(crate) fn of_tests(outcome: &Outcome, verdict: &Verdict, named: &[NamedResult]) -> String {
    // Otherwise its runs are only undecided.
    let ending = if verdict.status == Status::Failed { Ending::Failure } else { Ending::Skipped };
    let mut cases = Vec::from_iter(outcome.tests.iter().map(|test| failed_test(test, outcome.runs, ending)));
    cases.extend(outcome.corpus.iter().flat_map(|corpus| &corpus.failures).map(|failed| Case {
        name: failed.file.display().to_string(),
        ending: match failed.known {
            Some(_) => Ending::Skipped,
            None if failed.verdict.is_failure() => Ending::Failure,
            None => Ending::Error,
        },
        message: failed.evidence.lines().next().unwrap_or_default().to_owned(),
        details: format!("{}\n\nreproduce: {}", failed.evidence, failed.reproduce),
    }));

    let has_failed = |result: &NamedResult| outcome.tests.iter().any(|test| result.may_be(&test.name));
    cases.extend(named.iter().filter(|result| !has_failed(result)).map(|result| Case {
        name: result.name.clone(),
        ending: if result.is_judged { Ending::Passed } else { Ending::Skipped },
        message: String::new(),
        details: String::new(),
    }));

    if cases.iter().all(|case| case.ending != Ending::Failure) {
        // Most counters are about faults that a command never has.
        cases.push(whole(outcome, verdict, Vec::from_iter(outcome.coverage.refused_calls_warning())));
    }
    document(&outcome.simulation, outcome.wall_ms, &cases)
}

fn failed_test(test: &FailedTest, runs: u64, ending: Ending) -> Case {
    let reproduce = test.timeline.as_deref().map(|file| format!("\n\nreproduce: {}", reproduce_file(file)));
    Case {
        name: if test.name.is_empty() { "the command".to_owned() } else { test.name.clone() },
        ending: if test.known.is_some() { Ending::Skipped } else { ending },
        message: format!(
            "{}fails in {} of {}; class: {}",
            failures::known_mark(test.known.as_deref()),
            test.seeds.len(),
            counted(test.runs.unwrap_or(runs), "run"),
            test.class
        ),
        details: test.evidence.clone() + &reproduce.unwrap_or_default(),
    }
}

pub(crate) fn without_result(why: &str) -> String {
    let case = Case {
        name: WHOLE.to_owned(),
        ending: Ending::Error,
        message: why.lines().next().unwrap_or_default().to_owned(),
        details: why.to_owned(),
    };
    document("campaign", 0, &[case])
}

fn case(kind: &KindOfFailure<'_>) -> Case {
    const MESSAGE_CHARS: usize = 300;
    let run = kind.clearest();
    let first_line: String =
        run.evidence.lines().next().unwrap_or_default().chars().take(MESSAGE_CHARS).collect();
    let mut lines = vec![kind.title.clone(), run.all_evidence()];
    lines.extend(run.outline_lines());
    lines.extend([String::new(), format!("occurred in {}", kind.frequency)]);
    lines.extend((!kind.seeds.is_empty()).then(|| format!("seeds: {}", kind.seeds)));
    lines.extend(kind.smallest.iter().map(|run| format!("smallest run: {run}")));
    lines.extend(run.commands.iter().map(|(purpose, line)| format!("{purpose}: {line}")));
    lines.extend(
        kind.offer
            .into_iter()
            .flat_map(|offer| offer.entries())
            .map(|(term, text)| format!("{term}: {text}")),
    );
    lines.push(String::new());
    lines.extend_from_slice(run.explanation);
    Case {
        name: format!("{}: {} ({})", kind.verdict, kind.property, kind.id),
        ending: if kind.is_new_failure() { Ending::Failure } else { Ending::Skipped },
        message: format!("{}{first_line}", failures::known_mark(kind.known)),
        details: lines.join("\n"),
    }
}

fn document(name: &str, wall_ms: u64, cases: &[Case]) -> String {
    let count = |ending| cases.iter().filter(|case| case.ending == ending).count();
    let [failures, errors, skipped] = [Ending::Failure, Ending::Error, Ending::Skipped].map(count);
    let (name, time) = (markup(name), format!("{}.{:03}", wall_ms / 1_000, wall_ms % 1_000));
    let totals = format!(
        r#"name="{name}" tests="{}" failures="{failures}" errors="{errors}" time="{time}""#,
        cases.len()
    );
    let mut xml = format!("{JUNIT_HEAD}<testsuites {totals}>\n<testsuite {totals} skipped=\"{skipped}\">\n");
    for case in cases {
        let [title, message, details] = [&case.name, &case.message, &case.details].map(|text| markup(text));
        let content = match case.ending {
            Ending::Passed => format!("<system-out>{details}</system-out>"),
            Ending::Failure => format!(r#"<failure message="{message}" type="failure">{details}</failure>"#),
            Ending::Error => format!(r#"<error message="{message}" type="error">{details}</error>"#),
            Ending::Skipped => format!(r#"<skipped message="{message}"/><system-out>{details}</system-out>"#),
        };
        // Reporters add up the times of the cases.
        let time = if case.name == WHOLE { &time } else { "0" };
        xml += &format!(
            "<testcase classname=\"{name}\" name=\"{title}\" time=\"{time}\">{content}</testcase>\n"
        );
    }
    xml + "</testsuite>\n</testsuites>\n"
}
