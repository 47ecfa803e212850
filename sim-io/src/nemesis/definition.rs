//! What defines a fault, and the types that follow from the table in `faults.rs`.
//!
//! ```text
//!   row of the table + `impl Definition` ──► struct with its parameters, variant of `Fault`, variant of `FaultKind`
//! ```
//!
//! Invariant: numbers and names of kinds never change. Files contain the names, and what a seed means depends on both.
//! Not here: the faults themselves (`faults.rs`).

use sim_runtime::NodeId;
use sim_runtime::condition::Condition;
use sim_runtime::rng::hash_name;

use super::cluster::{Cluster, Effect};
use super::draws::Draws;
use super::faults::{Fault, FaultKind};
use super::planned::{Links, Target};
use super::words::Words;

/// A fault: how it is drawn, what it does, and how it is described.
pub(super) trait Definition {
    /// How faults of this kind are counted and weighed.
    fn properties() -> Properties
    where
        Self: Sized;

    /// Draws its parameters for a plan.
    fn draw(draws: &mut Draws<'_>) -> Self
    where
        Self: Sized;

    /// Draws how long it lasts, before its parameters.
    fn lasts_us(draws: &mut Draws<'_>) -> u64
    where
        Self: Sized,
    {
        draws.lasts_us(Self::properties().impact)
    }

    /// What it does to the nodes and links that it finds; `None` when there is nothing to do.
    fn effect(&self, cluster: &Cluster) -> Option<Effect>;

    /// A sentence for reports: "n1 is paused for 120 ms".
    fn describe(&self, words: &Words<'_>) -> String;

    /// Faults of other kinds that do less. Fewer nodes are tried in any case.
    fn milder(&self) -> Vec<Fault> {
        Vec::new()
    }
}

/// How faults of a kind are counted and weighed.
pub(super) struct Properties {
    /// Names under which faults are counted when they begin: one for all, or those for one, several and all servers.
    pub counters: &'static [&'static str],
    /// The name of the sum of `counters`.
    pub total: &'static str,
    /// Names under which devices count what such a fault did. One that begins while nobody sends or syncs does nothing.
    pub effects: &'static [&'static str],
    /// What it does to a node.
    pub impact: Impact,
    /// Whether it goes on beside others, in a sequence of its own; the rest share one.
    pub has_own_sequence: bool,
    /// Its weight in [`PlanConfig::all`](super::PlanConfig::all), or in
    /// [`PlanConfig::failing_disks`](super::PlanConfig::failing_disks); 0 where it is in neither.
    pub weight: u32,
    /// The condition of links that it makes worse; where that is disabled, the fault does nothing.
    pub condition: Option<Condition>,
}

/// What a fault does to a node.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Impact {
    /// Its process dies, and is started again.
    Down,
    /// It stands still for a while.
    Stopped,
    /// Others cannot reach it.
    CutOff,
    /// It goes on, worse than before.
    Degraded,
    /// Its disk returns errors or wrong data, on which a correct process may end.
    DiskErrors,
}

impl Properties {
    /// Of a fault that takes nodes away.
    pub(super) fn outage(impact: Impact, counters: &'static [&'static str]) -> Self {
        Self { impact, has_own_sequence: false, ..Self::new(counters, &[]) }
    }

    /// Of a fault that nodes go on with.
    pub(super) fn new(counters: &'static [&'static str], effects: &'static [&'static str]) -> Self {
        let impact = Impact::Degraded;
        Self {
            counters,
            total: counters[0],
            effects,
            impact,
            has_own_sequence: true,
            weight: 20,
            condition: None,
        }
    }
}

