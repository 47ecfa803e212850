use hiqlite_wal::{LogStore, LogSync};
use sim_tokio::stores::Store;
use support::expect_fault;

openraft::declare_raft_types!(pub Types: D = String, R = (), SnapshotData = std::io::Cursor<Vec<u8>>);

#[sim_tokio::test]
fn hiqlite_wal_brings_a_truncated_entry_back_after_a_kill() {
    let store = Store::raft_log(async |folder| {
        Ok(LogStore::<Types>::start(folder.display().to_string(), LogSync::Immediate, 16_384).await?)
    });
    assert!(expect_fault(store, "broken log: stale entry, after a kill").contains("truncates from entry"));
}
