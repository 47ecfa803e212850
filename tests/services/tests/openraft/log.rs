//! The log of a server: a file to which every change is appended, one a line, as JSON.
//!
//! Invariant: a change is on disk before openraft learns that it is done.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::fs::File;
use std::io::{self, Read, Write};
use std::ops::RangeBounds;
use std::path::Path;
use std::sync::{Arc, Mutex};

use openraft::OptionalSend;
use openraft::alias::{EntryOf, LogIdOf, VoteOf};
use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use serde::{Deserialize, Serialize};
use sim_tokio::NodeId;

use crate::{Types, report};

#[derive(Copy, Clone, PartialEq)]
pub enum Durability {
    Synced,
    /// A mistake: a power loss takes what the server has promised to keep.
    Unsynced,
    /// A subtler mistake: a vote waits for the sync of the next change. After a power loss, the server could vote twice in a term.
    UnsyncedVotes,
}

#[derive(Serialize, Deserialize)]
pub enum Change {
    Vote(VoteOf<Types>),
    Committed(Option<LogIdOf<Types>>),
    Append(Vec<EntryOf<Types>>),
    /// Removes the entries from this index on.
    Truncate(u64),
}

#[derive(Clone)]
pub struct FileLog(Arc<Mutex<State>>);

struct State {
    me: NodeId,
    file: File,
    durability: Durability,
    contents: Contents,
}

#[derive(Default)]
pub struct Contents {
    vote: Option<VoteOf<Types>>,
    /// Only the oracles need it: see `report.rs`.
    pub first_vote_of_term: Option<VoteOf<Types>>,
    committed: Option<LogIdOf<Types>>,
    entries: BTreeMap<u64, EntryOf<Types>>,
}

impl Contents {
    pub fn last_id(&self) -> Option<LogIdOf<Types>> {
        self.entries.last_key_value().map(|(_, entry)| entry.log_id())
    }

    fn apply(&mut self, change: &Change) {
        match change {
            Change::Vote(vote) => {
                if self.vote.is_none_or(|old| old.leader_id.term != vote.leader_id.term) {
                    self.first_vote_of_term = Some(*vote);
                }
                self.vote = Some(*vote);
            }
            Change::Committed(committed) => self.committed = *committed,
            Change::Append(entries) => {
                self.entries.extend(entries.iter().map(|entry| (entry.index(), entry.clone())))
            }
            Change::Truncate(from) => drop(self.entries.split_off(from)),
        }
    }
}

impl FileLog {
    pub fn open(me: NodeId, path: &str, durability: Durability) -> io::Result<Self> {
        let mut file = File::options().create(true).read(true).append(true).open(path)?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;

        let mut contents = Contents::default();
        let mut len = 0;
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            // A power loss may leave anything of a change that was not synced. It is the last one.
            let Some(json) = line.strip_suffix(b"\n") else { break };
            let Ok(change) = serde_json::from_slice(json) else { break };
            contents.apply(&change);
            len += line.len();
        }
        report::recovered(&contents);

        file.set_len(len as u64)?;
        file.sync_all()?;
        // The name of the file.
        File::open(Path::new(path).parent().unwrap_or(Path::new("/")))?.sync_all()?;
        report::persisted(&contents);

        Ok(Self(Arc::new(Mutex::new(State { me, file, durability, contents }))))
    }

    fn write(&self, change: Change) -> io::Result<()> {
        let mut state = self.0.lock().unwrap();
        state.contents.apply(&change);
        report::changed(state.me, &change, &state.contents);

        let mut line = serde_json::to_vec(&change)?;
        line.push(b'\n');
        state.file.write_all(&line)?;

        let is_synced = match state.durability {
            Durability::Synced => true,
            Durability::Unsynced => false,
            Durability::UnsyncedVotes => !matches!(change, Change::Vote(_)),
        };
        if is_synced {
            state.file.sync_data()?;
        }

        report::persisted(&state.contents);
        Ok(())
    }
}

impl RaftLogReader<Types> for FileLog {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<EntryOf<Types>>> {
        Ok(self.0.lock().unwrap().contents.entries.range(range).map(|(_, entry)| entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<Types>>> {
        Ok(self.0.lock().unwrap().contents.vote)
    }
}

impl RaftLogStorage<Types> for FileLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let last_log_id = self.0.lock().unwrap().contents.last_id();
        Ok(LogState { last_purged_log_id: None, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> io::Result<()> {
        self.write(Change::Vote(*vote))
    }

    async fn save_committed(&mut self, committed: Option<LogIdOf<Types>>) -> io::Result<()> {
        self.write(Change::Committed(committed))
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogIdOf<Types>>> {
        Ok(self.0.lock().unwrap().contents.committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        self.write(Change::Append(entries.into_iter().collect()))?;
        callback.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> io::Result<()> {
        self.write(Change::Truncate(last.map_or(0, |last| last.index() + 1)))
    }

    async fn purge(&mut self, _: LogIdOf<Types>) -> io::Result<()> {
        unreachable!("without snapshots the whole log is kept")
    }
}
