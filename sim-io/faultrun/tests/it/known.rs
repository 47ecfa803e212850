//! `known` in a cluster file.

use crate::project::Project;

const CLUSTER: &str =
    "services:\n  s: {command: sleep 1d}\nx-faultrun:\n  faults: none\n  client: 'true'\n  check: 'false'\n";

#[test]
fn the_advice_of_a_report_marks_its_failure() {
    let project = Project::new(CLUSTER);
    let ended = project.run("campaign --seeds 2").expect(1, &[]);
    let advice = ended.stdout.lines().find_map(|line| line.strip_prefix("  to mark it as known: add `"));
    let key = advice.and_then(|advice| advice.strip_suffix("` to `x-faultrun`")).expect(&ended.stdout);
    let project = project.with("cluster.yaml", &format!("{CLUSTER}  {key}"));
    project
        .run("campaign --seeds 2 --fail-fast --jobs 1")
        .expect(0, &["seed 1 (and 1 more): known: ", "no new failure"]);
    project.run("replay 1").expect(1, &["marked as known"]);
}

#[test]
fn an_empty_pattern_is_an_error() {
    for value in ["['']", "[a, ' ']", "[~]", "''"] {
        let project = Project::new(&format!("{CLUSTER}  known: {value}"));
        project.run("campaign").expect(2, &["cluster.yaml:7: invalid value of `known`", "\nhelp: "]);
    }
}

#[test]
fn the_advice_for_an_exit_has_only_its_cause() {
    let cluster =
        "services:\n  s: {command: sh /cluster/s.sh}\nx-faultrun:\n  faults: none\n  client: sleep 9\n";
    let project = Project::new(cluster).with("s.sh", "sleep 5; printf 'at\\n\\tmain.go\\n' >&2; exit 3");
    let key = r#"known: ["a server exited: s: exit status"]"#;
    project.run("campaign --seeds 1").expect(1, &[key, "if this exit is intended", "\n        main.go\n"]);
    let project = project.with("cluster.yaml", &format!("{cluster}  {key}"));
    project.run("replay 1").expect(1, &["marked as known"]);
    let crash = project.with("s.sh", "sleep 5; kill -SEGV $$").run("replay 1").expect(1, &["SIGSEGV"]);
    assert!(!crash.stdout.contains("intended"), "{}", crash.stdout);
}
