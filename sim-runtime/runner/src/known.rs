//! Failures that a program has marked as known. They are counted and shown, but fail no campaign.
//!
//! ```text
//!   patterns ──mark──► RunReport { its verdict is a new failure, if it has one; counters } ──► Summary ──► remarks
//! ```
//!
//! Invariants: patterns change no run and no digest; all counts are counters of the coverage, so those of shards add up.
//! Not here: known causes of nondeterminism (`determinism`).

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use sim_ordered::OrderedSet;
use sim_runtime::check::accepted_by;
use sim_runtime::details::UNKNOWN_CAUSE;
use sim_runtime::device::Coverage;
use sim_runtime::rng::{hash_bytes, mix};
use sim_runtime::verdict::{Category, Failure, Findings, RunReport};
use sim_runtime::words::{counted, escaped, without_numbers};

/// Precedes a pattern in the name of its counter, which counts runs.
const MATCHED: &str = "known failure: ";

/// Runs whose failures are all known, and that did not make all their checks.
const CUT_SHORT: &str = "runs cut short by a known failure";

/// The property of a run that has no report.
pub(crate) const HARNESS_PANIC: &str = "panic in the harness";

/// The patterns of one program.
#[derive(Clone, Default, Debug)]
pub struct KnownFailures {
    patterns: Vec<String>,
    /// The [`pair_key`] of each pattern and failure for which [`text_matches`] is wrong. Only the findings of a run know its stacks
    /// and secrets, but summaries and users ask about a bare [`Failure`], which cannot gain a field.
    exceptions: Arc<Mutex<OrderedSet<u64>>>,
}

impl KnownFailures {
    /// Adds a pattern.
    ///
    /// # Errors
    /// If it is blank, since every failure would contain it.
    pub fn add(&mut self, pattern: &str) -> Result<(), &'static str> {
        if pattern.trim().is_empty() {
            return Err(
                "expected a part of the failure's message, since an empty text matches every failure",
            );
        }
        if !self.patterns.iter().any(|known| known == pattern) {
            self.patterns.push(pattern.to_owned());
        }
        Ok(())
    }

    /// The patterns, in the order in which they were added.
    pub fn patterns(&self) -> &[String] {
        &self.patterns
    }

    /// The patterns without those that accept an undecided check.
    pub fn of_failures(&self) -> impl Iterator<Item = &String> {
        self.patterns.iter().filter(|pattern| accepted_by(pattern).is_none())
    }

    /// Whether a pattern matches `failure`.
    pub fn contains(&self, failure: &Failure) -> bool {
        self.matching(failure).is_some()
    }

    /// The first pattern that does.
    pub fn matching(&self, failure: &Failure) -> Option<&str> {
        self.of_failures().map(String::as_str).find(|pattern| self.matches(pattern, failure))
    }

    /// Whether one of the patterns matches `failure`, which is from a [marked](Self::mark) run.
    pub fn matches(&self, pattern: &str, failure: &Failure) -> bool {
        text_matches(pattern, failure) != self.exceptions().contains(&pair_key(pattern, failure))
    }

    fn exceptions(&self) -> MutexGuard<'_, OrderedSet<u64>> {
        self.exceptions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Marks and counts the known failures of a run. `is_complete` says whether it has reached its last checks.
    pub fn mark(&self, report: &mut RunReport, is_complete: bool) {
        if self.patterns.is_empty() {
            return;
        }
        let RunReport { findings, coverage, .. } = report;
        self.note_former_kinds(findings);
        findings.accept_checks(&self.patterns);
        if findings.is_accepted() {
            coverage.add(&accepted_counter(findings.category()), 1);
        }

        let new_tests = self.put_new_tests_first(findings);
        let mut known = Vec::new();
        for pattern in self.of_failures() {
            let known_before = known.len();
            for failure in &findings.failures {
                let is_match = matches_in_run(pattern, failure, findings);
                if is_match != text_matches(pattern, failure) {
                    self.exceptions().insert(pair_key(pattern, failure));
                }
                known.extend(is_match.then(|| failure.fingerprint()));
            }
            coverage.add(&format!("{MATCHED}{pattern}"), (known.len() > known_before).into());
        }
        known.retain(|fingerprint| !new_tests.contains(fingerprint));
        findings.mark_known(&|failure| known.contains(&failure.fingerprint()));

        let is_inconclusive = findings.failures.iter().any(|failure| !failure.category.is_failure());
        let has_gone_on = || findings.failures.iter().all(|it| findings.details(it).spares_other_checks);
        if findings.are_all_known() && (is_inconclusive || !is_complete && !has_gone_on()) {
            coverage.add(CUT_SHORT, 1);
        }
    }

    /// Returns the fingerprints of the tests that have failed in a new way. Tests of several executables can share a name, and so a
    /// fingerprint. The known ones among those go last, since the first one is the verdict.
    fn put_new_tests_first(&self, findings: &mut Findings) -> Vec<u64> {
        let is_new_test = |failure: &&Failure| {
            findings.details(failure).signature.is_some()
                && !self.of_failures().any(|pattern| matches_in_run(pattern, failure, findings))
        };
        let new_tests = Vec::from_iter(findings.failures.iter().filter(is_new_test).cloned());
        let fingerprints = Vec::from_iter(new_tests.iter().map(Failure::fingerprint));

        findings
            .failures
            .sort_by_key(|it| fingerprints.contains(&it.fingerprint()) && !new_tests.contains(it));
        fingerprints
    }

    /// If a pattern matches only a kind that an earlier release gave a failure, the evidence says so. The pattern then matches
    /// that note, also in summaries and files, which keep a failure without its details.
    fn note_former_kinds(&self, findings: &mut Findings) {
        for index in 0..findings.failures.len() {
            for (category, property, shape) in findings.details(&findings.failures[index]).former_kinds {
                let (kind, failure) = (format!("{category}: {property}: {shape}"), &findings.failures[index]);
                if self
                    .patterns
                    .iter()
                    .any(|pattern| kind.contains(pattern) && !matches_in_run(pattern, failure, findings))
                {
                    findings.amend(index, |it| it.notes([format!("earlier releases called this `{kind}`")]));
                }
            }
        }
    }
}

