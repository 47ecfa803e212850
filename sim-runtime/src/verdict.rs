//! Failures and the verdict of a run.
//!
//! A run goes on after its first violation, so that all of them are known. The verdict is the first failure of the gravest
//! category. Premise findings ("a rule was broken, without harm so far") are counted apart, and fail a run only on request.

mod failure;
mod properties;

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use sim_ordered::OrderedMap;

use self::failure::BROKEN_PREMISE;
pub use self::failure::{Compared, Failure};
#[doc(hidden)]
pub use self::properties::*;
use crate::ambient::HostCallUse;
use crate::assert::Assertions;
use crate::check::RunChecks;
use crate::details::Details;
use crate::device::Coverage;
use crate::event::FieldError;
use crate::node::NodeId;
use crate::probe::{Moment, PREMISE_BROKEN};
use crate::rng::mix;
use crate::subscriptions::EventCoverage;

/// The kinds of verdict.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Category {
    /// Nothing objects, and something was done.
    Pass,
    /// A safety or liveness property is violated.
    Invariant,
    /// What clients saw cannot be explained by one copy of the data.
    Linearizability,
    /// A panic: a symptom, not a diagnosis.
    Crash,
    /// Nothing could ever run again, or the run did not end in its time.
    Stuck,
    /// A task is polled endlessly while time stands still.
    Livelock,
    /// A task never yields (seen by the real-time watchdog).
    Hung,
    /// A judge ran out of budget. Never a pass.
    Undecided,
    /// No operation completed.
    Idle,
    /// Something outside the seed had a say.
    Nondeterministic,
}

impl Category {
    /// All of them, in the order of reports.
    pub const ALL: [Self; 10] = [
        Self::Pass,
        Self::Invariant,
        Self::Linearizability,
        Self::Crash,
        Self::Stuck,
        Self::Livelock,
        Self::Hung,
        Self::Undecided,
        Self::Idle,
        Self::Nondeterministic,
    ];

    /// The name in reports and files.
    pub fn name(self) -> &'static str {
        match self {
            Self::Pass => "pass",
            Self::Invariant => "invariant",
            Self::Linearizability => "linearizability",
            Self::Crash => "crash",
            Self::Stuck => "stuck",
            Self::Livelock => "livelock",
            Self::Hung => "hung",
            Self::Undecided => "undecided",
            Self::Idle => "idle",
            Self::Nondeterministic => "nondeterministic",
        }
    }

    /// The place in the order in which failures are reported, shrunk and kept. After nondeterminism nothing else can be
    /// trusted; a safety violation says more than a panic, and that more than a run which does not end.
    pub fn rank(self) -> u8 {
        match self {
            Self::Nondeterministic => 0,
            Self::Invariant | Self::Linearizability => 1,
            Self::Crash => 2,
            Self::Stuck | Self::Livelock | Self::Hung => 3,
            Self::Undecided | Self::Idle => 4,
            Self::Pass => 5,
        }
    }

    /// Whether it means that something is wrong. `undecided` and `idle` are neither this nor a pass.
    pub fn is_failure(self) -> bool {
        !matches!(self, Self::Pass | Self::Undecided | Self::Idle)
    }

    /// Whether it means that a program does not get on, rather than that it does something wrong.
    pub fn is_about_progress(self) -> bool {
        matches!(self, Self::Stuck | Self::Livelock | Self::Hung | Self::Idle)
    }
}

