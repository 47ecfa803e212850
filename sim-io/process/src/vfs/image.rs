//! An image as the root folder of a node, and the mounts over it.
//!
//! ```text
//!   image ──origin of──► disk ◄── initial files: replace what the image has at their paths
//!                          ▲
//!                          └───── readable real files: show where the image's entry was taken away
//! ```
//!
//! Invariants: no real file is visible but those that the test has named; links are followed in the node, never on the real
//! machine.

use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use sim_guard::unwatched;
use sim_images::{Image, Kind};
use sim_ordered::CompactSort;
use sim_world::fs::inodes::FileOwner;

use super::initial::{FOLDER, FileSettings, Source};
use super::{LastLink, Place, Vfs};
use crate::abi::{Errno, ROOT, Result, require};
use crate::native::grants::normal;
use crate::objects::fs::{Location, Node, origin_of};

/// The entries that a container engine supplies in place of the image's.
const SUPPLIED: [&str; 7] =
    ["/dev", "/proc", "/sys", "/etc/hostname", "/etc/hosts", "/etc/mtab", "/etc/resolv.conf"];

enum Mount<'a> {
    ReadOnly(&'a Path),
    Initial(&'a Source),
}

impl Vfs<'_> {
    /// Makes `image` the origin of a new disk. A used disk must have begun with the same one.
    pub(super) fn install_image(self, image: &Image) -> io::Result<()> {
        let files = &self.machine.files;
        if !files.disk.begin_install(Path::new("")) {
            return match files.image_tree() {
                Some(tree) if tree == *image.tree() => Ok(()),
                Some(_) => Err(io::Error::other("the node's disk began with another image")),
                None => Err(io::Error::other("the node's disk began without an image")),
            };
        }
        files.disk.set_origin(origin_of(image.root()));
        files.note_image();
        self.install_missing_folder(Path::new("/etc"))?;
        for path in SUPPLIED {
            self.hide(&self.place(files.root(), Path::new(path), LastLink::Name)?)?;
        }
        // Programs look for it to learn that they run in a container.
        let marker = Path::new("/.dockerenv");
        if self.entry_at(marker).is_none() {
            self.install_for_root(marker, libc::S_IFREG | 0o755)?;
        }
        Ok(())
    }

    /// Whether the generated entry at `path` is left out, because such files come from the image.
    pub(super) fn is_left_to_image(self, path: &Path) -> bool {
        self.machine.files.has_image()
            && path.starts_with("/etc")
            && !SUPPLIED.iter().any(|supplied| path == Path::new(supplied))
    }

    /// Adds the readable and the initial files of a program, whose relative paths start at `folder`. An outer mount comes first.
    pub(super) fn mount_over_image(self, settings: &FileSettings, folder: &Path) -> io::Result<()> {
        let readable = settings.readable.iter().map(|path| (path, Mount::ReadOnly(path)));
        let mounted = settings.mounted.iter().map(|(path, real)| (path, Mount::ReadOnly(real)));
        let initial = settings.initial.iter().map(|(path, source)| (path, Mount::Initial(source)));
        let all = initial.chain(readable).chain(mounted);
        let mut mounts: Vec<_> = all.map(|(path, mount)| (normal(&folder.join(path)), mount)).collect();
        let hiding = mounts.iter().filter(|(_, mount)| !matches!(mount, Mount::Initial(Source::Folder)));
        let hiding: Vec<_> = hiding.map(|(path, _)| path.clone()).collect();
        let is_hidden = |path: &Path| hiding.iter().any(|outer| path != outer && path.starts_with(outer));
        let volumes = settings.image.iter().flat_map(|image| &image.config().volumes);
        let volumes: Vec<_> = volumes.map(|path| normal(&Path::new("/").join(path))).collect();
        let hidden_volumes = volumes.iter().filter(|path| is_hidden(path));
        mounts.splice(..0, hidden_volumes.map(|path| (path.clone(), Mount::Initial(&Source::Folder))));
        mounts.compact_sort_by_key(|(path, _)| path.components().count());

        let paths = mounts.iter().map(|(path, _)| path);
        let new: Vec<_> = paths.filter(|path| self.machine.files.disk.begin_install(path)).collect();
        for (path, mount) in &mounts {
            match (mount, new.contains(&path)) {
                (Mount::ReadOnly(real), is_new) => self.bind(path, real, is_new).map_err(io::Error::from),
                (Mount::Initial(Source::Folder), true) if !is_hidden(path) => {
                    self.install_source(path, &Source::Folder)
                }
                (Mount::Initial(source), true) => self.replace(path, source),
                (Mount::Initial(_), false) => Ok(()),
            }
            .map_err(|error| io::Error::other(format!("cannot mount {}: {error}", path.display())))?;
        }
        for path in volumes.iter().map(PathBuf::as_path).chain(settings.image.as_ref().map(|_| folder)) {
            self.install_missing_folder(path).map_err(|errno| {
                io::Error::other(format!("cannot create {}: {}", path.display(), io::Error::from(errno)))
            })?;
        }
        Ok(())
    }

    fn bind(self, path: &Path, real: &Path, is_new: bool) -> Result<()> {
        let place = self.mount_point(path)?;
        if is_new {
            self.hide(&place)?;
        }
        // A lookup in a real folder does not look for other grants.
        if matches!(place.folder.node, Node::Real(_)) {
            self.store_folder(&place.folder)?;
        }
        let is_found = unwatched(|| self.machine.files.real.grants.borrow_mut().bind(&path_of(&place), real));
        require(is_found, libc::ENOENT)
    }

    /// A plain folder is a volume: it gets the files, mode and owner that the image has at its path.
    fn replace(self, path: &Path, source: &Source) -> io::Result<()> {
        let place = self.mount_point(path)?;
        self.hide(&place)?;
        let path = path_of(&place);
        self.install_source(&path, source)?;
        if matches!(source, Source::Folder)
            && let Some(entry) =
                self.machine.files.image_tree().and_then(|tree| tree.get(path.as_os_str().as_bytes()))
            && entry.kind() == Kind::Folder
            && let Some(Location { node: Node::Stored(folder), .. }) = self.entry_at(&path)
        {
            folder.set_origin(origin_of(entry));
        }
        Ok(())
    }

    /// The name that a mount at `path` covers. The folders above it are created. A link to `/dev` or `/proc` is not followed.
    fn mount_point(self, path: &Path) -> Result<Place> {
        self.install_missing_folder(path.parent().ok_or(Errno(libc::EBUSY))?)?;
        let place = |last| self.place(self.machine.files.root(), path, last);
        match place(LastLink::Follow) {
            Ok(target) if target.has_plain_name() && target.folder.stored().is_some() => Ok(target),
            _ => place(LastLink::Name),
        }
    }

    /// Takes away the entry at `place`, if it is one of the node's own disk.
    fn hide(self, place: &Place) -> Result<()> {
        let own = self.machine.files.disk.store();
        match (place.folder.stored(), place.entry.as_ref().and_then(Location::stored)) {
            (Some(folder), Some(entry)) if entry.store() == own && !entry.is_mount_root() => {
                Ok(folder.uninstall(&place.name)?)
            }
            _ => Ok(()),
        }
    }

    fn install_for_root(self, path: &Path, mode: u32) -> Result<()> {
        let inode = self.install(path, mode, &[])?;
        inode.metadata(|_, extras| extras.owner = Some(FileOwner { user: ROOT, group: ROOT }));
        Ok(())
    }

    /// Folders that are missing on `path` belong to root.
    fn install_missing_folder(self, path: &Path) -> Result<()> {
        match self.place(self.machine.files.root(), path, LastLink::Follow).and_then(Place::existing) {
            Ok(found) => require(found.is_folder(), libc::ENOTDIR),
            Err(Errno(libc::ENOENT)) => {
                path.parent().map_or(Ok(()), |parent| self.install_missing_folder(parent))?;
                self.install_for_root(path, FOLDER)
            }
            Err(error) => Err(error),
        }
    }
}

fn path_of(place: &Place) -> PathBuf {
    place.folder.path.join(&place.name)
}
