//! The built-in faults and their parameters. A program defines further ones as `CustomFault`s.

// Invariant: numbers and names of kinds never change. Files contain the names, and what a seed means depends on both.
// Not here: how a fault is drawn (`draw/kind.rs`), what it does (`nemesis/built_in.rs`), its sentence (`words.rs`).

use sim_runtime::NodeId;

use super::target::{Links, Parameter, Target};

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
        }

        impl Fault {
            /// Its kind.
            pub fn kind(&self) -> FaultKind {
                match self {
                    Self::Partition(partition) if partition.has_bridge() => FaultKind::Bridge,
                    $( Self::$kind(_) => FaultKind::$kind, )*
                }
            }

            /// All targets among its parameters.
            pub(super) fn targets(&mut self) -> Vec<&mut Target> {
                match self { $( Self::$kind($kind { $($field),* }) => [$( $field.targets() ),*].into_iter().flatten().collect(), )* }
            }
        }
    };
}

faults! {
    /// Processes die at one instant and are started again later. What they wrote is in the page cache.
    0 "kill" Kill { target: Target }
    /// Machines lose power at one instant, and get it back later. What was not synced is at risk.
    1 "power_off" PowerOff { target: Target }
    /// Processes stand still. Their kernels still take datagrams.
    2 "pause" Pause { target: Target }
    /// Nodes reach only those with whom they share a side; a node on no side reaches nobody. Clients are on a side, too.
    3 "partition" Partition { sides: Vec<Vec<NodeId>> }
    /// Nodes reach nobody, and nobody reaches them.
    5 "isolate" Isolate { target: Target }
    /// No message passes between the two, either way.
    6 "cut_link" CutLink { one: Target, other: Target }
    /// No message passes from the one to the other; the way back is open.
    7 "cut_one_way" CutOneWay { from: Target, to: Target }
    /// Messages take `factor` times as long.
    8 "slow_links" SlowLinks { links: Links, factor: u32 }
    /// Messages are lost, in so many (link, 2 ms) of a million.
    9 "loss_burst" LossBurst { links: Links, per_million: u32 }
    /// Messages arrive twice, in so many (link, 2 ms) of a million.
    10 "duplication_burst" DuplicationBurst { links: Links, per_million: u32 }
    /// Whole machines stand still, as when a hypervisor pauses them: nothing is taken or acknowledged, no sync finishes,
    /// timers are late. What arrives waits in the network card, or is lost when that is full.
    11 "freeze" Freeze { target: Target }
    /// Wall clocks jump ahead, or back when negative, and return at the end. `Instant`s do not.
    12 "wall_step" WallStep { target: Target, ahead_ms: i64 }
    /// Clocks run so many parts per million faster than true time; above -1,000,000. `Instant`s do, too.
    13 "drift" Drift { target: Target, ppm: i32 }
    /// Disks finish no sync.
    14 "disk_stall" DiskStall { target: Target }
    /// Disks take 2 to `factor` times as long for a sync, changing every half second.
    15 "slow_disk" SlowDisk { target: Target, factor: u32 }
    /// Syncs fail, in so many (disk, 2 ms) of a million. What they covered is reported clean to the next ones.
    16 "fsync_errors" FsyncErrors { target: Target, per_million: u32 }
    /// All calls to disks fail with EIO, in so many (disk, 2 ms) of a million.
    17 "io_errors" IoErrors { target: Target, per_million: u32 }
    /// Disks are full after so many more bytes: ENOSPC.
    18 "disk_full" DiskFull { target: Target, room_bytes: u64 }
    /// When the power fails meanwhile, bits flip in so many durable sectors of a million.
    19 "bit_rot" BitRot { target: Target, per_million: u32 }
    /// Processes get a millisecond of processor time, then none for `stall_us`, again and again: an overloaded host.
    20 "slow_node" SlowNode { target: Target, stall_us: u64 }
    /// Processes are started a second time while the first copy runs, on the same disk and ports. At the end the operator
    /// notices, stops both, and starts one.
    21 "start_twice" StartTwice { target: Target }
    /// Open TCP connections are reset at the beginning and at the end, as by a load balancer that fails over and back.
    22 "reset_connections" ResetConnections { links: Links }
    /// So many datagrams of a million are late, each by its own time of up to `max_us`, so that they overtake each other.
    23 "jitter_burst" JitterBurst { links: Links, per_million: u32, max_us: u32 }
    /// Send buffers of TCP are full early: so many of a million writes that do not block are short or meet `WouldBlock`. A write of up to
    /// 4 KiB is whole if all earlier bytes are acknowledged.
    24 "short_writes" ShortWrites { links: Links, per_million: u32 }
    /// So many of a million writes to TCP connections arrive in pieces.
    25 "short_reads" ShortReads { links: Links, per_million: u32 }
}

impl Partition {
    fn has_bridge(&self) -> bool {
        let sides_of = |node: &NodeId| self.sides.iter().filter(|side| side.contains(node)).count();
        self.sides.iter().flatten().any(|node| sides_of(node) > 1)
    }
}

impl Drift {
    /// The largest drift, fast or slow, of a fault that a seed or a search draws. While the fault lasts, its drift replaces
    /// that of the node's clock: drifts never add up.
    pub const MAX_DRAWN_PPM: u32 = Self::MIN_DRAWN_PPM << (Self::DOUBLINGS + 1);
    pub(crate) const MIN_DRAWN_PPM: u32 = 50;
    pub(crate) const DOUBLINGS: u32 = 10;
}
