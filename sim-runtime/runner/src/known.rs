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
//! Invariants: patterns change no run and no digest; whether a pattern matches depends only on the failure; all counts are counters of
//! the coverage, so those of shards add up.
//! Not here: known causes of nondeterminism (`determinism`).

mod index;
mod paths;

use std::iter::successors;
use std::sync::Arc;

use sim_ordered::OrderedSet;
use sim_runtime::check::accepted_by;
use sim_runtime::details::{Panic, Part};
use sim_runtime::device::Coverage;
use sim_runtime::verdict::{Category, Failure, PANIC, RunReport};
use sim_runtime::words::{counted, escaped, without_numbers};

use self::index::Index;
pub(crate) use self::paths::portable_place;

/// Precedes a pattern in the name of its counter, which counts runs.
const MATCHED: &str = "known failure: ";

/// Runs whose failures are all known, and that did not make all their checks.
const CUT_SHORT: &str = "runs cut short by a known failure";

/// It stands in the place of a secret.
const MASK: &str = "***";

/// The property of a run that has no report.
pub(crate) const HARNESS_PANIC: &str = "panic in the harness";

/// One line with the name of a failed test and the way in which it fails, which other seeds and unrelated edits leave alone. Patterns
/// match it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Signature(pub String);

impl Part for Signature {}

/// Marks a failure in spite of which its run has made all its other checks.
#[derive(Debug)]
pub struct SparesOtherChecks;

impl Part for SparesOtherChecks {}

/// The patterns of one program.
#[derive(Clone, Default, Debug)]
pub struct KnownFailures {
    patterns: Arc<Patterns>,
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

    /// Whether `pattern` is one of the patterns, and matches `failure`.
    pub fn matches(&self, pattern: &str, failure: &Failure) -> bool {
        if self.patterns.of_failures.place_of(pattern).is_none() {
            return false;
        }
        let texts = texts_of(failure);
        let former_kinds = former_kinds_of(failure);
        let mut all = texts.iter().chain(&former_kinds).chain(signature_of(failure));
        all.any(|text| text.contains(pattern)) || matches_when_masked(pattern, &texts, failure)
    }

    fn matches_of(&self, failure: &Failure) -> Matches {
        if self.patterns().is_empty() {
            return Matches::new();
        }
        let of_former_kinds = self.matches_in(&former_kinds_of(failure));
        self.matches_of_text(failure).into_iter().chain(of_former_kinds).collect()
    }

    /// The same without the patterns that match only a former kind.
    fn matches_of_text(&self, failure: &Failure) -> Matches {
        let texts = texts_of(failure);
        let plain = self.matches_in(texts.iter().chain(signature_of(failure)));
        if !texts.iter().any(|text| text.contains(MASK)) {
            return plain;
        }

        let masked = self.of_failures().filter(|pattern| matches_when_masked(pattern, &texts, failure));
        let masked = masked.filter_map(|pattern| self.patterns.of_failures.place_of(pattern));
        plain.into_iter().chain(masked).collect()
    }

    fn matches_in<'a>(&self, texts: impl IntoIterator<Item = &'a String>) -> Matches {
        texts.into_iter().flat_map(|text| self.patterns.of_failures.find_in(text)).collect()
    }

    /// Marks and counts the known failures of a run. `is_complete` says whether it has reached its last checks.
    pub fn mark(&self, report: &mut RunReport, is_complete: bool) {
        if self.patterns().is_empty() {
            return;
        }
        let RunReport { findings, coverage, .. } = report;
        findings.failures.iter_mut().for_each(|failure| self.note_former_kinds(failure));
        findings.accept_checks(&self.patterns.acceptances);
        if findings.is_accepted() {
            coverage.add(&accepted_counter(findings.category()), 1);
        }

        let mut matched = Matches::new();
        let mut known = OrderedSet::new();
        let mut new = OrderedSet::new();
        let mut is_new = Vec::new();
        for failure in &findings.failures {
            let matches = self.matches_of(failure);
            matches.iter().for_each(|place| _ = matched.insert(*place));

            let mut causes = successors(findings.unwinding_from(failure), |it| findings.unwinding_from(it));
            let is_known = !matches.is_empty() || causes.any(|it| self.contains(it));
            // Tests of several executables can share a name, and so a fingerprint. So can a panic of an unwinding and another one.
            let is_distinct = failure.property == PANIC || failure.details().has::<Signature>();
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
        let has_gone_on = || findings.failures.iter().all(|it| it.details().has::<SparesOtherChecks>());
        if findings.are_all_known() && (is_inconclusive || !is_complete && !has_gone_on()) {
            coverage.add(CUT_SHORT, 1);
        }
    }

    /// If a pattern matches only a kind that an earlier release gave `failure`, its evidence says so. A reader could not see otherwise
    /// why it is known.
    fn note_former_kinds(&self, failure: &mut Failure) {
        for kind in former_kinds_of(failure) {
            let of_kind = self.matches_in([&kind]);
            if !of_kind.is_empty() && !of_kind.is_subset(&self.matches_of_text(failure)) {
                failure.amend(|details| details.notes([format!("earlier releases called this `{kind}`")]));
            }
        }
    }
}

/// Whether a failure can be known. A run that hangs, differs from its repetition or breaks the harness puts all results in doubt.
fn can_be_known(failure: &Failure) -> bool {
    let is_uncontrolled = matches!(failure.category, Category::Hung | Category::Nondeterministic);
    failure.category.is_failure() && !is_uncontrolled && failure.property != HARNESS_PANIC
}

