//! Faults of one disk: it stalls, slows down, returns errors, is full or corrupts data, until the fault ends.
//!
//! ```text
//!   nemesis ──begin_fault, end_fault──► Disk { faults } ──► a worse configuration until they end
//!                                               └─► if stalled, or the machine is frozen: syncs wait, and go on afterwards
//! ```
//!
//! Invariants: a disk without faults follows its configuration; of several faults of one kind, the worst counts; a power
//! loss ends waiting syncs like all others.
//! Not here: the calls that fail or take long (`syncs.rs`, `process.rs`, `power.rs`).

use sim_runtime::device::DeviceApi;
use sim_runtime::{Handle, NodeId};

use super::config::DiskConfig;
use super::disk::Disk;
use super::disks::{Disks, State};
use super::syncs::SyncTimer;

/// What a fault does to a disk while it lasts.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum DiskFault {
    /// No sync gets on. Reads and writes go to the page cache, so they do.
    Stall,
    /// A sync takes longer.
    Slow {
        /// 2 to this many times as long, by half seconds.
        factor: u32,
    },
    /// A sync that begins now fails; what it covers is not durable, and reported clean to the next one.
    FsyncErrors {
        /// In how many buckets of a million.
        per_million: u32,
    },
    /// Reads, writes and what is done to names fail with EIO.
    IoErrors {
        /// In how many buckets of a million.
        per_million: u32,
    },
    /// Files cannot grow beyond what is there, and a little more: ENOSPC.
    Full {
        /// So much more.
        room_bytes: u64,
    },
    /// Durable sectors have a bit flipped when the power fails.
    Rot {
        /// How many of a million.
        per_million: u32,
    },
}

/// A fault that has begun.
#[derive(Clone, Debug)]
pub(super) struct ActiveFault {
    fault: u64,
    what: DiskFault,
    /// On the disk, when it began.
    used_bytes: u64,
}

impl ActiveFault {
    fn worsen(&self, config: &mut DiskConfig) {
        let worse = |there: &mut u32, per_million: u32| *there = (*there).max(per_million);
        match self.what {
            DiskFault::Stall => {}
            DiskFault::Slow { factor } => {
                let already = if config.slow_per_million == 0 { 0 } else { config.slow_factor_max };
                config.slow_factor_max = already.max(factor.into());
                config.slow_per_million = 1_000_000;
            }
            DiskFault::FsyncErrors { per_million } => worse(&mut config.fsync_error_per_million, per_million),
            DiskFault::IoErrors { per_million } => worse(&mut config.io_error_per_million, per_million),
            DiskFault::Full { room_bytes } => {
                let capacity = self.used_bytes.saturating_add(room_bytes);
                config.capacity_bytes = Some(config.capacity_bytes.unwrap_or(u64::MAX).min(capacity));
            }
            DiskFault::Rot { per_million } => worse(&mut config.bit_rot_per_million, per_million),
        }
    }
}

impl Disk {
    pub(super) fn is_stalled(&self) -> bool {
        self.faults.iter().any(|active| active.what == DiskFault::Stall)
    }

    /// Whether syncs stand still.
    #[inline]
    pub(super) fn holds_syncs(&self) -> bool {
        self.frozen || (!self.faults.is_empty() && self.is_stalled())
    }
}

impl State {
    /// Combines the active faults of a disk.
    pub(super) fn worsen(&mut self, node: NodeId) {
        let for_all = self.config.clone();
        let disk = self.disk(node);
        let mut config = disk.config.clone().unwrap_or(for_all);
        disk.faults.iter().for_each(|active| active.worsen(&mut config));
        disk.worsened = (!disk.faults.is_empty()).then_some(config);
    }

    /// Holds the syncs of `node` that are in flight, or lets them go on, as is due.
    pub(super) fn hold_or_release(&mut self, world: &Handle, node: NodeId) {
        let (holds, frozen) = (self.disk(node).holds_syncs(), self.disk(node).frozen);
        let now_ns = world.now_ns();
        let mut held = 0;
        for (slot, sync) in &mut self.syncs {
            if sync.owner.node != node || sync.outcome.is_some() {
                continue;
            }
            match sync.progress {
                SyncTimer::Running { timer, done_ns } if holds => {
                    world.cancel(timer);
                    sync.progress = SyncTimer::Held { left_ns: done_ns - now_ns };
                    held += 1;
                }
                SyncTimer::Held { left_ns } if !holds => {
                    sync.progress = SyncTimer::running(world, slot, now_ns + left_ns);
                }
                SyncTimer::Running { .. } | SyncTimer::Held { .. } => {}
            }
        }
        self.count_held(held, frozen);
    }

    pub(super) fn count_held(&mut self, syncs: u64, frozen: bool) {
        *(if frozen { &mut self.counters.frozen } else { &mut self.counters.stalled }) += syncs;
    }
}

#[doc(hidden)]
impl Disks {
    /// From now on until [`Disks::end_fault`], `fault` does this to the disk of `node`.
    pub fn begin_fault(&self, world: &Handle, fault: u64, node: NodeId, what: DiskFault) {
        let mut state = self.state();
        let used_bytes = state.used_bytes(node);
        state.disk(node).faults.push(ActiveFault { fault, what, used_bytes });
        state.worsen(node);
        state.hold_or_release(world, node);
    }

    /// Ends what `fault` does to disks.
    pub fn end_fault(&self, world: &Handle, fault: u64) {
        let mut state = self.state();
        for at in 0..state.disk_count() {
            let node = NodeId(at as u16);
            let faults = &mut state.disk(node).faults;
            let before = faults.len();
            faults.retain(|active| active.fault != fault);
            if faults.len() < before {
                state.worsen(node);
                state.hold_or_release(world, node);
            }
        }
    }
}
