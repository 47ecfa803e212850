//! The store for openraft of the tutorial (`start/stores.md`), with its bug and without.

mod file_log;

use sim_tokio::stores::Store;
use support::expect_fault;

use self::file_log::FileLog;

#[sim_tokio::test]
fn the_correct_store_passes() {
    Store::raft_log(async |folder| Ok(FileLog::open_correct(folder)?)).run();
}

#[sim_tokio::test]
fn a_vote_without_a_sync_is_lost() {
    let story = expect_fault(Store::raft_log(async |folder| Ok(FileLog::open(folder)?)), "lost vote");
    let tutorial = include_str!("../../../../../sim-io/docs/start/stores.md");
    for words in [
        "broken log: lost vote, after a power loss",
        "rule: the store has no vote",
        "not synced, and lost: bytes 0..",
    ] {
        assert!(story.contains(words) && tutorial.contains(words), "{words}");
    }
}
