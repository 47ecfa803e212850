//! The search finds a violation of safety in each library, and none where the libraries keep their promises.

use std::process::Command;

/// Returns the exit status and the output.
fn campaign(arguments: &str) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_consensus"));
    let output = command.args(["campaign", "--fail-fast"]).args(arguments.split(' ')).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[track_caller]
fn finds(arguments: &str, failure: &str) {
    let (status, output) = campaign(arguments);
    assert!(status == Some(1) && output.contains(failure), "{output}");
    assert!(!output.contains("nondeterministic"), "{output}");
}

#[test]
fn raft_rs_has_a_stale_read() {
    finds("--library raft-rs --seeds 5000 --leave-out restarts", "the history is not linearizable");
}

#[test]
fn a_sole_voter_of_raft_rs_leads_one_term_twice() {
    finds("--library raft-rs --seeds 5000", "two lives of one server lead in the same term");
}

/// In the first 1,000 seeds, its other bug would end the search.
#[test]
fn raft_io_has_a_stale_read() {
    finds("--library raft-io --seeds 1000..30000", "the history is not linearizable");
}

#[test]
fn raft_io_elects_nobody_after_a_leader_has_removed_itself() {
    finds("--library raft-io --seeds 1000", "no server leads");
}

#[test]
fn servers_of_async_raft_diverge() {
    finds("--library async-raft --seeds 50 --leave-out snapshots,members,restarts", "state machine safety");
}

#[test]
fn little_raft_violates_an_invariant_without_restarts() {
    finds("--library little-raft --seeds 1000 --leave-out snapshots,restarts", " safety\n");
}

#[test]
fn with_fixed_voters_two_libraries_pass() {
    for library in ["raft-rs", "raft-io"] {
        let (status, output) = campaign(&format!("--library {library} --seeds 500 --leave-out members"));
        assert_eq!(status, Some(0), "{output}");
    }
}
