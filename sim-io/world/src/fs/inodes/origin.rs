//! Files and folders that are on a disk from its start and cost nothing until they are looked up, such as those of an image.
//!
//! ```text
//!   Origin (read-only, shared by all runs) ──first lookup of a name──► an inode and a name, both durable ──► as any other
//! ```
//!
//! A name is taken from the origin of its folder at most once, before any change of it. Removals, renames and power losses
//! therefore need no rules of their own.
//!
//! Invariants: a lookup adds nothing to the journal or the trace; the link count of a file includes the names that were not
//! looked up yet, and these keep it alive.
//! Not here: the bytes of such a file (`shared.rs`). Functions on paths see only the names that were looked up.

use std::any::Any;
use std::ffi::{OsStr, OsString};
use std::fmt::Debug;
use std::io;
use std::sync::Arc;

use sim_ordered::OrderedSet;
use sim_runtime::rng::mix;

use super::{Inode, InodeExtras, Medium, SharedBytes};
use crate::fs::attributes::Attributes;
use crate::fs::content::Content;
use crate::fs::disk::{self, Body, Disk, Place, ROOT};
use crate::fs::names::{FileId, name_key};
use crate::fs::sparse::SparseBytes;

/// A file or folder of a read-only tree. One file system takes its entries from one tree.
pub trait Origin: Any + Debug + Send + Sync {
    /// It is the same for all names of a file, and differs between files.
    fn number(&self) -> u64;
    /// How many names a file has.
    fn links(&self) -> u32;
    /// `None` for a folder.
    fn bytes(&self) -> Option<SharedBytes>;
    /// Sets the metadata of its inode.
    fn describe(&self, attributes: &mut Attributes, extras: &mut InodeExtras);
    /// The entry `name` of a folder.
    fn child(&self, name: &OsStr) -> Option<Arc<dyn Origin>>;
    /// The names in a folder, in a fixed order.
    fn names(&self) -> Vec<OsString>;
}

/// The origin of an inode, and how much of it was looked up.
#[derive(Clone, Debug)]
pub struct Inherited {
    pub(in crate::fs) origin: Arc<dyn Origin>,
    /// The names that a folder has taken from its origin.
    pub(in crate::fs) seen: OrderedSet<OsString>,
    /// The names of a file that no folder has taken yet.
    pub(in crate::fs) unseen_links: u32,
    /// The shared bytes that the file began this run with are those of an earlier run.
    pub(in crate::fs) has_other_bytes: bool,
}

impl InodeExtras {
    /// Whether its file, which has `bytes`, still has those of its origin.
    pub(in crate::fs) fn is_original(&self, bytes: &SparseBytes) -> bool {
        self.inherited.as_ref().is_some_and(|inherited| !inherited.has_other_bytes)
            && bytes.unchanged().is_some()
    }
}

impl disk::Inode {
    pub(in crate::fs) fn unseen_links(&self) -> u32 {
        self.extras.inherited.as_ref().map_or(0, |inherited| inherited.unseen_links)
    }

    /// Whether it is a file that still has the bytes of its origin. They take no room on the disk, and no fault strikes them.
    pub(in crate::fs) fn is_original(&self) -> bool {
        matches!(&self.body, Body::File(content) if self.extras.is_original(content.visible()))
    }

    fn inherit(&mut self, origin: Arc<dyn Origin>, unseen_links: u32) {
        origin.describe(&mut self.attributes, &mut self.extras);
        self.extras.inherited = Some(Box::new(Inherited {
            origin,
            seen: OrderedSet::new(),
            unseen_links,
            has_other_bytes: false,
        }));
    }
}

impl Disk {
    /// Takes `name` from the origin of the folder `dir`, unless that has happened. Returns the new entry.
    fn reveal(&mut self, dir: FileId, name: &OsStr) -> Option<FileId> {
        let inherited =
            self.inode_mut(dir).extras.inherited.as_mut().filter(|folder| !folder.seen.contains(name))?;
        let origin = inherited.origin.child(name)?;
        inherited.seen.insert(name.to_owned());
        // A function on paths may have used the name.
        self.folder(dir).filter(|old| !old.visible.contains_key(name) && !old.durable.contains_key(name))?;
        let known = self.extras.linked.get(&origin.number()).copied();
        let id = known.unwrap_or_else(|| self.create_from(origin, name_key(self.inode(dir).key, name)));
        let inherited = self.inode_mut(id).extras.inherited.as_mut().expect("it has an origin");
        inherited.unseen_links -= 1;
        if inherited.unseen_links == 0 {
            let number = inherited.origin.number();
            self.extras.linked.remove(&number);
        }
        self.add_counted_name(dir, name, id);
        Some(id)
    }

    fn create_from(&mut self, origin: Arc<dyn Origin>, key: u64) -> FileId {
        let (body, links) = match origin.bytes() {
            None => (Body::Folder(Default::default()), 1),
            Some(bytes) => (Body::File(Content::from(bytes)), origin.links().max(1)),
        };
        // The fate of a file must not depend on which of its names is looked up first.
        let key = if links > 1 { mix(self.inode(ROOT).key, origin.number()) } else { key };
        let id = self.create(body, key);
        self.inode_mut(id).cached = Default::default();
        self.inode_mut(id).inherit(origin, links);
        self.count_unseen_links(id);
        id
    }

    /// For a new inode.
    pub(in crate::fs) fn count_unseen_links(&mut self, id: FileId) {
        let inode = self.inode_mut(id);
        if let Some(inherited) = inode.extras.inherited.as_ref().filter(|file| file.unseen_links > 0) {
            let number = inherited.origin.number();
            inode.links += inherited.unseen_links;
            self.extras.linked.insert(number, id);
        }
    }
}

impl Inode {
    /// Precedes every use of `name` in this folder.
    pub(super) fn reveal(&self, name: &OsStr) {
        let revealed = self.or_default(|disk| disk.reveal(self.id, name).map(|id| (id, disk.inode(id).key)));
        if let Some((id, key)) = revealed.filter(|_| self.medium == Medium::Disk) {
            let place = Place { dir: self.id, name: name.to_owned(), id: Some(id), key, is_folder: false };
            self.process.note_initial(&place, id);
        }
    }

    pub(super) fn reveal_all(&self) {
        self.origin().iter().flat_map(|origin| origin.names()).for_each(|name| self.reveal(&name));
    }

    /// Gives this folder the metadata and the entries of the folder `origin`. The entries that it has take precedence.
    pub fn set_origin(&self, origin: Arc<dyn Origin>) {
        self.or_default(|disk| disk.inode_mut(self.id).inherit(origin, 0));
    }

    /// The entry of a read-only tree that it began as.
    pub fn origin(&self) -> Option<Arc<dyn Origin>> {
        self.metadata(|_, extras| extras.inherited.as_ref().map(|inherited| inherited.origin.clone()))
    }

    /// The bytes of its origin, while it has them.
    pub fn original_bytes(&self) -> Option<SharedBytes> {
        self.shared_bytes().filter(|_| self.or_default(|disk| disk.inode(self.id).is_original()))
    }

    /// As [`Inode::check_faults`], for a read. The folders and unchanged files of an origin can always be read.
    pub fn check_read_faults(&self) -> io::Result<()> {
        let is_spared = self.or_default(|disk| {
            let inode = disk.inode(self.id);
            if self.is_folder { inode.extras.inherited.is_some() } else { inode.is_original() }
        });
        if is_spared { Ok(()) } else { self.check_faults() }
    }
}
