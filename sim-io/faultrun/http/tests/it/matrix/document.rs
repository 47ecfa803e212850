//! The OpenAPI document of a style.

use serde_json::{Value, json};

use super::bodies::{self, JSON};
use super::defect::Operation;
use super::style::{Create, Envelope, IdName, Login, Media, Parent, Style, Update};

pub(super) fn of(style: Style) -> Value {
    let mut paths = paths_of_notes(style);
    paths["/report"] = json!({"get": {}});
    match style.parent {
        Parent::Existing => paths["/books"] = json!({"get": {}}),
        Parent::Created => {
            paths["/books"] = json!({"get": {}, "post": taking_texts(&["name"])});
            paths["/books/{book}"] = json!({"get": {}});
        }
        Parent::Field | Parent::Filter => paths["/users"] = json!({"get": {}}),
        Parent::None | Parent::Account => {}
    }

    let mut document = json!({"openapi": "3.1.0"});
    if style.has_login() {
        paths["/auth/register"]["post"] = taking_texts(&["username", "email", "password"]);
        if style.login != Login::Basic {
            paths["/auth/login"]["post"] = taking_texts(&["username", "password"]);
        }
        document["components"]["securitySchemes"]["main"] = match style.login {
            Login::Prefix => json!({"type": "apiKey", "in": "header", "name": "Authorization"}),
            Login::Cookie => json!({"type": "apiKey", "in": "cookie", "name": "session"}),
            Login::Basic => json!({"type": "http", "scheme": "basic"}),
            _ => json!({"type": "http", "scheme": "bearer"}),
        };
    }
    if !style.base().is_empty() {
        document["servers"] = json!([{"url": style.base()}]);
    }

    document["paths"] = paths;
    document
}

fn paths_of_notes(style: Style) -> Value {
    let folder = match style.parent {
        Parent::Existing | Parent::Created => "/books/{book}",
        Parent::Account => "/{username}",
        _ => "",
    };
    let id = if style.id_name == IdName::Underscore { "id" } else { style.id_member() };
    let all = &format!("{folder}/notes");
    let one = &format!("{folder}/{}/{{{id}}}", style.item_segment());

    let mut paths = json!({});
    let create = |schema| taking(style, Operation::Create, schema);
    match style.create {
        Create::Post => paths[all]["post"] = create(note(style, true)),
        Create::Batch => paths[all]["post"] = create(json!({"type": "array", "items": note(style, true)})),
        Create::PutWithId => paths[one]["put"] = create(note(style, true)),
        Create::PostWithName => paths[one]["post"] = create(note(style, true)),
    }

    let update = |schema| taking(style, Operation::Update, schema);
    match style.update {
        Update::Patch | Update::MergePatch => paths[one]["patch"] = update(note(style, false)),
        Update::JsonPatch => paths[one]["patch"] = update(json_patch()),
        Update::Put => paths[one]["put"] = update(note(style, true)),
        Update::None => {}
    }

    if style.has_list() {
        let names =
            style.page_parameter().into_iter().chain((style.parent == Parent::Filter).then_some("user_id"));
        paths[all]["get"]["parameters"] = names.map(|name| json!({"in": "query", "name": name})).collect();
    }
    if style.has_read() {
        paths[one]["get"] = json!({});
    }
    if style.has_delete() {
        paths[one]["delete"] = json!({});
    }
    paths
}

fn note(style: Style, is_whole: bool) -> Value {
    let properties = bodies::properties(style);
    let required =
        Value::from_iter(properties.iter().filter(|it| is_whole && it.is_required).map(|it| it.name));
    let properties = Value::from_iter(properties.into_iter().map(|it| (it.name, it.schema)));
    let schema = json!({"type": "object", "properties": properties, "required": required});

    match style.envelope {
        Envelope::JsonApi => {
            object(json!({"data": object(json!({"type": {"enum": ["notes"]}, "attributes": schema}))}))
        }
        _ => schema,
    }
}

fn json_patch() -> Value {
    let step = json!({"op": {"enum": ["add", "remove", "replace"]}, "path": {"type": "string"}, "value": {}});
    json!({"type": "array", "items": object(step)})
}

/// The schema of an object that needs all of its `properties`.
fn object(properties: Value) -> Value {
    let required = Vec::from_iter(properties.as_object().unwrap().keys());
    json!({"type": "object", "properties": properties, "required": required})
}

fn taking(style: Style, operation: Operation, schema: Value) -> Value {
    let offered = (style.media == Media::Second)
        .then_some(JSON)
        .into_iter()
        .chain([bodies::media_type(style, operation)]);
    json!({"requestBody": {"content": Value::from_iter(offered.map(|name| (name, json!({"schema": schema}))))}})
}

fn taking_texts(names: &[&str]) -> Value {
    let properties = names.iter().map(|name| (*name, json!({"type": "string"})));
    taking(Style::default(), Operation::Create, object(properties.collect()))
}
