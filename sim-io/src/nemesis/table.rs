//! The table of all kinds of faults in a simulation: the built-in ones, then the program's own.
//!
//! Code that draws, applies, counts, shrinks or edits faults works with [`Kind`] and [`AnyFault`]. The public [`FaultKind`]
//! and [`Fault`] are exhaustive, so they cannot have a variant for custom faults.

use std::borrow::Cow;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::cluster::{Cluster, Effect};
use super::custom::{Custom, CustomKind, FaultName};
use super::definition::Impact;
use super::draws::Draws;
use super::faults::{Fault, FaultKind};
use super::moment_faults::MomentFault;
use super::plan::PlanConfig;
use super::planned::Target;

/// The numbers of custom kinds. Ids of faults follow from them, and stay below those of incidents.
const CUSTOM_NUMBERS: RangeInclusive<u32> = 100..=999;

/// All kinds of faults. The default has only the built-in ones.
#[derive(Clone, Default)]
pub(crate) struct Table {
    pub custom: Vec<CustomKind>,
}

impl Table {
    /// Adds a custom kind. Panics if its name is taken or the table is full.
    #[track_caller]
    pub fn add(&mut self, kind: CustomKind) {
        let name = kind.name;
        assert!(self.find(name).is_none(), "duplicate custom fault `{name}`: names must be unique");
        assert!(
            FaultKind::ALL.iter().all(|kind| kind.name() != name.as_str()),
            "invalid custom fault `{name}`: a built-in fault has this name"
        );
        let most = CUSTOM_NUMBERS.count();
        assert!(self.custom.len() < most, "too many custom faults: at most {most} can be defined");
        self.custom.push(kind);
    }

    /// Stops drawing custom faults. Timelines that have some still run.
    pub fn disable_custom(&mut self) {
        self.custom.iter_mut().for_each(|kind| kind.weight = 0);
    }

    /// The custom kinds that are drawn, with their weights.
    pub fn enabled_custom(&self) -> impl Iterator<Item = (Kind<'_>, u32)> {
        let enabled = CUSTOM_NUMBERS.zip(&self.custom).filter(|(_, kind)| kind.weight > 0);
        enabled.map(|(number, kind)| (Kind::Custom(number, kind), kind.weight))
    }

    /// All kinds that are drawn under `config`, with their weights.
    pub(super) fn enabled(&self, config: &PlanConfig) -> Vec<(Kind<'_>, u32)> {
        let built_in = config.kinds.iter().map(|(kind, weight)| (Kind::BuiltIn(*kind), *weight));
        built_in.filter(|(_, weight)| *weight > 0).chain(self.enabled_custom()).collect()
    }

    fn find(&self, name: FaultName) -> Option<(u32, &CustomKind)> {
        let own = CUSTOM_NUMBERS.zip(&self.custom).find(|(_, kind)| kind.name == name);
        own.or_else(|| MomentFault::find(name).map(|(fault, kind)| (fault as u32, kind)))
    }

    fn definition(&self, name: FaultName) -> Result<(u32, &CustomKind), String> {
        self.find(name).ok_or_else(|| {
            let known: Vec<_> = self.custom.iter().map(|kind| format!("`{}`", kind.name)).collect();
            let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            format!("unknown custom fault `{}`: the simulation defines {known}", name.as_str().escape_debug())
        })
    }

    /// Checks that a fault is defined, and that its values fit the definition.
    pub fn check(&self, fault: &AnyFault) -> Result<(), String> {
        match fault {
            AnyFault::BuiltIn(_) => Ok(()),
            AnyFault::Custom(fault) => self.definition(fault.name)?.1.check(fault),
        }
    }

    /// The kind of a fault. Panics if it is not defined.
    pub(super) fn kind_of(&self, fault: &AnyFault) -> Kind<'_> {
        match fault {
            AnyFault::BuiltIn(fault) => Kind::BuiltIn(fault.kind()),
            AnyFault::Custom(fault) => {
                let (number, kind) = self.definition(fault.name).unwrap_or_else(|why| panic!("{why}"));
                Kind::Custom(number, kind)
            }
        }
    }

    /// Faults that do less to the same nodes.
    pub(super) fn milder(&self, fault: &AnyFault) -> Vec<AnyFault> {
        match fault {
            AnyFault::BuiltIn(fault) => {
                fault.definition().milder().into_iter().map(AnyFault::BuiltIn).collect()
            }
            AnyFault::Custom(fault) => {
                let milder = self.find(fault.name).into_iter().flat_map(|(_, kind)| kind.milder(fault));
                milder.map(AnyFault::Custom).collect()
            }
        }
    }
}

