//! One node's disk: its files, its folders, and what a power loss leaves of both.
//!
//! ```text
//!   root ──name──► Folder ──name──► File { visible, pending, durable }
//!     each folder twice: as programs see it, and as it is on the platter
//! ```
//!
//! Invariants: ids count up and are never reused; a file lives as long as a name (visible, durable, or in a
//! pending change), an open handle or an fsync in flight refers to it; after a power loss both sides of
//! everything agree.
//! Not here: bytes (`content.rs`), power losses (`power.rs`), time (`syncs.rs`).

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::io;
use std::path::{Path, PathBuf};

use sim_ordered::OrderedMap;

use super::attributes::Attributes;
use super::config::DiskConfig;
use super::content::Content;
use super::disk_fault::ActiveFault;
use super::errors;
use super::inodes::{DiskExtras, InodeExtras};
use super::journal::{Journal, SyncPositions};
use super::names::{FileId, Link, NameChange, PendingNames, name_key};
use super::writeback::CachedState;
use crate::conventions::{asks_for_a_folder, is_separator, join, name_of, parts};

/// The folder that everything is in.
pub(super) const ROOT: FileId = FileId(1);

/// A folder, as programs see it and as it is on the platter.
#[derive(Clone, Debug, Default)]
pub(super) struct Folder {
    pub(super) visible: OrderedMap<OsString, FileId>,
    pub(super) durable: OrderedMap<OsString, FileId>,
}

impl Folder {
    pub(super) fn names(&self, side: Side) -> &OrderedMap<OsString, FileId> {
        match side {
            Side::Visible => &self.visible,
            Side::Durable => &self.durable,
        }
    }
}

#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "inodes are boxed, and most are files")]
pub(super) enum Body {
    File(Content),
    Folder(Folder),
}

/// A file or folder.
#[derive(Clone, Debug)]
pub(super) struct Inode {
    pub(super) body: Body,
    /// Made of the path under which it was created.
    pub(super) key: u64,
    pub(super) attributes: Attributes,
    pub(super) extras: InodeExtras,
    pub(super) syncs: SyncPositions,
    pub(super) cached: CachedState,
    /// Open handles, and fsyncs in flight.
    pub(super) held: u32,
    /// How many names it has, as programs see it.
    pub(super) links: u32,
    /// The folders that have its names on the platter, one entry a name.
    durable_in: Vec<FileId>,
    /// How many pending changes take a name away.
    pub(super) dropping: u32,
}

impl Inode {
    /// Whether programs can still reach it.
    pub(super) fn is_live(&self) -> bool {
        self.links > 0 || self.held > 0
    }
}

/// Files by their paths; folders too, for the empty ones.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Image {
    /// Each file's bytes.
    pub files: BTreeMap<PathBuf, Vec<u8>>,
    /// All folders but the root.
    pub folders: BTreeSet<PathBuf>,
}

/// Which side of a disk.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Side {
    /// What programs see.
    Visible,
    /// What is on the platter.
    Durable,
}

/// Where a path leads: a name in a folder that exists, taken or not.
#[derive(Debug)]
pub(super) struct Place {
    pub(super) dir: FileId,
    pub(super) name: OsString,
    pub(super) id: Option<FileId>,
    /// Made of the whole path.
    pub(super) key: u64,
    /// The path ends with a slash: what is there must be a folder.
    pub(super) is_folder: bool,
}

/// A [`Place`] that borrows its name.
struct PlainPlace<'p> {
    dir: FileId,
    dir_key: u64,
    name: &'p OsStr,
    id: Option<FileId>,
}

/// One node's disk.
#[derive(Clone, Debug)]
pub(super) struct Disk {
    /// Index: id - 1.
    pub(super) inodes: Vec<Option<Box<Inode>>>,
    pub(super) pending: PendingNames,
    pub(super) journal: Journal,
    /// Files and folders whose removal is durable. They are freed when nothing holds them.
    orphans: Vec<FileId>,
    /// Instead of the one for all disks.
    pub(super) config: Option<DiskConfig>,
    /// What faults do to it now.
    pub(super) faults: Vec<ActiveFault>,
    /// Its configuration, made worse by those.
    pub(super) worsened: Option<DiskConfig>,
    /// Its machine stands still.
    pub(super) frozen: bool,
    /// So many of the next fsyncs of files fail.
    pub(super) failing_fsyncs: u32,
    /// How often the power has failed: handles of before are of another world.
    pub(super) power_losses: u32,
    /// The syncs of its node that have ended.
    pub(super) ended_syncs: u64,
    /// Where stories say that a volume is.
    pub(super) shown_root: Option<PathBuf>,
    pub(super) extras: DiskExtras,
}

