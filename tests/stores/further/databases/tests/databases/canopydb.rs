use canopydb::{Database, Error, Tree};
use std::path::Path;

use checks::{expect_fault, real};
use sim_tokio::stores::Survives::{Kill, Nothing, PowerLoss};
use sim_tokio::stores::{Result, Store};

use crate::KEYS;

fn contents(db: &Database) -> Result<Vec<(Vec<u8>, Vec<u8>)>> {
    let tx = db.begin_read()?;
    let Some(tree) = tx.get_tree(b"tree")? else { return Ok(Vec::new()) };
    tree.iter()?.map(|pair| Ok(pair.map(|(key, value)| (key.to_vec(), value.to_vec()))?)).collect()
}

fn commit<T>(db: &Database, syncs: bool, change: impl FnOnce(&mut Tree<'_>) -> Result<T, Error>) -> Result {
    let tx = db.begin_write()?;
    change(&mut tx.get_or_create_tree(b"tree")?)?;
    tx.commit_with(syncs)?;
    Ok(())
}

fn store() -> Store<Database> {
    Store::new(async |folder| Ok(Database::new(folder)?), async |db| contents(db))
        .op("insert", Kill, async |db, call| {
            commit(db, false, |tree| tree.insert(call.choose(KEYS).as_bytes(), &call.bytes()))
        })
        .op("insert_and_sync", PowerLoss, async |db, call| {
            commit(db, true, |tree| tree.insert(call.choose(KEYS).as_bytes(), &call.bytes()))
        })
        .op("delete", Kill, async |db, call| {
            commit(db, false, |tree| tree.delete(call.choose(KEYS).as_bytes()))
        })
        .op("sync", PowerLoss, async |db, _| Ok(db.sync()?))
        .op("checkpoint", PowerLoss, async |db, _| Ok(db.checkpoint()?))
        .op("compact", Nothing, async |db, _| Ok(db.compact()?))
}

#[sim_tokio::test]
fn a_kill_within_a_compaction_prevents_open() {
    let story = r#"store.insert("c", 100 bytes); store.checkpoint(); store.compact(); kill"#;
    expect_fault(store(), story, "Data file is smaller than expected");
}

/// Its folder has a random name, and threads of its own make the syncs. So each sync is tried in turn.
#[tokio::test]
async fn real_kill_within_a_compaction_prevents_open() {
    let work = async |folder: &Path| {
        let db = Database::new(folder)?;
        commit(&db, false, |tree| tree.insert(b"c", &[1; 100]))?;
        db.checkpoint()?;
        db.compact()?;
        Ok(db)
    };
    for nth in 1.. {
        let folder = real::killed_before(nth, "fdatasync", "", work).await;
        if Database::new(folder.path())
            .is_err_and(|error| error.to_string().contains("smaller than expected"))
        {
            break;
        }
    }
}

#[sim_tokio::test]
#[ignore = "a search, which fails"]
fn search() {
    store().run();
}
