//! Servers that want other bodies than one plain object of JSON, each correct and with a defect.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};

use crate::harness::{Campaign, Process, Request, Response};

const JSON: &str = "application/json";
const JSON_PATCH: &str = "application/json-patch+json";
const MERGE_PATCH: &str = "application/merge-patch+json";
const FORM: &str = "application/x-www-form-urlencoded";

#[derive(Default)]
struct Notes {
    by_id: BTreeMap<String, Value>,
    created: u64,
}

/// Returns the members that a request sets, or the status that refuses it.
type Decoder = fn(&Request) -> Result<Value, u16>;

#[derive(Clone)]
struct Server {
    /// The operations in the document.
    post: Value,
    patch: Value,
    decode_post: Decoder,
    decode_patch: Decoder,
    answer_post: fn(Value) -> Value,
    /// Whether an update waits between its read and its write.
    has_race: bool,
    /// The method that does not look at `If-Match`.
    ignores_tags: &'static str,
}

fn note() -> Value {
    json!({"type": "object", "properties": {"title": {"type": "string"}, "text": {"type": "string"}}})
}

fn list(element: Value) -> Value {
    json!({"type": "array", "items": element})
}

fn takes(media_types: &[&str], schema: Value) -> Value {
    json!({"requestBody": {"content": Value::from_iter(media_types.iter().map(|it| (*it, json!({"schema": schema}))))}})
}

fn object(json: &Value) -> Result<Value, u16> {
    json.is_object().then(|| json.clone()).ok_or(400)
}

fn only<'a>(media_type: &str, request: &'a Request) -> Result<&'a Request, u16> {
    (request.header("content-type") == Some(media_type)).then_some(request).ok_or(415)
}

fn form(request: &Request) -> Result<Value, u16> {
    Ok(form_urlencoded::parse(only(FORM, request)?.body.as_bytes()).collect())
}

fn steps(json: &Value, op: &str, prefix: &str) -> Result<Value, u16> {
    let member = |step: &Value| {
        let name = step["path"].as_str()?.strip_prefix(prefix)?;
        (step["op"] == op && ["title", "text"].contains(&name))
            .then(|| (name.to_owned(), step["value"].clone()))
    };
    json.as_array().and_then(|all| all.iter().map(member).collect()).ok_or(400)
}

impl Server {
    fn plain() -> Self {
        Self {
            post: takes(&[JSON], note()),
            patch: takes(&[JSON], note()),
            decode_post: |it| object(&it.json()),
            decode_patch: |it| object(&it.json()),
            answer_post: |note| note,
            has_race: false,
            ignores_tags: "",
        }
    }

    async fn serve(&self, process: &Process, request: &Request) -> Result<Response, u16> {
        let notes = process.stored::<Notes>();
        let id = match request.route()[..] {
            ["GET"] => return Ok(Response::html(200, "<title>Notes</title>")),
            ["GET", "openapi.json"] => {
                let item = json!({"get": {}, "patch": self.patch, "delete": {"parameters": self.patch["parameters"]}});
                let paths = json!({"/notes": {"get": {}, "post": self.post}, "/notes/{id}": item});
                return Ok(Response::json(200, json!({"openapi": "3.1.0", "paths": paths})));
            }
            ["GET", "notes"] => {
                return Ok(Response::json(200, Vec::from_iter(notes.borrow().by_id.values())));
            }
            ["POST", "notes"] => {
                let mut note = (self.decode_post)(request)?;
                let mut notes = notes.borrow_mut();
                notes.created += 1;
                note["id"] = notes.created.into();
                notes.by_id.insert(note["id"].to_string(), note.clone());
                return Ok(Response::json(201, (self.answer_post)(note)));
            }
            [_, "notes", id] => id.to_owned(),
            _ => return Err(404),
        };

        let mut note = notes.borrow().by_id.get(&id).cloned().ok_or(404_u16)?;
        let tag = format!("\"{}\"", sim_runtime::rng::hash_name(&note.to_string()));
        if request.method != self.ignores_tags && request.header("if-match").is_some_and(|it| it != tag) {
            return Err(412);
        }

        if request.method == "DELETE" {
            notes.borrow_mut().by_id.remove(&id);
        } else if request.method == "PATCH" {
            note.as_object_mut().unwrap().append((self.decode_patch)(request)?.as_object_mut().unwrap());
            if self.has_race {
                sim_io::time::sleep(Duration::from_millis(20)).await;
            }
            notes.borrow_mut().by_id.entry(id).and_modify(|old| *old = note.clone());
        }
        Ok(Response::json(200, note).header("ETag", tag))
    }

    fn campaign(&self) -> Campaign {
        let server = self.clone();
        let campaign = Campaign::of_async(async move |process: &Process, request: &Request| {
            server.serve(process, request).await.unwrap_or_else(Response::empty)
        });
        campaign.seeds(0).http(|http| http.operations = Some(8))
    }

    #[track_caller]
    fn assert_is_checked(&self) {
        let ended = self.campaign().seeds(1).run();
        assert!(ended.expect(0, &[]).collection("POST /notes").delete.is_some(), "{}", self.post);

        let forgetful =
            self.campaign().at_boot(|process| process.stored::<Notes>().borrow_mut().by_id.clear());
        forgetful.seeds(1).run().expect(1, &["a created item is lost"]);
    }
}

