//! A team's own tests, which never retry, in `tests` and in `client`.

use std::ops::Range;

use test_needs::needs;

use super::{DB, WEB, assert_lacks, outage, replay, web, web_with_database, with_kill};
use crate::project::{Ended, Project};

const FAILED: &str = "the test `suite.py::test_notes` fails";

fn suite(key: &str, arguments: &str) -> String {
    format!("{key}: python3 -IS /cluster/suite.py {arguments}")
}

/// A run of a seed whose tests repeat during the outage.
fn interrupted(project: &Project, node: u16, seconds: Range<u64>) -> Ended {
    let mut timelines = (1..=3).map(|seed| outage(project, seed, node, seconds.clone()));
    replay(project, &timelines.find(|it| it["config"]["parameters"]["requests"].is_object()).unwrap())
}

#[needs(python3)]
#[test]
fn tests_may_fail_during_the_faults() {
    let ended = interrupted(&web("", &suite("tests", "notes 0.5")), WEB, 3..4)
        .expect(0, &["the tests failed during the faults"]);
    assert_lacks(&ended, &["pages of web"]);
}

#[needs(python3)]
#[test]
fn the_leftovers_of_an_interrupted_test_leave_the_check_undecided() {
    let project = web("", &suite("tests", "unique 4"));
    interrupted(&project, WEB, 2..6)
        .expect(3, &["after an interrupted test, `suite.py::test_notes` kept failing"]);
}

#[needs(python3)]
#[test]
fn tests_that_pass_only_once_run_after_the_faults() {
    with_kill(&web("", &suite("tests", "unique 0 untidy")), WEB)
        .expect(0, &["they do not pass twice in a row"]);
}

#[needs(python3)]
#[test]
fn tests_must_pass_without_faults() {
    web("failing", &suite("tests", "notes 0"))
        .run("campaign --seeds 1")
        .expect(2, &[FAILED, "assert 500 == 201"]);
}

#[needs(python3)]
#[test]
fn an_outage_that_a_restart_cures_is_a_failure() {
    interrupted(&web_with_database(&suite("tests", "notes 0.5")), DB, 3..4).expect(
        1,
        &[FAILED, "assert 500 == 201", "the tests pass after a restart of the services that call others"],
    );
}

#[needs(python3)]
#[test]
fn any_failure_counts_in_a_seed_without_tests_during_its_faults() {
    let project = web("", &suite("tests", "dropped 0"));
    let mut timelines = (1..=3).map(|seed| outage(&project, seed, WEB, 3..4));
    let timeline = timelines.find(|it| it["config"]["parameters"]["requests"].is_null()).unwrap();
    replay(&project, &timeline)
        .expect(1, &[FAILED, "assert 404 == 200", "no test was interrupted by a fault"]);
}

#[needs(python3)]
#[test]
fn tests_in_client_may_lose_their_connection_but_not_fail_an_assertion() {
    let project = web("", &format!("clients: 1, {}", suite("client", "lost 10")));
    replay(&project, &outage(&project, 1, WEB, 3..15))
        .expect(0, &["a fault cut them off, so they ran again"]);
    with_kill(&project, WEB).expect(1, &["the client's exit status", "assert 404 == 200"]);
}
