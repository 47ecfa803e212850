//! A minority's fault does not slow the Raft down, and a lock for all peers does.
#![cfg(feature = "mutants")]

use raft_async::Planted;
use raft_async::mutant::{Mutant, Part};
use raft_simulation::{Profile, Raft};
use sim_runner::scenario::Scenario;
use sim_runtime::check::State;

use crate::common::{bin, stdout};

/// The first seed in which the servers use TCP, and must connect to a follower that is cut off.
const SEED: u64 = 100;

#[test]
fn the_correct_raft_and_the_controls_keep_their_throughput() {
    let controls = Mutant::all().filter(|mutant| mutant.row().part == Part::Control);
    for planted in controls.map(Planted::one).chain([Planted::NONE]) {
        let report = Raft { planted, ..Raft::of(Profile::Swarm) }.simulation().run_seed(SEED);
        let check = report.findings.checks().into_iter().find(|check| check.name == "throughput");
        assert_eq!(report.findings.first(), None, "{planted:?}");
        assert!(matches!(check.expect("it is declared").state, State::Held { .. }), "{planted:?}");
    }
}

#[test]
fn one_or_two_servers_have_no_minority() {
    for servers in [1, 2] {
        let report = Raft { servers: Some(servers), ..Raft::of(Profile::Swarm) }.simulation().run_seed(SEED);
        let check = report.findings.checks().into_iter().find(|check| check.name == "throughput");
        assert_eq!(report.findings.first(), None);
        assert!(matches!(check.expect("it is declared").state, State::NotApplicable(_)));
    }
}

#[test]
fn the_story_of_a_lock_for_all_peers_names_its_holder_and_its_waiter() {
    let output = bin(&["replay", &SEED.to_string(), "--mutant", "connect_under_lock", "--trace"]);
    let story = Vec::from_iter(stdout(&output).split_whitespace()).join(" ");
    assert_eq!(output.status.code(), Some(1), "{story}");
    assert!(
        story.contains("operations a second in a calm period") && story.contains("waits for a Mutex"),
        "{story}"
    );

    let source = include_str!("../../../raft-async/src/streams.rs");
    for code in ["connect_timeout(to, limit).await", "drop(peers.lock().await)"] {
        let line = source.lines().position(|line| line.contains(code)).expect("a line has it") + 1;
        assert!(story.contains(&format!("raft-async/src/streams.rs:{line}")), "no `{code}` in: {story}");
    }
}
