//! The facts of any Raft: a correct scene raises no alarm whatever it leaves out, and each wrong step breaks its rule.

use std::time::Duration;

use oracles::RaftOracles;
use oracles::facts::{self, Role};
use sim_io::nemesis::faults::Kill;
use sim_io::nemesis::{PlannedFault, Target, When};
use sim_io::time::sleep;
use sim_io::{Category, Node, NodeId, Scenario, Simulation, fs};
use sim_runner::conclusion::{Ending, Evidence};
use sim_runtime::Handle;
use sim_runtime::verdict::RunReport;

/// Steps of three servers: the server, a function of `facts`, and its numbers. n1 leads term 1, and keeps an entry to itself. n2
/// leads term 2, and replaces that entry. Then n1 restarts.
const SCENE: &str = "1 recover 0 0 0 0, 2 recover 0 0 0 0, 3 recover 0 0 0 0, \
    1 term 1, 1 vote 1 1, 1 role 1 1, 1 persist_vote 1 1, 2 term 1, 2 vote 1 1, 2 persist_vote 1 1, 1 role 1 2, \
    1 append 1 1 10, 1 persist_log 1 1, 2 append 1 1 10, 2 persist_log 1 1, 1 commit 1, 1 apply 1 10, \
    1 append 2 1 11, 1 persist_log 2 1, \
    2 term 2, 2 vote 2 2, 2 role 2 1, 2 persist_vote 2 2, 3 term 2, 3 vote 2 2, 3 write, 3 sync, 3 persist_vote 2 2, \
    2 role 2 2, 2 append 2 2 12, 2 persist_log 2 2, \
    1 term 2, 1 role 2 0, 1 truncate 2, 1 append 2 2 12, 1 persist_vote 2 0, 1 persist_log 2 2, \
    2 commit 2, 2 apply 1 10, 2 apply 2 12, 1 kill, 1 recover 2 0 2 2, 1 commit 2, 1 apply 1 10";

const OPTIONAL: [&str; 10] = [
    "recover",
    "term",
    "vote",
    "role",
    "append",
    "persist_vote",
    "persist_log",
    "commit",
    "apply",
    "truncate",
];
const STEP_NS: u64 = 1_000_000_000;

type Step = (u64, NodeId, String, Vec<u64>);

async fn server(me: Node, steps: Vec<Step>) -> std::io::Result<()> {
    let file = fs::File::options().write(true).create(true).open("log").await?;
    fs::sync_dir("/").await?;
    let node = |id: u64| NodeId(id as u16);
    for (at_ns, _, name, numbers) in steps.into_iter().filter(|step| step.1 == me.id) {
        let Some(left_ns) = at_ns.checked_sub(Handle::current().now_ns()) else { continue };
        sleep(Duration::from_nanos(left_ns)).await;
        match (&*name, &numbers[..]) {
            ("recover", &[term, vote, index, last]) => {
                facts::recover(term, (vote > 0).then(|| node(vote)), index, last)
            }
            ("term", &[term]) => facts::term(term),
            ("vote", &[term, vote]) => facts::vote(term, node(vote)),
            ("role", &[term, role]) => {
                facts::role(term, [Role::Follower, Role::Candidate, Role::Leader][role as usize])
            }
            ("append", &[index, term, command]) => facts::append(index, term, &command),
            ("truncate", &[from]) => facts::truncate(from),
            ("persist_vote", &[term, vote]) => facts::persist_vote(term, (vote > 0).then(|| node(vote))),
            ("persist_log", &[index, term]) => facts::persist_log(index, term),
            ("commit", &[index]) => facts::commit(index),
            ("apply", &[index, command]) => facts::apply(index, &command),
            ("snapshot", &[index, term]) => facts::snapshot(index, term),
            ("members", ids) => facts::members(&Vec::from_iter(ids.iter().copied().map(node)), &[]),
            ("joint", ids) => {
                let mut sets =
                    ids.split(|id| *id == 0).map(|set| Vec::from_iter(set.iter().copied().map(node)));
                facts::members(&sets.next().unwrap(), &sets.next().unwrap())
            }
            ("entry", [index, ids @ ..]) => {
                facts::members_of_entry(*index, &Vec::from_iter(ids.iter().copied().map(node)), &[])
            }
            ("acknowledge", &[term, index]) => facts::acknowledge(term, index),
            ("matched", &[follower, index]) => facts::matched(node(follower), index),
            ("execute", &[client, sequence]) => facts::execute(client, sequence),
            ("state", &[index, state]) => facts::state(index, &state),
            ("write", []) => _ = file.append(b"entry").await?,
            ("sync", []) => file.sync_all().await?,
            step => assert_eq!(step.0, "kill"),
        }
    }
    std::future::pending().await
}

