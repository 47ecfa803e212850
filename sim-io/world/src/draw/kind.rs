//! Draws one fault of a given kind: its duration, its trigger, then its targets and parameters.
//!
//! Invariant: the order of the draws never changes. Fields of a struct are drawn in the order in which they are written here.

use std::ops::Range;

use sim_runtime::rng::Stream;

use super::fault::FaultDraws;
use crate::plan::faults::*;
use crate::plan::ids;
use crate::plan::{Action, Custom, CustomKind, Entry, Impact, PlanConfig, Table, Target, Trigger, Values};

/// A kind of fault that seeds draw.
#[derive(Copy, Clone)]
pub(super) enum DrawnKind<'a> {
    BuiltIn(FaultKind),
    /// With its place in the table.
    Custom(usize, &'a CustomKind),
}

impl<'a> DrawnKind<'a> {
    /// The kinds that are switched on, with their weights.
    pub fn enabled(config: &PlanConfig, table: &'a Table) -> Vec<(Self, u32)> {
        let built_in = config.kinds.iter().map(|(kind, weight)| (Self::BuiltIn(*kind), *weight));
        let custom =
            table.custom.iter().enumerate().map(|(nth, kind)| (Self::Custom(nth, kind), kind.weight));
        built_in.chain(custom).filter(|(_, weight)| *weight > 0).collect()
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::BuiltIn(kind) => kind.name(),
            Self::Custom(_, kind) => kind.name.as_str(),
        }
    }

    /// The ids of its own sequence; `None` if it has none.
    pub(crate) fn own_ids(self) -> Option<Range<u32>> {
        match self {
            Self::BuiltIn(kind) => kind.has_own_sequence().then(|| ids::of_kind(kind)),
            Self::Custom(nth, _) => Some(ids::of_custom_kind(nth)),
        }
    }

    pub fn takes_down(self) -> bool {
        matches!(self, Self::BuiltIn(kind) if kind.takes_down())
    }

    /// A fault that waits from `from_ns` on, perhaps for one of the aims.
    pub fn fault(self, draws: FaultDraws<'_>, id: u32, from_ns: u64) -> Entry {
        let with_own_aims = match self {
            Self::Custom(_, CustomKind { aims, .. }) if !aims.is_empty() => {
                Some(PlanConfig { aims: aims.clone(), aimed_per_million: 1_000_000, ..draws.config.clone() })
            }
            // A moment that never comes would lower its rate.
            Self::Custom(_, CustomKind { per_million_runs: Some(_), .. }) => {
                Some(PlanConfig { aims: Vec::new(), roles: Vec::new(), ..draws.config.clone() })
            }
            _ => None,
        };
        let mut draws = FaultDraws { config: with_own_aims.as_ref().unwrap_or(draws.config), ..draws };
        let lasts_us = self.lasts_us(&mut draws);
        let trigger = draws.trigger();
        draws.hit_is_known = trigger.is_aimed();
        Entry { id, from_ns, trigger, action: self.action(&mut draws), lasts_us }
    }

    /// A fault that waits for `trigger`, and mostly strikes the node on which that occurs.
    pub(crate) fn fault_at(
        self,
        draws: &mut FaultDraws<'_>,
        id: u32,
        from_ns: u64,
        trigger: Trigger,
    ) -> Entry {
        draws.hit_is_known = true;
        let lasts_us = self.lasts_us(draws);
        Entry { id, from_ns, trigger, action: self.action(draws), lasts_us }
    }

    fn lasts_us(self, draws: &mut FaultDraws<'_>) -> u64 {
        match self {
            // It shows when the power fails meanwhile.
            Self::BuiltIn(FaultKind::BitRot) => draws.longest_us(),
            Self::BuiltIn(kind) if kind.is_harsh() => draws.long_us(),
            Self::BuiltIn(kind) => draws.lasts_us(kind.properties().impact),
            Self::Custom(_, CustomKind { lasts_us: Some(range), .. }) => {
                draws.heavy_tailed(*range.start(), *range.end())
            }
            Self::Custom(..) => draws.lasts_us(Impact::Degraded),
        }
    }

    fn action(self, draws: &mut FaultDraws<'_>) -> Action {
        match self {
            Self::BuiltIn(kind) => Action::BuiltIn(built_in(kind, draws)),
            Self::Custom(_, kind) => Action::Custom(Custom {
                name: kind.name,
                target: match &kind.candidates[..] {
                    [] => draws.one(),
                    all if kind.per_million_runs.is_none() && draws.coin() => Target::Nodes(all.to_vec()),
                    all => Target::Nodes(vec![*draws.stream.pick(all)]),
                },
                values: values(kind, &mut draws.stream),
            }),
        }
    }
}

