//! Details that records have no room for: whole paths, threads, and exactly which changes a power loss undid.
//!
//! Invariants: they are kept only in a run that is to be explained; keeping them changes nothing in the run.
//! Not here: their words (`story/files.rs`).

use std::ffi::OsStr;
use std::path::Path;

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::rng::hash_bytes;
use sim_runtime::{Handle, NodeId};

use super::content::{Change, Content, Op};
use super::disk::{Disk, ROOT};
use super::disks::{Disks, State};
use super::names::{FileId, NameChange};
use super::volumes::{DiskId, keeper};
use crate::conventions::join;

/// The details of all disks of a run. Plain numbers are ordinals of records. Paths are listed under the [`keeper`] of a file.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DiskDetails {
    /// For each `NameChanged`.
    pub names: OrderedMap<u64, Name>,
    /// The first known path of each folder in which a name changed.
    pub folders: OrderedMap<(NodeId, FileId), String>,
    /// The path of each initial file and folder, whose creation has no record.
    pub initial: OrderedMap<(NodeId, FileId), Name>,
    /// By node and the first record after the power loss.
    pub power_losses: OrderedMap<(NodeId, u64), PowerLossDetails>,
    /// From this record on, that thread of a node process runs.
    pub threads: OrderedMap<u64, Option<u32>>,
    /// All threads that ran on each node.
    pub thread_ids: OrderedSet<(NodeId, u32)>,
    /// When a thread last read a file from its beginning: the next record.
    pub reads: OrderedMap<(NodeId, u32, FileId), OrderedSet<u64>>,
    /// Current paths of folders, as far as they were needed.
    cached_paths: OrderedMap<(NodeId, FileId), String>,
}

/// A name that changed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Name {
    pub folder: FileId,
    pub name: String,
    pub path: String,
    pub is_folder: bool,
}

/// What a power loss did to one disk.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PowerLossDetails {
    /// The changes of names that it undid, oldest first. Each has the folder and the name of one entry, or of two for a rename.
    pub undone: Vec<Vec<(FileId, String)>>,
    /// Files whose contents differ afterwards.
    pub files: OrderedMap<FileId, ChangedFile>,
    /// The paths of all files and folders afterwards.
    pub paths: OrderedMap<FileId, String>,
    /// The whole disk was lost.
    pub is_emptied: bool,
}

/// A file whose contents a power loss changed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ChangedFile {
    pub len_before: u64,
    /// Oldest first.
    pub writes: Vec<UnsyncedWrite>,
    digest_before: u64,
}

/// A write that was not synced when the power failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UnsyncedWrite {
    pub offset: u64,
    pub len: u64,
    pub is_lost: bool,
    /// Its first bytes.
    pub begin: Vec<u8>,
    /// Of its bytes, and of the bytes in their place just before the power loss.
    digests: [u64; 2],
}

const KEPT_BYTES: usize = 256;

pub(super) fn visible_digest(content: &Content, offset: u64, len: u64) -> u64 {
    let mut bytes = vec![0; len as usize];
    let read = content.visible().read(offset, &mut bytes);
    hash_bytes(0, &bytes[..read])
}

fn text(name: &OsStr) -> String {
    name.to_string_lossy().into_owned()
}

impl PowerLossDetails {
    /// Notes what is at risk.
    pub(super) fn before(disk: &Disk) -> Self {
        let at_risk = |id: FileId| {
            let content = disk.content(id).filter(|content| !content.is_settled())?;
            let write = |op: &Op| {
                let bytes = content.bytes(op);
                UnsyncedWrite {
                    offset: op.offset,
                    len: op.len,
                    is_lost: false,
                    begin: bytes[..bytes.len().min(KEPT_BYTES)].to_vec(),
                    digests: [hash_bytes(0, bytes), visible_digest(content, op.offset, op.len)],
                }
            };
            let writes = content.ops.iter().filter(|op| op.change != Change::SetLen).map(write).collect();
            Some((
                id,
                ChangedFile { len_before: content.len(), writes, digest_before: content.visible().digest() },
            ))
        };
        Self { files: disk.files().filter_map(at_risk).collect(), ..Self::default() }
    }

