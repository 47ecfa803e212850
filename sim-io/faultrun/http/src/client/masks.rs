//! Makes a secret of the run of each value that the client hides by its name. Rows, logs, stories and timelines then lack it too.
//!
//! Not here: the tokens that a server issues (`tokens`).

use serde_json::Value;
use sim_runtime::Handle;
use sim_runtime::secrets::Secrets;

use super::answer::Answer;
use super::form::Kind;
use crate::context::Context;
use crate::plan::markers::has_marker;
use crate::plan::request::{Body, Request, braced_words, text_of};
use crate::plan::{has_word, is_secret};

pub(crate) const MASK: &str = "***";

/// From this length, a value is no word or id even if it has only letters or only digits.
const NO_WORD_BYTES: usize = 12;

/// Returns the mask for `text`, and masks it wherever else it occurs.
pub(crate) fn hide(text: &str) -> String {
    if !is_ordinary(text) {
        add_literally(text);
    }
    MASK.to_owned()
}

/// Call it before `request` is sent, since the server may print it.
pub(super) fn mask_sent(context: &Context, request: &Request) {
    let headers = request.headers.iter().filter(|(name, _)| !name.eq_ignore_ascii_case("cookie"));
    let mut pairs = Vec::from_iter(headers.cloned().chain(request.query()));
    match &request.body {
        Body::None => {}
        Body::Json(json) => add_members("", json, &mut pairs),
        Body::Form { fields, .. } => {
            pairs.extend(fields.iter().map(|it| (it.name.clone(), it.value.clone())))
        }
        Body::Text(text) => match serde_json::from_str(text) {
            Ok(json) => add_members("", &json, &mut pairs),
            Err(_) => pairs.extend(form_urlencoded::parse(text.as_bytes()).into_owned()),
        },
    }

    for (name, value) in pairs {
        if is_password(&name) {
            mask_password(context, &value);
        } else if is_secret(&name) && !is_ordinary(&value) {
            context.mask(&value);
        }
    }
}

/// Masks the passwords that `answer` shows, whether or not a request sends them back.
pub(super) fn mask_shown(context: &Context, answer: &Answer) {
    if !answer.text.to_ascii_lowercase().contains("passw") {
        return;
    }

    let mut members = Vec::new();
    add_members("", answer.json(), &mut members);
    members.retain(|(name, value)| is_password(name) && !is_ordinary(value));
    members.iter().for_each(|(_, value)| context.mask(value));

    if answer.is_markup() {
        let controls = answer.html().forms.iter().flat_map(|form| &form.controls);
        controls.filter(|it| it.kind == Kind::Password).for_each(|it| mask_password(context, it.value()));
    }
}

fn mask_password(context: &Context, value: &str) {
    if is_own(value) {
        return;
    }

    context.mask(value);
    // The testbed takes a small number for a setting.
    if value.parse::<u16>().is_ok() {
        add_literally(value);
    }
}

fn add_literally(text: &str) {
    if let Some(world) = Handle::try_current() {
        world.mask_issued(&Secrets::new(vec![text.to_owned()]));
    }
}

fn add_members(name: &str, json: &Value, pairs: &mut Vec<(String, String)>) {
    match json {
        Value::Array(items) => items.iter().for_each(|item| add_members(name, item, pairs)),
        Value::Object(members) => members.iter().for_each(|(name, member)| add_members(name, member, pairs)),
        Value::String(_) | Value::Number(_) => pairs.push((name.to_owned(), text_of(json))),
        Value::Null | Value::Bool(_) => {}
    }
}

fn is_password(name: &str) -> bool {
    has_word(name, "pass pwd pin secret passphrase") || name.to_lowercase().contains("passw")
}

/// Explanations follow our own items by their markers.
fn is_own(text: &str) -> bool {
    has_marker(text) || braced_words(text).next().is_some()
}

/// Whether masking `text` everywhere would make reports unreadable, as for `sort_key=name`.
fn is_ordinary(text: &str) -> bool {
    let is_word = text.chars().all(|it| it.is_lowercase() || it == '_');
    let is_number = text.parse::<u64>().is_ok();
    is_own(text) || text.len() < NO_WORD_BYTES && (is_word || is_number)
}
