use std::path::Path;

use checks::expect_fault;
use raft::eraftpb::{self, HardState, SnapshotMetadata};
use raft_engine::{Command, Config, Engine, LogBatch, MessageExt, ReadableSize};
use sim_tokio::stores::Survives::Nothing;
use sim_tokio::stores::raft::{Entry, LogId, LogState, RaftLog, Vote};
use sim_tokio::stores::{Result, Store};

use crate::{entries, ids};

const GROUP: u64 = 1;

struct Entries;

impl MessageExt for Entries {
    type Entry = eraftpb::Entry;

    fn index(entry: &eraftpb::Entry) -> u64 {
        entry.index
    }
}

struct Log(Engine);

fn open(folder: &Path) -> Result<Log> {
    Ok(Log(Engine::open(Config {
        dir: folder.display().to_string(),
        target_file_size: ReadableSize::kb(4),
        purge_threshold: ReadableSize::kb(8),
        ..Config::default()
    })?))
}

impl Log {
    fn write(&self, syncs: bool, fill: impl FnOnce(&mut LogBatch) -> raft_engine::Result<()>) -> Result {
        let mut batch = LogBatch::default();
        fill(&mut batch)?;
        self.0.write(&mut batch, syncs)?;
        Ok(())
    }

    fn add(&self, entries: Vec<Entry>, syncs: bool) -> Result {
        let entry = |Entry { id, data, .. }| eraftpb::Entry {
            index: id.index,
            term: id.term,
            data: data.into(),
            ..Default::default()
        };
        self.write(syncs, |batch| {
            batch.add_entries::<Entries>(GROUP, &Vec::from_iter(entries.into_iter().map(entry)))
        })
    }
}

impl RaftLog for Log {
    const TRUNCATES_BY_APPEND: bool = true;

    async fn read(&mut self) -> Result<LogState> {
        let vote = self.0.get_message::<HardState>(GROUP, b"vote")?.map(|it| Vote::new(it.term, it.vote));
        let purged =
            self.0.get_message::<SnapshotMetadata>(GROUP, b"purged")?.map(|it| LogId::new(it.index, it.term));
        let mut found = Vec::new();
        if let Some((first, last)) = self.0.first_index(GROUP).zip(self.0.last_index(GROUP)) {
            self.0.fetch_entries_to::<Entries>(GROUP, first, last + 1, None, &mut found)?;
        }
        let entries = found.iter().map(|it| Entry::new(LogId::new(it.index, it.term), it.data.to_vec()));
        Ok(LogState::new(vote, purged, entries.collect()))
    }

    async fn save_vote(&mut self, vote: Vote) -> Result {
        let state = HardState { term: vote.term, vote: vote.server, ..Default::default() };
        self.write(true, |batch| batch.put_message(GROUP, b"vote".into(), &state))
    }

    async fn append(&mut self, entries: Vec<Entry>) -> Result {
        self.add(entries, true)
    }

    async fn begin_append(&mut self, entries: Vec<Entry>) -> Result {
        self.add(entries, false)
    }

    async fn truncate(&mut self, _: LogId, _: Option<LogId>) -> Result {
        Ok(())
    }

    async fn purge(&mut self, upto: LogId) -> Result {
        let purged = SnapshotMetadata { index: upto.index, term: upto.term, ..Default::default() };
        self.write(true, |batch| {
            batch.add_command(GROUP, Command::Compact { index: upto.index + 1 });
            batch.put_message(GROUP, b"purged".into(), &purged)
        })
    }
}

fn store() -> Store<Log> {
    Store::raft_log(async |folder| open(folder))
        .op("purge_expired_files", Nothing, async |log, _| Ok(log.0.purge_expired_files()?))
}

#[sim_tokio::test]
fn replaced_entries_come_back() {
    let story = "store.append(3 entries, 1500 bytes); store.append(3 entries, 1500 bytes); store.truncate(6 entries, 1 entry, 1500 bytes); lose power; store.install_snapshot(); kill";
    expect_fault(store(), story, "broken log: stale entry");
}

#[tokio::test]
async fn real_replaced_entries_come_back_after_a_compaction_and_a_start() -> Result {
    let folder = tempfile::tempdir()?;
    let mut log = open(folder.path())?;
    log.append(entries(1..=3, 1, 1_500)).await?;
    log.append(entries(4..=6, 1, 1_500)).await?;
    log.append(entries(1..=4, 2, 20)).await?;
    log.purge(LogId::new(4, 2)).await?;
    assert_eq!(ids(&log.read().await?), []);
    drop(log);
    assert_eq!(ids(&open(folder.path())?.read().await?), [(5, 1), (6, 1)]);
    Ok(())
}
