//! A queue with one file for each record.

use std::fs;
use std::path::PathBuf;

use pamoja_core::Store as _;
use pamoja_sync::FileStore;
use sim_tokio::stores::Survives::{Kill, PowerLoss};
use sim_tokio::stores::{Result, Store};

/// The queue shows only its length and its first record, so the others are read from their files.
async fn contents((queue, folder): &mut (FileStore, PathBuf)) -> Result<Vec<Vec<u8>>> {
    let mut paths: Vec<_> = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<Result<_>>()?;
    paths.sort();
    let records: Vec<_> = paths.iter().map(fs::read).collect::<Result<_, _>>()?;
    assert_eq!(queue.len().await?, records.len());
    assert_eq!(queue.peek().await?.as_ref(), records.first());
    Ok(records)
}

fn store() -> Store<(FileStore, PathBuf)> {
    Store::new(async |folder| Ok((FileStore::open(folder)?, folder.to_owned())), contents)
        .op("append", PowerLoss, async |(queue, _), call| Ok(queue.append(&call.bytes()).await?))
        .op("pop", Kill, async |(queue, _), _| Ok(queue.pop().await?))
}

#[sim_tokio::test]
fn passes() {
    store().seeds(4).run();
}
