//! Names of release 97254d4 in this module. See `sim-io/docs/upgrading.md`.

use sim_runtime::{Handle, NodeId};

use super::{DiskFault, Disks, FSYNC_IN_FLIGHT};

/// Replaced by `DiskFault`.
#[deprecated(note = "use `DiskFault`")]
pub type Trouble = DiskFault;

/// Replaced by `FSYNC_IN_FLIGHT.name()`.
#[deprecated(note = "use `FSYNC_IN_FLIGHT.name()`")]
pub const FSYNC_WINDOW: &str = FSYNC_IN_FLIGHT.name();

impl Disks {
    /// Replaced by `begin_fault`.
    #[deprecated(note = "use `begin_fault`")]
    pub fn trouble(&self, world: &Handle, id: u64, node: NodeId, fault: DiskFault) {
        self.begin_fault(world, id, node, fault);
    }

    /// Replaced by `end_fault`.
    #[deprecated(note = "use `end_fault`")]
    pub fn calm(&self, world: &Handle, id: u64) {
        self.end_fault(world, id);
    }
}
