//! One bug is one report: the first broken rule, and then its harm.

#![cfg(feature = "mutants")]

use std::process::Output;

use raft_async::Planted;
use raft_async::mutant::Mutant;
use raft_simulation::{Profile, Raft};
use sim_runner::scenario::Scenario;
use sim_runner::shrink::{Settings, shrink};

use crate::common::{bin, command, folder, stdout};

fn run(line: &str) -> Output {
    bin(&Vec::from_iter(line.split(' ')))
}

#[test]
fn the_rules_that_one_defect_breaks_are_one_kind_and_are_shrunk_once() {
    let line = "campaign --seeds 8 --mutant stale_vote --shrink --shrink-seeds 1 --json result.json";
    let folder = folder("one kind");
    let text = stdout(&command(&Vec::from_iter(line.split(' '))).current_dir(&folder).output().unwrap());

    assert!(text.ends_with(" runs failed: 1 kind\n"), "{text}");
    assert!(text.contains("it leads to: ") && text.contains("elected without a quorum (seed "), "{text}");
    assert_eq!(std::fs::read_dir(folder.join("shrunk")).unwrap().count(), 1, "{text}");

    let merge =
        command(&["merge", "result.json", "--json", "all.json"]).current_dir(&folder).output().unwrap();
    assert!(stdout(&merge).matches("FAIL ").count() == 1, "{}", stdout(&merge));
}

#[test]
fn a_replay_shows_the_first_rule_and_the_harm_and_only_names_the_rest() {
    let text = stdout(&run("replay 6 --profile reference --mutant double_vote --trace"));
    let (story, result) = text.split_once("seed 6: invariant\n").unwrap();

    let violations = result.lines().filter(|line| line.contains(", record "));
    let names: Vec<&str> = violations.map(|line| line.trim().split_once(" at ").unwrap().0).collect();
    assert_eq!(names, ["term or vote taken back", "election safety"]);
    assert!(result.contains("has the evidence): log matching; "), "{result}");

    let (rule, harm) = story.split_once("This leads to:\n").unwrap();
    assert!(rule.contains("TERM OR VOTE TAKEN BACK: ") && harm.starts_with("ELECTION SAFETY: "), "{story}");
}

#[test]
fn a_shrunk_run_breaks_the_same_rule_first() {
    let raft =
        Raft { planted: Planted::one(Mutant::DoubleVote), ..Raft::of(Profile::Reference) }.simulation();
    let raft = raft.strict_premises();
    let origin = |timeline: &_| raft.replay(timeline).findings.origin().map(|origin| origin.property.clone());

    let start = raft.timeline(6);
    let settings = Settings { seeds: 2, many_seeds: 2, most: 40, ..Settings::default() };
    let shrunk =
        shrink(&raft, start.clone(), &settings, |step| assert_eq!(origin(&step.timeline), origin(&start)));
    assert!(shrunk.unwrap().steps > 0);
}

/// The file is the result of `shrink 1 --profile reference --mutant kv_no_dedup`.
#[test]
fn the_story_of_a_repeated_command_has_both_executions_and_the_lost_reply() {
    let text = stdout(&bin(&[
        "replay",
        concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/lost_reply.json"),
        "--trace",
    ]));
    for part in [
        "n1 executes c3#1 put k1=v3.1 for entry 2\n",
        "c3#1 done, version 1 [lost on its way]",
        "n1 executes c3#1 put k1=v3.1 for entry 3",
        "n1 executed operation c3#1 for entry 2",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
}
