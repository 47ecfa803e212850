//! A draft of `http` in `x-faultrun`. It works as it is written; what needs the user is in comments.

use std::path::{Path, PathBuf};

use faultrun_http::openapi;
use faultrun_http::plan::request::{Body, ID, MARKER, Method, NUMBER, Request, UUID, VALUE};
use faultrun_http::plan::{Api, Candidate, ProjectDocument};
use serde_json::{Value, json};
use sim_cli::internal::out::escaped;

use super::learned::Learned;
use crate::file::{ServiceOutline, yaml_text};

const MOST_PAIRS: usize = 3;

const LOGINS: &str = r#"login: {basic: "USER:PASSWORD"}
login: {headers: {X-Api-Key: "${API_KEY}"}}
login: {post: /login, json: {user: USER, password: PASSWORD}, token: $.access_token}
login: {page: /login, form: {user: USER, password: PASSWORD}}"#;
const SETUP: &str = "setup:\n  - {post: /signup, json: {user: USER, password: PASSWORD}}";
const PAIR: &str = r#"
  - create: {post: /notes, json: {title: "{marker}", text: "{value}"}}
    read: /notes/{id}
    list: /notes
    update: {patch: "/notes/{id}", json: {text: "{value}"}}
    delete: /notes/{id}"#;

const LOGIN_TITLE: &str = "One way to log in:";
const SETUP_TITLE: &str = "Requests that are made once, in the first start:";
const DATA_TITLE: &str = "Items to create and read back. Each gets a unique {marker}:";

fn comment(text: &str) -> String {
    text.lines().map(|line| format!("    # {}\n", escaped(line))).collect()
}

fn offer(title: &str, keys: &str) -> String {
    format!("\n{}{}", comment(title), comment(keys))
}

/// The line that names a usable document.
fn key_of_document(file: &Path) -> String {
    format!("    openapi: {}\n", yaml_text(&format!("./{}", file.display())))
}

/// The lines below `x-faultrun`, for the project in `folder`.
pub(super) fn draft(folder: &Path, server: &ServiceOutline) -> String {
    let url = yaml_text(&format!("http://{}:{}", server.name, server.ports.first().unwrap_or(&80)));
    let mut text = format!("  http:{}", offer("The server, if several speak HTTP:", &format!("url: {url}")));
    let (mut logins, mut pairs) = (LOGINS.to_owned(), PAIR.to_owned());
    match document(folder) {
        Some((file, contents, Ok(api))) => {
            text += &key_of_document(&file);
            logins = openapi::login(&contents).map_or(logins, |login| format!("login: {}", flow(&login)));
            let own = api.candidates.iter().filter_map(|it| pair(it, &api.base)).take(MOST_PAIRS);
            pairs = Some(String::from_iter(own)).filter(|own| !own.is_empty()).unwrap_or(pairs);
        }
        Some((file, _, Err(why))) => text += &comment(&format!("Cannot use {}: {why}", file.display())),
        None => {
            text += &offer("Its OpenAPI document, if a campaign does not find it:", "openapi: /openapi.json")
        }
    }
    text += &offer(LOGIN_TITLE, &logins);
    text += &offer(SETUP_TITLE, SETUP);
    text + &offer(DATA_TITLE, &format!("data:{pairs}"))
}

/// The same lines, with the requests that a campaign finds by itself.
pub(super) fn with_learned(folder: &Path, learned: &Learned) -> String {
    let list = |items: &[String]| String::from_iter(items.iter().map(|item| format!("\n  - {item}")));

    let mut text = "  http:\n".to_owned();
    if let Some((file, _, Ok(_))) = document(folder) {
        text += &key_of_document(&file);
    }
    text += &comment(
        "These requests have worked in a run without faults. A campaign finds them by itself.\n\
         To change them, remove the comment signs from all keys below, and edit them.",
    );
    text += &offer("The server:", &format!("url: {}", yaml_text(&learned.url)));

    if let Some(login) = &learned.login {
        let title = match learned.variables.split_last() {
            Some((only, [])) => format!("The login. Put in the value of {only}:"),
            Some((last, others)) => {
                format!("The login. Put in the values of {} and {last}:", others.join(", "))
            }
            None => "The login:".to_owned(),
        };
        text += &offer(&title, &format!("login: {login}"));
    }
    if !learned.setup.is_empty() {
        text += &offer(SETUP_TITLE, &format!("setup:{}", list(&learned.setup)));
    }
    if !learned.data.is_empty() {
        text += &offer(DATA_TITLE, &format!("data:{}", list(&learned.data)));
    }
    text
}