    /// Compares that with what is left.
    pub(super) fn after(mut self, disk: &Disk, undone: &[NameChange], is_emptied: bool) -> Self {
        self.files.retain(|id, file| {
            let Some(content) = disk.content(*id) else { return false };
            // Of several writes to one place, those up to the one that is found there have landed.
            let mut landed = OrderedSet::new();
            for write in file.writes.iter_mut().rev() {
                if write.digests.contains(&visible_digest(content, write.offset, write.len)) {
                    landed.insert((write.offset, write.len));
                }
                write.is_lost = !landed.contains(&(write.offset, write.len));
            }
            (content.len(), content.visible().digest()) != (file.len_before, file.digest_before)
        });
        let entries =
            |change: &NameChange| change.links.iter().map(|link| (link.dir, text(&link.name))).collect();
        Self { undone: undone.iter().map(entries).collect(), paths: all_paths(disk), is_emptied, ..self }
    }

    /// Adds the details of one disk, under the numbers that its files have in records.
    pub(super) fn add(&mut self, at: DiskId, other: Self) {
        for entries in other.undone {
            self.undone.push(entries.into_iter().map(|(folder, name)| (at.recorded(folder), name)).collect());
        }
        self.files.extend(other.files.into_iter().map(|(id, file)| (at.recorded(id), file)));
        self.paths.extend(other.paths.into_iter().map(|(id, path)| (at.recorded(id), path)));
        self.is_emptied = other.is_emptied;
    }
}

pub(super) fn all_paths(disk: &Disk) -> OrderedMap<FileId, String> {
    let mut paths = OrderedMap::new();
    let mut todo = vec![(ROOT, disk.root_path())];
    while let Some((id, path)) = todo.pop() {
        let inside = disk.folder(id).into_iter().flat_map(|folder| &folder.visible);
        todo.extend(inside.map(|(name, id)| (*id, join(&path, name))));
        paths.insert(id, text(path.as_os_str()));
    }
    paths
}

impl DiskDetails {
    /// The thread that caused a record.
    pub fn thread(&self, record: u64) -> Option<u32> {
        *self.threads.range(..=record).next_back()?.1
    }

    pub(super) fn note_power_loss(&mut self, world: &Handle, node: NodeId, details: PowerLossDetails) {
        self.cached_paths.clear();
        self.power_losses.insert((node, world.record_count()), details);
    }

    /// The current thread reads `file` from its beginning.
    pub(super) fn note_read(&mut self, world: &Handle, node: NodeId, file: FileId) {
        if let Some(thread) = self.thread(u64::MAX) {
            self.reads.entry((node, thread, file)).or_default().insert(world.record_count());
        }
    }
}

impl State {
    /// The latest record says that `name` in `folder` belongs to `id` now.
    #[cold]
    pub(super) fn note_path(
        &mut self,
        world: &Handle,
        at: DiskId,
        place: (FileId, &OsStr),
        id: Option<FileId>,
    ) {
        let Some(mut details) = self.details.take() else { return };
        let name = details.name(at, self.disk_at(at), place, id);
        details.names.insert(world.record_count() - 1, name);
        self.details = Some(details);
    }

    /// The initial file or folder `id` is at `place`.
    pub(super) fn note_initial(&mut self, at: DiskId, place: (FileId, &OsStr), id: FileId) {
        let Some(mut details) = self.details.take() else { return };
        let name = details.name(at, self.disk_at(at), place, Some(id));
        let id = at.recorded(id);
        details.initial.insert((keeper(at.node, id.0), id), name);
        self.details = Some(details);
    }
}

impl DiskDetails {
    fn name(
        &mut self,
        at: DiskId,
        disk: &Disk,
        (folder, name): (FileId, &OsStr),
        id: Option<FileId>,
    ) -> Name {
        let is_folder = id.is_some_and(|id| disk.content(id).is_none());
        if is_folder {
            // It may have been moved, with the folders in it.
            self.cached_paths.clear();
        }
        let find = || text(disk.path_of(folder).unwrap_or_default().as_os_str());
        let folder = at.recorded(folder);
        let node = keeper(at.node, folder.0);
        let parent = self.cached_paths.entry((node, folder)).or_insert_with(find).clone();
        let path = text(join(Path::new(&parent), name).as_os_str());
        self.folders.entry((node, folder)).or_insert(parent);
        Name { folder, name: text(name), path, is_folder }
    }
}

#[doc(hidden)]
impl Disks {
    pub fn keep_details(&self) {
        self.state().details.get_or_insert_default();
    }

    pub fn take_details(&self) -> DiskDetails {
        self.state().details.take().map(|details| *details).unwrap_or_default()
    }

    /// Notes, for stories, which thread of the current node runs from now on. For the kernel of node processes.
    pub fn note_thread(&self, world: &Handle, thread: Option<u32>) {
        if let Some(details) = &mut self.state().details {
            details.threads.insert(world.record_count(), thread);
            details.thread_ids.extend(thread.map(|thread| (world.owner().node, thread)));
        }
    }
}