/// Declares the faults: number of the kind, name in files, type, and parameters.
macro_rules! faults {
    ($( $(#[$doc:meta])* $number:literal $name:tt $kind:ident { $($field:ident: $type:ty),* $(,)? } )*) => {
        /// A fault with its parameters.
        #[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
        pub enum Fault {
            $( $(#[$doc])* #[serde(rename = $name)] $kind($kind) ),*
        }

        /// Kinds of faults, to be switched on and weighed.
        #[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, serde::Serialize, serde::Deserialize)]
        pub enum FaultKind {
            $( $(#[$doc])* #[serde(rename = $name)] $kind = $number, )*
            /// A [`Partition`] with a node on two sides.
            #[serde(rename = "bridge")]
            Bridge = 4,
        }

        $(
            $(#[$doc])*
            #[derive(Clone, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
            #[serde(deny_unknown_fields)]
            #[allow(missing_docs)]
            pub struct $kind { $( pub $field: $type ),* }

            impl From<$kind> for Fault {
                fn from(fault: $kind) -> Self {
                    Self::$kind(fault)
                }
            }
        )*

        impl FaultKind {
            /// All kinds.
            pub const ALL: [Self; 1 + [$($number),*].len()] = [$( Self::$kind, )* Self::Bridge];

            /// Its name in files; its hash is in records.
            pub const fn name(self) -> &'static str {
                match self { $( Self::$kind => $name, )* Self::Bridge => "bridge" }
            }

            pub(super) fn properties(self) -> Properties {
                match self { $( Self::$kind => $kind::properties(), )* Self::Bridge => Bridge::properties() }
            }

            pub(super) fn lasts_us(self, draws: &mut Draws<'_>) -> u64 {
                match self { $( Self::$kind => $kind::lasts_us(draws), )* Self::Bridge => Partition::lasts_us(draws) }
            }

            pub(super) fn draw(self, draws: &mut Draws<'_>) -> Fault {
                match self { $( Self::$kind => $kind::draw(draws).into(), )* Self::Bridge => Bridge::draw(draws).into() }
            }
        }

        impl Fault {
            /// Its kind.
            pub fn kind(&self) -> FaultKind {
                match self {
                    Self::Partition(partition) if partition.has_bridge() => FaultKind::Bridge,
                    $( Self::$kind(_) => FaultKind::$kind, )*
                }
            }

            pub(super) fn definition(&self) -> &dyn Definition {
                match self { $( Self::$kind(fault) => fault, )* }
            }

            /// All targets among its parameters.
            pub(super) fn targets(&mut self) -> Vec<&mut Target> {
                match self { $( Self::$kind($kind { $($field),* }) => [$( $field.targets() ),*].into_iter().flatten().collect(), )* }
            }
        }
    };
}
pub(super) use faults;

impl FaultKind {
    /// The kind whose name has this hash.
    pub fn of_hash(hash: u64) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| hash_name(kind.name()) == hash)
    }

    /// The names under which faults of this kind are counted when they begin.
    pub fn counters(self) -> &'static [&'static str] {
        self.properties().counters
    }

    /// The name of the sum of its [counters](FaultKind::counters).
    #[doc(hidden)]
    pub fn total_name(self) -> &'static str {
        self.properties().total
    }

    /// Those of its counters that a cluster of this size can reach.
    pub(super) fn counters_in(self, servers: u16, clients: u16) -> impl Iterator<Item = &'static str> {
        let counters = self.counters();
        let nodes = servers + clients;
        let Properties { impact, condition, .. } = self.properties();
        let is_of_links = impact == Impact::CutOff || condition.is_some() || self == Self::ResetConnections;
        let is_possible = move |at: usize| match (counters.len(), at) {
            // One server, several, all.
            (3, 1) => servers > 2,
            (3, 2) => servers > 1,
            _ if self == Self::Bridge => nodes > 2,
            _ => !is_of_links || nodes > 1,
        };
        counters.iter().enumerate().filter(move |(at, _)| is_possible(*at)).map(|(_, counter)| *counter)
    }

    /// The names under which devices count what a fault of this kind did.
    pub fn effects(self) -> &'static [&'static str] {
        self.properties().effects
    }

    /// Whether faults of this kind go on beside others, in a sequence of their own; the rest share one.
    pub fn has_own_sequence(self) -> bool {
        self.properties().has_own_sequence
    }

    /// Whether the process of a node dies.
    pub fn takes_down(self) -> bool {
        self.properties().impact == Impact::Down
    }

    /// Whether the process of a node dies or stands still.
    pub fn stops_nodes(self) -> bool {
        matches!(self.properties().impact, Impact::Down | Impact::Stopped)
    }

    /// Whether others have to do without the node for a while.
    pub fn takes_away(self) -> bool {
        self.stops_nodes() || self.properties().impact == Impact::CutOff
    }

    /// Whether disks return errors or wrong data, on which a correct process may end.
    pub fn fails_disks(self) -> bool {
        self.properties().impact == Impact::DiskErrors
    }
}

impl FaultKind {
    /// Whether it makes this condition worse.
    pub(super) fn worsens(self, condition: Condition) -> bool {
        self.properties().condition.is_some_and(|worsened| worsened.name() == condition.name())
    }
}

/// A type of parameters: the targets in it.
pub(super) trait Parameter {
    fn targets(&mut self) -> Vec<&mut Target> {
        Vec::new()
    }
}

impl Parameter for Target {
    fn targets(&mut self) -> Vec<&mut Target> {
        vec![self]
    }
}

impl Parameter for Links {
    fn targets(&mut self) -> Vec<&mut Target> {
        match self {
            Self::Of(target) => vec![target],
            Self::Between { one, other } => vec![one, other],
            Self::OneWay { from, to } => vec![from, to],
        }
    }
}

impl Parameter for Vec<Vec<NodeId>> {}
impl Parameter for u32 {}
impl Parameter for u64 {}
impl Parameter for i32 {}
impl Parameter for i64 {}
