//! Names of the properties, and the reporting of violations.
//!
//! A violated outcome property fails the run. A broken premise is only counted.
//!
//! ```text
//!   oracle ──(property, shape, evidence)──► Report ──unless switched off──► Findings
//! ```
//!
//! Invariant: a shape contains roles and relations but no numbers, so that failures with one cause have the same shape.

use std::collections::BTreeSet;

use sim_runtime::details::Details;
use sim_runtime::verdict::{Category, Findings};

use crate::checks::all_rules;

macro_rules! names {
    ($(#[$doc:meta])* $enum:ident { $($(#[$each:meta])* $variant:ident = $name:literal),* $(,)? }) => {
        $(#[$doc])*
        #[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
        #[repr(u8)]
        pub enum $enum { $($(#[$each])* $variant),* }

        impl $enum {
            /// All of them, in the order of reports.
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// The name in reports and files.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $name),* }
            }
        }
    };
}

names! {
    /// A property whose violation fails a run.
    Property {
        /// At most one leader in a term (§5.2).
        ElectionSafety = "election safety",
        /// A leader neither overwrites nor removes entries of its own log (§5.3).
        LeaderAppendOnly = "leader append-only",
        /// Logs with an equal entry (index, term) are equal up to there (§5.3).
        LogMatching = "log matching",
        /// Entries committed in a term are in the logs of the leaders of later terms (§5.4).
        LeaderCompleteness = "leader completeness",
        /// No two servers apply different entries at one index (§5.4.3).
        StateMachineSafety = "state machine safety",
        /// Terms, votes, commit index and applied index do not go back (Figure 2).
        Monotonicity = "monotonicity",
        /// Acknowledged operations still exist at the end (§8).
        Durability = "durability",
        /// A command takes effect once, and its retries get its reply (§8).
        ExactlyOnce = "exactly once",
        /// Once faults end, there is a leader, and operations complete (§5.6).
        Liveness = "liveness",
        /// The server, the model built from its records, and its disk agree.
        Fidelity = "fidelity",
        /// The replies to clients are those of a single copy of the data (§8).
        Linearizability = "linearizability",
    }
}

impl Property {
    /// The abbreviation in the catalogue of planted defects.
    pub fn abbreviation(self) -> &'static str {
        match self {
            Self::ElectionSafety => "ES",
            Self::LeaderAppendOnly => "LAO",
            Self::LogMatching => "LM",
            Self::LeaderCompleteness => "LC",
            Self::StateMachineSafety => "SMS",
            Self::Monotonicity => "MONO",
            Self::Durability => "DUR",
            Self::ExactlyOnce => "SES",
            Self::Liveness => "LIVE",
            Self::Fidelity => "FID",
            Self::Linearizability => "LIN",
        }
    }
}

names! {
    /// A rule whose violation does no harm by itself.
    Premise {
        /// An entry was treated as committed before a majority had accepted it.
        ClaimedNotChosen = "claimed before chosen",
        /// A follower acknowledged entries before they were durable.
        AppendAcknowledgedEarly = "append acknowledged before durable",
        /// A vote was granted before it was durable.
        VoteGrantedEarly = "vote granted before durable",
        /// A candidate requested votes before its own was durable.
        VoteRequestedEarly = "vote solicited before durable",
        /// A durable term was replaced by an older one, or a durable vote by another one of its term.
        HardStateTakenBack = "durable term or vote taken back",
        /// Entries left a log before a durable snapshot covered them.
        CompactedEarly = "log compacted before snapshot durable",
        /// A message had a term that was not durable at its sender.
        TermSentEarly = "term sent before durable",
        /// A candidate counted a vote that was never durable.
        VoteCountedNotCast = "vote counted but not cast",
        /// A read was answered from a state older than its read index.
        ReadServedEarly = "read served before applied",
        /// A write was acknowledged before any server had executed it.
        AcknowledgedEarly = "acknowledged before applied",
    }
}

/// A set of properties and premises.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Names(u64);

impl Names {
    /// The properties and protocol rules with these names.
    ///
    /// # Panics
    /// If a name is unknown.
    pub fn of(names: &BTreeSet<&str>) -> Self {
        let mut set = Self::default();
        for name in names {
            set.0 |= bit(name).unwrap_or_else(|| {
                panic!("no oracle is named {name:?}; the names are {:?}", Vec::from_iter(all_rules()))
            });
        }
        set
    }

    pub(crate) fn contains(self, name: &str) -> bool {
        self.0 != 0 && bit(name).is_some_and(|bit| self.0 & bit != 0)
    }
}

fn bit(name: &str) -> Option<u64> {
    all_rules().position(|rule| rule == name).map(|place| 1 << place)
}

/// Collects the findings of oracles.
pub(crate) struct Report<'a> {
    pub(crate) found: &'a mut Findings,
    disabled: Names,
    /// Ordinal of the current record, unless it is one of the harness.
    record: Option<u64>,
    /// Earlier records that prove the next violation.
    earlier: Vec<u64>,
}

impl<'a> Report<'a> {
    /// A report into `found` without the disabled properties and protocol rules.
    pub fn new(found: &'a mut Findings, disabled: Names) -> Self {
        Self { found, disabled, record: None, earlier: Vec::new() }
    }

    /// The ordinal of the current record.
    #[inline]
    pub fn record(&self) -> u64 {
        self.record.unwrap_or_default()
    }

    /// Sets the ordinal of the current record; `None` for a record that proves nothing by itself.
    #[inline]
    pub fn set_record(&mut self, record: Option<u64>) {
        self.record = record;
    }

    /// Names earlier records that prove the next violation, together with the current one.
    #[cold]
    pub fn because(&mut self, earlier: impl IntoIterator<Item = u64>) -> &mut Self {
        self.earlier = earlier.into_iter().collect();
        self
    }

    /// A property is violated.
    #[cold]
    pub fn violation(&mut self, property: Property, shape: &str, evidence: impl FnOnce() -> String) {
        self.failure(Category::Invariant, property, shape, evidence);
    }

    /// As [`Report::violation`], for a failure in parts.
    #[cold]
    pub(crate) fn violation_with(
        &mut self,
        property: Property,
        shape: &str,
        details: impl FnOnce() -> Details,
    ) {
        self.failure_with(Category::Invariant, property, shape, details);
    }

    /// As [`Report::violation`], in another category.
    #[cold]
    pub fn failure(
        &mut self,
        category: Category,
        property: Property,
        shape: &str,
        evidence: impl FnOnce() -> String,
    ) {
        self.failure_with(category, property, shape, || Details::new(evidence()));
    }

    fn failure_with(
        &mut self,
        category: Category,
        property: Property,
        shape: &str,
        details: impl FnOnce() -> Details,
    ) {
        let mut records: Vec<u64> =
            std::mem::take(&mut self.earlier).into_iter().chain(self.record).collect();
        records.dedup();
        if self.is_new(property, shape) {
            self.found.because(records).failure_with(category, property.name(), shape, details());
        }
    }

    /// Whether a violation will be reported. One cause may violate a property at every step: only the first is reported.
    #[cold]
    pub fn is_new(&self, property: Property, shape: &str) -> bool {
        let known = |f: &sim_runtime::verdict::Failure| f.property == property.name() && f.shape == shape;
        !self.disabled.contains(property.name()) && !self.found.failures.iter().any(known)
    }

    /// A protocol rule is violated.
    #[cold]
    pub fn premise(&mut self, premise: Premise, evidence: impl FnOnce() -> String) {
        self.premise_named(premise.name(), evidence);
    }

    /// A premise that [`Premise`] does not list is violated.
    #[cold]
    pub(crate) fn broken(&mut self, premise: &'static str, evidence: impl std::fmt::Display) {
        self.premise_named(premise, || evidence.to_string());
    }

    fn premise_named(&mut self, premise: &'static str, evidence: impl FnOnce() -> String) {
        let records = std::mem::take(&mut self.earlier).into_iter().chain(self.record);
        if !self.disabled.contains(premise) {
            self.found.because(records).premise(premise, evidence);
        }
    }

    /// No operation completed, so the run proves nothing.
    pub fn idle(&mut self, evidence: String) {
        self.found.failure(Category::Idle, "idle", "no operation completed", evidence);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_has_its_own_bit() {
        let names: BTreeSet<&str> =
            Property::ALL.iter().map(|p| p.name()).chain(Premise::ALL.iter().map(|p| p.name())).collect();
        assert_eq!(names.len(), Property::ALL.len() + Premise::ALL.len());
        assert_eq!(Names::of(&names).0.count_ones() as usize, names.len());
        assert_eq!(Names::of(&all_rules().collect()).0.count_ones() as usize, all_rules().count());
    }

    #[test]
    #[should_panic(expected = "no oracle is named \"election safty\"")]
    fn an_unknown_name_is_refused() {
        let _ = Names::of(&BTreeSet::from(["election safty"]));
    }

    #[test]
    fn equal_failures_are_reported_once() {
        let mut found = Findings::default();
        let mut report = Report::new(&mut found, Names::default());
        report.violation(Property::LogMatching, "shape", || "first".to_owned());
        report.violation(Property::LogMatching, "shape", || unreachable!("the failure is already reported"));
        assert_eq!(found.failures.len(), 1);
    }
}
