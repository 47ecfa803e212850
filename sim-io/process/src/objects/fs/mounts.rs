//! The mounts of a machine, and the state of the files that machines share.
//!
//! Not here: making mounts (`vfs::mounts`), and the power of volumes (`sim_io::fs`).

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use sim_world::fs::inodes::{Inode, Store};

use super::inotify::Watches;
use super::locks::Locks;
use super::page_cache::SharedMemories;
use super::{Files, Node};

pub(crate) struct Mount {
    /// As a program has asked for it.
    pub(crate) path: PathBuf,
    pub(crate) point: Inode,
    pub(crate) root: Node,
    /// It is a tmpfs whose limit is a size of its own, so a full one is no limit of the simulator.
    pub(crate) is_sized: bool,
}

/// An outer mount comes first.
#[derive(Default)]
pub(crate) struct Mounts(pub(crate) RefCell<Vec<Mount>>);

impl Mounts {
    /// The node that appears in place of `node`.
    pub(crate) fn cross(&self, node: Node) -> Node {
        self.0.borrow().iter().fold(node, |node, mount| match &node {
            // A volume can appear in several places.
            Node::Stored(inode) if *inode == mount.point && inode.path() == mount.point.path() => {
                mount.root.clone()
            }
            _ => node,
        })
    }

    /// The roots of the tmpfs mounts and volumes.
    pub(crate) fn roots(&self) -> Vec<Inode> {
        let root = |mount: &Mount| match &mount.root {
            Node::Stored(root) if !matches!(root.store(), Store::Own(_)) => Some(root.clone()),
            _ => None,
        };
        self.0.borrow().iter().filter_map(root).collect()
    }

    pub(super) fn is_sized(&self, inode: &Inode) -> bool {
        let has_it =
            |mount: &Mount| matches!(&mount.root, Node::Stored(root) if root.store() == inode.store());
        self.0.borrow().iter().any(|mount| mount.is_sized && has_it(mount))
    }
}

/// What the kernel knows of the files in volumes. All machines of a run share it, as containers share a kernel.
#[derive(Default)]
pub(crate) struct VolumeFiles {
    locks: Rc<Locks>,
    watches: Rc<Watches>,
    memories: Rc<SharedMemories>,
}

impl Files {
    /// Ends all mounts, as the end of a container does.
    pub(crate) fn unmount_all(&self) {
        if !self.mounts.0.take().is_empty() {
            // A new tmpfs may get the numbers of an old one.
            self.cache.release_unmapped();
        }
    }

    /// Removes the System V segments and the contents of `/dev/shm`, except at the paths `kept`.
    pub(crate) fn clear_shared_memory(&self, kept: &[&Path]) {
        let mut folders = vec![(PathBuf::from("/"), self.memory.clone())];
        let (lasting, mut entries) =
            ([Path::new("/dev/shm"), &Path::new("/").join(Self::SEGMENTS)], Vec::new());
        while let Some((above, folder)) = folders.pop() {
            for (name, entry) in folder.entries() {
                let path = above.join(&name);
                if !lasting.iter().chain(kept).any(|inner| inner.starts_with(&path)) {
                    entries.push((folder.clone(), name));
                }
                if entry.is_folder() && !kept.contains(&path.as_path()) {
                    folders.push((path, entry));
                }
            }
        }
        for (folder, name) in entries.into_iter().rev() {
            // No fault strikes memory.
            _ = folder.remove(&name);
        }
        self.cache.release_unmapped();
    }

    /// Called once, before the machine mounts a volume.
    pub(crate) fn join(&self, shared: &VolumeFiles) {
        self.locks.in_volumes.get_or_init(|| shared.locks.clone());
        self.watches.in_volumes.get_or_init(|| shared.watches.clone());
        self.cache.in_volumes.get_or_init(|| shared.memories.clone());
    }
}