/// A row of the table.
#[derive(Copy, Clone)]
pub(crate) enum Kind<'a> {
    BuiltIn(FaultKind),
    /// Number and definition.
    Custom(u32, &'a CustomKind),
}

impl<'a> Kind<'a> {
    pub fn name(self) -> &'static str {
        match self {
            Self::BuiltIn(kind) => kind.name(),
            Self::Custom(_, kind) => kind.name.as_str(),
        }
    }

    pub(super) fn number(self) -> u32 {
        match self {
            Self::BuiltIn(kind) => kind as u32,
            Self::Custom(number, _) => number,
        }
    }

    /// The names under which faults are counted when they begin.
    pub(super) fn counters(self) -> &'a [&'static str] {
        match self {
            Self::BuiltIn(kind) => kind.counters(),
            Self::Custom(_, kind) => std::slice::from_ref(&kind.began_counter),
        }
    }

    /// The counters of faults and of their effects that runs with these nodes should reach.
    pub(super) fn expected_counters(self, servers: u16, clients: u16) -> Vec<&'static str> {
        match self {
            Self::BuiltIn(kind) => {
                kind.counters_in(servers, clients).chain(kind.effects().iter().copied()).collect()
            }
            Self::Custom(_, kind) if kind.has_action => vec![kind.began_counter],
            Self::Custom(_, kind) => vec![kind.began_counter, kind.seen_counter],
        }
    }

    pub(super) fn shares_sequence(self) -> bool {
        matches!(self, Self::BuiltIn(kind) if !kind.has_own_sequence())
    }

    pub(super) fn takes_down(self) -> bool {
        matches!(self, Self::BuiltIn(kind) if kind.takes_down())
    }

    pub(super) fn stops_nodes(self) -> bool {
        matches!(self, Self::BuiltIn(kind) if kind.stops_nodes())
    }

    pub(super) fn takes_away(self) -> bool {
        matches!(self, Self::BuiltIn(kind) if kind.takes_away())
    }

    /// The configuration from which faults of this kind are drawn.
    pub(super) fn config(self, usual: &PlanConfig) -> Cow<'_, PlanConfig> {
        match self {
            Self::Custom(_, CustomKind { aims, .. }) if !aims.is_empty() => {
                Cow::Owned(PlanConfig { aims: aims.clone(), aimed_per_million: 1_000_000, ..usual.clone() })
            }
            _ => Cow::Borrowed(usual),
        }
    }

    /// The durations that shrinking may choose. A correct program need not survive others.
    pub(super) fn durations_us(self) -> RangeInclusive<u64> {
        match self {
            Self::Custom(_, CustomKind { lasts_us: Some(range), .. }) => range.clone(),
            _ => 0..=u64::MAX,
        }
    }

    pub(super) fn lasts_us(self, draws: &mut Draws<'_>) -> u64 {
        match self {
            Self::BuiltIn(kind) => kind.lasts_us(draws),
            Self::Custom(_, CustomKind { lasts_us: Some(range), .. }) => {
                draws.heavy_tailed(*range.start(), *range.end())
            }
            Self::Custom(..) => draws.lasts_us(Impact::Degraded),
        }
    }

    pub(super) fn draw(self, draws: &mut Draws<'_>) -> AnyFault {
        match self {
            Self::BuiltIn(kind) => AnyFault::BuiltIn(kind.draw(draws)),
            Self::Custom(_, kind) => AnyFault::Custom(Custom {
                name: kind.name,
                target: match &kind.candidates[..] {
                    [] => draws.one(),
                    all if draws.coin() => Target::Nodes(all.to_vec()),
                    all => Target::Nodes(vec![*draws.stream.pick(all)]),
                },
                values: kind.draw_values(&mut draws.stream),
            }),
        }
    }
}

/// A fault of any kind, with its parameters.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum AnyFault {
    Custom(Custom),
    #[serde(untagged)]
    BuiltIn(Fault),
}

impl AnyFault {
    /// The fault, if it is one that exists only at automatic moments.
    pub(super) fn moment_fault(&self) -> Option<MomentFault> {
        let Self::Custom(fault) = self else { return None };
        MomentFault::find(fault.name).map(|(fault, _)| fault)
    }

    pub(super) fn targets(&mut self) -> Vec<&mut Target> {
        match self {
            Self::BuiltIn(fault) => fault.targets(),
            Self::Custom(fault) => vec![&mut fault.target],
        }
    }

    /// What it does to the nodes and links that it finds; `None` when there is nothing to do.
    pub(super) fn effect(&self, cluster: &Cluster, lasts_us: u64) -> Option<Effect> {
        match self {
            Self::BuiltIn(fault) => fault.definition().effect(cluster),
            Self::Custom(fault) => fault.effect(cluster, lasts_us),
        }
    }
}