impl Default for Disk {
    fn default() -> Self {
        let mut disk = Self {
            inodes: Vec::new(),
            pending: PendingNames::default(),
            journal: Journal::default(),
            orphans: Vec::new(),
            config: None,
            faults: Vec::new(),
            worsened: None,
            frozen: false,
            failing_fsyncs: 0,
            power_losses: 0,
            ended_syncs: 0,
            shown_root: None,
            extras: DiskExtras::default(),
        };
        disk.create(Body::Folder(Folder::default()), 0);
        disk
    }
}

impl Disk {
    #[inline]
    pub(super) fn inode(&self, id: FileId) -> &Inode {
        self.inodes[id.0 as usize - 1].as_deref().expect("what is referred to exists")
    }

    #[inline]
    pub(super) fn inode_mut(&mut self, id: FileId) -> &mut Inode {
        self.inodes[id.0 as usize - 1].as_deref_mut().expect("what is referred to exists")
    }

    /// The bytes of a file; `None` for what is gone or a folder.
    #[inline]
    pub(super) fn content(&self, id: FileId) -> Option<&Content> {
        let slot = usize::try_from(id.0).ok()?.checked_sub(1)?;
        match &self.inodes.get(slot)?.as_deref()?.body {
            Body::File(content) => Some(content),
            Body::Folder(_) => None,
        }
    }

    /// The bytes of a file that an open handle or an fsync refers to.
    #[inline]
    pub(super) fn content_mut(&mut self, id: FileId) -> &mut Content {
        match &mut self.inode_mut(id).body {
            Body::File(content) => content,
            Body::Folder(_) => unreachable!("handles are of files"),
        }
    }

    pub(super) fn folder(&self, id: FileId) -> Option<&Folder> {
        match &self.inode(id).body {
            Body::Folder(folder) => Some(folder),
            Body::File(_) => None,
        }
    }

    fn folder_mut(&mut self, id: FileId) -> &mut Folder {
        match &mut self.inode_mut(id).body {
            Body::Folder(folder) => folder,
            Body::File(_) => unreachable!("names are in folders"),
        }
    }

    pub(super) fn create(&mut self, body: Body, key: u64) -> FileId {
        let inode = Inode {
            body,
            key,
            attributes: Attributes::default(),
            extras: InodeExtras::default(),
            syncs: SyncPositions::default(),
            cached: CachedState::default(),
            held: 0,
            links: 0,
            durable_in: Vec::new(),
            dropping: 0,
        };
        self.inodes.push(Some(Box::new(inode)));
        let id = FileId(self.inodes.len() as u64);
        self.set_modified(id);
        id
    }

    /// Makes a file or folder under a name that is free.
    pub(super) fn create_at(&mut self, place: &Place, body: Body) -> FileId {
        let id = self.create(body, place.key);
        self.link_at(place, id);
        self.note_layout(id);
        id
    }

    /// Makes a file without a name. The caller must hold it.
    pub(super) fn create_unnamed(&mut self, key: u64) -> FileId {
        let id = self.create(Body::File(Content::default()), key);
        self.orphans.push(id);
        self.note_layout(id);
        id
    }

    /// Makes a folder that is durable at once, unless something is at `path`. The folder that it is in must be there.
    pub(super) fn create_initial_folder(&mut self, path: &Path) -> io::Result<()> {
        let place = self.place(path)?;
        if place.id.is_none() {
            self.create_at(&place, Body::Folder(Folder::default()));
            // The name may have been removed before. That must not become durable later.
            self.commit_now();
        }
        Ok(())
    }

