//! The harness gives each exit status for the smallest server that deserves it.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::harness::{Campaign, Ended, Process, Request, Response};

type Notes = BTreeMap<String, Value>;

fn document() -> Value {
    let schema = json!({"type": "object", "properties": {"title": {"type": "string"}}});
    let create = json!({"requestBody": {"content": {"application/json": {"schema": schema}}}});
    json!({"openapi": "3.1.0", "paths": {"/notes": {"post": create}, "/notes/{id}": {"get": {}}}})
}

fn serve(process: &Process, request: &Request) -> Response {
    let notes = process.stored::<Notes>();
    let mut notes = notes.borrow_mut();

    match request.route()[..] {
        ["GET"] => Response::html(200, "<title>Notes</title>"),
        ["GET", "openapi.json"] => Response::json(200, document()),
        ["POST", "notes"] => {
            let id = notes.len() + 1;
            let note = json!({"id": id, "title": request.json()["title"]});
            Response::json(201, notes.entry(id.to_string()).or_insert(note))
        }
        ["GET", "notes", id] if notes.contains_key(id) => Response::json(200, &notes[id]),
        _ => Response::empty(404),
    }
}

fn with_creates(answer: fn(&Process) -> Option<Response>) -> Ended {
    let handler = move |process: &Process, request: &Request| {
        answer(process).filter(|_| request.method == "POST").unwrap_or_else(|| serve(process, request))
    };
    Campaign::new(handler).run()
}

#[test]
fn a_correct_server_passes() {
    let ended = Campaign::new(serve).replicas(2).pairs(2).run();
    assert_eq!(ended.expect(0, &["all replicas agree"]).check("data of /notes").held, 2);
    assert!(ended.collection("POST /notes").read.is_some());

    Campaign::new(serve).upgrade().run().expect(0, &["upgrade: 2 held"]);
}

#[test]
fn a_server_that_loses_its_items_fails() {
    let campaign = Campaign::new(serve).at_boot(|process| process.stored::<Notes>().borrow_mut().clear());
    campaign.run().expect(1, &["a created item is lost"]);
}

#[test]
fn a_server_that_does_not_recover_is_stuck() {
    let ended = with_creates(|process| process.is_restarted.then(|| Response::empty(500)));
    ended.expect(1, &["web does not answer as before"]);
}

#[test]
fn a_server_that_refuses_all_items_is_not_a_pass() {
    with_creates(|_| Some(Response::empty(400))).expect(3, &["status 400"]);
}
