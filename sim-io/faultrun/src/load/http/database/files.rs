//! Searches the disk and the volumes of a host. That starts no process, and takes no virtual time.

use std::collections::VecDeque;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use sim_runtime::{Handle, Owner};
use sim_world::fs::inodes::{Inode, Medium};

use crate::model::cluster::{Host, Storage};
use crate::services::{Services, launch};

/// Folders of installed code. They have most files of an image, and their databases are not the application's.
const LIBRARIES: [&str; 9] = [
    "node_modules",
    "site-packages",
    "dist-packages",
    "__pycache__",
    "vendor",
    "gems",
    ".git",
    ".cache",
    ".pki",
];
const SYSTEM: [&str; 9] = [
    "/lib",
    "/usr/lib",
    "/usr/include",
    "/usr/local/lib",
    "/usr/local/go",
    "/usr/share/doc",
    "/usr/share/proj",
    "/var/lib/dnf",
    "/var/lib/rpm",
];
/// The search goes level by level, and data is seldom deep in a tree.
const MAX_ENTRIES: usize = 100_000;
const HEAD_BYTES: usize = 512;

pub(super) struct Found {
    pub(super) path: PathBuf,
    /// The name of its disk or volume, and its path there. This is the same for all hosts that see it.
    pub(super) identity: (String, PathBuf),
    /// Its first bytes.
    pub(super) head: Vec<u8>,
    /// It is still as the image has it.
    pub(super) is_original: bool,
    pub(super) owner: Option<u32>,
}

/// A writable file system of a host.
struct Mount {
    /// `None` for the host's own disk.
    volume: Option<String>,
    folder: PathBuf,
    target: PathBuf,
}

/// The files whose name and size are wanted, in the order of their paths.
pub(super) async fn search(
    services: &Services,
    host: &Host,
    is_wanted: fn(&OsStr, u64) -> bool,
) -> Vec<Found> {
    let mut mounts = vec![Mount { volume: None, folder: PathBuf::new(), target: "/".into() }];
    let mut covered = Vec::from(SYSTEM.map(PathBuf::from));
    let mut data_folders = Vec::new();
    for volume in &services.version_of(host).volumes {
        let target = volume.target.clone();
        data_folders.push(target.clone());
        covered.extend((volume.storage != Storage::Own).then(|| target.clone()));
        let (name, folder) = match &volume.storage {
            Storage::Separate => (launch::separate_name(host, volume), PathBuf::new()),
            Storage::Shared(share) if !share.is_read_only => (share.name.clone(), share.folder.clone()),
            Storage::Own | Storage::Shared(_) | Storage::Memory(_) => continue,
        };
        mounts.push(Mount { volume: Some(name), folder, target });
    }

    let world = Handle::current();
    let owner = Owner { node: host.node, incarnation: world.incarnation(host.node) };
    let search = Search { host: host.name.clone(), covered, data_folders, is_wanted };
    let task = world.spawn_on(owner, "search for databases", 0, async move {
        Vec::from_iter(mounts.iter().filter_map(|mount| search.in_mount(mount)).flatten())
    });

    let mut found = task.await.unwrap_or_default();
    found.sort_by(|one, other| one.path.cmp(&other.path));
    found
}

struct Search {
    host: String,
    /// Folders of the system, and those that another file system hides.
    covered: Vec<PathBuf>,
    /// The targets of all volumes. The way to them is never skipped.
    data_folders: Vec<PathBuf>,
    is_wanted: fn(&OsStr, u64) -> bool,
}

impl Search {
    fn in_mount(&self, mount: &Mount) -> Option<Vec<Found>> {
        let root = match &mount.volume {
            Some(name) => Inode::volume(name, &mount.target).ok()?,
            None => Inode::root(Medium::Disk),
        };
        let top = mount.folder.iter().try_fold(root, |folder, name| folder.child(name))?;
        let disk = mount.volume.clone().unwrap_or_else(|| format!("{}:", self.host));

        let mut found = Vec::new();
        let mut open = VecDeque::from([(mount.target.clone(), top)]);
        for _ in 0..MAX_ENTRIES {
            let Some((path, inode)) = open.pop_front() else { break };
            if inode.is_folder() {
                let entries = inode.entries().into_iter().map(|(name, entry)| (path.join(name), entry));
                open.extend(entries.filter(|(path, _)| !self.skips(path)));
            } else if (self.is_wanted)(path.file_name()?, inode.size()) {
                let mut head = vec![0; HEAD_BYTES];
                let count = inode.read_at(&mut head, 0);
                head.truncate(count);
                found.push(Found {
                    identity: (disk.clone(), mount.folder.join(path.strip_prefix(&mount.target).ok()?)),
                    path,
                    head,
                    is_original: inode.original_bytes().is_some(),
                    owner: inode.metadata(|_, extras| extras.owner.map(|owner| owner.user)),
                });
            }
        }
        Some(found)
    }

    fn skips(&self, path: &Path) -> bool {
        let is_library = path.file_name().is_some_and(|name| LIBRARIES.iter().any(|it| name == *it));
        let leads_to_data = || self.data_folders.iter().any(|it| it != path && it.starts_with(path));
        (is_library || self.covered.iter().any(|it| it == path)) && !leads_to_data()
    }
}
