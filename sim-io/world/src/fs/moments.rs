//! Reports the calls that change a disk as [moments](crate::moments).
//!
//! Invariant: on a disk that is not watched, a hook costs one branch.

use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::rc::Rc;

use sim_runtime::{Handle, NodeId};

use super::copy::ChangeId;
use super::disk::{Disk, Place};
use super::disks::Disks;
use super::errors;
use super::names::FileId;
use super::process::Process;
use crate::conventions::join;
use crate::moments::{Call, Fate, MomentKind, Moments, Turn, path_pattern};
use crate::records::FileIoFailed;

/// A moment of a disk, once its call has taken effect.
#[derive(Clone, Debug)]
pub struct FileOperation {
    pub kind: MomentKind,
    /// `None` for a file without a name.
    pub path: Option<PathBuf>,
    /// Those of a write.
    pub bytes: Option<Range<u64>>,
    /// `None` for a sync.
    pub change: Option<ChangeId>,
}

/// Sees each moment of the disks within its call, and may [copy](super::DiskCopy) them there.
pub trait Follower {
    /// Whether the write or sync that begins now fails.
    fn fails(&self) -> bool;

    fn passed(&self, world: &Handle, operation: FileOperation);
}

/// Shows all later moments of the disks to `follower`.
pub fn follow_files(world: &Handle, follower: Rc<dyn Follower>) {
    world.device::<Moments>().follower.replace(Some(follower));
    world.device::<Disks>().watch(true);
}

#[doc(hidden)]
impl Disks {
    /// Sets whether calls are reported.
    pub fn watch(&self, is_watched: bool) {
        self.is_watched.set(is_watched);
    }

    /// Whether the disk and the volumes of `node` have data, and whether they have names, that are not durable.
    pub fn unsynced(&self, node: NodeId) -> (bool, bool) {
        let mut state = self.state();
        let (mut has_data, mut has_names) = (false, false);
        for at in state.volumes_of(node).into_iter().map(|(_, at)| at).chain([node.into()]) {
            let disk = &*state.disk_at(at);
            let mut files = disk.files().filter(|id| disk.links(*id) > 0).filter_map(|id| disk.content(id));
            has_data |= files.any(|content| content.first_ordinal() < content.next_ordinal());
            has_names |= disk.pending.len() > 0;
        }
        (has_data, has_names)
    }
}

impl Process {
    /// To be awaited before a file is changed.
    #[inline]
    pub(super) fn turn(&self) -> Turn {
        Turn { is_watched: self.disks.is_watched.get() }
    }

    /// A write to a file begins. Fails if a fault strikes it.
    #[inline]
    pub(super) fn pass_write(&self, id: FileId) -> io::Result<()> {
        if self.pass_file(MomentKind::Write, id) == Fate::Fails { Err(self.fail_write(id)) } else { Ok(()) }
    }

    /// That write has taken effect.
    #[inline]
    pub(super) fn pass_written(&self, id: FileId, bytes: Range<u64>) {
        if self.disks.is_watched.get() {
            self.show(MomentKind::Write, id, Some(bytes), &|disk| disk.path_of(id));
        }
    }

    #[cold]
    fn fail_write(&self, id: FileId) -> io::Error {
        self.disks.state().counters.io_errors += 1;
        self.note(FileIoFailed { file: self.recorded(id).0, full: 0 });
        errors::io_error()
    }

    /// A call on a file or folder.
    #[inline]
    pub(super) fn pass_file(&self, kind: MomentKind, id: FileId) -> Fate {
        if self.disks.is_watched.get() { self.pass(kind, id, &|disk| disk.path_of(id)) } else { Fate::Usual }
    }

    /// A call that has changed the name at `place`.
    #[inline]
    pub(super) fn pass_name(&self, kind: MomentKind, place: &Place) {
        if self.disks.is_watched.get() {
            self.pass(kind, place.dir, &|disk| Some(join(&disk.path_of(place.dir)?, &place.name)));
        }
    }

    #[cold]
    fn pass(&self, kind: MomentKind, id: FileId, path: &dyn Fn(&Disk) -> Option<PathBuf>) -> Fate {
        let object = || {
            let path = path(self.disks.state().disk_at(self.disk()));
            path.map_or_else(|| "a file without a name".to_owned(), |path| path_pattern(&path))
        };
        let may_fail = matches!(kind, MomentKind::Write | MomentKind::Sync);
        let call = Call { owner: self.owner, kind, object: &object, peer: None, may_fail };
        let fate = self.world.device::<Moments>().pass(&self.world, &call);

        if kind != MomentKind::Write {
            self.show(kind, id, None, path);
        }
        if may_fail && self.follower().is_some_and(|follower| follower.fails()) { Fate::Fails } else { fate }
    }

    fn follower(&self) -> Option<Rc<dyn Follower>> {
        self.world.device::<Moments>().follower.borrow().clone()
    }

    #[cold]
    fn show(
        &self,
        kind: MomentKind,
        id: FileId,
        bytes: Option<Range<u64>>,
        path: &dyn Fn(&Disk) -> Option<PathBuf>,
    ) {
        let Some(follower) = self.follower() else { return };
        let operation = {
            let mut state = self.disks.state();
            let disk = state.disk_at(self.disk());
            let change = kind.changes_file().then(|| ChangeId::latest(disk, id)).flatten();
            FileOperation { kind, path: path(disk), bytes, change }
        };
        follower.passed(&self.world, operation);
    }
}