fn pair_key(pattern: &str, failure: &Failure) -> u64 {
    let key = mix(mix(failure.fingerprint(), failure.time_ns), failure.record);
    hash_bytes(hash_bytes(key, failure.evidence.as_bytes()), pattern.as_bytes())
}

/// Whether `failure` contains `pattern` in its signature or outside its stacks, as this release masks it or as an earlier one did.
fn matches_in_run(pattern: &str, failure: &Failure, findings: &Findings) -> bool {
    let signature = findings.details(failure).signature;
    if kind_of(failure).is_some() && signature.is_some_and(|signature| signature.contains(pattern)) {
        return true;
    }

    let failure = findings.without_stacks(failure);
    let masked = findings.secrets().masked(pattern);
    // A mask alone would match every failure that has any secret.
    let has_words = masked.contains(char::is_alphanumeric);

    let mut forms = findings.formerly_masked(&failure).into_iter().chain([failure]);
    forms.any(|form| text_matches(pattern, &form) || (has_words && text_matches(&masked, &form)))
}

/// Whether `failure` contains `pattern`, in its line of a report or in the name of its kind.
fn text_matches(pattern: &str, failure: &Failure) -> bool {
    let Failure { category, property, evidence, .. } = failure;
    kind_of(failure).is_some_and(|kind| {
        format!("{category}: {kind}").contains(pattern)
            || format!("{category}: {property}: {evidence}").contains(pattern)
    })
}

/// The pattern to propose for the failures of this kind. An exit without a cause has none, since it would hide other exits.
pub fn pattern_of(failure: &Failure) -> Option<String> {
    kind_of(failure).filter(|_| !failure.shape.contains(UNKNOWN_CAUSE))
}

