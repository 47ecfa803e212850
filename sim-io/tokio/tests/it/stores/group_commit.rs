//! A log store of a Raft that syncs in the background gets an append during that sync.

use sim_tokio::stores::raft::{Entry, LogId, LogState, RaftLog, Vote};
use sim_tokio::stores::{Result, Store};
use tokio::task::{JoinHandle, spawn_blocking};

use super::expect;
use super::styles::{Changes, Defect};

struct GroupCommit {
    changes: Changes,
    sync: Option<JoinHandle<std::io::Result<()>>>,
    /// The defect: an append relies on a sync that has begun before its write.
    joins_running_sync: bool,
}

impl RaftLog for GroupCommit {
    async fn read(&mut self) -> Result<LogState> {
        self.changes.read().await
    }

    async fn save_vote(&mut self, vote: Vote) -> Result {
        self.changes.save_vote(vote).await
    }

    async fn append(&mut self, entries: Vec<Entry>) -> Result {
        match self.sync.take() {
            Some(sync) if self.joins_running_sync && !sync.is_finished() => {
                self.changes.begin_append(entries).await?;
                Ok(sync.await??)
            }
            _ => self.changes.append(entries).await,
        }
    }

    async fn begin_append(&mut self, entries: Vec<Entry>) -> Result {
        self.changes.begin_append(entries).await?;
        let file = self.changes.file()?;
        self.sync = Some(tokio::spawn(async { spawn_blocking(move || file.sync_data()).await? }));
        Ok(())
    }

    async fn truncate(&mut self, from: LogId, last_kept: Option<LogId>) -> Result {
        self.changes.truncate(from, last_kept).await
    }

    async fn purge(&mut self, upto: LogId) -> Result {
        self.changes.purge(upto).await
    }
}

fn group_commit(joins_running_sync: bool) -> Store<GroupCommit> {
    Store::raft_log(async move |folder| {
        Ok(GroupCommit { changes: Changes::open(folder, Defect::None)?, sync: None, joins_running_sync })
    })
}

#[sim_tokio::test]
fn an_append_that_relies_on_a_running_sync_is_lost() {
    let story = "call 1: store.begin_append()\ncall 2: store.append()\nlose power";
    expect(group_commit(true).replay(story), "lost entry", 2);
    group_commit(false).replay(story).run();
}
