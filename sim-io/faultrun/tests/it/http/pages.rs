//! The ports and pages that are found with no configuration.

use test_needs::needs;

use super::{DB, WEB, assert_lacks, campaign, stack, web, web_with_database, with_kill};

#[needs(python3)]
#[test]
fn links_are_checked_and_other_protocols_come_to_no_harm() {
    let services = "
  web: {command: SERVER}
  stores: {command: DATABASE 7000 stores, ports: [7000]}
  exits: {command: DATABASE 7001}";
    let ended = campaign(&stack(services, ""), "").expect(
        0,
        &[
            "[held] pages: 3 pages of web-1:8000: /, /about, /admin\n",
            "[not_applicable] stores-1:7000 and 1 more: a request for `/` gets no answer in HTTP",
            "[not_applicable] data: no request writes any",
        ],
    );
    assert_lacks(&ended, &["invalid", "first start"]);
}

#[needs(python3)]
#[test]
fn a_server_or_one_of_its_workers_that_never_reconnects_is_stuck() {
    for options in ["", "workers"] {
        with_kill(&web_with_database(options, ""), DB).expect(
            1,
            &[
                "stuck",
                "at web-1:8000 gets status 500; it had status 200 before",
                "curl 'http://web:8000/",
                "no database",
            ],
        );
    }
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_page_that_fails_with_status_200_is_stuck() {
    for (option, difference) in [
        ("error-page", "Database error"),
        ("redirect", "/new"),
        ("media-type", "application/json"),
        ("cut-off", "status 200, but only a part of the body"),
    ] {
        with_kill(&web(option, "operations: 4"), WEB)
            .expect(1, &["stuck", "GET /about at web-1:8000 gets", difference]);
    }
}

#[needs(python3)]
#[test]
fn the_errors_of_a_server_are_shown_unless_requests_are_off() {
    web("failing", "").run("replay 1 --faults none").expect(3, &["answers only with errors", "no database"]);
    let ended =
        campaign(&web("failing", "http: false"), "--faults none").expect(0, &["[not_applicable] answers"]);
    assert_lacks(&ended, &["web-1:8000"]);
}

#[needs(python3)]
#[test]
fn an_installer_and_a_login_are_named() {
    let services = "
  new: {command: SERVER installer}
  site: {command: SERVER form}
  api: {command: SERVER token}";
    campaign(&stack(services, "operations: 6"), "--faults none").expect(
        0,
        &[
            "[not_applicable] application at new-1:8000: it shows only its installer",
            "[not_applicable] application at site-1:8000 and 1 more: it shows only its login",
            "[held] pages: 3 pages of new-1:8000, site-1:8000, api-1:8000",
        ],
    );
}

#[needs(python3)]
#[test]
fn focused_seeds_strike_the_database_then_the_server_and_then_both() {
    let project = web_with_database("", "");
    for (seed, nodes) in [(1, &[DB][..]), (2, &[WEB]), (5, &[WEB, DB])] {
        let plan = project.run(&format!("replay {seed} --plan --faults default")).expect(0, &[]).stdout;
        let timeline: serde_json::Value = serde_json::from_str(&plan).unwrap();
        let faults = Vec::from_iter(
            timeline["plan"]["faults"].as_array().unwrap().iter().map(|it| it["what"].to_string()),
        );
        let target = serde_json::json!({ "nodes": nodes }).to_string();
        let is_focused = |fault: &String| fault.contains(&target) || fault.contains(&format!("[{nodes:?},"));
        assert!(faults.iter().all(is_focused), "{faults:?}");
        assert!(["kill", "power_off"].iter().all(|kind| faults[..2].concat().contains(kind)), "{faults:?}");
    }
}

#[needs(python3)]
#[test]
fn a_counter_of_errors_is_no_error() {
    with_kill(&web("statistics", "operations: 4"), WEB).expect(0, &[]);
}
