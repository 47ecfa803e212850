//! Decodes a server's directory from the bytes of its files, with the same recovery code as the server. Used by
//! oracles.

use crate::disk::end_marker::End;
use crate::disk::hard_state::{self, BothSlotsBad, HardState, SavedState};
use crate::disk::snapshot::{self, SNAPSHOT_FILE};
use crate::disk::wal::{self, SegmentBytes};
use crate::entries::{Base, Entries};
use crate::planted::Planted;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::rc::Rc;

/// The file of term and vote.
pub const HARD_STATE_FILE: &str = "hard-state";

/// The state that a server recovers from its files.
#[derive(Clone, Default, Debug)]
pub struct Image {
    /// Term and vote.
    pub hard_state: HardState,
    /// The log after the snapshot.
    pub entries: Entries,
}

/// The files are damaged or incomplete.
#[derive(Copy, Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Corrupt {
    /// Term and vote are unreadable.
    #[error("{HARD_STATE_FILE}: {0}")]
    HardState(#[from] BothSlotsBad),
    /// There is a log, but no file of term and vote.
    #[error("{HARD_STATE_FILE} is missing although there is a log")]
    HardStateMissing,
    /// The last files of the log are missing, or there are no files and this is not the server's first start.
    #[error("files are missing that the server has written before")]
    Lost,
    /// The snapshot is unreadable, and the log that it replaced is gone.
    #[error("{SNAPSHOT_FILE}: damaged")]
    Snapshot,
    /// The log is damaged.
    #[error(transparent)]
    Log(#[from] wal::Corrupt),
}

/// The files of a directory, by name.
pub type Files<'a> = Vec<(&'a OsStr, &'a [u8])>;

/// Decodes a directory. `files` may hold other files too.
///
/// # Errors
/// [`Corrupt`] if these files are damaged or incomplete. A server would refuse to start from them.
pub fn decode(files: &BTreeMap<PathBuf, Vec<u8>>, dir: &Path, planted: Planted) -> Result<Image, Corrupt> {
    let within = files.iter().filter(|(path, _)| path.parent() == Some(dir));
    let named: Files<'_> =
        within.filter_map(|(path, bytes)| Some((path.file_name()?, bytes.as_slice()))).collect();
    let (segments, snapshot) = (segments(&named), file(&named, SNAPSHOT_FILE));
    let log_exists = snapshot.is_some() || !segments.is_empty();
    let saved = recover_hard_state(file(&named, HARD_STATE_FILE), log_exists, planted)?;
    let base = base(snapshot)?;
    let log = wal::recover(&segments, base.last.index, planted)?;
    let marked = named.iter().filter_map(|(name, _)| End::named(name.to_str()?)).min();
    End::of(log.segments.last(), snapshot.is_some()).check(marked)?;
    let entries = Entries::after(base, log.after(base).unwrap_or_default().iter().copied());
    Ok(Image { hard_state: saved.state, entries })
}

/// Decodes the directory of a correct server repeatedly. Each time costs only as much as the new data.
#[derive(Default, Debug)]
pub struct Rereader {
    log: wal::Rereader,
    image: Rc<Image>,
}

impl Rereader {
    /// As [`decode`].
    ///
    /// # Errors
    /// As [`decode`].
    pub fn decode(&mut self, files: &Files<'_>) -> Result<Rc<Image>, Corrupt> {
        let (segments, snapshot) = (segments(files), file(files, SNAPSHOT_FILE));
        let log_exists = snapshot.is_some() || !segments.is_empty();
        let saved = recover_hard_state(file(files, HARD_STATE_FILE), log_exists, Planted::NONE)?;
        let image = Rc::make_mut(&mut self.image);
        image.hard_state = saved.state;
        self.log.recover(&segments, base(snapshot)?, &mut image.entries)?;
        Ok(self.image.clone())
    }
}

/// The segments of the log, in order.
fn segments<'a>(files: &Files<'a>) -> Vec<SegmentBytes<'a>> {
    let numbered = files.iter().filter_map(|(name, bytes)| {
        let number = wal::segment_number(name.to_str()?)?;
        Some(SegmentBytes { number, bytes })
    });
    let mut segments: Vec<SegmentBytes<'a>> = numbered.collect();
    segments.sort_by_key(|segment| segment.number);
    segments
}

fn file<'a>(files: &Files<'a>, name: &str) -> Option<&'a [u8]> {
    files.iter().find(|(known, _)| *known == name).map(|(_, bytes)| *bytes)
}

/// The last entry that the snapshot covers.
fn base(snapshot: Option<&[u8]>) -> Result<Base, Corrupt> {
    snapshot.map_or(Ok(Base::default()), |file| snapshot::read_base(file).map_err(|_| Corrupt::Snapshot))
}

/// Reads term and vote. If there is neither this file nor a log, the server is new: the file is complete before it gets
/// its name, and it has its name before the log is created.
pub(crate) fn recover_hard_state(
    file: Option<&[u8]>,
    log_exists: bool,
    planted: Planted,
) -> Result<SavedState, Corrupt> {
    match file {
        Some(bytes) => Ok(hard_state::recover(bytes, planted)?),
        None if log_exists => Err(Corrupt::HardStateMissing),
        None => Ok(SavedState::FIRST),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entries::Entry;
    use crate::types::{Command, Index, Term};

    fn files() -> BTreeMap<PathBuf, Vec<u8>> {
        let mut slots = vec![0; hard_state::FILE_BYTES as usize];
        let state = SavedState { state: HardState { term: Term(3), voted_for: None }, sequence: 1, slot: 0 };
        slots[..hard_state::SLOT_BYTES].copy_from_slice(&state.encode());
        let mut segment = Vec::new();
        wal::SegmentHeader::FIRST.encode(&mut segment);
        wal::encode_frame(&mut segment, 0, 0, Index(1), &Entry { term: Term(3), command: Command::Noop });
        BTreeMap::from([
            (PathBuf::from("/raft/hard-state"), slots),
            (PathBuf::from("/raft/log-00000001"), segment),
            (PathBuf::from("/raft/log-other"), vec![1]),
            (PathBuf::from("/elsewhere/log-00000001"), vec![1]),
        ])
    }

    #[test]
    fn a_directory_is_decoded_and_other_files_are_ignored() {
        let image = decode(&files(), Path::new("/raft"), Planted::NONE).expect("it is sound");
        assert_eq!(image.hard_state.term, Term(3));
        assert_eq!(image.entries.last().index, Index(1));
        let empty = decode(&BTreeMap::new(), Path::new("/raft"), Planted::NONE).expect("a new server");
        assert_eq!(empty.hard_state, HardState::default());
    }

    #[test]
    fn a_log_without_its_hard_state_is_refused() {
        let mut files = files();
        files.remove(Path::new("/raft/hard-state"));
        let refused = decode(&files, Path::new("/raft"), Planted::NONE);
        assert_eq!(refused.err(), Some(Corrupt::HardStateMissing));
    }
}
