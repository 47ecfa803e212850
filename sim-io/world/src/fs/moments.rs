//! Reports the calls that change a disk as [moments](crate::moments).
//!
//! Invariant: on a disk that is not watched, a hook costs one branch.

use std::io;
use std::path::PathBuf;

use sim_runtime::NodeId;

use super::disk::{Disk, Place};
use super::disks::Disks;
use super::errors;
use super::names::FileId;
use super::process::Process;
use crate::conventions::join;
use crate::moments::{Call, Fate, MomentKind, Moments, Turn, path_pattern};
use crate::records::FileIoFailed;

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

    #[cold]
    fn fail_write(&self, id: FileId) -> io::Error {
        self.disks.state().counters.io_errors += 1;
        self.note(FileIoFailed { file: self.recorded(id).0, full: 0 });
        errors::io_error()
    }

    /// A call on a file or folder.
    #[inline]
    pub(super) fn pass_file(&self, kind: MomentKind, id: FileId) -> Fate {
        if self.disks.is_watched.get() { self.pass(kind, &|disk| disk.path_of(id)) } else { Fate::Usual }
    }

    /// A call that has changed the name at `place`.
    #[inline]
    pub(super) fn pass_name(&self, kind: MomentKind, place: &Place) {
        if self.disks.is_watched.get() {
            self.pass(kind, &|disk| Some(join(&disk.path_of(place.dir)?, &place.name)));
        }
    }

    #[cold]
    fn pass(&self, kind: MomentKind, path: &dyn Fn(&Disk) -> Option<PathBuf>) -> Fate {
        let object = || {
            let path = path(self.disks.state().disk_at(self.disk()));
            path.map_or_else(|| "a file without a name".to_owned(), |path| path_pattern(&path))
        };
        let may_fail = matches!(kind, MomentKind::Write | MomentKind::Sync);
        let call = Call { owner: self.owner, kind, object: &object, peer: None, may_fail };
        self.world.device::<Moments>().pass(&self.world, &call)
    }
}