/// The name of its kind. `None` if it cannot be known: a run that hangs, differs from its repetition or breaks the harness puts all
/// results in doubt.
fn kind_of(failure: &Failure) -> Option<String> {
    let Failure { category, property, shape, evidence, .. } = failure;
    let is_uncontrolled = matches!(category, Category::Hung | Category::Nondeterministic);
    let shape = if shape.is_empty() { without_numbers(evidence) } else { shape.clone() };
    (category.is_failure() && !is_uncontrolled && property != HARNESS_PANIC)
        .then(|| format!("{property}: {shape}"))
}

/// How a Rust program marks the failures with this pattern.
pub fn advice_for_rust(pattern: &str) -> String {
    format!("add `.known_failure({pattern:?})` to the simulation")
}

/// The line of a report with such advice.
pub fn advice_line(advice: &str) -> String {
    format!("  to mark it as known: {}", escaped(advice))
}

/// Each pattern, with the number of runs in which it has matched.
pub fn counts(coverage: &Coverage) -> impl Iterator<Item = (&str, u64)> {
    coverage.iter().filter_map(|(name, runs)| Some((name.strip_prefix(MATCHED)?, runs)))
}

/// The line of a report for one of the [`counts`].
pub fn count_line(pattern: &str, runs: u64) -> String {
    match runs {
        0 => format!(
            "warning: the known failure `{}` did not occur; remove it if it is fixed",
            escaped(pattern)
        ),
        _ => {
            format!("warning: the known failure `{}` occurred in {}", escaped(pattern), counted(runs, "run"))
        }
    }
}

/// A warning if the failures that `pattern` has matched, given by their fingerprints, are of several kinds.
pub fn several_kinds<T: Ord>(pattern: &str, fingerprints: impl Iterator<Item = T>) -> Option<String> {
    let kinds = fingerprints.collect::<OrderedSet<_>>().len();
    (kinds > 1).then(|| {
        format!(
            "warning: the known failure `{}` covers {kinds} kinds of failure; run without it to get a pattern for each",
            escaped(pattern)
        )
    })
}

/// The number of runs that a known failure has kept from making all their checks.
pub fn cut_short(coverage: &Coverage) -> u64 {
    coverage.get(CUT_SHORT)
}

/// The number of runs that have `verdict` only because of checks that the user accepts as undecided.
pub fn accepted_runs(coverage: &Coverage, verdict: Category) -> u64 {
    coverage.get(&accepted_counter(verdict))
}

fn accepted_counter(verdict: Category) -> String {
    format!("runs accepted as {verdict}")
}

/// Says why `runs` runs are no pass, if most of them were cut short.
pub fn too_little_tested(cut_short: u64, runs: u64) -> Option<String> {
    (cut_short > runs / 2).then(|| {
        format!("a known failure cut {cut_short} of {} short, so too little was tested", counted(runs, "run"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(category: Category, shape: &str) -> Failure {
        let (property, evidence) = ("set".to_owned(), "value 17 is gone".to_owned());
        Failure { category, property, shape: shape.to_owned(), evidence, time_ns: 0, record: 0 }
    }

    #[test]
    fn a_pattern_is_a_part_of_the_reported_line_or_of_the_kind() {
        let lost = failure(Category::Invariant, "lost");
        for pattern in ["set", "set: lost", "17 is gone", "invariant: set: value"] {
            assert!(text_matches(pattern, &lost), "{pattern}");
        }
        assert!(!text_matches("set: duplicated", &lost) && !text_matches("Set", &lost));
        assert_eq!(pattern_of(&failure(Category::Crash, "")).as_deref(), Some("set: value is gone"));
        assert!(KnownFailures::default().add(" ").is_err());
    }

    #[test]
    fn doubts_about_a_run_cannot_be_known() {
        for category in [Category::Hung, Category::Nondeterministic, Category::Undecided, Category::Idle] {
            assert!(!text_matches("set", &failure(category, "lost")), "{category}");
        }
        assert!(!text_matches(
            "panic",
            &Failure { property: HARNESS_PANIC.to_owned(), ..failure(Category::Crash, "") }
        ));
    }
}
