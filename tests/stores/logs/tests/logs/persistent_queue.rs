//! A queue on redb.

use persistent_queue::{Builder, Ends, RedbStore};
use sim_tokio::stores::Survives::PowerLoss;
use sim_tokio::stores::{Result, Store};

use crate::{expect, lose};

fn items(queue: &Ends<RedbStore>) -> Result<Vec<Vec<u8>>> {
    let mut reserved = Vec::new();
    while let Some(item) = queue.1.reserve()? {
        reserved.push(item);
    }
    Ok(reserved.iter().map(|item| item.to_vec()).collect())
}

fn store() -> Store<Ends<RedbStore>> {
    Store::new(
        async |folder| Ok(Builder::new(RedbStore::open(folder.join("queue"))?).open()?),
        async |queue| items(queue),
    )
    .op("push", PowerLoss, async |queue, call| Ok(queue.0.push(&call.bytes())?))
    .op("ack", PowerLoss, async |queue, _| Ok(queue.1.reserve()?.map(|item| item.ack()).transpose()?))
}

#[sim_tokio::test]
fn a_kill_during_creation_stops_recovery() {
    expect(store().replay("kill"), "crash during creation");
}

#[test]
fn natively_a_kill_during_creation_stops_recovery() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let file = folder.join("queue");
    drop(RedbStore::open(&file)?);

    // redb writes its magic number last.
    lose(&file, 0..9)?;
    assert!(RedbStore::open(&file).is_err());
    Ok(())
}
