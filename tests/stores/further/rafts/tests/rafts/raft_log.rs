use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};

use checks::{expect_fault, real};
use raft_log::Config;
use raft_log::api::raft_log_writer::RaftLogWriter;
use sim_tokio::stores::raft::{Entry, LogId, LogState, RaftLog, Vote};
use sim_tokio::stores::{Result, Store};

use crate::entries;

/// Those of the README.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
struct Types;

impl raft_log::Types for Types {
    type LogId = (u64, u64);
    type LogPayload = String;
    type Vote = (u64, u64);
    type UserData = String;
    type Callback = SyncSender<io::Result<()>>;

    fn log_index(id: &(u64, u64)) -> u64 {
        id.1
    }

    fn payload_size(payload: &String) -> u64 {
        payload.len() as u64
    }
}

struct Log(raft_log::RaftLog<Types>);

fn open(folder: &Path) -> Result<Log> {
    let mut config = Config::new(folder.display());
    config.wal.chunk_max_records = Some(5);
    config.wal.read_buffer_size = Some(4_096);
    Ok(Log(raft_log::RaftLog::open(Arc::new(config))?))
}

impl Log {
    fn flush(&mut self) -> Result {
        let (sender, flushed) = sync_channel(1);
        self.0.flush(true, Some(sender))?;
        Ok(flushed.recv()??)
    }
}

impl RaftLog for Log {
    const FIRST_INDEX: u64 = 0;

    async fn read(&mut self) -> Result<LogState> {
        let plain = |&(term, index): &(u64, u64)| LogId::new(index, term);
        let entries =
            self.0.read(0, u64::MAX).map(|entry| entry.map(|(id, data)| Entry::new(plain(&id), data.into())));
        let found = self.0.log_state();
        let vote = found.vote().map(|&(term, server)| Vote::new(term, server));

        let mut state = LogState::new(vote, found.purged().map(plain), entries.collect::<io::Result<_>>()?);
        state.last = found.last().map(plain);
        state.committed = found.committed().map(|id| id.1);
        Ok(state)
    }

    async fn save_vote(&mut self, vote: Vote) -> Result {
        self.0.save_vote((vote.term, vote.server))?;
        self.flush()
    }

    async fn append(&mut self, entries: Vec<Entry>) -> Result {
        self.begin_append(entries).await?;
        self.flush()
    }

    async fn begin_append(&mut self, entries: Vec<Entry>) -> Result {
        self.0.append(
            entries.iter().map(|it| ((it.id.term, it.id.index), String::from_utf8_lossy(&it.data).into())),
        )?;
        Ok(())
    }

    async fn truncate(&mut self, from: LogId, _: Option<LogId>) -> Result {
        Ok(self.0.truncate(from.index).map(drop)?)
    }

    async fn purge(&mut self, upto: LogId) -> Result {
        Ok(self.0.purge((upto.term, upto.index)).map(drop)?)
    }

    async fn commit(&mut self, upto: LogId) -> Result {
        self.0.commit((upto.term, upto.index))?;
        Ok(self.0.flush(false, None)?)
    }
}

fn store() -> Store<Log> {
    Store::raft_log(async |folder| open(folder))
}

#[sim_tokio::test]
fn zeros_within_the_last_record_prevent_open() {
    let story = "choose schedule = 3; store.append(3 entries, 600 bytes); lose power";
    expect_fault(store(), story, "does not open");
}

#[tokio::test]
async fn real_zeros_within_the_last_record_prevent_open() -> Result {
    let folder = tempfile::tempdir()?;
    open(folder.path())?.append(entries(0..=0, 1, 1_500)).await?;
    let chunk = folder.path().join("r-00_000_000_000_000_000_000.wal");
    let behind_first_sector = chunk.metadata()?.len() - 512;
    real::cut(&chunk, behind_first_sector);
    real::add_zeros(&chunk, behind_first_sector);
    assert!(open(folder.path()).err().unwrap().to_string().contains("checksum mismatch"));
    Ok(())
}
