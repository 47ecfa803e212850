//! Verdicts that depend on what an answer means: copies and mentions, errors with status 200, and writes with status 202.

use std::time::Duration;

use serde_json::{Value, json};
use sim_io::time::Instant;

use crate::harness::{Campaign, Process, Request, Response};

const DUPLICATED: &str = "a created item is duplicated";

#[derive(Default)]
struct Notes {
    rows: Vec<Value>,
    deleted: Vec<Value>,
    last_id: u64,
    /// Each has its time, the id of its note, and the new contents, which are `null` for a delete.
    jobs: Vec<(Instant, u64, Value)>,
}

impl Notes {
    fn run_jobs(&mut self) {
        for (_, id, mut note) in self.jobs.extract_if(.., |job| job.0 <= Instant::now()) {
            let old = Vec::from_iter(self.rows.extract_if(.., |row| row["id"] == id));
            if note.is_null() {
                self.deleted.extend(old);
            } else {
                note["id"] = id.into();
                self.rows.push(note);
            }
        }
    }
}

fn document() -> Value {
    let properties = json!({"title": {"type": "string"}, "text": {"type": "string"}});
    let schema = json!({"type": "object", "required": ["title", "text"], "properties": properties});
    let write = json!({"requestBody": {"content": {"application/json": {"schema": schema}}}});
    json!({"openapi": "3.1.0", "paths": {
        "/notes": {"post": write, "get": {}},
        "/notes/{id}": {"get": {}, "put": write, "delete": {}},
    }})
}

/// With a `delay`, writes get status 202.
fn serve(process: &Process, request: &Request, delay: Option<Duration>) -> Response {
    let notes = process.stored::<Notes>();
    let mut notes = notes.borrow_mut();
    notes.run_jobs();

    let id = match request.route()[..] {
        ["GET"] => return Response::json(200, json!({"data": [1]})),
        ["GET", "openapi.json"] => return Response::json(200, document()),
        ["GET", "notes"] => return Response::json(200, &notes.rows),
        ["POST", "notes"] => {
            notes.last_id += 1;
            notes.last_id
        }
        [method, "notes", id] => match notes.rows.iter().find(|row| row["id"].as_u64() == id.parse().ok()) {
            Some(row) if method == "GET" => return Response::json(200, row),
            Some(_) => id.parse().unwrap(),
            None => return Response::empty(404),
        },
        _ => return Response::empty(404),
    };

    notes.jobs.push((Instant::now() + delay.unwrap_or_default(), id, request.json()));
    notes.run_jobs();
    Response::json(if delay.is_some() { 202 } else { 200 }, json!({"id": id}))
}

/// Makes a list of all rows, and of some that it mentions again.
type Layout = fn(&[Value], &[Value]) -> Value;

/// The further mentions begin with a restart, or late in the pilot run.
fn with_list(layout: Layout) -> Campaign {
    mentioning(layout, |process| {
        process.is_restarted || sim_runtime::Handle::current().now_ns() > 600_000_000_000
    })
}

fn mentioning(layout: Layout, has_mentions: fn(&Process) -> bool) -> Campaign {
    let handler = move |process: &Process, request: &Request| {
        if request.route() != ["GET", "notes"] {
            return serve(process, request, None);
        }
        let rows = process.stored::<Notes>().borrow().rows.clone();
        Response::json(200, layout(&rows, if has_mentions(process) { &rows } else { &[] }))
    };
    Campaign::new(handler).seeds(1).http(|http| http.operations = Some(12))
}

fn each(rows: &[Value], change: fn(&Value) -> Value) -> Vec<Value> {
    rows.iter().map(change).collect()
}

fn with(row: &Value, name: &str, value: impl Into<Value>) -> Value {
    let mut row = row.clone();
    row[name] = value.into();
    row
}

fn copy_oldest(process: &Process, id: u64) {
    let notes = process.stored::<Notes>();
    let copy = notes.borrow().rows.first().map(|row| with(row, "id", id));
    notes.borrow_mut().rows.extend(copy);
}

#[test]
fn a_mention_is_no_copy_and_hides_none() {
    let layouts: [Layout; 6] = [
        |all, again| json!({"items": all, "overdue": again}),
        |all, again| json!([{"name": "all", "notes": all}, {"name": "overdue", "notes": again}]),
        |all, again| [&each(again, |it| with(it, "pinned", true)), all].concat().into(),
        |all, again| [all, &each(again, |it| json!({"id": 900, "parent": it}))].concat().into(),
        |all, again| json!({"items": all, "log": each(again, |it| json!({"id": 900, "title": it["title"]}))}),
        |all, again| {
            let without_id = |it: &Value| json!({"title": it["title"], "text": it["text"]});
            json!({"featured": each(again, without_id), "items": each(all, without_id)})
        },
    ];
    for layout in layouts {
        with_list(layout).run().expect(0, &["created items stay, once"]);
        with_list(layout).at_boot(|process| copy_oldest(process, 500)).run().expect(1, &[DUPLICATED]);
    }
}

