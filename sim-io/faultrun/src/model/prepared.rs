//! A cluster with the disks that its runs begin with.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use sim_io::NodeId;
use sim_io::fs::{DiskSnapshot, InitialDisk};
use sim_process::Process;

use super::cluster::Cluster;

pub(crate) struct Prepared {
    pub(crate) cluster: Arc<Cluster>,
    /// Those that `prepare` has left.
    pub(crate) disks: Disks,
    pub(crate) saved_starts: SavedStarts,
}

impl Deref for Prepared {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

#[derive(Default, Debug)]
pub(crate) struct SavedStarts {
    pub(crate) disks: Disks,
    /// The virtual time that the first start of each saved host takes.
    pub(crate) times: BTreeMap<NodeId, Duration>,
}

#[derive(Clone, Default, Debug)]
pub(crate) struct Disks {
    pub(crate) hosts: BTreeMap<NodeId, InitialDisk>,
    /// The shared ones, by name.
    pub(crate) volumes: BTreeMap<String, InitialDisk>,
}

impl Disks {
    /// Takes the disk and the volumes of `host` from the end of a run.
    pub(crate) fn add(&mut self, host: NodeId, snapshot: DiskSnapshot) {
        let (own, volumes) = snapshot.into_initial();
        self.hosts.insert(host, own);
        self.volumes.extend(volumes);
    }

    pub(crate) fn has(&self, host: NodeId) -> bool {
        self.hosts.contains_key(&host)
    }

    /// Lets a program of `host` start with them, in place of the disks that it was given before.
    pub(crate) fn give(&self, host: NodeId, process: Process) -> Process {
        let process = self.hosts.get(&host).cloned().into_iter().fold(process, Process::initial_disk);
        self.volumes.iter().fold(process, |process, (name, disk)| process.initial_volume(name, disk.clone()))
    }
}
