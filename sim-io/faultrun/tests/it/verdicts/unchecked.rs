//! An edit removes the check but not the bug. The stored failure is then not fixed, whichever check has found it.

use std::fs;

use super::{CHECKED, LOADS, Row, row};
use crate::fixes::without_broken_check;
use crate::project::Project;

/// Stores the failure of `broken`, and checks it with the files of the other two. `is_named` says whether the sentence of the failure
/// names what has failed, since a released timeline has nothing else.
#[track_caller]
fn expect_only_the_fix_to_pass(broken: &Project, unchecked: Project, fixed: Project, is_named: bool) {
    broken.run("campaign --seeds 1 --corpus found").expect(1, &[]);
    let saved = broken.path("found").read_dir().unwrap().next().unwrap().unwrap();
    let saved = fs::read_to_string(saved.path()).unwrap();
    let released = without_broken_check(&saved);

    let check = |project: &Project, timeline: &str| {
        fs::write(project.path("bug.json"), timeline).unwrap();
        project.run("replay bug.json --nearby 2 --jobs 1")
    };
    for timeline in [&saved, &released] {
        check(&unchecked, timeline).expect(3, &["was judged and held"]);
    }
    check(&fixed, &saved).expect(0, &["not found"]);
    if !is_named {
        return;
    }
    check(&fixed, &released).expect(0, &["not found"]);

    let mut withheld: serde_json::Value = serde_json::from_str(&released).unwrap();
    withheld["expected"]["evidence"] = "not recorded, since it may quote a secret".into();
    check(&unchecked, &withheld.to_string()).expect(3, &["the timeline does not say which"]);
}

#[test]
fn a_health_check() {
    let broken = Row { check: "[ ! -e restarted ]", ..row("first || : >restarted; tool serve", CHECKED) };
    let rows = [broken, Row { keys: "", ..broken }, Row { app: "tool serve", ..broken }];
    let [broken, unchecked, fixed] = rows.map(|row| row.project(LOADS[0]));
    expect_only_the_fix_to_pass(&broken, unchecked, fixed, true);
}

#[test]
fn a_test_of_the_client() {
    let project = |result: &str| {
        let project = Row { faults: "none", ..row("tool serve", "") }.project(("", ", client: sh suite.sh"));
        project.with("suite.sh", &format!("echo 1..2; echo ok 1 - adds; echo {result}"))
    };
    expect_only_the_fix_to_pass(
        &project("not ok 2 - ids; false"),
        project("ok 2 - other"),
        project("ok 2 - ids"),
        false,
    );
}

#[test]
fn a_test_command() {
    let project = |script: &str| {
        let project = Row { faults: "none", ..row("tool serve", "") }.project(LOADS[1]);
        project.with("v1/main/eventually_b", &format!("#!/bin/sh\n{script}"))
    };
    for bug in ["false", "sleep 1d"] {
        let unchecked = project("true");
        fs::rename(unchecked.path("v1/main/eventually_b"), unchecked.path("v1/main/eventually_c")).unwrap();
        expect_only_the_fix_to_pass(&project(bug), unchecked, project("true"), true);
    }
}
