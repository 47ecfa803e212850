//! The behaviours of traitors: their names, their parameters in a timeline, and their words in explanations.

use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::time::Duration;

use sim_runtime::NodeId;

use super::forger::Lie;
use crate::config::SimulationConfig;
use crate::nemesis::{ActiveFault, FaultName};

macro_rules! behaviours {
    ($($(#[$doc:meta])* $behaviour:ident $name:literal $weight:literal [$($parameter:ident),*])*) => {
        /// What a Byzantine server does for an interval.
        ///
        /// | parameter | of | meaning |
        /// |---|---|---|
        /// | `group` | `twins`, `withholding`, `equivocation` | the nodes that are treated differently, as a bit mask whose lowest bit is n1. The bits repeat after 16 nodes |
        /// | `separation` | `twins` | with 0, all nodes talk to both copies. With 1, `group` talks to the twin, and the others to the original. With 2, these sides are also partitioned |
        /// | `late` | `withholding` | with 1 to 3, the message is sent after so many half timeouts |
        /// | `both` | `equivocation` | with 1 to 4, each node also gets the other version, after 1/64, 1/16, 1/4 or 1 timeout |
        /// | `back` | `old_certificates` | 1 to 4, for [`Lie::OldCertificate`] |
        /// | `choice` | `changed_messages` | 0 to 255, for [`Lie::Changed`] |
        /// | `ahead_bits` | `far_views` | 1 to 64, for [`Lie::FarView`] |
        ///
        /// The timeout is that of the simulation.
        #[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
        #[non_exhaustive]
        pub enum Behaviour {
            $($(#[$doc])* $behaviour,)*
        }

        impl Behaviour {
            /// All behaviours.
            pub const ALL: &[Self] = &[$(Self::$behaviour),*];

            /// The name of its fault in timelines and reports.
            pub const fn name(self) -> FaultName {
                match self {
                    $(Self::$behaviour => FaultName::new($name),)*
                }
            }
        }

        #[doc(hidden)]
        impl Behaviour {
            /// Counts the messages or disks that it has changed.
            pub const fn counter(self) -> &'static str {
                match self {
                    $(Self::$behaviour => concat!("effects of ", $name),)*
                }
            }

            pub const fn weight(self) -> u32 {
                match self {
                    $(Self::$behaviour => $weight,)*
                }
            }

            pub const fn parameters(self) -> &'static [Parameter] {
                match self {
                    $(Self::$behaviour => &[$($parameter),*],)*
                }
            }
        }
    };
}

// Behaviours that change a message apply in this order.
behaviours! {
    /// A second node runs the same program with the same identity and a copy of the disk.
    Twins "twins" 40 [GROUP, SEPARATION]
    /// The process restarts at the end of the interval, with its disk from the beginning.
    OldDisk "old_disk" 15 []
    /// Sends messages again that it has sent or received, to all nodes.
    Replay "replay" 20 []
    /// Sends nothing.
    Silence "silence" 10 []
    /// Sends nothing to some nodes, or sends it late.
    Withholding "withholding" 40 [GROUP, LATE]
    /// Builds on older certificates than it has: [`Lie::OldCertificate`].
    OldCertificates "old_certificates" 40 [BACK]
    /// Changes a part of its messages: [`Lie::Changed`].
    ChangedMessages "changed_messages" 80 [CHOICE]
    /// Claims views far in the future: [`Lie::FarView`].
    FarViews "far_views" 10 [AHEAD_BITS]
    /// Tells some nodes something else than the others: [`Lie::Conflicting`].
    Equivocation "equivocation" 40 [GROUP, BOTH]
    /// Supports everything that it receives: [`Lie::Endorsement`].
    SigningEverything "signing_everything" 40 []
}

/// Name and range. [`Behaviour`] says what the values mean.
pub(crate) type Parameter = (&'static str, RangeInclusive<u64>);

const GROUP: Parameter = ("group", 0..=u16::MAX as u64);
const SEPARATION: Parameter = ("separation", 0..=2);
const LATE: Parameter = ("late", 0..=3);
const BACK: Parameter = ("back", 1..=4);
const CHOICE: Parameter = ("choice", 0..=255);
const AHEAD_BITS: Parameter = ("ahead_bits", 1..=64);
const BOTH: Parameter = ("both", 0..=4);

impl fmt::Display for Behaviour {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.name().fmt(f)
    }
}

/// No [`Behaviour`] has this name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UnknownBehaviour(String);

impl fmt::Display for UnknownBehaviour {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "unknown behaviour `{}`: expected one of {}", self.0.escape_debug(), list(Behaviour::ALL))
    }
}

impl std::error::Error for UnknownBehaviour {}

impl FromStr for Behaviour {
    type Err = UnknownBehaviour;

