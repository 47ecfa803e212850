//! How a working copy differs from its real folder.

use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::time::Duration;

use sim_ordered::OrderedMap;
use sim_world::fs::inodes::SharedBytes;

/// Turns the real time at which the file at a path was modified into the one that a node sees. Both count from 1970.
pub type TimeOf = Box<dyn Fn(&Path, Duration) -> Duration + Send + Sync>;

/// The rules for all working copies of a command. Paths are real ones.
pub struct CopyRules {
    /// Says whether a path appears in the listing of its folder. A program that knows the name finds it in any case.
    pub is_listed: Box<dyn Fn(&Path) -> bool + Send + Sync>,
    /// With it, all other times of real files are the real ones. Without it, they are made up.
    pub modified: Option<TimeOf>,
    /// Files that replace real ones, or that the real folder lacks.
    pub added: OrderedMap<PathBuf, AddedFile>,
}

/// A file of [`CopyRules::added`].
#[derive(Clone, Debug)]
pub struct AddedFile {
    /// The lowest nine bits of its mode.
    pub permissions: u32,
    /// Since 1970.
    pub modified: Duration,
    /// Its contents.
    pub bytes: SharedBytes,
}

impl CopyRules {
    /// The copy has the entries of its folder, and no others.
    #[cfg_attr(not(supported), allow(dead_code, reason = "no node runs here"))]
    pub(crate) fn plain() -> Self {
        Self { is_listed: Box::new(|_| true), modified: None, added: OrderedMap::default() }
    }

    /// The added files below `folder`, with their paths from there.
    #[cfg_attr(not(supported), allow(dead_code, reason = "no node runs here"))]
    pub(crate) fn added_below<'a>(
        &'a self,
        folder: &Path,
    ) -> impl Iterator<Item = (&'a Path, &'a AddedFile)> + use<'a> {
        let folder = folder.to_owned();
        let later = self.added.range((Bound::Excluded(&folder), Bound::Unbounded));
        later.map_while(move |(path, file)| Some((path.strip_prefix(&folder).ok()?, file)))
    }
}
