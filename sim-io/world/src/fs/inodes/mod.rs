//! The disk by inode, for the kernel of node processes (`sim-process`). It is not a stable interface.
//!
//! | module | contents |
//! |---|---|
//! | `entries` | names in folders |
//! | `origin` | entries that come from a read-only tree at their first lookup |
//! | `data` | bytes of files, and syncs |
//! | `mounts` | tmpfs, volumes, and the place at which an inode appears |
//! | `space` | free space, and the bound on the simulator's memory |
//! | `cache` | data that is written back before a node goes down |
//! | `numbers` | the inode numbers that programs see |
//!
//! Invariants: an [`Inode`] keeps its file alive; after a power loss, every call on it fails or does nothing.
//! Not here: paths, permissions, and the meaning of modes and times, which are the kernel's.

mod entries;
mod origin;
mod data;
mod mounts;
mod space;
mod cache;
mod numbers;

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use sim_ordered::{OrderedMap, OrderedSet};

use super::attributes::Attributes;
use super::backup::Backup;
use super::disk::{Disk, ROOT};
use super::errors;
use super::names::FileId;
use super::process::{NAMES, Process};
pub use super::shared::SharedBytes;
pub use cache::Cache;
pub(super) use cache::Caches;
pub use data::{LARGEST_FILE_BYTES, SyncScope};
pub use mounts::Store;
pub use origin::{Inherited, Origin};
pub use space::{DEFAULT_LIMIT_BYTES, Space};

/// The kind of a file system. A node has one of each, and can mount more.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Medium {
    /// The disk, with its faults.
    Disk,
    /// As tmpfs: it has no faults, survives a kill, and is empty after a power loss.
    Memory,
}

/// The user and the group of a file.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct FileOwner {
    /// As `st_uid`.
    pub user: u32,
    /// As `st_gid`.
    pub group: u32,
}

/// The kernel's notes on an inode, beside its [`Attributes`]. A power loss leaves them as they are.
#[derive(Clone, Debug, Default)]
pub struct InodeExtras {
    /// The time of the last change of data or metadata.
    pub changed: Duration,
    /// Its entry in a read-only tree, if it began as one.
    pub inherited: Option<Box<Inherited>>,
    /// Without one, the file belongs to whoever asks.
    pub owner: Option<FileOwner>,
    /// The target of a symbolic link.
    pub target: Option<PathBuf>,
    /// Extended attributes.
    pub extended: OrderedMap<Vec<u8>, Vec<u8>>,
    /// The seals of a memory file.
    pub seals: Option<i32>,
    /// The process that created it, if it is a System V segment.
    pub creator: Option<i32>,
    /// It has never had a name, and may get one.
    pub is_linkable: bool,
    /// How many of its syncs have failed.
    pub failed_syncs: u32,
    /// The folder and the name under which it was last found.
    pub found_at: Option<(FileId, OsString)>,
}

/// The state of a disk that only node processes use.
#[derive(Clone, Debug, Default)]
pub(super) struct DiskExtras {
    memory: Option<Box<Disk>>,
    /// The paths of initial files that the disk has received.
    pub(super) installed: OrderedSet<PathBuf>,
    /// By the number of their origin, the files with names that were not looked up yet.
    pub(super) linked: OrderedMap<u64, FileId>,
    budget: space::Budget,
    numbers: numbers::Numbers,
}

impl DiskExtras {
    pub(super) fn lose_power(&mut self) {
        self.memory = None;
    }
}

/// A file or folder that is in use.
pub struct Inode {
    process: Rc<Process>,
    medium: Medium,
    tmpfs: Option<Rc<mounts::Tmpfs>>,
    mount: Option<Rc<mounts::Mount>>,
    id: FileId,
    is_folder: bool,
    /// Of the disk, when this was found.
    power_losses: u32,
}

impl Inode {
    /// The root folder of a file system of the current node.
    pub fn root(medium: Medium) -> Self {
        Self::root_of(Process::current(), medium, None)
    }

    fn root_of(process: Process, medium: Medium, tmpfs: Option<Rc<mounts::Tmpfs>>) -> Self {
        let power_losses = process.disks.state().disk_at(process.disk()).power_losses;
        let process = Rc::new(process);
        let root = Self { process, medium, tmpfs, mount: None, id: ROOT, is_folder: true, power_losses };
        root.or_default(|disk| disk.inode_mut(ROOT).held += 1);
        root
    }

