//! Each rule on the decisions of `raft-async` has a scene that breaks it. Campaigns show that the correct Raft breaks none.

use crate::config::JudgeConfig;
use crate::judge::Judge;
use raft_async::trace::inputs::{
    AppendRead, AppendReplyRead, MessageRead, ReadConfirmed, RoundSent, Subject, TimerReset,
};
use raft_async::trace::*;
use raft_async::types::RoleKind;
use sim_runtime::NodeId;
use sim_runtime::trace::{Payload, Record};
use sim_runtime::verdict::Findings;

use crate::tests::script::Script;

fn at<P: Payload>(node: u16, payload: P) -> Record {
    let (aux, words) = payload.encode();
    Record { time_ns: 0, node: NodeId(node), kind: P::KIND, task: 0, incarnation: 1, aux, words }
}

fn saves(node: u16, term: u64, vote: u64) -> Record {
    at(node, HardStateWritten { term, vote, file: 0, offset: 0, len: 0 })
}

fn reads(node: u16, from: u16, term: u64, subject: Subject) -> Record {
    at(node, MessageRead { from: NodeId(from), term, subject, last_index: 0, last_term: 0 })
}

/// n2 reads a request of n1 with `count` entries after one of term 1.
fn reads_append(prev_index: u64, count: u64) -> Record {
    at(
        2,
        AppendRead {
            from: NodeId(1),
            term: 1,
            prev_index,
            prev_term: prev_index.min(1),
            commit_count: count,
            round: 1,
        },
    )
}

fn reads_reply(term: u64, match_index: u64, round: u64) -> Record {
    at(1, AppendReplyRead { from: NodeId(2), term, match_index, round })
}

fn appends(node: u16, index: u64) -> Record {
    at(node, EntryAppended { index, term: 1, digest: index })
}

fn commits(node: u16) -> Record {
    at(node, CommitAdvanced { index: 1, term: 1, entry_term: 1 })
}

/// The rules that are broken after n1 has won term 1 with the vote of n2, and n2 has appended its first entry.
fn broken(then: &[Record]) -> Vec<&'static str> {
    let leads = at(1, Became { role: RoleKind::Leader, term: 1, last_index: 0, last_term: 0, commit: 0 });
    let (grants, resets) = (at(2, VoteReplySent { term: 1, to: 1, granted: 1 }), at(2, TimerReset {}));
    let election = [
        saves(1, 1, 1),
        reads(2, 1, 1, Subject::VoteRequest),
        saves(2, 1, 1),
        grants,
        resets,
        reads(1, 2, 1, Subject::Vote),
        leads,
    ];
    let entry =
        [appends(1, 1), at(1, RoundSent { round: 1, at_ns: 5 }), reads_append(0, 1), appends(2, 1), resets];
    let config = raft_async::Config {
        protect_leader: true,
        ..raft_async::Config::new(raft_async::types::ServerId(1), Default::default())
    };
    let mut judge =
        Judge::new(JudgeConfig::new([1, 2, 3].map(NodeId).into(), "/")).repeating_decisions(config);
    let mut found = Findings::default();
    judge.step(0, &[&election, &entry[..], then].concat(), &(), &mut found);
    found.premise.into_keys().collect()
}