/// The outermost usable one, or else a broken one, with its path from `folder` and its text.
fn document(folder: &Path) -> Option<(PathBuf, String, Result<Api, String>)> {
    let mut broken = None;
    for ProjectDocument { name, text } in openapi::in_project(folder) {
        match openapi::read(&text) {
            api @ Ok(_) => return Some((name.into(), text, api)),
            error => broken = broken.or(Some((name.into(), text, error))),
        }
    }
    broken
}

/// An item of `data`, unless it needs another item or value first.
fn pair(candidate: &Candidate, base: &str) -> Option<String> {
    let known = [ID, MARKER, VALUE, NUMBER, UUID];
    let is_marked = |create: &Request| create.has(MARKER) || create.has(VALUE);
    let create = candidate.creates.iter().find(|it| is_marked(it) && can_be_declared(it, &known[1..]))?;
    let read = candidate.read.as_ref().filter(|it| can_be_declared(it, &known));
    let list = candidate.list.as_ref().filter(|it| can_be_declared(it, &[]));
    read.or(list)?;
    let others = [
        ("read", read),
        ("list", list),
        ("update", candidate.updates.iter().find(|it| can_be_declared(it, &known))),
        ("delete", candidate.delete.as_ref().filter(|it| can_be_declared(it, &known))),
    ];
    let others =
        others.into_iter().filter_map(|(key, it)| Some(format!("\n    {key}: {}", request(it?, base))));
    Some(format!("\n  - create: {}{}", request(create, base), String::from_iter(others)))
}

pub(super) fn can_be_declared(request: &Request, known: &[&str]) -> bool {
    let is_scalar = matches!(&request.body, Body::Json(json) if !json.is_object() && !json.is_array());
    !is_scalar && request.placeholders().iter().all(|name| known.contains(&name.as_str()))
}

pub(super) fn request(request: &Request, base: &str) -> String {
    request_with(request, base, json!({}))
}

/// `rest` has further keys.
pub(super) fn request_with(request: &Request, base: &str, mut rest: Value) -> String {
    let Request { method, path, headers, body, .. } = request;
    let path = yaml_text(&format!("{base}{path}"));
    headers.iter().for_each(|(name, value)| rest["headers"][name] = value.as_str().into());
    match body {
        Body::None if headers.is_empty() && matches!(method, Method::Get | Method::Delete) => return path,
        Body::None => {}
        Body::Text(text) => rest["body"] = text.as_str().into(),
        Body::Json(json) => rest["json"] = json.clone(),
        Body::Form { fields, .. } if fields.is_empty() => rest["form"] = json!({}),
        Body::Form { fields, .. } => fields.iter().for_each(|field| match &field.file_name {
            Some(name) => rest["files"][&field.name] = json!({ "name": name, "content": field.value }),
            None => rest["form"][&field.name] = field.value.as_str().into(),
        }),
    }
    let key = if *method == Method::Submit { "page".to_owned() } else { method.name().to_lowercase() };
    format!("{{{key}: {path}, {}", &flow(&rest)[1..])
}

/// As YAML on one line.
pub(super) fn flow(value: &Value) -> String {
    let member = |(name, value): (&String, &Value)| {
        let is_plain =
            !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        format!("{}: {}", if is_plain { name.clone() } else { json!(name).to_string() }, flow(value))
    };
    match value {
        Value::Object(members) => format!("{{{}}}", Vec::from_iter(members.iter().map(member)).join(", ")),
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(flow)).join(", ")),
        Value::String(text) => yaml_text(text).replace("$$.", "$."),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "the project is a real folder")]
    fn a_broken_document_is_found_with_its_error() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("openapi.yaml"), "openapi: 3.0.0").unwrap();
        assert_eq!(document(folder.path()).unwrap().2.unwrap_err(), "it has no `paths`");
    }

    #[test]
    fn a_draft_has_no_placeholder_without_a_value() {
        let document = "
swagger: '2.0'
paths:
  /notes:
    post: {parameters: [{in: formData, name: title}]}
    get: {parameters: [{in: query, name: filter, required: true}]}
  /notes/{note}: {get: {}}
  /notes/{note}/tags: {post: {}, get: {}}";
        let pairs = String::from_iter(
            openapi::read(document).unwrap().candidates.iter().filter_map(|it| pair(it, "/v1")),
        );
        let expected = r#"
  - create: {post: "/v1/notes", form: {title: "{marker}"}}
    read: "/v1/notes/{id}""#;
        assert_eq!(pairs, expected);
    }
}
