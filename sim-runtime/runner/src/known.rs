//! Failures that a program has marked as known. They are counted and shown, but fail no campaign.
//!
//! ```text
//!   patterns ──mark──► RunReport { its verdict is a new failure, if it has one; counters } ──► Summary ──► remarks
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `index` | finds the patterns in a text |
//! | `paths` | removes the folders of this machine from a proposed pattern |
//!
//! Invariants: patterns change no run and no digest; all counts are counters of the coverage, so those of shards add up.
//! Not here: known causes of nondeterminism (`determinism`).

mod index;
mod paths;

use std::cell::LazyCell;
use std::iter::successors;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::check::accepted_by;
use sim_runtime::details::UNKNOWN_CAUSE;
use sim_runtime::device::Coverage;
use sim_runtime::rng::{hash_bytes, mix};
use sim_runtime::verdict::{Category, Failure, Findings, PANIC, RunReport};
use sim_runtime::words::{counted, escaped, without_numbers};

use self::index::Index;

/// Precedes a pattern in the name of its counter, which counts runs.
const MATCHED: &str = "known failure: ";

/// Runs whose failures are all known, and that did not make all their checks.
const CUT_SHORT: &str = "runs cut short by a known failure";

/// It stands in the place of a secret.
const MASK: &str = "***";

/// The property of a run that has no report.
pub(crate) const HARNESS_PANIC: &str = "panic in the harness";

/// The patterns of one program.
#[derive(Clone, Default, Debug)]
pub struct KnownFailures {
    patterns: Arc<Patterns>,
    /// By the [`key_of`] a failure: the patterns for which its [`texts_of`] give the wrong answer. Only the findings of a run know its
    /// stacks and secrets, but summaries and users ask about a bare [`Failure`], which cannot gain a field.
    exceptions: Arc<Mutex<OrderedMap<u64, OrderedSet<String>>>>,
}

#[derive(Clone, Default, Debug)]
struct Patterns {
    all: Vec<String>,
    /// Those that accept an undecided check.
    acceptances: Vec<String>,
    /// The others, with their places in `all`.
    of_failures: Index,
    /// A counter at 0 for each of those.
    counters: Coverage,
}

