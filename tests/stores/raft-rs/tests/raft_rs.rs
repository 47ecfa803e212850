//! The store for raft-rs of the guide (`guides/raft_rs.md`).

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

use protobuf::{CodedInputStream, Message};
use raft::eraftpb::{self, HardState, Snapshot};
use raft::storage::MemStorage;
use raft::{GetEntriesContext, Storage};
use sim_tokio::stores::raft::{Entry, LogId, LogState, RaftLog, Vote};
use sim_tokio::stores::{Result, Store};
use support::expect_fault;

/// Keeps its state in memory, and replaces one file at each change.
struct MyStorage {
    memory: MemStorage,
    /// That of the latest snapshot.
    base: Snapshot,
    folder: PathBuf,
    syncs_folder: bool,
}

impl MyStorage {
    fn open(folder: &Path) -> Result<Self> {
        let (memory, base) = Default::default();
        let mut this = Self { memory, base, folder: folder.to_owned(), syncs_folder: true };
        let Ok(bytes) = fs::read(folder.join("state")) else { return Ok(this) };

        let mut input = CodedInputStream::from_bytes(&bytes);
        let hard_state = input.read_message()?;
        this.base = input.read_message()?;
        if !this.base.is_empty() {
            this.memory.wl().apply_snapshot(this.base.clone())?;
        }
        this.memory.wl().set_hardstate(hard_state);
        while !input.eof()? {
            this.memory.wl().append(&[input.read_message()?])?;
        }
        Ok(this)
    }

    fn all_entries(&self) -> raft::Result<Vec<eraftpb::Entry>> {
        let (first, last) = (self.first_index()?, self.last_index()?);
        if first > last {
            Ok(Vec::new())
        } else {
            self.entries(first, last + 1, None, GetEntriesContext::empty(false))
        }
    }

    fn save(&mut self, entries: &[eraftpb::Entry]) -> Result {
        let mut bytes = self.memory.rl().hard_state().write_length_delimited_to_bytes()?;
        self.base.write_length_delimited_to_vec(&mut bytes)?;
        entries.iter().try_for_each(|entry| entry.write_length_delimited_to_vec(&mut bytes))?;

        let mut file = File::create(self.folder.join("new"))?;
        file.write_all(&bytes)?;
        file.sync_all()?;
        fs::rename(self.folder.join("new"), self.folder.join("state"))?;
        if self.syncs_folder {
            File::open(&self.folder)?.sync_all()?;
        }
        *self = Self { syncs_folder: self.syncs_folder, ..Self::open(&self.folder)? };
        Ok(())
    }

    fn set_hard_state(&mut self, state: HardState) -> Result {
        self.memory.wl().set_hardstate(state);
        self.save(&self.all_entries()?)
    }

    /// They replace the entries from their first index on.
    fn append_entries(&mut self, entries: &[eraftpb::Entry]) -> Result {
        self.memory.wl().append(entries)?;
        self.save(&self.all_entries()?)
    }

    fn compact_to(&mut self, index: u64, term: u64) -> Result {
        self.base.mut_metadata().index = index;
        self.base.mut_metadata().term = term;
        self.save(&Vec::from_iter(self.all_entries()?.into_iter().filter(|entry| entry.index > index)))
    }
}

impl std::ops::Deref for MyStorage {
    type Target = MemStorage;

    fn deref(&self) -> &MemStorage {
        &self.memory
    }
}

// The guide shows the lines from here on.
impl RaftLog for MyStorage {
    const TRUNCATES_BY_APPEND: bool = true;

    async fn read(&mut self) -> Result<LogState> {
        let state = self.initial_state()?.hard_state;
        let vote = (state.term > 0).then(|| Vote::new(state.term, state.vote));
        let base = self.first_index()? - 1;
        let purged = if base > 0 { Some(LogId::new(base, self.term(base)?)) } else { None };
        let entry = |it: eraftpb::Entry| Entry::new(LogId::new(it.index, it.term), it.data.to_vec());
        Ok(LogState::new(vote, purged, self.all_entries()?.into_iter().map(entry).collect()))
    }

    async fn save_vote(&mut self, vote: Vote) -> Result {
        let state = self.initial_state()?.hard_state;
        self.set_hard_state(HardState { term: vote.term, vote: vote.server, ..state })
    }

    async fn append(&mut self, entries: Vec<Entry>) -> Result {
        let entry = |Entry { id, data, .. }| eraftpb::Entry {
            index: id.index,
            term: id.term,
            data: data.into(),
            ..Default::default()
        };
        self.append_entries(&Vec::from_iter(entries.into_iter().map(entry)))
    }

    async fn truncate(&mut self, _: LogId, _: Option<LogId>) -> Result {
        Ok(())
    }

    async fn purge(&mut self, upto: LogId) -> Result {
        self.compact_to(upto.index, upto.term)
    }
}

#[sim_tokio::test]
fn the_storage_survives_crashes() {
    Store::raft_log(async |folder| MyStorage::open(folder)).run();
}
// The guide ends here.

#[sim_tokio::test]
fn a_rename_without_a_sync_of_its_folder_is_lost() {
    let store =
        Store::raft_log(async |folder| Ok(MyStorage { syncs_folder: false, ..MyStorage::open(folder)? }));
    assert!(expect_fault(store, "broken log: lost").contains("the rename to /data/state"));
}

#[test]
fn the_guide_shows_this_code() {
    let (_, code) = include_str!("raft_rs.rs").split_once("from here on.\n").unwrap();
    let (code, _) = code.split_once("// The guide ends").unwrap();
    assert!(include_str!("../../../../sim-io/docs/guides/raft_rs.md").contains(code));
}
