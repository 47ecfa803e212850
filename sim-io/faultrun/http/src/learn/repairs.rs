//! Corrects a guessed body from the validation error with which the server has refused it.
//!
//! | framework | its error |
//! |---|---|
//! | FastAPI, Spring, Zod | objects with the place of a field and a message |
//! | Django REST framework, Rails, Laravel | messages by the name of their field |
//! | Nest, Fastify, Joi | sentences that name a field |

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use crate::client::call::Call;
use crate::openapi;
use crate::plan::members::element_of_batch;
use crate::plan::request::{
    Body, Field, JSON, LONGEST_CODE, MARKER, MARKER_BYTES, Method, NUMBER, Request, UUID, VALUE, VALUE_BYTES,
    code_placeholder, text_of,
};
use crate::plan::{has_word, words_of};

/// The members of an error that name its field, and those that say what is wrong.
const PLACES: [&str; 6] = ["loc", "path", "field", "property", "param", "attr"];
const MESSAGES: [&str; 9] =
    ["msg", "message", "messages", "defaultMessage", "detail", "details", "error", "errors", "title"];
/// Of a text that is made longer, and of an error that is read.
const MOST_CHARS: usize = 1_000;
const MAX_ERROR_BYTES: usize = 64 << 10;

const UNSUPPORTED_MEDIA_TYPE: u16 = 415;
const PRECONDITION_REQUIRED: u16 = 428;

/// The messages about each field.
type Complaints = BTreeMap<String, String>;

enum Repair {
    Remove,
    Set(Value),
}

/// `None` if the answer suggests no other body. The `alternatives` to `request` have the document's values for the fields that it lacks.
pub(crate) fn corrected(request: &Request, refused: &Call, alternatives: &[Request]) -> Option<Request> {
    if refused.status() == Some(PRECONDITION_REQUIRED) {
        return for_any_version(request);
    }
    if refused.status() == Some(UNSUPPORTED_MEDIA_TYPE) {
        return as_patch(request);
    }

    let answer = refused
        .answer()
        .filter(|it| matches!(it.status, 400 | 409 | 422) && it.text.len() <= MAX_ERROR_BYTES)?;
    let described = alternatives.iter().rev().filter_map(|it| item_in(&it.body)).flatten().collect();

    let body =
        with_item(&request.body, corrected_members(item_in(&request.body)?, answer.json(), &described))?;
    let corrected = Request { body, ..request.clone() };
    let is_marked = |request: &Request| request.has(MARKER) || request.has(VALUE);
    (corrected != *request && is_marked(&corrected) >= is_marked(request)).then_some(corrected)
}

/// The members of the item in an object, a form, or a list of items.
fn item_in(body: &Body) -> Option<Map<String, Value>> {
    match body {
        Body::Json(json) if !body.is_json_patch() => {
            json.pointer(&element_of_batch(json).unwrap_or_default())?.as_object().cloned()
        }
        Body::Form { fields, .. } => {
            Some(fields.iter().map(|it| (it.name.clone(), it.value.as_str().into())).collect())
        }
        _ => None,
    }
}

fn with_item(body: &Body, item: Map<String, Value>) -> Option<Body> {
    let mut body = body.clone();
    match &mut body {
        Body::Json(json) => *json.pointer_mut(&element_of_batch(json).unwrap_or_default())? = item.into(),
        Body::Form { fields, .. } => {
            let file_of = |name: &str| fields.iter().find(|it| it.name == name)?.file_name.clone();
            let field = |(name, value): (String, Value)| Field {
                file_name: file_of(&name),
                value: text_of(&value),
                name,
            };
            *fields = item.into_iter().map(field).collect();
        }
        Body::None | Body::Text(_) => {}
    }
    Some(body)
}

/// Documents often say `application/json` where the server wants the media type of a patch.
fn as_patch(request: &Request) -> Option<Request> {
    let name = if request.body.is_json_patch() {
        "application/json-patch+json"
    } else {
        "application/merge-patch+json"
    };
    let is_plain = request.method == Method::Patch && request.media_type() == JSON;

    is_plain.then(|| request.with_body(request.body.clone(), Some(name)))
}

/// By RFC 9110, the tag `*` matches each version of an item.
fn for_any_version(request: &Request) -> Option<Request> {
    let condition = ("If-Match".to_owned(), "*".to_owned());
    let mut corrected = request.clone();
    corrected.headers.push(condition.clone());

    (!request.headers.contains(&condition)).then_some(corrected)
}

fn corrected_members(
    mut members: Map<String, Value>,
    error: &Value,
    described: &Map<String, Value>,
) -> Map<String, Value> {
    let mut complaints = Complaints::new();
    collect(error, None, &mut complaints);

    for (name, message) in complaints {
        // A sentence begins with a capital, even if the name of the field does not.
        let known = members.keys().chain(described.keys()).filter(|it| words_of(it) == words_of(&name));
        let name = known.max_by_key(|it| **it == name).cloned().unwrap_or(name);

        // Documents often call a field optional that the server needs.
        let of_document = described.get(&name).filter(|_| !members.contains_key(&name));
        match of_document.cloned().map(Repair::Set).or_else(|| repair(&message, members.get(&name))) {
            Some(Repair::Remove) => _ = members.remove(&name),
            Some(Repair::Set(value)) => _ = members.insert(name, value),
            None => {}
        }
    }
    members
}