fn values(kind: &CustomKind, stream: &mut Stream) -> Values {
    let mut values = Values::new();
    for (name, range) in &kind.parameters {
        values.insert(name.clone(), stream.range(*range.start(), *range.end()));
    }
    values
}

fn built_in(kind: FaultKind, draws: &mut FaultDraws<'_>) -> Fault {
    match kind {
        FaultKind::Kill => Kill { target: draws.one_several_or_all(150_000, 50_000) }.into(),
        FaultKind::PowerOff => PowerOff { target: draws.one_several_or_all(250_000, 250_000) }.into(),
        FaultKind::Pause => Pause { target: draws.one_several_or_all(100_000, 0) }.into(),
        FaultKind::Partition => Partition { sides: draws.halves() }.into(),
        FaultKind::Bridge => Partition { sides: draws.bridge() }.into(),
        FaultKind::Isolate => Isolate { target: draws.one() }.into(),
        FaultKind::CutLink => {
            let (one, other) = draws.two();
            CutLink { one, other }.into()
        }
        FaultKind::CutOneWay => {
            let (one, other) = draws.two();
            let (from, to) = if draws.coin() { (one, other) } else { (other, one) };
            CutOneWay { from, to }.into()
        }
        FaultKind::SlowLinks => SlowLinks { factor: draws.doubled(2, 5) as u32, links: draws.links() }.into(),
        FaultKind::LossBurst => LossBurst { per_million: draws.mostly(), links: draws.links() }.into(),
        FaultKind::DuplicationBurst => {
            DuplicationBurst { per_million: draws.mostly(), links: draws.links() }.into()
        }
        FaultKind::Freeze => Freeze { target: draws.one_several_or_all(100_000, 0) }.into(),
        FaultKind::WallStep => {
            // A millisecond to an hour.
            let ahead_ms = draws.doubled(1, 21) as i64;
            WallStep { ahead_ms: draws.either_way(ahead_ms), target: draws.one() }.into()
        }
        FaultKind::Drift => {
            // From a quartz on a hot day to a clock that is slewed as fast as possible.
            let ppm = draws.doubled(Drift::MIN_DRAWN_PPM.into(), Drift::DOUBLINGS.into()) as i64;
            Drift { ppm: draws.either_way(ppm) as i32, target: draws.one() }.into()
        }
        FaultKind::DiskStall => DiskStall { target: draws.one() }.into(),
        FaultKind::SlowDisk => SlowDisk { factor: draws.doubled(2, 4) as u32, target: draws.one() }.into(),
        FaultKind::FsyncErrors => FsyncErrors { per_million: draws.mostly(), target: draws.one() }.into(),
        FaultKind::IoErrors => IoErrors { per_million: draws.mostly(), target: draws.one() }.into(),
        FaultKind::DiskFull => DiskFull { room_bytes: draws.doubled(1, 12) - 1, target: draws.one() }.into(),
        FaultKind::BitRot => BitRot { per_million: draws.doubled(500, 9) as u32, target: draws.one() }.into(),
        FaultKind::SlowNode => SlowNode { stall_us: draws.doubled(500, 6), target: draws.one() }.into(),
        FaultKind::StartTwice => StartTwice { target: draws.one() }.into(),
        FaultKind::ResetConnections => ResetConnections { links: draws.links() }.into(),
        FaultKind::JitterBurst => {
            JitterBurst { per_million: draws.mostly(), max_us: draws.jitter_us(), links: draws.most_links() }
                .into()
        }
        FaultKind::ShortWrites => {
            ShortWrites { per_million: draws.mostly(), links: draws.most_links() }.into()
        }
        FaultKind::ShortReads => ShortReads { per_million: draws.mostly(), links: draws.most_links() }.into(),
    }
}