#[test]
fn a_repeat_that_only_follows_faults_is_no_pass() {
    let layouts: [Layout; 3] = [
        |all, again| json!({"open": all, "done": again, "recent": all}),
        |all, again| json!([{"name": "open", "notes": all}, {"name": "done", "notes": again}]),
        |all, again| [all, &each(again, |it| with(it, "done", true))].concat().into(),
    ];
    for layout in layouts {
        mentioning(layout, |process| process.is_restarted).run().expect(3, &["may be duplicated"]);
    }

    let section: Layout = |all, again| json!({"items": all, "recent": again});
    mentioning(section, |process| process.is_new_version).upgrade().run().expect(0, &[]);
    let reference: Layout =
        |all, again| [all, &each(again, |it| json!({"id": 900, "parent": it}))].concat().into();
    mentioning(reference, |process| process.is_restarted).run().expect(0, &[]);
}

#[test]
fn a_section_that_repeats_items_excuses_no_copy() {
    let layouts: [Layout; 2] = [
        |all, again| {
            let summary = |it: &Value| json!({"id": if again.is_empty() { it["id"].clone() } else { 900.into() }, "title": it["title"]});
            json!({"items": all, "recent": Vec::from_iter(all.iter().map(summary))})
        },
        |all, again| {
            let (open, done): (Vec<_>, Vec<_>) =
                all.iter().cloned().partition(|it| it["id"].as_u64().unwrap().is_multiple_of(2));
            json!({"open": if again.is_empty() { &open[..] } else { all }, "done": done, "recent": all})
        },
    ];
    for layout in layouts {
        mentioning(layout, |_| false).run().expect(0, &[]);
        mentioning(layout, |process| process.is_restarted).run().expect(3, &["may be duplicated"]);
    }
}

#[test]
fn a_copy_may_have_the_same_id() {
    with_list(|all, _| all.into()).at_boot(|process| copy_oldest(process, 1)).run().expect(1, &[DUPLICATED]);
}

fn after_restart(route: &'static [&str], status: u16, body: Value) -> Campaign {
    let handler = move |process: &Process, request: &Request| {
        let is_changed = process.is_restarted && request.route() == route;
        if is_changed { Response::json(status, &body) } else { serve(process, request, None) }
    };
    Campaign::new(handler).seeds(1).http(|http| http.operations = Some(12))
}

#[test]
fn a_page_with_errors_in_place_of_its_data_has_not_recovered() {
    let page = |data: Value| after_restart(&["GET"], 200, json!({"data": data, "errors": ["x"]})).run();

    page(json!(null)).expect(1, &["a page gets an error message"]);
    page(json!([2])).expect(0, &[]);
}

#[test]
fn a_page_without_its_data_and_without_a_known_complaint_is_undecided() {
    for answer in [json!({"fehler": "keine Verbindung"}), json!({}), json!([{"error": "x"}])] {
        after_restart(&["GET"], 200, answer).run().expect(3, &["GET / has none of its usual data"]);
    }
}

#[test]
fn an_undecided_check_shows_its_last_request() {
    let ended =
        after_restart(&["PUT", "notes", "1"], 423, json!({"why": "locked", "token": "hunter22"})).run();

    ended.expect(3, &["status 423", r#""why":"locked""#, "look for a lock", "curl -X PUT"]);
    assert!(!ended.to_string().contains("hunter22"));
}

/// The worker is slower than in the pilot run, so the read that follows a write never shows its effect.
fn with_worker() -> Campaign {
    Campaign::new(|process, request| {
        let is_pilot = sim_runtime::Handle::current().seed() == 0;
        serve(process, request, Some(Duration::from_millis(if is_pilot { 100 } else { 1_500 })))
    })
}

#[test]
fn a_late_effect_acknowledges_a_write() {
    let ended = with_worker().run();
    assert!(!ended.expect(0, &[]).to_string().contains("accepted jobs"));

    let forgetful = with_worker().at_boot(|process| process.stored::<Notes>().borrow_mut().rows.truncate(1));
    forgetful.seeds(6).run().expect(1, &["a created item is lost"]);
}

#[test]
fn its_effect_acknowledges_a_delete() {
    let campaign =
        Campaign::new(|process, request| serve(process, request, Some(Duration::from_millis(100))));
    let restore = |process: &Process| {
        let notes = process.stored::<Notes>();
        let Notes { rows, deleted, .. } = &mut *notes.borrow_mut();
        rows.append(deleted);
    };
    campaign.at_boot(restore).seeds(6).run().expect(1, &["a deleted item is back"]);
}

#[test]
fn lost_jobs_get_a_warning() {
    let campaign = with_worker().at_boot(|process| process.stored::<Notes>().borrow_mut().jobs.clear());
    campaign
        .run()
        .expect(0, &["accepted with status 202 and then lost", "accepted jobs of /notes", "curl -X"]);
}
