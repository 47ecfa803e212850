//! One append-only file of JSON lines.
use crate::{raft::Entry, simulation::Bug};
use oracles::sim_io::fs;
use serde::{Deserialize, Serialize};
use std::io;

#[derive(Clone, Serialize, Deserialize)]
pub enum Record {
    Vote(u64, Option<u16>),
    /// Replaces the entry at this index, and removes all later ones.
    Entry(usize, Entry),
}

pub struct Storage {
    file: fs::File,
    len: u64,
    pending: Vec<u8>,
}

impl Storage {
    pub async fn open(bug: Bug) -> io::Result<(Self, Vec<Record>)> {
        let file = fs::File::options().read(true).write(true).create(true).open("wal").await?;
        fs::sync_dir("/").await?;
        let (mut records, mut len) = (Vec::new(), 0);
        for line in fs::read("wal").await?.split_inclusive(|byte| *byte == b'\n') {
            let Some(Ok(record)) = line.strip_suffix(b"\n").map(serde_json::from_slice) else { break };
            records.push(record);
            len += line.len() as u64;
        }
        file.set_len(len).await?;
        if bug != Bug::NoSyncAtStart {
            file.sync_all().await?;
        }
        Ok((Self { file, len, pending: Vec::new() }, records))
    }

    pub fn add(&mut self, record: &Record) {
        serde_json::to_writer(&mut self.pending, record).unwrap();
        self.pending.push(b'\n');
    }

    pub async fn flush(&mut self) -> io::Result<()> {
        if !self.pending.is_empty() {
            self.file.write_all_at(&self.pending, self.len).await?;
            self.file.sync_data().await?;
            self.len += self.pending.len() as u64;
            self.pending.clear();
        }
        Ok(())
    }
}
