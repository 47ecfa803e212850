//! Necessity: why a failure needs each fault and condition that is left in its timeline.
//!
//! ```text
//!   timeline ──without one fault──► another run ──`Comparison`──► the first difference that matters
//! ```
//!
//! Invariant: it does not depend on real time.
//! Not here: which timelines are compared (`removable.rs`), which difference matters (`difference.rs`).

use sim_runtime::verdict::{Failure, RunReport};

use super::diagnosis::Reruns;
use super::difference::Comparison;
use super::entries::TimelineEntries;
use super::proof::Proof;
use super::removable::Removable;

/// A fault or condition, and what is different without it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Need {
    /// The fault, with the time when it took effect.
    pub fault: String,
    /// Whether it is a condition of the whole run.
    pub(crate) is_condition: bool,
    /// How a run without it ends, and the first difference.
    pub without: String,
}

/// Another run, to be compared with the one that failed.
#[derive(Debug)]
pub struct Rerun {
    /// What it was found to be.
    pub report: RunReport,
    /// What happened in it.
    pub entries: TimelineEntries,
}

impl Rerun {
    fn fails_as(&self, failure: &Failure) -> bool {
        self.report.findings.failures.iter().any(|other| other.fingerprint() == failure.fingerprint())
    }

    fn end(&self) -> String {
        match self.report.findings.first() {
            None => "the run passes".to_owned(),
            Some(other) if !other.category.is_failure() => "nothing is violated".to_owned(),
            Some(other) => format!("the run fails otherwise ({}: {})", other.category, other.property),
        }
    }
}

/// Runs the timeline once more without each of the faults and conditions, and says what is different.
/// `seen` collects what the other runs show. Without the `failing` run it looks for no difference.
pub(crate) fn explain<T>(
    failing: Option<(&TimelineEntries, &Proof)>,
    report: &RunReport,
    removable: Vec<Removable<T>>,
    seen: &mut Reruns,
    mut run: impl FnMut(&T) -> Rerun,
) -> Vec<Need> {
    let Some(failure) = report.findings.first() else { return Vec::new() };
    let mut need = |Removable { fault, is_condition, without }: Removable<T>| {
        let mut reruns = without
            .iter()
            .map(|(how, timeline)| (how, run(timeline)))
            .inspect(|(_, other)| seen.add(&other.entries, other.fails_as(failure)));
        let Some((how, other)) = reruns.find(|(_, other)| !other.fails_as(failure)) else {
            // Conditions are always there; one that does not matter is not worth a word.
            let without = "without it, the run fails as well".to_owned();
            return (!is_condition).then_some(Need { fault, is_condition, without });
        };
        let difference =
            failing.and_then(|(entries, proof)| Comparison::new(entries, proof, &other.entries).difference());
        let difference =
            difference.map_or_else(String::new, |difference| format!(". First difference: {difference}"));
        Some(Need { fault, is_condition, without: format!("{how}, {}{difference}", other.end()) })
    };
    removable.into_iter().filter_map(&mut need).collect()
}
