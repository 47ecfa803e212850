//! The methods of [`Process`] that mount further file systems.

use std::path::PathBuf;
use std::sync::Arc;

use sim_world::fs::InitialDisk;

use super::Process;
use crate::copy_rules::CopyRules;
use crate::mounts::{Tmpfs, Volume};
use crate::vfs::{Mountable, Source};

impl Process {
    /// Mounts a file system in memory at `path`. It is empty again when the node has gone down, or its container starts again.
    ///
    /// A mount hides the folder at `path`, which is created if it is missing. Initial and readable files below `path` stay
    /// visible, as mounts of their own. All programs of the node see the mount. A relative `path` starts at the working directory.
    #[must_use]
    pub fn tmpfs(mut self, path: impl Into<PathBuf>, tmpfs: Tmpfs) -> Self {
        self.settings.files.mounts.push((path.into(), Mountable::Tmpfs(tmpfs)));
        self
    }

    /// Mounts a file system that nodes share at `path`, under the rules of [`Process::tmpfs`]. It outlives its nodes.
    #[must_use]
    pub fn volume(mut self, path: impl Into<PathBuf>, volume: &Volume) -> Self {
        self.settings.files.mounts.push((path.into(), Mountable::Volume(volume.clone())));
        self
    }
}

#[doc(hidden)]
impl Process {
    /// Puts a writable copy of the real folder `source` at the absolute `path` of a node without an image. Unlike with
    /// [`Process::initial_copy`], an entry costs nothing until a program looks it up.
    #[must_use]
    pub fn working_copy(
        mut self,
        path: impl Into<PathBuf>,
        source: impl Into<PathBuf>,
        rules: Arc<CopyRules>,
    ) -> Self {
        self.settings.files.initial.push((path.into(), Source::WorkingCopy(source.into(), rules)));
        self
    }

    /// Starts the volume `name` with the files that it had in another run, if this program is the first to mount it.
    #[must_use]
    pub fn initial_volume(mut self, name: impl Into<String>, disk: InitialDisk) -> Self {
        self.settings.files.volume_disks.push((name.into(), disk));
        self
    }
}
