//! Correct collections pass with their rules checked, and broken ones fail by the right rule.

use test_needs::needs;

use super::{WEB, assert_lacks, campaign, checked, declared, document, outage, replay, web, with_late_kill};
use crate::project::Project;

/// No configuration: the server has a document.
fn documented(options: &str, names: &[&str]) -> Project {
    web(&format!("document {options}"), "").with("openapi.json", &document(names))
}

#[needs(python3)]
#[test]
fn lists_are_read_to_their_last_page() {
    // A seed uses three collections. One page is too short for a collection to be kept.
    for names in
        [["listed-link", "listed-next", "listed-offset"], ["listed-page", "listed-cursor", "listed-capped"]]
    {
        let lines = names.map(|name| format!("[held] data of /api/{name}: created items stay, once; fields keep their values (text, title)\n"));
        campaign(&documented("chunked", &names), "").expect(0, &lines.each_ref().map(String::as_str));
    }
}

#[needs(python3)]
#[test]
fn soft_deletes_caches_and_reused_ids_pass() {
    campaign(&documented("", &["soft", "cached", "reused"]), "")
        .expect(0, &[&checked("soft"), &checked("cached"), &checked("reused")]);
}

#[needs(python3)]
#[test]
fn status_202_and_an_error_with_status_200_acknowledge_nothing() {
    let project = documented("", &["queued", "busy"]);
    replay(&project, &outage(&project, 1, WEB, 0..1)).expect(0, &[]);
    campaign(&project, "").expect(0, &[&checked("queued"), &checked("busy")]);
}

#[needs(python3)]
#[test]
fn parents_are_created_first_and_sessions_are_left_out() {
    let ended = campaign(&documented("", &["books/{book}/notes", "books", "sessions"]), "").expect(
        0,
        &[&checked("books"), &checked("books/{book}/notes"), "[not_applicable] data of /api/sessions"],
    );
    assert_lacks(&ended, &["/api/sessions: created"]);
}

#[needs(python3)]
#[test]
fn rate_limits_are_awaited() {
    for options in ["limit", "limit retry-after"] {
        let ended = campaign(&documented(options, &["notes"]), "").expect(0, &[&checked("notes")]);
        assert_lacks(&ended, &["[not_applicable] page", "[rate_limited]", "was refused"]);
    }
}

#[needs(python3)]
#[test]
fn a_rate_limit_hides_no_loss() {
    with_late_kill(&documented("limit", &["lost"])).expect(1, &["POST /api/lost: a created item is lost"]);
}

#[needs(python3)]
#[test]
fn each_broken_rule_is_named_with_its_requests() {
    let failures = [
        ("lost-reused", "a created item is lost", "curl 'http://web:8000/api/lost-reused/"),
        ("duplicated-page", "a created item is duplicated", "curl 'http://web:8000/api/duplicated-page'"),
        ("unreadable", "a created or listed item cannot be read", "its file is missing"),
        ("undone-cached", "an update is undone", "curl -X PATCH"),
        ("back", "a deleted item is back", "curl -X DELETE"),
    ];
    for failures in failures.chunks(3) {
        let data = Vec::from_iter(failures.iter().map(|it| declared(it.0))).join(", ");
        let mut ended = with_late_kill(&web("", &format!("settle: 1s, http: {{data: [{data}]}}")));
        for (name, failure, evidence) in failures {
            ended = ended.expect(1, &[&format!("POST /api/{name}: {failure}"), evidence, r#""title":"frq1"#]);
        }
        assert_eq!(ended.stdout.matches("; this concerns").count(), failures.len(), "{}", ended.stdout);
    }
}

#[needs(python3)]
#[test]
fn a_server_that_drops_all_writes_is_stuck() {
    with_late_kill(&web("", &format!("operations: 10, http: {{data: [{}]}}", declared("dropped"))))
        .expect(1, &["stuck", "POST /api/dropped at web-1:8000 is accepted, but the item does not appear"]);
}

#[needs(python3)]
#[test]
fn items_that_keep_the_server_busy_are_left_out() {
    campaign(&documented("", &["notes", "polling"]), "").expect(
        0,
        &[&checked("notes"), "[not_applicable] data of /api/polling: their items keep the application busy"],
    );
}

#[needs(python3)]
#[test]
fn a_create_needs_no_id_where_only_a_list_is_read() {
    with_late_kill(&documented("", &["listed-growing"]))
        .expect(0, &["60 of 60 planned operations acknowledged"]);
}

#[needs(python3)]
#[test]
fn a_strict_rate_limit_makes_no_run_idle() {
    let ended = documented("strict", &["notes"])
        .run("campaign --seeds 4 --jobs 1 --faults pause --json -")
        .expect(0, &[]);
    let result: serde_json::Value = serde_json::from_str(&ended.stdout).unwrap();
    assert_eq!(result["verdicts"]["pass"], 4, "{result}");
    assert_eq!(
        result["checks"].as_array().unwrap().iter().find(|row| row["name"] == "data of /api/notes").unwrap()
            ["held"],
        3
    );
}
