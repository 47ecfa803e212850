//! A cache that may lose any entry, but must not show a part of one. Only the sync of all files promises to survive a power loss.

use std::fs;
use std::io::{self, Write};
use std::path::PathBuf;

use kismet_cache::{Cache, CacheBuilder, CacheHitAction, Key};
use sim_tokio::stores::Store;
use sim_tokio::stores::Survives::{Kill, PowerLoss};

use crate::{KEYS, pairs, sync_tree};

fn key(name: &str) -> Key<'_> {
    Key::new(name, 0, 1)
}

fn store() -> Store<(Cache, PathBuf)> {
    Store::new(
        async |folder| {
            Ok((CacheBuilder::new().plain_writer(folder.join("cache"), 10).take().build(), folder.to_owned()))
        },
        async |(cache, _)| pairs(|name| Ok(cache.get(key(name))?.map(io::read_to_string).transpose()?)),
    )
    .op("set", Kill, async |(cache, folder), call| {
        let name = call.choose(KEYS);
        let file = tempfile::NamedTempFile::new_in(folder)?;
        fs::write(&file, call.bytes())?;
        Ok(cache.set_temp_file(key(name), file)?)
    })
    .not_atomic()
    .op("ensure", Kill, async |(cache, _), call| {
        let name = call.choose(KEYS);
        let value = call.bytes();
        Ok(cache.ensure(key(name), |file| file.write_all(&value))?)
    })
    .not_atomic()
    .op("replace", Kill, async |(cache, _), call| {
        let name = call.choose(KEYS);
        let value = call.bytes();
        Ok(cache.get_or_update(key(name), |_| CacheHitAction::Replace, |file, _| file.write_all(&value))?)
    })
    .not_atomic()
    .op("sync_all_files", PowerLoss, async |(_, folder), _| Ok(sync_tree(folder)?))
}

#[sim_tokio::test]
fn passes() {
    store().seeds(4).run();
}
