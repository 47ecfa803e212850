//! The end of the report: the lines that would accept the new failures, and one line for each failed test. A log of CI is read from its end.

use std::collections::{BTreeMap, BTreeSet};

use sim_cli::internal::campaign::{FailedTest, Outcome};
use sim_cli::internal::out::{Out, escaped};
use sim_cli::internal::report::counted;
use sim_cli::internal::say;
use sim_io::diagnoser::causes::FailureClass;
use sim_runner::known;
use sim_runtime::words::{grouped, listed};

use crate::names;
use crate::unjudged::running_tests;

/// With more signatures for one line, the message of a test has random words, and the next seed would have yet another.
const MOST_PATTERNS: usize = 3;
const MOST_RUNNING_TESTS: usize = 8;

/// The patterns to offer for a test that has failed with these `signatures`.
pub(super) fn patterns_for(signatures: &BTreeSet<String>) -> Vec<String> {
    // A pattern that several lines share would accept each further line too.
    let mut by_line = BTreeMap::<_, Vec<_>>::new();
    for signature in signatures {
        let line = signature.rsplit_once(": ").map_or(&**signature, |(line, _)| line);
        by_line.entry(line).or_default().push(signature.clone());
    }
    by_line.into_values().flat_map(patterns_of_line).collect()
}

fn patterns_of_line(signatures: Vec<String>) -> Vec<String> {
    let [first, .., last] = &signatures[..] else { return signatures };
    if signatures.len() <= MOST_PATTERNS {
        return signatures;
    }

    // They are sorted, so all share what the outer two do.
    let shared = first.split(' ').zip(last.split(' ')).take_while(|(one, other)| one == other);
    vec![Vec::from_iter(shared.map(|(word, _)| word)).join(" ")]
}

/// Names the tests at which the runs of `seeds` stand. `None` if none is known.
pub(super) fn running_tests_note(seeds: &[u64]) -> Option<String> {
    let names = BTreeSet::from_iter(seeds.iter().flat_map(|seed| running_tests(*seed)));
    if names.is_empty() {
        return None;
    }

    let names = listed(names.iter().map(|name| format!("`{}`", escaped(name))), MOST_RUNNING_TESTS);
    Some(format!(
        "note: still running then: {names}; if a test takes too long, skip it with an option of its runner"
    ))
}

pub(super) fn print(outcome: &Outcome, out: &mut Out) {
    let patterns = Vec::from_iter(outcome.tests.iter().flat_map(|test| &test.to_mark_as_known));
    if !patterns.is_empty() {
        say!(out);
        say!(out, "to accept a failure, add its line to {}:", names::KNOWN_FILE);
        // A pattern that the terminal's width has broken could not be copied.
        patterns.iter().for_each(|pattern| out.verbatim(format_args!("  {}", escaped(pattern))));
    }

    if !outcome.tests.is_empty() {
        say!(out);
    }
    for test in &outcome.tests {
        say!(out, "{}", escaped(&line(test, outcome.runs)));
    }

    // The lines above have counted the patterns that have occurred.
    let occurred = known::counts(&outcome.coverage).filter(|(_, runs)| *runs > 0);
    let repeated = Vec::from_iter(occurred.map(|(pattern, runs)| known::count_line(pattern, runs)));
    for warning in outcome.known_lines().iter().filter(|line| !repeated.contains(line)) {
        say!(out, "{warning}");
    }
}

fn line(test: &FailedTest, all_runs: u64) -> String {
    let label = match test.known {
        Some(_) => "known",
        None if test.is_undecided => "undecided",
        None => "failed",
    };
    let name = if test.name.is_empty() { "the command" } else { &test.name };
    let runs = counted(test.runs.unwrap_or(all_runs), "run");

    let mut parts = vec![format!("{label}: {name}: {} of {runs}", grouped(test.seeds.len() as u64))];
    match test.class {
        // No run has looked for it.
        _ if test.known.is_some() || test.is_undecided => {}
        FailureClass::Unknown => parts.push("class unknown".to_owned()),
        class => parts.push(class.to_string()),
    }
    parts.extend(test.can_happen.map(|occurrence| format!("can happen: {occurrence}")));
    parts.extend(test.line.as_ref().map(|line| format!("at {line}")));
    parts.join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_ways_of_one_test_get_the_pattern_that_they_share() {
        let of = |words: &[&str]| {
            patterns_for(&words.iter().map(|word| format!("the test `a` fails: no file {word}")).collect())
        };
        assert_eq!(of(&["x", "y"]), ["the test `a` fails: no file x", "the test `a` fails: no file y"]);
        assert_eq!(of(&["xa", "xb", "xc", "xd"]), ["the test `a` fails: no file"]);
    }

    #[test]
    fn each_line_of_a_test_keeps_its_own_pattern() {
        let signatures = ["w", "x", "y", "z"].map(|line| format!("the test `a` fails at `{line}`: no file"));
        assert_eq!(patterns_for(&signatures.clone().into()), signatures);
    }
}
