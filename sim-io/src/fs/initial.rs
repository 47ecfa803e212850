//! The disk that one run has left, as the disk that other runs start with.

use std::sync::{Arc, Mutex, PoisonError};

use super::export::{DiskSnapshot, TYPE};
use super::inodes::Inode;
use super::sparse::SparseBytes;

const SOCKET: u32 = 0o140_000;

/// All files of a disk, with their modes, times, links and extended attributes. Runs on any thread share one copy.
#[derive(Clone, Debug)]
pub struct InitialDisk(Arc<Mutex<DiskSnapshot>>);

impl From<DiskSnapshot> for InitialDisk {
    /// Leaves out sockets, as an image of a container does: nobody listens on them, and their names cannot be bound.
    fn from(mut snapshot: DiskSnapshot) -> Self {
        snapshot.0.entries.retain(|entry| entry.attributes.mode & TYPE != SOCKET);
        snapshot.0.entries.iter_mut().filter_map(|entry| entry.bytes.as_mut()).for_each(SparseBytes::share);
        Self(Arc::new(Mutex::new(snapshot)))
    }
}

impl InitialDisk {
    /// Puts the files on the empty disk of `root`, durably. That disk has then received the same initial files as this one.
    pub fn install(&self, root: &Inode) {
        root.fill(&self.0.lock().unwrap_or_else(PoisonError::into_inner).0);
    }
}