    /// Gives a file another name, which is free.
    pub(super) fn link_at(&mut self, place: &Place, id: FileId) {
        self.orphans.retain(|orphan| *orphan != id);
        let link = Link { dir: place.dir, name: place.name.clone(), before: None, after: Some(id) };
        self.change(vec![link]);
    }

    /// Adds a free name that the link count of `id` includes already. It has always been durable.
    pub(super) fn add_counted_name(&mut self, dir: FileId, name: &OsStr, id: FileId) {
        let folder = self.folder_mut(dir);
        folder.visible.insert(name.to_owned(), id);
        folder.durable.insert(name.to_owned(), id);
        self.inode_mut(id).durable_in.push(dir);
    }

    /// How many names it has.
    pub(super) fn links(&self, id: FileId) -> u32 {
        self.inode(id).links
    }

    /// Removes a name that is taken.
    pub(super) fn remove_at(&mut self, place: &Place) {
        let link = Link { dir: place.dir, name: place.name.clone(), before: place.id, after: None };
        self.change(vec![link]);
    }

    /// Moves what is at `from` to `to`, over what is there.
    pub(super) fn rename_to(&mut self, from: &Place, to: &Place) {
        let source = Link { dir: from.dir, name: from.name.clone(), before: from.id, after: None };
        let target = Link { dir: to.dir, name: to.name.clone(), before: to.id, after: from.id };
        if let Some(replacement) = to.id.and(from.id) {
            self.write_back_replacement(replacement);
        }
        self.change(vec![source, target]);
    }

    /// Swaps two names that are taken, in one change.
    pub(super) fn exchange(&mut self, one: &Place, other: &Place) {
        let link = |at: &Place, new: &Place| Link {
            dir: at.dir,
            name: at.name.clone(),
            before: at.id,
            after: new.id,
        };
        self.change(vec![link(one, other), link(other, one)]);
    }

    fn change(&mut self, links: Vec<Link>) {
        for link in &links {
            let names = &mut self.folder_mut(link.dir).visible;
            match link.after {
                Some(id) => names.insert(link.name.clone(), id),
                None => names.remove(&link.name),
            };
            if let Some(id) = link.before {
                self.inode_mut(id).links -= 1;
            }
            if let Some(id) = link.after {
                self.inode_mut(id).links += 1;
            }
        }
        let names_folder = links.iter().filter_map(|link| link.after).any(|id| self.folder(id).is_some());
        let change = NameChange { links, names_folder };
        for id in change.dropped() {
            self.inode_mut(id).dropping += 1;
        }
        let position = self.journal.add();
        for id in change.links.iter().flat_map(|link| [link.before, link.after]).flatten() {
            self.note_metadata(id);
        }
        self.pending.push(change, position);
    }

    /// Puts a change on the platter.
    pub(super) fn make_durable(&mut self, change: NameChange) {
        for link in &change.links {
            let names = &mut self.folder_mut(link.dir).durable;
            match link.after {
                Some(id) => names.insert(link.name.clone(), id),
                None => names.remove(&link.name),
            };
            if let Some(id) = link.before {
                let durable_in = &mut self.inode_mut(id).durable_in;
                let at = durable_in.iter().position(|dir| *dir == link.dir).expect("the name is durable");
                durable_in.swap_remove(at);
            }
            if let Some(id) = link.after {
                self.inode_mut(id).durable_in.push(link.dir);
            }
        }
        for id in change.dropped() {
            let inode = self.inode_mut(id);
            inode.dropping -= 1;
            if inode.links == 0 && inode.dropping == 0 {
                self.orphans.push(id);
            }
        }
    }

    /// Whether the file has a name that survives every power loss.
    pub(super) fn is_named_durably(&self, id: FileId) -> bool {
        let inode = self.inode(id);
        // Of several names, any may be the one that goes.
        id == ROOT || inode.dropping == 0 && inode.durable_in.iter().any(|dir| self.is_named_durably(*dir))
    }

