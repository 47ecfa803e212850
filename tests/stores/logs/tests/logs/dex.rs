//! A cache that never syncs, and must discard damaged entries. Only the sync of all files promises to survive a power loss.

use std::path::PathBuf;

use dex_blob_cache::{BlobCache, BlobCacheConfig};
use sim_tokio::stores::Store;
use sim_tokio::stores::Survives::{Kill, PowerLoss};

use crate::{KEYS, pairs, sync_tree};

fn store() -> Store<(BlobCache, PathBuf)> {
    Store::new(
        async |folder| Ok((BlobCache::open(BlobCacheConfig::new(folder, 1 << 20, 100)?)?, folder.to_owned())),
        async |(cache, _)| pairs(|key| Ok(cache.get(key)?)),
    )
    .op("put", Kill, async |(cache, _), call| {
        let key = call.choose(KEYS);
        let value = call.bytes();
        // Blobs are immutable.
        Ok(cache.get(key)?.is_none() && cache.put(key, &value)?)
    })
    .not_atomic()
    .op("delete", Kill, async |(cache, _), call| Ok(cache.delete(call.choose(KEYS))?))
    .not_atomic()
    .op("delete_all", Kill, async |(cache, _), _| Ok(cache.delete_all()?))
    .not_atomic()
    .op("sync_all_files", PowerLoss, async |(_, folder), _| Ok(sync_tree(folder)?))
    .close(Kill, async |(cache, _)| Ok(cache.close()?))
}

#[sim_tokio::test]
fn passes() {
    store().seeds(4).run();
}
