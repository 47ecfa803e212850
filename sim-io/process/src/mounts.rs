//! [`Tmpfs`] and [`Volume`]: the further file systems that a node can mount.
//!
//! Not here: how they are mounted (`vfs::mounts`).
#![cfg_attr(not(supported), allow(dead_code, reason = "no node runs here"))]

use std::path::PathBuf;

/// A file system in memory, for [`Process::tmpfs`](crate::Process::tmpfs). No fault hits it, and syncs take no time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Tmpfs {
    pub(crate) size_bytes: Option<u64>,
    pub(crate) mode: u32,
    pub(crate) owner: Option<(u32, u32)>,
}

impl Default for Tmpfs {
    fn default() -> Self {
        Self { size_bytes: None, mode: 0o1777, owner: None }
    }
}

impl Tmpfs {
    /// An empty one in which everybody can create files.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets how many bytes it holds; further writes fail with `ENOSPC`. Each file counts 1 KiB more than its data. With 0, as by
    /// default, only [`Process::disk_limit`](crate::Process::disk_limit) applies.
    #[must_use]
    pub fn size(mut self, bytes: u64) -> Self {
        self.size_bytes = (bytes > 0).then_some(bytes);
        self
    }

    /// Sets the permissions of its root folder. The default is `0o1777`.
    #[must_use]
    pub fn mode(mut self, mode: u32) -> Self {
        self.mode = mode & 0o7777;
        self
    }

    /// Sets the owner of its root folder. By default, that belongs to whoever uses it.
    #[must_use]
    pub fn owner(mut self, user: u32, group: u32) -> Self {
        self.owner = Some((user, group));
        self
    }
}

/// A file system that nodes share, for [`Process::volume`](crate::Process::volume).
///
/// Its nodes behave as containers on one machine: each sees a write at once, and locks, mappings, inotify, named pipes and Unix
/// sockets work between them. Unsynced data is at risk when the last of them loses its power. A node counts from its first
/// program with the volume until its next power loss. The disk faults of a node hit the calls of that node.
///
/// ```no_run
/// # use std::process::Command;
/// # use sim_io::simulation::Simulation;
/// use sim_process::{Volume, exec};
///
/// Simulation::new("spool").processes(2, |_| exec(&mut Command::new("worker")).volume("/spool", &Volume::new("spool")));
/// ```
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Volume {
    pub(crate) name: String,
    pub(crate) source: Option<PathBuf>,
    pub(crate) takes_image_files: bool,
    pub(crate) is_taken_over: bool,
    pub(crate) is_read_only: bool,
    pub(crate) folder: PathBuf,
}

impl Volume {
    /// The volume of this name. It starts with the files that the first image to have any has at the path of its mount.
    pub fn new(name: impl Into<String>) -> Self {
        let (name, folder) = (name.into(), PathBuf::new());
        Self {
            name,
            source: None,
            takes_image_files: true,
            is_taken_over: false,
            is_read_only: false,
            folder,
        }
    }

    /// Starts the volume as a copy of a real folder or file, under the rules of
    /// [`Process::initial_copy`](crate::Process::initial_copy). All mounts of it must name the same one.
    #[must_use]
    pub fn copy_of(mut self, source: impl Into<PathBuf>) -> Self {
        self.source = Some(source.into());
        self.without_image_files()
    }

    /// Keeps the files of this node's image out of the volume.
    #[must_use]
    pub fn without_image_files(mut self) -> Self {
        self.takes_image_files = false;
        self
    }

    /// For a container that replaces another: the volume gets the files and the owner of the new image only if it is empty.
    #[doc(hidden)]
    #[must_use]
    pub fn taken_over(mut self) -> Self {
        self.is_taken_over = true;
        self
    }

    /// Makes changes through this mount fail with `EROFS`.
    #[must_use]
    pub fn read_only(mut self) -> Self {
        self.is_read_only = true;
        self
    }

    /// Mounts only the folder or file at the relative `path` in the volume. A missing one is created as a folder. The node fails if
    /// `path` contains `..` or leads through a symbolic link.
    #[must_use]
    pub fn folder(mut self, path: impl Into<PathBuf>) -> Self {
        self.folder = path.into();
        self
    }
}