#[test]
fn each_wrong_decision_breaks_its_rule() {
    let (next, resets) = (reads(2, 3, 0, Subject::Other), at(2, TimerReset {}));
    let read = |index, arrived_ns| at(1, ReadConfirmed { index, arrived_ns, commit: 0 });
    let sends = |prev_index, commit_count| {
        at(1, AppendSent { term: 1, to: 2, prev_index, prev_term: prev_index, commit_count })
    };
    let voters = at(1, ConfigurationNamed { digest: 2, group: Group::Voters, low: 0b10, high: 0 });
    let installs = at(2, SnapshotInstalled { index: 0, term: 0, log_digest: 0, last_index: 0 });
    // Without disks, the rules of durability are broken in any scene.
    let usual = broken(&[
        next,
        reads_reply(1, 1, 1),
        commits(1),
        read(1, 5),
        sends(1, 1 << 16),
        at(1, SuccessorAsked { term: 1 }),
    ]);
    let scenes: &[(&str, &[Record])] = &[
        ("newer term or leader ignored", &[reads_reply(2, 0, 0), reads_reply(1, 1, 1)]),
        ("newer term or leader ignored", &[reads_append(0, 1), next]),
        ("request not answered as specified", &[reads_append(5, 0), resets, next]),
        ("request not answered as specified", &[reads_append(1, 1), resets, next]),
        (
            "request not answered as specified",
            &[reads(3, 1, 0, Subject::PreVoteRequest), reads(3, 1, 0, Subject::Other)],
        ),
        ("term begun without a vote for itself", &[saves(2, 2, 0)]),
        ("term taken without a reason", &[saves(2, 3, 0)]),
        ("term taken without a reason", &[reads(2, 3, 2, Subject::VoteRequest), saves(2, 2, 0)]),
        ("candidacy not permitted", &[reads(2, 1, 0, Subject::TimeoutNow), saves(2, 2, 2)]),
        ("vote request not true", &[reads(2, 3, 2, Subject::SuccessorsRequest)]),
        ("vote request not true", &[at(2, VoteRequestSent { term: 1, to: 3, last_index: 1, last_term: 1 })]),
        (
            "vote or pre-vote not permitted",
            &[reads(2, 3, 1, Subject::PreVoteRequest), at(2, PreVoteGranted { to: 3 })],
        ),
        (
            "vote counted but not received",
            &[reads(1, 3, 1, Subject::PreVote), at(1, VoteCounted { term: 1, from: 3 })],
        ),
        ("election timer reset without a reason", &[next, resets]),
        (
            "entries acknowledged that the leader has not verified",
            &[at(2, AppendReplySent { term: 1, to: 1, success: 1, match_index: 2 })],
        ),
        ("follower commits more than its leader has shown", &[commits(2)]),
        ("log changed by a request that must be refused", &[reads_append(5, 1), appends(2, 2)]),
        ("snapshot replaces more than it may", &[reads(2, 1, 1, Subject::Snapshot), installs]),
        ("AppendEntries not true", &[sends(1, 0)]),
        ("AppendEntries not true", &[sends(0, 1 << 16)]),
        ("round answered but not received", &[reads_reply(1, 1, 2)]),
        ("round answered but not received", &[at(1, RoundSent { round: 1, at_ns: 6 })]),
        ("commit without the acknowledgements of a quorum", &[reads_reply(0, 1, 0), commits(1)]),
        (
            "read accepted by a server that does not lead",
            &[at(2, ReadConfirmed { index: 0, arrived_ns: 0, commit: 0 })],
        ),
        ("read index too low", &[reads_reply(1, 1, 1), read(0, 5)]),
        ("read without a confirmation of the leadership", &[reads_reply(1, 1, 1), read(1, 6)]),
        (
            "change of members not permitted",
            &[
                reads_reply(1, 1, 1),
                commits(1),
                voters,
                appends(1, 2),
                at(1, ConfigurationAdopted { digest: 2 }),
            ],
        ),
        ("successor asked before it has the log", &[at(1, SuccessorAsked { term: 1 })]),
    ];
    let manual = include_str!("../../../sim-io/docs/design/raft_rules.md");
    for (nth, (rule, scene)) in scenes.iter().enumerate() {
        assert!(
            broken(scene).contains(rule) && !usual.contains(rule),
            "scene {nth}: {rule}: {:?}",
            broken(scene)
        );
        assert!(manual.contains(rule), "the manual lacks {rule:?}");
    }
}