impl fmt::Display for Category {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// What the judges of one run found.
#[derive(Clone, Debug, Default)]
pub struct Findings {
    /// In the order in which they were noticed.
    pub failures: Vec<Failure>,
    /// Protocol rules, and how often each was broken.
    pub premise: BTreeMap<&'static str, u64>,
    /// The first evidence for each broken protocol rule.
    pub premise_evidence: BTreeMap<&'static str, String>,
    /// The virtual time and the record at which each broken premise was first noticed.
    premise_noticed: BTreeMap<&'static str, (u64, u64)>,
    /// The broken premises, in the order in which they were first noticed.
    premise_order: Vec<&'static str>,
    /// The records that it was about then.
    premise_records: OrderedMap<&'static str, Vec<u64>>,
    /// Records that the next violation is about.
    named: Vec<u64>,
    /// Until the report is made.
    pub(crate) masking: crate::secrets::Masking,
    pub(crate) unwindings: crate::unwinding::Unwindings,
    /// Fingerprints of the failures that the program has marked as known.
    known: Vec<u64>,
    /// Empty until the report is made.
    pub(crate) checks: RunChecks,
    /// Until the report is made.
    pub(crate) stacks: Vec<crate::stacks::NotedStack>,
    /// Of the next violation.
    measured: Option<u64>,
    /// The moments that invariants have seen in the current step. One without a node is on that of the latest record.
    pub(crate) passed: Vec<(Moment, Option<NodeId>)>,
    /// The number of messages, and the most frequent ones in words if they were many.
    #[doc(hidden)]
    pub traffic: (u64, String),
    /// Empty until the report is made.
    #[doc(hidden)]
    pub hosts: crate::waits::Hosts,
    /// The places and messages of the latest panics that a node has survived. Empty until the report is made.
    #[doc(hidden)]
    pub survived_panics: Vec<(String, String)>,
    now_ns: u64,
    record: u64,
}

/// Beyond this many failures a run only counts on: one cause can object at every step.
const KEPT_FAILURES: usize = 64;

impl Findings {
    pub(crate) fn at(&mut self, now_ns: u64, record: u64) {
        (self.now_ns, self.record) = (now_ns, record);
    }

    /// Names the records that the violation or broken protocol rule found next is about, so that its explanation shows them.
    ///
    /// ```
    /// # use sim_runtime::{event::Event, verdict::Findings};
    /// # fn compare(first: &Event, second: &Event, found: &mut Findings) {
    /// let evidence = format!("{} and {} hold the lock", first.node, second.node);
    /// found.because([first.record, second.record]).violation("mutual exclusion", "two holders", evidence);
    /// # }
    /// ```
    #[must_use = "the records belong to the violation that is found next: call `violation` on the result"]
    pub fn because(&mut self, records: impl IntoIterator<Item = u64>) -> &mut Self {
        self.named = records.into_iter().collect();
        self
    }

    /// Says how much harm the violation found next has done, for example how many values are lost. Shrinking never increases it.
    /// Without this call, the harm is the number of records given to [`Findings::because`].
    #[must_use = "the harm belongs to the violation that is found next: call `violation` on the result"]
    pub fn with_harm(&mut self, amount: u64) -> &mut Self {
        self.measured = Some(amount);
        self
    }

    /// The failures after the first `known` were found by an invariant that asked for events of these names.
    pub(crate) fn found_by(&mut self, known: usize, names: &[String]) {
        for failure in &mut self.failures[known..] {
            failure.compared.names = names.to_vec();
        }
    }

    /// A safety or liveness property is violated. `shape` says how in terms of roles and relations, without
    /// numbers; `evidence` says it in full.
    pub fn violation(&mut self, property: &'static str, shape: &str, evidence: String) {
        self.failure(Category::Invariant, property, shape, evidence);
    }

    /// What a field of an event holds. An event that does not have it, or as something else, is a failure of the run
    /// which says what the event has instead.
    ///
    /// ```
    /// # use sim_runtime::{event::Event, verdict::Findings};
    /// # fn observe(event: &Event, found: &mut Findings) {
    /// if let Some(term) = found.field(event.u64("term")) {
    ///     assert_ne!(term, 0);
    /// }
    /// # }
    /// ```
    pub fn field<T>(&mut self, value: Result<T, FieldError>) -> Option<T> {
        let refused = |error: FieldError| {
            self.failure(
                Category::Crash,
                "fields of events",
                "",
                format!("an event is not as declared: {error}"),
            );
        };
        value.map_err(refused).ok()
    }

    /// A rule was broken; whether harm follows is for others to see. Faults can aim at this moment:
    /// [`PREMISE_BROKEN`].
    pub fn premise(&mut self, property: &'static str, evidence: impl FnOnce() -> String) {
        let records = std::mem::take(&mut self.named);
        if !self.passed.contains(&(PREMISE_BROKEN, None)) {
            self.passed.push((PREMISE_BROKEN, None));
        }
        let count = self.premise.entry(property).or_default();
        *count += 1;
        if *count == 1 {
            self.premise_evidence.insert(property, evidence());
            self.premise_noticed.insert(property, (self.now_ns, self.record));
            self.premise_order.push(property);
            self.premise_records.insert(property, records);
        }
    }

    /// The failure that is the run's verdict: the first of the lowest [`Category::rank`]. One that is marked as known comes after
    /// all other failures.
    pub fn first(&self) -> Option<&Failure> {
        Some(&self.failures[self.place_of_first()?])
    }

