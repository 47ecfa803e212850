//! Milder and joint faults: what shrinking tries in place of one or two that it cannot take out.
//!
//! Invariants: a milder fault strikes fewer nodes or links, or does less to them; there is no way back to the
//! harder one, so shrinking ends.
//! Not here: fewer faults (`plan.rs`), which faults of other kinds are milder (`faults.rs`).

use sim_runtime::NodeId;

use super::planned::{Links, Target};
use super::table::{AnyFault, Table};

impl AnyFault {
    /// The same fault, milder: with one node in place of several, or of a milder kind.
    pub(super) fn milder(&self, servers: u16, table: &Table) -> Vec<Self> {
        let mut milder = Vec::new();
        for (at, target) in self.clone().targets().into_iter().enumerate() {
            milder.extend(target.single_nodes(servers).into_iter().map(|single| {
                let mut fault = self.clone();
                *fault.targets()[at] = single;
                fault
            }));
        }
        milder.extend(table.milder(self));
        milder
    }

    /// One fault for both: what happens to the nodes of either. `None` where there is no such fault.
    pub(super) fn with(&self, other: &Self, table: &Table) -> Option<Self> {
        self.united(other)
            .or_else(|| self.with_milder(other, table))
            .or_else(|| other.with_milder(self, table))
    }

    /// Both, where they differ in their nodes only.
    fn united(&self, other: &Self) -> Option<Self> {
        if self == other {
            return Some(self.clone());
        }
        let (mut both, mut other) = (self.clone(), other.clone());
        for (target, another) in both.targets().into_iter().zip(other.targets()) {
            *target = target.union(another)?;
            *another = target.clone();
        }
        (both == other).then_some(both)
    }

    /// This one for the nodes of both, where the other is of a milder kind.
    fn with_milder(&self, other: &Self, table: &Table) -> Option<Self> {
        let mut united = table.milder(self).iter().find_map(|milder| milder.united(other))?;
        let mut both = self.clone();
        for (target, union) in both.targets().into_iter().zip(united.targets()) {
            *target = union.clone();
        }
        Some(both)
    }
}

impl Target {
    /// Each of several nodes by itself.
    fn single_nodes(&self, servers: u16) -> Vec<Self> {
        match self {
            Self::AllServers => (1..=servers).map(|id| Self::Nodes(vec![NodeId(id)])).collect(),
            Self::Nodes(nodes) if nodes.len() > 1 => {
                nodes.iter().map(|node| Self::Nodes(vec![*node])).collect()
            }
            Self::Nodes(_) | Self::Role(_) | Self::Hit => Vec::new(),
        }
    }

    fn union(&self, other: &Self) -> Option<Self> {
        let (Self::Nodes(some), Self::Nodes(others)) = (self, other) else { return None };
        let mut nodes = [some.as_slice(), others].concat();
        nodes.sort_unstable();
        nodes.dedup();
        Some(Self::Nodes(nodes))
    }
}

impl Links {
    /// One direction only, either way.
    pub(super) fn halves(&self) -> impl Iterator<Item = Self> + use<> {
        let halves = match self {
            Self::Between { one, other } => Some([
                Self::OneWay { from: one.clone(), to: other.clone() },
                Self::OneWay { from: other.clone(), to: one.clone() },
            ]),
            Self::Of(_) | Self::OneWay { .. } => None,
        };
        halves.into_iter().flatten()
    }
}