/// Each index goes back in one scene. The other scenes of its rule are the exceptions, and growth.
#[test]
fn indexes_only_grow() {
    let request = |to, prev_index: u64, count| {
        at(1, AppendSent { term: 1, to, prev_index, prev_term: prev_index.min(1), commit_count: count })
    };
    let heartbeat = |prev_index| request(2, prev_index, 0);
    let reply = |term, success, match_index| at(2, AppendReplySent { term, to: 1, success, match_index });
    let stores = |index| at(2, SnapshotStored { index, term: 1, log_digest: 0, file: 9, len: 1 });
    let restarts = at(2, Recovered { term: 1, vote: 1, last_index: 0, last_term: 0, log_digest: 0 });
    let leads_again =
        at(1, Became { role: RoleKind::Leader, term: 3, last_index: 1, last_term: 1, commit: 0 });
    let in_next_term = at(1, AppendSent { term: 3, to: 2, prev_index: 0, prev_term: 0, commit_count: 0 });
    let configures = at(1, ConfigurationAdopted { digest: 0 });

    let manual = include_str!("../../../sim-io/docs/design/raft_rules.md");
    let assert_rule = |rule: &str, defects: &[&[Record]], correct: &[&[Record]]| {
        for (nth, scene) in defects.iter().enumerate() {
            assert!(broken(scene).contains(&rule), "defect {nth} of {rule}");
        }
        for (nth, scene) in correct.iter().enumerate() {
            assert!(!broken(scene).contains(&rule), "correct scene {nth} of {rule}");
        }
        assert!(manual.contains(rule), "the manual lacks {rule:?}");
    };

    assert_rule(
        "match index goes back",
        &[&[heartbeat(1), heartbeat(0)], &[heartbeat(1), request(2, 0, 1)]],
        &[
            &[heartbeat(0), heartbeat(1), heartbeat(1)],
            &[request(2, 1, 1), request(2, 0, 1), heartbeat(0)],
            &[heartbeat(1), request(3, 0, 0)],
            &[heartbeat(1), saves(1, 3, 1), leads_again, in_next_term],
            &[heartbeat(1), configures, heartbeat(0)],
        ],
    );
    assert_rule(
        "durable index goes back",
        &[&[reply(1, 1, 1), reply(1, 1, 0)], &[reply(1, 1, 1), reply(1, 0, 0), reply(1, 1, 0)]],
        &[
            &[reply(1, 1, 0), reply(1, 1, 1), reply(1, 1, 1)],
            &[reply(1, 1, 1), reply(1, 0, 0)],
            &[reply(1, 1, 1), saves(2, 2, 0), reply(2, 1, 0)],
            &[reply(1, 1, 1), restarts, reply(1, 1, 0)],
        ],
    );
    assert_rule(
        "snapshot index goes back",
        &[&[stores(1), stores(0)]],
        &[&[stores(0), stores(1), stores(1)], &[stores(1), restarts, stores(0)]],
    );
}

#[test]
fn the_durable_index_of_a_leader_only_grows() {
    let goes_back = |scene: &dyn Fn(&mut Script)| {
        let mut script = Script::new(3, &[], None).repeating_decisions();
        script.elect(1, 1);
        script.append(1, &[(1, 0), (1, 1)]);
        scene(&mut script);
        script.found().premise.contains_key("durable index goes back")
    };
    let steps_down = Became { role: RoleKind::Follower, term: 2, last_index: 2, last_term: 1, commit: 0 };

    let changes: [fn(&mut Script); 3] = [|s| s.cut_file(1, 2), |s| s.remove_file(1), |s| s.write(1, 2)];
    for change in changes {
        assert!(goes_back(&change));
        assert!(!goes_back(&|s| {
            s.emit(1, steps_down);
            change(s);
        }));
        assert!(!goes_back(&|s| {
            s.restart(1);
            change(s);
        }));
    }
    assert!(!goes_back(&|s| s.append(1, &[(1, 2)])));
    assert!(!goes_back(&|s| {
        s.store_snapshot(1, 2);
        s.remove_file(1);
    }));
}