fn run(scene: &str, without: &[&str]) -> RunReport {
    run_without_rules(scene, without, &[])
}

fn run_without_rules(scene: &str, without: &[&str], rules: &[&str]) -> RunReport {
    let step = |(nth, text): (u64, &str)| {
        let words: Vec<&str> = text.split(' ').collect();
        let numbers = words[2..].iter().map(|word| word.parse().unwrap()).collect();
        (nth * STEP_NS, NodeId(words[0].parse().unwrap()), words[1].to_owned(), numbers)
    };
    let steps: Vec<Step> =
        (1..).zip(scene.split(", ")).map(step).filter(|step: &Step| !without.contains(&&*step.2)).collect();
    let kills: Vec<Step> = steps.iter().filter(|step| step.2 == "kill").cloned().collect();
    let raft = Simulation::new("scene").processes(3, move |me| server(me, steps.clone()));
    let raft = raft.duration(Duration::from_secs(100)).raft_oracles_without(rules);
    let mut timeline = raft.timeline(1);
    for (at_ns, node, ..) in kills {
        let what = Kill { target: Target::Nodes(vec![node]) }.into();
        PlannedFault { id: 0, when: When::At { at_ns }, what, lasts_us: 1 }.add_to(&mut timeline);
    }
    raft.replay(&timeline)
}

#[test]
fn missing_facts_are_named_and_raise_no_alarm() {
    for subset in 0..1_u32 << OPTIONAL.len() {
        let without: Vec<&str> =
            (0..).zip(OPTIONAL).filter(|(bit, _)| subset >> bit & 1 == 1).map(|(_, name)| name).collect();
        let report = run(SCENE, &without);
        let has_none = OPTIONAL.iter().all(|name| without.contains(name));
        let expected = if has_none { Category::Idle } else { Category::Pass };
        assert_eq!(
            report.findings.category(),
            expected,
            "without {without:?}: {:?}",
            report.findings.failures
        );
        let checks = format!("{:?}", report.findings.checks());
        for name in OPTIONAL[..9].iter().filter(|name| **name != "role") {
            assert_eq!(
                checks.contains(&format!("`facts::{name}`")),
                without.contains(name),
                "{name}: {checks}"
            );
        }
    }
}

fn ending(report: &RunReport) -> Ending {
    Evidence::of_run(report).conclude().ending
}

#[test]
fn a_pass_needs_the_leaders_and_the_logs_after_restarts_but_no_disk() {
    assert_eq!(ending(&run(SCENE, &[])), Ending::Passed);
    assert_eq!(ending(&run(SCENE, &["write", "persist_vote", "persist_log"])), Ending::Passed);
    assert_eq!(ending(&run(SCENE, &["role"])), Ending::NotAPass);
    assert_eq!(ending(&run(SCENE, &["recover"])), Ending::NotAPass);
}

#[test]
fn facts_without_the_oracles_are_no_pass() {
    let raft = Simulation::new("unchecked").processes(1, |_| async { facts::role(1, Role::Leader) });
    assert_eq!(ending(&raft.run_seed(1)), Ending::NotAPass);
    assert_eq!(ending(&raft.raft_oracles().run_seed(1)), Ending::Passed);
}

