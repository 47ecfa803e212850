//! The log store of mocra-cluster, declared from its documentation. It needs the openraft of this workspace, with `storage-v2`.

#[path = "../../further/checks/src/real.rs"]
#[allow(dead_code, reason = "the stores of that workspace use the rest")]
mod real;

use std::path::Path;

use mocra_cluster::raft_log_store::RedbLogStore;
use sim_tokio::stores::{Result, Store};
use support::expect_fault;

fn open(folder: &Path) -> Result<RedbLogStore> {
    Ok(RedbLogStore::open(folder.join("log"))?)
}

fn store() -> Store<RedbLogStore> {
    Store::raft_log(async |folder| open(folder))
}

#[sim_tokio::test]
fn a_kill_during_creation_prevents_open() {
    let story = expect_fault(store().seeds(1), "crash during creation");
    assert!(story.contains("invalid data, after a kill"), "{story}");
}

#[sim_tokio::test]
fn passes_after_its_creation() {
    store().known_failure("crash during creation").seeds(4).run();
}

#[tokio::test]
async fn real_kill_during_creation_prevents_open() {
    let folder = real::killed_before(1, "fdatasync", "log", async |folder| open(folder)).await;
    assert!(open(folder.path()).err().unwrap().to_string().contains("invalid data"));
}
