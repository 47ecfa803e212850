//! A store of blobs, whose index has a log.

use std::fs;
use std::num::NonZeroU64;
use std::path::Path;

use cassadilia::{Cas, Config};
use sim_tokio::stores::Survives::PowerLoss;
use sim_tokio::stores::{Result, Store};

use crate::{KEYS, expect, pairs, set_len};

fn open(folder: &Path) -> Result<Cas<String>> {
    let config = Config {
        num_ops_per_wal: NonZeroU64::new(3).unwrap(),
        pre_create_cas_dirs: false,
        ..Config::default()
    };
    Ok(Cas::open(folder, config)?)
}

fn put(cas: &Cas<String>, key: &str, value: &[u8]) -> Result {
    let mut transaction = cas.put(key.to_owned())?;
    transaction.write(value)?;
    Ok(transaction.finish()?)
}

fn store() -> Store<Cas<String>> {
    Store::new(
        async |folder| open(folder),
        async |cas| pairs(|key| Ok(cas.get(&key.to_owned())?.map(Vec::from))),
    )
    .op("put", PowerLoss, async |cas, call| put(cas, call.choose(KEYS), &call.bytes()))
    .op("remove", PowerLoss, async |cas, call| Ok(cas.remove(&call.choose(KEYS).to_owned())?))
    .op("rename", PowerLoss, async |cas, call| {
        let from = call.choose(KEYS).to_owned();
        let to = call.choose(KEYS).to_owned();
        let is_possible = cas.get_size(&from)?.is_some() && cas.get_size(&to)?.is_none();
        Ok(cas.rename_many(is_possible.then_some((from, to)))?)
    })
    .op("checkpoint", PowerLoss, async |cas, _| Ok(cas.checkpoint()?))
}

#[sim_tokio::test]
fn a_put_after_a_torn_entry_is_lost() {
    let story = "
        call 1: store.put(\"a\", 20 bytes)
        call 2: store.remove(\"a\")
        lose power
        call 3: store.put(\"b\", 20 bytes)
        close
        start again";
    expect(store().replay(story), "lost call: put");
}

#[test]
fn natively_a_put_after_a_torn_entry_is_lost() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    put(&open(folder)?, "a", b"1")?;

    // The log has the length of a second entry, but not its bytes.
    let log = folder.join("0_index.wal");
    set_len(&log, 2 * fs::metadata(&log)?.len())?;
    put(&open(folder)?, "b", b"2")?;
    assert_eq!(open(folder)?.get(&"b".to_owned())?, None);
    Ok(())
}
