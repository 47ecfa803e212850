//! A cache on redb.

use cached::ConcurrentCached;
use cached::stores::RedbCache;
use sim_tokio::stores::Survives::PowerLoss;
use sim_tokio::stores::{Result, Store};

use crate::{KEYS, expect, lose, pairs};

fn store() -> Store<RedbCache<String, String>> {
    Store::new(
        async |folder| Ok(RedbCache::<String, String>::builder("cache").disk_dir(folder).build()?),
        async |cache| pairs(|key| Ok(cache.cache_get(&key.to_owned())?)),
    )
    .op("set", PowerLoss, async |cache, call| Ok(cache.cache_set(call.choose(KEYS).to_owned(), call.text())?))
    .op("remove", PowerLoss, async |cache, call| Ok(cache.cache_remove(&call.choose(KEYS).to_owned())?))
    .op("clear", PowerLoss, async |cache, _| Ok(cache.cache_clear()?))
}

#[sim_tokio::test]
fn a_kill_during_creation_stops_recovery() {
    expect(store().replay("kill"), "crash during creation");
}

#[test]
fn natively_a_kill_during_creation_stops_recovery() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let open = || RedbCache::<String, String>::builder("cache").disk_dir(folder).build();
    let file = open()?.disk_path().to_owned();

    // redb writes its magic number last.
    lose(&file, 0..9)?;
    assert!(open().is_err());
    Ok(())
}