/// A Raft that reports its terms, and no role. `commits` says whether it also reports an entry.
fn without_leaders(commits: bool) -> Simulation {
    let server = move |_| async move {
        facts::term(1);
        if commits {
            facts::append(1, 1, &"x");
            facts::commit(1);
        }
    };
    Simulation::new("no leader").processes(1, server).raft_oracles()
}

#[sim_io::test(seeds = 1)]
#[should_panic(expected = "entries were committed, but no server has reported that it leads")]
fn commits_without_a_leader_are_no_pass() -> Simulation {
    without_leaders(true)
}

#[sim_io::test(seeds = 10)]
#[should_panic(expected = "undecided: Raft leaders: the run has no election")]
fn many_runs_without_a_leader_are_no_pass() -> Simulation {
    without_leaders(false)
}

#[test]
fn each_wrong_step_is_reported() {
    for (steps, property) in [
        ("3 role 2 2", "election safety"),
        ("2 truncate 2", "leader append-only"),
        ("3 append 1 1 99", "log matching"),
        ("3 role 3 2", "leader completeness"),
        ("1 apply 2 11", "state machine safety"),
        ("2 apply 3 13, 1 apply 3 13", "monotonicity"),
        ("3 kill, 3 recover 2 0 0 0", "monotonicity"),
        ("2 snapshot 1 1", "monotonicity"),
        ("1 kill, 1 recover 2 0 1 1", "fidelity"),
        ("3 snapshot 2 7", "fidelity"),
        ("3 append 0 1 10", "fidelity"),
        ("3 vote 2 1", "term or vote taken back"),
        ("3 role 3 1, 1 vote 3 3", "vote for a log that is not up to date"),
        ("1 role 3 1, 1 role 3 2", "elected without a quorum"),
        ("1 role 3 1, 3 vote 3 1, 1 role 3 2", "elected without a quorum"),
        ("3 append 1 1 10, 3 append 2 1 11", "entry that is not the leader's"),
        ("1 append 3 2 13", "entry that is not the leader's"),
        ("1 truncate 2", "entries removed without a conflict"),
        ("2 append 3 2 13, 2 persist_log 3 2, 1 append 3 2 13, 2 commit 3", "claimed before chosen"),
        ("2 append 3 2 13, 2 write, 2 persist_log 3 2", "persisted but not durable"),
        ("3 term 3, 3 write, 3 persist_vote 3 0", "persisted but not durable"),
        ("3 term 3, 3 persist_vote 3 0", "persisted but not durable"),
        ("1 role 3 1, 2 vote 3 1, 2 persist_vote 3 1, 1 role 3 2", "elected without a quorum"),
        (
            "2 members 2 3, 2 append 3 2 13, 1 append 3 2 13, 1 persist_log 3 2, 2 persist_log 3 2, 2 commit 3",
            "claimed before chosen",
        ),
        ("2 append 3 2 13, 2 apply 3 13", "claimed before chosen"),
        ("2 apply 4 14, 1 apply 2 12, 1 apply 3 13", "monotonicity"),
        ("1 kill, 1 term 2, 1 recover 2 0 2 2", "fidelity"),
        ("1 vote 3 0", "fidelity"),
        ("1 members 200", "fidelity"),
        // These are right.
        (
            "2 members 2, 2 vote 3 2, 2 role 3 2, 2 kill, 2 recover 2 2 2 2, 2 members 2, 2 vote 3 2, 2 role 3 2",
            "",
        ),
        (
            "1 vote 3 1, 1 persist_vote 3 1, 2 vote 3 1, 2 term 4, 2 persist_vote 3 1, 1 role 3 2, 2 kill, 2 recover 3 1 2 2",
            "",
        ),
        ("2 members 2, 2 append 3 2 13, 2 persist_log 3 2, 2 commit 3", ""),
        ("3 snapshot 2 2, 2 append 3 2 13, 3 append 3 2 13, 3 kill, 3 snapshot 2 2, 3 recover 2 2 2 2", ""),
        ("2 apply 4 14, 2 commit 1, 2 role 2 2, 1 append 1 1 10", ""),
    ] {
        let found = run(&format!("{SCENE}, {steps}"), &[]).findings;
        assert_eq!(
            found.first().map_or("", |failure| &failure.property),
            property,
            "{steps}: {:?}",
            found.failures
        );
        assert!(found.checks().iter().all(|check| check.name.starts_with("Raft ")), "{steps}");
    }
}

