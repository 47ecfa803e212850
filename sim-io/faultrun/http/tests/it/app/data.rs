//! Correct collections pass with their rules checked, and broken ones fail by the right rule.

use super::{LATE_KILL, LOST, checked, declared, documented, operations, plain, server};
use crate::harness::{ACKNOWLEDGED, Faults, Process, Request, Response};

/// The chunks are so short that each marker is split.
fn in_chunks(process: &Process, request: &Request) -> Option<Response> {
    let response = request.path.starts_with("/api/").then(|| server::serve(process, request))?;
    let chunks = response.body.chunks(7).chain([&[][..]]);
    let body =
        chunks.flat_map(|it| [format!("{:x}\r\n", it.len()).as_bytes(), it, b"\r\n"].concat()).collect();
    Some(Response { body, ..response }.header("Transfer-Encoding", "chunked"))
}

#[test]
fn lists_are_read_to_their_last_page() {
    // A seed uses three collections. One page is too short for a collection to be kept.
    let rules = "created items stay, once; fields keep their values (text, title)";
    for names in
        [["listed-link", "listed-next", "listed-offset"], ["listed-page", "listed-cursor", "listed-capped"]]
    {
        let ended = operations(documented(&names, in_chunks), 60).run();
        for name in names {
            ended.expect(0, &[&format!("[held] data of /api/{name}: {rules}\n")]);
        }
    }
}

#[test]
fn soft_deletes_caches_and_reused_ids_pass() {
    let ended = operations(documented(&["soft", "cached", "reused"], plain), 60).run();
    ended.expect(0, &[&checked("soft"), &checked("cached"), &checked("reused")]);
}

#[test]
fn status_202_and_an_error_with_status_200_acknowledge_nothing() {
    for faults in [Faults::Outage(0..1), Faults::Restarts] {
        let ended = operations(documented(&["queued", "busy"], plain), 60).faults(faults).run();
        ended.expect(0, &[&checked("queued"), &checked("busy")]);
    }
}

#[test]
fn parents_are_created_first_and_sessions_are_left_out() {
    documented(&["books/{book}/notes", "books", "sessions"], plain)
        .run()
        .expect(
            0,
            &[&checked("books"), &checked("books/{book}/notes"), "[not_applicable] data of /api/sessions"],
        )
        .lacks(&["/api/sessions: created"]);
}

#[test]
fn each_broken_rule_is_named_with_its_requests() {
    let failures = [
        ("lost-reused", LOST, "curl 'http://web:8000/api/lost-reused/"),
        ("duplicated-page", "a created item is duplicated", "curl 'http://web:8000/api/duplicated-page'"),
        ("unreadable", "a created or listed item cannot be read", "its file is missing"),
        ("undone-cached", "an update is undone", "curl -X PATCH"),
        ("back", "a deleted item is back", "curl -X DELETE"),
    ];
    for failures in failures.chunks(3) {
        let names = Vec::from_iter(failures.iter().map(|it| it.0));
        let ended = operations(declared(&names, plain), 60).faults(LATE_KILL).run();
        for (name, failure, evidence) in failures {
            ended.expect(1, &[&format!("POST /api/{name}: {failure}"), evidence, r#""title":"frq1"#]);
        }
        assert_eq!(ended.to_string().matches("; this concerns").count(), failures.len(), "{ended}");
    }
}

#[test]
fn a_schema_without_a_text_hides_no_loss() {
    let ended = documented(&["numeric-lost"], plain).run();
    ended.expect(1, &[&format!("POST /api/numeric-lost: {LOST}")]);
}

#[test]
fn a_server_that_drops_all_writes_is_stuck() {
    let ended = declared(&["dropped"], plain).faults(LATE_KILL).run();
    ended.expect(1, &["Stuck: ", "POST /api/dropped at web:8000 is accepted, but the item does not appear"]);
}

#[test]
fn items_that_keep_the_server_busy_are_left_out() {
    let left_out = "[not_applicable] data of /api/polling: their items keep the application busy";
    documented(&["notes", "polling"], plain).run().expect(0, &[&checked("notes"), left_out]);
}

#[test]
fn a_costly_collection_is_left_out_if_others_are_checked() {
    let ended = documented(&["a", "b", "c", "d", "notes-costly"], plain).faults(Faults::None).run();
    ended.expect(0, &["data of /api/notes-costly: one create costs as much"]);
}

#[test]
fn a_create_needs_no_id_where_only_a_list_is_read() {
    let campaign = documented(&["listed-growing"], plain).http(|http| http.operations = None);
    assert_eq!(campaign.faults(LATE_KILL).run().expect(0, &[]).count(ACKNOWLEDGED), 60);
}
