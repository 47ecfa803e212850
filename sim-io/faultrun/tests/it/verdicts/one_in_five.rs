//! The defect occurs in one run of five, and no check can prove it. The other runs do not make up for that one.

use serde_json::Value;

use crate::project::Project;

/// Succeeds in about one run of five, and then throughout that run.
const IS_STRUCK: &str =
    "{ [ -s /tmp/lot ] || od -An -N1 -tu1 /dev/urandom >/tmp/lot; [ $(cat /tmp/lot) -lt 51 ]; }";
const HIDDEN_FAILURE: &str = "echo '--- FAIL: TestGet (0.00s)'";
const EVIDENCE: &str = "the test `TestGet` has failed";
const SEEDS: &str = "--seeds 15 --jobs 1";

fn suite(defect: &str) -> String {
    format!("if {IS_STRUCK}; then {defect}; else echo 2 passed in 0.01s; fi")
}

fn cluster(key: &str, defect: &str) -> Project {
    let keys = format!("faults: none, duration: 1s, first_start: fresh, known: [], {key}: sh suite.sh");
    Project::new(&format!("services: {{db: {{command: sleep 1d}}}}\nx-faultrun: {{{keys}}}"))
        .with("suite.sh", &suite(defect))
}

/// Runs `line`, in which a check must be undecided in a minority of the runs. Returns the output.
#[track_caller]
fn run_with_minority(project: &Project, line: &str, status: i32) -> String {
    let ended = project.run(&line.replacen(' ', " --json result.json ", 1)).expect(status, &[]);
    let result: Value = serde_json::from_str(&project.read("result.json")).unwrap();

    let is_minority = |row: &Value| row["undecided"] != 0 && row["undecided"].as_u64() < row["held"].as_u64();
    assert!(result["checks"].as_array().unwrap().iter().any(is_minority), "{}", ended.stdout);
    ended.stdout
}

/// The result is no pass, and the command that it prints shows the evidence again.
#[track_caller]
fn expect_suspicion(project: &Project, line: &str, evidence: &str) {
    let report = run_with_minority(project, line, 3);
    assert!(report.contains(evidence) && report.contains(", as in seed "), "{report}");

    let command = report.lines().find(|line| line.starts_with("  reproduce: ")).expect(&report);
    let (_, arguments) = command.split_once(" replay ").expect(command);
    project.run(&format!("replay {arguments}")).expect(3, &[evidence]);
}

#[test]
fn a_repeated_command_hides_a_failed_test() {
    let project = |defect| Project::empty().with("suite.sh", &suite(defect));
    let line = format!("test {SEEDS} sh suite.sh");

    expect_suspicion(&project(HIDDEN_FAILURE), &line, EVIDENCE);
    run_with_minority(&project("echo 2 skipped in 0.01s"), &line, 0);
}

#[test]
fn the_run_is_saved_until_the_check_is_accepted() {
    let project = cluster("client", HIDDEN_FAILURE);
    expect_suspicion(&project, &format!("campaign {SEEDS} --corpus corpus"), EVIDENCE);

    let saved = std::fs::read_dir(project.path("corpus")).unwrap().next().expect("a timeline").unwrap();
    project.run(&format!("replay corpus/{}", saved.file_name().display())).expect(3, &[EVIDENCE]);

    let project = project.edited("[]", "['undecided: client succeeds']");
    run_with_minority(&project, &format!("campaign {SEEDS} --corpus corpus"), 0);
}

#[test]
fn merged_shards_show_the_run() {
    let project = cluster("client", HIDDEN_FAILURE);
    for shard in [1, 2] {
        project.run(&format!("campaign {SEEDS} --shard {shard}/2 --json {shard}.json"));
    }
    expect_suspicion(&project, "merge 1.json 2.json", EVIDENCE);
}
