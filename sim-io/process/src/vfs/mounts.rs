//! Mounts tmpfs and volumes over the node's own files.
//!
//! ```text
//!   own disk ──► /app: a volume ──► /app/config.yaml: the own disk's initial file again
//! ```
//!
//! Invariants: the own disk has received its initial files before; mounts last until the node goes down or its container starts
//! again.

use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Component, Path, PathBuf};

use sim_guard::unwatched;
use sim_images::Kind;
use sim_ordered::CompactSort;
use sim_world::fs::inodes::{DEFAULT_LIMIT_BYTES, FileOwner, Inode, InodeExtras};

use super::initial::{FOLDER, FileSettings, Source};
use super::{LastLink, Place, Vfs};
use crate::abi::{Errno, Result, require};
use crate::mounts::{Tmpfs, Volume};
use crate::native::grants::normal;
use crate::objects::fs::{FileSystem, Location, Mount, Node, initialise, origin_of};

/// The name of the only file in a volume that is the copy of a file.
const ONLY_FILE: &str = "file";

pub(crate) enum Mountable {
    Tmpfs(Tmpfs),
    Volume(Volume),
}

enum Wanted<'a> {
    New(&'a Mountable),
    /// An entry that a new mount would hide.
    Kept(Location),
}

impl Vfs<'_> {
    /// Makes the mounts of a program that the node lacks. Their relative paths start at `folder`.
    pub(super) fn mount_all(self, settings: &FileSettings, folder: &Path) -> io::Result<()> {
        let failed =
            |path: &Path, error| io::Error::other(format!("cannot mount {}: {error}", path.display()));
        let mut wanted = Vec::new();
        for (path, mountable) in &settings.mounts {
            let path = normal(&folder.join(path));
            if !self.machine.files.mounts.0.borrow().iter().any(|mount| mount.path == path) {
                let point =
                    self.point(&path, !is_file(mountable)).map_err(|errno| failed(&path, errno.into()))?;
                wanted.push((point.path, path, Wanted::New(mountable)));
            }
        }
        if wanted.is_empty() {
            return Ok(());
        }
        let points: Vec<_> = wanted.iter().map(|(point, ..)| point.clone()).collect();
        // Without an image, `initial_folder` is how a working directory is created.
        let is_mount = |path: &PathBuf| settings.image.is_some() || *path != normal(folder);
        for path in own_paths(settings).map(|path| normal(&folder.join(path))).filter(is_mount) {
            let is_below = |found: &Location| {
                points.iter().any(|point| found.path != *point && found.path.starts_with(point))
            };
            wanted.extend(
                self.found(&path)
                    .ok()
                    .filter(is_below)
                    .map(|found| (found.path.clone(), path, Wanted::Kept(found))),
            );
        }
        wanted.compact_sort_by_key(|(point, ..)| point.components().count());
        for (point, path, wanted) in wanted {
            self.mount(settings, &point, path.clone(), wanted).map_err(|error| failed(&path, error))?;
        }
        let folder = normal(folder);
        if self.found(&folder).is_err() && points.iter().any(|point| folder.starts_with(point)) {
            self.install(&folder, FOLDER, &[])?;
        }
        Ok(())
    }

    fn found(self, path: &Path) -> Result<Location> {
        self.place(self.machine.files.root(), path, LastLink::Follow).and_then(Place::existing)
    }

    /// The stored entry that a mount at `path` covers. It is created if it is missing.
    fn point(self, path: &Path, is_folder: bool) -> Result<Location> {
        let is_usable =
            |found: &Location| found.stored().is_some() && (is_folder || found.kind() != libc::S_IFDIR);
        if !self.found(path).is_ok_and(|found| is_usable(&found)) {
            self.install(path, if is_folder { FOLDER } else { libc::S_IFREG | 0o644 }, &[])?;
        }
        let found = self.found(path)?;
        require(found.path.parent().is_some(), libc::EBUSY).map(|()| found)
    }

    /// `point` contains no link.
    fn mount(
        self,
        settings: &FileSettings,
        point: &Path,
        path: PathBuf,
        wanted: Wanted<'_>,
    ) -> io::Result<()> {
        let mounts = &self.machine.files.mounts.0;
        let limit_bytes = settings.limit_bytes.unwrap_or(DEFAULT_LIMIT_BYTES);
        let is_folder = match &wanted {
            Wanted::New(mountable) => !is_file(mountable),
            Wanted::Kept(found) => found.is_folder(),
        };
        let covered = self.point(point, is_folder)?.stored().cloned().ok_or(Errno(libc::EBUSY))?;
        let (mut is_sized, mut is_read_only) = (false, false);
        let root = match wanted {
            Wanted::Kept(found) => found.node,
            Wanted::New(Mountable::Tmpfs(tmpfs)) => {
                let number = u8::try_from(mounts.borrow().len())
                    .ok()
                    .filter(|number| *number < FileSystem::MOST_TMPFS);
                let root =
                    Inode::tmpfs(number.ok_or_else(|| io::Error::other("the node has too many mounts"))?);
                initialise(&root, libc::S_IFDIR | tmpfs.mode);
                root.metadata(|_, extras| {
                    extras.owner = tmpfs.owner.map(|(user, group)| FileOwner { user, group })
                });
                is_sized = tmpfs.size_bytes.is_some_and(|size| size <= limit_bytes);
                root.set_limit(tmpfs.size_bytes.unwrap_or(u64::MAX).min(limit_bytes));
                Node::Stored(root)
            }
            Wanted::New(Mountable::Volume(volume)) => {
                is_read_only = volume.is_read_only;
                let root = self.open_volume(settings, volume, point)?;
                root.set_limit(limit_bytes);
                Node::Stored(entry_in(root, &inner_path(volume))?)
            }
        };
        let root = match root {
            Node::Stored(root) => Node::Stored(root.mounted_at(&covered, is_read_only)),
            real => real,
        };
        mounts.borrow_mut().push(Mount { path, point: covered, root, is_sized });
        Ok(())
    }

    /// The root of a volume, with its initial files.
    fn open_volume(self, settings: &FileSettings, volume: &Volume, point: &Path) -> io::Result<Inode> {
        let is_whole = inner_path(volume).as_os_str().is_empty();
        let shown = if is_whole { point.to_owned() } else { format!("[{}]", volume.name).into() };
        let root = Inode::volume(&volume.name, &shown)?;
        if root.begin_install(Path::new("")) {
            initialise(&root, FOLDER);
            match (settings.volume_disks.iter().rfind(|(name, _)| *name == volume.name), &volume.source) {
                (Some((_, disk)), _) => disk.install(&root),
                (None, Some(source)) => self.copy_to_volume(&root, source)?,
                (None, None) => {}
            }
        }
        if volume.takes_image_files && is_whole && !(volume.is_taken_over && root.has_entries()) {
            self.seed_volume(&root, point);
        }
        Ok(root)
    }

    /// Initial files are installed by their paths, so the volume is mounted for this time.
    fn copy_to_volume(self, root: &Inode, source: &Path) -> io::Result<()> {
        let (mounts, path) = (&self.machine.files.mounts.0, Path::new("/dev/shm"));
        let point = self.found(path)?.stored().cloned().ok_or(Errno(libc::EBUSY))?;
        let root = Node::Stored(root.mounted_at(&point, false));
        mounts.borrow_mut().push(Mount { path: path.into(), point, root, is_sized: false });
        let target = if unwatched(|| source.is_file()) { path.join(ONLY_FILE) } else { path.into() };
        let copied = self.install_source(&target, &Source::Real(source.into()));
        mounts.borrow_mut().pop();
        copied
    }

    /// An engine fills volumes before any container starts. So the files of the image are added even if a program has used the
    /// volume, and an owner or mode that it has set stays.
    fn seed_volume(self, root: &Inode, point: &Path) {
        let entry = self.machine.files.image_tree().and_then(|tree| tree.get(point.as_os_str().as_bytes()));
        let Some(origin) = entry.filter(|entry| entry.kind() == Kind::Folder).map(origin_of) else { return };
        let (mut given, mut given_extras) = (Default::default(), InodeExtras::default());
        let given = match root.origin() {
            Some(old) if !old.names().is_empty() || origin.names().is_empty() => return,
            Some(old) => {
                old.describe(&mut given, &mut given_extras);
                (given.mode, given_extras.owner)
            }
            None => (FOLDER, None),
        };
        let current = root.metadata(|file, extras| (file.mode, extras.owner));
        root.set_origin(origin);
        if current != given {
            root.metadata(|file, extras| (file.mode, extras.owner) = current);
        }
    }
}

