//! The result of a check: anomalies, with their names and explanations.

use std::fmt;

use crate::history::indices;
use crate::level::{Isolation, Level, Order};

/// The anomalies that a level forbids and a history has.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Report {
    /// The level that was checked.
    pub level: Level,
    /// The number of transactions with the outcome `ok`. A valid history with few of them proves little.
    pub committed: usize,
    /// One example of each kind, in the order of [`Kind`].
    pub anomalies: Vec<Anomaly>,
    pub(crate) is_undecided: bool,
}

impl Report {
    /// Returns whether the level allows the history: there is no anomaly, and the check is not undecided.
    pub fn is_valid(&self) -> bool {
        self.anomalies.is_empty() && !self.is_undecided
    }

    /// Returns whether the search for an order of the writes has reached its limit. Then there is no anomaly.
    pub fn is_undecided(&self) -> bool {
        self.is_undecided
    }

    /// Adds an anomaly if the level forbids its kind and the report has none of it. Only then is `describe` called.
    pub(crate) fn add(&mut self, kind: Kind, describe: impl FnOnce() -> (Vec<u32>, String)) {
        if self.level.isolation() >= kind.row().1 && !self.has(kind) {
            let (transactions, explanation) = describe();
            self.anomalies.push(Anomaly { kind, transactions: indices(&transactions), explanation });
        }
    }

    pub(crate) fn has(&self, kind: Kind) -> bool {
        self.anomalies.iter().any(|anomaly| anomaly.kind == kind)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_undecided {
            return write!(
                f,
                "undecided: the search for an order of the writes that {} allows reached its limit",
                self.level
            );
        }
        if self.is_valid() {
            return write!(f, "no anomaly that {} forbids", self.level);
        }
        let names: Vec<String> = self.anomalies.iter().map(Anomaly::name).collect();
        write!(f, "not {}: {}", self.level, names.join(", "))?;
        self.anomalies.iter().try_for_each(|anomaly| write!(f, "\n\n{anomaly}"))
    }
}

/// A proof that a history violates a level.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Anomaly {
    /// Its kind.
    pub kind: Kind,
    /// The indices of the transactions involved. In a cycle, each precedes the next, and the last precedes the first.
    pub transactions: Vec<usize>,
    /// What these transactions did. A cycle has one line for each dependency.
    pub explanation: String,
}

impl Anomaly {
    /// Returns Jepsen's name, such as `G-single-realtime`.
    pub fn name(&self) -> String {
        self.kind.to_string()
    }
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind, self.kind.description())?;
        self.explanation.lines().try_for_each(|line| write!(f, "\n  {line}"))
    }
}

/// A kind of anomaly. It is displayed with Jepsen's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Kind {
    /// A read has a value that nobody wrote.
    GarbageRead,
    /// A list has an element twice.
    DuplicateElements,
    /// A read has a value that the same transaction writes later.
    FutureRead,
    /// A read has a value of a failed transaction.
    G1a,
    /// A read has a state that another transaction changed again before it committed.
    G1b,
    /// No single order of the appends to a list explains its reads.
    IncompatibleOrder,
    /// A read disagrees with an earlier step of the same transaction.
    Internal,
    /// Two transactions read the same state of a key, and both changed it.
    LostUpdate,
    /// A cycle of dependencies, and the order that it needs besides reads and writes.
    Cycle(CycleKind, Order),
    /// The reads leave the order of some writes open, and each order gives a forbidden cycle. The name is not Jepsen's.
    NoVersionOrder,
}

/// A cycle by its dependencies. A write follows a write (ww), a read sees a write (wr), or a read misses a write (rw).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum CycleKind {
    /// Only ww.
    G0,
    /// At least one wr, and no rw.
    G1c,
    /// Exactly one rw.
    GSingle,
    /// Several rw, but never two in a row.
    GNonadjacent,
    /// Two rw in a row.
    G2Item,
}

impl Kind {
    /// The name, the weakest isolation that forbids it, and the description.
    fn row(self) -> (&'static str, Isolation, &'static str) {
        use CycleKind::*;
        use Isolation::*;
        match self {
            Self::GarbageRead => ("garbage-read", Uncommitted, "a read has a value that nobody wrote"),
            Self::DuplicateElements => ("duplicate-elements", Uncommitted, "an append took effect twice"),
            Self::FutureRead => ("future-read", Uncommitted, "a transaction read its own later write"),
            Self::G1a => ("G1a", Committed, "a read has a value of a failed transaction"),
            Self::G1b => ("G1b", Committed, "a read has an intermediate state of another transaction"),
            Self::IncompatibleOrder => {
                ("incompatible-order", Committed, "no order of the appends to a list explains its reads")
            }
            Self::Internal => ("internal", Committed, "a read disagrees with its own transaction"),
            Self::LostUpdate => ("lost-update", Snapshot, "two transactions changed the same state of a key"),
            Self::Cycle(G0, _) => ("G0", Uncommitted, "a cycle in the order of writes"),
            Self::Cycle(G1c, _) => ("G1c", Committed, "a cycle in the flow of information"),
            Self::Cycle(GSingle, _) => ("G-single", Snapshot, "a cycle in which one read misses a write"),
            Self::Cycle(GNonadjacent, _) => {
                ("G-nonadjacent", Snapshot, "a cycle in which several reads miss a write, never two in a row")
            }
            Self::Cycle(G2Item, _) => ("G2-item", Serial, "a cycle in which two reads in a row miss a write"),
            Self::NoVersionOrder => {
                ("no-version-order", Snapshot, "a cycle in every possible order of the writes")
            }
        }
    }

    /// Returns a few words that say what the name means.
    pub fn description(self) -> &'static str {
        self.row().2
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let suffix = match self {
            Self::Cycle(_, Order::Process) => "-process",
            Self::Cycle(_, Order::Realtime) => "-realtime",
            _ => "",
        };
        write!(f, "{}{suffix}", self.row().0)
    }
}
