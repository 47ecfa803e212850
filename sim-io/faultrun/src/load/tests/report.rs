//! Describes a failed run of the key `tests`, and tells whether a service was out of reach.
//!
//! Not here: the forms of known runners (`runners` in crate `faultrun-common`). This file only guesses the failed test of any other output.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};

use faultrun_common::test_output::runners;
use sim_io::{Cursor, Findings, Invariant, NodeId, View};
use sim_process::{Explanation, without_colours};
use sim_runtime::details::Details;
use sim_runtime::words::without_numbers;

use crate::load::Context;

const MOST_LINES: usize = 5_000;
const QUOTED_LINES: usize = 6;
const QUOTED_CHARS: usize = 240;

/// What precedes the name of a failed test in unknown output, and what must follow.
const GUESSES: [(&str, &str); 7] = [
    ("FAILED ", ""),
    ("FAIL: ", ""),
    ("ERROR: ", "test"),
    ("not ok ", ""),
    ("✖ ", ""),
    ("1) ", ""),
    ("FAIL ", ""),
];

/// Parts of the lines that say why a test has failed.
const REASONS: [&str; 7] =
    ["Error:", "Error [", "error:", "Exception:", "assert ", "_test.go:", "Disconnected:"];

/// In lower case and without spaces, to fit both messages and the names of exceptions.
const OUTAGES: &str = "connectionrefused connectionreset connectionerror connecterror connectexception connectionfailed \
    connectionclosed closedconnection closedtheconnection connectionaborted disconnected brokenpipe econn etimedout \
    enotfound eai_again sockethangup fetchfailed unexpectedeof incompleteread timedout timeouterror readtimeout \
    deadlineexceeded urlerror nosuchhost nameresolution servicenotknown operationalerror couldnotconnect \
    failedtoconnect internalservererror badgateway serviceunavailable gatewaytimeout";

/// By client: what its current program has printed.
#[derive(Default)]
struct Output(RefCell<BTreeMap<NodeId, VecDeque<String>>>);

pub(crate) struct OutputKeeper(pub(crate) Context, pub(crate) Cursor);

impl Invariant for OutputKeeper {
    fn name(&self) -> &'static str {
        "output of tests"
    }

    fn observe(&mut self, view: &View<'_>, _found: &mut Findings) {
        for event in view.events(&mut self.1) {
            if let (None, Ok(line)) = (self.0.cluster.host(event.node), event.text("line")) {
                let line = without_colours(line).trim_end().to_owned();
                let output = self.0.run.shared::<Output>();
                let mut output = output.0.borrow_mut();
                let lines = output.entry(event.node).or_default();
                lines.extend((!line.is_empty()).then_some(line));
                lines.drain(..lines.len().saturating_sub(MOST_LINES));
            }
        }
    }
}

/// The lines of `client` since the last call.
pub(super) async fn take_lines(context: &Context, client: NodeId) -> Vec<String> {
    // Its last lines are kept when this step ends.
    sim_runtime::yield_now().await;
    take_kept_lines(context, client)
}

/// The same without the lines of the current step.
pub(crate) fn take_kept_lines(context: &Context, client: NodeId) -> Vec<String> {
    context.run.shared::<Output>().0.borrow_mut().remove(&client).unwrap_or_default().into()
}

/// A run of the tests that has failed.
#[derive(Clone)]
pub(crate) struct Report {
    /// `None` if it did not end in time.
    pub(crate) exit: Option<Explanation>,
    pub(crate) lines: Vec<String>,
}

/// The test that stands for a failed run.
pub(crate) struct NamedTest {
    name: String,
    shape: String,
    /// What to quote.
    lines: Vec<String>,
}

impl Report {
    /// The first failed test. A failed assertion precedes an error.
    pub(crate) fn failed_test(&self) -> Option<NamedTest> {
        let lines: Vec<&str> = self.lines.iter().map(String::as_str).collect();
        let Some(failure) = runners::failures(&lines).into_iter().min_by_key(|failure| failure.is_error)
        else {
            return self.guessed_test();
        };

        let shape = short_name(failure.label.unwrap_or(&failure.name)).unwrap_or(&failure.name).to_owned();
        let quoted = if failure.reason.is_empty() { self.guessed_reason() } else { failure.reason };
        Some(NamedTest { name: failure.name, shape, lines: quoted.into_iter().map(str::to_owned).collect() })
    }

