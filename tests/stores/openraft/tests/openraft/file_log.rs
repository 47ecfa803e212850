//! A log store for openraft 0.10: one file of changes as lines of JSON, which a task syncs in the background.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::{Arc, Mutex};

use openraft::alias::{EntryOf, LogIdOf, VoteOf};
use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};

openraft::declare_raft_types!(pub Types: D = String, R = ());

#[derive(Serialize, Deserialize)]
enum Change {
    Vote(VoteOf<Types>),
    Append(EntryOf<Types>),
    Truncate(u64),
    Purge(LogIdOf<Types>),
}

#[derive(Default)]
struct Contents {
    vote: Option<VoteOf<Types>>,
    purged: Option<LogIdOf<Types>>,
    entries: BTreeMap<u64, EntryOf<Types>>,
}

impl Contents {
    fn apply(&mut self, change: Change) {
        match change {
            Change::Vote(vote) => self.vote = Some(vote),
            Change::Append(entry) => drop(self.entries.insert(entry.log_id.index, entry)),
            Change::Truncate(from) => drop(self.entries.split_off(&from)),
            Change::Purge(id) => {
                self.entries = self.entries.split_off(&(id.index + 1));
                self.purged = Some(id);
            }
        }
    }
}

#[derive(Clone)]
pub struct FileLog {
    contents: Arc<Mutex<Contents>>,
    file: Arc<File>,
    /// Each is called after the next sync.
    syncs: mpsc::UnboundedSender<Box<dyn FnOnce() + Send>>,
    /// Without it, the store has the bug of the tutorial.
    syncs_votes: bool,
}

impl FileLog {
    pub fn open(dir: &Path) -> io::Result<Self> {
        Ok(Self { syncs_votes: false, ..Self::open_correct(dir)? })
    }

    pub fn open_correct(dir: &Path) -> io::Result<Self> {
        let mut file = File::options().create(true).read(true).append(true).open(dir.join("log"))?;
        let (mut bytes, mut contents, mut length) = (Vec::new(), Contents::default(), 0);
        file.read_to_end(&mut bytes)?;
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            let Some(Ok(change)) = line.strip_suffix(b"\n").map(serde_json::from_slice) else { break };
            contents.apply(change);
            length += line.len();
        }
        if length < bytes.len() {
            file.set_len(length as u64)?;
            file.sync_all()?;
        }
        File::open(dir)?.sync_all()?;
        let (file, (tx, mut rx)) = (Arc::new(file), mpsc::unbounded_channel::<Box<dyn FnOnce() + Send>>());
        let (synced, mut waiting) = (file.clone(), Vec::new());
        tokio::spawn(async move {
            while rx.recv_many(&mut waiting, 100).await > 0 {
                let file = synced.clone();
                let Ok(Ok(())) = tokio::task::spawn_blocking(move || file.sync_data()).await else { return };
                waiting.drain(..).for_each(|done| done());
            }
        });
        Ok(Self { contents: Arc::new(Mutex::new(contents)), file, syncs: tx, syncs_votes: true })
    }

    fn write(&self, change: Change) -> io::Result<()> {
        (&*self.file).write_all((serde_json::to_string(&change)? + "\n").as_bytes())?;
        self.contents.lock().unwrap().apply(change);
        Ok(())
    }
}

impl RaftLogReader<Types> for FileLog {
    async fn try_get_log_entries<R: std::ops::RangeBounds<u64> + Send>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<EntryOf<Types>>> {
        Ok(self
            .contents
            .lock()
            .unwrap()
            .entries
            .iter()
            .filter(|it| range.contains(it.0))
            .map(|it| it.1.clone())
            .collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<Types>>> {
        Ok(self.contents.lock().unwrap().vote)
    }
}

impl RaftLogStorage<Types> for FileLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let contents = self.contents.lock().unwrap();
        let last_log_id = contents.entries.values().last().map(RaftEntry::log_id).or(contents.purged);
        Ok(LogState { last_purged_log_id: contents.purged, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> io::Result<()> {
        self.write(Change::Vote(*vote))?;
        if !self.syncs_votes {
            return Ok(());
        }
        let (tx, rx) = oneshot::channel();
        let _ = self.syncs.send(Box::new(move || _ = tx.send(())));
        rx.await.map_err(io::Error::other)
    }

    async fn append<I: IntoIterator<Item = EntryOf<Types>> + Send>(
        &mut self,
        entries: I,
        callback: IOFlushed<Types>,
    ) -> io::Result<()> {
        entries.into_iter().try_for_each(|entry| self.write(Change::Append(entry)))?;
        let _ = self.syncs.send(Box::new(move || callback.io_completed(Ok(()))));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> io::Result<()> {
        self.write(Change::Truncate(last.map_or(0, |last| last.index + 1)))
    }

    async fn purge(&mut self, id: LogIdOf<Types>) -> io::Result<()> {
        self.write(Change::Purge(id))
    }
}