    fn place_of_first(&self) -> Option<usize> {
        (0..self.failures.len()).min_by_key(|place| {
            let failure = &self.failures[*place];
            (!failure.category.is_failure(), self.is_known(failure), failure.category.rank())
        })
    }

    fn is_known(&self, failure: &Failure) -> bool {
        !self.known.is_empty() && self.known.contains(&failure.fingerprint())
    }

    /// The verdict.
    pub fn category(&self) -> Category {
        self.first().map_or(Category::Pass, |failure| failure.category)
    }
}

#[doc(hidden)]
impl Findings {
    /// The harm of [`Findings::first`], as [`Findings::with_harm`] defines it; 0 for a pass.
    pub fn harm(&self) -> u64 {
        let Some(Compared { records, harm, .. }) = self.first().map(Failure::compared) else { return 0 };
        harm.unwrap_or(records.len() as u64)
    }

    /// The failure that has the fingerprint `stored`, or had it in an earlier release.
    pub fn of_kind(&self, stored: u64) -> Option<&Failure> {
        self.failures.iter().find(|failure| failure.is_of_kind(stored))
    }

    /// Something of another category is wrong.
    pub fn failure(&mut self, category: Category, property: &'static str, shape: &str, evidence: String) {
        self.failure_with(category, property, shape, Details::new(evidence));
    }

    /// The same for a failure in parts. A run keeps only the first with one category, property and shape.
    pub fn failure_with(&mut self, category: Category, property: &str, shape: &str, details: Details) {
        let (records, harm) = (std::mem::take(&mut self.named), self.measured.take());
        let known = |f: &Failure| f.category == category && f.property == property && f.shape == shape;
        if self.failures.len() >= KEPT_FAILURES || self.failures.iter().any(known) {
            return;
        }

        let mut failure = Failure::new(category, property, shape, details).at(self.now_ns, self.record);
        *failure.compared = Compared { records, names: Vec::new(), harm };
        self.failures.push(failure);
    }

    /// `node` has passed a point at which faults can aim.
    pub fn pass(&mut self, moment: Moment, node: NodeId) {
        self.passed.push((moment, Some(node)));
    }

    /// The records that show the first breach of a premise.
    pub fn premise_records(&self, property: &'static str) -> &[u64] {
        self.premise_records.get(&property).map_or(&[], Vec::as_slice)
    }

    /// The broken premises, each with the virtual time at which it was first noticed.
    pub fn premise_times(&self) -> impl Iterator<Item = (&'static str, u64)> {
        self.premise_noticed.iter().map(|(property, (at_ns, _))| (*property, *at_ns))
    }

    /// Adds a violation for each broken premise, after the failures that did harm.
    pub fn fail_for_premises(&mut self) {
        let mut broken: Vec<_> = self.premise_noticed.iter().map(|(property, at)| (*at, *property)).collect();
        broken.sort_unstable();
        for ((time_ns, record), property) in broken {
            self.at(time_ns, record);
            let evidence = self.premise_evidence.get(property).cloned().unwrap_or_default();
            self.named = self.premise_records(property).to_vec();
            self.violation(property, BROKEN_PREMISE, evidence);
        }
    }

    /// The same failure as [`Findings::first`], to amend it.
    pub fn first_mut(&mut self) -> Option<&mut Failure> {
        let place = self.place_of_first()?;
        Some(&mut self.failures[place])
    }

    /// The first premise that was broken, if that fails the run and came no later than the verdict. The other violations of the run
    /// are taken for its consequences. It may be [`Findings::first`] itself.
    pub fn origin(&self) -> Option<&Failure> {
        let is_violation = |first: &&Failure| first.category.rank() == Category::Invariant.rank();
        let first = self.first().filter(is_violation)?;

        let failure_of = |rule: &&str| {
            let is_new = |failure: &&Failure| failure.is_of_premise() && !self.is_known(failure);
            self.failures.iter().filter(is_new).find(|failure| failure.property == *rule)
        };
        self.premise_order.iter().find_map(failure_of).filter(|origin| origin.record <= first.record)
    }

    /// Marks the failures for which `is_known` holds.
    pub fn mark_known(&mut self, is_known: &dyn Fn(&Failure) -> bool) {
        self.known =
            self.failures.iter().filter(|failure| is_known(failure)).map(Failure::fingerprint).collect();
    }

