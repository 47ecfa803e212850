//! The log of raft-rs: in memory, and in a journal with one record for each write that its documentation lists.

use std::io;

use protobuf::Message;
use raft::prelude::{ConfState, Entry, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, StorageError};

use crate::journal::Journal;

pub enum Record {
    /// They replace all entries from the first one on.
    Entries(Vec<Entry>),
    HardState(HardState),
    /// From the leader. It replaces the whole log.
    Installed(Snapshot),
    /// Of this server. Later entries stay.
    Taken(Snapshot),
}

impl Record {
    fn encode(&self) -> protobuf::ProtobufResult<Vec<u8>> {
        let (kind, bytes) = match self {
            Self::Entries(entries) => (
                b'e',
                raft::prelude::Message { entries: entries[..].into(), ..Default::default() }.write_to_bytes(),
            ),
            Self::HardState(state) => (b'h', state.write_to_bytes()),
            Self::Installed(snapshot) => (b'i', snapshot.write_to_bytes()),
            Self::Taken(snapshot) => (b't', snapshot.write_to_bytes()),
        };
        Ok([vec![kind], bytes?].concat())
    }

    fn decode(record: &[u8]) -> protobuf::ProtobufResult<Self> {
        Ok(match record.split_first().expect("a record has a kind") {
            (b'e', bytes) => Self::Entries(raft::prelude::Message::parse_from_bytes(bytes)?.entries.into()),
            (b'h', bytes) => Self::HardState(Message::parse_from_bytes(bytes)?),
            (b'i', bytes) => Self::Installed(Message::parse_from_bytes(bytes)?),
            (_, bytes) => Self::Taken(Message::parse_from_bytes(bytes)?),
        })
    }
}

pub struct Storage {
    journal: Journal,
    hard_state: HardState,
    /// At first of index 0, with the first voters.
    pub snapshot: Snapshot,
    /// Those after the snapshot.
    entries: Vec<Entry>,
}

impl Storage {
    pub async fn open(first_voters: ConfState) -> anyhow::Result<Self> {
        let (journal, records) = Journal::open().await?;
        let mut storage = Self {
            journal,
            hard_state: HardState::default(),
            snapshot: Snapshot::default(),
            entries: Vec::new(),
        };
        storage.snapshot.mut_metadata().set_conf_state(first_voters);
        for record in records {
            storage.remember(Record::decode(&record)?);
        }
        let HardState { term, commit, .. } = storage.hard_state;
        tracing::info!(term, commit, snapshot = storage.base(), last = storage.last(), "recovers its log");
        Ok(storage)
    }

    pub async fn write(&mut self, record: Record) -> anyhow::Result<()> {
        self.journal.append(&record.encode()?).await?;
        self.remember(record);
        Ok(())
    }

    pub async fn sync(&self) -> io::Result<()> {
        self.journal.sync().await
    }

    fn remember(&mut self, record: Record) {
        match record {
            Record::Entries(entries) => {
                self.entries.truncate(self.slot(entries[0].index));
                self.entries.extend(entries);
            }
            Record::HardState(state) => self.hard_state = state,
            Record::Installed(snapshot) => {
                self.entries.clear();
                self.set_snapshot(snapshot);
            }
            Record::Taken(snapshot) => {
                self.entries.drain(..=self.slot(snapshot.get_metadata().index));
                self.set_snapshot(snapshot);
            }
        }
    }

    /// Raises term and commit index, as the library's `MemStorage` does.
    fn set_snapshot(&mut self, snapshot: Snapshot) {
        self.hard_state.term = self.hard_state.term.max(snapshot.get_metadata().term);
        self.hard_state.commit = self.hard_state.commit.max(snapshot.get_metadata().index);
        self.snapshot = snapshot;
    }

    pub fn hard_state(&self) -> &HardState {
        &self.hard_state
    }

    /// The index of the snapshot.
    pub fn base(&self) -> u64 {
        self.snapshot.get_metadata().index
    }

    fn last(&self) -> u64 {
        self.base() + self.entries.len() as u64
    }

    fn slot(&self, index: u64) -> usize {
        (index - self.base() - 1) as usize
    }
}

impl raft::Storage for Storage {
    /// The voters are those of the snapshot, because all later entries are applied again.
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), self.snapshot.get_metadata().get_conf_state().clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        if low <= self.base() {
            return Err(StorageError::Compacted.into());
        }
        let mut entries = self.entries[self.slot(low)..self.slot(high)].to_vec();
        raft::util::limit_size(&mut entries, max_size.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        match index {
            _ if index < self.base() => Err(StorageError::Compacted.into()),
            _ if index == self.base() => Ok(self.snapshot.get_metadata().term),
            _ if index > self.last() => Err(StorageError::Unavailable.into()),
            _ => Ok(self.entries[self.slot(index)].term),
        }
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.base() + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.last())
    }

    fn snapshot(&self, request_index: u64, _to: u64) -> raft::Result<Snapshot> {
        let is_recent = self.base() >= request_index;
        is_recent.then(|| self.snapshot.clone()).ok_or(StorageError::SnapshotTemporarilyUnavailable.into())
    }
}
