//! Where two runs differ.

use serde::{Deserialize, Serialize};
use sim_runtime::ambient::{HostCall, HostCallUse};
use sim_runtime::rng::mix;
use sim_runtime::verdict::{Category, Failure};

use super::cause::Cause;
use super::known::Accepted;
use super::origin::{Mark, Origin};
use super::perturbation::Perturbation;
use super::run_log::{Line, Recording, have_same_shape};
use super::statics::Writer;

/// One of two runs, in a report.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Side {
    /// Up to ten lines before the first that differs, then that one, unless the run had ended by then.
    pub lines: Vec<Line>,
    /// Whether the run had ended by then.
    pub ended: bool,
    /// How many entries its recording has.
    pub entries: u64,
    /// Its verdict; none if the scenario itself panicked.
    pub verdict: Option<Category>,
    /// What was found wrong in it.
    pub failures: Vec<Failure>,
    /// What it asked the process for.
    pub host_calls: Vec<HostCallNote>,
}

/// A call to the host, in a report.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct HostCallNote {
    /// Which; one of the names of [`HostCall`].
    pub host_call: String,
    /// The name of the file or variable, if there is one.
    pub what: String,
    /// How often.
    pub count: u64,
    /// By which task first.
    pub task: String,
    /// From where first.
    pub backtrace: String,
}

impl HostCallNote {
    pub(super) fn of(used: &HostCallUse) -> Self {
        Self {
            host_call: used.host_call.name().to_owned(),
            what: used.what.clone(),
            count: used.count,
            task: used.task.clone(),
            backtrace: used.backtrace.to_string(),
        }
    }

    pub(super) fn is(&self, host_call: HostCall) -> bool {
        self.host_call == host_call.name()
    }
}

impl Side {
    /// Of a run whose recording differs from another one at entry `at`.
    pub(super) fn of(recording: &Recording, at: usize) -> Self {
        let report = recording.report.as_ref();
        Self {
            lines: recording.lines(at),
            ended: at >= recording.len(),
            entries: recording.len() as u64,
            verdict: report.map(|report| report.findings.category()),
            failures: report.map(|report| report.findings.failures.clone()).unwrap_or_default(),
            host_calls: report.iter().flat_map(|report| &report.host_calls).map(HostCallNote::of).collect(),
        }
    }

    /// The line that differs, if the run had not ended by then.
    pub fn differing(&self) -> Option<&Line> {
        if self.ended { None } else { self.lines.last() }
    }
}

/// Where a run differs from the first run of its timeline.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Difference {
    /// The entry, among those that are compared.
    pub(super) at: usize,
    /// Both runs have an entry of this kind there, at the same time and in the same task.
    pub(super) is_in_content: bool,
    /// To look for the origin of the entry.
    pub(super) mark: Mark,
    pub(super) side: Side,
}

impl Difference {
    /// The first one between `run` and what is expected.
    pub(super) fn first(expected: &[u64], run: &Recording) -> Option<Self> {
        let own = run.fingerprints();
        let at = first_difference(expected, &own)?;
        let pair = expected.get(at).zip(own.get(at));
        Some(Self {
            at,
            is_in_content: pair.is_some_and(|(one, other)| have_same_shape(*one, *other)),
            mark: run.mark(at),
            side: Side::of(run, at),
        })
    }
}

/// The result of a run in another process.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Answer {
    /// Over its whole recording.
    pub(super) digest: u64,
    /// From what was expected.
    pub(super) difference: Option<Difference>,
    pub(super) origin: Option<Origin>,
    pub(super) accepted: Accepted,
    /// Of the statics that its earlier run has changed.
    pub(super) writers: Vec<Writer>,
}

impl Answer {
    /// With nothing expected, there is no difference.
    pub(super) fn of(run: Recording, expected: &[u64]) -> Self {
        let difference = if expected.is_empty() { None } else { Difference::first(expected, &run) };
        let digest = digest(&run.fingerprints());
        Self { digest, difference, origin: run.origin, accepted: run.accepted, writers: Vec::new() }
    }
}

fn digest(fingerprints: &[u64]) -> u64 {
    fingerprints.iter().fold(fingerprints.len() as u64, |digest, one| mix(digest, *one))
}

/// Expected of an entry that is not compared.
pub(super) const ANYTHING: u64 = 0;

/// The first entry in which two recordings differ; the end of the shorter one, if they are alike until there.
pub(super) fn first_difference(expected: &[u64], run: &[u64]) -> Option<usize> {
    let differ = |(expected, own): (&u64, &u64)| expected != own && *expected != ANYTHING;
    let differs = expected.iter().zip(run).position(differ);
    differs.or_else(|| (expected.len() != run.len()).then_some(expected.len().min(run.len())))
}

/// Two runs of one timeline that are not alike.
#[derive(Clone, Debug)]
pub struct Divergence {
    /// The seed.
    pub seed: u64,
    /// What was different in the second run.
    pub perturbation: Perturbation,
    /// The timeline as JSON: the smallest that was found, if it was shrunk.
    pub timeline: serde_json::Value,
    /// How many times the timeline was made smaller.
    pub shrink_steps: u64,
    /// Whether a cause was looked for: only those of the first few seeds are explained.
    pub is_explained: bool,
    /// The first entry in which their recordings differ, from 0.
    pub entry: u64,
    /// How many trace records they have in common.
    pub record: u64,
    /// The first run.
    pub first: Side,
    /// The second run.
    pub second: Side,
    /// What is to blame, as far as can be guessed.
    pub cause: Cause,
}

impl Divergence {
    /// As a failure of the seed. The failures of both runs are in its sides.
    pub fn failure(&self) -> Failure {
        let line = self.first.differing().or(self.second.differing());
        let property = format!("runs differ: {}", self.perturbation);
        Failure::new(Category::Nondeterministic, &property, self.cause.kind.name(), self.cause.to_string())
            .at(line.map_or(0, |line| line.time_ns), self.record)
    }
}

#[cfg(test)]
mod tests {
    use super::{ANYTHING, first_difference};

    #[test]
    fn a_run_that_is_shorter_differs() {
        assert_eq!(first_difference(&[1, 2, 3], &[1, 2, 3]), None);
        assert_eq!(first_difference(&[1, 2, 3], &[1, 9, 3]), Some(1));
        assert_eq!(first_difference(&[1, 2, 3], &[1, 2]), Some(2));
        assert_eq!(first_difference(&[], &[1]), Some(0));
        assert_eq!(first_difference(&[1, ANYTHING, 3], &[1, 9, 4]), Some(2));
    }
}
