//! A file, folder, link or device of any file system, and its status.

use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use sim_runtime::rng::hash_bytes;
use sim_world::fs::inodes::{Inode, Medium, Store};

use super::real::RealFile;
use crate::abi::{NO_ID, Result};
use crate::native::memory::zeroed;
use crate::objects::OpenFile;

pub(crate) const BLOCK_BYTES: u64 = 4_096;

/// The time of real and generated files: 2020-01-01. Archive formats reject 1970.
pub(super) const INSTALLED: Duration = Duration::from_secs(1_577_836_800);

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum FileSystem {
    Disk,
    Real,
    Dev,
    Anonymous,
    Proc,
    Sys,
    Memory,
    Tmpfs(u8),
    Volume(u8),
}

impl FileSystem {
    /// Their device numbers have the major number 0.
    pub(crate) const MOST_TMPFS: u8 = 192;

    /// It fits in 16 bits.
    pub(crate) fn device(self) -> u64 {
        match self {
            Self::Disk => 0x801,
            Self::Real => 0x802,
            Self::Dev => 5,
            Self::Anonymous => 15,
            Self::Proc => 20,
            Self::Sys => 21,
            Self::Memory => 22,
            Self::Tmpfs(number) => 64 + u64::from(number),
            Self::Volume(number) => 0xfd00 + u64::from(number),
        }
    }

    /// Whether this is the device number of a volume, which is the same on all machines.
    pub(crate) fn is_volume(device: u64) -> bool {
        device >= Self::Volume(0).device()
    }
}

/// The identity of a node: its file system, and an id that is never used again.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Key(pub(crate) FileSystem, pub(crate) u64);

impl Key {
    pub(crate) fn of(inode: &Inode) -> Self {
        let system = match inode.store() {
            Store::Own(Medium::Disk) => FileSystem::Disk,
            Store::Own(Medium::Memory) => FileSystem::Memory,
            Store::Tmpfs(number) => FileSystem::Tmpfs(number),
            Store::Volume(number) => FileSystem::Volume(number),
        };
        Self(system, inode.id().0)
    }

    /// Whether the key with this [`Key::number`] is in a volume.
    pub(crate) fn is_in_volume(number: u64) -> bool {
        FileSystem::is_volume(number >> 48)
    }

    /// One number for both.
    pub(crate) fn number(self) -> u64 {
        self.0.device() << 48 | self.1
    }
}

/// The values are device numbers.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Device {
    Null = 0x103,
    Zero = 0x105,
    Full = 0x107,
    Random = 0x108,
    Urandom = 0x109,
    Terminal = 0x500,
    PseudoTerminals = 0x502,
}

/// An entry that the simulation makes up.
#[derive(Clone)]
pub(crate) enum Generated {
    Folder,
    /// A folder on the way to a real file, or a usual one. It is put on the disk when it is first changed, so that the inode
    /// numbers of a run do not depend on real paths.
    Ancestor,
    Text(Rc<dyn Fn() -> Vec<u8>>),
    /// A text that can be written too.
    Setting(Rc<dyn Fn() -> Vec<u8>>, Rc<dyn Fn(Vec<u8>) -> Result<()>>),
    Program(crate::engine::BuiltIn),
    Link(PathBuf),
    /// A link of `/proc`, which leads to its target without a lookup.
    Shortcut(Rc<Location>),
    Device(Device),
}

#[derive(Clone)]
pub(crate) enum Node {
    /// On the disk or in memory.
    Stored(Inode),
    Real(Rc<RealFile>),
    Generated(Generated),
    /// A pipe, socket or other object, reached through its descriptor.
    Open(Rc<OpenFile>),
}

/// A node, and the absolute path without links at which it was found.
#[derive(Clone)]
pub(crate) struct Location {
    pub(crate) node: Node,
    pub(crate) path: PathBuf,
}

pub(crate) struct Status {
    pub(crate) stat: libc::stat,
    pub(crate) created: Duration,
}

impl Location {
    pub(crate) fn stored(&self) -> Option<&Inode> {
        if let Node::Stored(inode) = &self.node { Some(inode) } else { None }
    }

    /// Its path after the renames since it was found.
    pub(crate) fn current_path(&self) -> PathBuf {
        match self.stored().and_then(Inode::path) {
            Some(path) => Path::new("/").join(path),
            None => self.path.clone(),
        }
    }

    pub(crate) fn is_removed(&self) -> bool {
        self.stored().is_some_and(Inode::is_removed)
    }

    /// Whether it is in a file system that cannot be changed.
    pub(crate) fn is_read_only(&self) -> bool {
        matches!(self.node, Node::Real(_)) || self.stored().is_some_and(Inode::is_read_only)
    }

    /// Its name in `/proc`.
    pub(crate) fn shown_path(&self) -> PathBuf {
        let mut path = self.current_path().into_os_string();
        path.push(if self.is_removed() { " (deleted)" } else { "" });
        path.into()
    }

