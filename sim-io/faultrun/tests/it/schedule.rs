//! When clients send their planned operations, and what is reported of those that were not acknowledged.

use serde_json::{Value, json};

use crate::matrix::{replay, store};
use crate::project::Project;

/// A set that refuses adds from `from` seconds after the first, for `seconds`. Its 60 operations are due within 3 s.
fn with_outage(from: &str, seconds: &str) -> Project {
    let answer = format!(
        r#"case $line in
        *add*) [ "$all" ] || {{ sleep {from}; : >/tmp/down; sleep {seconds}; rm /tmp/down; }} &
            if [ -e /tmp/down ]; then fail; else value=${{line##*:}}; all=$all${{all:+,}}${{value%?}}; ok; fi ;;
        *) ok "[$all]" ;;
    esac"#
    );
    Project::scripted("workload: set, duration: 3s", &answer)
}

/// A counter of the last [`CAMPAIGN`].
fn counter(project: &Project, name: &str) -> u64 {
    let result: Value = serde_json::from_str(&project.read("result.json")).unwrap();
    result["coverage"][name].as_u64().unwrap_or(0)
}

const CAMPAIGN: &str = "campaign --seeds 1 --verbose --json result.json";
const AFTER_FAULTS: &str = "planned operations acknowledged after the faults";

#[test]
fn an_outage_costs_few_operations_and_the_overdue_ones_follow_it() {
    let project = with_outage("0.3", "2");
    project.run(CAMPAIGN).expect(0, &["of 60 planned operations acknowledged"]);
    // 40 are due in the outage.
    assert!((8..=14).contains(&counter(&project, "operations failed")), "{}", project.read("result.json"));
    assert!(counter(&project, "planned operations acknowledged") >= 45);
    assert!(counter(&project, AFTER_FAULTS) <= 1);
}

#[test]
fn operations_that_are_overdue_when_the_faults_end_follow_the_recovery() {
    let project = with_outage("0.17", "4");
    let note = "note: fewer than a tenth of a run's planned operations were acknowledged before the faults ended 1 time";
    project.run(CAMPAIGN).expect(0, &["of them after the faults", note]);
    assert!(counter(&project, AFTER_FAULTS) >= 35, "{}", project.read("result.json"));
}

#[test]
fn a_pass_shows_that_few_operations_were_acknowledged() {
    let answer = r#"case $line in
        *100[1-7]*|*1061*) value=${line##*:}; all=$all${all:+,}${value%?}; ok ;;
        *add*) fail ;;
        *) ok "[$all]" ;;
    esac"#;
    let project = Project::scripted("workload: set", answer);
    let note = "note: fewer than a third of a run's planned operations were acknowledged";
    for line in ["replay 1", CAMPAIGN] {
        project.run(line).expect(0, &["7 of 60 planned operations acknowledged", &format!("{note} 1 time")]);
    }
    assert_eq!(counter(&project, note), 1);
}

#[test]
fn a_pass_shows_calls_that_did_not_return() {
    replay(&store(), "set", "eventual", "times-out")
        .expect(0, &["note: a call did not return within `operation_timeout`"]);
    let answer = r#"case $line in *1001*) exit ;; *add*) value=${line##*:}; all=$all${all:+,}${value%?} ;; esac; ok "[$all]""#;
    Project::scripted("workload: set", answer)
        .run("replay 1")
        .expect(0, &["note: a call did not return because its client ended 1 time"]);
}

#[test]
fn a_queue_whose_dequeues_are_never_answered_is_undecided() {
    // It drops every third value.
    let answer = r#"case $line in
        *enqueue*) value=${line##*:}; [ $((count += 1)) = 3 ] && count=0 || all=$all${all:+,}${value%?}; ok ;;
        *dequeue*) echo '{"type":"info"}' ;;
        *) ok "[$all]"; all= ;;
    esac"#;
    Project::scripted("workload: queue", answer)
        .run("campaign --seeds 1")
        .expect(3, &["undecided", "note: no planned `dequeue` of a run was acknowledged 1 time"]);
}

#[test]
fn leaving_operations_out_moves_no_other() {
    let answer =
        r#"case $line in *add*) value=${line##*:}; all=$all${all:+,}${value%?} ;; esac; ok "[$all]""#;
    let project = Project::scripted("workload: set, operations: 10", answer);
    let mut timeline: Value = serde_json::from_str(&project.run("replay 1 --plan").stdout).unwrap();
    timeline["config"]["omitted"] = json!([[1, 2], [1, 5]]);
    let project = project.with("fewer.json", &timeline.to_string());
    project.run("replay 1 --export all").expect(0, &["10 of 10 planned operations"]);
    project.run("replay fewer.json --export fewer").expect(0, &["8 of 8 planned operations"]);
    let adds = |folder: &str| -> Vec<[u64; 2]> {
        let history = project.read(&format!("{folder}/history.edn"));
        let field =
            |line: &str, key| line.split_once(key).unwrap().1.split([',', '}']).next().unwrap().parse();
        let adds = history.lines().filter(|line| line.contains(":invoke") && line.contains(":add"));
        adds.map(|add| [":value ", ":time "].map(|key| field(add, key).expect(add))).collect()
    };
    let mut kept = adds("all");
    kept.retain(|[value, _]| ![1002, 1005].contains(value));
    assert_eq!((kept.len(), adds("fewer")), (9, kept));
}