/// `field` is the one that the part of the error around `json` has named.
fn collect(json: &Value, field: Option<&str>, complaints: &mut Complaints) {
    match json {
        Value::String(message) => {
            if let Some(name) = field.or_else(|| named_in(message)) {
                // The name must not count as a word of the message.
                let message = message.trim_prefix(name);
                complaints.entry(name.to_owned()).or_default().extend([message, "\n"]);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| collect(item, field, complaints)),
        Value::Object(members) => {
            let has_message = MESSAGES.iter().any(|key| json[key].is_string());
            let placed = PLACES.iter().find_map(|key| last_name(&json[key])).filter(|_| has_message);
            for (key, member) in members {
                // Django has `title: [..]` for a field, and RFC 9457 `title: ".."` for the whole error.
                let is_field = key == "title" && member.is_array();
                if MESSAGES.contains(&key.as_str()) && !is_field {
                    collect(member, placed.or(field), complaints);
                } else if placed.is_none() && (member.is_array() || member.is_object() || !has_message) {
                    collect(member, Some(key), complaints);
                }
            }
        }
        _ => {}
    }
}

fn last_name(place: &Value) -> Option<&str> {
    let name = place.as_str().or_else(|| place.as_array()?.iter().rev().find_map(Value::as_str))?;
    Some(name).filter(|name| is_name(name) && *name != "body")
}

fn is_name(word: &str) -> bool {
    !word.is_empty() && word.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
}

/// As in `price must be a number`, `"price" is required` or `property price should not exist`.
fn named_in(sentence: &str) -> Option<&str> {
    let words = Vec::from_iter(sentence.split(' ').map(|word| word.trim_matches(['"', '\'', '`', ':', '.'])));
    let after_noun = words.windows(2).find(|pair| has_word(pair[0], "property field key") && pair[1] != "is");
    let has_verb = words.get(1).is_some_and(|verb| ["must", "should", "is", "cannot"].contains(verb))
        || matches!(words[..], [_, "not", "set" | "provided" | "specified", ..]);

    let name = after_noun.map(|pair| pair[1]).or(has_verb.then(|| words[0].trim_start_matches("body/")))?;
    Some(name).filter(|name| is_name(name))
}

/// `current` is the value that the field has had, if any.
fn repair(message: &str, current: Option<&Value>) -> Option<Repair> {
    let words = format!(" {} ", words_of(message).join(" "));
    let says = |phrases: &[&str]| phrases.iter().any(|phrase| words.contains(&format!(" {phrase} ")));
    let bound = message.split(|it: char| !it.is_ascii_digit()).find_map(|digits| digits.parse::<u32>().ok());

    let is_unwanted =
        ["should not exist", "not permitted", "not allowed", "unknown", "unrecognized", "read only"];
    let value = if says(&is_unwanted) && !says(&["empty"]) {
        return Some(Repair::Remove);
    } else if let Some(text) = pattern_in(message).and_then(openapi::text_for_pattern) {
        text.into()
    } else if let Some(choice) = first_choice(message) {
        choice.into()
    } else if has_word(message, "email") {
        format!("{MARKER}@example.com").into()
    } else if has_word(message, "url uri") {
        format!("http://example.com/{MARKER}").into()
    } else if has_word(message, "uuid") {
        UUID.into()
    } else if says(&["ip", "ipv4"]) || message.contains("IPv4") {
        format!("192.0.2.1{}", code_placeholder(b'0', 2)).into()
    } else if says(&["duration"]) {
        "P1D".into()
    } else if says(&["datetime", "iso 8601", "date instance"]) {
        "2036-01-01T00:00:00Z".into()
    } else if says(&["date"]) {
        "2036-01-01".into()
    } else if says(&["boolean"]) {
        false.into()
    } else if says(&["array", "list"]) {
        if current.is_some_and(Value::is_array) { json!([VALUE]) } else { json!([]) }
    } else if let Some(length) = bound.filter(|_| has_word(message, "character")) {
        text_of_length(length as usize).into()
    } else if let Some(bound) = bound.filter(|_| says(&["than", "least", "most"])) {
        let is_inclusive = says(&["equal", "not", "least", "most"]);
        let step = if says(&["greater", "more"]) { 1 } else { -1 };
        (i64::from(bound) + if is_inclusive { 0 } else { step }).into()
    } else if says(&["unique", "already"]) && current.is_some_and(Value::is_number) {
        NUMBER.into()
    } else if says(&["integer", "number", "int"]) {
        1.into()
    } else if says(&["required", "missing", "empty", "blank", "null", "string"]) {
        VALUE.into()
    } else {
        // An optional field is not worth a further guess.
        return current.filter(|_| says(&["invalid", "valid"])).map(|_| Repair::Remove);
    };
    Some(Repair::Set(value))
}

/// As in `must match /^[A-Z]+$/ regular expression`, or `should match pattern '^[A-Z]+$'`.
fn pattern_in(message: &str) -> Option<&str> {
    let (_, rest) = message.lines().find_map(|line| line.split_once(" match "))?;
    let (start, delimiter) = rest.char_indices().find(|(_, letter)| ['/', '\'', '"'].contains(letter))?;

    rest[start + 1..].rsplit_once(delimiter).map(|(pattern, _)| pattern)
}

/// As in `Input should be 'red' or 'blue'`, or `must be one of the following values: red, blue`.
fn first_choice(message: &str) -> Option<&str> {
    let after = |phrase| message.split_once(phrase).map(|(_, rest)| rest);
    let listed = after("one of").map(|rest| rest.split_once([':', '[']).map_or(rest, |(_, choices)| choices));
    let choices = after("should be '").or(listed)?;

    let first =
        choices.trim_start_matches([' ', '[', '\'', '"']).split([',', '\'', '"', ']', '\n']).next()?;
    Some(first.trim()).filter(|first| !first.is_empty())
}

/// A text that is as unique as its length allows.
fn text_of_length(length: usize) -> String {
    let length = length.clamp(1, MOST_CHARS);
    let (word, bytes) = match length as u64 {
        VALUE_BYTES.. => (VALUE.to_owned(), VALUE_BYTES as usize),
        MARKER_BYTES.. => (MARKER.to_owned(), MARKER_BYTES as usize),
        _ => (code_placeholder(b'a', length.min(LONGEST_CODE)), length.min(LONGEST_CODE)),
    };
    word + &"x".repeat(length - bytes)
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    fn after(error: &Value) -> Value {
        let body = json!({ "title": "{marker}", "size": 1 });
        let described = json!({ "shape": "round" });
        corrected_members(body.as_object().unwrap().clone(), error, described.as_object().unwrap()).into()
    }

    fn examples() -> Vec<(Value, &'static str, Value)> {
        let fastapi =
            |name, message| json!({ "detail": [{ "loc": ["body", name], "msg": message, "input": {} }] });
        let nest =
            |messages: &[&str]| json!({ "message": messages, "error": "Bad Request", "statusCode": 400 });
        vec![
            (fastapi("text", "Field required"), "text", json!("{value}")),
            (fastapi("size", "Input should be greater than 4"), "size", json!(5)),
            (fastapi("size", "Input should be 'small' or 'large'"), "size", json!("small")),
            (fastapi("size", "Extra inputs are not permitted"), "size", Value::Null),
            (json!({ "owner": ["Enter a valid email address."] }), "owner", json!("{marker}@example.com")),
            (
                json!({ "title": ["Ensure this field has no more than 9 characters."] }),
                "title",
                json!("{marker}x"),
            ),
            (json!({ "size": ["book with this size already exists."] }), "size", json!("{number}")),
            (json!({ "errors": { "text": ["can't be blank"] } }), "text", json!("{value}")),
            (nest(&["price must be a number", "price should not be empty"]), "price", json!(1)),
            (nest(&["size must not be less than 10"]), "size", json!(10)),
            (nest(&["kind must be one of the following values: new, used"]), "kind", json!("new")),
            (nest(&["title must match /^id-\\d{2}$/ regular expression"]), "title", json!("id-{~02}")),
            (fastapi("title", "String should match pattern '^[a-z0-9]+$'"), "title", json!("{value}")),
            (json!({ "error": "Key 'shape' not present or not a String" }), "shape", json!("round")),
            (json!({ "code": 3, "message": "Shape not set on request." }), "shape", json!("round")),
            (nest(&["property size should not exist"]), "size", Value::Null),
            (json!({ "message": "body must have required property 'text'" }), "text", json!("{value}")),
            (json!({ "error": "\"email\" is required" }), "email", json!("{marker}@example.com")),
        ]
    }

    #[test]
    fn the_errors_of_common_frameworks_are_understood() {
        for (error, name, expected) in examples() {
            assert_eq!(after(&error)[name], expected, "{error}");
        }
        assert_eq!(after(&json!({ "error": "choose a zebra first" })), after(&Value::Null));
    }

    #[test]
    fn any_error_gives_a_small_body() {
        let mut random = Stream::derive(1, "errors");
        let all = String::from_iter(examples().iter().map(|(error, ..)| format!("{error} é 4294967295 0 ")));
        let pieces = Vec::from_iter(all.split_inclusive([' ', '"', '\'']));

        for _ in 0..2_000 {
            let message = String::from_iter((0..random.below(8)).map(|_| *random.pick(&pieces)));
            let error = json!({ "message": message, "size": [message] });
            assert!(after(&error).to_string().len() < 3 * MOST_CHARS, "{error}");
        }
    }
}
