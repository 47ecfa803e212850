//! Tells in which files a power loss has undone given words. A client that puts a unique word into each write can then say which
//! unsynced file has taken a lost write with it.
//!
//! Invariant: looking for the words changes nothing in the run.
//! Not here: the complete account of a power loss, for stories (`details`).

use std::collections::BTreeSet;

use sim_ordered::OrderedMap;
use sim_runtime::NodeId;

use super::content::{Change, Content};
use super::details::all_paths;
use super::disk::Disk;
use super::disks::Disks;
use super::names::{FileId, Link};
use super::power::Losses;

const LONGEST_WORD: usize = 32;
/// Before a power loss, and again after it, whole files are searched up to this total size.
const MOST_SEARCHED_BYTES: u64 = 32 << 20;

/// A change of a file that a power loss has undone.
#[doc(hidden)]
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
    /// Whether the bytes with these words were plain text.
    pub is_text: bool,
}

/// What a power loss has undone.
#[doc(hidden)]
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
    /// With the length of each file.
    writes: Vec<(FileId, u64, Words)>,
    names: Vec<(FileId, Words)>,
}

impl Disks {
    /// From now on, power losses note the changes with words that begin with `prefix`.
    #[doc(hidden)]
    pub fn look_for_undone_words(&self, prefix: &'static str) {
        self.state().search = Some(Search { prefix, found: Vec::new() }.into());
    }

    /// What that search has found so far, oldest first.
    #[doc(hidden)]
    pub fn undone_changes(&self) -> Vec<UndoneChange> {
        self.state().search.as_ref().map(|search| search.found.clone()).unwrap_or_default()
    }
}

impl Search {
    pub(super) fn before_power_loss(&self, disk: &Disk) -> AtRisk {
        let paths = all_paths(disk);

        let mut writes = Vec::new();
        for (id, content) in disk.files().filter_map(|id| Some((id, disk.content(id)?))) {
            let mut words = Words::default();
            for write in content.ops.iter().filter(|op| op.change == Change::Write) {
                self.add(&mut words, content.bytes(write));
            }
            if !words.all.is_empty() {
                writes.push((id, content.len(), words));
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
        let mut undone = Vec::new();

        for (id, len, words) in at_risk.writes {
            let Some(fate) = losses.files.iter().find(|fate| fate.id == id) else { continue };
            let lost_sectors = fate.counts.old + fate.counts.shorn + fate.counts.zero;
            if lost_sectors > 0 || fate.len != len {
                undone.push((UndoneKind::Data, at_risk.paths.get(&id), words));
            }
        }
        for (id, words) in at_risk.names {
            if paths.get(&id) != at_risk.paths.get(&id) {
                undone.push((UndoneKind::Name, at_risk.paths.get(&id), words));
            }
        }

        let mut budget = MOST_SEARCHED_BYTES;
        for change in &losses.undone {
            let [Link { dir, before: Some(id), after: None, .. }] = change.links[..] else { continue };
            let mut words = Words::default();
            let neighbours = disk.folder(dir).into_iter().flat_map(|folder| &folder.visible);
            for content in neighbours.filter_map(|(_, id)| disk.content(*id)) {
                self.add_file(&mut words, content, &mut budget);
            }
            undone.push((UndoneKind::Removal, paths.get(&id), words));
        }

        for (kind, path, Words { all: words, has_binary_data }) in undone {
            if let Some(path) = path.filter(|_| !words.is_empty()).cloned() {
                self.found.push(UndoneChange { node, time_ns, path, kind, words, is_text: !has_binary_data });
            }
        }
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
        words.has_binary_data |= bytes.contains(&0);
    }
}
