//! The servers that are found with no configuration, and the seeds that use them.

use test_needs::needs;
use test_support::quick_or_full;

use super::{DB, WEB, assert_lacks, campaign, document, stack, web, web_with_database, with_kill};

#[needs(python3)]
#[test]
fn each_server_is_named_and_other_protocols_come_to_no_harm() {
    let services = "
  new: {command: SERVER installer}
  site: {command: SERVER form}
  api: {command: SERVER token}
  stores: {command: DATABASE 7000 stores, ports: [7000]}
  exits: {command: DATABASE 7001}";
    let ended = campaign(&stack(services, "operations: 6"), "").expect(
        0,
        &[
            "[not_applicable] application at new-1:8000: it shows only its installer",
            "[not_applicable] application at site-1:8000 and 1 more: it shows only its login",
            "[held] pages: 3 pages of new-1:8000, site-1:8000, api-1:8000",
            "[not_applicable] stores-1:7000 and 1 more: a request for `/` gets no answer in HTTP",
        ],
    );
    assert_lacks(&ended, &["invalid", "first start"]);
}

#[needs(python3)]
#[test]
fn a_server_that_never_reconnects_is_stuck() {
    let evidence = "at web-1:8000 gets status 500; it had status 200 before";
    with_kill(&web_with_database("operations: 4"), DB)
        .expect(1, &["stuck", evidence, "curl 'http://web:8000/", "no database"]);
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
fn focused_seeds_strike_the_database_then_the_server_and_then_both() {
    let project = web_with_database("");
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
#[ignore = "slow"]
fn slow_a_strict_rate_limit_makes_no_run_idle() {
    // Seed 3 sends pairs, and judges no data.
    let (seeds, held) = quick_or_full((2, 2), (4, 3));
    let project = web("document strict", "").with("openapi.json", &document(&["notes"]));
    let ended =
        project.run(&format!("campaign --seeds {seeds} --jobs 1 --faults pause --json -")).expect(0, &[]);

    let result: serde_json::Value = serde_json::from_str(&ended.stdout).unwrap();
    let of_notes =
        result["checks"].as_array().unwrap().iter().find(|row| row["name"] == "data of /api/notes");
    assert_eq!(result["verdicts"]["pass"], seeds, "{result}");
    assert_eq!(of_notes.unwrap()["held"], held);
}
