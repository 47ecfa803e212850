//! The model's view of snapshots: the log that each stands for, and the entries that it makes durable (§7).
//!
//! ```text
//!   SnapshotStored ──digest──► log in the tree ──device: durable──► covered entries need no other file
//!   SnapshotInstalled ───────► front of the server's log
//! ```
//!
//! The tree of logs keeps all entries, so the model of a compacted log is the whole log.
//!
//! Not here: whether the restored state is that of its index (`state_machine_safety.rs`).

use raft_async::disk::image::Image;
use raft_async::trace::{SnapshotInstalled, SnapshotStored};
use raft_async::types::Index;

use crate::cluster::Cluster;
use crate::disk_state::DiskState;
use crate::log_tree::Prefix;
use crate::replica::{Location, Slot};

impl Cluster {
    /// A snapshot has its name, and may not be durable yet. Returns the log that it stands for, if any server had that log.
    pub fn snapshot_stored(&mut self, at: usize, stored: &SnapshotStored) -> Option<Prefix> {
        let log = self.tree.with_digest(stored.index, stored.log_digest)?;
        let location = Location::File { file: stored.file, offset: 0, len: stored.len };
        self.servers[at].pending_snapshot = Some((log, location));
        Some(log)
    }

    /// A sync is done: reads from the disk whether the latest snapshot is durable.
    pub(crate) fn sync_snapshot(&mut self, at: usize, disks: &impl DiskState) {
        let Some((log, location)) = self.servers[at].pending_snapshot else { return };
        let node = self.servers[at].node();
        // The file keeps the name of its draft until its own name is durable, so its bytes do not tell.
        let is_named = || match disks.durable_image(node) {
            Some(Ok(image)) => image.entries.base().last.index.0 >= self.tree.index(log),
            Some(Err(_)) => false,
            None => true,
        };
        if location.is_durable(node, disks) && is_named() {
            let server = &mut self.servers[at];
            (server.snapshot, server.pending_snapshot) = (log, None);
            self.cover(at);
        }
    }

    /// Marks the entries of the server's log that its durable snapshot covers.
    pub(crate) fn cover(&mut self, at: usize) {
        let server = &mut self.servers[at];
        let index = self.tree.index(server.snapshot);
        if server.log_to(index) != Some(server.snapshot) {
            return;
        }
        server.covered = index as usize;
        if server.durable < server.covered {
            server.durable = server.covered;
            self.accept_tail(at, index as usize);
        }
    }

    /// A server continues its log after a leader's snapshot. Returns the logs that end with entries behind the snapshot, if they
    /// followed another entry before; `None` if no server had the log that the snapshot stands for.
    pub fn snapshot_installed(&mut self, at: usize, installed: &SnapshotInstalled) -> Option<Vec<Prefix>> {
        let Some(mut log) = self.tree.with_digest(installed.index, installed.log_digest) else {
            self.servers[at].log_unknown = true;
            return None;
        };
        let mut changed = Vec::new();
        if self.servers[at].log_to(installed.index) != Some(log) {
            let own = &self.servers[at].log;
            let tail = own.get(installed.index as usize..).unwrap_or_default().to_vec();
            self.replace_log(at, log, Location::Memory);
            for Slot { prefix, location } in
                tail.into_iter().take((installed.last_index - installed.index) as usize)
            {
                log = self.tree.grow(log, self.tree.term(prefix), self.tree.command(prefix)).0;
                self.servers[at].log.push(Slot { prefix: log, location });
                changed.push(log);
            }
        }
        self.servers[at].shorten(installed.last_index as usize);
        self.cover(at);
        Some(changed)
    }

    /// The log that a server's disk holds durably. A snapshot that is not installed yet replaces a log that does not continue
    /// it.
    pub(crate) fn durable_log(&self, at: usize) -> Prefix {
        let server = &self.servers[at];
        let log = server.durable_log();
        if self.tree.begins_with(log, server.snapshot) { log } else { server.snapshot }
    }

    /// Whether the log on a disk begins with `log`.
    pub(crate) fn is_held(&self, image: &Image, log: Prefix) -> bool {
        let (base, index) = (image.entries.base(), self.tree.index(log));
        if image.entries.is_compacted(Index(index)) {
            let covered = self.tree.with_digest(base.last.index.0, base.log_digest);
            covered.is_some_and(|covered| self.tree.begins_with(covered, log))
        } else {
            image.entries.digest_at(Index(index)) == Some(self.tree.digest(log))
        }
    }
}
