//! A log in preallocated segments.

use std::path::Path;

use open_wal::{Lsn, Wal, WalConfig};
use sim_tokio::stores::Survives::{Nothing, PowerLoss};
use sim_tokio::stores::{Result, Store};

use crate::{expect, lose};

const SEGMENT: &str = "00000000000000000001.wal";

fn open(folder: &Path) -> Result<Wal> {
    Ok(Wal::open(folder, WalConfig { segment_size: 8_192, max_record_size: 6_000 })?.0)
}

fn records(wal: &Wal) -> Result<Vec<Vec<u8>>> {
    let mut reader = wal.reader_from(Lsn(0))?;
    let mut records = Vec::new();
    while let Some(record) = reader.next() {
        records.push(record?.1.to_vec());
    }
    Ok(records)
}

fn commit(wal: &mut Wal, records: &[Vec<u8>]) -> open_wal::Result<Lsn> {
    for record in records {
        wal.append(record)?;
    }
    wal.commit()
}

fn store() -> Store<Wal> {
    Store::new(async |folder| open(folder), async |wal| records(wal))
        .op("commit_one", PowerLoss, async |wal, call| Ok(commit(wal, &[call.bytes()])?))
        .op("commit_two", PowerLoss, async |wal, call| Ok(commit(wal, &[call.bytes(), call.bytes()])?))
        .not_atomic()
        .op("checkpoint", Nothing, async |wal, call| {
            Ok(wal.checkpoint(Lsn(call.choose(0..=wal.durable_lsn().0)))?)
        })
        .not_atomic()
}

/// A kill within call 6 can leave a new segment that the reference does not have.
#[sim_tokio::test]
fn a_checkpoint_may_remove_more_after_a_kill() {
    let story = "
        call 1: store.commit_one(5000 bytes)
        call 2: store.commit_one(20 bytes)
        call 3: store.commit_one(20 bytes)
        call 4: store.commit_two(20 bytes, 20 bytes)
        call 5: store.commit_one(20 bytes)
        call 6: store.commit_one(5000 bytes)
        kill
        call 7: store.checkpoint(6)";
    store().replay(story).run();
}

#[sim_tokio::test]
fn a_torn_commit_stops_recovery() {
    let story = "
        call 1: store.commit_one(5000 bytes)
        call 2: store.commit_one(20 bytes)
        call 3: store.commit_two(5000 bytes, 20 bytes)
        lose power";
    expect(store().replay(story), "torn record mid");
}

#[test]
fn natively_a_torn_commit_stops_recovery() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let mut wal = open(folder)?;
    commit(&mut wal, &[vec![1; 20]])?;
    commit(&mut wal, &[vec![2; 5_000], vec![3; 20]])?;
    drop(wal);

    lose(&folder.join(SEGMENT), 4_096..4_608)?;
    assert!(open(folder).is_err_and(|error| error.to_string().contains("torn record mid-log")));
    Ok(())
}

#[sim_tokio::test]
fn a_lost_record_comes_back() {
    let story = "
        choose schedule = 11
        call 1: store.commit_one(600 bytes)
        call 2: store.commit_one(600 bytes)
        call 3: store.commit_one(600 bytes)
        call 4: store.commit_two(600 bytes, 600 bytes)
        lose power
        call 5: store.commit_one(600 bytes)
        close
        start again";
    expect(store().replay(story), "wrong contents");
}

#[test]
fn natively_a_lost_record_comes_back() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let mut wal = open(folder)?;
    commit(&mut wal, &[vec![1; 5_000], vec![2; 20]])?;
    drop(wal);

    // The first page keeps only the header of the segment.
    lose(&folder.join(SEGMENT), 64..4_096)?;
    let mut wal = open(folder)?;
    assert!(records(&wal)?.is_empty());
    commit(&mut wal, &[vec![3; 5_000]])?;
    drop(wal);

    assert_eq!(records(&open(folder)?)?, [vec![3; 5_000], vec![2; 20]]);
    Ok(())
}
