//! Milder and joint faults: what shrinking tries in place of one or two that it cannot take out.
//!
//! Invariants: a milder fault strikes fewer nodes or links, or does less to them; there is no way back to the
//! harder one, so shrinking ends.
//! Not here: plans with these faults (`simpler.rs`).

use sim_ordered::CompactSort;
use sim_runtime::NodeId;

use super::action::{Action, MomentFault};
use super::custom::lower_values;
use super::faults::{
    CutLink, CutOneWay, DuplicationBurst, Fault, Freeze, JitterBurst, Kill, LossBurst, Pause, PowerOff,
    ShortReads, ShortWrites, SlowLinks,
};
use super::table::Table;
use super::target::{Links, Target};

impl Action {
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
        milder.extend(self.weaker(table));
        milder
    }

    /// Faults that do less to the same nodes.
    fn weaker(&self, table: &Table) -> Vec<Self> {
        match self {
            Self::BuiltIn(fault) => fault.weaker().into_iter().map(Self::BuiltIn).collect(),
            Self::AtMoment(MomentFault::CallerGone { nth: Some(nth) }, target) => {
                let older = |nth| Self::AtMoment(MomentFault::CallerGone { nth: Some(nth) }, target.clone());
                lower_values(*nth, 0).into_iter().map(older).collect()
            }
            Self::Custom(fault) => {
                let milder = table.find(fault.name).map(|kind| kind.milder(fault)).unwrap_or_default();
                milder.into_iter().map(Self::Custom).collect()
            }
            Self::GracefulStop(_) | Self::AtMoment(..) | Self::Probing(_) => Vec::new(),
        }
    }

    /// One fault for both, in place of this one: what happens to the nodes of either. `None` where there is no such fault.
    pub(super) fn with(&self, other: &Self, table: &Table) -> Option<Self> {
        let (one, other) = (self.clone().abrupt(), other.clone().abrupt());
        let both = one
            .united(&other)
            .or_else(|| one.with_milder(&other, table))
            .or_else(|| other.with_milder(&one, table))?;
        Some(if matches!(self, Self::GracefulStop(_)) { both.graceful() } else { both })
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
        let mut united = self.weaker(table).iter().find_map(|milder| milder.united(other))?;
        let mut both = self.clone();
        for (target, union) in both.targets().into_iter().zip(united.targets()) {
            *target = union.clone();
        }
        Some(both)
    }
}

impl Fault {
    fn weaker(&self) -> Vec<Self> {
        let one_way = |from: &Target, to: &Target| CutOneWay { from: from.clone(), to: to.clone() }.into();
        match self {
            Self::PowerOff(PowerOff { target }) => vec![Kill { target: target.clone() }.into()],
            Self::Freeze(Freeze { target }) => vec![Pause { target: target.clone() }.into()],
            Self::CutLink(CutLink { one, other }) => vec![one_way(one, other), one_way(other, one)],
            Self::SlowLinks(fault) => fault.links.halves(&|links| SlowLinks { links, ..*fault }.into()),
            Self::LossBurst(fault) => fault.links.halves(&|links| LossBurst { links, ..*fault }.into()),
            Self::DuplicationBurst(fault) => {
                fault.links.halves(&|links| DuplicationBurst { links, ..*fault }.into())
            }
            Self::JitterBurst(fault) => fault.links.halves(&|links| JitterBurst { links, ..*fault }.into()),
            Self::ShortWrites(fault) => fault.links.halves(&|links| ShortWrites { links, ..*fault }.into()),
            Self::ShortReads(fault) => fault.links.halves(&|links| ShortReads { links, ..*fault }.into()),
            _ => Vec::new(),
        }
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
        nodes.compact_sort();
        nodes.dedup();
        Some(Self::Nodes(nodes))
    }
}

impl Links {
    /// A fault on one direction only, either way.
    fn halves(&self, fault_on: &dyn Fn(Self) -> Fault) -> Vec<Fault> {
        let one_way =
            |from: &Target, to: &Target| fault_on(Self::OneWay { from: from.clone(), to: to.clone() });
        match self {
            Self::Between { one, other } => vec![one_way(one, other), one_way(other, one)],
            Self::Of(_) | Self::OneWay { .. } => Vec::new(),
        }
    }
}
