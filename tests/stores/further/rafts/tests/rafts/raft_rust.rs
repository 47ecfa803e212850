use std::path::Path;

use checks::{expect_fault, real};
use raft_rust::BitCask;
use sim_tokio::stores::raft::{Entry, LogId, LogState, RaftLog, Vote};
use sim_tokio::stores::{Result, Store};

use crate::{entries, ids};

struct Log(raft_rust::Log);

/// Each start compacts the file if it has any garbage.
fn open(folder: &Path) -> Result<Log> {
    Ok(Log(raft_rust::Log::new(Box::new(BitCask::new_maybe_compact(folder.join("log"), 0.0, 1)?))?))
}

fn id((index, term): (u64, u64)) -> Option<LogId> {
    (index > 0).then(|| LogId::new(index, term))
}

impl RaftLog for Log {
    const TRUNCATES_BY_APPEND: bool = true;

    async fn read(&mut self) -> Result<LogState> {
        let (term, server) = self.0.get_term_vote();
        let vote = server.map(|server| Vote::new(term, server.into()));
        let entry =
            |it: raft_rust::Entry| Entry::new(LogId::new(it.index, it.term), it.command.unwrap_or_default());
        let entries = self.0.scan(..).map(|it| it.map(entry)).collect::<Result<_, _>>()?;

        let mut state = LogState::new(vote, id(self.0.get_snapshot_meta()), entries);
        state.last = id(self.0.get_last_index());
        state.committed = id(self.0.get_commit_index()).map(|id| id.index);
        Ok(state)
    }

    async fn save_vote(&mut self, vote: Vote) -> Result {
        Ok(self.0.set_term_vote(vote.term, Some(vote.server.try_into()?))?)
    }

    async fn append(&mut self, entries: Vec<Entry>) -> Result {
        let entry = |Entry { id, data, .. }| raft_rust::Entry {
            index: id.index,
            term: id.term,
            command: Some(data),
            membership: None,
        };
        Ok(self.0.splice(entries.into_iter().map(entry).collect()).map(drop)?)
    }

    async fn truncate(&mut self, _: LogId, _: Option<LogId>) -> Result {
        Ok(())
    }

    async fn purge(&mut self, upto: LogId) -> Result {
        if upto.index > self.0.get_last_index().0 {
            return Ok(self.0.reset_with_snapshot(upto.index, upto.term)?);
        }
        // A snapshot covers only committed entries.
        self.commit(upto).await?;
        Ok(self.0.compact_to(upto.index, upto.term)?)
    }

    async fn commit(&mut self, upto: LogId) -> Result {
        if upto.index > self.0.get_commit_index().0 {
            self.0.commit(upto.index)?;
        }
        Ok(())
    }
}

fn store() -> Store<Log> {
    Store::raft_log(async |folder| open(folder))
}

#[sim_tokio::test]
fn an_append_after_a_snapshot_panics() {
    let story = "store.append(1 entry, 20 bytes); store.purge(1 entry); store.append(1 entry, 20 bytes)";
    expect_fault(store(), story, "must touch existing log");
}

#[sim_tokio::test]
fn a_kill_within_a_purge_loses_the_term_of_the_base() {
    let story = "store.append(2 entries, 20 bytes); store.purge(1 entry); kill";
    expect_fault(store(), story, "broken log: wrong purge");
}

#[sim_tokio::test]
fn a_kill_within_a_splice_leaves_stale_entries() {
    let story = "store.append(3 entries, 20 bytes); store.truncate(3 entries, 1 entry, 20 bytes); kill";
    expect_fault(store(), story, "broken log: stale entry");
}

#[sim_tokio::test]
fn a_torn_entry_is_accepted() {
    let story = "store.append(1 entry, 1500 bytes); lose power";
    expect_fault(store(), story, "broken log: damaged entry");
}

/// Four writes to the file: the vote of term 2, and entries 1 to 3 of term 1.
async fn filled(folder: &Path) -> Result<Log> {
    let mut log = open(folder)?;
    log.save_vote(Vote::new(2, 1)).await?;
    log.append(entries(1..=3, 1, 20)).await?;
    Ok(log)
}

#[tokio::test]
#[should_panic = "first index 4 must touch existing log"]
async fn real_splice_after_a_snapshot_panics() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = filled(folder.path()).await.unwrap();
    log.purge(LogId::new(3, 1)).await.unwrap();
    log.append(entries(4..=4, 1, 20)).await.unwrap();
}

#[tokio::test]
async fn real_kill_during_splice_leaves_old_entries_behind_a_new_one() -> Result {
    let work = async |folder: &Path| filled(folder).await?.append(entries(2..=2, 2, 20)).await;
    let folder = real::killed_before(6, "write", "log", work).await;
    assert_eq!(ids(&open(folder.path())?.read().await?), [(1, 1), (2, 2), (3, 1)]);
    Ok(())
}

#[tokio::test]
async fn real_kill_during_compact_to_loses_the_term_of_the_base() -> Result {
    let work = async |folder: &Path| filled(folder).await?.purge(LogId::new(1, 1)).await;
    let folder = real::killed_before(7, "write", "log", work).await;
    let state = open(folder.path())?.read().await?;
    assert_eq!((state.purged, ids(&state)), (Some(LogId::new(1, 0)), vec![(2, 1), (3, 1)]));
    Ok(())
}

#[tokio::test]
async fn real_zeros_in_the_last_entry_are_accepted() -> Result {
    let folder = tempfile::tempdir()?;
    filled(folder.path()).await?;
    real::cut(&folder.path().join("log"), 10);
    real::add_zeros(&folder.path().join("log"), 10);
    let state = open(folder.path())?.read().await?;
    assert!(state.entries[2].data.ends_with(&[0; 9]));
    Ok(())
}
