//! Faults of a plan: which, when, to whom, and for how long.
//!
//! ```text
//!   PlannedFault { id, when, what, lasts_us }
//!                      │     └─ Fault { Target or Links, how much }
//!                      └─ When: at a time, in a window, after a point, when a role is played
//! ```
//!
//! Invariants: a value says everything; units end names; unknown fields are refused when a file is read.
//! Not here: the faults (`faults.rs`), choosing (`plan.rs`), beginning and ending (`driver.rs`).

use serde::{Deserialize, Serialize};
use sim_runtime::NodeId;
use sim_runtime::probe::{Moment, PREMISE_BROKEN, Role};

use super::faults::Fault;
use crate::moments::AutomaticAim;

/// A fault with its place in a run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedFault {
    /// Names it in records and seeds what it does to disks. It keeps its id when others are taken out.
    pub id: u32,
    /// When it begins.
    pub when: When,
    /// What happens.
    pub what: Fault,
    /// How long it lasts: then nodes come back, links and disks are what they were, clocks run true.
    pub lasts_us: u64,
}

/// When a fault begins.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum When {
    /// At this global virtual time.
    At {
        /// The time.
        at_ns: u64,
    },
    /// In the first such window that opens after `after_ns`.
    Window {
        /// The window.
        name: Moment,
        /// On which node; on any when absent.
        node: Option<NodeId>,
        /// From when on to look out.
        after_ns: u64,
        /// How far into the window, where it is known how long it will be open; else at its beginning.
        fraction_per_mille: u32,
    },
    /// After the first such point that comes after `after_ns`.
    Point {
        /// The point.
        name: Moment,
        /// From when on to look out.
        after_ns: u64,
        /// How long after the point.
        delay_us: u64,
    },
    /// As soon after `after_ns` as a node plays the role (looked for every 5 ms).
    Role {
        /// The role.
        role: Role,
        /// From when on to look out.
        after_ns: u64,
    },
}

/// To whom a fault happens.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Target {
    /// These nodes.
    Nodes(Vec<NodeId>),
    /// The node that took this role last and still plays it when the fault begins; nobody if there is none.
    Role(Role),
    /// The node where the window opened, the point was passed or the role is played.
    Hit,
    /// All servers.
    AllServers,
}

/// Which links, each in one direction, a fault is about. The host's are left alone.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Links {
    /// All to and from these nodes.
    Of(Target),
    /// Those between the two, both ways.
    Between {
        /// One end.
        one: Target,
        /// The other.
        other: Target,
    },
    /// From the one to the other.
    OneWay {
        /// From whom.
        from: Target,
        /// To whom.
        to: Target,
    },
}

impl When {
    /// Whether it waits for something that may never come.
    pub fn is_aimed(&self) -> bool {
        !matches!(self, Self::At { .. })
    }

    /// Whether it waits for something that a correct program never does.
    pub(crate) fn awaits_premise(&self) -> bool {
        matches!(self, Self::Point { name, .. } if *name == PREMISE_BROKEN)
    }

    /// The automatic moment that it waits for, and on which node.
    pub(crate) fn automatic(&self) -> Option<(AutomaticAim, Option<NodeId>)> {
        let Self::Window { name, node, .. } = self else { return None };
        Some((AutomaticAim::of(*name)?, *node))
    }

    /// The earliest time at which it may begin.
    pub fn earliest_ns(&self) -> u64 {
        match self {
            Self::At { at_ns } => *at_ns,
            Self::Window { after_ns, .. } | Self::Point { after_ns, .. } | Self::Role { after_ns, .. } => {
                *after_ns
            }
        }
    }

    /// The same by so much later, or earlier when negative; not before the beginning.
    pub fn moved(&self, by_ns: i64) -> Self {
        let mut moved = self.clone();
        match &mut moved {
            Self::At { at_ns: from_ns }
            | Self::Window { after_ns: from_ns, .. }
            | Self::Point { after_ns: from_ns, .. }
            | Self::Role { after_ns: from_ns, .. } => *from_ns = from_ns.saturating_add_signed(by_ns),
        }
        moved
    }
}
