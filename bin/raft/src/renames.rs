//! A check of recovery: the files stay sound if a power loss keeps a rename, and nothing else that is not synced.
//!
//! After a kill, a server reads names that are not durable. Faults rarely show that it relies on them: the kill and the power loss
//! must each strike between two calls.
//!
//! Not here: a power loss that keeps nothing (`oracles::fidelity`).

use raft_async::Planted;
use raft_async::disk::image;
use sim_io::fs::Disks;
use sim_io::simulation::Run;
use sim_runtime::NodeId;
use sim_runtime::verdict::Findings;

use super::parameters::{Parameters, loses_data};

pub(super) struct Renames(pub(super) Run<Parameters>);

impl Renames {
    #[cold]
    pub(super) fn check(&self, node: NodeId, disks: &Disks, found: &mut Findings) {
        let config = self.0.config();
        if config.disk.journalled
            || config.disk.lying_fsync
            || config.bad_disks.get(&node).is_some_and(loses_data)
        {
            return;
        }
        let (durable, visible) = (disks.durable_image(node).files, disks.visible_image(node).files);
        for (from, bytes) in durable.iter().filter(|(name, _)| !visible.contains_key(*name)) {
            for (to, _) in
                visible.iter().filter(|(name, same)| !durable.contains_key(*name) && *same == bytes)
            {
                let mut files = durable.clone();
                files.remove(from);
                files.insert(to.clone(), bytes.clone());
                if let Err(corrupt) = image::decode(&files, &config.parameters.raft.dir, Planted::NONE) {
                    let evidence =
                        format!("the disk of {node}, if only the name {} is kept: {corrupt}", to.display());
                    found.violation("fidelity", "a power loss could leave a disk that is corrupt", evidence);
                }
            }
        }
    }
}
