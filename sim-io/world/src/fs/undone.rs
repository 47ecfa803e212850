//! Tells in which files a power loss has undone given words. A client that puts a unique word into each write can then say which
//! unsynced file has taken a lost write with it.
//!
//! Invariant: looking for the words changes nothing in the run.
//! Not here: the complete account of a power loss, for stories (`details`).

use std::collections::BTreeSet;
use std::ops::Range;

use sim_ordered::OrderedMap;
use sim_runtime::NodeId;

use super::content::{Change, Content};
use super::details::{all_paths, visible_digest};
use super::disk::Disk;
use super::disks::Disks;
use super::names::{FileId, Link};
use super::power::Losses;

const LONGEST_WORD: usize = 32;
/// Before a power loss, and again after it, whole files are searched up to this total size.
const MOST_SEARCHED_BYTES: u64 = 64 << 20;

/// A change of a file that a power loss has undone.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct UndoneChange {
    /// The node that has lost its power.
    pub node: NodeId,
    /// When it did.
    pub time_ns: u64,
    /// The path before the power loss, or that of a removed file after it.
    pub path: String,
    /// What was undone.
    pub kind: UndoneKind,
    /// The words that the change concerned. It is not empty.
    pub words: BTreeSet<String>,
    /// The words that are still stored: at this path before its first damage, or in a binary file beside it. A page of a database
    /// also holds the neighbours of a new row, which are not lost with it. This is empty for a removal.
    pub kept_words: BTreeSet<String>,
    /// Whether the bytes with these words were plain text.
    pub is_text: bool,
}

/// What a power loss has undone.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub enum UndoneKind {
    /// Some of the unsynced writes. The words are those of all of them, since a hole in a log also cuts off what follows.
    Data,
    /// The creation or the rename of the file. The words are those of its contents and its path.
    Name,
    /// The removal of the file. The words are those of all files in its folder, since a journal that is back undoes writes to others.
    Removal,
}

/// What to look for, and what was found.
#[derive(Debug)]
pub(super) struct Search {
    prefix: &'static str,
    found: Vec<UndoneChange>,
}

#[derive(Default)]
struct Words {
    all: BTreeSet<String>,
    has_binary_data: bool,
}

/// The files with words that a coming power loss may change.
pub(super) struct AtRisk {
    paths: OrderedMap<FileId, String>,
    writes: Vec<Unsynced>,
    names: Vec<(FileId, Words)>,
}

/// The unsynced writes of one file.
struct Unsynced {
    id: FileId,
    /// Each written range, with the digest of its latest bytes.
    ranges: Vec<(Range<u64>, u64)>,
    words: Words,
}

impl Unsynced {
    /// The beginning of the first range that `content` no longer has.
    fn first_damage(&self, content: &Content) -> Option<u64> {
        let damaged = self.ranges.iter().filter(|(range, digest)| digest_of(content, range) != *digest);
        damaged.map(|(range, _)| range.start).min()
    }
}

fn digest_of(content: &Content, range: &Range<u64>) -> u64 {
    visible_digest(content, range.start, range.end - range.start)
}

/// Zeros do not count, since a power loss leaves them in text files too. A log can have colours.
fn is_binary(byte: &u8) -> bool {
    const ESCAPE: u8 = 0x1b;
    byte.is_ascii_control() && !byte.is_ascii_whitespace() && ![0, ESCAPE].contains(byte)
}

fn folder_of(path: &str) -> &str {
    path.rsplit_once('/').unwrap_or_default().0
}

#[doc(hidden)]
impl Disks {
    /// From now on, power losses note the changes with words that begin with `prefix`.
    pub fn look_for_undone_words(&self, prefix: &'static str) {
        self.state().search = Some(Search { prefix, found: Vec::new() }.into());
    }

    /// What that search has found so far, oldest first.
    pub fn undone_changes(&self) -> Vec<UndoneChange> {
        self.state().search.as_ref().map(|search| search.found.clone()).unwrap_or_default()
    }
}

