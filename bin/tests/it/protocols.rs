//! HotStuff and Byzantine faults on the command line, and `mutants` for every protocol.

use std::fs;

use serde_json::{Value, json};

use crate::common::{bin, command, folder, stderr, stdout};

/// Runs a command line in a folder, and returns both outputs.
fn run_in(folder: &std::path::Path, line: &str, status: i32) -> (String, String) {
    let output =
        command(&line.split(' ').collect::<Vec<_>>()).current_dir(folder).output().expect("it starts");
    assert_eq!(output.status.code(), Some(status), "{line}: {}{}", stdout(&output), stderr(&output));
    (stdout(&output), stderr(&output))
}

fn run(line: &str, status: i32) -> (String, String) {
    run_in(env!("CARGO_TARGET_TMPDIR").as_ref(), line, status)
}

fn result(line: &str, status: i32) -> Value {
    serde_json::from_str(&run(&format!("{line} --json -"), status).0).expect("JSON")
}

#[test]
fn one_traitor_too_many_forks_hotstuff() {
    let line = "campaign --protocol hotstuff --nodes 4 --behaviours twins --seeds 60 --traitors";
    let failures = result(&format!("{line} 2"), 1)["failures"].take();
    let fork = failures.as_array().into_iter().flatten().find(|failure| failure["property"] == "agreement");
    let command = fork.and_then(|fork| fork["reproduce"].as_str()).expect("a fork");
    let replay = &command[command.find("replay ").expect("a command")..];
    assert!(run(replay, 1).0.contains("fork at height"));
    run(&replay.replace("--traitors 2", "--traitors 1"), 0);
}

#[test]
fn contradictory_flags_are_refused() {
    for (flags, error) in [
        ("--nodes 4 --traitors 5", "must be at most the number of nodes, 4"),
        ("--traitors 65535", "more than 63 nodes"),
        ("--nodes 0", "from 1 to 63"),
        ("--traitors 0 --behaviours twins", "no effect without Byzantine replicas"),
        ("--behaviours flattery", "possible values: twins"),
    ] {
        for command in ["campaign", "replay 1", "mutants"] {
            let (_, text) = run(&format!("{command} --protocol hotstuff {flags}"), 2);
            assert!(text.contains(error), "{text}");
        }
    }
}

#[test]
fn a_timeline_file_keeps_its_traitors_and_is_checked() {
    let folder = folder("hotstuff-file");
    let (plan, _) = run("replay 1 --protocol hotstuff --nodes 4 --traitors 1 --plan", 0);
    let digest = |line: &str| {
        let (result, _) = run_in(&folder, &format!("replay {line} --json -"), 0);
        serde_json::from_str::<Value>(&result).expect("JSON")["digest"].as_str().expect("a digest").to_owned()
    };
    #[expect(clippy::disallowed_methods, reason = "the file is real")]
    let save = |text: &str| fs::write(folder.join("run.json"), text).expect("the folder exists");
    save(&plan);
    assert_eq!(digest("run.json"), digest("1 --protocol hotstuff --nodes 4"));
    let mut plan: Value = serde_json::from_str(&plan).expect("JSON");
    plan["arguments"] = json!(["--protocol", "hotstuff", "--traitors", "99"]);
    save(&plan.to_string());
    assert!(run_in(&folder, "replay run.json", 2).1.contains("--traitors"));
}

#[test]
fn raft_fails_if_one_server_restarts_from_an_old_disk() {
    let failure = result("campaign --old-disk --seeds 20 --fail-fast", 1)["failures"][0].take();
    assert_eq!(failure["verdict"], "invariant", "{failure}");
    run(&format!("replay {}", failure["seed"]), 0);
}

#[test]
#[cfg(feature = "mutants")]
fn mutants_measures_every_protocol() {
    for (protocol, defect) in
        [("raft", "kv_no_dedup"), ("paxos", "half_is_enough"), ("hotstuff", "early_commit")]
    {
        let measured =
            result(&format!("mutants --protocol {protocol} --only {defect} --repeat 2 --expected"), 0);
        let row = &measured["mutants"][0];
        assert_eq!(
            json!([measured["protocol"], row["name"], row["caught_by_expected"]]),
            json!([protocol, defect, 2])
        );
        run(&format!("replay {} --protocol {protocol} --mutant {defect}", row["first_seed"]), 1);
    }
    let control = result("mutants --protocol paxos --only controls --budget 3", 0)["controls"][0].take();
    assert_eq!(json!([control["seeds"], control["alarms"]]), json!([3, 0]));
    let (text, _) =
        run("mutants --protocol hotstuff --traitors 0 --only first_reply --budget 5 --repeat 1", 3);
    assert!(text.contains("--protocol hotstuff --traitors 0"), "{text}");
    run("mutants --protocol paxos --only early_commit", 2);
}

#[test]
fn the_coverage_says_how_often_an_assertion_was_true() {
    let text = stdout(&bin(&["campaign", "--protocol", "paxos", "--seeds", "5", "--coverage"]));
    let (_, section) = text.split_once("assert_sometimes! was true").expect(&text);

    let rows = section.lines().skip(1).take_while(|row| !row.trim_start().starts_with("trace"));
    let totals: Vec<u64> =
        rows.map(|row| row.split_whitespace().nth_back(1).unwrap().parse().unwrap()).collect();
    assert!(totals.iter().any(|total| *total > 0), "{section}");
}