    fn guessed_test(&self) -> Option<NamedTest> {
        let (line, name) = GUESSES.iter().find_map(|(before, after)| {
            self.trimmed_lines().find_map(|line| {
                let rest = line
                    .strip_prefix(before)
                    .filter(|rest| rest.contains(after) && !rest.starts_with("Tests run"))?;
                Some((line, short_name(rest)?))
            })
        })?;

        let others = self.guessed_reason().into_iter().filter(|other| *other != line);
        let lines = [line].into_iter().chain(others).map(str::to_owned).collect();
        Some(NamedTest { name: name.to_owned(), shape: name.to_owned(), lines })
    }

    fn guessed_reason(&self) -> Vec<&str> {
        let mut lines: Vec<&str> = self.reasons().take(QUOTED_LINES).collect();
        lines.dedup();
        if lines.is_empty() { self.last_lines() } else { lines }
    }

    fn trimmed_lines(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.lines.iter().map(|line| line.trim())
    }

    fn last_lines(&self) -> Vec<&str> {
        let mut lines: Vec<&str> = self.trimmed_lines().rev().take(QUOTED_LINES).collect();
        lines.reverse();
        lines
    }

    fn reasons(&self) -> impl DoubleEndedIterator<Item = &str> {
        // pytest cuts the message in its summary, and quotes the source of the test.
        let is_quoted =
            |line: &str| ["FAILED ", "ERROR ", "assert ", "except "].iter().any(|it| line.starts_with(it));
        self.trimmed_lines()
            .filter(move |line| !is_quoted(line) && REASONS.iter().any(|part| line.contains(part)))
    }

    /// Whether anything points to a service that is away or answers 5xx.
    pub(super) fn mentions_outage(&self) -> bool {
        let has_no_reason = self.reasons().next().is_none();
        let others = self.trimmed_lines().filter(|_| has_no_reason);
        self.exit.is_none()
            || self.reasons().chain(others).any(|line| is_outage(line) || has_number(line, &SERVER_ERRORS))
    }

    /// Whether a test has failed for that reason, and none for a wrong result.
    pub(crate) fn is_only_outage(&self) -> bool {
        let is_assertion = |line: &&str| line.contains("assert ") || line.contains("Assertion");
        let mut deciding = self.reasons().filter(is_assertion).chain(self.reasons().next_back()).peekable();
        self.failed_test().is_some() && deciding.peek().is_some() && deciding.all(is_outage)
    }

    /// For the shape of a failure.
    pub(super) fn kind(&self) -> String {
        match (&self.exit, self.failed_test()) {
            (None, _) => "they do not end".to_owned(),
            (_, Some(test)) => test.shape.chars().take(QUOTED_CHARS).collect(),
            (Some(exit), None) => exit.kind(),
        }
    }

    /// Whether both have the same test and the same message.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        let words = |report: &Self| {
            report.reasons().next_back().or(report.trimmed_lines().next_back()).map(without_numbers)
        };
        (self.kind(), self.mentions_outage(), words(self))
            == (other.kind(), other.mentions_outage(), words(other))
    }

    /// `moment` begins the sentence, as in "after the faults".
    pub(super) fn details(&self, moment: &str) -> Details {
        let quote = |lines: Vec<&str>| {
            let cut = |line: &&str| format!("\n    {}", String::from_iter(line.chars().take(QUOTED_CHARS)));
            (!lines.is_empty())
                .then(|| format!("the tests printed:{}", String::from_iter(lines.iter().map(cut))))
        };
        match (&self.exit, self.failed_test()) {
            (None, _) => {
                Details::new(format!("{moment}, the tests do not end")).notes(quote(self.last_lines()))
            }
            (Some(exit), None) => exit.to_details(format!("{moment}, the tests end with")),
            (Some(_), Some(NamedTest { name, lines, .. })) => {
                let lines = lines.iter().map(String::as_str).collect();
                Details::new(format!("{moment}, the test `{name}` fails")).notes(quote(lines))
            }
        }
    }
}

