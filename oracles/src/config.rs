//! Configuration of the judge.

use std::collections::BTreeSet;
use std::path::PathBuf;

use sim_runtime::NodeId;

use crate::clients::Recorder;
use crate::fidelity::Sweeps;

/// Configuration of a judge.
#[derive(Clone, Debug)]
pub struct JudgeConfig {
    /// The servers.
    pub servers: Vec<NodeId>,
    /// The directory in which each server keeps its files, on its own disk.
    pub dir: PathBuf,
    /// The clients' history. It is checked at the end of the run.
    pub clients: Option<Recorder>,
    /// Limits of the linearizability check.
    pub linearizability: linearizability::Options,
    /// When disks are decoded.
    pub sweeps: Sweeps,
    /// Whether a server may halt, which is correct if disks fail or rot.
    pub halts_allowed: bool,
    /// Two servers whose link is never healed: they need not follow each other.
    pub cut_off: Option<(NodeId, NodeId)>,
    /// Whether a leader must stay when nobody uses the cluster and no faults are injected. The time between
    /// [`Quiesced`](crate::records::Quiesced) and [`Settled`](crate::records::Settled) is then many election timeouts.
    pub leaders_stay: bool,
    /// Names of disabled properties and protocol rules.
    pub disabled: BTreeSet<&'static str>,
}

impl JudgeConfig {
    /// For these servers, with all oracles enabled.
    pub fn new(servers: Vec<NodeId>, dir: impl Into<PathBuf>) -> Self {
        Self {
            servers,
            dir: dir.into(),
            clients: None,
            linearizability: linearizability::Options::default(),
            sweeps: Sweeps { elections: false, crashes: false, restarts: true, end: true },
            halts_allowed: false,
            cut_off: None,
            leaders_stay: false,
            disabled: BTreeSet::new(),
        }
    }
}
