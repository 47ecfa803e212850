//! A request with placeholders, such as `{marker}`, and their values.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A word that only one item has.
pub const MARKER: &str = "{marker}";
/// A longer word that begins with the marker. An update has another than the create.
pub const VALUE: &str = "{value}";
/// These two are unique as well, for fields that take no word.
pub const NUMBER: &str = "{number}";
pub const UUID: &str = "{uuid}";
pub const ID: &str = "{id}";

pub(crate) const JSON: &str = "application/json";
const CONTENT_TYPE: &str = "Content-Type";

/// The alphabets of [codes](code_placeholder), each with its number of letters.
pub const CODE_ALPHABETS: [(u8, u8); 3] = [(b'a', 26), (b'A', 26), (b'0', 10)];
pub const LONGEST_CODE: usize = 4;

/// The placeholder of a short text that differs from item to item, for a field in which no marker fits. `{~A3}` has three capitals.
pub fn code_placeholder(first_letter: u8, length: usize) -> String {
    format!("{{~{}{length}}}", char::from(first_letter))
}

/// The values of all such placeholders for the item with this `number`.
pub fn codes(number: u64) -> Values {
    let mut values = Values::new();
    for (first, letters) in CODE_ALPHABETS {
        let mut code = String::new();
        let mut rest = number;
        for length in 1..=LONGEST_CODE {
            code.insert(0, char::from(first + (rest % u64::from(letters)) as u8));
            rest /= u64::from(letters);
            values.insert(code_placeholder(first, length), code.as_str().into());
        }
    }
    values
}

/// Both are multiples of four, so the words are also valid Base64.
pub const MARKER_BYTES: u64 = 8;
pub const VALUE_BYTES: u64 = 12;

/// An id can span several segments of a path.
const ESCAPED_IN_PATHS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'/');
const ESCAPED_IN_SEGMENTS: &AsciiSet = &ESCAPED_IN_PATHS.add(b'/');

/// By placeholder, with its braces.
pub type Values = BTreeMap<String, Value>;
pub type Headers = Vec<(String, String)>;

#[derive(Copy, Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub enum Method {
    #[default]
    Get,
    Post,
    Put,
    Patch,
    Delete,
    /// Loads a page, and submits the form on it that has the fields of the body.
    Submit,
}

impl Method {
    pub fn name(self) -> &'static str {
        match self {
            Self::Get => "GET",
            Self::Post => "POST",
            Self::Put => "PUT",
            Self::Patch => "PATCH",
            Self::Delete => "DELETE",
            Self::Submit => "the form of",
        }
    }
}

#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub struct Request {
    pub method: Method,
    /// With its query.
    pub path: String,
    pub headers: Headers,
    pub body: Body,
    /// Placeholders for later requests, with the places of their values in the answer.
    pub saves: Vec<(String, JsonPath)>,
    /// Whether a value with `/` is one segment of the path.
    pub escapes_slashes: bool,
    /// For [`Method::Submit`], if the client has chosen the form itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub form: Option<FormChoice>,
}

#[derive(Copy, Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct FormChoice {
    /// Among the forms of its page. It decides between those with the same fields.
    pub position: u16,
    pub button: u16,
}

#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub enum Body {
    #[default]
    None,
    Text(String),
    Json(Value),
    Form {
        fields: Vec<Field>,
        is_multipart: bool,
    },
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Field {
    pub name: String,
    pub value: String,
    /// If it is an upload.
    pub file_name: Option<String>,
}

impl Request {
    pub fn new(method: Method, path: &str, body: Body) -> Self {
        Self { method, path: path.to_owned(), body, ..Self::default() }
    }

    pub fn get(path: &str) -> Self {
        Self::new(Method::Get, path, Body::None)
    }

    /// The media type of its body.
    pub(crate) fn media_type(&self) -> &str {
        let own = self.headers.iter().find(|(name, _)| name.eq_ignore_ascii_case(CONTENT_TYPE));
        match (own, &self.body) {
            (Some((_, name)), _) => name,
            (_, Body::None) => "",
            (_, Body::Text(_)) => "text/plain",
            (_, Body::Json(_)) => JSON,
            (_, Body::Form { is_multipart: true, .. }) => "multipart/form-data",
            (_, Body::Form { .. }) => "application/x-www-form-urlencoded",
        }
    }

    /// A copy with `body`, and with a `media_type` if the body does not imply it.
    pub(crate) fn with_body(&self, body: Body, media_type: Option<&str>) -> Self {
        let mut request = Self { body, ..self.clone() };
        request.headers.retain(|(name, _)| !name.eq_ignore_ascii_case(CONTENT_TYPE));
        request.headers.extend(media_type.map(|name| (CONTENT_TYPE.to_owned(), name.to_owned())));
        request
    }