    fn from_str(name: &str) -> Result<Self, UnknownBehaviour> {
        let found = Self::ALL.iter().find(|behaviour| behaviour.name().as_str() == name);
        found.copied().ok_or_else(|| UnknownBehaviour(name.to_owned()))
    }
}

/// A set of nodes: bit 0 is n1. The bits repeat after 16 nodes.
#[derive(Copy, Clone, Debug)]
pub struct Group(u64);

impl Group {
    pub fn contains(self, node: NodeId) -> bool {
        self.0 >> (node.0.wrapping_sub(1) % 16) & 1 == 1
    }
}

/// A behaviour with the values of one occurrence.
#[derive(Copy, Clone, Debug)]
pub enum Action {
    /// Without a group, all nodes talk to both instances.
    Twin {
        group: Option<Group>,
        partitions: bool,
    },
    OldDisk,
    Replay,
    Silence,
    Withhold {
        group: Group,
        release_after: Option<Duration>,
    },
    Forge(Lie),
    Equivocate {
        group: Group,
        other_after: Option<Duration>,
    },
    Endorse,
}

impl Action {
    pub fn of<P>(behaviour: Behaviour, fault: &ActiveFault, config: &SimulationConfig<P>) -> Self {
        let value = |(name, _): Parameter| fault.value(name);
        let positive = |parameter| Some(value(parameter) as u32).filter(|value| *value > 0);
        let (group, timeout) = (|| Group(value(GROUP)), Duration::from_millis(config.timeout_ms));
        match behaviour {
            Behaviour::Twins => Self::Twin {
                group: positive(SEPARATION).map(|_| group()),
                partitions: value(SEPARATION) == 2,
            },
            Behaviour::OldDisk => Self::OldDisk,
            Behaviour::Replay => Self::Replay,
            Behaviour::Silence => Self::Silence,
            Behaviour::Withholding => Self::Withhold {
                group: group(),
                release_after: positive(LATE).map(|late| timeout * late / 2),
            },
            Behaviour::OldCertificates => Self::Forge(Lie::OldCertificate { back: value(BACK) as usize }),
            Behaviour::ChangedMessages => Self::Forge(Lie::Changed { choice: value(CHOICE) as u8 }),
            Behaviour::FarViews => Self::Forge(Lie::FarView { ahead: u64::MAX >> (64 - value(AHEAD_BITS)) }),
            Behaviour::Equivocation => {
                let other_after = positive(BOTH).map(|both| timeout * 4_u32.pow(both) / 256);
                Self::Equivocate { group: group(), other_after }
            }
            Behaviour::SigningEverything => Self::Endorse,
        }
    }

    /// The words between node and duration. The sides of twins matter only for honest nodes.
    pub fn describe<P>(self, config: &SimulationConfig<P>, is_honest: impl Fn(NodeId) -> bool) -> String {
        let members = |group: Group| list(nodes(config).filter(|node| group.contains(*node)));
        match self {
            Self::Twin { group: None, .. } => "has a twin".to_owned(),
            Self::Twin { group: Some(group), partitions } => {
                let partition = if partitions { ", behind a partition" } else { "" };
                let side = list(nodes(config).filter(|node| group.contains(*node) && is_honest(*node)));
                format!("has a twin (which talks to {side}{partition})")
            }
            Self::OldDisk => "will restart from its present disk, after running".to_owned(),
            Self::Replay => "replays old messages".to_owned(),
            Self::Silence => "is silent".to_owned(),
            Self::Withhold { group, release_after: None } => {
                format!("withholds messages from {}", members(group))
            }
            Self::Withhold { group, release_after: Some(delay) } => {
                format!("delays messages to {} by {delay:?}", members(group))
            }
            Self::Forge(Lie::OldCertificate { back }) => format!("uses old certificates ({back} back)"),
            Self::Forge(Lie::FarView { ahead }) => format!("adds {ahead} to its views"),
            Self::Forge(_) => "changes its messages".to_owned(),
            Self::Equivocate { group, other_after } => {
                let both = other_after.map(|delay| format!("; all get both after {delay:?}"));
                format!("equivocates (second version to {}{})", members(group), both.unwrap_or_default())
            }
            Self::Endorse => "signs everything".to_owned(),
        }
    }
}

/// Processes and workloads.
pub fn nodes<P>(config: &SimulationConfig<P>) -> impl Iterator<Item = NodeId> + use<P> {
    (1..=config.processes + config.workloads).map(NodeId)
}

pub(super) fn list(items: impl IntoIterator<Item = impl fmt::Display>) -> String {
    let names: Vec<_> = items.into_iter().map(|item| item.to_string()).collect();
    if names.is_empty() { "nobody".to_owned() } else { names.join(", ") }
}
