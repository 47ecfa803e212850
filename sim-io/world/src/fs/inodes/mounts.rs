//! Further file systems of a node, and the place at which an inode appears.
//!
//! Invariant: an inode that is found through a mounted one is in the same mount.
//! Not here: the table of a node's mounts, which is the kernel's.

use std::cell::RefCell;
use std::io;
use std::path::Path;
use std::rc::Rc;

use super::{Inode, Medium};
use crate::fs::disk::{Disk, ROOT};
use crate::fs::names::FileId;
use crate::fs::process::Process;

/// A file system of a node.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Store {
    /// One of the two that every node has.
    Own(Medium),
    /// Memory, with the number that it was created with.
    Tmpfs(u8),
    /// A disk that nodes share. It has the same number on each.
    Volume(u8),
}

pub(super) struct Tmpfs {
    number: u8,
    pub(super) disk: RefCell<Disk>,
}

pub(super) struct Mount {
    pub(super) root: FileId,
    /// The inode that the root covers.
    pub(super) point: Inode,
    is_read_only: bool,
}

impl Inode {
    /// The root of a new file system in memory, which lasts as long as one of its inodes is in use.
    pub fn tmpfs(number: u8) -> Self {
        let tmpfs = Rc::new(Tmpfs { number, disk: RefCell::default() });
        Self::root_of(Process::current(), Medium::Memory, Some(tmpfs))
    }

    /// The root of the volume `name`. It keeps its unsynced data while the current node has power. If it is new, explanations say that
    /// it is at `path`.
    pub fn volume(name: &str, path: &Path) -> io::Result<Self> {
        let mut process = Process::current();
        process.volume = Some(process.disks.state().attach_volume(process.owner.node, name)?);
        process.disks.state().disk_at(process.disk()).shown_root.get_or_insert_with(|| path.to_owned());
        Ok(Self::root_of(process, Medium::Disk, None))
    }

    /// Its file system.
    pub fn store(&self) -> Store {
        match (&self.tmpfs, self.process.volume) {
            (Some(tmpfs), _) => Store::Tmpfs(tmpfs.number),
            (None, Some(volume)) => Store::Volume(volume),
            (None, None) => Store::Own(self.medium),
        }
    }

    /// The same file or folder, as it appears in place of `point`.
    #[must_use]
    pub fn mounted_at(&self, point: &Self, is_read_only: bool) -> Self {
        let mut mounted = self.clone();
        mounted.mount = Some(Rc::new(Mount { root: self.id, point: point.clone(), is_read_only }));
        mounted
    }

    /// Whether it was found in a mount, or is the root of one.
    pub fn is_mounted(&self) -> bool {
        self.mount.is_some()
    }

    /// Whether it appears in place of another inode.
    pub fn is_mount_root(&self) -> bool {
        self.mount.as_ref().is_some_and(|mount| mount.root == self.id)
    }

    /// Whether its mount forbids changes. The caller enforces that.
    pub fn is_read_only(&self) -> bool {
        self.mount.as_ref().is_some_and(|mount| mount.is_read_only)
    }

    /// The inode at which its path begins.
    pub(super) fn top(&self) -> FileId {
        self.mount.as_ref().map_or(ROOT, |mount| mount.root)
    }
}
