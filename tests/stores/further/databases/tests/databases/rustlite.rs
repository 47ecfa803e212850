use std::path::Path;

use checks::{expect_fault, real};
use rustlite::{Database, StorageConfig, SyncMode};
use sim_tokio::stores::Survives::PowerLoss;
use sim_tokio::stores::{Result, Store};

use crate::KEYS;

fn open(folder: &Path) -> Result<Database> {
    let config =
        StorageConfig { memtable_size: 4_096, sync_mode: SyncMode::Sync, ..StorageConfig::default() };
    Ok(Database::open_with_config(folder, config)?)
}

fn contents(db: &Database) -> Result<Vec<(&'static str, Vec<u8>)>> {
    let mut all = Vec::new();
    for key in KEYS {
        all.extend(db.get(key.as_bytes())?.map(|value| (key, value)));
    }
    Ok(all)
}

fn store() -> Store<Database> {
    Store::new(async |folder| open(folder), async |db| contents(db))
        .op("put", PowerLoss, async |db, call| Ok(db.put(call.choose(KEYS).as_bytes(), &call.bytes())?))
        .op("delete", PowerLoss, async |db, call| Ok(db.delete(call.choose(KEYS).as_bytes())?))
        .op("sync", PowerLoss, async |db, _| Ok(db.sync()?))
}

/// Transactions have reads of their own.
fn transactions() -> Store<Database> {
    Store::new(async |folder| open(folder), async |db| Ok(db.begin()?.scan(b"")?)).op(
        "commit",
        PowerLoss,
        async |db, call| {
            let mut transaction = db.begin()?;
            transaction.put(call.choose(KEYS).into(), call.bytes())?;
            Ok(transaction.commit()?)
        },
    )
}

/// Without tables, whose reads are stale.
fn only_wal() -> Store<Database> {
    Store::new(async |folder| Ok(Database::open(folder)?), async |db| contents(db))
        .op("put", PowerLoss, async |db, call| Ok(db.put(call.choose(KEYS).as_bytes(), &call.bytes())?))
        .op("delete", PowerLoss, async |db, call| Ok(db.delete(call.choose(KEYS).as_bytes())?))
}

#[sim_tokio::test]
fn a_restart_changes_a_stale_value() {
    let story = r#"store.put("b", 5000 bytes); store.put("b", 5000 bytes); close; start again"#;
    expect_fault(store(), story, "Without the restart, the store has");
}

#[sim_tokio::test]
fn a_transaction_is_lost() {
    let story = r#"store.commit("a", 20 bytes); close; start again"#;
    expect_fault(transactions(), story, "lost call: commit");
}

#[sim_tokio::test]
fn a_kill_during_creation_prevents_open() {
    let story = "kill";
    expect_fault(store(), story, "crash during creation");
}

#[sim_tokio::test]
fn puts_behind_a_torn_record_are_lost() {
    let story = r#"store.put("a", 20 bytes); store.delete("a"); lose power; store.put("a", 20 bytes); kill"#;
    expect_fault(only_wal(), story, "lost call: put");
}

const WAL: &str = "wal/wal-0000000000000000.log";

#[test]
fn real_get_reads_the_oldest_table() -> Result {
    let folder = tempfile::tempdir()?;
    let db = Database::open(folder.path())?;
    for value in [b"old", b"new"] {
        db.put(b"a", value)?;
        db.sync()?;
        // Tables are named after their millisecond.
        std::thread::sleep(std::time::Duration::from_millis(2));
    }
    assert_eq!(contents(&db)?, [("a", b"old".into())]);
    Ok(())
}

#[test]
fn real_transactions_are_not_stored() -> Result {
    let folder = tempfile::tempdir()?;
    let db = Database::open(folder.path())?;
    let mut transaction = db.begin()?;
    transaction.put(b"a".into(), b"value".into())?;
    transaction.commit()?;
    db.sync()?;
    drop(db);

    let db = Database::open(folder.path())?;
    assert_eq!((db.begin()?.get(b"a")?, db.get(b"a")?), (None, None));
    Ok(())
}

#[tokio::test]
async fn real_kill_within_the_header_prevents_open() {
    let folder = real::killed_before(2, "write", WAL, async |folder| open(folder)).await;
    assert!(open(folder.path()).err().unwrap().to_string().contains("Record length too large"));
}

#[test]
fn real_puts_behind_a_torn_record_are_lost() -> Result {
    let folder = tempfile::tempdir()?;
    open(folder.path())?.put(b"a", &[1; 1_000])?;
    real::cut(&folder.path().join(WAL), 500);
    open(folder.path())?.put(b"b", b"value")?;
    assert_eq!(contents(&open(folder.path())?)?, []);
    Ok(())
}
