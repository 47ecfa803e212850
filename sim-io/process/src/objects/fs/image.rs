//! The files of an image: the origin of a disk, and the real files in the cache that programs execute and map.
//!
//! Invariant: a run does not depend on the place of the cache, or on the real owners, modes and times of its files.
//! Not here: how entries reach the disk (`sim_world::fs::inodes::Origin`), and mounts (`vfs::image`).

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use rustix::fs::{StatVfsMountFlags, fstatvfs};
use sim_guard::unwatched;
use sim_images::{Entry, Kind, Tree};
use sim_io::fs::Attributes;
use sim_ordered::{OrderedMap, OrderedSet};
use sim_world::fs::inodes::{FileOwner, Inode, InodeExtras, Origin, SharedBytes};

use super::{Files, Key, Location, copied_from};
use crate::consulted::{self, Aspect};
use crate::native::grants::Grants;
use crate::objects::refuse_with;

/// A shared mapping of a smaller file gets a copy, which shows later writes. The JVM maps over 100 MB at each start.
const LARGE_FILE_BYTES: u64 = 32 << 20;

#[derive(Debug)]
struct ImageEntry(Entry);

/// `entry` as the origin of an inode.
pub fn origin_of(entry: Entry) -> Arc<dyn Origin> {
    Arc::new(ImageEntry(entry))
}

/// The reverse of [`origin_of`].
pub fn image_entry_of(origin: &dyn Origin) -> Option<&Entry> {
    (origin as &dyn Any).downcast_ref::<ImageEntry>().map(|entry| &entry.0)
}

impl Origin for ImageEntry {
    fn number(&self) -> u64 {
        self.0.number().into()
    }

    fn links(&self) -> u32 {
        self.0.link_count()
    }

    fn bytes(&self) -> Option<SharedBytes> {
        (self.0.kind() != Kind::Folder).then(|| match self.0.contents_path() {
            Some(path) => SharedBytes::of_file(path, self.0.size()),
            None => SharedBytes::of(Vec::new()),
        })
    }

    fn describe(&self, file: &mut Attributes, extras: &mut InodeExtras) {
        let entry = &self.0;
        file.mode = match entry.kind() {
            Kind::Folder => libc::S_IFDIR,
            Kind::File => libc::S_IFREG,
            Kind::Symlink => libc::S_IFLNK | 0o777,
            Kind::Fifo => libc::S_IFIFO,
            Kind::Socket => libc::S_IFSOCK,
            Kind::CharDevice => libc::S_IFCHR,
            Kind::BlockDevice => libc::S_IFBLK,
        } | entry.mode() & 0o7777;
        [file.created, file.accessed, file.modified, extras.changed] = [entry.modified(); 4];
        extras.owner = Some(FileOwner { user: entry.uid(), group: entry.gid() });
        extras.target = entry.link_target().map(|target| OsStr::from_bytes(target).into());
        for (name, value) in entry.xattrs() {
            extras.extended.insert(name.to_vec(), value.to_vec());
        }
    }

    fn child(&self, name: &OsStr) -> Option<Arc<dyn Origin>> {
        self.0.child(name.as_bytes()).map(origin_of)
    }

    fn names(&self) -> Vec<OsString> {
        self.0.children().map(|(name, _)| OsStr::from_bytes(name).into()).collect()
    }
}

/// The state of a machine whose root is an image.
#[derive(Default)]
pub(super) struct ImageFiles {
    is_used: Cell<bool>,
    /// For the name of a file in the cache, the file of the node as which it was last executed or mapped.
    mapped: RefCell<OrderedMap<OsString, (Key, PathBuf)>>,
    /// Large files with a shared mapping of the cache's file.
    shared: RefCell<OrderedSet<Key>>,
}

impl Files {
    pub(crate) fn has_image(&self) -> bool {
        self.image.is_used.get()
    }

    /// The files of the image that the disk began with.
    pub(crate) fn image_tree(&self) -> Option<Tree> {
        image_entry_of(&*self.disk.origin()?).map(|root| root.tree().clone())
    }

    /// Hides the libraries and programs of the real machine, if the disk began with an image.
    pub(crate) fn note_image(&self) {
        if self.disk.origin().is_some() && !self.image.is_used.replace(true) {
            self.real.grants.replace(Grants::default());
        }
    }

    /// The file in the cache, if it has the current bytes of `location` and can be executed.
    pub(crate) fn cached_file(&self, location: &Location) -> Option<Rc<File>> {
        let inode = location.stored().filter(|inode| self.cache.get(inode).is_none())?;
        let bytes = inode.original_bytes()?;
        let file = self.real.open_path(bytes.path()?).ok()?;
        let flags = unwatched(|| fstatvfs(&*file)).ok()?.f_flag;
        copied_from(inode).inspect(|real| consulted::note(real, Aspect::Contents));
        let name = self.name_of_mapped(bytes.path()?)?.to_owned();
        self.image
            .mapped
            .borrow_mut()
            .insert(name, (Key(location.key().0, location.number()), location.current_path()));
        (!flags.contains(StatVfsMountFlags::NOEXEC)).then_some(file)
    }

    /// The same for a shared mapping of a file that is open only for reading.
    pub(crate) fn cached_file_to_share(&self, location: &Location) -> Option<Rc<File>> {
        let file = (location.size() >= LARGE_FILE_BYTES).then(|| self.cached_file(location))??;
        self.image.shared.borrow_mut().insert(location.key());
        Some(file)
    }

    /// Reports a change of `inode` that one of its mappings may not show.
    pub(crate) fn note_change_of_shared(&self, inode: &Inode) {
        if self.image.shared.borrow().contains(&Key::of(inode)) {
            refuse_with(
                libc::EIO,
                "a change of a large file of an image after a read-only shared mmap of it",
            );
        }
    }

    /// The file of the node that a mapping of the real file `name` shows, if that is in the cache.
    pub(crate) fn image_file_of(&self, name: &str) -> Option<(Key, PathBuf)> {
        self.image.mapped.borrow().get(self.name_of_mapped(Path::new(name))?).cloned()
    }

    /// The names in the cache are unique, and those in a working copy are not.
    fn name_of_mapped<'a>(&self, real: &'a Path) -> Option<&'a OsStr> {
        if self.has_image() { real.file_name() } else { Some(real.as_os_str()) }
    }
}