/// The property and the evidence of the first failure of `scene`.
fn failure_of(scene: &str) -> String {
    let found = run(scene, &[]).findings;
    found.first().map(|failure| format!("{}: {}", failure.property, failure.evidence)).unwrap_or_default()
}

#[track_caller]
fn assert_ends(steps: &str, expected: &str) {
    let failure = failure_of(&format!("{SCENE}, {steps}"));
    assert!(failure.contains(expected) && failure.is_empty() == expected.is_empty(), "{steps}: {failure}");
}

#[test]
fn voters_must_reach_what_the_leader_had_committed_at_its_last_append() {
    const COPIED: &str = "2 append 3 2 13, 3 append 1 1 10, 3 append 2 2 12";
    const APPLIED: &str = "3 commit 2, 3 apply 1 10, 3 apply 2 12, 1 apply 2 12";

    assert_ends(
        COPIED,
        "liveness: 54 s after the faults and the workloads have ended, n3 has committed up to entry 0",
    );
    assert_ends(COPIED, "\n  n3: follower, term 2 with a vote for n2, commit 0, applied 0, log 1/1 2/2");
    assert_ends(&format!("{COPIED}, 1 apply 2 12, 3 commit 2"), "n3 has applied up to entry 0");
    assert_ends("2 role 2 0", "no server leads");

    assert_ends(&format!("{COPIED}, {APPLIED}"), "");
    // Followers may learn of the last commit only with a further entry.
    let committed = "2 persist_log 3 2, 1 append 3 2 13, 1 persist_log 3 2, 2 commit 3, 2 apply 3 13";
    assert_ends(&format!("{COPIED}, {APPLIED}, {committed}"), "");
    // The same holds for one that has restarted since, and a server that does not vote need not follow.
    assert_ends("2 append 3 2 13, 3 kill, 3 recover 2 2 0 0", "");
    assert_ends("2 append 3 2 13, 2 members 1 2", "");
}

#[test]
fn a_leader_changes_the_voters_in_safe_steps() {
    // n3 is exempt from progress.
    let ends = |steps: &str, expected| assert_ends(&format!("{steps}, 3 kill, 3 recover 2 2 0 0"), expected);
    const COMMITTED: &str = "2 persist_log 3 2, 1 append 3 2 13, 1 persist_log 3 2, 2 commit 3, 1 commit 3";
    const NEW_LEADER: &str =
        "1 vote 3 1, 1 persist_vote 3 1, 2 vote 3 1, 2 persist_vote 3 1, 1 role 3 2, 2 commit 2";

    ends(
        "2 append 3 2 13, 2 members 1 2, 2 append 4 2 14, 2 members 2",
        "has not committed the previous change",
    );
    ends(
        "2 append 3 2 13, 2 joint 1 2 3 0 2, 2 append 4 2 14, 2 members 2",
        "has not committed the previous",
    );
    ends("2 append 3 2 13, 2 members 2", "need not overlap");
    ends(&format!("{NEW_LEADER}, 1 append 3 3 13, 1 members 1 2"), "has committed no entry of its term");

    ends(&format!("2 append 3 2 13, 2 members 1 2, {COMMITTED}, 2 append 4 2 14, 2 members 2"), "");
    ends(&format!("2 append 3 2 13, 2 joint 1 2 3 0 2, {COMMITTED}, 2 append 4 2 14, 2 members 2"), "");
    ends(&format!("{NEW_LEADER}, 1 append 3 3 13, 1 joint 1 2 3 0 1"), "");
}

