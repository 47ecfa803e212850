//! The answer to a request, and what can be told from it alone.

use std::cell::OnceCell;
use std::fmt;
use std::time::Duration;

use serde_json::Value;
use sim_runtime::secrets;
use sim_runtime::words::without_numbers;
use ureq_proto::http::{HeaderMap, response};

use super::contents::shape_of;
use super::html::{Html, without_query};
use crate::openapi::MAX_BYTES;
use crate::plan::has_word;
use crate::plan::learned::Appearance;

/// A page that is only an error message says so within so many characters of its title or text.
const OPENING_CHARS: usize = 48;
const ERROR_WORDS: &str = "error exception traceback fatal unavailable";

pub(crate) struct Answer {
    /// Of the request.
    pub(crate) path: String,
    pub(crate) status: u16,
    headers: HeaderMap,
    pub(crate) text: String,
    json: OnceCell<Value>,
    html: OnceCell<Html>,
}

/// Why a request has no answer.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Silence {
    Refused,
    Closed,
    /// The connection has ended within the body of an answer with this status.
    CutOff(u16),
    TimedOut(Duration),
    NotHttp,
    TooLarge,
    /// It was not sent, for this reason.
    Invalid(String),
}

/// It continues "the request gets".
impl fmt::Display for Silence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused => write!(f, "no connection"),
            Self::Closed => write!(f, "no answer before the connection ends"),
            Self::CutOff(status) => write!(f, "status {status}, but only a part of the body"),
            Self::TimedOut(limit) => write!(f, "no answer within {limit:?}"),
            Self::NotHttp => write!(f, "an answer that is not HTTP"),
            Self::TooLarge => write!(f, "an answer of more than {} MiB", MAX_BYTES >> 20),
            Self::Invalid(why) => write!(f, "no answer, since it is not sent: {why}"),
        }
    }
}

impl Answer {
    pub(crate) fn new(path: &str, head: response::Parts, text: String) -> Self {
        let (status, headers) = (head.status.as_u16(), head.headers);
        Self { path: path.to_owned(), status, headers, text, json: OnceCell::new(), html: OnceCell::new() }
    }

    pub(crate) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Some servers show their login with status 401 or 403.
    pub(crate) fn may_have_form(&self) -> bool {
        self.is_success() || matches!(self.status, 401 | 403) && self.html().asks_for_password()
    }

    /// Some servers have status 403 for a rate limit, as GitHub does.
    pub(crate) fn is_rate_limit(&self) -> bool {
        let says_so = || {
            let has_header =
                self.header("retry-after").is_some() || self.header("x-ratelimit-remaining") == Some("0");
            has_header || self.text.to_ascii_lowercase().contains("rate limit")
        };
        self.status == 429 || self.status == 403 && says_so()
    }

    pub(crate) fn headers(&self, name: &str) -> impl Iterator<Item = &str> + use<'_> {
        self.headers.get_all(name).into_iter().filter_map(|value| str::from_utf8(value.as_bytes()).ok())
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers(name).next()
    }

    pub(crate) fn is_markup(&self) -> bool {
        self.text.trim_start_matches('\u{feff}').trim_start().starts_with('<')
    }

    /// A body that is not JSON is one string. JSON Lines are an array.
    pub(crate) fn json(&self) -> &Value {
        let text = self.text.trim_start_matches('\u{feff}');
        self.json.get_or_init(|| {
            let has_lines =
                self.header("content-type").is_some_and(|it| it.contains("ndjson") || it.contains("jsonl"));
            let json = match has_lines {
                true => serde_json::Deserializer::from_str(text).into_iter::<Value>().collect(),
                false => serde_json::from_str(text),
            };
            json.unwrap_or_else(|_| text.trim().into())
        })
    }

    pub(crate) fn html(&self) -> &Html {
        self.html
            .get_or_init(|| if self.json().is_string() { Html::parse(&self.text) } else { Html::default() })
    }

    /// Its text on one line, without secrets.
    pub(crate) fn plain_text(&self) -> String {
        let text = if self.is_markup() { &self.html().text } else { &self.text };
        Vec::from_iter(secrets::current().masked_output(text).split_whitespace()).join(" ")
    }

    pub(crate) fn appearance(&self) -> Appearance {
        let media_type = self.header("content-type").and_then(|it| it.split(';').next());
        Appearance {
            status: self.status,
            landing: without_query(&self.path).to_owned(),
            media_type: media_type.unwrap_or("no media type").to_lowercase(),
            reports_error: (!self.text.trim().is_empty()).then(|| self.reports_error()),
            shape: shape_of(self.json()),
        }
    }

    pub(crate) fn title(&self) -> Option<&str> {
        Some(self.text.split_once("<title>")?.1.split_once('<')?.0)
    }

    fn reports_error(&self) -> bool {
        let Some(text) = self.json().as_str() else { return has_error_member(self.json()) };
        has_word(&String::from_iter(self.title().unwrap_or(text).chars().take(OPENING_CHARS)), ERROR_WORDS)
    }

    /// What the answers to all successful writes of one kind have in common, since many servers report an error with status 200.
    /// `None` if it does not show success: status 202 promises nothing, and a redirect or a page also follows a form that has failed.
    pub(crate) fn receipt(&self, marker: &str) -> Option<String> {
        let outline = match (self.status, self.json()) {
            (201 | 204, _) => return Some(self.status.to_string()),
            (200, Value::String(text)) if !self.is_markup() => wording(&text.replace(marker, "")),
            (200, json) if !json.is_string() => outline("", json, 0),
            _ => return None,
        };
        Some(format!("{} {outline}", self.text.contains(marker)))
    }
}

/// A number beside other numbers is a counter, as in `{"ok": 9, "error": 1}`.
fn has_error_member(json: &Value) -> bool {
    let numbers = json.as_object().into_iter().flatten().filter(|(_, member)| member.is_number());
    let is_counter = json["error"].is_number() && numbers.count() > 1;

    is_set(&json["error"]) && !is_counter
}

fn is_set(value: &Value) -> bool {
    !["null", "false", "0", "\"\"", "[]", "{}"].contains(&value.to_string().as_str())
}

/// `text` without its numbers, and without secrets, since a receipt is saved with the pilot run.
fn wording(text: &str) -> String {
    without_numbers(&secrets::current().masked(text))
}

/// The outer members, with the values of those that can report a failure.
fn outline(name: &str, value: &Value, level: usize) -> String {
    match value {
        Value::Object(members) if level < 3 => members
            .iter()
            .map(|(name, member)| {
                format!("{}({})", secrets::current().masked(name), outline(name, member, level + 1))
            })
            .collect(),
        Value::Array(items) if level < 3 => {
            items.iter().take(1).map(|item| outline(name, item, level + 1)).collect()
        }
        Value::String(_) | Value::Number(_) if ["status", "result", "code", "message"].contains(&name) => {
            value.as_str().map_or_else(|| value.to_string(), wording)
        }
        // A duration is 0 by chance.
        Value::Number(_) if has_word(name, "time qtime took ms duration elapsed") => String::new(),
        _ => is_set(value).to_string(),
    }
}
