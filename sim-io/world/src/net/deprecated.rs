//! Names of release 97254d4 in this module. See `sim-io/docs/upgrading.md`.

use sim_runtime::NodeId;

use super::{LinkFault, Net, NetConfig, TcpConfig};

/// Replaced by `LinkFault`.
#[deprecated(note = "use `LinkFault`")]
pub type Burst = LinkFault;

impl Net {
    /// Replaced by `begin_fault`.
    #[deprecated(note = "use `begin_fault`")]
    pub fn burst(&self, id: u64, from: NodeId, to: NodeId, fault: LinkFault) {
        self.begin_fault(id, from, to, fault);
    }

    /// Replaced by `end_fault`.
    #[deprecated(note = "use `end_fault`")]
    pub fn calm(&self, id: u64) {
        self.end_fault(id);
    }
}

impl NetConfig {
    /// Replaced by `reliable`.
    #[deprecated(note = "use `reliable`")]
    pub fn calm() -> Self {
        Self::reliable()
    }
}

impl TcpConfig {
    /// Replaced by `reliable`.
    #[deprecated(note = "use `reliable`")]
    pub fn calm() -> Self {
        Self::reliable()
    }
}