    /// Where `path` leads; the folder before its last name must exist.
    pub(super) fn place(&self, path: &Path) -> io::Result<Place> {
        if let Some(PlainPlace { dir, dir_key, name, id }) = self.follow_plain(path) {
            let key = name_key(dir_key, name);
            return Ok(Place { dir, name: name.to_owned(), id, key, is_folder: false });
        }

        let names = self.names_of(path)?;
        let Some((last, folders)) = names.split_last() else { return Err(errors::root()) };
        let (dir, folder, key) = self.folder_at(folders)?;
        let id = folder.visible.get(*last).copied();
        let is_folder = asks_for_a_folder(path);
        if is_folder && id.is_some_and(|id| self.content(id).is_some()) {
            return Err(errors::not_a_folder());
        }
        Ok(Place { dir, name: last.to_os_string(), id, key: name_key(key, last), is_folder })
    }

    /// What is at `path`.
    pub(super) fn find(&self, path: &Path) -> io::Result<FileId> {
        if let Some(place) = self.follow_plain(path) {
            return place.id.ok_or_else(errors::not_found);
        }

        if self.names_of(path)?.is_empty() {
            return Ok(ROOT);
        }
        self.place(path)?.id.ok_or_else(errors::not_found)
    }

    /// Follows a short path of ordinary names whose folders exist, in half the instructions of the general way. `None` for any
    /// other path.
    fn follow_plain<'p>(&self, path: &'p Path) -> Option<PlainPlace<'p>> {
        let bytes = checked(path.as_os_str()).ok()?.as_encoded_bytes();
        let mut rest = bytes.strip_prefix(b"/").unwrap_or(bytes);
        let mut dir = ROOT;
        let mut dir_key = 0;

        loop {
            let end = rest.iter().position(|byte| is_separator(*byte)).unwrap_or(rest.len());
            if matches!(&rest[..end], b"" | b"." | b"..") {
                return None;
            }

            let name = name_of(&rest[..end])?;
            let id = self.folder(dir)?.visible.get(name).copied();
            let Some(below) = rest.get(end + 1..) else { return Some(PlainPlace { dir, dir_key, name, id }) };

            dir = id?;
            dir_key = name_key(dir_key, name);
            rest = below;
        }
    }

    /// The folder that these names lead to, and the key of its path.
    fn folder_at(&self, names: &[&OsStr]) -> io::Result<(FileId, &Folder, u64)> {
        let (mut dir, mut key) = (ROOT, 0);
        for name in names {
            let folder = self.folder(dir).ok_or_else(errors::not_a_folder)?;
            dir = *folder.visible.get(*name).ok_or_else(errors::not_found)?;
            key = name_key(key, name);
        }
        Ok((dir, self.folder(dir).ok_or_else(errors::not_a_folder)?, key))
    }

    /// The names along a path, read from the root. `..` leads back from a folder that must be there; as there are
    /// no links, to where its letters say.
    fn names_of<'p>(&self, path: &'p Path) -> io::Result<Vec<&'p OsStr>> {
        let mut names = Vec::new();
        for part in parts(path) {
            if part == b".." {
                self.folder_at(&names)?;
                names.pop();
            } else {
                names.push(checked(name_of(part).ok_or_else(errors::bad_path)?)?);
            }
        }
        if path.as_os_str().is_empty() {
            return Err(errors::not_found());
        }
        Ok(names)
    }

    /// Whether `dir` is `folder`, or somewhere in it.
    pub(super) fn is_within(&self, dir: FileId, folder: FileId) -> bool {
        let below = |names: &OrderedMap<OsString, FileId>| {
            names.values().any(|id| self.folder(*id).is_some() && self.is_within(dir, *id))
        };
        dir == folder || self.folder(folder).is_some_and(|folder| below(&folder.visible))
    }

    pub(super) fn root_path(&self) -> PathBuf {
        self.shown_root.clone().unwrap_or_else(|| "/".into())
    }

    /// Where the file or folder is, if it still has a name.
    pub(super) fn path_of(&self, id: FileId) -> Option<PathBuf> {
        let mut folders = vec![(ROOT, self.root_path())];
        while let Some((dir, path)) = folders.pop() {
            if dir == id {
                return Some(path);
            }
            for (name, there) in self.folder(dir).into_iter().flat_map(|folder| &folder.visible) {
                if *there == id {
                    return Some(join(&path, name));
                }
                if self.folder(*there).is_some() {
                    folders.push((*there, join(&path, name)));
                }
            }
        }
        None
    }

    /// All files and folders of one side.
    pub(super) fn image(&self, side: Side) -> Image {
        let mut image = Image::default();
        self.add_to_image(side, ROOT, Path::new("/"), &mut image);
        image
    }

    /// The files in the folder `dir` of one side, by name; none if there is no such folder.
    pub(super) fn files_in(&self, side: Side, dir: &Path) -> Vec<(&OsStr, &[u8])> {
        let mut names = parts(dir).filter(|part| *part != b"..").filter_map(name_of);
        let folder = names.try_fold(ROOT, |at, name| self.folder(at)?.names(side).get(name).copied());
        let Some(folder) = folder.and_then(|id| self.folder(id)) else { return Vec::new() };
        let files = folder.names(side).iter().filter_map(|(name, id)| {
            let content = self.content(*id)?;
            Some((name.as_os_str(), content.side(side).whole()))
        });
        files.collect()
    }

    fn add_to_image(&self, side: Side, dir: FileId, path: &Path, image: &mut Image) {
        let Some(folder) = self.folder(dir) else { return };
        for (name, id) in folder.names(side) {
            let path = join(path, name);
            match &self.inode(*id).body {
                Body::File(content) => {
                    image.files.insert(path, content.side(side).to_vec());
                }
                Body::Folder(_) => {
                    self.add_to_image(side, *id, &path, image);
                    image.folders.insert(path);
                }
            }
        }
    }

    /// An open handle or a sync in flight lets go.
    pub(super) fn release(&mut self, id: FileId) {
        self.inode_mut(id).held -= 1;
        self.free_orphans();
    }

    /// Frees what has no name and is not held. Looks at what was removed, not at the whole disk: a program may sync a
    /// folder after each file that it creates.
    pub(super) fn free_orphans(&mut self) {
        let inodes = &mut self.inodes;
        self.orphans.retain(|id| {
            let inode = &mut inodes[id.0 as usize - 1];
            let is_held = inode.as_ref().is_some_and(|inode| inode.held > 0);
            if !is_held {
                *inode = None;
            }
            is_held
        });
    }

    /// Frees what a power loss has left without a path from the root. Handles of before it do not count: they are dead.
    pub(super) fn free_unreachable(&mut self) {
        let mut reached = vec![false; self.inodes.len()];
        let mut todo: Vec<FileId> = self.extras.linked.values().copied().chain([ROOT]).collect();
        while let Some(id) = todo.pop() {
            reached[id.0 as usize - 1] = true;
            if let Body::Folder(folder) = &self.inode(id).body {
                todo.extend(folder.durable.values().copied());
            }
        }
        for (inode, is_reached) in self.inodes.iter_mut().zip(&reached) {
            match inode {
                Some(inode) if *is_reached => {
                    // A hard link may have been in a folder that is lost.
                    inode.durable_in.retain(|dir| reached[dir.0 as usize - 1]);
                    (inode.held, inode.links) = (0, inode.durable_in.len() as u32 + inode.unseen_links());
                }
                inode => *inode = None,
            }
        }
        self.orphans.clear();
    }

    /// The room that files take: bytes that were written, not holes. A removed file takes none once it is closed, whether
    /// or not its removal is durable.
    pub(super) fn used_bytes(&self) -> u64 {
        let kept = self.inodes.iter().flatten().filter(|inode| inode.is_live() && !inode.is_original());
        let files = kept.map(|inode| match &inode.body {
            Body::File(content) => content.used_bytes(),
            Body::Folder(_) => 0,
        });
        files.sum()
    }

    /// The files, by id.
    pub(super) fn files(&self) -> impl Iterator<Item = FileId> {
        let ids = (1..=self.inodes.len() as u64).map(FileId);
        ids.filter(|id| self.content(*id).is_some())
    }
}

/// Longer names are refused, as by most file systems.
const LONGEST_NAME_BYTES: usize = 255;

pub(super) fn checked(name: &OsStr) -> io::Result<&OsStr> {
    let bytes = name.as_encoded_bytes();
    match () {
        () if bytes.len() > LONGEST_NAME_BYTES => Err(errors::name_too_long()),
        () if bytes.contains(&0) => Err(errors::bad_path()),
        () => Ok(name),
    }
}
