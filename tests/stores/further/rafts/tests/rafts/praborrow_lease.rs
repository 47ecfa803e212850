use std::path::Path;

use checks::{expect_fault, real};
use praborrow_lease::raft::LogCommand;
use praborrow_lease::{FileStorage, LogEntry, RaftStorage, Snapshot};
use sim_tokio::stores::raft::{Entry, LogId, LogState, RaftLog, Vote};
use sim_tokio::stores::{Result, Store};

struct Log(FileStorage<Vec<u8>>);

fn open(folder: &Path) -> Result<Log> {
    Ok(Log(FileStorage::open(folder.join("log"), None)?))
}

impl RaftLog for Log {
    async fn read(&mut self) -> Result<LogState> {
        let term = self.0.get_term().await?;
        let vote = self.0.get_vote().await?.map(|server| Vote::new(term, server as u64));
        let purged =
            self.0.get_snapshot().await?.map(|it| LogId::new(it.last_included_index, it.last_included_term));
        let mut entries = Vec::new();
        for entry in self.0.get_log().await? {
            let LogEntry { index, term, command: LogCommand::App(data) } = entry? else { Err("no command")? };
            entries.push(Entry::new(LogId::new(index, term), data));
        }

        let mut state = LogState::new(vote, purged, entries);
        let last = self.0.get_last_log_info().await?;
        // "Returns (0, 0) if log is empty."
        state.last = (last.last_index > 0).then(|| LogId::new(last.last_index, last.last_term)).or(purged);
        state.committed = Some(self.0.get_commit_index().await?).filter(|index| *index > 0);
        Ok(state)
    }

    async fn save_vote(&mut self, vote: Vote) -> Result {
        Ok(self.0.set_term_and_vote(vote.term, Some(vote.server.into())).await?)
    }

    async fn append(&mut self, entries: Vec<Entry>) -> Result {
        let entries = entries.into_iter().map(|it| LogEntry::new(it.id.index, it.id.term, it.data));
        Ok(self.0.append_entries(&entries.collect::<Result<Vec<_>, _>>()?).await?)
    }

    async fn truncate(&mut self, from: LogId, _: Option<LogId>) -> Result {
        Ok(self.0.truncate_log(from.index).await?)
    }

    async fn purge(&mut self, upto: LogId) -> Result {
        let snapshot = Snapshot::new(upto.index, upto.term, Vec::new())?;
        if self.0.get_log_entry(upto.index).await?.is_some() {
            Ok(self.0.create_snapshot(snapshot).await?)
        } else {
            Ok(self.0.install_snapshot(snapshot).await?)
        }
    }

    async fn commit(&mut self, upto: LogId) -> Result {
        Ok(self.0.set_commit_index(upto.index).await?)
    }
}

fn store() -> Store<Log> {
    Store::raft_log(async |folder| open(folder))
}

#[sim_tokio::test]
fn a_kill_during_creation_prevents_open() {
    let story = "kill";
    expect_fault(store(), story, "crash during creation");
}

#[sim_tokio::test]
fn passes_after_its_creation() {
    store().known_failure("crash during creation").seeds(4).run();
}

#[tokio::test]
async fn real_kill_during_creation_prevents_open() {
    let folder = real::killed_before(1, "fdatasync", "log", async |folder| open(folder)).await;
    assert!(open(folder.path()).err().unwrap().to_string().contains("invalid data"));
}
