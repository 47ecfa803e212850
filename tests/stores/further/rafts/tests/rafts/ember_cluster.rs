use std::path::Path;
use std::sync::Arc;

use checks::{expect_fault, real};
use ember_cluster::{RaftStorage, TypeConfig};
use openraft::storage::Adaptor;
use sim_tokio::stores::raft::{RaftLog, Vote};
use sim_tokio::stores::{Result, Store};

use crate::entries;

type Log = Adaptor<TypeConfig, Arc<RaftStorage>>;

fn open(folder: &Path) -> Result<Log> {
    Ok(Adaptor::new(RaftStorage::open(folder.to_owned())?.0).0)
}

fn store() -> Store<Log> {
    Store::raft_log(async |folder| open(folder))
}

#[sim_tokio::test]
fn an_append_is_lost() {
    let story = "store.vote(); close; start again; store.append(1 entry, 20 bytes); lose power";
    expect_fault(store(), story, "broken log: lost entry");
}

#[sim_tokio::test]
fn a_vote_is_lost() {
    let story = "store.vote(); lose power";
    expect_fault(store(), story, "broken log: lost vote");
}

#[sim_tokio::test]
fn a_kill_during_creation_prevents_a_later_open() {
    let story = "kill; store.append(1 entry, 20 bytes); close; start again";
    expect_fault(store(), story, "invalid magic bytes");
}

#[tokio::test]
async fn real_append_does_not_sync() {
    let trace = real::traced(async |folder| open(folder)?.append(entries(0..=0, 1, 20)).await).await;
    real::assert_no_sync_after(&trace, "write(", "raft-log");
}

#[tokio::test]
async fn real_vote_does_not_sync_its_rename() {
    let trace = real::traced(async |folder| open(folder)?.save_vote(Vote::new(1, 1)).await).await;
    real::assert_no_sync_after(&trace, "rename", "raft-meta");
}

#[tokio::test]
async fn real_kill_during_creation_leaves_a_log_without_a_header() -> Result {
    let folder = real::killed_before(1, "write", "raft-log", async |folder| open(folder)).await;
    open(folder.path())?.append(entries(0..=0, 1, 20)).await?;
    assert_eq!(open(folder.path()).err().unwrap().to_string(), "invalid magic bytes in raft-log");
    Ok(())
}
