use std::path::Path;

use checks::{expect_fault, real};
use rusty_leveldb::{DB, LdbIterator, Options, WriteBatch};
use sim_tokio::stores::Survives::{self, Nothing};
use sim_tokio::stores::{Result, Store};

use crate::KEYS;

fn open(folder: &Path) -> Result<DB> {
    Ok(DB::open(folder, Options { write_buffer_size: 4_096, ..Options::default() })?)
}

fn contents(db: &mut DB) -> Result<Vec<(Vec<u8>, Vec<u8>)>> {
    let mut pairs = db.new_iter()?;
    Ok(std::iter::from_fn(|| pairs.next()).collect())
}

/// `on_disk` is what the documentation's "stored on disk" is taken to mean.
fn store(on_disk: Survives) -> Store<DB> {
    Store::new(async |folder| open(folder), async |db| contents(db))
        .op("put", Nothing, async |db, call| Ok(db.put(call.choose(KEYS).as_bytes(), &call.bytes())?))
        .op("delete", Nothing, async |db, call| Ok(db.delete(call.choose(KEYS).as_bytes())?))
        .op("flush", on_disk, async |db, _| Ok(db.flush()?))
        .op("write", on_disk, async |db, call| {
            let mut batch = WriteBatch::default();
            batch.put(call.choose(KEYS).as_bytes(), &call.bytes());
            batch.put(b"d", &call.bytes());
            Ok(db.write(batch, true)?)
        })
        .op("compact_range", Nothing, async |db, _| Ok(db.compact_range(b"a", b"z")?))
        .close(on_disk, async |mut db| Ok(db.close()?))
}

#[sim_tokio::test]
fn a_synced_write_is_lost() {
    let story = r#"store.write("a", 20 bytes, 20 bytes); lose power"#;
    expect_fault(store(Survives::PowerLoss), story, "after a power loss");
}

#[sim_tokio::test]
fn a_torn_manifest_loses_flushed_keys() {
    let story = r#"store.put("a", 20 bytes); store.flush(); store.compact_range(); kill; kill"#;
    expect_fault(store(Survives::Kill), story, "lost call: put, after a kill");
}

#[tokio::test]
async fn real_flush_and_close_sync_nothing() {
    let work = async |folder: &Path| {
        let mut db = open(folder)?;
        db.put(b"a", b"value")?;
        db.flush()?;
        Ok(db.close()?)
    };
    real::assert_no_sync_after(&real::traced(work).await, "write(", ".log");
}

#[tokio::test]
async fn real_recovery_appends_to_a_torn_manifest() -> Result {
    let work = async |folder: &Path| {
        let mut db = open(folder)?;
        db.put(b"a", b"value")?;
        db.flush()?;
        Ok(db.compact_range(b"a", b"z")?)
    };
    // A record takes four writes, and the compaction writes the second record.
    let folder = real::killed_before(7, "write", "MANIFEST-000001", work).await;
    assert_eq!(contents(&mut open(folder.path())?)?.len(), 1);
    assert_eq!(contents(&mut open(folder.path())?)?, []);
    Ok(())
}