/// `text` without a leading number, and without what may be a message or a time. Stored timelines depend on it.
fn short_name(text: &str) -> Option<&str> {
    let text = text.trim_start_matches(|it: char| it.is_ascii_digit() || "- ".contains(it));
    let ends = [" - ", " -- ", "(", " ... ", " <<<", " # ", ": "];
    let name = ends.iter().fold(text, |name, end| name.split(end).next().unwrap_or(name)).trim();
    (!name.is_empty()).then_some(name)
}

const SERVER_ERRORS: [&str; 4] = ["500", "502", "503", "504"];

fn has_number(line: &str, numbers: &[&str]) -> bool {
    let is_place = line.contains(", line ") || line.starts_with("at ");
    let words = line.split(|it: char| !it.is_alphanumeric() && it != '.');
    !is_place && words.into_iter().any(|word| numbers.contains(&word.trim_end_matches('.')))
}

fn is_outage(line: &str) -> bool {
    let compact = line.to_lowercase().replace(' ', "");
    OUTAGES.split(' ').any(|part| compact.contains(part))
        || has_number(line, &SERVER_ERRORS) && has_number(line, &["200", "201", "204"])
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    fn report(output: &str) -> Report {
        let exit = Some(Explanation::new("exit status 1".to_owned()));
        Report { exit, lines: output.split('|').map(str::to_owned).collect() }
    }

    const SAMPLES: [(&str, &str, bool); 16] = [
        (
            "a.py:9: psycopg.OperationalError: server closed|FAILED t.py::test_a - psy...",
            "t.py::test_a",
            true,
        ),
        ("assert total == 3|E   assert 502 == 201|FAILED t.py::test_a - assert 5", "t.py::test_a", true),
        ("E   assert 503 == 500|ConnectionError: retrying|FAILED t.py::test_sum", "t.py::test_sum", false),
        ("ERROR: test_a (t.T.test_a)|URLError: <refused>|FAILED (errors=1)", "test_a", true),
        ("--- FAIL: TestA (0.01s)|a_test.go:7: connection refused|a_test.go:9: lost 3", "TestA", false),
        ("not ok 2 - adds a note|error: 'fetch failed'", "adds a note", true),
        ("running 1 test|test notes::adds ... FAILED|test result: FAILED", "notes::adds", false),
        ("[ERROR] Tests run: 1 <<< FAILURE!|[ERROR] T.adds -- Time elapsed: 1 s <<< ERROR!", "T.adds", false),
        ("--- FAIL: TestA (0s)|    --- FAIL: TestA/b (0s)", "TestA", false),
        ("=====|ERROR: test_a (t.T)|-----|=====|FAIL: test_b (t.T)|-----", "test_b", false),
        ("  0 passing (1ms)|  1 failing|  1) notes|       adds:|     Error: ECONNREFUSED", "adds", true),
        ("1) adds(a.T)|java.lang.AssertionError|\tat a.T.adds(T.java:7)", "adds", false),
        ("rspec ./a_spec.rb:4 # Notes adds", "./a_spec.rb:4", false),
        ("FAIL a.test.js (6 s)|  ● adds|    gone", "a.test.js", false),
        ("  FAIL: adds a note: lost 3", "adds a note", false),
        ("ConnectionError: refused", "exit status 1, cause unknown", false),
    ];

    #[test]
    fn the_failed_test_and_its_reason_are_found() {
        for (output, kind, is_outage) in SAMPLES {
            assert_eq!(
                (&*report(output).kind(), report(output).is_only_outage()),
                (kind, is_outage),
                "{output}"
            );
        }
    }

    #[test]
    fn any_output_gives_a_kind_and_a_sentence() {
        let mut random = Stream::derive(1, "output of tests");
        let pieces =
            Vec::from_iter(SAMPLES.iter().flat_map(|it| it.0.split_inclusive([' ', '|'])).chain(["✖ ", "é"]));
        for _ in 0..1_000 {
            let report = report(&String::from_iter((0..random.below(12)).map(|_| *random.pick(&pieces))));
            assert!(!report.kind().is_empty() && report.details("now").sentence.starts_with("now, the test"));
        }
    }
}