    /// Runs `act` on its file system. `act` must not drop an `Inode`.
    fn with<T>(&self, act: impl FnOnce(&mut Disk) -> io::Result<T>) -> io::Result<T> {
        let mut state = self.process.disks.state();
        let disk = state.current_disk(&self.process.world, self.process.disk());
        match self.medium {
            _ if disk.power_losses != self.power_losses => Err(errors::io_error()),
            Medium::Disk => act(disk),
            Medium::Memory => match &self.tmpfs {
                Some(tmpfs) => act(&mut tmpfs.disk.borrow_mut()),
                None => act(disk.extras.memory.get_or_insert_default()),
            },
        }
    }

    fn or_default<T: Default>(&self, act: impl FnOnce(&mut Disk) -> T) -> T {
        self.with(|disk| Ok(act(disk))).unwrap_or_default()
    }

    /// Another inode of the same file system.
    fn hold(&self, disk: &mut Disk, id: FileId) -> Self {
        disk.inode_mut(id).held += 1;
        self.handle(id, disk.folder(id).is_some())
    }

    /// The caller counts it.
    fn handle(&self, id: FileId, is_folder: bool) -> Self {
        let (process, tmpfs, mount) = (self.process.clone(), self.tmpfs.clone(), self.mount.clone());
        Self { process, tmpfs, mount, id, is_folder, ..*self }
    }

    /// The inode of the same file system with this number.
    pub fn by_id(&self, id: FileId) -> Option<Self> {
        self.or_default(|disk| exists(disk, id).then(|| self.hold(disk, id)))
    }

    /// Fails with EIO if a fault of the disk hits this inode now.
    pub fn check_faults(&self) -> io::Result<()> {
        match self.medium {
            Medium::Disk => self.process.act(if self.is_folder { NAMES } else { self.id }, |_| Ok(())),
            Medium::Memory => Ok(()),
        }
    }

    /// How often the node has lost its power.
    pub fn power_losses(&self) -> u32 {
        self.power_losses
    }

    /// The kind of its file system.
    pub fn medium(&self) -> Medium {
        self.medium
    }

    /// Its number in its file system.
    pub fn id(&self) -> FileId {
        self.id
    }

    /// Whether it is a folder.
    pub fn is_folder(&self) -> bool {
        self.is_folder
    }

    /// Reads or changes its metadata. `act` must not use the disk.
    pub fn metadata<T: Default>(&self, act: impl FnOnce(&mut Attributes, &mut InodeExtras) -> T) -> T {
        self.or_default(|disk| {
            let inode = disk.inode_mut(self.id);
            act(&mut inode.attributes, &mut inode.extras)
        })
    }

    /// Notes a change of its metadata, which the next `fsync` of it commits.
    pub fn note_changed(&self) {
        self.or_default(|disk| disk.note_metadata(self.id));
    }

    /// Notes that a program has read its times. The next write changes them, however soon it comes.
    pub fn note_times_read(&self) {
        self.or_default(|disk| disk.inode_mut(self.id).cached.modified_tick = None);
    }

    /// Has `cache` written back when the node next goes down, or when another cache replaces it.
    pub fn set_cache(&self, cache: Rc<dyn Cache>) {
        self.process.world.device::<Caches>().replace(self.process.owner.node, cache);
    }

    /// Puts initial files on the empty disk of this root.
    pub(super) fn fill(&self, backup: &Backup) {
        self.or_default(|disk| disk.fill(backup));
        for entry in &backup.entries {
            let found = self.or_default(|disk| disk.place(&entry.path).ok().zip(disk.find(&entry.path).ok()));
            found.into_iter().for_each(|(place, id)| self.process.note_initial(&place, id));
        }
    }

    /// Notes that the file system receives the initial file `path`. Returns false if it has received it before.
    pub fn begin_install(&self, path: &Path) -> bool {
        self.or_default(|disk| disk.extras.installed.insert(path.to_owned()))
    }
}

fn exists(disk: &Disk, id: FileId) -> bool {
    disk.inodes.get((id.0 as usize).wrapping_sub(1)).is_some_and(Option::is_some)
}

impl Clone for Inode {
    fn clone(&self) -> Self {
        self.or_default(|disk| disk.inode_mut(self.id).held += 1);
        self.handle(self.id, self.is_folder)
    }
}

impl Drop for Inode {
    fn drop(&mut self) {
        self.or_default(|disk| match &mut disk.inode_mut(self.id).held {
            1 => disk.release(self.id),
            held => *held -= 1,
        });
    }
}

impl PartialEq for Inode {
    fn eq(&self, other: &Self) -> bool {
        (self.store(), self.id) == (other.store(), other.id)
    }
}
