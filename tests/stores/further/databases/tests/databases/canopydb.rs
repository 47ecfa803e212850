use canopydb::{Database, Error, Tree};
use checks::expect_fault;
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

#[sim_tokio::test]
#[ignore = "a search, which fails"]
fn search() {
    store().run();
}
