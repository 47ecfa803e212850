//! Prints each kind of failure when it is judged, before its run has ended and before it is confirmed.
//!
//! ```text
//!   found in seed 3: invariant: concurrent requests
//!     the evidence
//!     reproduce: faultrun replay 3
//! ```
//!
//! Invariant: only standard error has these lines, since the first seed of a kind depends on the workers.
//! Not here: the report at the end, which shows each failure again with its outline (`report`).

use std::collections::BTreeSet;
use std::path::Path;

use sim_io::parts::Overlap;
use sim_runner::campaign::Found;
use sim_runner::known::KnownFailures;
use sim_runtime::verdict::{Failure, Findings};
use sim_runtime::words::printable;

use crate::command::finds;
use crate::invocation::{command_line, reproduce};
use crate::out::{Line, escaped};
use crate::status::note_find;

/// A broken build can fail every test of a suite.
const MOST_KINDS: usize = 10;
/// The report has the rest, which is mostly output and stacks.
const MOST_LINES: usize = 12;

/// What a campaign runs, with the arguments that repeat one of its seeds.
#[derive(Copy, Clone)]
pub(super) enum Tested<'a> {
    /// The further failures of a run mostly follow from its first.
    Program(&'a [String]),
    /// Each failed test is a find. A command that cannot be started again has no arguments here.
    TestCommand(&'a [String]),
}

pub(super) struct EarlyFinds<'a> {
    tested: Tested<'a>,
    known: &'a KnownFailures,
    kinds: BTreeSet<u64>,
    unprinted: Vec<Line>,
}

impl<'a> EarlyFinds<'a> {
    pub(super) fn new(tested: Tested<'a>, known: &'a KnownFailures) -> Self {
        Self { tested, known, kinds: BTreeSet::new(), unprinted: Vec::new() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.kinds.is_empty()
    }

    /// Adds the failures that the run of `seed` has so far.
    pub(super) fn add_judged(&mut self, seed: u64, findings: &Findings) {
        let verdict = findings.origin().or(findings.first());
        let is_of_tests = matches!(self.tested, Tested::TestCommand(_));

        for failure in &findings.failures {
            let is_race = failure.details().has::<Overlap>();
            let is_independent = Some(failure) == verdict || is_of_tests || is_race;
            if is_independent && failure.category.is_failure() && !self.known.contains(failure) {
                self.add(seed, failure, None);
            }
        }
    }

    /// Adds the verdict of a run that is over, and whose timeline may be in `file`.
    pub(super) fn add_found(&mut self, seed: u64, found: Found<'_>, file: Option<&Path>) {
        let failure = found.report.and_then(|report| report.findings.origin()).unwrap_or(found.failure);
        let is_shown = self.add(seed, failure, file);

        let Some(file) = file else { return };
        if !is_shown {
            self.unprinted
                .push(Line::Prose(escaped(&format!("saved seed {seed}; timeline: {}", file.display()))));
        }
        // A campaign that is killed has no other way to name the file.
        self.print();
    }

    /// Prints the finds that were added since the last call.
    pub(super) fn print(&mut self) {
        self.unprinted.drain(..).for_each(|line| line.print_as_news());
    }

    /// Returns whether the failure will be shown.
    fn add(&mut self, seed: u64, failure: &Failure, file: Option<&Path>) -> bool {
        note_find();
        if !self.kinds.insert(failure.fingerprint()) || self.kinds.len() > MOST_KINDS {
            return false;
        }

        let mut lines: Vec<&str> = failure.evidence.lines().collect();
        if lines.len() > MOST_LINES {
            lines.splice(MOST_LINES - 1.., ["  (the report has more)"]);
        }
        let headline = finds::headline(&format!("seed {seed}"), failure, file);
        let evidence = printable(&lines.join("\n  "));
        self.unprinted
            .extend(format!("{headline}\n  {evidence}").lines().map(str::to_owned).map(Line::Prose));
        self.unprinted
            .extend(self.reproduction(seed).map(|command| Line::Command(format!("  reproduce: {command}"))));
        true
    }

    fn reproduction(&self, seed: u64) -> Option<String> {
        match self.tested {
            Tested::Program(flags) => Some(reproduce(seed, flags)),
            Tested::TestCommand([]) => None,
            // Its timeline file needs further runs.
            Tested::TestCommand(arguments) => Some(command_line(
                &["test", "--seeds", &format!("{seed}..{}", seed.saturating_add(1))],
                arguments,
            )),
        }
    }
}
