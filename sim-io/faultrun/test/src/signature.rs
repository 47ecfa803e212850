//! The signatures by which a file of known failures names the failures of tests.
//!
//! ```text
//!   the test `gets` fails at `assert_eq!(value, 7);`: assertion left right failed
//!   the test `test_sizes` fails for `(size=2)` at `self.check(size, 2)`, in `self.assertLess(a, b)`: AssertionError not less than
//! ```
//!
//! The message alone would not do, since all `assert_eq!` of a test have the same one. Nor would the statement in a helper.
//!
//! Invariants: each way in which a test has failed has a verdict with a signature of its own; no signature has a folder of this
//! machine; the patterns that earlier releases have offered keep matching.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::path::Path;

use sim_runner::known::Signature;
use sim_runtime::secrets::Secrets;
use sim_runtime::status;
use sim_runtime::words::{escaped, without_numbers};

use super::checkout::{moved, root_of};
use super::helpers;
use super::statement::{Statement, beginning, statement_at, statement_or_number};
use super::verdict::{ENDLESS_TEST, Message, TEST, Verdict, with_reason};
use crate::own_line::OwnLine;
use faultrun_common::test_output::runners::{FailedTest, Report};

/// The outermost ones are those of the test. Deeper ones are mostly of the program, and change with each edit of that.
const MOST_CALLERS: usize = 3;

/// Signs the verdicts on one process.
pub(super) struct Signer<'a> {
    /// Those in its output.
    pub(super) tests: Vec<FailedTest<'a>>,
    /// In which it has worked.
    pub(super) folder: &'a Path,
    pub(super) secrets: &'a Secrets,
    /// The patterns of known failures.
    pub(super) known: &'a [String],
    /// A helper with a known failure, which may have come from another call than the accepted one.
    pub(super) unclear_helper: OnceCell<String>,
}

impl Signer<'_> {
    /// Returns `verdict` with its signature, and a further one for each other way in which its test has failed.
    pub(super) fn sign(&self, mut verdict: Verdict) -> Vec<Verdict> {
        // A message from the memory of a process has not passed the masks of its output.
        verdict.details.sentence = self.secrets.masked_output(&verdict.details.sentence).into_owned();
        let message = verdict.details.part().map(|Message(it)| self.secrets.masked_output(it).into_owned());
        if let Some(message) = &message {
            verdict.details = verdict.details.with(Message(message.clone()));
        }

        let name = verdict.shape.clone();
        sign_if_endless(&mut verdict, self.secrets);
        if verdict.property != TEST {
            return vec![verdict];
        }

        let test = self.tests.iter().find(|test| test.name == name);
        let reports = test.into_iter().flat_map(|test| &test.reports);
        let reports =
            Vec::from_iter(reports.filter(|report| !report.reason.is_empty() && !self.is_log(report)));
        let printed = message.as_deref().unwrap_or_default();
        let whole =
            Report { subtest: None, reason: printed.lines().map(str::trim).collect(), callers: Vec::new() };
        let first = reports.first().copied().unwrap_or(&whole);

        verdict.details = verdict.details.notes(first.subtest.map(subtest_note));
        let mut seen = BTreeSet::from([self.signature(&name, first)]);
        let mut verdicts = vec![self.signed(verdict, first, printed)];
        for report in reports.into_iter().skip(1).filter(|report| seen.insert(self.signature(&name, report)))
        {
            // Failures with one message may differ only in their callers.
            let callers = report.callers.iter().map(|frame| format!("called from {frame}"));
            let mut further = with_reason(name.clone(), &report.reason);
            further.details =
                further.details.notes(report.subtest.map(subtest_note).into_iter().chain(callers));
            verdicts.push(self.signed(further, report, &report.reason.join("\n")));
        }
        verdicts
    }

    /// `printed` is the reason in the evidence of `verdict`.
    fn signed(&self, mut verdict: Verdict, report: &Report<'_>, printed: &str) -> Verdict {
        let signature = self.signature(&verdict.shape, report);
        let former = self.former_signature(&verdict.shape, printed);

        let is_known = |signature: &str| self.known.iter().any(|pattern| signature.contains(pattern));
        let needs_former = former != signature && is_known(&former) && !is_known(&signature);
        let signature = if needs_former { former } else { signature };

        if let Some(helper) = self.helper_with_alike_calls(&verdict.shape, report, &signature) {
            self.unclear_helper.get_or_init(|| helper);
        }
        verdict.details = verdict.details.with(Signature(signature));
        verdict
    }

    fn helper_with_alike_calls(&self, name: &str, report: &Report<'_>, signature: &str) -> Option<String> {
        let patterns =
            Vec::from_iter(self.known.iter().map(String::as_str).filter(|it| signature.contains(it)));
        let any_failure = self.finished(&format!("the test `{}` fails", self.within_project(name)));
        let accepts_any = patterns.iter().any(|pattern| any_failure.contains(pattern));
        if patterns.is_empty() || accepts_any || !report.callers.is_empty() {
            return None;
        }

        let reason = report.reason.join("\n");
        let place = OwnLine::find(&reason)?;
        let statement = statement_at(place, self.folder).filter(|it| is_of_tests(place, it))?;
        status::unwatched(|| helpers::with_alike_calls(name, place, &statement.text, self.folder, &patterns))
    }

    fn signature(&self, name: &str, report: &Report<'_>) -> String {
        let reason = report.reason.join("\n");
        let place = OwnLine::find(&reason);
        let statement = place.map(|line| statement_or_number(line, &reason, self.folder));

        let mut callers =
            Vec::from_iter(report.callers.iter().filter_map(|frame| Some((OwnLine::find(frame)?, *frame))));
        callers.dedup();
        let callers = callers.into_iter().filter(|(line, _)| Some(*line) != place).take(MOST_CALLERS);
        let mut statements =
            Vec::from_iter(callers.map(|(line, frame)| statement_or_number(line, frame, self.folder)));
        let is_in_helper =
            place.zip(statement.as_ref()).is_some_and(|(line, it)| is_in_helper(name, line, it));
        let lacks_own_line = statements.is_empty() && is_in_helper;
        statements.extend(statement);

        let mut signature = format!("the test `{}` fails", self.within_project(name));
        if let Some(subtest) = report.subtest {
            signature += &format!(" for `{}`", self.within_project(subtest));
        }
        for (statement, word) in statements.iter().zip([" at"].into_iter().chain(std::iter::repeat(", in"))) {
            signature += &format!("{word} {}", self.quoted(statement));
        }

        let message = self.without_paths(&self.secrets.masked(&reason));
        let words = without_numbers(&message);
        if !words.is_empty() {
            signature += &format!(": {}", beginning(&words));
        }
        // Rust and Go print no callers, so only the values tell the calls of a helper apart.
        if let Some(place) = place.filter(|_| lacks_own_line) {
            signature += &format!(" ({})", beginning(&values(&message, place)));
        }
        self.finished(&signature)
    }

    /// As releases up to 3337ca0a have made it.
    fn former_signature(&self, name: &str, reason: &str) -> String {
        let mut signature = format!("the test `{name}` fails");
        if let Some(statement) = OwnLine::find(reason).and_then(|line| statement_at(line, self.folder)) {
            signature += &format!(" at {}", self.quoted(&statement));
        }
        let words = without_numbers(&self.secrets.masked(reason));
        if !words.is_empty() {
            signature += &format!(": {}", beginning(&words));
        }
        self.finished(&signature)
    }

    fn quoted(&self, Statement { text, twins, .. }: &Statement) -> String {
        let text = beginning(&self.secrets.masked(text));
        if *twins > 0 { format!("`{text}` ({})", twins + 1) } else { format!("`{text}`") }
    }

    fn finished(&self, signature: &str) -> String {
        escaped(&self.secrets.masked(signature))
    }

    /// `text` with paths that begin at the top of the project.
    fn within_project(&self, text: &str) -> String {
        let root = status::unwatched(|| root_of(self.folder)).unwrap_or(self.folder);
        if root.parent().is_none() { text.to_owned() } else { moved(text, &root.to_string_lossy(), ".") }
    }

    /// The same without the paths outside the project.
    fn without_paths(&self, text: &str) -> String {
        let is_end = |letter: char| letter.is_whitespace() || "\"'`()[]<>=,;:".contains(letter);
        let is_of_machine = |word: &str| {
            let top = word.strip_prefix('/').and_then(|path| path.trim_start_matches('/').split_once('/'));
            // Others, such as `/api/users`, are usually parts of URLs.
            top.is_some_and(|(top, _)| status::unwatched(|| Path::new("/").join(top).is_dir()))
        };

        let mut kept = String::new();
        for word in self.within_project(text).split_inclusive(is_end) {
            kept +=
                if is_of_machine(word) { word.trim_start_matches(|letter| !is_end(letter)) } else { word };
        }
        kept
    }

    /// Go prints the logs of a test as it prints its errors. Those of libraries have no statement.
    fn is_log(&self, report: &Report<'_>) -> bool {
        let Some(line) = OwnLine::find(report.reason[0]).filter(|line| line.file.ends_with(".go")) else {
            return false;
        };
        statement_at(line, self.folder).is_none_or(|Statement { text, .. }| {
            let called = text.split('(').next().unwrap_or_default().to_lowercase();
            called.starts_with("log") || called.ends_with(".log") || called.ends_with(".logf")
        })
    }
}