impl Search {
    pub(super) fn before_power_loss(&self, disk: &Disk) -> AtRisk {
        let paths = all_paths(disk);

        let mut writes = Vec::new();
        for (id, content) in disk.files().filter_map(|id| Some((id, disk.content(id)?))) {
            let pending = content.ops.iter().filter(|op| op.change == Change::Write);
            let mut words = Words::default();
            pending.clone().for_each(|write| self.add(&mut words, content.bytes(write)));

            if !words.all.is_empty() {
                let ranges = pending.map(|write| write.offset..write.offset + write.len);
                let ranges = ranges.map(|range| (range.clone(), digest_of(content, &range))).collect();
                writes.push(Unsynced { id, ranges, words });
            }
        }

        let mut names = Vec::new();
        let mut budget = MOST_SEARCHED_BYTES;
        let named = disk.pending.iter().flat_map(|change| &change.links).filter_map(|link| link.after);
        for id in BTreeSet::from_iter(named) {
            let Some((content, path)) = disk.content(id).zip(paths.get(&id)) else { continue };
            let mut words = Words::default();
            self.add(&mut words, path.as_bytes());
            self.add_file(&mut words, content, &mut budget);
            names.push((id, words));
        }
        AtRisk { paths, writes, names }
    }

    pub(super) fn after_power_loss(
        &mut self,
        at_risk: AtRisk,
        disk: &Disk,
        losses: &Losses,
        node: NodeId,
        time_ns: u64,
    ) {
        let paths = all_paths(disk);
        let mut budget = MOST_SEARCHED_BYTES;

        // Each has the number of bytes at its path that are intact.
        let mut undone = Vec::new();
        for unsynced in at_risk.writes {
            if let Some(intact) = disk.content(unsynced.id).and_then(|content| unsynced.first_damage(content))
            {
                undone.push((UndoneKind::Data, at_risk.paths.get(&unsynced.id), unsynced.words, intact));
            }
        }
        for (id, words) in at_risk.names {
            if paths.get(&id) != at_risk.paths.get(&id) {
                undone.push((UndoneKind::Name, at_risk.paths.get(&id), words, u64::MAX));
            }
        }
        for change in &losses.undone {
            let [Link { dir, before: Some(id), after: None, .. }] = change.links[..] else { continue };
            // The power loss may also have taken the folder.
            if !paths.contains_key(&dir) {
                continue;
            }

            let mut words = Words::default();
            let neighbours = disk.folder(dir).into_iter().flat_map(|folder| &folder.visible);
            for content in neighbours.filter_map(|(_, id)| disk.content(*id)) {
                self.add_file(&mut words, content, &mut budget);
            }
            undone.push((UndoneKind::Removal, paths.get(&id), words, 0));
        }

        for (kind, path, Words { all: words, has_binary_data }, intact) in undone {
            let Some(path) = path.filter(|_| !words.is_empty()).cloned() else { continue };
            let kept_words = match kind {
                UndoneKind::Removal => Some(BTreeSet::new()),
                UndoneKind::Data | UndoneKind::Name => {
                    self.kept_words(disk, &paths, &path, intact, &mut budget)
                }
            };
            if let Some(kept_words) = kept_words {
                let is_text = !has_binary_data;
                self.found.push(UndoneChange { node, time_ns, path, kind, words, kept_words, is_text });
            }
        }
    }

    /// The words in the first `intact` bytes at `path`, and in the binary files beside it. `None` if these are too large to search.
    fn kept_words(
        &self,
        disk: &Disk,
        paths: &OrderedMap<FileId, String>,
        path: &str,
        intact: u64,
        budget: &mut u64,
    ) -> Option<BTreeSet<String>> {
        let mut kept = BTreeSet::new();
        for (id, other) in paths.iter().filter(|(_, other)| folder_of(other) == folder_of(path)) {
            let Some(content) = disk.content(*id) else { continue };
            *budget = budget.checked_sub(content.len())?;

            let is_own = other == path;
            let len = if is_own { intact.min(content.len()) } else { content.len() };
            let mut words = Words::default();
            self.add(&mut words, &content.visible().to_vec()[..len as usize]);
            if is_own || words.has_binary_data {
                kept.extend(words.all);
            }
        }
        Some(kept)
    }

    /// `budget` is the number of bytes that may still be searched.
    fn add_file(&self, words: &mut Words, content: &Content, budget: &mut u64) {
        if let Some(left) = budget.checked_sub(content.len()) {
            *budget = left;
            self.add(words, &content.visible().to_vec());
        }
    }

    fn add(&self, words: &mut Words, bytes: &[u8]) {
        let text = String::from_utf8_lossy(bytes);
        for (at, _) in text.match_indices(self.prefix) {
            let word = text[at..].chars().take_while(char::is_ascii_alphanumeric).take(LONGEST_WORD);
            words.all.insert(word.collect());
        }
        words.has_binary_data |= bytes.iter().any(is_binary);
    }
}
