//! The pilot run finds the create, the update and the delete of servers with unusual styles, and seeds then notice their loss.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};
use sim_io::time::Instant;

use crate::harness::{Campaign, Process, Request, Response};

#[derive(Default)]
struct Notes {
    count: u64,
    present: BTreeMap<String, Value>,
    /// The times at which deletes were accepted that have not yet taken effect.
    deleting: BTreeMap<String, Instant>,
    /// The method of each change, the id that the note has afterwards, and the note before it.
    undo: Vec<(String, String, Value)>,
}

#[derive(Copy, Clone)]
struct Style {
    /// The member that stands in the path.
    key: &'static str,
    /// The properties that the document has.
    described: fn() -> Value,
    is_valid: fn(&str, &Value) -> bool,
    shown: fn(&Value) -> Value,
    created: fn(&Value) -> Value,
    changed: fn() -> Response,
    /// A member, with its JSON in a live and in a deleted note.
    mark: Option<[&'static str; 3]>,
    delay: Duration,
}

const PLAIN: Style = Style {
    key: "id",
    described: || json!({"name": {"type": "string"}}),
    is_valid: |_, _| true,
    shown: Value::clone,
    created: Value::clone,
    changed: || Response::empty(204),
    mark: None,
    delay: Duration::ZERO,
};

impl Style {
    fn document(self) -> Value {
        let properties = (self.described)();
        let required = Vec::from_iter(properties.as_object().unwrap().keys());
        let schema = json!({"type": "object", "properties": properties, "required": required});
        let write = json!({"requestBody": {"content": {"application/json": {"schema": schema}}}});
        let of_item = json!({"get": {}, "put": write, "delete": {}});
        json!({"openapi": "3.1.0", "paths": {"/notes": {"get": {}, "post": write}, "/notes/{id}": of_item}})
    }

    fn id_of(self, note: &Value) -> String {
        note[self.key].to_string().replace('"', "")
    }

    fn insert(self, notes: &mut Notes, mut note: Value) -> Value {
        notes.count += 1;
        note["id"] = notes.count.into();
        note["version"] = 1.into();
        note["created_at"] = "2020-01-01".into();
        if let Some([name, live, _]) = self.mark {
            note[name] = live.parse().unwrap();
        }

        notes.present.insert(self.id_of(&note), note.clone());
        note
    }

    fn serve(self, notes: &mut Notes, request: &Request) -> Response {
        notes.present.retain(|id, _| notes.deleting.get(id).is_none_or(|since| since.elapsed() < self.delay));

        let body = request.json();
        match request.route()[..] {
            ["GET"] => Response::html(200, "<title>Notes</title>"),
            ["GET", "openapi.json"] => Response::json(200, self.document()),
            ["GET", "notes"] => Response::json(200, (self.shown)(&notes.present.values().cloned().collect())),
            [_, "notes", id] if !notes.present.contains_key(id) => Response::empty(404),
            ["GET", "notes", id] => Response::json(200, (self.shown)(&notes.present[id])),
            [method @ ("POST" | "PUT"), ..]
                if !body["name"].is_string() || !(self.is_valid)(method, &body) =>
            {
                Response::json(400, "no")
            }
            ["POST", "notes"] => Response::json(201, (self.created)(&self.insert(notes, body))),
            [method, "notes", id] => {
                let before = notes.present.remove(id).unwrap();
                let mut note = before.clone();
                match (body, self.mark) {
                    (Value::Object(members), _) => note.as_object_mut().unwrap().extend(members),
                    (_, Some([name, _, deleted])) => note[name] = deleted.parse().unwrap(),
                    (_, None) => _ = notes.deleting.insert(id.to_owned(), Instant::now()),
                }

                notes.undo.push((method.to_owned(), self.id_of(&note), before));
                notes.present.insert(self.id_of(&note), note);
                (self.changed)()
            }
            _ => Response::empty(404),
        }
    }

