//! Logs, a queue and a cache, declared from their documentation. Segments are small, so that a few calls fill them.

use std::path::{Path, PathBuf};

use sim_tokio::stores::Survives::{Kill, Nothing, PowerLoss};
use sim_tokio::stores::{Result, Store};
use support::expect_fault;

fn walogs() -> Store<walogs::Wal> {
    let config = || walogs::WalConfig { max_segment_size: Some(4_000) };
    Store::new(
        async move |folder| Ok(walogs::Wal::open_with_config(folder, config())?),
        async |wal| wal.iter().map(|record| Ok(record?.1)).collect(),
    )
    .op("append", PowerLoss, async |wal, call| Ok(wal.append(&call.bytes())?))
    .op("checkpoint", Nothing, async |wal, call| {
        Ok(wal.checkpoint(walogs::Lsn(call.choose(0..wal.next_lsn().0)))?)
    })
    .not_atomic()
}

#[sim_tokio::test]
fn walogs_passes() {
    walogs().run();
}

#[sim_tokio::test]
fn wal_db_does_not_sync_what_an_earlier_process_has_written() {
    let store = Store::new(
        async |folder| Ok(wal_db::Wal::open_segmented(folder, 4_096)?),
        async |wal| wal.iter()?.map(|record| Ok(record?.into_data())).collect(),
    )
    .op("append", Kill, async |wal, call| Ok(wal.append(&call.bytes())?))
    .op("append_and_sync", PowerLoss, async |wal, call| Ok(wal.append_and_sync(&call.bytes())?))
    .op("sync", PowerLoss, async |wal, _| Ok(wal.sync()?));
    assert!(expect_fault(store, "lost call: append, after a power loss").contains("\n    kill"));
}

#[sim_tokio::test]
fn mrecordlog_never_syncs() {
    let open = async |folder: &Path| {
        let mut log = mrecordlog::MultiRecordLog::open(folder).await?;
        if !log.queue_exists("q") {
            log.create_queue("q").await?;
        }
        Ok(log)
    };
    let store = Store::new(open, async |log| {
        Ok(log.range("q", ..).map_err(|_| "no queue")?.map(|it| it.1.to_vec()).collect())
    })
    .op("append", PowerLoss, async |log, call| Ok(log.append_record("q", None, &call.bytes()[..]).await?))
    .op("truncate", Nothing, async |log, call| Ok(log.truncate("q", call.choose(0..4)).await?));
    expect_fault(store, "lost call: append, after a power loss");
}

#[sim_tokio::test]
fn queue_file_does_not_open_after_a_close() {
    let store = Store::new(
        async |folder| Ok(queue_file::QueueFile::open(folder.join("q"))?),
        async |queue| Ok(queue.iter().collect()),
    )
    .op("add", PowerLoss, async |queue, call| Ok(queue.add(&call.bytes())?))
    .op("add_n", PowerLoss, async |queue, call| Ok(queue.add_n([call.bytes(), call.bytes()])?))
    .op("remove_n", PowerLoss, async |queue, call| Ok(queue.remove_n(call.choose(1..=2))?))
    .op("clear", PowerLoss, async |queue, _| Ok(queue.clear()?));
    expect_fault(store, "does not open");
}

#[sim_tokio::test]
fn cacache_passes() {
    const KEYS: [&str; 3] = ["a", "b", "c"];
    async fn contents(folder: &mut PathBuf) -> Result<Vec<(&'static str, Vec<u8>)>> {
        let mut all = Vec::new();
        for key in KEYS {
            if cacache::metadata(&folder, key).await?.is_some() {
                all.push((key, cacache::read(&folder, key).await?));
            }
        }
        Ok(all)
    }
    Store::new(async |folder| Ok(folder.to_owned()), contents)
        .op("write", Kill, async |folder, call| {
            Ok(cacache::write(folder, call.choose(KEYS), call.bytes()).await?)
        })
        .op("remove", Kill, async |folder, call| Ok(cacache::remove(folder, call.choose(KEYS)).await?))
        .run();
}
