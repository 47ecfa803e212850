//! Words for what disks record: changes of files by path, syncs, and what a power loss destroys.
//!
//! ```text
//!   records of disks + `DiskDetails` ──► text;  [`FileChange`] for each change;  [`Loss`] for each record of a loss
//! ```
//!
//! Not here: which of them matter to a failure (`diagnosis`).

use std::collections::BTreeSet;

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::NodeId;
use sim_runtime::trace::Record;
use sim_runtime::words::counted;
use sim_world::fs::{ChangedFile, DiskDetails, Name, PowerLossDetails, keeper};
use sim_world::records as io;

use super::cited::{Cited, cited};
use super::description::{Description, Span, Weight};
use super::labels::Track;
use super::tape::Tape;
use crate::fs::FileId;

/// A change that a program makes to a disk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FileChange {
    pub(super) kind: ChangeKind,
    /// The file; 0 for a removal.
    pub(super) file: u64,
    /// Of a rename: the new one.
    pub path: String,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum ChangeKind {
    Write,
    Resize { len: u64 },
    Create,
    Link,
    Rename { from: String },
    Remove,
}

impl FileChange {
    /// "rename of /a to /b".
    pub fn noun(&self) -> String {
        let path = &self.path;
        match &self.kind {
            ChangeKind::Write => format!("write to {path}"),
            ChangeKind::Resize { len: 0 } => format!("truncation of {path}"),
            ChangeKind::Resize { len } => format!("change of {path} to {}", counted(*len, "byte")),
            ChangeKind::Create => format!("creation of {path}"),
            ChangeKind::Link => format!("link {path}"),
            ChangeKind::Rename { from } => format!("rename of {from} to {}", beside(from, path)),
            ChangeKind::Remove => format!("removal of {path}"),
        }
    }
}

/// Only the last part of `path`, if it is in the folder of `other`.
fn beside<'a>(other: &str, path: &'a str) -> &'a str {
    match (other.rsplit_once('/'), path.rsplit_once('/')) {
        (Some((folder, _)), Some((same, name))) if folder == same && !folder.is_empty() => name,
        _ => path,
    }
}

/// What a power loss took from one file, or from the folders of a disk.
#[derive(Clone, Debug, Default)]
pub(super) struct Loss {
    /// The records of the changes that are gone, oldest first; of a write also its first bytes.
    pub changes: Vec<(u64, Vec<u8>)>,
    pub paths: Vec<String>,
    /// `None` for a loss of names.
    pub contents: Option<Contents>,
}

/// A file whose contents a power loss changed.
#[derive(Copy, Clone, Debug)]
pub(super) struct Contents {
    pub file: u64,
    pub len_before: u64,
    pub len: u64,
}

/// The changes and losses of a run, by record.
#[derive(Clone, Debug, Default)]
pub(super) struct FileHistory {
    pub changes: OrderedMap<u64, FileChange>,
    pub losses: OrderedMap<u64, Loss>,
    /// The descriptions that cite records or moments.
    pub cited: OrderedMap<u64, Cited>,
}

/// One file or folder since the latest power loss. Numbers are records.
#[derive(Debug, Default)]
struct File {
    /// Writes and changes of the length.
    changes: Vec<u64>,
    /// Syncs that have begun and not ended, the oldest first.
    syncing: Vec<u64>,
    /// The beginning of the latest sync that succeeded.
    synced: Option<u64>,
    /// The latest sync that failed or lied.
    failed: Option<u64>,
}

/// What has to be remembered of one disk.
#[derive(Debug, Default)]
struct Disk {
    paths: OrderedMap<u64, String>,
    folders: BTreeSet<u64>,
    files: OrderedMap<u64, File>,
    /// The records of changes of names, by folder and name.
    names: OrderedMap<(FileId, String), Vec<u64>>,
}

/// Describes the records of disks, in their order.
#[derive(Debug)]
pub(super) struct Files<'a> {
    tape: &'a Tape,
    disks: OrderedMap<NodeId, Disk>,
    pub history: FileHistory,
}

/// More undone changes of names than this are only counted.
const MOST_NAMES: usize = 3;
const ROOT: u64 = 1;

