//! The bodies that an operation may accept, with markers in their free text.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::document::{Document, Operation, Schema, items, members};
use crate::model::http::request::{
    Body, Field, MARKER, MARKER_BYTES, NUMBER, UUID, VALUE, VALUE_BYTES, text_of,
};
use crate::model::http::{has_word, words_of};

/// Last words of the properties that may identify an item. An update keeps them, if it has another to change.
const NAMES: &str = "name title slug key username login id code label path sku";
/// Optional properties that are worth a marker.
const TEXTS: &str = "name title label description text body content message comment note value summary";
/// Optional properties that hold the real ones.
const WRAPPERS: &str = "data attributes fields";

/// Values in one body. A recursive schema ends at these limits.
const MOST_VALUES: usize = 200;
const MOST_LEVELS: usize = 6;
const MAX_EXAMPLE_BYTES: usize = 4_096;

/// Which optional properties a body has.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Extent {
    Texts,
    /// Those of the operation's example.
    Example,
    None,
    All,
}

pub(super) struct Filler<'a, 'b> {
    document: &'b Document<'a>,
    /// The keys of other collections, by the [`noun`] of their items.
    keys: &'b BTreeMap<String, String>,
    extent: Extent,
    left: usize,
}

impl<'a, 'b> Filler<'a, 'b> {
    pub(super) fn new(
        document: &'b Document<'a>,
        keys: &'b BTreeMap<String, String>,
        extent: Extent,
    ) -> Self {
        Self { document, keys, extent, left: MOST_VALUES }
    }

    /// With its media type, if that is not the usual one of such a body.
    pub(super) fn body(&mut self, operation: Operation<'a>) -> (Body, Option<&'a str>) {
        let document = self.document;
        if let Some(parameter) = document.parameters(operation, "body").into_values().next() {
            return (Body::Json(self.whole(parameter)), None);
        }
        let fields = document.parameters(operation, "formData");
        if !fields.is_empty() {
            return (self.form(&fields, &required_of(&fields), false), None);
        }
        let content = &document.resolved(&operation.own["requestBody"])["content"];
        let preferred = ["application/json", "json", "*/*", "form", ""]
            .into_iter()
            .find_map(|part| members(content).find(|(name, _)| name.contains(part)));
        match preferred {
            None => (Body::None, None),
            Some(("application/json" | "*/*", media)) => (Body::Json(self.whole(media)), None),
            Some((name, media)) if name.contains("json") => (Body::Json(self.whole(media)), Some(name)),
            Some((name, media)) if name.contains("form") => {
                let schema = document.schema(media);
                (self.form(&schema.properties(), &schema.required(), name.starts_with("multipart")), None)
            }
            Some((name, _)) => (Body::Text(VALUE.to_owned()), Some(name)),
        }
    }

    /// The required parameters in `place`, with values.
    pub(super) fn parameters(&mut self, operation: Operation<'a>, place: &str) -> Vec<(String, String)> {
        let all = self.document.parameters(operation, place);
        let pair = |name: &str| (name.to_owned(), text_of(&self.value(name, all[name], 1)));
        required_of(&all).into_iter().map(pair).collect()
    }

    fn whole(&mut self, media: &'a Value) -> Value {
        let schema = self.document.schema(media);
        let named = members(&media["examples"]).next().map(|(_, it)| &self.document.resolved(it)["value"]);
        match named.or(schema.given()).filter(|it| it.is_object() && self.extent == Extent::Example) {
            Some(example) => self.copy("", example, true),
            None if schema.get("type").is_null() && schema.properties().is_empty() => free_object(),
            None => self.value("", media, 0),
        }
    }

    fn copy(&mut self, name: &str, example: &Value, has_markers: bool) -> Value {
        self.left = self.left.saturating_sub(1);
        match example {
            _ if self.left == 0 => Value::Null,
            Value::Object(_) => {
                members(example).map(|(name, it)| (name, self.copy(name, it, has_markers))).collect()
            }
            Value::Array(_) => items(example).map(|item| self.copy("", item, has_markers)).collect(),
            Value::String(text) if has_markers && is_in(TEXTS, name) || text.len() > MAX_EXAMPLE_BYTES => {
                word_for(name).into()
            }
            other => other.clone(),
        }
    }

    fn form(
        &mut self,
        all: &BTreeMap<&str, &'a Value>,
        required: &BTreeSet<&str>,
        is_multipart: bool,
    ) -> Body {
        let field = |(name, value): (String, Value)| {
            let is_file = all.get(&*name).is_some_and(|it| is_file(&self.document.schema(it)));
            Field { name, value: text_of(&value), file_name: is_file.then(|| format!("{MARKER}.txt")) }
        };
        let fields: Vec<_> = Self { ..*self }.object(all, required, 0).into_iter().map(field).collect();
        Body::Form { is_multipart: is_multipart || fields.iter().any(|it| it.file_name.is_some()), fields }
    }