#[test]
fn a_listed_item_is_copied_in_each_media_type() {
    const GEO: &str = "application/geo+json";

    let server = Server {
        post: takes(&[JSON, GEO], json!({"type": "object"})),
        decode_post: |it| Some(only(GEO, it)?.json()).filter(|it| it["geometry"].is_array()).ok_or(400),
        ..Server::plain()
    };
    let add_first = |process: &Process| {
        let first = json!({"id": 0, "geometry": [3, 4], "title": "well"});
        process.stored::<Notes>().borrow_mut().by_id.insert("0".to_owned(), first);
    };
    server.campaign().at_boot(add_first).run().collection("POST /notes");
}

#[test]
fn a_listed_item_is_copied_whole_if_only_a_part_has_the_guessed_names() {
    let server = Server {
        post: takes(&[JSON], json!({})),
        decode_post: |it| Some(it.json()).filter(|it| it["geometry"].is_array()).ok_or(400),
        ..Server::plain()
    };
    let add_first = |process: &Process| {
        let first = json!({"id": 0, "geometry": [3, 4], "properties": {"name": "well"}});
        process.stored::<Notes>().borrow_mut().by_id.insert("0".to_owned(), first);
    };
    server.campaign().at_boot(add_first).run().collection("POST /notes");
}

#[test]
fn each_media_type_is_tried() {
    let decoders: [Decoder; 3] = [
        form,
        |it| object(&only("application/ld+json", it)?.json()),
        |it| Ok(json!({"text": only("text/plain", it)?.body})),
    ];
    for decode_post in decoders {
        let post = takes(&[JSON, "application/ld+json", FORM, "text/plain"], note());
        let ended = Server { post, decode_post, ..Server::plain() }.campaign().run();
        assert!(ended.collection("POST /notes").read.is_some());
    }
}

#[test]
fn a_create_may_take_a_list() {
    let check = |schema, decode_post, answer_post| {
        Server { post: takes(&[JSON], schema), decode_post, answer_post, ..Server::plain() }
            .assert_is_checked();
    };
    check(list(note()), |it| object(&it.json()[0]), |_| json!({"count": 1}));
    check(
        json!({"properties": {"comment": {}, "notes": list(note())}}),
        |it| object(&it.json()["notes"][0]),
        |note| json!({"ids": [note["id"]]}),
    );
    check(
        json!({"properties": {"role": {}, "titles": list(json!({"type": "string"}))}}),
        |it| Ok(json!({"title": it.json()["titles"].get(0).ok_or(400_u16)?})),
        |note| json!([note]),
    );
}

#[test]
fn an_item_without_room_for_a_marker_is_known_by_its_code() {
    let schema = json!({"required": ["plate"], "properties": {"plate": {"pattern": "^[A-Z]{3}-\\d{4}$"}}});
    Server { post: takes(&[JSON], schema), patch: Value::Null, ..Server::plain() }.assert_is_checked();
}

#[test]
fn a_lost_update_is_found_with_each_kind_of_patch() {
    let described = list(json!({"properties": {"op": {}, "path": {}, "value": {}}}));
    let keeps_title: Decoder = |it| {
        let members = steps(&it.json(), "replace", "/")?;
        members["title"].as_str().is_none_or(|title| title.len() == 8).then_some(members).ok_or(400)
    };
    let styles: [(Value, Decoder); 6] = [
        (takes(&[JSON], described.clone()), |it| steps(&only(JSON_PATCH, it)?.json(), "replace", "/")),
        (takes(&[JSON], described.clone()), keeps_title),
        (takes(&[JSON_PATCH], json!({"type": "object"})), |it| steps(&it.json(), "add", "/")),
        (takes(&[JSON], json!({"properties": {"Operations": described}})), |it| {
            steps(&it.json()["Operations"], "replace", "")
        }),
        (takes(&[JSON, MERGE_PATCH], note()), |it| object(&only(MERGE_PATCH, it)?.json())),
        (takes(&[FORM], note()), form),
    ];

    for (patch, decode_patch) in styles {
        let server = Server { patch, decode_patch, ..Server::plain() };
        assert!(server.campaign().pairs(1).run().failures.is_empty());

        let ended = Server { has_race: true, ..server }.campaign().pairs(8).run();
        ended.expect(1, &["PATCH /notes/{id} twice: an update is lost"]);
    }
}

#[test]
fn an_update_without_a_body_is_listed() {
    let patch = takes(&[JSON], list(json!({"properties": {"op": {}, "path": {"enum": ["/done"]}}})));
    let server = Server { patch, decode_patch: |_| Err(400), ..Server::plain() };
    server.campaign().seeds(1).run().expect(0, &["update of /notes"]);
}

#[test]
fn an_ignored_if_match_is_not_a_pass() {
    let run = |ignores_tags| {
        let mut server = Server { ignores_tags, ..Server::plain() };
        server.patch["parameters"] = json!([{"in": "header", "name": "If-Match"}]);
        server.campaign().seeds(1).pairs(1).run()
    };
    run("").expect(0, &[]);
    run("PATCH").expect(3, &["PATCH /notes/{id} ignores `If-Match`"]);
    run("DELETE").expect(3, &["DELETE /notes/{id} ignores `If-Match`"]);
}
