use std::path::Path;

use checks::{expect_fault, real};
use sim_tokio::stores::raft::{Entry, LogId, LogState, RaftLog, Vote};
use sim_tokio::stores::{Result, Store};

use crate::{entries, ids};
use yggr::{DiskStorage, LogIndex, NodeId, Storage, StoredHardState, StoredSnapshot, Term};
use yggr_core::{LogEntry, LogPayload};

type Command = Vec<u8>;

struct Log(DiskStorage);

async fn open(folder: &Path) -> Result<Log> {
    Ok(Log(DiskStorage::open_with_segment_target(folder, 2_000).await?))
}

impl RaftLog for Log {
    async fn read(&mut self) -> Result<LogState> {
        let found = Storage::<Command>::recover(&mut self.0).await?;
        let vote =
            found.hard_state.and_then(|it| Some(Vote::new(it.current_term.get(), it.voted_for?.get())));
        let purged =
            found.snapshot.map(|it| LogId::new(it.last_included_index.get(), it.last_included_term.get()));
        let entry = |LogEntry { id, payload }| {
            let data = if let LogPayload::Command(data) = payload { data } else { Vec::new() };
            Entry::new(LogId::new(id.index.get(), id.term.get()), data)
        };
        Ok(LogState::new(vote, purged, found.log.into_iter().map(entry).collect()))
    }

    async fn save_vote(&mut self, vote: Vote) -> Result {
        let state =
            StoredHardState { current_term: Term::new(vote.term), voted_for: NodeId::new(vote.server) };
        Ok(Storage::<Command>::persist_hard_state(&mut self.0, state).await?)
    }

    async fn append(&mut self, entries: Vec<Entry>) -> Result {
        let entry = |Entry { id, data, .. }| LogEntry {
            id: yggr_core::LogId::new(LogIndex::new(id.index), Term::new(id.term)),
            payload: LogPayload::Command(data),
        };
        Ok(self.0.append_log(entries.into_iter().map(entry).collect()).await?)
    }

    async fn truncate(&mut self, from: LogId, _: Option<LogId>) -> Result {
        Ok(Storage::<Command>::truncate_log(&mut self.0, LogIndex::new(from.index)).await?)
    }

    async fn purge(&mut self, upto: LogId) -> Result {
        let snapshot = StoredSnapshot {
            last_included_index: LogIndex::new(upto.index),
            last_included_term: Term::new(upto.term),
            peers: Default::default(),
            bytes: upto.to_string().into(),
        };
        Ok(Storage::<Command>::persist_snapshot(&mut self.0, snapshot).await?)
    }
}

fn store() -> Store<Log> {
    Store::raft_log(async |folder| open(folder).await)
}

#[sim_tokio::test]
fn a_kill_within_a_purge_doubles_entries() {
    let story = "store.append(2 entries, 20 bytes); store.purge(1 entry); kill";
    expect_fault(store(), story, "entry 2 of term 1 in the place of entry 3");
}

#[sim_tokio::test]
fn a_kill_within_a_truncation_leaves_a_hole() {
    let story = "store.append(3 entries, 5000 bytes); store.truncate(2 entries); kill";
    expect_fault(store(), story, "entry 3 of term 1 in the place of entry 2");
}

#[sim_tokio::test]
fn a_power_loss_within_an_append_prevents_recovery() {
    let story = "store.append(1 entry, 20 bytes); store.append(1 entry, 20 bytes); lose power";
    expect_fault(store(), story, "does not open");
}

#[tokio::test]
async fn real_kill_during_a_truncation_leaves_a_hole() -> Result {
    let work = async |folder: &Path| {
        let mut log = open(folder).await?;
        log.append(entries(1..=3, 1, 5_000)).await?;
        log.truncate(LogId::new(2, 1), None).await
    };
    let folder = real::killed_before(1, "/unlink", "log/000000000000003.log", work).await;
    assert_eq!(ids(&open(folder.path()).await?.read().await?), [(1, 1), (3, 1)]);
    Ok(())
}

#[tokio::test]
async fn real_kill_during_a_snapshot_doubles_entries() -> Result {
    let work = async |folder: &Path| {
        let mut log = open(folder).await?;
        log.append(entries(1..=2, 1, 20)).await?;
        log.purge(LogId::new(1, 1)).await
    };
    let folder = real::killed_before(1, "/unlink", "log/000000000000001.log", work).await;
    assert_eq!(ids(&open(folder.path()).await?.read().await?), [(2, 1), (2, 1)]);
    Ok(())
}

#[tokio::test]
async fn real_zeros_at_the_end_of_a_segment_prevent_recovery() -> Result {
    let folder = tempfile::tempdir()?;
    open(folder.path()).await?.append(entries(1..=1, 1, 20)).await?;
    real::add_zeros(&folder.path().join("log/000000000000001.log"), 30);
    assert!(
        open(folder.path())
            .await?
            .read()
            .await
            .unwrap_err()
            .to_string()
            .contains("log entry failed validation")
    );
    Ok(())
}