    /// Its type and permissions.
    pub(crate) fn mode(&self) -> u32 {
        match &self.node {
            Node::Stored(inode) => match inode.metadata(|attributes, _| attributes.mode) {
                mode if mode & libc::S_IFMT != 0 => mode,
                // It was made through `sim_io::fs`.
                _ if inode.is_folder() => libc::S_IFDIR | 0o755,
                _ => libc::S_IFREG | 0o644,
            },
            Node::Real(file) => file.mode,
            Node::Generated(Generated::Folder) => libc::S_IFDIR | 0o555,
            Node::Generated(Generated::Ancestor) => libc::S_IFDIR | 0o755,
            Node::Generated(Generated::Text(_)) => libc::S_IFREG | 0o444,
            Node::Generated(Generated::Program(_)) => libc::S_IFREG | 0o555,
            Node::Generated(Generated::Setting(..)) => libc::S_IFREG | 0o644,
            Node::Generated(Generated::Link(_) | Generated::Shortcut(_)) => libc::S_IFLNK | 0o777,
            Node::Generated(Generated::Device(_)) => libc::S_IFCHR | 0o666,
            Node::Open(file) => file.object.stat().map_or(0, |stat| stat.st_mode),
        }
    }

    /// `S_IFREG`, `S_IFDIR` and so on.
    pub(crate) fn kind(&self) -> u32 {
        self.mode() & libc::S_IFMT
    }

    pub(crate) fn is_folder(&self) -> bool {
        self.kind() == libc::S_IFDIR
    }

    pub(crate) fn key(&self) -> Key {
        match &self.node {
            Node::Stored(inode) => Key::of(inode),
            Node::Real(file) => Key(FileSystem::Real, file.number),
            Node::Open(file) => Key(FileSystem::Anonymous, file.object.stat().map_or(0, |stat| stat.st_ino)),
            Node::Generated(_) => {
                let system = match self.path.iter().nth(1).map(OsStrExt::as_bytes) {
                    Some(b"proc") => FileSystem::Proc,
                    Some(b"sys") => FileSystem::Sys,
                    Some(b"dev") if self.path.starts_with("/dev/shm") => FileSystem::Memory,
                    Some(b"dev") => FileSystem::Dev,
                    _ => FileSystem::Disk,
                };
                Key(system, hash_bytes(0, self.path.as_os_str().as_bytes()) >> 33 | 1 << 31)
            }
        }
    }

    /// Its `st_ino`. Unlike its key, a removed file may have had it.
    pub(crate) fn number(&self) -> u64 {
        self.stored().map_or_else(|| self.key().1, Inode::number)
    }

    pub(crate) fn size(&self) -> u64 {
        match &self.node {
            Node::Stored(inode) if !inode.is_folder() => {
                let link =
                    inode.metadata(|_, extras| extras.target.as_ref().map(|path| path.as_os_str().len()));
                link.map_or_else(|| inode.size(), |len| len as u64)
            }
            Node::Stored(_) | Node::Generated(Generated::Ancestor) => BLOCK_BYTES,
            Node::Real(file) => file.size,
            Node::Generated(Generated::Text(text)) if self.key().0 != FileSystem::Proc => text().len() as u64,
            Node::Generated(Generated::Link(target)) => target.as_os_str().len() as u64,
            Node::Generated(_) | Node::Open(_) => 0,
        }
    }

    /// A file without an owner has [`NO_ID`] as its user and group.
    pub(crate) fn status(&self) -> Result<Status> {
        let (mut stat, system, number, size) =
            (zeroed::<libc::stat>(), self.key().0, self.number(), self.size());
        // For a folder, 1 link says that the count tells nothing about its entries.
        let (mut times, mut allocated, mut links) = ([INSTALLED; 4], size, 1);
        match &self.node {
            Node::Open(file) => return Ok(Status { stat: file.object.stat()?, created: Duration::ZERO }),
            Node::Stored(inode) => {
                times = inode
                    .metadata(|file, extras| [file.accessed, file.modified, extras.changed, file.created]);
                allocated = if inode.is_folder() { size } else { inode.allocated_bytes() };
                links = inode.links();
                inode.note_times_read();
            }
            Node::Real(file) => times[1] = file.modified.unwrap_or(INSTALLED),
            Node::Generated(Generated::Device(device)) => stat.st_rdev = *device as _,
            // Resolvers read `/etc/hosts` again only if its time or size has changed.
            Node::Generated(Generated::Text(text)) if system != FileSystem::Proc => {
                times[1] += Duration::from_micros(sim_runtime::rng::hash_bytes(0, &text()) % 1_000_000);
            }
            Node::Generated(_) => {}
        }
        (stat.st_dev, stat.st_ino, stat.st_mode, stat.st_nlink) =
            (system.device(), number, self.mode(), links as _);
        (stat.st_uid, stat.st_gid) = self.owner().map_or((NO_ID, NO_ID), |owner| (owner.user, owner.group));
        (stat.st_size, stat.st_blksize) = (size as _, BLOCK_BYTES as _);
        stat.st_blocks = (allocated.next_multiple_of(BLOCK_BYTES) / 512) as _;
        let split = |time: Duration| (time.as_secs() as i64, time.subsec_nanos().into());
        (stat.st_atime, stat.st_atime_nsec) = split(times[0]);
        (stat.st_mtime, stat.st_mtime_nsec) = split(times[1]);
        (stat.st_ctime, stat.st_ctime_nsec) = split(times[2]);
        Ok(Status { stat, created: times[3] })
    }
}
