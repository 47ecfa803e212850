//! The bodies that an operation may accept, with markers in their free text.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::document::{Document, Operation, STEP, Schema, items, members};
use crate::model::http::request::{
    Body, Field, ID, MARKER, MARKER_BYTES, NUMBER, UUID, VALUE, VALUE_BYTES, text_of,
};
use crate::model::http::{has_word, words_of};

/// Last words of the properties that may identify an item. An update keeps them, if it has another to change.
const NAMES: &str = "name title slug key username login id uid code label path sku";
/// Optional properties that are worth a marker.
const TEXTS: &str = "name title label description text body content message comment note notes value summary \
    subject username email";
/// Optional properties that hold the real ones.
const WRAPPERS: &str = "data attributes fields metadata";

/// Values in one body. A recursive schema ends at these limits.
const MOST_VALUES: usize = 200;
const MOST_LEVELS: usize = 6;

/// Which optional properties a body has.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Extent {
    Texts,
    /// Those of the operation's example.
    Example,
    None,
    All,
    /// As few as possible, and no `id`. Markers also replace examples.
    Markers,
}

pub(super) struct Filler<'a, 'b> {
    document: &'b Document<'a>,
    /// The keys of other collections, by the [`noun`] of their items. In an update, the empty noun has [`ID`].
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
            return (Body::Json(self.whole(operation, parameter)), None);
        }
        let fields = document.parameters(operation, "formData");
        if !fields.is_empty() {
            return (self.form(&fields, &required_of(&fields), false), None);
        }
        let content = &document.resolved(&operation.own["requestBody"])["content"];
        let preferred = ["application/json", "json", "*/*", "form", ""]
            .into_iter()
            .find_map(|part| members(content).take(16).find(|(name, _)| name.contains(part)));
        match preferred {
            None if self.extent == Extent::None => (Body::None, None),
            None => (Body::Json(self.whole(operation, &Value::Null)), None),
            Some(("application/json" | "*/*", media)) => (Body::Json(self.whole(operation, media)), None),
            Some((name, media)) if name.contains("json") => {
                (Body::Json(self.whole(operation, media)), Some(name))
            }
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
        let pair = |name: &str| match self.value(name, all[name], 0) {
            // Its properties are the parameters, as with `pageable` of Spring.
            Value::Object(_) => None,
            value => Some((name.to_owned(), text_of(value.get(0).unwrap_or(&value)))),
        };
        required_of(&all).into_iter().filter_map(pair).collect()
    }

    fn whole(&mut self, operation: Operation<'a>, media: &'a Value) -> Value {
        let (schema, answer) = (self.document.schema(media), self.document.answer(operation));
        let named = members(&media["examples"]).next().map(|(_, it)| &self.document.resolved(it)["value"]);
        let is_described =
            !schema.properties().is_empty() || schema.get("type").as_str().is_some_and(|it| it != "object");
        match (named.or(schema.given()).filter(|it| it.is_object()), self.extent) {
            (Some(example), extent) if extent == Extent::Example || !is_described => {
                self.copy("", example, 0)
            }
            _ if is_described => self.value("", media, 0),
            // A server without schemas usually ignores the properties that it does not know.
            (_, Extent::Texts) => TEXTS.split(' ').map(|name| (name, self.text(name, &schema))).collect(),
            (_, Extent::All) if self.document.schema(answer).type_name() == "object" => {
                self.value("", answer, 0)
            }
            _ => free_object(),
        }
    }

    /// Counts one value against the limits.
    fn may_add(&mut self, name: &str, level: usize) -> bool {
        self.left = self.left.saturating_sub(1);
        self.document.spend(STEP * (name.len() + 1)) && self.left > 0 && level <= MOST_LEVELS
    }

    fn copy(&mut self, name: &str, example: &Value, level: usize) -> Value {
        match example {
            _ if !self.may_add(name, level) => Value::Null,
            Value::Object(_) => {
                members(example).map(|(name, it)| (name, self.copy(name, it, level + 1))).collect()
            }
            Value::Array(_) => items(example).map(|item| self.copy("", item, level + 1)).collect(),
            Value::String(_) if is_in(TEXTS, name) || self.extent == Extent::Markers && !name.is_empty() => {
                self.text(name, &self.document.schema(&Value::Null)).into()
            }
            Value::String(text) if !self.document.spend(text.len()) => Value::Null,
            other => other.clone(),
        }
    }

    fn form(
        &mut self,
        all: &BTreeMap<&str, &'a Value>,
        required: &BTreeSet<&str>,
        is_multipart: bool,
    ) -> Body {
        let files = all.keys().copied().filter(|name| is_file(&self.document.schema(all[name])));
        let files = BTreeSet::from_iter(files);
        let required = if self.extent == Extent::None { required } else { &(required | &files) };
        let field = |(name, value): (String, Value)| {
            let is_file = files.contains(&*name);
            Field { name, value: text_of(&value), file_name: is_file.then(|| format!("{MARKER}.txt")) }
        };
        let fields: Vec<_> = self.object(all, required, 0).into_iter().map(field).collect();
        Body::Form { is_multipart: is_multipart || fields.iter().any(|it| it.file_name.is_some()), fields }
    }

    fn object(
        &mut self,
        all: &BTreeMap<&str, &'a Value>,
        required: &BTreeSet<&str>,
        level: usize,
    ) -> Map<String, Value> {
        let (mut object, has_text) = (Map::new(), TEXTS.split(' ').any(|name| all.contains_key(name)));
        for (&name, &property) in all {
            if self.left == 0 || level >= MOST_LEVELS || !self.document.spend(STEP * name.len()) {
                break;
            }
            let schema = self.document.schema(property);
            let is_wanted = match (self.extent, schema.type_name()) {
                (Extent::Markers, _) if name == "id" && level == 0 => false,
                _ if required.contains(name) => true,
                (Extent::Markers, "string") => required.is_empty() && schema.given().is_some(),
                (Extent::None | Extent::Markers, _) | (_, "array") => false,
                (_, "object") => level < 2 && (all.len() == 1 || !has_text && is_in(WRAPPERS, name)),
                (Extent::All, _) => match self.key_for(name, &schema) {
                    Some(key) => key == ID,
                    None => !has_word(name, "id ttl expire expiry expiration") && !is_file(&schema),
                },
                (_, kind) => kind == "string" && is_in(TEXTS, name),
            };
            if is_wanted && schema.get("readOnly") != true {
                object.insert(name.to_owned(), self.value(name, property, level + 1));
            }
        }
        object
    }

    /// For a property such as `project_id`.
    fn key_for(&self, name: &str, schema: &Schema<'_>) -> Option<&'b String> {
        let mut words = words_of(name);
        let is_id = words.pop_if(|last| is_in("id uuid uid", last)).is_some();
        let may_refer = is_id || schema.type_name() == "integer" || schema.get("format") == "uuid";
        self.keys.get(&noun(&words.concat())).filter(|key| is_id || may_refer && *key != ID)
    }

    fn value(&mut self, name: &str, property: &'a Value, level: usize) -> Value {
        if !self.may_add(name, level) {
            return Value::Null;
        }
        let schema = self.document.schema(property);
        let is_fixed = schema.get("enum").is_array() || !schema.get("const").is_null();
        match (schema.type_name(), schema.given(), self.key_for(name, &schema)) {
            (_, Some(given), _) if is_fixed => self.copy("", given, level),
            (.., Some(key)) if key != ID || level == 1 => key.as_str().into(),
            ("object", ..) => {
                let (all, further) = (schema.properties(), schema.get("additionalProperties"));
                let object = self.object(&all, &schema.required(), level);
                let is_open = all.is_empty() || further.is_object() || further == true;
                let holds_item = level == 0 || is_in(WRAPPERS, name);
                if object.is_empty() && is_open && holds_item { free_object() } else { object.into() }
            }
            ("array", ..) => {
                let is_needed =
                    level == 0 || schema.get("minItems").as_u64() > Some(0) || self.extent == Extent::All;
                let has_item = is_needed && level < MOST_LEVELS;
                has_item.then(|| self.value(name, schema.get("items"), level + 1)).into_iter().collect()
            }
            ("string" | "file", ..) => self.text(name, &schema).into(),
            ("integer", ..) if is_in("id number", name) && level == 1 => NUMBER.into(),
            (_, Some(given), _) => self.copy("", given, level),
            ("integer", ..) if is_in("offset skip", name) => 0.into(),
            ("boolean", ..) => false.into(),
            _ => {
                let bound = |key| schema.get(key).as_f64();
                let least = bound("minimum").or(bound("exclusiveMinimum").map(|it| it + 1.0)).unwrap_or(1.0);
                let usual = if is_in("limit per_page page_size pagesize", name) { 100.0 } else { 1.0 };
                (least.max(usual).ceil().min(bound("maximum").unwrap_or(f64::MAX)) as i64).into()
            }
        }
    }

    fn text(&self, name: &str, schema: &Schema<'_>) -> String {
        let (format, length) =
            (schema.get("format").as_str().unwrap_or_default(), |key| schema.get(key).as_u64());
        let given = schema.given().and_then(Value::as_str).filter(|given| !given.is_empty());
        let (least, most) =
            (length("minLength").unwrap_or(0).min(1_000), length("maxLength").unwrap_or(u64::MAX));
        self.document.spend(least as usize + given.map_or(0, str::len));
        let allows_marker = |it: &str| it.contains("\\w") || it.contains("a-z") && it.contains("0-9");
        let is_free = is_in(TEXTS, name)
            || (has_word(name, NAMES) || self.extent == Extent::Markers)
                && schema.get("pattern").as_str().is_none_or(allows_marker);
        // An item must not expire in a run.
        let year = || {
            if has_word(name, "birth birthday dob") { 1990 } else { 2036 + u32::from(has_word(name, "end")) }
        };
        match (format, given) {
            _ if is_file(schema) => VALUE.to_owned(),
            ("uuid" | "uuid4", _) => UUID.to_owned(),
            ("date", _) => format!("{}-01-01", year()),
            _ if format == "date-time" || format.starts_with("timestamp") => {
                format!("{}-01-01T00:00:00Z", year())
            }
            ("time", None) => "12:00:00".to_owned(),
            ("decimal" | "int64", _) => given.unwrap_or("1").to_owned(),
            _ if format == "email" || has_word(name, "email mail") => format!("{MARKER}@example.com"),
            _ if is_in("uri url", format) || has_word(name, "uri url") => {
                format!("http://example.com/{MARKER}")
            }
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
}

fn word_for(name: &str) -> &'static str {
    if words_of(name).last().is_some_and(|last| is_in(NAMES, last)) { MARKER } else { VALUE }
}

pub(super) fn free_object() -> Value {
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
    let regular = words_of(name).concat().replace("children", "child").replace("people", "person");
    regular.trim_end_matches(['s', 'e', 'i', 'y']).to_owned()
}