    /// Whether the run has failed, and all its failures are marked as known.
    pub fn are_all_known(&self) -> bool {
        self.first().is_some_and(|first| self.is_known(first))
    }

    /// Whether the run has a failure that is not marked as known.
    pub fn has_new_failure(&self) -> bool {
        self.category().is_failure() && !self.are_all_known()
    }
}

/// What one run was.
#[derive(Clone, Debug)]
pub struct RunReport {
    /// Its seed.
    pub seed: u64,
    /// Digest of every trace record, but for events of libraries.
    pub behaviour: u64,
    /// Digest of the `tracing` events of downloaded packages. An update of a package may change it, and no other digest.
    pub library_events: u64,
    /// Digest of every draw, field read and scheduling choice.
    pub draws: u64,
    /// How many trace records.
    pub records: u64,
    /// How many polls and timer events.
    pub steps: u64,
    /// Virtual time at the end.
    pub virtual_ns: u64,
    /// What happened how often.
    pub coverage: Coverage,
    /// What happened at assertions.
    pub assertions: Assertions,
    /// Which events occurred, and what invariants looked for.
    pub events: EventCoverage,
    /// What was found.
    pub findings: Findings,
    /// What the process was asked for meanwhile, under a policy that lists it.
    pub host_calls: Vec<HostCallUse>,
}

impl RunReport {
    /// Behaviour and draws in one number, which does not depend on other runs.
    pub fn digest(&self) -> u64 {
        mix(mix(self.seed, self.behaviour), self.draws)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_failure_is_the_verdict_and_undecided_never_hides_one() {
        let mut found = Findings::default();
        assert_eq!(found.category(), Category::Pass);
        found.failure(Category::Undecided, "linearizability", "", String::new());
        assert_eq!(found.category(), Category::Undecided);
        found.violation("log matching", "", String::new());
        found.violation("election safety", "", String::new());
        assert_eq!(found.first().map(|f| f.property.as_str()), Some("log matching"));
        found.failure(Category::Nondeterministic, "foreign wake", "", String::new());
        assert_eq!(found.category(), Category::Nondeterministic);
    }

    #[test]
    fn a_safety_violation_outranks_a_panic_and_that_a_run_without_end() {
        let mut found = Findings::default();
        let mut add = |category| {
            found.failure(category, "p", "", String::new());
            found.category()
        };
        assert_eq!(add(Category::Stuck), Category::Stuck);
        assert_eq!(add(Category::Crash), Category::Crash);
        assert_eq!(add(Category::Linearizability), Category::Linearizability);
        assert_eq!(add(Category::Invariant), Category::Linearizability);
    }

    #[test]
    fn without_a_shape_the_words_of_the_evidence_tell_failures_apart() {
        let fingerprint = |shape: &str, evidence: &str| {
            let mut found = Findings::default();
            found.violation("stock", shape, evidence.to_owned());
            found.first().map(Failure::fingerprint)
        };
        assert_eq!(fingerprint("", "n1 sold 3 items twice"), fingerprint("", "n2 sold 14 items twice"));
        assert_ne!(fingerprint("", "n1 sold 3 items twice"), fingerprint("", "n1 lost 3 items"));
        assert_eq!(fingerprint("sold twice", "3 items"), fingerprint("sold twice", "all"));
    }

    #[test]
    fn the_origin_is_the_first_new_rule_that_was_broken_before_the_harm() {
        let origin = |harm_record, known: &'static str| {
            let mut found = Findings::default();
            found.at(1, 10);
            found.premise("zero votes", String::new);
            found.premise("a quorum", String::new);
            found.at(2, harm_record);
            found.violation("election safety", "two leaders", String::new());
            assert_eq!(found.origin(), None, "a premise that fails no run explains none");

            found.fail_for_premises();
            found.mark_known(&|failure| failure.property == known);
            found.origin().map(|origin| origin.property.clone())
        };
        assert_eq!(origin(20, "").as_deref(), Some("zero votes"));
        assert_eq!(origin(20, "zero votes").as_deref(), Some("a quorum"));
        assert_eq!(origin(5, ""), None);
    }

    #[test]
    fn a_broken_premise_is_no_failure() {
        let mut found = Findings::default();
        found.premise("reply after durable", || "n1".to_owned());
        found.premise("reply after durable", || "n2".to_owned());
        assert_eq!(found.category(), Category::Pass);
        assert_eq!(found.premise["reply after durable"], 2);
        assert_eq!(found.premise_evidence["reply after durable"], "n1");
    }
}
