//! A log whose thread hands full segments to the storage behind it.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use okaywal::{Configuration, Entry, EntryId, LogManager, SegmentReader, WriteAheadLog};
use sim_tokio::stores::Survives::{Nothing, PowerLoss};
use sim_tokio::stores::{Result, Store};

use crate::{expect, lose};

/// The storage behind the log. It has the chunks of each entry in one string, and a checkpoint appends these to a file.
#[derive(Clone, Debug)]
struct Storage {
    file: PathBuf,
    entries: Arc<Mutex<BTreeSet<String>>>,
}

impl Storage {
    fn add(&self, chunks: &[Vec<u8>]) {
        self.entries.lock().unwrap().insert(line(chunks));
    }
}

fn line(chunks: &[Vec<u8>]) -> String {
    String::from_utf8_lossy(&chunks.join(&b'+')).into_owned()
}

impl LogManager for Storage {
    fn recover(&mut self, entry: &mut Entry<'_>) -> io::Result<()> {
        if let Some(chunks) = entry.read_all_chunks()? {
            self.add(&chunks);
        }
        Ok(())
    }

    fn checkpoint_to(&mut self, _: EntryId, reader: &mut SegmentReader, _: &WriteAheadLog) -> io::Result<()> {
        let mut text = fs::read_to_string(&self.file).unwrap_or_default();
        while let Some(mut entry) = reader.read_entry()? {
            if let Some(chunks) = entry.read_all_chunks()? {
                text += &(line(&chunks) + "\n");
            }
        }
        let temporary = self.file.with_extension("new");
        let mut file = File::create(&temporary)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(temporary, &self.file)?;
        File::open(self.file.parent().unwrap())?.sync_all()
    }
}

struct Log {
    wal: WriteAheadLog,
    storage: Storage,
}

impl Log {
    fn open(folder: &Path) -> io::Result<Self> {
        let file = folder.join("checkpointed");
        let entries = fs::read_to_string(&file).unwrap_or_default().lines().map(str::to_owned).collect();
        let storage = Storage { file, entries: Arc::new(Mutex::new(entries)) };
        let config = Configuration::default_for(folder.join("wal"))
            .preallocate_bytes(16_384)
            .checkpoint_after_bytes(8_192);
        Ok(Self { wal: config.open(storage.clone())?, storage })
    }

    fn commit(&self, chunks: &[Vec<u8>]) -> io::Result<()> {
        let mut writer = self.wal.begin_entry()?;
        for chunk in chunks {
            writer.write_chunk(chunk)?;
        }
        writer.commit()?;
        self.storage.add(chunks);
        Ok(())
    }

    fn roll_back(&self, chunk: &[u8]) -> io::Result<()> {
        let mut writer = self.wal.begin_entry()?;
        writer.write_chunk(chunk)?;
        writer.rollback()
    }

    fn entries(&self) -> Vec<String> {
        self.storage.entries.lock().unwrap().iter().cloned().collect()
    }
}

fn store() -> Store<Log> {
    Store::new(async |folder| Ok(Log::open(folder)?), async |log| Ok(log.entries()))
        .op("commit", PowerLoss, async |log, call| Ok(log.commit(&[call.bytes()])?))
        .op("commit_two_chunks", PowerLoss, async |log, call| Ok(log.commit(&[call.bytes(), call.bytes()])?))
        .op("rollback", Nothing, async |log, call| Ok(log.roll_back(&call.bytes())?))
        .op("checkpoint_active", Nothing, async |log, _| Ok(log.wal.checkpoint_active()?))
        .close(Nothing, async |log| Ok(log.wal.shutdown()?))
}

#[sim_tokio::test]
fn a_segment_without_a_header_stops_recovery() {
    let story = "
        call 1: store.commit(5000 bytes)
        call 2: store.commit(5000 bytes)
        kill";
    expect(store().replay(story), "does not open");
}

#[test]
fn natively_a_segment_without_a_header_stops_recovery() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let log = Log::open(folder)?;
    log.commit(&[b"a".to_vec()])?;
    log.wal.shutdown()?;

    File::create(folder.join("wal/wal-2"))?;
    assert_eq!(Log::open(folder).err().map(|error| error.kind()), Some(io::ErrorKind::UnexpectedEof));
    Ok(())
}

#[sim_tokio::test]
fn a_torn_entry_stops_recovery() {
    let story = "
        call 1: store.commit(20 bytes)
        call 2: store.commit(5000 bytes)
        lose power";
    expect(store().replay(story), "crc check failed");
}

#[test]
fn natively_a_torn_entry_stops_recovery() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let log = Log::open(folder)?;
    log.commit(&[b"a".to_vec()])?;
    log.commit(&[vec![b'b'; 5_000]])?;
    log.wal.shutdown()?;

    lose(&folder.join("wal/wal-1"), 4_096..8_192)?;
    assert_eq!(Log::open(folder).err().map(|error| error.to_string()).as_deref(), Some("crc check failed"));
    Ok(())
}

#[sim_tokio::test]
fn a_rollback_hides_later_commits() {
    let story = "
        call 1: store.rollback(5000 bytes)
        call 2: store.commit(20 bytes)
        call 3: store.commit(20 bytes)
        close
        start again";
    expect(store().replay(story), "lost call");
}

#[test]
fn natively_a_rollback_hides_later_commits() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let log = Log::open(folder)?;
    log.roll_back(&[b'x'; 5_000])?;
    log.commit(&[b"a".to_vec()])?;
    log.commit(&[b"b".to_vec()])?;
    log.wal.shutdown()?;

    assert_eq!(Log::open(folder)?.entries(), ["a"]);
    Ok(())
}

#[sim_tokio::test]
fn a_checkpoint_of_an_empty_segment_loses_later_commits() {
    let story = "
        call 1: store.checkpoint_active()
        wait 1 s
        call 2: store.commit(20 bytes)
        close
        start again";
    expect(store().replay(story), "lost call");
}

#[test]
fn natively_a_checkpoint_of_an_empty_segment_loses_later_commits() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let log = Log::open(folder)?;
    log.wal.checkpoint_active()?;
    while !folder.join("wal/wal-1-cp").exists() {
        std::thread::yield_now();
    }
    log.commit(&[b"a".to_vec()])?;
    log.wal.shutdown()?;

    assert!(Log::open(folder)?.entries().is_empty());
    Ok(())
}
