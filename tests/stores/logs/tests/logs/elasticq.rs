//! A queue in one file.

use std::fs;
use std::path::{Path, PathBuf};

use elasticq::{BufferError, PersistentCircularBuffer, PersistentConfig, SyncMode};
use sim_tokio::stores::Survives::{Nothing, PowerLoss};
use sim_tokio::stores::{Result, Store};

use crate::{expect, lose, set_len};

type Buffer = PersistentCircularBuffer<String>;

fn open(file: &Path) -> Result<Buffer> {
    Ok(Buffer::new(PersistentConfig::new(file).with_sync_mode(SyncMode::EveryWrite))?)
}

/// The buffer can only be read by `pop`, so a copy of it is emptied.
fn items(file: &Path) -> Result<Vec<String>> {
    let copy = file.with_extension("copy");
    fs::write(&copy, fs::read(file)?)?;
    let buffer = Buffer::new(PersistentConfig::new(&copy).with_sync_mode(SyncMode::NoSync))?;
    let items = (0..buffer.len()).map(|_| buffer.pop()).collect::<Result<_, _>>()?;
    drop(buffer);
    fs::remove_file(copy)?;
    Ok(items)
}

fn store() -> Store<(Buffer, PathBuf)> {
    Store::new(
        async |folder| Ok((open(&folder.join("queue"))?, folder.join("queue"))),
        async |(buffer, file)| {
            let items = items(file)?;
            assert_eq!(buffer.len(), items.len(), "the length of the buffer, and that of a copy of its file");
            Ok(items)
        },
    )
    .op("push", PowerLoss, async |(buffer, _), call| Ok(buffer.push(call.text())?))
    .op("pop", PowerLoss, async |(buffer, _), _| match buffer.pop() {
        Ok(_) | Err(BufferError::Empty) => Ok(()),
        Err(error) => Err(error.into()),
    })
    .op("compact", Nothing, async |(buffer, _), _| Ok(buffer.compact()?))
    .op("clear", PowerLoss, async |(buffer, _), _| Ok(buffer.clear()?))
}

#[sim_tokio::test]
fn a_pop_is_never_stored() {
    let story = "
        call 1: store.push(20 bytes)
        call 2: store.pop()";
    expect(store().replay(story), "call fails: read");
}

#[test]
fn natively_a_pop_is_never_stored() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let file = folder.join("queue");
    let buffer = open(&file)?;
    buffer.push("a".to_owned())?;
    buffer.pop()?;
    buffer.sync()?;
    drop(buffer);

    assert_eq!(items(&file)?, ["a"]);
    Ok(())
}

#[sim_tokio::test]
fn a_torn_item_is_delivered() {
    let story = "
        call 1: store.push(1500 bytes)
        call 2: store.push(20 bytes)
        lose power";
    expect(store().replay(story), "wrong contents");
}

#[test]
fn natively_a_torn_item_is_delivered() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let file = folder.join("queue");
    open(&file)?.push("a".repeat(5_000))?;

    lose(&file, 4_096..fs::metadata(&file)?.len())?;
    assert!(open(&file)?.pop()?.ends_with('\0'));
    Ok(())
}

#[test]
fn natively_a_push_after_a_torn_one_is_lost() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let file = folder.join("queue");
    open(&file)?.push("a".repeat(5_000))?;

    // The header of the file, and the first of the two writes of the push.
    set_len(&file, 64 + 4)?;
    open(&file)?.push("b".to_owned())?;
    assert!(open(&file)?.is_empty());
    Ok(())
}

#[sim_tokio::test]
fn a_push_after_a_torn_one_is_lost() {
    let story = "
        call 1: store.push(5000 bytes)
        kill
        call 2: store.push(20 bytes)";
    expect(store().replay(story), "after a kill");
}

#[sim_tokio::test]
fn a_kill_within_clear_stops_recovery() {
    let story = "
        call 1: store.push(20 bytes)
        call 2: store.clear()
        kill";
    expect(store().replay(story), "does not open");
}

#[test]
fn natively_a_kill_within_clear_stops_recovery() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let file = folder.join("queue");
    open(&file)?.push("a".to_owned())?;

    // The two truncations of `clear`, without its write of the header.
    set_len(&file, 0)?;
    set_len(&file, 64)?;
    assert!(open(&file).is_err_and(|error| error.to_string().contains("Invalid file magic")));
    Ok(())
}
