//! Makes secrets of the tokens that a server issues, since it may repeat them in an error or in its log.

use cookie::Cookie;
use percent_encoding::percent_decode_str;
use serde_json::Value;

use super::answer::Answer;
use crate::context::Context;
use crate::plan::markers::has_marker;
use crate::plan::request::{Method, Request, Values};
use crate::plan::{Login, has_word, is_secret, words_of};

/// A shorter value is more likely an id or a setting, and a report needs those.
const SHORTEST_BYTES: usize = 8;
/// From this length, a value is no word even if it has only letters.
const NO_WORD_BYTES: usize = 16;

/// Masks the cookies of sessions, and the tokens in the answer to a write.
pub(crate) fn mask_issued(context: &Context, method: Method, answer: &Answer) {
    for cookie in answer.headers("set-cookie").filter_map(|text| Cookie::parse(text).ok()) {
        let name = cookie.name().to_lowercase();
        let value = cookie.value_trimmed();
        let is_of_session = is_secret(&name) || name.contains("sess") || name.ends_with("sid");

        if may_be_token(value) && (is_of_session || cookie.http_only() == Some(true)) {
            context.mask(value);
            context.mask(&percent_decode_str(value).decode_utf8_lossy());
        }
    }

    if method != Method::Get {
        mask_members(context, "", answer.json());
    }
}

/// Masks the tokens among the `values` that `login` and `setup` have saved.
pub(crate) fn mask_saved(context: &Context, login: &Login, setup: &[Request], values: &Values) {
    for (steps, is_login) in [(&login.steps[..], true), (setup, false)] {
        for (name, _) in steps.iter().flat_map(|step| &step.saves) {
            let Some(value) = values.get(name).and_then(Value::as_str) else { continue };
            let is_certain = is_login && is_secret(name);
            let is_hinted = is_secret(name) || login.headers.iter().any(|(_, text)| text.contains(name));

            if is_certain || (is_hinted && may_be_token(value)) {
                context.mask(value);
            }
        }
    }

    // The password alone does not determine the letters of Base64 at its two ends.
    login
        .headers
        .iter()
        .filter_map(|(_, text)| text.strip_prefix("Basic "))
        .for_each(|text| context.mask(text));
}

fn mask_members(context: &Context, name: &str, json: &Value) {
    match json {
        Value::String(text) if may_be_token(text) && is_name_of_token(name) => context.mask(text),
        Value::Array(items) => items.iter().for_each(|item| mask_members(context, name, item)),
        Value::Object(members) => {
            members.iter().for_each(|(name, member)| mask_members(context, name, member))
        }
        _ => {}
    }
}

/// False for `token_type` and `last_access`.
fn is_name_of_token(name: &str) -> bool {
    let words = words_of(name);
    ["access", "refresh", "apikey"].contains(&words.concat().as_str())
        || words.last().is_some_and(|word| has_word(word, "token jwt secret"))
}

fn may_be_token(text: &str) -> bool {
    let is_word = text.len() < NO_WORD_BYTES && text.chars().all(char::is_alphabetic);
    // Explanations follow our own items by their markers.
    text.len() >= SHORTEST_BYTES && !is_word && !text.contains(' ') && !has_marker(text)
}
