use std::path::Path;
use std::sync::Arc;

use checks::{expect_fault, real};
use openraft::storage::Adaptor;
use openraft_sledstore::{SledStore, TypeConfig};
use sim_tokio::stores::raft::{RaftLog, Vote};
use sim_tokio::stores::{Result, Store};

type Log = Adaptor<TypeConfig, Arc<SledStore>>;

async fn open(folder: &Path) -> Result<Log> {
    Ok(Adaptor::new(SledStore::new(Arc::new(sled::open(folder)?)).await).0)
}

fn store() -> Store<Log> {
    Store::raft_log(async |folder| open(folder).await)
}

#[sim_tokio::test]
fn a_vote_is_lost() {
    expect_fault(store(), "store.vote(); lose power", "lost vote");
}

#[sim_tokio::test]
fn a_kill_within_the_recovery_prevents_open() {
    expect_fault(store(), "store.append(1 entry, 20 bytes); kill; kill", "does not open");
}

#[sim_tokio::test]
fn a_kill_during_creation_prevents_open() {
    expect_fault(store(), "kill", "crash during creation");
}

/// sled only calls `sync_file_range`, which stores neither the name of a file nor its length.
#[tokio::test]
async fn real_vote_is_not_synced() {
    let work = async |folder: &Path| {
        let mut log = open(folder).await?;
        log.save_vote(Vote::new(1, 1)).await?;
        Ok(log)
    };
    real::assert_no_sync_after(&real::traced(work).await, "pwrite", "/db");
}

#[tokio::test]
async fn real_empty_draft_of_a_snapshot_prevents_open() -> Result {
    let work = async |folder: &Path| open(folder).await?.save_vote(Vote::new(1, 1)).await;
    let folder = real::killed_before(1, "sync_file_range", "db", work).await;
    // The recovery creates this file, and then writes it.
    std::fs::write(folder.path().join("snap.0000000000000200.generating"), "")?;
    assert!(sled::open(folder.path()).is_err_and(|error| error.to_string().contains("corrupted data")));
    Ok(())
}

#[tokio::test]
async fn real_kill_during_creation_prevents_open() {
    let folder = real::killed_before(2, "write", "conf", async |folder| open(folder).await).await;
    assert!(sled::open(folder.path()).is_err_and(|error| error.to_string().contains("corrupted data")));
}

#[sim_tokio::test]
#[ignore = "a search, which fails"]
fn search() {
    store().run();
}