impl<'a> Files<'a> {
    pub(super) fn new(tape: &'a Tape) -> Self {
        let mut files = Self { tape, disks: OrderedMap::new(), history: FileHistory::default() };
        for ((node, FileId(file)), name) in &tape.contents.disks.initial {
            files.disk(*node).paths.insert(*file, name.path.clone());
            files.disk(*node).folders.extend(name.is_folder.then_some(*file));
        }
        for ((node, FileId(folder)), path) in &tape.contents.disks.folders {
            files.disk(*node).paths.insert(*folder, path.clone());
            files.disk(*node).folders.insert(*folder);
        }
        files
    }

    fn details(&self) -> &'a DiskDetails {
        &self.tape.contents.disks
    }

    fn disk(&mut self, node: NodeId) -> &mut Disk {
        self.disks.entry(node).or_default()
    }

    fn file(&mut self, node: NodeId, file: u64) -> &mut File {
        self.disk(keeper(node, file)).files.entry(file).or_default()
    }

    fn path(&self, node: NodeId, file: u64) -> String {
        let known = self.disks.get(&keeper(node, file)).and_then(|disk| disk.paths.get(&file)).cloned();
        known.unwrap_or_else(|| if file == ROOT { "/".to_owned() } else { format!("file {file}") })
    }

    fn citing(&mut self, ordinal: u64, weight: Weight, text: Cited) -> Description {
        let description = Description::new(weight, &text.full);
        self.history.cited.insert(ordinal, text);
        description
    }

    fn when(&self, record: u64) -> Cited {
        cited!("{}{}", Cited::moment(self.tape.records[record as usize].time_ns), Cited::record(record))
    }

    /// The details of the power loss that a record tells of.
    fn power_loss(&self, node: NodeId, ordinal: u64) -> Option<&'a PowerLossDetails> {
        self.details().power_losses.range((node, 0)..=(node, ordinal)).next_back().map(|(_, details)| details)
    }

    /// A node starts. After a power loss, nothing from before it is unsynced any more.
    pub(super) fn forget_unsynced(&mut self, node: NodeId) {
        self.disk(node).names.clear();
        for file in self.disk(node).files.values_mut() {
            *file = File { synced: file.synced, ..File::default() };
        }
        // In volumes, only its syncs have ended for certain.
        let records = &self.tape.records;
        for file in self.disk(NodeId::HOST).files.values_mut() {
            file.syncing.retain(|began| records[*began as usize].node != node);
        }
    }

    pub(super) fn describe(&mut self, ordinal: u64, record: &Record) -> Option<Description> {
        self.of_changes(ordinal, record)
            .or_else(|| self.of_syncs(ordinal, record))
            .or_else(|| self.of_damage(ordinal, record))
    }

    fn of_changes(&mut self, ordinal: u64, record: &Record) -> Option<Description> {
        let node = record.node;
        let (kind, file, text) = if let Some(io::FileWritten { file, offset, len, .. }) = record.get() {
            (
                ChangeKind::Write,
                file,
                format!("writes {} [{offset}, {})", self.path(node, file), offset + len),
            )
        } else if let Some(io::FileResized { file, len }) = record.get() {
            (
                ChangeKind::Resize { len },
                file,
                format!("sets the length of {} to {len}", self.path(node, file)),
            )
        } else {
            return Some(self.name_changed(ordinal, node, record.get()?));
        };
        self.file(node, file).changes.push(ordinal);
        self.history.changes.insert(ordinal, FileChange { kind, file, path: self.path(node, file) });
        Some(Description::new(Weight::Detail, text))
    }

    /// A rename has two records: the old name goes, and the file that had it gets another one.
    fn name_changed(&mut self, ordinal: u64, node: NodeId, changed: io::NameChanged) -> Description {
        let (file, name) = (changed.file, self.details().names.get(&ordinal));
        let node = keeper(node, name.map_or(file, |name| name.folder.0));
        let path = name.map(|name| &name.path).or_else(|| self.tape.file_names.get(&changed.path));
        let path = path.cloned().unwrap_or_else(|| format!("file {file}"));
        if let Some(Name { folder, name, is_folder, .. }) = name {
            self.disk(node).names.entry((*folder, name.clone())).or_default().push(ordinal);
            self.disk(node).folders.extend(is_folder.then_some(file));
        }
        let before = if file == 0 { None } else { self.disk(node).paths.insert(file, path.clone()) };
        let removed = ordinal.checked_sub(1).and_then(|previous| self.history.changes.get(&previous));
        let removed = removed.filter(|change| change.kind == ChangeKind::Remove).map(|change| &change.path);
        let (kind, text) = match before {
            _ if file == 0 => (ChangeKind::Remove, format!("removes the name {path}")),
            Some(from) if removed == Some(&from) => {
                self.history.changes.remove(&(ordinal - 1));
                self.move_contents(node, file, &from, &path);
                let text = format!("renames {from} to {}", beside(&from, &path));
                (ChangeKind::Rename { from }, text)
            }
            Some(other) if other != path => (ChangeKind::Link, format!("names {path} what was {other}")),
            _ => (ChangeKind::Create, format!("creates {path}")),
        };
        self.history.changes.insert(ordinal, FileChange { kind, file, path });
        Description::new(Weight::Detail, text)
    }

    /// What is in a folder that is renamed gets new paths.
    fn move_contents(&mut self, node: NodeId, folder: u64, from: &str, to: &str) {
        let disk = self.disk(node);
        if disk.folders.contains(&folder) {
            for path in disk.paths.values_mut() {
                if let Some(rest) = path.strip_prefix(from).filter(|rest| rest.starts_with('/')) {
                    *path = format!("{to}{rest}");
                }
            }
        }
    }

    fn of_syncs(&mut self, ordinal: u64, record: &Record) -> Option<Description> {
        let node = record.node;
        if let Some(io::FsyncStarted { file, done_ns }) = record.get() {
            self.file(node, file).syncing.push(ordinal);
            let text =
                cited!("begins an fsync of {} (due at {})", self.path(node, file), Cited::moment(done_ns));
            let span =
                Span::Begins(Track::Fsync.numbered(format_args!("of file {file}")), "fsync".to_owned());
            return Some(Description { span, ..self.citing(ordinal, Weight::Cause, text) });
        }
        let (file, has_synced, told) = if let Some(io::FsyncDone { file }) = record.get() {
            (file, true, Description::new(Weight::Cause, format!("has synced {}", self.path(node, file))))
        } else if let Some(io::FsyncFailed { file }) = record.get() {
            (file, false, Description::new(Weight::Scene, format!("fails to sync {}", self.path(node, file))))
        } else if let Some(io::FsyncLied { file }) = record.get() {
            let text = format!("is told by its disk that {} is synced, and it is not", self.path(node, file));
            (file, false, Description::new(Weight::Scene, text))
        } else {
            record.get::<io::DirSynced>()?;
            let Some(folder) = self.syncing_folder(node, record.time_ns) else {
                return Some(Description::new(Weight::Detail, "has synced a folder"));
            };
            (
                folder,
                true,
                Description::new(Weight::Detail, format!("has synced {}", self.path(node, folder))),
            )
        };
        let records = &self.tape.records;
        let state = self.file(node, file);
        let oldest = state.syncing.iter().position(|began| records[*began as usize].node == node);
        let began = oldest.map(|at| state.syncing.remove(at));
        if has_synced {
            state.synced = began;
        } else {
            state.failed = Some(ordinal);
        }
        Some(Description {
            span: Span::Ends(Track::Fsync.numbered(format_args!("of file {file}"))),
            ..told.after(began)
        })
    }

    /// The folder whose sync ends now. The record has only a hash of its path.
    fn syncing_folder(&self, node: NodeId, now_ns: u64) -> Option<u64> {
        let due = |id: u64| {
            let syncing = &self.disks.get(&keeper(node, id))?.files.get(&id)?.syncing;
            let began =
                syncing.iter().map(|at| &self.tape.records[*at as usize]).find(|began| began.node == node)?;
            let io::FsyncStarted { done_ns, .. } = began.get()?;
            Some((done_ns.abs_diff(now_ns), id))
        };
        let disks = [node, NodeId::HOST].into_iter().filter_map(|keeper| self.disks.get(&keeper));
        disks.flat_map(|disk| &disk.folders).copied().chain([ROOT]).filter_map(due).min().map(|(_, id)| id)
    }

    fn of_damage(&mut self, ordinal: u64, record: &Record) -> Option<Description> {
        let node = record.node;
        Some(if let Some(crashed) = record.get::<io::CrashedFile>() {
            self.crashed_file(ordinal, node, &crashed)
        } else if let Some(crashed) = record.get::<io::CrashedNames>() {
            let description = self.crashed_names(ordinal, node, &crashed);
            if let Some(details) = self.power_loss(node, ordinal) {
                self.disk(node).paths.clear();
                for (FileId(file), path) in &details.paths {
                    self.disk(keeper(node, *file)).paths.insert(*file, path.clone());
                }
            }
            description
        } else if let Some(io::SectorRotted { file, bit, .. }) = record.get() {
            let text = format!("has bit {bit} of {} flipped on its disk", self.path(node, file));
            Description::new(Weight::Scene, text)
        } else if let Some(io::FileIoFailed { file, full }) = record.get() {
            let why = if full == 1 { "the disk is full" } else { "EIO" };
            Description::new(Weight::Scene, format!("cannot read or write {}: {why}", self.path(node, file)))
        } else {
            let io::FileAfterCrash { file, .. } = record.get()?;
            let text = format!("reads what the power loss left of {}", self.path(node, file));
            Description::new(Weight::Detail, text)
        })
    }

    fn crashed_file(&mut self, ordinal: u64, node: NodeId, crashed: &io::CrashedFile) -> Description {
        let (file, path) = (crashed.file, self.path(node, crashed.file));
        let changed = self.power_loss(node, ordinal).and_then(|details| details.files.get(&FileId(file)));
        let Some(changed) = changed else {
            // Where nothing was at risk there is nothing to tell.
            let was_at_risk = crashed.counts != 0 || crashed.len != crashed.durable_len;
            let weight = if was_at_risk { Weight::Scene } else { Weight::Detail };
            return Description::new(weight, format!("keeps unsynced data of {path}"));
        };
        let changes = self.lost_changes(node, file, changed);
        let lost = || changed.writes.iter().filter(|write| write.is_lost);
        let (count, bytes) = (lost().count() as u64, lost().map(|write| write.len).sum());
        let mut facts = Vec::new();
        facts.extend(
            (count > 0).then(|| format!("{} in {}", counted(bytes, "byte"), counted(count, "write"))),
        );
        for (fate, shift) in [("torn", 32), ("zeroed", 16)] {
            let sectors = crashed.counts >> shift & 0xFFFF;
            facts.extend((sectors > 0).then(|| format!("{} {fate}", counted(sectors, "sector"))));
        }
        facts.extend(
            (crashed.len != changed.len_before)
                .then(|| format!("length {}, not {}", crashed.len, changed.len_before)),
        );
        let mut text = Cited::from(format!("loses unsynced data of {path}"));
        if !facts.is_empty() {
            text += &format!(" ({})", facts.join(", "));
        }
        let first = changes.first().map(|(first, _)| *first);
        if let Some(first) = first {
            text +=
                cited!(", written {} {}", if changes.len() > 1 { "since" } else { "at" }, self.when(first));
        }
        text += cited!("; {}", self.missing_sync(node, file, first.unwrap_or(0), "the file"));
        let description = self.citing(ordinal, Weight::Scene, text).after(changes.iter().map(|(at, _)| *at));
        let contents = Some(Contents { file, len_before: changed.len_before, len: crashed.len });
        self.history.losses.insert(ordinal, Loss { changes, paths: vec![path], contents });
        description
    }

    /// The records of the lost writes; if there is none, that of the latest change of the length.
    fn lost_changes(&mut self, node: NodeId, file: u64, changed: &ChangedFile) -> Vec<(u64, Vec<u8>)> {
        let (records, changes) = (&self.tape.records, std::mem::take(&mut self.file(node, file).changes));
        let mut earlier = changes.iter().rev();
        let mut lost = Vec::new();
        for write in changed.writes.iter().rev() {
            let is_it = |at: &&u64| {
                let written = records[**at as usize].get::<io::FileWritten>();
                written.is_some_and(|written| (written.offset, written.len) == (write.offset, write.len))
            };
            let mut rest = earlier.clone();
            let Some(at) = rest.find(is_it) else { continue };
            earlier = rest;
            lost.extend(write.is_lost.then(|| (*at, write.begin.clone())));
        }
        if lost.is_empty() && self.file(node, file).failed.is_none() {
            let resized =
                changes.iter().rfind(|at| records[**at as usize].get::<io::FileResized>().is_some());
            lost.extend(resized.map(|at| (*at, Vec::new())));
        }
        lost.reverse();
        lost
    }

    /// Why a change of a file or folder was not durable.
    fn missing_sync(&mut self, node: NodeId, file: u64, change: u64, name: &str) -> Cited {
        let state = self.file(node, file);
        let syncing = state.syncing.iter().copied().find(|began| *began > change);
        match (state.failed.filter(|failed| *failed > change), syncing, state.synced) {
            (Some(failed), ..) => cited!("the fsync of {name} had no effect{}", Cited::record(failed)),
            (_, Some(began), _) => cited!("the fsync of {name}{} had not finished", Cited::record(began)),
            (.., Some(synced)) if synced < change => {
                cited!("{name} was last synced at {}", self.when(synced))
            }
            (.., Some(_)) => format!("no sync of {name} covered it").into(),
            _ => format!("{name} was never synced").into(),
        }
    }

    fn crashed_names(&mut self, ordinal: u64, node: NodeId, crashed: &io::CrashedNames) -> Description {
        let io::CrashedNames { lost, kept, .. } = *crashed;
        if lost == 0 {
            return Description::new(Weight::Cause, format!("keeps {kept} unsynced changes of file names"));
        }
        let undone = self.undone_changes(ordinal, node);
        let told = |at: &u64| cited!("{} at {}", self.history.changes[at].noun(), self.when(*at));
        let mut text = match undone.iter().take(MOST_NAMES).map(told).collect::<Vec<_>>() {
            told if told.is_empty() => {
                format!("loses {lost} of {} unsynced changes of file names", lost + kept).into()
            }
            told => cited!("loses the unsynced {}", Cited::join(told, ", ")),
        };
        if undone.len() > MOST_NAMES {
            text += &format!(" and {} more changes of names", undone.len() - MOST_NAMES);
        }
        if let Some((first, name)) =
            undone.first().and_then(|first| Some((*first, self.details().names.get(first)?)))
        {
            let folder = format!("the folder {}", self.path(node, name.folder.0));
            text += cited!("; {}", self.missing_sync(node, name.folder.0, first, &folder));
        }
        let paths = undone.iter().map(|at| self.history.changes[at].path.clone()).collect();
        let changes = undone.iter().map(|at| (*at, Vec::new())).collect();
        self.history.losses.insert(ordinal, Loss { changes, paths, contents: None });
        self.citing(ordinal, Weight::Cause, text).after(undone)
    }

    /// The records of the changes of names that a power loss undid, without those of names that came and went.
    fn undone_changes(&mut self, ordinal: u64, node: NodeId) -> Vec<u64> {
        let undone = self.power_loss(node, ordinal).map_or(&[][..], |details| &details.undone);
        let mut records = OrderedSet::new();
        // The changes of one name are undone from the latest one back.
        for entry in undone.iter().flatten() {
            records.extend(self.disk(keeper(node, entry.0.0)).names.get_mut(entry).and_then(Vec::pop));
        }
        records.retain(|at| self.history.changes.contains_key(at));
        let mut created: OrderedMap<&str, u64> = OrderedMap::new();
        for at in records.clone() {
            let FileChange { kind, path, .. } = &self.history.changes[&at];
            let transient = match kind {
                ChangeKind::Create => {
                    created.insert(path, at);
                    continue;
                }
                ChangeKind::Rename { from } => [created.remove(from.as_str()), None],
                ChangeKind::Remove => {
                    created.remove(path.as_str()).map_or([None; 2], |creation| [Some(creation), Some(at)])
                }
                _ => continue,
            };
            for at in transient.into_iter().flatten() {
                records.remove(&at);
            }
        }
        records.into_iter().collect()
    }
}