#[test]
fn a_change_that_counts_when_it_is_applied_is_judged_by_the_state_of_its_leader() {
    let ends = |steps: &[&str], expected| {
        assert_ends(&format!("{}, 3 kill, 3 recover 2 2 0 0", steps.join(", ")), expected)
    };
    let stored = |index: u64| {
        let copy = format!("1 append {index} 2 {index}, 1 persist_log {index} 2");
        format!("2 append {index} 2 {index}, 2 persist_log {index} 2, {copy}")
    };
    let applied = |index: u64, voters: &str| {
        let at = |node| {
            format!("{node} commit {index}, {node} apply {index} {index}, {node} entry {index} {voters}")
        };
        format!("{}, {}", at(2), at(1))
    };
    const CAUGHT_UP: &str = "1 apply 2 12";

    ends(&[CAUGHT_UP, &stored(3), &applied(3, "1 2"), &stored(4), &applied(4, "2")], "");
    ends(
        &[CAUGHT_UP, &stored(3), &stored(4), &applied(3, "1 2"), &applied(4, "2")],
        "has not committed the previous change",
    );
    ends(&[CAUGHT_UP, &stored(3), &applied(3, "2")], "need not overlap");
}

#[test]
fn acknowledgements_are_true_and_count_only_in_their_term() {
    // n3 is exempt from progress.
    let ends = |steps: &str, expected| assert_ends(&format!("{steps}, 3 kill, 3 recover 2 2 0 0"), expected);
    const COPIED: &str = "2 append 3 2 13, 2 persist_log 3 2, 1 append 3 2 13";
    const STORED: &str = "2 append 3 2 13, 2 persist_log 3 2, 1 append 3 2 13, 1 persist_log 3 2";

    ends(&format!("{STORED}, 1 acknowledge 2 3, 2 matched 1 3, 2 commit 3"), "");
    ends(&format!("{COPIED}, 1 acknowledge 2 3"), "n1 acknowledges entry 3, but has not persisted entry 3");
    ends("1 acknowledge 2 3", "acknowledges entry 3, but its log ends with entry 2");
    ends("1 acknowledge 1 2, 2 matched 1 2", "at n1, which has acknowledged nothing in term 2");
    ends(
        &format!("{STORED}, 1 acknowledge 2 2, 2 matched 1 3"),
        "which has acknowledged only entry 2 in term 2",
    );
    ends(&format!("{STORED}, 2 matched 1 2, 2 commit 3"), "commit without the acknowledgements of a quorum");

    let (diverged, _) = SCENE.split_once(", 1 truncate 2").unwrap();
    assert!(
        failure_of(&format!("{diverged}, 1 acknowledge 2 2")).ends_with("its leader has another entry there")
    );
}

#[test]
fn a_command_takes_effect_once_and_a_snapshot_has_the_whole_state() {
    assert_ends("2 execute 7 1, 1 apply 2 12, 1 execute 7 1, 1 state 2 50, 2 state 2 50", "");
    assert_ends(
        "1 execute 7 1, 2 execute 7 1",
        "n2 executed operation 7#1 for entry 1, and again for entry 2",
    );
    assert_ends(
        "2 state 2 50, 3 snapshot 2 2, 3 state 2 51",
        "after entry 2, the states of n2 and n3 differ",
    );
    assert_ends("3 execute 7 1", "it must follow the `apply` of that entry");
}

#[test]
fn a_skipped_entry_names_the_report_that_may_be_missing() {
    assert_ends("1 apply 3 13", "it must still report it with `facts::apply`");
}