    fn object(
        &mut self,
        all: &BTreeMap<&str, &'a Value>,
        required: &BTreeSet<&str>,
        level: usize,
    ) -> Map<String, Value> {
        let mut object = Map::new();
        for (&name, &property) in all {
            if self.left == 0 || level > MOST_LEVELS {
                break;
            }
            let schema = self.document.schema(property);
            let is_wanted = match (self.extent, schema.type_name()) {
                _ if required.contains(name) || is_file(&schema) => true,
                (Extent::None, _) | (_, "array") => false,
                (_, "object") => level < 2 && (all.len() == 1 || is_in(WRAPPERS, name)),
                (Extent::All, _) => {
                    !has_word(name, "id ttl expire expiry expiration") || self.key_for(name).is_some()
                }
                (_, kind) => kind == "string" && is_in(TEXTS, name),
            };
            if is_wanted && schema.get("readOnly") != true {
                object.insert(name.to_owned(), self.value(name, property, level + 1));
            }
        }
        object
    }

    /// For a property such as `project_id`.
    fn key_for(&self, name: &str) -> Option<&'b String> {
        let mut words = words_of(name);
        words.pop_if(|last| is_in("id uuid uid", last));
        self.keys.get(&noun(&words.concat()))
    }

    fn value(&mut self, name: &str, property: &'a Value, level: usize) -> Value {
        self.left = self.left.saturating_sub(1);
        let schema = self.document.schema(property);
        let (kind, is_fixed) =
            (schema.type_name(), schema.get("enum").is_array() || !schema.get("const").is_null());
        let may_refer =
            kind == "integer" || schema.get("format") == "uuid" || kind == "string" && has_word(name, "id");
        match (kind, schema.given(), self.key_for(name)) {
            (_, Some(given), _) if is_fixed => self.copy(name, given, false),
            (.., Some(key)) if may_refer => key.as_str().into(),
            ("object", ..) if schema.properties().is_empty() && (level == 0 || is_in(WRAPPERS, name)) => {
                free_object()
            }
            ("object", ..) => self.object(&schema.properties(), &schema.required(), level).into(),
            ("array", ..) => {
                let is_needed =
                    level == 0 || schema.get("minItems").as_u64() > Some(0) || self.extent == Extent::All;
                let has_item = is_needed && level < MOST_LEVELS;
                has_item.then(|| self.value(name, schema.get("items"), level + 1)).into_iter().collect()
            }
            ("string" | "file", ..) => text(name, &schema).into(),
            ("integer", ..) if is_in("id number", name) => NUMBER.into(),
            (_, Some(given), _) => self.copy(name, given, false),
            ("boolean", ..) => false.into(),
            _ => {
                let bound = |key| schema.get(key).as_f64();
                let least = bound("minimum").or(bound("exclusiveMinimum").map(|it| it + 1.0)).unwrap_or(1.0);
                (least.max(1.0).ceil().min(bound("maximum").unwrap_or(f64::MAX)) as i64).into()
            }
        }
    }
}

fn text(name: &str, schema: &Schema<'_>) -> String {
    let (format, length) =
        (schema.get("format").as_str().unwrap_or_default(), |key| schema.get(key).as_u64());
    let given =
        schema.given().and_then(Value::as_str).filter(|given| (1..MAX_EXAMPLE_BYTES).contains(&given.len()));
    let (least, most) =
        (length("minLength").unwrap_or(0).min(1_000), length("maxLength").unwrap_or(u64::MAX));
    let is_free = is_in(TEXTS, name) || has_word(name, NAMES) && schema.get("pattern").is_null();
    match (format, given) {
        _ if is_file(schema) => VALUE.to_owned(),
        ("uuid" | "uuid4", _) => UUID.to_owned(),
        // An item must not expire in a run.
        ("date", _) => "2036-01-01".to_owned(),
        ("date-time", _) => "2036-01-01T00:00:00Z".to_owned(),
        _ if format == "email" || has_word(name, "email mail") => format!("{MARKER}@example.com"),
        _ if is_in("uri url", format) || has_word(name, "uri url") => format!("http://example.com/{MARKER}"),
        _ if has_word(name, "password") => "Only-for-7-tests".to_owned(),
        (_, Some(given)) if !is_free || most < MARKER_BYTES => given.to_owned(),
        _ if has_word(name, "color colour") => "#336699".to_owned(),
        _ if most < MARKER_BYTES => "x".repeat(most as usize),
        _ => {
            let word = if most < VALUE_BYTES { MARKER } else { word_for(name) };
            let bytes = if word == MARKER { MARKER_BYTES } else { VALUE_BYTES };
            word.to_owned() + &"x".repeat(least.saturating_sub(bytes) as usize)
        }
    }
}

fn word_for(name: &str) -> &'static str {
    if words_of(name).last().is_some_and(|last| is_in(NAMES, last)) { MARKER } else { VALUE }
}

fn free_object() -> Value {
    json!({ "name": MARKER, "text": VALUE })
}

fn is_file(schema: &Schema<'_>) -> bool {
    schema.type_name() == "file"
        || schema.get("format") == "binary"
        || schema.get("contentMediaType").is_string()
}

fn required_of<'a>(parameters: &BTreeMap<&'a str, &Value>) -> BTreeSet<&'a str> {
    parameters.iter().filter(|(_, it)| it["required"] == true).map(|(name, _)| *name).collect()
}

fn is_in(list: &str, name: &str) -> bool {
    list.split(' ').any(|known| known.eq_ignore_ascii_case(name))
}

/// What `work_pools` and `workPool`, or `categories` and `category`, have in common.
pub(super) fn noun(name: &str) -> String {
    words_of(name).concat().trim_end_matches(['s', 'e', 'i', 'y']).to_owned()
}
