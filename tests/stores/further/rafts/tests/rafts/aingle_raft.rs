//! It builds only with a prerelease of openraft 0.10, so the adapter of `sim-tokio` does not fit.

use std::path::Path;
use std::sync::Arc;

use aingle_raft::log_store::CortexLogStore;
use aingle_raft::{CortexRequest, CortexTypeConfig};
use aingle_wal::WalEntryKind;
use checks::{expect_fault, real};
use openraft_alpha::alias::{EntryOf, LogIdOf};
use openraft_alpha::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt};
use openraft_alpha::vote::RaftLeaderId;
use openraft_alpha::vote::leader_id_adv::CommittedLeaderId;
use openraft_alpha::{self as openraft, EntryPayload};
use sim_tokio::stores::raft::{Entry, LogId, LogState, RaftLog, Vote};
use sim_tokio::stores::{Result, Store};

use crate::{entries, ids};

struct Log(Arc<CortexLogStore>);

fn open(folder: &Path) -> Result<Log> {
    Ok(Log(Arc::new(CortexLogStore::open(folder)?)))
}

fn log_id(id: LogId) -> LogIdOf<CortexTypeConfig> {
    openraft::LogId::new(CommittedLeaderId::new(id.term, 1), id.index)
}

fn plain(id: LogIdOf<CortexTypeConfig>) -> LogId {
    LogId::new(id.index, id.leader_id.term)
}

impl RaftLog for Log {
    const FIRST_INDEX: u64 = 0;

    async fn read(&mut self) -> Result<LogState> {
        let ends = self.0.get_log_state().await?;
        let vote = self.0.read_vote().await?.map(|it| Vote::new(it.leader_id.term, it.leader_id.node_id));
        let entries = self.0.try_get_log_entries(..).await?.into_iter().map(|entry| {
            let data = match entry.payload {
                EntryPayload::Normal(CortexRequest { kind: WalEntryKind::MemoryForget { memory_id } }) => {
                    memory_id
                }
                _ => String::new(),
            };
            Entry::new(plain(entry.log_id), data.into())
        });

        let mut state = LogState::new(vote, ends.last_purged_log_id.map(plain), entries.collect());
        state.last = ends.last_log_id.map(plain);
        state.committed = self.0.read_committed().await?.map(|id| id.index);
        Ok(state)
    }

    async fn save_vote(&mut self, vote: Vote) -> Result {
        Ok(RaftLogStorage::save_vote(&mut self.0, &openraft::Vote::new_committed(vote.term, vote.server))
            .await?)
    }

    async fn append(&mut self, entries: Vec<Entry>) -> Result {
        let entry = |it: Entry| {
            let kind = WalEntryKind::MemoryForget { memory_id: String::from_utf8_lossy(&it.data).into() };
            EntryOf::<CortexTypeConfig> {
                log_id: log_id(it.id),
                payload: EntryPayload::Normal(CortexRequest { kind }),
            }
        };
        Ok(self.0.blocking_append(Vec::from_iter(entries.into_iter().map(entry))).await?)
    }

    async fn truncate(&mut self, _: LogId, last_kept: Option<LogId>) -> Result {
        Ok(self.0.truncate_after(last_kept.map(log_id)).await?)
    }

    async fn purge(&mut self, upto: LogId) -> Result {
        Ok(RaftLogStorage::purge(&mut self.0, log_id(upto)).await?)
    }

    async fn commit(&mut self, upto: LogId) -> Result {
        Ok(self.0.save_committed(Some(log_id(upto))).await?)
    }
}

fn store() -> Store<Log> {
    Store::raft_log(async |folder| open(folder))
}

#[sim_tokio::test]
fn entries_after_a_truncation_are_lost() {
    let story = "store.append(2 entries, 20 bytes); store.truncate(1 entry); store.append(1 entry, 20 bytes); close; start again";
    expect_fault(store(), story, "broken log: lost entry");
}

#[sim_tokio::test]
fn entries_after_a_purge_beyond_the_log_are_lost() {
    let story = "store.append(1 entry, 20 bytes); store.install_snapshot(); store.append(1 entry, 20 bytes); close; start again";
    expect_fault(store(), story, "broken log: lost entry");
}

#[sim_tokio::test]
fn a_kill_within_an_append_prevents_open() {
    let story = "store.append(1 entry, 5000 bytes); kill";
    expect_fault(store(), story, "does not open: failed to fill whole buffer");
}

#[tokio::test]
async fn real_entries_after_a_truncation_are_lost_at_each_start() -> Result {
    let folder = tempfile::tempdir()?;
    let mut log = open(folder.path())?;
    log.append(entries(0..=1, 1, 20)).await?;
    log.truncate(LogId::new(1, 1), Some(LogId::new(0, 1))).await?;
    log.append(entries(1..=2, 2, 20)).await?;
    drop(log);
    assert_eq!(ids(&open(folder.path())?.read().await?), [(0, 1)]);
    Ok(())
}

#[tokio::test]
async fn real_purge_beyond_the_log_removes_the_open_segment() -> Result {
    let folder = tempfile::tempdir()?;
    let mut log = open(folder.path())?;
    log.append(entries(0..=0, 1, 20)).await?;
    log.purge(LogId::new(3, 1)).await?;
    log.append(entries(4..=4, 1, 20)).await?;
    drop(log);
    assert_eq!(ids(&open(folder.path())?.read().await?), []);
    Ok(())
}

#[tokio::test]
async fn real_kill_between_the_length_and_the_body_of_a_record_prevents_open() {
    let work = async |folder: &Path| open(folder)?.append(entries(0..=0, 1, 5_000)).await;
    let folder = real::killed_before(2, "write", "wal-0000000000000000.seg", work).await;
    assert_eq!(open(folder.path()).err().unwrap().to_string(), "failed to fill whole buffer");
}
