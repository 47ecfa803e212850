//! A cache that only promises to survive a restart.

use std::fs;
use std::path::Path;
use std::time::Duration;

use cache_ro::{Cache, CacheConfig};
use sim_tokio::stores::Survives::{Kill, Nothing};
use sim_tokio::stores::{Result, Store};

use crate::{KEYS, expect, pairs};

const DAY: Duration = Duration::from_secs(86_400);

fn open(folder: &Path) -> Result<Cache> {
    Cache::new(CacheConfig {
        dir_path: folder.display().to_string(),
        hash_prefix_length: 1,
        ..CacheConfig::default()
    })
}

fn store() -> Store<Cache> {
    Store::new(async |folder| open(folder), async |cache| pairs(|key| Ok(cache.get::<String>(key))))
        .op("set", Nothing, async |cache, call| cache.set(call.choose(KEYS), call.text(), DAY))
        .op("remove", Nothing, async |cache, call| cache.remove(call.choose(KEYS)))
        .op("clear", Nothing, async |cache, _| cache.clear())
        .not_atomic()
        .close(Kill, async |_| {
            Cache::drop();
            Ok(())
        })
}

#[sim_tokio::test]
fn a_kill_within_set_stops_recovery() {
    let story = "
        call 1: store.set(\"a\", 20 bytes)
        kill";
    expect(store().replay(story), "does not open");
}

#[test]
fn natively_a_kill_within_set_stops_recovery() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    // `set` creates or truncates this file before it writes.
    fs::write(folder.join("cache_c.bin"), "")?;
    assert!(open(folder).is_err_and(|error| error.to_string().contains("UnexpectedEnd")));
    Ok(())
}