/// Gives the verdict on a test that does not end its signature.
pub(super) fn sign_if_endless(verdict: &mut Verdict, secrets: &Secrets) {
    if verdict.property == ENDLESS_TEST {
        let signature = format!("the test `{}` does not end", verdict.shape);
        let signature = Signature(escaped(&secrets.masked(&signature)));
        verdict.details = std::mem::take(&mut verdict.details).with(signature);
    }
}

fn subtest_note(subtest: &str) -> String {
    format!("in the subtest {subtest}")
}

/// Whether the statement is in the code of tests, but outside the function of `test`.
fn is_in_helper(test: &str, line: OwnLine<'_>, statement: &Statement) -> bool {
    let is_of_name = |letter: char| letter.is_alphanumeric() || letter == '_';
    let mut words = statement.function.split(|letter| !is_of_name(letter));
    let function =
        words.find(|word| ["fn", "func"].contains(word)).and_then(|_| words.find(|it| !it.is_empty()));

    let is_test = |function| test.split(|letter| !is_of_name(letter)).any(|part| part == function);
    is_of_tests(line, statement) && function.is_some_and(|function| !is_test(function))
}

/// The program's own assertions are reached from many places, and their values differ between seeds.
fn is_of_tests(line: OwnLine<'_>, statement: &Statement) -> bool {
    line.file.contains("test") || statement.is_beside_tests
}

/// The words and numbers of `message`, without its `place`.
fn values(message: &str, place: OwnLine<'_>) -> String {
    let place = format!(":{}", place.number);
    let message = message.split("panicked at ").next().unwrap_or_default();
    let words = message.split_whitespace().filter(|word| !word.contains(&place));
    let words = words.flat_map(|word| word.split(|letter: char| !letter.is_alphanumeric() && letter != '-'));
    Vec::from_iter(words.filter(|word| !word.is_empty())).join(" ")
}
