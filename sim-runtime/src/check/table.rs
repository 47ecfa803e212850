//! The checks of many runs.
//!
//! Invariant: merging is commutative and associative, so a table depends neither on the order of runs nor on shards.

use serde::{Deserialize, Serialize};

use super::{Check, Need, Reason, State, Why};
use crate::verdict::Findings;

/// One check in many runs.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CheckRow {
    /// See [`Check::name`].
    pub name: String,
    /// See [`Check::scope`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
    /// The highest need in any run.
    pub need: Need,
    /// See [`Check::is_accepted`].
    #[serde(rename = "accepted")]
    pub is_accepted: bool,
    /// The runs in which the check held.
    pub held: u64,
    /// The runs in which the check was broken.
    pub broken: u64,
    /// The runs in which the check was undecided.
    pub undecided: u64,
    /// The runs that had nothing for the check.
    pub not_applicable: u64,
    /// How much the check has judged in the runs in which it held.
    pub amount: u64,
    /// The unit of `amount`, in the singular.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unit: Option<String>,
    /// The run that best explains why the check has not judged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub example: Option<Example>,
}

/// A run in which a check has not judged.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Example {
    /// The seed of the run.
    pub seed: u64,
    /// `None` if the check was not applicable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<Reason>,
    /// The explanation for the user.
    pub why: Why,
}

impl Example {
    fn is_suspicious(&self) -> bool {
        self.reason.is_some_and(Reason::is_suspicious)
    }

    /// A suspicious run comes first, since the result depends on it. Of the others, a specific reason explains most, and a run
    /// without the check least.
    fn order(&self) -> impl Ord {
        let rank = (!self.is_suspicious(), self.reason.is_none(), self.reason == Some(Reason::NotReached));
        (rank, self.seed, self.reason, &self.why)
    }
}

impl CheckRow {
    fn of(seed: u64, check: Check) -> Self {
        let Check { name, scope, need, is_accepted, state } = check;
        let empty = Self {
            name,
            scope,
            need,
            is_accepted,
            held: 0,
            broken: 0,
            undecided: 0,
            not_applicable: 0,
            amount: 0,
            unit: None,
            example: None,
        };
        let example = |reason, why| Some(Example { seed, reason, why });

        match state {
            State::Held { amount, unit } => Self { held: 1, amount, unit: Some(unit.to_owned()), ..empty },
            State::Broken => Self { broken: 1, ..empty },
            State::Undecided(reason, why) => {
                Self { undecided: 1, example: example(Some(reason), why), ..empty }
            }
            State::NotApplicable(why) => Self { not_applicable: 1, example: example(None, why), ..empty },
        }
    }

    /// The runs in which the check came to a verdict.
    pub fn judged(&self) -> u64 {
        self.held.saturating_add(self.broken)
    }

    /// The run with the lowest seed among those that are [suspicious](Reason::is_suspicious).
    pub fn suspicious_run(&self) -> Option<&Example> {
        self.example.as_ref().filter(|example| example.is_suspicious())
    }

    /// The counts saturate, because they can come from files.
    fn merge(&mut self, other: Self) {
        self.scope = self.scope.take().max(other.scope);
        self.need = self.need.max(other.need);
        self.is_accepted &= other.is_accepted;

        self.held = self.held.saturating_add(other.held);
        self.broken = self.broken.saturating_add(other.broken);
        self.undecided = self.undecided.saturating_add(other.undecided);
        self.not_applicable = self.not_applicable.saturating_add(other.not_applicable);

        // Amounts in different units cannot be added. The unit that sorts first stays.
        if self.unit == other.unit {
            self.amount = self.amount.saturating_add(other.amount);
        } else if (other.unit.is_none(), &other.unit) < (self.unit.is_none(), &self.unit) {
            self.amount = other.amount;
            self.unit = other.unit;
        }

        let examples = self.example.take().into_iter().chain(other.example);
        self.example = examples.min_by(|one, another| one.order().cmp(&another.order()));
    }
}

/// The checks of many runs, in the order of their names.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CheckTable(Vec<CheckRow>);

impl CheckTable {
    /// The table of one run.
    pub fn of(seed: u64, findings: &Findings) -> Self {
        let mut table = Self::default();
        table.add(seed, findings);
        table
    }

    /// Adds a run.
    pub fn add(&mut self, seed: u64, findings: &Findings) {
        for check in findings.checks() {
            self.add_row(CheckRow::of(seed, check));
        }
    }

    /// Adds other runs.
    pub fn merge(&mut self, other: &Self) {
        for row in &other.0 {
            self.add_row(row.clone());
        }
    }

    fn add_row(&mut self, row: CheckRow) {
        match self.0.binary_search_by(|other| other.name.cmp(&row.name)) {
            Ok(place) => self.0[place].merge(row),
            Err(place) => self.0.insert(place, row),
        }
    }

    /// All rows.
    pub fn rows(&self) -> &[CheckRow] {
        &self.0
    }

    /// The row of the check `name`.
    pub fn get(&self, name: &str) -> Option<&CheckRow> {
        self.0.iter().find(|row| row.name == name)
    }

    /// Whether it has no row, as in the results of releases up to 29202fd.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
