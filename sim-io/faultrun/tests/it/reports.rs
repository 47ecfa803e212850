//! What a campaign and shrinking say of a cluster: the faults that struck, further failures, and the smallest run.

use serde_json::Value;

use crate::project::Project;

/// A server that cannot restart after it was killed.
const LOCKING: &str = "services:\n  s: {command: sh -c 'mkdir lock && exec sleep 1000'}";

const IDLE: &str = "services:\n  s: {command: sleep 1000}";

#[test]
fn a_failure_among_many_faults_shrinks_in_few_runs_whatever_the_number_of_threads() {
    let project =
        Project::new(&format!("{LOCKING}\nx-faultrun: {{faults: [kill, pause, network], duration: 1m}}"));
    let found = project.run("campaign --jobs 1").expect(1, &["cannot restart"]);
    let seed = found.reproduction().trim_start_matches("replay ");
    let line = format!("shrink {seed} --jobs 1 --out one.json --json result.json");
    let ended = project.run(&line).expect(1, &["of them for the explanation", " 1 fault, faults end at "]);
    let result: Value = serde_json::from_str(&project.read("result.json")).unwrap();
    let number = |pointer| result.pointer(pointer).unwrap().as_u64().unwrap();
    assert!(number("/before/faults") > 10 && number("/after/faults") == 1, "{result}");
    assert!(number("/tried") < number("/runs") && number("/runs") <= 25, "{result}");
    assert!(ended.stdout.contains(&format!("  {} runs, ", number("/runs"))), "{}", ended.stdout);
    project.run(&format!("shrink {seed} --jobs 2 --out two.json")).expect(1, &[]);
    assert_eq!(project.read("one.json"), project.read("two.json"));
}

#[test]
fn the_reports_have_the_shrunk_run_and_the_commands_for_it() {
    let project = Project::new(LOCKING);
    project.run("campaign --faults kill --jobs 1 --shrink --html r.html --junit r.xml").expect(1, &[]);
    for report in [project.read("r.html"), project.read("r.xml")] {
        for part in ["s-1 is killed", ", shrunk in ", " replay shrunk/", " logs shrunk/", " debug shrunk/"] {
            assert!(report.contains(part), "no `{part}` in:\n{report}");
        }
    }
    // The reports of the earlier campaign do not stay.
    let project = project.with("cluster.yaml", "services: 1");
    project.run("campaign --html r.html --junit r.xml").expect(2, &[]);
    assert!(
        project.read("r.xml").contains("<error message=\"the campaign could not start: cluster.yaml:1: ")
    );
    assert!(project.read("r.html").contains("could not start: cluster.yaml:1: "));
}

#[test]
fn an_error_replaces_the_reports_of_an_earlier_pass() {
    const REPORTS: &str = "--html r.html --junit=r.xml";
    let project = Project::new(IDLE);
    project.run(&format!("campaign --seeds 1 --faults none {REPORTS}")).expect(0, &[]);
    let passed = [project.read("r.html"), project.read("r.xml")];
    project.run(&format!("campaign {REPORTS} --help")).expect(0, &[]);
    assert_eq!([project.read("r.html"), project.read("r.xml")], passed);
    for (line, cause) in [
        ("campaign --seeds x", "no result: invalid value"),
        ("campaign --json no/result", "no result: cannot write no/result"),
        ("merge 1.json", "no result: cannot read 1.json"),
    ] {
        let project = Project::new(IDLE).with("r.html", &passed[0]).with("r.xml", &passed[1]);
        project.run(&format!("{line} {REPORTS}")).expect(2, &[]);
        let (page, xml) = (project.read("r.html"), project.read("r.xml"));
        assert!(xml.contains(&format!("<error message=\"{cause}")) && page.contains(cause), "{xml}{page}");
    }
    project.run("campaign --seeds x --junit cluster.yaml --html new.html").expect(2, &[]);
    assert!(project.read("cluster.yaml") == IDLE && !project.path("new.html").exists());
}

#[test]
fn only_enabled_faults_are_not_covered_and_they_have_their_names() {
    let project = Project::new(IDLE);
    for option in ["", "--coverage"] {
        let ended = project.run(&format!("campaign --seeds 1 --faults none {option}")).expect(0, &[]);
        assert!(
            !ended.stdout.contains("not covered") && !ended.stdout.contains("took effect"),
            "{}",
            ended.stdout
        );
    }
    project
        .run("campaign --seeds 2 --faults kill")
        .expect(0, &["faults: kill ", "all enabled faults took effect"]);
    // The server has no child to kill.
    let gap = "not covered: kill_process (enabled, never took effect in 2 runs)\n";
    project.run("campaign --seeds 2 --faults kill,kill_process").expect(0, &[gap]);
    let ended = project.run("campaign --seeds 1").expect(0, &["(enabled, never took effect in 1 run)"]);
    assert_eq!(ended.stdout.matches("not covered").count(), 1, "{}", ended.stdout);
}

#[test]
fn a_campaign_in_which_no_fault_struck_is_not_a_pass() {
    let project =
        Project::new("services:\n  db: {command: sleep 1000}\nx-faultrun: {client: sleep 1, clients: 1}");
    let verdict = "faults were enabled, but none took effect in 2 runs";
    for fault in ["kill_process", "bridge"] {
        let campaign = format!("campaign --seeds 2 --faults {fault} --quiet --json 1.json");
        project.run(&campaign).expect(3, &[verdict, &format!("help: `{fault}` needs ")]);
        project.run("merge 1.json --junit r.xml").expect(3, &[verdict, "\"not_a_pass\""]);
        assert!(project.read("1.json").contains(verdict) && project.read("r.xml").contains("<error "));
    }
}

#[test]
fn a_lack_of_progress_is_named_beside_a_wrong_answer() {
    let keys = "workload: unique-ids, operations: 5, recovery_timeout: 2s";
    let project = Project::scripted(keys, "n=$((n + 1)); if [ $n -le 4 ]; then ok 7; else fail; fi");
    let shown =
        ["both returned 7", "\n  also: ", "stuck: recovery: 2s after the faults", "no id is generated"];
    project.run("campaign --seeds 1").expect(1, &shown);
    project.run("shrink 1").expect(1, &shown);
}

#[test]
fn a_command_of_an_operator_has_no_duration() {
    let cluster = "services:\n  s: {command: sleep 1000}\nx-faultrun: {faults: none, operator: {bounce: {command: 'true', per_run: 2}}}";
    let ended =
        Project::new(cluster).run("replay 1 --trace --all").expect(0, &["is given the command `bounce`"]);
    assert!(!ended.stdout.contains("1.000 ms"), "{}", ended.stdout);
}