/// The texts in which a pattern may stand: the line of `failure` in a report without its stacks, the name of its kind, and the
/// proposed form of that. Each is there as this release masks and words it, and as earlier ones did.
fn texts_of(failure: &Failure) -> Vec<String> {
    if !can_be_known(failure) {
        return Vec::new();
    }
    let failure = failure.without_stacks();

    let mut texts = OrderedSet::new();
    for form in failure.formerly_masked().iter().chain([&failure]) {
        let Failure { category, property, evidence, .. } = form;
        let words = failure.details().former_words.iter();
        let former = words.fold(evidence.clone(), |text, (words, former)| text.replacen(words, former, 1));
        let lines = [evidence, &former].map(|evidence| format!("{property}: {evidence}"));
        for text in lines.into_iter().chain([kind_of(form), proposed_kind(form)]) {
            texts.insert(format!("{category}: {text}"));
        }
    }
    texts.into_iter().collect()
}

fn signature_of(failure: &Failure) -> Option<&String> {
    failure.details().part::<Signature>().filter(|_| can_be_known(failure)).map(|Signature(line)| line)
}

fn former_kinds_of(failure: &Failure) -> Vec<String> {
    let kinds = failure.details().former_kinds.iter().filter(|_| can_be_known(failure));
    kinds.map(|(category, property, shape)| format!("{category}: {property}: {shape}")).collect()
}

/// Whether `pattern` quotes a secret that is masked in the `texts` of `failure`.
fn matches_when_masked(pattern: &str, texts: &[String], failure: &Failure) -> bool {
    let Some(secrets) = failure.secrets() else { return false };
    let masked = secrets.masked(pattern);
    // A mask alone would match every failure that has any secret.
    masked.contains(char::is_alphanumeric) && texts.iter().any(|text| text.contains(&*masked))
}

/// The pattern to propose for the failures of this kind. An exit without a cause has none, since it would hide other exits.
pub fn pattern_of(failure: &Failure) -> Option<String> {
    (can_be_known(failure) && !failure.details().has_unknown_cause).then(|| proposed_kind(failure))
}

/// The name of its kind.
fn kind_of(failure: &Failure) -> String {
    let Failure { property, shape, evidence, .. } = failure;
    let shape = if shape.is_empty() { &without_numbers(evidence) } else { shape };
    format!("{property}: {shape}")
}

/// The same without the folders of this machine. The shape itself keeps them, since stored files have its fingerprint.
fn proposed_kind(failure: &Failure) -> String {
    let portable_words = |text| without_numbers(&paths::portable_text(text));
    match &failure.details().panic {
        // No word has a full stop, so the pattern does not match a longer message of the same line.
        Some(Panic { place, message, .. }) => {
            format!("{PANIC}: {}: {}.", paths::portable_place(place), portable_words(message))
        }
        None if failure.shape.is_empty() => {
            format!("{}: {}", failure.property, portable_words(&failure.evidence))
        }
        None => kind_of(failure),
    }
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
pub(crate) fn accepted_runs(coverage: &Coverage, verdict: Category) -> u64 {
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
    use sim_runtime::details::Details;

    use super::*;

    fn failure(category: Category, shape: &str) -> Failure {
        Failure::new(category, "set", shape, "value 17 is gone".to_owned())
    }

    fn text_matches(pattern: &str, failure: &Failure) -> bool {
        let mut known = KnownFailures::default();
        known.add(pattern).unwrap();
        known.contains(failure)
    }

    fn panic(place: &str, message: &str) -> Failure {
        let mut details = Details::new(format!("main of n1: panicked at {place}: {message}"));
        details.panic =
            Some(Panic { place: place.to_owned(), message: message.to_owned(), earlier_place: None });
        Failure::new(Category::Crash, PANIC, &format!("{place}: {}", without_numbers(message)), details)
    }

    #[test]
    fn a_bare_failure_matches_by_its_signature_and_former_kinds_but_not_by_its_stacks() {
        let mut details = Details::new("db exits".to_owned())
            .with(Signature("the test `a` fails".to_owned()))
            .formerly(Category::Crash, "restart", "db: no lock");
        details.stacks.push("db\n#0 append".to_owned());
        let exit = Failure::new(Category::Crash, "exit", "db", details);

        for (pattern, is_match) in [("`a` fails", true), ("restart: db: no", true), ("append", false)] {
            let mut known = KnownFailures::default();
            known.add(pattern).unwrap();
            assert_eq!([known.contains(&exit), known.matches(pattern, &exit)], [is_match; 2], "{pattern}");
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
    fn only_the_details_say_that_a_cause_is_unknown() {
        let mut exit = failure(Category::Crash, "no lock, cause unknown");
        assert_eq!(pattern_of(&exit).as_deref(), Some("set: no lock, cause unknown"));

        exit.amend(|details| details.with_unknown_cause(true));
        assert_eq!(pattern_of(&exit), None);
        assert!(text_matches("cause unknown", &exit));
    }

    #[test]
    fn doubts_about_a_run_cannot_be_known() {
        for category in [Category::Hung, Category::Nondeterministic, Category::Undecided, Category::Idle] {
            assert!(!text_matches("set", &failure(category, "lost")), "{category}");
        }
        assert!(!text_matches("panic", &Failure::new(Category::Crash, HARNESS_PANIC, "", String::new())));
    }
}