/// Places in [`Patterns::all`].
type Matches = OrderedSet<usize>;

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
        paths::find_folders();

        let Patterns { all, acceptances, of_failures, counters } = Arc::make_mut(&mut self.patterns);
        if of_failures.place_of(pattern).is_some() || acceptances.iter().any(|known| known == pattern) {
            return Ok(());
        }
        if accepted_by(pattern).is_some() {
            acceptances.push(pattern.to_owned());
        } else {
            of_failures.insert(pattern, all.len());
            counters.add(&format!("{MATCHED}{pattern}"), 0);
        }
        all.push(pattern.to_owned());
        Ok(())
    }

    /// The patterns, in the order in which they were added.
    pub fn patterns(&self) -> &[String] {
        &self.patterns.all
    }

    /// The patterns without those that accept an undecided check.
    pub fn of_failures(&self) -> impl Iterator<Item = &String> {
        self.patterns().iter().filter(|pattern| accepted_by(pattern).is_none())
    }

    /// Whether a pattern matches `failure`.
    pub fn contains(&self, failure: &Failure) -> bool {
        self.matching(failure).is_some()
    }

    /// The first pattern that does.
    pub fn matching(&self, failure: &Failure) -> Option<&str> {
        self.matches_of(failure).first().map(|place| self.patterns()[*place].as_str())
    }

    /// Whether one of the patterns matches `failure`, which is from a [marked](Self::mark) run.
    pub fn matches(&self, pattern: &str, failure: &Failure) -> bool {
        let place = self.patterns.of_failures.place_of(pattern);
        place.is_some_and(|place| self.matches_of(failure).contains(&place))
    }

    fn matches_of(&self, failure: &Failure) -> Matches {
        if self.patterns().is_empty() {
            return Matches::new();
        }
        let mut matches = self.matches_in(&texts_of(failure));

        let exceptions = self.exceptions();
        let patterns = exceptions.get(&key_of(failure)).into_iter().flat_map(OrderedSet::iter);
        for place in patterns.filter_map(|pattern| self.patterns.of_failures.place_of(pattern)) {
            if !matches.remove(&place) {
                matches.insert(place);
            }
        }
        matches
    }

    fn matches_in(&self, texts: &[String]) -> Matches {
        texts.iter().flat_map(|text| self.patterns.of_failures.find_in(text)).collect()
    }

    fn exceptions(&self) -> MutexGuard<'_, OrderedMap<u64, OrderedSet<String>>> {
        self.exceptions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Marks and counts the known failures of a run. `is_complete` says whether it has reached its last checks.
    pub fn mark(&self, report: &mut RunReport, is_complete: bool) {
        if self.patterns().is_empty() {
            return;
        }
        let RunReport { findings, coverage, .. } = report;
        let secrets = findings.secrets().clone();
        let masked = LazyCell::new(|| self.masked(&|pattern| secrets.masked(pattern).into_owned()));
        let matches_in_run =
            |failure: &Failure, findings: &Findings| self.matches_in_run(failure, findings, &|| &masked);

        self.note_former_kinds(findings, &matches_in_run);
        findings.accept_checks(&self.patterns.acceptances);
        if findings.is_accepted() {
            coverage.add(&accepted_counter(findings.category()), 1);
        }

        let mut matched = Matches::new();
        let mut known = OrderedSet::new();
        let mut new = OrderedSet::new();
        let mut is_new = Vec::new();
        for failure in &findings.failures {
            let matches = matches_in_run(failure, findings);
            self.note_exceptions(failure, &matches);
            matches.iter().for_each(|place| _ = matched.insert(*place));

            let mut causes = successors(findings.unwinding_from(failure), |it| findings.unwinding_from(it));
            let is_known = !matches.is_empty() || causes.any(|it| !matches_in_run(it, findings).is_empty());
            // Tests of several executables can share a name, and so a fingerprint. So can a panic of an unwinding and another one.
            let is_distinct = failure.property == PANIC || findings.details(failure).signature.is_some();
            if is_known {
                known.insert(failure.fingerprint());
            } else if is_distinct {
                new.insert(failure.fingerprint());
            }
            is_new.push(!is_known && is_distinct);
        }

        // The first failure with a fingerprint is the verdict, so the known ones go last.
        let mut failures = Vec::from_iter(findings.failures.drain(..).zip(is_new));
        failures.sort_by_key(|(failure, is_new)| !is_new && new.contains(&failure.fingerprint()));
        findings.failures.extend(failures.into_iter().map(|(failure, _)| failure));
        findings.mark_known(&|it| known.contains(&it.fingerprint()) && !new.contains(&it.fingerprint()));

        // A copy costs far less than an insertion of each counter.
        let of_run = std::mem::replace(coverage, self.patterns.counters.clone());
        coverage.merge(&of_run);
        matched.iter().for_each(|place| coverage.add(&format!("{MATCHED}{}", self.patterns()[*place]), 1));

        let is_inconclusive = findings.failures.iter().any(|failure| !failure.category.is_failure());
        let has_gone_on = || findings.failures.iter().all(|it| findings.details(it).spares_other_checks);
        if findings.are_all_known() && (is_inconclusive || !is_complete && !has_gone_on()) {
            coverage.add(CUT_SHORT, 1);
        }
    }

    /// The patterns that `mask` changes, in their changed form.
    fn masked(&self, mask: &dyn Fn(&str) -> String) -> Vec<(String, usize)> {
        let all = self.patterns().iter().enumerate().filter(|(_, pattern)| accepted_by(pattern).is_none());
        let masked = all.map(|(place, pattern)| (mask(pattern), place));
        // A mask alone would match every failure that has any secret.
        masked
            .filter(|(masked, place)| {
                *masked != self.patterns()[*place] && masked.contains(char::is_alphanumeric)
            })
            .collect()
    }

    /// The patterns that `failure` contains in its signature or outside its stacks, as this release masks it or as an earlier one did.
    fn matches_in_run<'a>(
        &self,
        failure: &Failure,
        findings: &Findings,
        masked: &dyn Fn() -> &'a Vec<(String, usize)>,
    ) -> Matches {
        let signature = findings.details(failure).signature.filter(|_| kind_of(failure).is_some());
        let failure = findings.without_stacks(failure);
        let mut texts = Vec::from_iter(findings.formerly_masked(&failure).iter().flat_map(texts_of));
        texts.extend(texts_of(&failure));
        texts.sort_unstable();
        texts.dedup();

        let mut matches = self.matches_in(&texts);
        for text in texts.iter().filter(|text| text.contains(MASK)) {
            let found = masked().iter().filter(|(pattern, _)| text.contains(pattern));
            found.for_each(|(_, place)| _ = matches.insert(*place));
        }
        self.matches_in(signature.as_slice()).iter().for_each(|place| _ = matches.insert(*place));
        matches
    }

    fn note_exceptions(&self, failure: &Failure, in_run: &Matches) {
        let by_text = self.matches_in(&texts_of(failure));
        for place in in_run.iter().chain(by_text.iter()) {
            if in_run.contains(place) != by_text.contains(place) {
                self.exceptions().entry(key_of(failure)).or_default().insert(self.patterns()[*place].clone());
            }
        }
    }

    /// If a pattern matches only a kind that an earlier release gave a failure, the evidence says so. The pattern then matches
    /// that note, also in summaries and files, which keep a failure without its details.
    fn note_former_kinds(
        &self,
        findings: &mut Findings,
        matches_in_run: &dyn Fn(&Failure, &Findings) -> Matches,
    ) {
        for index in 0..findings.failures.len() {
            for (category, property, shape) in findings.details(&findings.failures[index]).former_kinds {
                let kind = format!("{category}: {property}: {shape}");
                let of_kind = self.matches_in(std::slice::from_ref(&kind));
                if !of_kind.is_empty()
                    && !of_kind.is_subset(&matches_in_run(&findings.failures[index], findings))
                {
                    findings.amend(index, |it| it.notes([format!("earlier releases called this `{kind}`")]));
                }
            }
        }
    }
}

