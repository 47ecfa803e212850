use std::path::Path;

use checks::{expect_fault, real};
use commitlog::message::MessageSet;
use commitlog::{CommitLog, LogOptions, ReadLimit};
use sim_tokio::stores::Survives::{self, Nothing};
use sim_tokio::stores::{Result, Store};

fn open(folder: &Path) -> Result<CommitLog> {
    let mut options = LogOptions::new(folder);
    options.segment_max_bytes(8_000).index_max_items(16);
    Ok(CommitLog::new(options)?)
}

fn contents(log: &CommitLog) -> Result<Vec<(u64, Vec<u8>)>> {
    let mut all = Vec::<(u64, Vec<u8>)>::new();
    loop {
        let messages = log.read(all.last().map_or(0, |last| last.0 + 1), ReadLimit::max_bytes(100_000))?;
        if messages.is_empty() {
            return Ok(all);
        }
        all.extend(messages.iter().map(|message| (message.offset(), message.payload().to_vec())));
    }
}

/// `flushed` is what the documentation's "forces a flush" is taken to mean.
fn store(flushed: Survives) -> Store<CommitLog> {
    Store::new(async |folder| open(folder), async |log| contents(log))
        .op("append_msg", Nothing, async |log, call| Ok(log.append_msg(call.bytes())?))
        .op("flush", flushed, async |log, _| Ok(log.flush()?))
        .op("truncate", Nothing, async |log, call| Ok(log.truncate(call.choose(0..3))?))
        .not_atomic()
}

#[sim_tokio::test]
fn a_flushed_message_is_lost() {
    let story = "store.append_msg(20 bytes); store.flush(); lose power";
    expect_fault(store(Survives::PowerLoss), story, "after a power loss");
}

#[sim_tokio::test]
fn a_kill_during_a_new_segment_prevents_open() {
    let story = "store.append_msg(5000 bytes); store.append_msg(5000 bytes); kill";
    expect_fault(store(Survives::Kill), story, "does not open");
}

#[sim_tokio::test]
fn a_kill_within_an_append_doubles_an_offset() {
    let story = "store.append_msg(20 bytes); store.append_msg(20 bytes); kill; store.append_msg(20 bytes)";
    expect_fault(store(Survives::Kill), story, "wrong contents");
}

#[sim_tokio::test]
fn an_append_after_a_truncation_panics() {
    let story = "store.append_msg(5000 bytes); store.append_msg(5000 bytes); store.truncate(0); store.append_msg(20 bytes)";
    expect_fault(store(Survives::Kill), story, "readonly index");
}

#[tokio::test]
async fn real_flush_does_not_sync_the_segment() {
    let work = async |folder: &Path| {
        let mut log = open(folder)?;
        log.append_msg("message")?;
        Ok(log.flush()?)
    };
    real::assert_no_sync_after(&real::traced(work).await, "write(", ".log");
}

#[tokio::test]
async fn real_kill_during_a_new_segment_prevents_open() {
    let work = async |folder: &Path| {
        let mut log = open(folder)?;
        log.append_msg([1; 5_000])?;
        Ok(log.append_msg([2; 5_000])?)
    };
    let folder = real::killed_before(1, "write", "00000000000000000001.log", work).await;
    assert!(open(folder.path()).err().unwrap().to_string().contains("does not contain Version 1 magic"));
}

#[test]
fn real_message_without_its_index_entry_doubles_an_offset() -> Result {
    let folder = tempfile::tempdir()?;
    let index = folder.path().join("00000000000000000000.index");
    open(folder.path())?.append_msg("first")?;
    let before = std::fs::read(&index)?;
    open(folder.path())?.append_msg("interrupted")?;
    // A kill right after the write to the segment leaves this.
    std::fs::write(&index, before)?;

    let mut log = open(folder.path())?;
    log.append_msg("later")?;
    assert_eq!(Vec::from_iter(contents(&log)?.iter().map(|message| message.0)), [0, 1, 1]);
    Ok(())
}

#[test]
#[should_panic = "Attempt to append to readonly index"]
fn real_append_after_a_truncation_into_a_closed_segment_panics() {
    let folder = tempfile::tempdir().unwrap();
    let mut log = open(folder.path()).unwrap();
    log.append_msg([1; 5_000]).unwrap();
    log.append_msg([2; 5_000]).unwrap();
    log.truncate(0).unwrap();
    log.append_msg("later").unwrap();
}

#[test]
#[should_panic = "attempt to subtract with overflow"]
fn real_truncation_of_an_empty_log_panics() {
    let folder = tempfile::tempdir().unwrap();
    open(folder.path()).unwrap().truncate(0).unwrap();
}