/// The paths at which a program has asked for files of its own node.
fn own_paths(settings: &FileSettings) -> impl Iterator<Item = &Path> {
    let of_image = settings.image.iter().flat_map(|image| &image.config().volumes).map(Path::new);
    let initial = settings.initial.iter().map(|(path, _)| path);
    let readable = settings.readable.iter().chain(settings.mounted.iter().map(|(path, _)| path));
    initial.chain(readable).map(PathBuf::as_path).chain(of_image)
}

/// Whether it begins as a real file.
fn is_file(mountable: &Mountable) -> bool {
    let Mountable::Volume(Volume { source: Some(source), folder, .. }) = mountable else { return false };
    unwatched(|| source.is_file() || source.join(folder).is_file())
}

/// The path of the mounted entry in its volume.
fn inner_path(volume: &Volume) -> PathBuf {
    if volume.source.as_ref().is_some_and(|source| unwatched(|| source.is_file())) {
        return ONLY_FILE.into();
    }
    volume.folder.components().filter(|name| *name != Component::CurDir).collect()
}

/// Missing names become folders.
fn entry_in(root: Inode, path: &Path) -> io::Result<Inode> {
    path.components().try_fold(root, |folder, name| {
        let outside = || io::Error::other(format!("`{}` is no plain path inside the volume", path.display()));
        let Component::Normal(name) = name else { return Err(outside()) };
        let install = || folder.install(name, None).inspect(|inode| initialise(inode, FOLDER));
        let entry = folder.child(name).map_or_else(install, Ok)?;
        if entry.metadata(|_, extras| extras.target.is_some()) { Err(outside()) } else { Ok(entry) }
    })
}