fn key_of(failure: &Failure) -> u64 {
    hash_bytes(mix(mix(failure.fingerprint(), failure.time_ns), failure.record), failure.evidence.as_bytes())
}

/// The texts in which a pattern may stand: the line of `failure` in a report, the name of its kind, and the proposed form of that.
fn texts_of(failure: &Failure) -> Vec<String> {
    let Failure { category, property, evidence, .. } = failure;
    let Some(kind) = kind_of(failure) else { return Vec::new() };
    let proposed = proposed_kind(failure).filter(|proposed| *proposed != kind);

    let all = [format!("{property}: {evidence}"), kind].into_iter().chain(proposed);
    all.map(|text| format!("{category}: {text}")).collect()
}

/// The pattern to propose for the failures of this kind. An exit without a cause has none, since it would hide other exits.
pub fn pattern_of(failure: &Failure) -> Option<String> {
    proposed_kind(failure).filter(|_| !failure.shape.contains(UNKNOWN_CAUSE))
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

/// The same without the folders of this machine. The shape itself keeps them, since stored files have its fingerprint.
fn proposed_kind(failure: &Failure) -> Option<String> {
    let Failure { property, shape, evidence, .. } = failure;
    let kind = kind_of(failure)?;
    if shape.is_empty() {
        return Some(format!("{property}: {}", without_numbers(&paths::portable_text(evidence))));
    }

    let of_panic = shape.split_once(": ").filter(|_| property == PANIC).and_then(|(place, words)| {
        let (_, message) = evidence.split_once(&format!("panicked at {place}: "))?;
        let is_same = without_numbers(message) == words;
        let words = if is_same { without_numbers(&paths::portable_text(message)) } else { words.to_owned() };
        // No word has a full stop, so the pattern does not match a longer message of the same line.
        Some(format!("{PANIC}: {}: {words}.", paths::portable_place(place)))
    });
    Some(of_panic.unwrap_or(kind))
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

    fn text_matches(pattern: &str, failure: &Failure) -> bool {
        let mut known = KnownFailures::default();
        known.add(pattern).unwrap();
        known.contains(failure)
    }

    fn panic(place: &str, message: &str) -> Failure {
        Failure {
            property: PANIC.to_owned(),
            evidence: format!("main of n1: panicked at {place}: {message}"),
            ..failure(Category::Crash, &format!("{place}: {}", without_numbers(message)))
        }
    }

    #[test]
    fn a_proposed_pattern_matches_its_panic_on_any_machine_and_no_other() {
        let of = |user: &str, file: &str, end: &str| {
            let place = format!("/home/{user}/.cargo/registry/src/index-{user}/{file}:3:5");
            panic(&place, &format!("cannot read \"/home/{user}/data\"{end}"))
        };
        let here = of("ann", "pool-1.2.0/src/lib.rs", "");
        let pattern = pattern_of(&here).unwrap();
        assert_eq!(pattern, "panic: pool-1.2.0/src/lib.rs:3:5: cannot read data.");

        assert!(text_matches(&pattern, &of("bob", "pool-1.2.0/src/lib.rs", "")));
        assert!(!text_matches(&pattern, &of("bob", "spool-1.2.0/src/lib.rs", "")));
        assert!(!text_matches(&pattern, &of("bob", "pool-1.2.0/src/lib.rs", " or its copy")));
        assert!(text_matches(&format!("panic: {}", here.shape), &here), "earlier releases proposed this");
    }

    #[test]
    fn each_of_many_patterns_is_found() {
        let mut known = KnownFailures::default();
        (0..30_000).for_each(|number| known.add(&format!("set: lost {number};")).unwrap());
        for number in (0..31_000).step_by(31) {
            let expected = (number < 30_000).then(|| format!("set: lost {number};"));
            let lost = failure(Category::Invariant, &format!("lost {number};"));
            assert_eq!(known.matching(&lost), expected.as_deref());
        }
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