    /// The names and values in its query.
    pub(crate) fn query(&self) -> Vec<(String, String)> {
        let (_, query) = self.path.split_once('?').unwrap_or_default();
        form_urlencoded::parse(query.as_bytes()).into_owned().collect()
    }

    /// Placeholders in `value` remain.
    pub fn add_to_query(&mut self, name: &str, value: &str) {
        const ESCAPED: &AsciiSet = &ESCAPED_IN_PATHS.remove(b'{').remove(b'#').remove(b'~').remove(b'}');
        let separator = if self.path.contains('?') { '&' } else { '?' };
        let [name, value] = [name, value].map(|text| utf8_percent_encode(text, ESCAPED));
        self.path += &format!("{separator}{name}={value}");
    }

    /// With the `values` in place of their placeholders. A JSON string that is one placeholder takes the type of its value.
    pub fn filled(&self, values: &Values) -> Self {
        self.replaced(&mut |name| values.get(name).cloned())
    }

    /// All its words in braces.
    pub fn placeholders(&self) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        self.replaced(&mut |name| {
            found.insert(name.to_owned());
            None
        });
        found
    }

    pub fn has(&self, placeholder: &str) -> bool {
        self.placeholders().contains(placeholder)
    }

    fn replaced(&self, value_of: &mut ValueOf<'_>) -> Self {
        let mut request = self.clone();
        let reserved = if self.escapes_slashes { ESCAPED_IN_SEGMENTS } else { ESCAPED_IN_PATHS };
        let escaped = |value: Value| utf8_percent_encode(&text_of(&value), reserved).to_string();
        replace(&mut request.path, &mut |name| Some(escaped(value_of(name)?).into()));
        request.headers.iter_mut().for_each(|(_, text)| replace(text, value_of));
        match &mut request.body {
            Body::None => {}
            Body::Text(text) => replace(text, value_of),
            Body::Json(json) => replace_in_json(json, value_of),
            Body::Form { fields, .. } => {
                for Field { name, value, file_name } in fields {
                    file_name.iter_mut().chain([name, value]).for_each(|text| replace(text, value_of));
                }
            }
        }
        request
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.method.name(), self.path)
    }
}

/// A part of a body, with the `values` in place of its placeholders.
pub fn filled_json(template: &Value, values: &Values) -> Value {
    let mut json = template.clone();
    replace_in_json(&mut json, &mut |name| values.get(name).cloned());
    json
}

type ValueOf<'a> = dyn FnMut(&str) -> Option<Value> + 'a;

fn replace(text: &mut String, value_of: &mut ValueOf<'_>) {
    let original = text.clone();
    for (start, name) in Vec::from_iter(braced_words(&original)).into_iter().rev() {
        if let Some(value) = value_of(name) {
            text.replace_range(start..start + name.len(), &text_of(&value));
        }
    }
}

fn replace_in_json(json: &mut Value, value_of: &mut ValueOf<'_>) {
    match json {
        Value::String(text) if braced_words(text).any(|(_, name)| name == text) => {
            if let Some(value) = value_of(text) {
                *json = value;
            }
        }
        Value::String(text) => replace(text, value_of),
        Value::Array(items) => items.iter_mut().for_each(|item| replace_in_json(item, value_of)),
        Value::Object(members) => {
            for (mut key, mut member) in std::mem::take(members) {
                replace(&mut key, value_of);
                replace_in_json(&mut member, value_of);
                members.insert(key, member);
            }
        }
        _ => {}
    }
}

/// A string without its quotes, and anything else as JSON.
pub fn text_of(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// A valid query of RFC 9535, such as `$.data.id`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct JsonPath(String);

impl JsonPath {
    /// The parser is recursive, and takes exponential time for nested filters.
    const MOST_BRACKETS: usize = 8;

    pub fn parse(text: &str) -> Option<Self> {
        let is_small = text.matches(['(', '[']).count() <= Self::MOST_BRACKETS;
        (is_small && serde_json_path::JsonPath::parse(text).is_ok()).then(|| Self(text.to_owned()))
    }

    /// Its first match, unless that is `null`.
    pub fn find(&self, json: &Value) -> Option<Value> {
        serde_json_path::JsonPath::parse(&self.0)
            .ok()?
            .query(json)
            .first()
            .filter(|it| !it.is_null())
            .cloned()
    }
}

impl fmt::Display for JsonPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The words in braces that can be placeholders, with their positions. `${word}` is a variable of a shell, but `$$` is its process id.
pub fn braced_words(text: &str) -> impl Iterator<Item = (usize, &str)> {
    text.match_indices('{').filter_map(|(start, _)| {
        let dollars = text[..start].bytes().rev().take_while(|byte| *byte == b'$').count();
        let end = start + 1 + text[start + 1..].find(['{', '}'])?;
        (dollars % 2 == 0 && text[end..].starts_with('}')).then(|| (start, &text[start..=end]))
    })
}
