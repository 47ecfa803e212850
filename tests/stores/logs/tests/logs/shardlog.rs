//! A log in packs, which grow by appends.

use std::fs;
use std::path::Path;

use shardlog::{ShardLog, ShardLogConfig};
use sim_tokio::stores::Survives::{Nothing, PowerLoss};
use sim_tokio::stores::{Result, Store};

use crate::{expect, lose};

fn open(folder: &Path) -> Result<ShardLog> {
    let mut config = ShardLogConfig::new(folder);
    config.target_pack_bytes = 8_192;
    config.max_record_bytes = 6_000;
    Ok(ShardLog::open(config)?)
}

fn records(log: &mut ShardLog) -> Result<Vec<Vec<u8>>> {
    let Some((first, _)) = log.bounds()? else { return Ok(Vec::new()) };
    Ok(log.read_from(first, 1 << 20, 100)?.iter().map(|record| record.payload.to_vec()).collect())
}

fn append(log: &mut ShardLog, records: Vec<Vec<u8>>, is_durable: bool) -> Result {
    let next = log.bounds()?.map_or(0, |bounds| bounds.1);
    log.append_group(next, &Vec::from_iter(records.into_iter().map(Into::into)), is_durable)?;
    Ok(())
}

fn store() -> Store<ShardLog> {
    Store::new(async |folder| open(folder), async |log| records(log))
        .op("append_durable", PowerLoss, async |log, call| append(log, vec![call.bytes()], true))
        .op("append", Nothing, async |log, call| append(log, vec![call.bytes()], false))
        .op("append_two_durable", PowerLoss, async |log, call| {
            append(log, vec![call.bytes(), call.bytes()], true)
        })
        .not_atomic()
        .op("sync", PowerLoss, async |log, _| Ok(log.sync()?))
        .op("seal", Nothing, async |log, _| Ok(log.seal()?))
        .op("compact_before", Nothing, async |log, call| {
            // The last record stays, since the next sequence number follows from it.
            let last = log.bounds()?.map_or(0, |bounds| bounds.1 - 1);
            Ok(log.compact_before(call.choose(0..=last))?)
        })
        .not_atomic()
}

#[sim_tokio::test]
fn a_torn_tail_stops_recovery() {
    let story = "
        call 1: store.append_durable(20 bytes)
        call 2: store.append_durable(5000 bytes)
        lose power";
    expect(store().replay(story), "does not open: corrupt storage");
}

#[test]
fn natively_a_torn_tail_stops_recovery() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let mut log = open(folder)?;
    append(&mut log, vec![vec![1; 20]], true)?;
    append(&mut log, vec![vec![2; 5_000]], false)?;
    let pack = log.active_path().to_owned();
    drop(log);

    lose(&pack, 4_096..fs::metadata(&pack)?.len())?;
    assert!(open(folder).is_err_and(|error| error.to_string().contains("extent checksum mismatch")));
    Ok(())
}
