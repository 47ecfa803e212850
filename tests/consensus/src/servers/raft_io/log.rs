//! The log of raft-io: its `MemoryLog`, and a journal with one record for each call that changes it.
//!
//! The calls of `RaftLog` cannot wait. So they are queued, and [`Log::flush`] performs them before any action of their step.

use std::cell::RefCell;

use raft_io::{EntryKind, HardState, LogEntry, MemoryLog, RaftLog, Result, Snapshot};
use serde::{Deserialize, Serialize};

use crate::journal::Journal;
use crate::protocol::{decode, encode};

#[derive(Serialize, Deserialize)]
enum Record {
    Entry { term: u64, index: u64, is_config: bool, command: Vec<u8> },
    Truncated { from: u64 },
    HardState { term: u64, voted_for: Option<u64> },
    Snapshot { index: u64, term: u64, config: Vec<u64>, data: Vec<u8> },
}

enum Call {
    Write(Vec<u8>),
    Sync,
}

pub struct Log {
    memory: MemoryLog,
    journal: Journal,
    queued: RefCell<Vec<Call>>,
}

impl Log {
    pub async fn open() -> anyhow::Result<Self> {
        let (journal, records) = Journal::open().await?;
        let mut log = Self { memory: MemoryLog::new(), journal, queued: RefCell::default() };
        records.iter().try_for_each(|record| log.remember(decode(record)))?;
        Ok(log)
    }

    pub async fn flush(&self) -> std::io::Result<()> {
        for call in self.queued.take() {
            match call {
                Call::Write(record) => self.journal.append(&record).await?,
                Call::Sync => self.journal.sync().await?,
            }
        }
        Ok(())
    }

    fn write(&mut self, record: Record) -> Result<()> {
        self.queued.get_mut().push(Call::Write(encode(&record)));
        self.remember(record)
    }

    fn remember(&mut self, record: Record) -> Result<()> {
        match record {
            Record::Entry { term, index, is_config, command } => {
                let kind = if is_config { EntryKind::Config } else { EntryKind::Normal };
                self.memory.append(&[LogEntry { term, index, kind, command }])
            }
            Record::Truncated { from } => self.memory.truncate(from),
            Record::HardState { term, voted_for } => {
                self.memory.set_hard_state(HardState { term, voted_for })
            }
            Record::Snapshot { index, term, config, data } => {
                self.memory.apply_snapshot(&Snapshot { index, term, config, data })
            }
        }
    }
}

impl RaftLog for Log {
    fn append(&mut self, entries: &[LogEntry]) -> Result<()> {
        entries.iter().cloned().try_for_each(|LogEntry { term, index, kind, command }| {
            self.write(Record::Entry { term, index, is_config: kind == EntryKind::Config, command })
        })
    }

    fn truncate(&mut self, from: u64) -> Result<()> {
        self.write(Record::Truncated { from })
    }

    fn set_hard_state(&mut self, HardState { term, voted_for }: HardState) -> Result<()> {
        self.write(Record::HardState { term, voted_for })
    }

    fn apply_snapshot(&mut self, snapshot: &Snapshot) -> Result<()> {
        let Snapshot { index, term, config, data } = snapshot.clone();
        self.write(Record::Snapshot { index, term, config, data })
    }

    fn sync(&mut self) -> Result<()> {
        self.queued.get_mut().push(Call::Sync);
        Ok(())
    }

    fn last_index(&self) -> u64 {
        self.memory.last_index()
    }

    fn last_term(&self) -> u64 {
        self.memory.last_term()
    }

    fn term_at(&self, index: u64) -> Option<u64> {
        self.memory.term_at(index)
    }

    fn entry(&self, index: u64) -> Option<LogEntry> {
        self.memory.entry(index)
    }

    fn hard_state(&self) -> HardState {
        self.memory.hard_state()
    }

    fn snapshot_index(&self) -> u64 {
        self.memory.snapshot_index()
    }

    fn snapshot(&self) -> Option<Snapshot> {
        self.memory.snapshot()
    }
}
