//! Reads the shape of an answer in JSON: which members have data, and which complain.

use serde_json::Value;
use sim_runtime::secrets;

use crate::plan::shape::{Content, Shape};
use crate::plan::{has_word, words_of};

const LEVELS: usize = 2;
/// An inner object with more members is a table, whose keys are data.
const MOST_MEMBERS: usize = 24;
/// The first words of the members that hold an error. `last_error` is about the past.
const ERROR_NAMES: &str = "error err errmsg exception fault failure problem traceback";
const VERDICT_NAMES: &str =
    "ok success successful succeeded status stat state result outcome type health healthy";
const MESSAGE_NAMES: &str = "message msg detail reason title";
const FAILURE_WORDS: &str =
    "error exception fail failed failure fatal unavailable refused cannot unable timeout connection";
const DOWN: [&str; 3] = ["down", "unhealthy", "unavailable"];

pub(crate) fn shape_of(json: &Value) -> Shape {
    let mut shape = Shape::default();
    match json {
        Value::Object(_) => add_members(json, "", 1, &mut shape),
        Value::Array(_) => shape.0.extend([("[]/".to_owned(), content_of("", json))]),
        _ => shape.0.extend([("/".to_owned(), content_of("", json))]),
    }
    shape
}

fn add_members(json: &Value, outer: &str, level: usize, shape: &mut Shape) {
    for (name, member) in json.as_object().into_iter().flatten() {
        // The shape is saved with the pilot run, so it must have neither ids nor secrets.
        let path = match name.contains(|it: char| it.is_ascii_digit() || it == '/') {
            true => format!("{outer}*/"),
            false => format!("{outer}{}/", secrets::current().masked(name)),
        };

        let content = content_of(name, member);
        let is_envelope = member.as_object().is_some_and(|members| members.len() <= MOST_MEMBERS);
        if content == Content::Data && is_envelope && level < LEVELS {
            add_members(member, &path, level + 1, shape);
        } else {
            shape.0.insert(path, content);
        }
    }
}

fn content_of(name: &str, value: &Value) -> Content {
    let words = words_of(name);
    let is_named = |names| matches!(&words[..], [word] if has_word(word, names));
    let is_verdict = is_named(VERDICT_NAMES);
    let is_code =
        matches!(&*words.concat(), "code" | "status" | "statuscode" | "errorcode" | "errcode" | "errno");

    match value {
        Value::Null => Content::Null,
        Value::String(text) if text.is_empty() => Content::Empty,
        Value::Array(items) if items.is_empty() => Content::Empty,
        Value::Object(members) if members.is_empty() => Content::Empty,
        Value::Number(code) if is_code && !matches!(code.as_u64(), Some(0 | 1 | 200..300)) => {
            Content::Complaint
        }
        Value::Bool(false) if is_named("healthy") => Content::Down,
        Value::Bool(false) if is_verdict => Content::Complaint,
        // Any other number is a counter, even of errors.
        Value::Number(_) | Value::Bool(false) => Content::Data,
        _ if words.first().is_some_and(|word| has_word(word, ERROR_NAMES)) => Content::Complaint,
        Value::String(text) if is_verdict && DOWN.contains(&&*text.to_lowercase()) => Content::Down,
        Value::String(text) if (is_verdict || is_named(MESSAGE_NAMES)) && has_word(text, FAILURE_WORDS) => {
            Content::Complaint
        }
        Value::String(text) if text.contains(' ') && text.starts_with(char::is_alphabetic) => {
            Content::Sentence
        }
        _ => Content::Data,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_error(change: &str) -> bool {
        let (usual, now) = change.split_once(" -> ").unwrap();
        let [usual, now] = [usual, now].map(|text| shape_of(&serde_json::from_str(text).unwrap()));
        usual.is_error(&now)
    }

    #[test]
    fn a_complaint_in_place_of_the_data_is_an_error() {
        for change in [
            r#"{"data": [1]} -> {"data": null, "errors": [{"message": "x"}]}"#,
            r#"{"data": [1], "errors": []} -> {"data": null, "errors": ["x"]}"#,
            r#"{"data": []} -> {"data": [], "errors": ["x"]}"#,
            r#"{"data": {"a": 1, "b": 2}} -> {"data": {"a": 1, "b": null}, "errors": ["x"]}"#,
            r#"{"success": true, "rows": [], "at": 1} -> {"success": false, "at": 2}"#,
            r#"{"ok": true} -> {"ok": false, "why": "no connection"}"#,
            r#"{"code": 0, "msg": "ok", "data": [1]} -> {"code": 5001, "msg": "db", "data": null}"#,
            r#"{"status": "success", "data": 1} -> {"status": "fail"}"#,
            r#"{"status": "UP", "uptime": 1} -> {"status": "DOWN", "uptime": 2}"#,
            r#"{"response": {"rows": [1]}} -> {"response": {"errorMessage": "x"}}"#,
            r#"[] -> {"detail": "no connection"}"#,
        ] {
            assert!(is_error(change), "{change}");
        }
    }

    #[test]
    fn data_may_vary() {
        for change in [
            r#"[1] -> null"#,
            r#"[] -> [{"error": "a job has failed"}]"#,
            r#"{"job": {"id": 1}} -> {"job": null}"#,
            r#"{"ann": 1} -> {"bob": 2}"#,
            r#"{"ann": "at work"} -> {"bob": "at home"}"#,
            r#"{"errors": []} -> {"errors": ["unclean shutdown"]}"#,
            r#"{"data": [1]} -> {"data": [2], "errors": ["unclean shutdown"]}"#,
            r#"{"errors": 0, "job": 1} -> {"errors": 3, "last_error": "no connection"}"#,
            r#"{"id": 1, "status": "done"} -> {"id": 2, "status": "failed"}"#,
            r#"{"message": "no notes yet"} -> {"notes": [1]}"#,
            r#"{"job": 1, "state": "busy"} -> {"job": null, "state": "nothing to do"}"#,
        ] {
            assert!(!is_error(change), "{change}");
        }
    }
}
