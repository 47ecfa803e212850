//! Five logs, five queues and five caches, declared from their documentation.
//!
//! Each fault has a test in the simulator, and one named `natively_..` that confirms it with real files.

mod okaywal;
mod walrus;
mod open_wal;
mod seglog;
mod shardlog;
mod yaque;
mod mmap_vecdeque;
mod persistent_queue;
mod pamoja;
mod elasticq;
mod cached;
mod kismet;
mod dex;
mod cassadilia;
mod cache_ro;

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use sim_tokio::stores::{Result, Store};

const KEYS: [&str; 3] = ["a", "b", "c"];

/// The keys that have a value, each with that value.
fn pairs<T>(mut get: impl FnMut(&str) -> Result<Option<T>>) -> Result<Vec<(&'static str, T)>> {
    KEYS.into_iter().filter_map(|key| get(key).map(|value| Some((key, value?))).transpose()).collect()
}

/// Syncs all files and folders below `path`.
fn sync_tree(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        fs::read_dir(path)?.try_for_each(|entry| sync_tree(&entry?.path()))?;
    }
    File::open(path)?.sync_all()
}

/// `store` does not pass, and its report contains `text`.
#[track_caller]
fn expect<S: 'static>(store: Store<S>, text: &str) {
    let payload = catch_unwind(AssertUnwindSafe(|| store.run())).expect_err("the store must not pass");
    let report: Box<String> = payload.downcast().expect("a report is text");
    assert!(report.contains(text), "expected `{text}`");
}

/// Zeroes `bytes` of a file, as a power loss does to new bytes that were not synced.
fn lose(path: &Path, bytes: Range<u64>) -> io::Result<()> {
    let zeros = vec![0; (bytes.end - bytes.start) as usize];
    File::options().write(true).open(path)?.write_all_at(&zeros, bytes.start)
}

fn set_len(path: &Path, length_bytes: u64) -> io::Result<()> {
    File::options().write(true).open(path)?.set_len(length_bytes)
}
