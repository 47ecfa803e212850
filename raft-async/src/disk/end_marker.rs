//! An empty file whose name says which file holds the end of the log. Without it, a log that has lost its last files would look
//! like a shorter one.
//!
//! ```text
//!   ends-in-nothing ──► ends-in-log-00000001 ──► ends-in-log-00000002 ──► ends-in-snapshot ──► ..
//! ```
//!
//! Invariants: it names a file only while that is durable; it names a segment durably before entries in it count as durable.
//! Folders of earlier releases have no marker, and get one at their next start.

use crate::config::Config;
use crate::disk::image::Corrupt;
use crate::disk::path_in;
use crate::disk::snapshot::SNAPSHOT_FILE;
use crate::disk::storage::sync_dir;
use crate::disk::wal::{self, SegmentHeader};
use crate::halt::Halt;
use crate::planted::Planted;
use sim_io::fs::{self, File};
use std::path::PathBuf;

/// The file that holds the end of the log.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum End {
    Nothing,
    Snapshot,
    Segment(u64),
}

impl End {
    const PREFIX: &str = "ends-in-";

    /// The end that a marker of this name states.
    pub(super) fn named(name: &str) -> Option<Self> {
        match name.strip_prefix(Self::PREFIX)? {
            "nothing" => Some(Self::Nothing),
            SNAPSHOT_FILE => Some(Self::Snapshot),
            segment => wal::segment_number(segment).map(Self::Segment),
        }
    }

    fn name(self) -> String {
        let file = match self {
            Self::Nothing => "nothing".to_owned(),
            Self::Snapshot => SNAPSHOT_FILE.to_owned(),
            Self::Segment(number) => wal::segment_name(number),
        };
        [Self::PREFIX, &file].concat()
    }

    /// The end of a folder with this last segment.
    pub(super) fn of(last: Option<&SegmentHeader>, has_snapshot: bool) -> Self {
        let otherwise = if has_snapshot { Self::Snapshot } else { Self::Nothing };
        last.map_or(otherwise, |header| Self::Segment(header.number))
    }

    /// Checks that the files reach as far as their marker says. A crash can leave a segment that it does not name yet.
    pub(super) fn check(self, marked: Option<Self>) -> Result<(), Corrupt> {
        if marked.is_some_and(|marked| self < marked) { Err(Corrupt::Lost) } else { Ok(()) }
    }
}

/// The marker of a running server.
pub(super) struct EndMarker {
    dir: PathBuf,
    planted: Planted,
    end: Option<End>,
}

impl EndMarker {
    /// `found`: the markers in the folder. A power loss after two unsynced renames can leave two, of which the lowest stays.
    pub(super) async fn recover(config: &Config, found: &[End]) -> Result<Self, Halt> {
        let end = found.iter().copied().min();
        for other in found.iter().filter(|other| Some(**other) != end) {
            fs::remove_file(config.dir.join(other.name())).await.map_err(Halt::DiskFailed)?;
        }
        Ok(Self { dir: config.dir.clone(), planted: config.planted, end })
    }

    pub(super) fn end(&self) -> Option<End> {
        self.end
    }

    /// Moves it. The new name is durable after the next sync of the folder.
    pub(super) async fn rename(&mut self, end: End) -> Result<(), Halt> {
        let path = path_in(&self.dir, &end.name());
        let moved = match self.end.replace(end) {
            Some(before) if before == end => Ok(()),
            Some(before) => fs::rename(path_in(&self.dir, &before.name()), path).await,
            None => File::create(path).await.map(drop),
        };
        moved.map_err(Halt::DiskFailed)
    }

    /// Moves it durably. A missing marker stays missing until recovery has accepted the folder: otherwise the next start would.
    pub(super) async fn set(&mut self, end: End) -> Result<(), Halt> {
        if self.end.is_none_or(|marked| marked == end) {
            return Ok(());
        }
        self.rename(end).await?;
        sync_dir(&self.dir, self.planted).await
    }
}
