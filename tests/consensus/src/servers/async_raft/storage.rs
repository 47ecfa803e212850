//! The storage of async-raft: each method that changes something appends one record to a journal, and syncs it.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Cursor, Write};
use std::sync::{Mutex, MutexGuard};

use anyhow::Result;
use async_raft::RaftStorage;
use async_raft::raft::{EntryPayload, MembershipConfig};
use async_raft::storage::{CurrentSnapshotData, HardState, InitialState};
use async_trait::async_trait;
use serde::{Deserialize, Serialize};

use crate::journal;
use crate::protocol::{Command, Reply, decode, encode};
use crate::servers::sync_folder;
use crate::store::Store;

type Entry = async_raft::raft::Entry<Command>;
type Bytes = Cursor<Vec<u8>>;

#[derive(Clone, Serialize, Deserialize)]
struct Snapshot {
    index: u64,
    term: u64,
    membership: MembershipConfig,
    store: String,
}

impl Snapshot {
    fn handle(&self) -> CurrentSnapshotData<Bytes> {
        let Self { index, term, membership, .. } = self.clone();
        CurrentSnapshotData { index, term, membership, snapshot: Box::new(Cursor::new(encode(self))) }
    }
}

#[derive(Serialize, Deserialize)]
enum Record {
    HardState(HardState),
    Entries(Vec<Entry>),
    Deleted { start: u64, stop: u64 },
    Snapshot { snapshot: Snapshot, deletes_through: u64 },
}

pub struct Storage {
    id: u64,
    state: Mutex<State>,
}

pub struct State {
    file: File,
    hard_state: HardState,
    log: BTreeMap<u64, Entry>,
    snapshot: Option<Snapshot>,
    pub store: Store,
    applied: u64,
}

impl Storage {
    pub fn open(id: u64) -> Result<Self> {
        let file = File::options().append(true).create(true).open(journal::PATH)?;
        let bytes = fs::read(journal::PATH)?;
        let (records, length) = journal::records(&bytes);
        file.set_len(length)?;
        file.sync_all()?;
        sync_folder()?;
        let hard_state = InitialState::new_initial(id).hard_state;
        let mut state = State {
            file,
            hard_state,
            log: BTreeMap::new(),
            snapshot: None,
            store: Store::reporting(),
            applied: 0,
        };
        records.into_iter().for_each(|record| state.remember(decode(record)));
        state.restore();
        Ok(Self { id, state: Mutex::new(state) })
    }

    pub fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// The latest one in the log, up to `index`.
    fn membership(&self, index: u64) -> MembershipConfig {
        let latest = self.lock().log.range(..=index).rev().find_map(|(_, entry)| match &entry.payload {
            EntryPayload::ConfigChange(change) => Some(change.membership.clone()),
            EntryPayload::SnapshotPointer(pointer) => Some(pointer.membership.clone()),
            _ => None,
        });
        latest.unwrap_or_else(|| MembershipConfig::new_initial(self.id))
    }
}

impl State {
    fn write(&mut self, record: Record) -> Result<()> {
        self.file.write_all(&journal::frame(&encode(&record)))?;
        self.file.sync_all()?;
        self.remember(record);
        Ok(())
    }

    fn remember(&mut self, record: Record) {
        match record {
            Record::HardState(state) => self.hard_state = state,
            Record::Entries(entries) => {
                self.log.extend(entries.into_iter().map(|entry| (entry.index, entry)))
            }
            Record::Deleted { start, stop } => self.log.retain(|index, _| !(start..stop).contains(index)),
            Record::Snapshot { snapshot, deletes_through } => {
                let Snapshot { index, term, membership, .. } = snapshot.clone();
                self.log.retain(|index, _| *index > deletes_through);
                self.log.insert(index, Entry::new_snapshot_pointer(index, term, String::new(), membership));
                self.snapshot = Some(snapshot);
            }
        }
    }

    fn restore(&mut self) {
        if let Some(snapshot) = &self.snapshot {
            self.store.restore(snapshot.store.as_bytes());
            self.applied = snapshot.index;
        }
    }

    fn apply(&mut self, index: u64, command: Command) -> Reply {
        tracing::info!(index, after = self.applied, "is given an entry");
        self.applied = index;
        self.store.apply(command);
        self.store.read(command)
    }
}

#[async_trait]
impl RaftStorage<Command, Reply> for Storage {
    type Snapshot = Bytes;
    type ShutdownError = io::Error;

    async fn get_membership_config(&self) -> Result<MembershipConfig> {
        Ok(self.membership(u64::MAX))
    }

    async fn get_initial_state(&self) -> Result<InitialState> {
        let membership = self.membership(u64::MAX);
        let state = self.lock();
        let last = state.log.values().next_back();
        let (last_log_index, last_log_term) = last.map_or((0, 0), |entry| (entry.index, entry.term));
        let hard_state = state.hard_state.clone();
        Ok(InitialState {
            last_log_index,
            last_log_term,
            last_applied_log: state.applied,
            hard_state,
            membership,
        })
    }

    async fn save_hard_state(&self, state: &HardState) -> Result<()> {
        self.lock().write(Record::HardState(state.clone()))
    }

    async fn get_log_entries(&self, start: u64, stop: u64) -> Result<Vec<Entry>> {
        Ok(self.lock().log.range(start..stop.max(start)).map(|(_, entry)| entry.clone()).collect())
    }

    async fn delete_logs_from(&self, start: u64, stop: Option<u64>) -> Result<()> {
        self.lock().write(Record::Deleted { start, stop: stop.unwrap_or(u64::MAX) })
    }

    async fn append_entry_to_log(&self, entry: &Entry) -> Result<()> {
        self.lock().write(Record::Entries(vec![entry.clone()]))
    }

    async fn replicate_to_log(&self, entries: &[Entry]) -> Result<()> {
        self.lock().write(Record::Entries(entries.to_vec()))
    }

    async fn apply_entry_to_state_machine(&self, index: &u64, command: &Command) -> Result<Reply> {
        Ok(self.lock().apply(*index, *command))
    }

    async fn replicate_to_state_machine(&self, entries: &[(&u64, &Command)]) -> Result<()> {
        for (index, command) in entries {
            self.lock().apply(**index, **command);
        }
        Ok(())
    }

    async fn do_log_compaction(&self) -> Result<CurrentSnapshotData<Bytes>> {
        let index = self.lock().applied;
        let membership = self.membership(index);
        let mut state = self.lock();
        let term = state.log.get(&index).ok_or_else(|| anyhow::anyhow!("no entry {index} to compact"))?.term;
        let snapshot =
            Snapshot { index, term, membership, store: String::from_utf8(state.store.snapshot())? };
        let handle = snapshot.handle();
        state.write(Record::Snapshot { snapshot, deletes_through: index })?;
        Ok(handle)
    }

    async fn create_snapshot(&self) -> Result<(String, Box<Bytes>)> {
        Ok(Default::default())
    }

    async fn finalize_snapshot_installation(
        &self,
        _index: u64,
        _term: u64,
        delete_through: Option<u64>,
        _id: String,
        bytes: Box<Bytes>,
    ) -> Result<()> {
        let snapshot = serde_json::from_slice(bytes.get_ref())?;
        let mut state = self.lock();
        state.write(Record::Snapshot { snapshot, deletes_through: delete_through.unwrap_or(u64::MAX) })?;
        state.restore();
        Ok(())
    }

    async fn get_current_snapshot(&self) -> Result<Option<CurrentSnapshotData<Bytes>>> {
        Ok(self.lock().snapshot.as_ref().map(Snapshot::handle))
    }
}
