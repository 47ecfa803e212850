use std::env;
use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use checks::{expect_fault, real};
use persy::{ByteVec, OpenOptions, Persy, Transaction, ValueMode};
use sim_tokio::stores::Survives::PowerLoss;
use sim_tokio::stores::{Result, Store};

use crate::KEYS;

fn open(folder: &Path) -> Result<Persy> {
    let db = OpenOptions::new().create(true).open(folder.join("db"))?;
    if !db.exists_segment("records")? {
        commit(&db, |tx| {
            tx.create_segment("records")?;
            Ok(tx.create_index::<String, ByteVec>("index", ValueMode::Replace)?)
        })?;
    }
    Ok(db)
}

fn commit<T>(db: &Persy, change: impl FnOnce(&mut Transaction) -> Result<T>) -> Result {
    let mut tx = db.begin()?;
    change(&mut tx)?;
    Ok(tx.prepare()?.commit()?)
}

fn contents(db: &Persy) -> Result<Vec<(String, Vec<u8>)>> {
    let mut all = Vec::from_iter(db.scan("records")?.map(|(_, record)| (String::new(), record)));
    for (key, values) in db.range::<String, ByteVec, _>("index", ..)? {
        all.extend(values.map(|value| (key.clone(), value.to_vec())));
    }
    all.sort();
    Ok(all)
}

/// Ids need not follow from the calls, so a record is chosen by its bytes.
fn least_record(db: &Persy) -> Result<Option<persy::PersyId>> {
    Ok(db.scan("records")?.min_by(|one, other| one.1.cmp(&other.1)).map(|(id, _)| id))
}

fn store() -> Store<Persy> {
    Store::new(async |folder| open(folder), async |db| contents(db))
        .op("insert", PowerLoss, async |db, call| commit(db, |tx| Ok(tx.insert("records", &call.bytes())?)))
        .op("update", PowerLoss, async |db, call| {
            let Some(id) = least_record(db)? else { return Ok(()) };
            commit(db, |tx| Ok(tx.update("records", &id, &call.bytes())?))
        })
        .op("delete", PowerLoss, async |db, _| {
            let Some(id) = least_record(db)? else { return Ok(()) };
            commit(db, |tx| Ok(tx.delete("records", &id)?))
        })
        .op("put", PowerLoss, async |db, call| {
            commit(db, |tx| Ok(tx.put("index", call.choose(KEYS).to_owned(), ByteVec::new(call.bytes()))?))
        })
        .op("remove", PowerLoss, async |db, call| {
            commit(db, |tx| Ok(tx.remove::<String, ByteVec>("index", call.choose(KEYS).to_owned(), None)?))
        })
}

#[sim_tokio::test]
fn the_recovery_spins_after_a_power_loss() {
    let story = "choose schedule = 3; store.insert(600 bytes); store.update(600 bytes); lose power";
    expect_fault(store(), story, "does not open: hang");
}

#[tokio::test]
async fn real_recovery_spins_without_one_unsynced_page() -> Result {
    let work = async |folder: &Path| {
        let db = open(folder)?;
        commit(&db, |tx| Ok(tx.insert("records", &[1; 600])?))?;
        File::open(folder.join("db"))?.sync_all()?;
        fs::copy(folder.join("db"), folder.join("synced"))?;
        let id = least_record(&db)?.ok_or("no record")?;
        commit(&db, |tx| Ok(tx.update("records", &id, &[2; 600])?))
    };
    let folder = real::killed_before(8, "fsync,fdatasync", "db", work).await;
    let torn = tempfile::tempdir()?;
    let mut bytes = fs::read(folder.path().join("db"))?;
    bytes[2048..2112].copy_from_slice(&fs::read(folder.path().join("synced"))?[2048..2112]);
    fs::write(torn.path().join("db"), bytes)?;

    assert!(opens_in_time(folder.path(), 20)? && !opens_in_time(torn.path(), 3)?);
    Ok(())
}

/// Only a process can be ended while it spins.
fn opens_in_time(folder: &Path, seconds: u32) -> Result<bool> {
    let mut command = Command::new("timeout");
    command.arg(seconds.to_string()).arg(env::current_exe()?).args(["persy::opens", "--exact", "--ignored"]);
    let status = command.env("FOLDER", folder).output()?.status;
    assert!(status.success() || status.code() == Some(124), "{status}");
    Ok(status.success())
}

#[test]
#[ignore = "its caller runs it"]
fn opens() -> Result {
    open(Path::new(&env::var("FOLDER")?)).map(drop)
}

#[sim_tokio::test]
#[ignore = "a search, which fails"]
fn search() {
    store().run();
}