#[test]
fn a_term_in_place_of_an_index_is_named_as_the_mistake() {
    const SWAPPED: &str = "the index comes first, and then its term";
    let checks = format!("{:?}", run(&format!("{SCENE}, 2 append 2 3 13"), &[]).findings.checks());
    assert!(checks.contains("a wrong report") && !checks.contains("`facts::recover`"), "{checks}");
    assert_ends("2 append 2 3 13", SWAPPED);
    assert_ends("2 append 3 2 13, 2 persist_log 2 3", SWAPPED);
    assert_ends("2 append 3 2 13, 3 snapshot 2 3", SWAPPED);
    assert_ends("2 append 3 2 13, 2 kill, 2 recover 2 2 2 3", SWAPPED);
}

#[test]
fn a_run_whose_workload_does_not_end_shows_the_servers() {
    let server = |_| async { facts::role(1, Role::Candidate) };
    let workload = |_| async { sleep(Duration::from_secs(1_000_000)).await };
    let report =
        Simulation::new("stuck").processes(1, server).workloads(1, workload).raft_oracles().run_seed(1);

    let evidence = &report.findings.first().unwrap().evidence;
    assert!(evidence.contains("\n  n1: ") && evidence.ends_with(", term 1"), "{evidence}");
    assert!(!evidence.contains("spawned at"), "{evidence}");
}

#[test]
fn a_rule_can_be_left_out_by_its_name() {
    let scene = format!("{SCENE}, 1 truncate 2, 2 role 2 0");
    let first = |rules| {
        run_without_rules(&scene, &[], rules).findings.first().map(|failure| failure.property.clone())
    };

    assert_eq!(first(&["liveness"]).as_deref(), Some("entries removed without a conflict"));
    assert_eq!(first(&["entries removed without a conflict"]).as_deref(), Some("liveness"));
    assert_eq!(first(&["entries removed without a conflict", "liveness"]), None);
}

#[test]
fn a_vote_for_the_elected_leader_and_a_repeated_first_entry_are_harmless() {
    let elected =
        "1 role 1 1, 1 vote 1 1, 2 vote 1 1, 1 role 1 2, 1 append 1 1 10, 3 term 1, 3 append 1 1 10";
    assert_eq!(failure_of(&format!("{elected}, 3 vote 1 1")), "");

    let preloaded =
        "1 recover 1 0 1 1, 1 append 1 1 7, 2 recover 1 0 1 1, 2 append 1 1 7, 1 role 2 2, 1 append 2 2 8";
    assert_eq!(
        failure_of(&format!(
            "{preloaded}, 2 term 2, 2 kill, 2 recover 2 0 1 1, 2 append 1 1 7, 2 append 2 2 8"
        )),
        ""
    );
}

#[test]
fn servers_that_are_numbered_from_0_are_named_as_the_mistake() {
    for candidacy in ["3 role 1 1, 3 vote 1 2", "3 vote 1 2, 3 role 1 1"] {
        let failure = failure_of(&format!("{candidacy}, 2 vote 1 2, 3 role 1 2"));
        assert!(failure.ends_with("the first server is `NodeId(1)`"), "{failure}");
    }
}

#[test]
fn a_log_may_come_from_a_bootstrap_or_from_a_snapshot_that_was_only_stored() {
    let bootstrap = "1 recover 1 0 2 1, 1 term 1, 1 commit 2, 2 recover 1 0 2 1, 1 role 2 2, 1 append 3 2 7, 2 append 3 2 7, 1 commit 3";
    let (before, _) = SCENE.split_once(", 1 term 2").unwrap();
    let snapshot = "3 append 1 1 10, 3 append 2 2 12, 3 write, 3 sync, 3 persist_log 2 2, 2 commit 2, 1 kill, 1 recover 1 1 2 2";
    for scene in [bootstrap, &format!("{before}, {snapshot}")] {
        // The scenes end before their servers have caught up.
        assert_eq!(run_without_rules(scene, &[], &["liveness"]).findings.first(), None);
    }
}

#[test]
fn outside_a_simulation_a_command_is_not_even_printed() {
    struct Unprintable;
    impl std::fmt::Debug for Unprintable {
        fn fmt(&self, _: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            panic!("it was printed")
        }
    }
    facts::apply(1, &Unprintable);
}
