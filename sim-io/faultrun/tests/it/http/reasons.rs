//! Broken programs that leave a check of the requests undecided, one for each reason. None of them passes.

use test_needs::needs;

use super::{campaign, declared, document, web};

/// Every collection of the document refuses its items.
pub fn refused() {
    let project = web("document", "operations: 4").with("openapi.json", &document(&["picky"]));
    let row =
        "[refused] data: no collection of the document works; POST /api/picky: a create gets status 400";
    campaign(&project, "").expect(3, &[row, "choose a zebra first"]);
}

/// After a crash, the server has status 429 for every request.
pub fn rate_limited() {
    let project = web("throttles", &format!("operations: 4, http: {{data: [{}]}}", declared("notes")));
    campaign(&project, "").expect(3, &["[rate_limited] pages: ", "[rate_limited] data of /api/notes: "]);
}

/// The new version lacks a collection, and cannot be installed to show that this is intended.
pub fn inconclusive() {
    let upgrade = "upgrade: {web: {command: 'SERVER only-migrates drops:/api/notes'}}";
    let project = web("", &format!("operations: 4, http: {{data: [{}]}}, {upgrade}", declared("notes")));
    campaign(&project, "").expect(3, &["[inconclusive] data of /api/notes: after the upgrade"]);
}

/// The server has only errors.
pub fn nothing_to_judge() {
    let row = "[nothing_to_judge] requests: web-1:8000 answers only with errors (5xx), even without faults";
    campaign(&web("failing", ""), "--faults none").expect(3, &[row]);
}

#[needs(python3)]
#[test]
fn a_document_without_a_usable_collection_is_no_pass() {
    refused();
}

#[needs(python3)]
#[test]
fn a_rate_limit_that_never_ends_is_no_pass() {
    rate_limited();
}

#[needs(python3)]
#[test]
fn a_dropped_collection_needs_a_fresh_installation() {
    inconclusive();
}

#[needs(python3)]
#[test]
fn a_server_with_only_errors_is_no_pass() {
    nothing_to_judge();
}