    /// Each restart undoes the requests with the method `lost`.
    fn campaign(self, lost: &'static str) -> Campaign {
        let boot = move |process: &Process| {
            let notes = process.stored::<Notes>();
            let notes = &mut *notes.borrow_mut();
            if notes.count == 0 {
                self.insert(
                    notes,
                    json!({"name": "job-a", "plan": {"cron": "0 * * * *"}, "api_token": "hidden"}),
                );
            }

            for (_, id, before) in notes.undo.drain(..).filter(|(method, ..)| method == lost) {
                notes.deleting.remove(&id);
                notes.present.remove(&id);
                notes.present.insert(self.id_of(&before), before);
            }
        };
        Campaign::new(move |process, request| self.serve(&mut process.stored().borrow_mut(), request))
            .at_boot(boot)
    }

    #[track_caller]
    fn notices_loss_of(self, method: &'static str) {
        let correct = self.campaign("").seeds(1).run();
        assert!(correct.expect(0, &[]).collection("POST /notes").deletes_updated, "{correct}");

        let failure = if method == "PUT" { "an update is undone" } else { "a deleted item is back" };
        self.campaign(method).seeds(8).run().expect(1, &[failure]);
    }
}

#[test]
fn a_delete_counts_whatever_its_answer_is() {
    Style { changed: || Response::empty(202), delay: Duration::from_millis(200), ..PLAIN }
        .notices_loss_of("DELETE");
    Style { changed: || Response::empty(303).header("Location", "/"), ..PLAIN }.notices_loss_of("DELETE");
    Style { changed: || Response::html(200, "<p>Done</p>"), ..PLAIN }.notices_loss_of("DELETE");
}

#[test]
fn an_item_that_loses_the_mark_of_a_soft_delete_is_back() {
    for mark in [
        ["deletedAt", "null", "1700000000"],
        ["is_active", "true", "false"],
        ["folder", r#""inbox""#, r#""TRASH""#],
        ["status", "1", "9"],
    ] {
        Style { mark: Some(mark), ..PLAIN }.notices_loss_of("DELETE");
    }
}

#[test]
fn a_new_version_number_is_no_soft_delete() {
    let ended = Style { mark: Some(["version", "1", "2"]), ..PLAIN }.campaign("").seeds(0).run();
    assert!(ended.collection("POST /notes").delete.is_none());

    let gap = ended.plan.gaps.iter().find(|gap| gap.name == "delete of /notes").unwrap();
    assert!(gap.attempt.as_ref().unwrap().command.contains("DELETE"));
}

#[test]
fn an_item_is_renamed_only_if_it_has_no_other_text() {
    let named = Style { key: "name", ..PLAIN };
    named.notices_loss_of("PUT");
    named.campaign("").seeds(0).pairs(2).run().expect(0, &[]);

    let ended = Style { mark: Some(["description", "null", "null"]), ..named }.campaign("").seeds(0).run();
    let collection = ended.collection("POST /notes");
    assert!(collection.update.is_some() && !collection.update_renames, "{ended}");
}

#[test]
fn a_listed_item_is_the_example_for_a_create() {
    let is_valid = |_: &str, body: &Value| {
        let has_form = body["name"].as_str().unwrap().starts_with("job-");
        has_form && body["plan"]["cron"] == "0 * * * *" && body.as_object().unwrap().len() == 2
    };
    Style { is_valid, ..PLAIN }.notices_loss_of("PUT");

    let described = || json!({"name": {"type": "string"}, "plan": {"type": "object"}});
    Style {
        is_valid,
        described,
        shown: |json| json!({"ok": true, "data": json}),
        mark: Some(["archived", "0", "1"]),
        ..PLAIN
    }
    .notices_loss_of("PUT");
}

#[test]
fn the_read_is_the_example_for_an_update() {
    let is_valid =
        |method: &str, body: &Value| method == "POST" || (body["version"] == 1 && body["id"].is_number());
    Style { is_valid, shown: |json| json!({"note": json}), ..PLAIN }.notices_loss_of("PUT");
}

#[test]
fn the_id_may_be_in_an_array_or_only_in_the_list() {
    let counting = Style { created: |_| json!({"count": 1}), ..PLAIN };
    counting.notices_loss_of("DELETE");
    counting.campaign("").seeds(0).pairs(2).run().expect(0, &[]);

    let batch = Style { created: |note| json!({"data": {"created": [note["id"]]}}), ..PLAIN };
    assert!(batch.campaign("").seeds(0).run().collection("POST /notes").read.is_some());
}
