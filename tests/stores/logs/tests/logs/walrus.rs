//! A log with topics, whose thread always sets up an io_uring.

use std::path::Path;
use std::{env, io};

use sim_tokio::stores::Store;
use sim_tokio::stores::Survives::{Kill, PowerLoss};
use walrus_rust::{FsyncSchedule, ReadConsistency, Walrus};

use crate::expect;

fn open(folder: &Path) -> io::Result<Walrus> {
    // SAFETY: each test has a process of its own, in which no other thread uses the environment now.
    unsafe {
        env::set_var("WALRUS_DATA_DIR", folder);
        env::set_var("WALRUS_QUIET", "1");
    }
    Walrus::with_consistency_and_schedule(ReadConsistency::StrictlyAtOnce, FsyncSchedule::SyncEach)
}

fn unread(wal: &Walrus) -> io::Result<Vec<Vec<u8>>> {
    Ok(wal.batch_read_for_topic("t", 1 << 20, false)?.into_iter().map(|entry| entry.data).collect())
}

fn store() -> Store<Walrus> {
    Store::new(async |folder| Ok(open(folder)?), async |wal| Ok(unread(wal)?))
        .op("append", PowerLoss, async |wal, call| Ok(wal.append_for_topic("t", &call.bytes())?))
        .op("batch_append", PowerLoss, async |wal, call| {
            Ok(wal.batch_append_for_topic("t", &[&call.bytes(), &call.bytes()])?)
        })
        .op("read_next", Kill, async |wal, _| Ok(wal.read_next("t", true)?))
}

#[sim_tokio::test]
fn cannot_be_judged() {
    expect(store(), "not simulated: io_uring_setup");
}
