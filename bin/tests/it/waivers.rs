//! `--waive`, and reports that say only what is true of their runs.

#![cfg(feature = "mutants")]
#![allow(clippy::disallowed_methods, reason = "the results are real files")]

use std::path::Path;

use serde_json::Value;

use crate::common::{command, folder, stderr, stdout};

const RULE: &str = "read served before applied";

/// The output of `line` with a `--waive` for each of the names, which has to end with `status`.
#[track_caller]
fn run(folder: &Path, line: &str, waived: &[&str], status: i32) -> String {
    let options = waived.iter().flat_map(|name| ["--waive", name]);
    let output =
        command(&Vec::from_iter(line.split(' ').chain(options))).current_dir(folder).output().unwrap();

    let text = stdout(&output) + &stderr(&output);
    assert_eq!(output.status.code(), Some(status), "{line}: {text}");
    text
}

fn result(folder: &Path) -> Value {
    serde_json::from_slice(&std::fs::read(folder.join("result.json")).unwrap()).unwrap()
}

fn check<'a>(result: &'a Value, name: &str) -> &'a Value {
    result["checks"].as_array().unwrap().iter().find(|check| check["name"] == name).expect(name)
}

/// In seed 4, this defect breaks one rule of reads, and does no harm.
const HARMLESS: &str = "campaign --mutant local_read --seeds 4..5 --jobs 1 --json result.json";

#[test]
fn a_rule_is_turned_off_as_its_report_says_and_the_run_stays_the_same() {
    let at = folder("waived rule");
    let rules = [RULE];
    let text = run(&at, HARMLESS, &[], 1);
    assert!(text.contains("\n  the rule assumes: a server answers a read after it has applied"), "{text}");
    assert!(text.contains(&format!("turn it off: --waive '{RULE}'\n")), "{text}");
    let failed = result(&at);

    let text = run(&at, &format!("{HARMLESS} --quiet"), &rules, 0);
    assert!(text.contains(&format!("the rule \"{RULE}\" is turned off")), "{text}");
    assert_eq!(result(&at)["digest"], failed["digest"]);
    assert!(["linearizability", "Raft progress"].iter().all(|name| check(&result(&at), name)["held"] == 1));
    assert!(run(&at, "merge result.json --json all.json", &[], 0).contains("is turned off"));

    run(&at, &format!("{HARMLESS} --corpus corpus"), &[], 1);
    let file = std::fs::read_dir(at.join("corpus")).unwrap().next().unwrap().unwrap().file_name();
    assert!(run(&at, &format!("replay corpus/{}", file.display()), &rules, 3).contains("is turned off"));
    assert!(run(&at, &format!("{HARMLESS} --corpus corpus"), &rules, 0).contains("0 failed, 0 fixed"));
}

#[test]
fn a_rule_that_is_off_hides_no_harm() {
    let at = folder("waived harm");
    let text = run(&at, "replay 2 --mutant read_index_no_noop --trace", &["read index too low"], 1);

    assert!(text.contains("seed 2: linearizability"), "{text}");
    assert!(text.contains("replay 2 --mutant read_index_no_noop --waive 'read index too low'"), "{text}");
    assert!(!text.contains("protocol rule") && !text.contains("READ INDEX TOO LOW"), "{text}");
}

#[test]
fn an_unknown_name_is_refused() {
    let at = folder("waived nothing");
    for (line, name, help) in [
        ("campaign", "read index to low", "did you mean `--waive 'read index too low'`?"),
        ("replay 1", "thruput", "did you mean `--waive throughput`?"),
        ("campaign", "election safety", "expected a rule that can be turned off"),
        ("campaign", "fidelity", "expected a rule that can be turned off"),
        ("campaign --protocol paxos --strict-premises", "learnt means chosen", "'learned means chosen'"),
    ] {
        let text = run(&at, line, &[name], 2);
        assert!(text.contains(help), "{text}");
    }
}

#[test]
fn a_broken_rule_of_reads_does_not_break_the_check_of_linearizability() {
    let at = folder("own failures");
    run(&at, HARMLESS, &[], 1);

    let result = result(&at);
    assert_eq!(check(&result, "linearizability")["held"], 1);
    assert_eq!(check(&result, "Raft reads")["broken"], 1);
}

#[test]
fn a_heading_claims_harm_only_for_the_runs_that_have_it() {
    let line = "campaign --mutant read_index_no_noop --seeds 2..4 --jobs 1 --quiet";
    let text = run(&folder("heading"), line, &[], 1);
    let heading =
        "seed 2 (and 1 more): read index too low, then the history is not linearizable in 1 of these runs\n";
    assert!(text.contains(heading), "{text}");
}
