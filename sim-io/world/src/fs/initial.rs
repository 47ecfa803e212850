//! The disk that one run has left, as the disk that other runs start with.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use super::backup::{Backup, Entry};
use super::export::{DiskSnapshot, TYPE};
use super::inodes::Inode;

const SOCKET: u32 = 0o140_000;

/// All files of a disk, with their modes, owners, times, links and extended attributes. Runs on any thread share one copy.
#[derive(Clone)]
pub struct InitialDisk(pub(super) Arc<Mutex<Backup>>);

impl fmt::Debug for InitialDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("InitialDisk").finish_non_exhaustive()
    }
}

impl DiskSnapshot {
    /// The node's own disk, and its volumes by name.
    pub fn into_initial(self) -> (InitialDisk, Vec<(String, InitialDisk)>) {
        let volumes = self.volumes.into_iter().map(|(name, volume)| (name, InitialDisk::new(volume)));
        (InitialDisk::new(self.own), volumes.collect())
    }
}

impl From<DiskSnapshot> for InitialDisk {
    fn from(snapshot: DiskSnapshot) -> Self {
        Self::new(snapshot.own)
    }
}

impl InitialDisk {
    /// Leaves out sockets, as an image of a container does: nobody listens on them, and their names cannot be bound.
    pub(super) fn new(mut backup: Backup) -> Self {
        backup.entries.retain(|entry| entry.attributes.mode & TYPE != SOCKET);
        for Entry { extras, bytes, .. } in &mut backup.entries {
            if let Some(bytes) = bytes.as_mut().filter(|bytes| !extras.is_original(bytes)) {
                extras.inherited.iter_mut().for_each(|inherited| inherited.has_other_bytes = true);
                bytes.share();
            }
        }
        Self(Arc::new(Mutex::new(backup)))
    }

    /// Puts the files on the empty disk of `root`, durably. That disk has then received the same initial files as this one.
    pub fn install(&self, root: &Inode) {
        root.fill(&self.0.lock().unwrap_or_else(PoisonError::into_inner));
    }
}
