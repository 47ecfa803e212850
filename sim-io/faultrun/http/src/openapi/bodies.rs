//! The bodies that an operation may accept, with markers in their free text.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::document::{Document, Operation, STEP, Schema, items, members};
use super::scalars::{self, TEXTS, choices_of, is_file, is_in};
use crate::plan::request::{Body, Field, ID, MARKER, NUMBER, VALUE, text_of};
use crate::plan::{has_word, is_secret, noun, words_of};

/// Optional properties with these words refer to other things, or change how the server treats an item.
const NO_DETAILS: &str = "id uid uuid parent type kind status state version ttl expire expiry expiration timeout interval \
    second duration delay retention limit max min retry retries replica port host cron schedule zone timezone path url uri ref";
/// A larger schema is more often one of settings than one of data.
const MOST_DETAILS: usize = 10;
/// The number in a body with details. Unlike 0 and 1, it is seldom a default.
const DETAIL_NUMBER: f64 = 3.0;
/// These nouns stand for a user, unless the document has them.
const ROLES: &str = "author owner creator assignee member reporter reviewer sender recipient";
/// Optional properties that hold the real ones.
const WRAPPERS: &str = "data attributes fields metadata";

/// Values in one body. A recursive schema ends at these limits.
const MOST_VALUES: usize = 200;
const MOST_LEVELS: usize = 6;
const MOST_ELEMENTS: u64 = 16;

/// Which optional properties a body has.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Extent {
    /// Those of [`Self::Texts`], and plain texts and numbers. The more fields an item has, the more are compared.
    Details,
    Texts,
    /// The same, and each property with [choices](choices_of) has the one at this index. The server may need a choice that the
    /// document calls optional, and the first choice may be a type of item that needs further fields.
    Choice(usize),
    /// Those of the operation's example.
    Example,
    None,
    All,
    /// As few as possible, and no `id`. Markers also replace examples.
    Markers,
    /// For an item without text: its numbers are unique where they may be.
    Numbers,
}

/// The other items to which a body can refer, by their [`noun`].
#[derive(Clone, Default)]
pub(super) struct Targets {
    /// The placeholders of their ids. In an update, the empty noun has [`ID`].
    pub(super) keys: BTreeMap<String, String>,
    /// Their addresses, with those placeholders.
    pub(super) links: BTreeMap<String, String>,
}

pub(super) struct Filler<'a, 'b> {
    document: &'b Document<'a>,
    targets: &'b Targets,
    extent: Extent,
    left: usize,
    /// The index of the element of an array that is being filled. Elements may have to differ.
    element: usize,
}

impl<'a, 'b> Filler<'a, 'b> {
    pub(super) fn new(document: &'b Document<'a>, targets: &'b Targets, extent: Extent) -> Self {
        Self { document, targets, extent, left: MOST_VALUES, element: 0 }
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
            (_, Extent::Details | Extent::Texts | Extent::Choice(_)) => {
                TEXTS.split(' ').map(|name| (name, self.text(name, &schema))).collect()
            }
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
                (Extent::Numbers, "integer" | "number") => self.is_detail(name, &schema),
                (Extent::None | Extent::Markers | Extent::Numbers, _) | (_, "array") => false,
                (_, "object") => level < 2 && (all.len() == 1 || !has_text && is_in(WRAPPERS, name)),
                (Extent::All, _) => match self.key_for(name, &schema) {
                    Some(key) => key == ID,
                    None => !has_word(name, "id ttl expire expiry expiration") && !is_file(&schema),
                },
                (_, "string") if is_in(TEXTS, name) => true,
                (Extent::Choice(_), _) => !choices_of(&schema).is_empty(),
                (Extent::Details, "string" | "integer" | "number") => {
                    all.len() <= MOST_DETAILS && self.is_detail(name, &schema)
                }
                _ => false,
            };
            if is_wanted && schema.get("readOnly") != true {
                object.insert(name.to_owned(), self.value(name, property, level + 1));
            }
        }
        object
    }

    /// Whether an optional property seems to be plain data.
    fn is_detail(&self, name: &str, schema: &Schema<'_>) -> bool {
        let is_switch = schema.get("enum").is_array() || schema.get("deprecated") == true;
        let has_meaning = has_word(name, NO_DETAILS) || is_secret(name) || is_file(schema);

        !is_switch
            && !has_meaning
            && self.key_for(name, schema).is_none()
            && self.link_for(name, schema).is_none()
    }

    /// For a property such as `project_id`, `main_project` or `author`.
    fn key_for(&self, name: &str, schema: &Schema<'_>) -> Option<&'b String> {
        let mut words = words_of(name);
        let is_id = words.pop_if(|last| is_in("id ids uuid uid pk", last)).is_some();
        let is_like_id = schema.type_name() == "integer" || schema.get("format") == "uuid";

        // `max_users` is a count, and `main_user_id` a reference.
        let key = target(&self.targets.keys, &words, is_id)?;
        (is_id || is_like_id && key != ID).then_some(key)
    }

    /// For a property that refers to an item by its address.
    fn link_for(&self, name: &str, schema: &Schema<'_>) -> Option<&'b String> {
        target(&self.targets.links, &words_of(name), false).filter(|_| schema.get("format") == "uri")
    }

    fn value(&mut self, name: &str, property: &'a Value, level: usize) -> Value {
        if !self.may_add(name, level) {
            return Value::Null;
        }
        let schema = self.document.schema(property);
        if let Extent::Choice(index) = self.extent
            && let choices @ [_, ..] = &choices_of(&schema)[..]
        {
            return self.copy("", choices.get(index).unwrap_or(&choices[0]), level);
        }

        let is_fixed = schema.get("enum").is_array() || !schema.get("const").is_null();
        match (schema.type_name(), schema.given(), self.key_for(name, &schema)) {
            (_, Some(given), _) if is_fixed => {
                let other = schema.get("enum").get(self.element).filter(|_| self.element > 0);
                self.copy("", other.unwrap_or(given), level)
            }
            ("array", ..) => self.array(name, &schema, level),
            (.., Some(key)) if key != ID || level == 1 => key.as_str().into(),
            ("object", ..) => {
                let (all, further) = (schema.properties(), schema.get("additionalProperties"));
                let object = self.object(&all, &schema.required(), level);
                let is_open = all.is_empty() || further.is_object() || further == true;
                let holds_item = level == 0 || is_in(WRAPPERS, name);
                if object.is_empty() && is_open && holds_item { free_object() } else { object.into() }
            }
            ("string" | "file", ..) => self.text(name, &schema).into(),
            ("integer", ..)
                if is_in("id number", name) && level == 1 && scalars::takes_unique_number(&schema) =>
            {
                NUMBER.into()
            }
            ("integer" | "number", ..)
                if self.extent == Extent::Numbers && scalars::takes_unique_number(&schema) =>
            {
                NUMBER.into()
            }
            (_, Some(given), _) if self.element == 0 => self.copy("", given, level),
            ("boolean", ..) => (self.element % 2 == 1).into(),
            ("null", ..) => Value::Null,
            _ => scalars::number(&schema, self.usual_number(name) + self.element as f64),
        }
    }

    fn usual_number(&self, name: &str) -> f64 {
        if is_in("offset skip", name) {
            0.0
        } else if is_in("limit per_page page_size pagesize", name) {
            100.0
        } else if self.extent == Extent::Details && !has_word(name, NO_DETAILS) {
            DETAIL_NUMBER
        } else {
            1.0
        }
    }

    fn array(&mut self, name: &str, schema: &Schema<'a>, level: usize) -> Value {
        let of_element = self.document.schema(schema.get("items"));
        let has_references = self.key_for(name, &of_element).or(self.link_for(name, &of_element)).is_some();
        let is_needed = level == 0 || has_references || self.extent == Extent::All;

        let least = schema.get("minItems").as_u64().unwrap_or(0).max(is_needed.into());
        let count = least.min(schema.get("maxItems").as_u64().unwrap_or(MOST_ELEMENTS)).min(MOST_ELEMENTS);
        let outer_element = self.element;

        let mut elements = Vec::new();
        for index in (0..count as usize).filter(|_| level < MOST_LEVELS) {
            self.element = outer_element + index;
            let property = schema.get("prefixItems").get(index).unwrap_or(schema.get("items"));
            elements.push(self.value(name, property, level + 1));
        }
        self.element = outer_element;
        elements.into()
    }

    fn text(&self, name: &str, schema: &Schema<'_>) -> String {
        if let Some(link) = self.link_for(name, schema) {
            return link.clone();
        }

        let text = scalars::text(self.document, name, schema, self.extent == Extent::Markers);
        let is_free = ["format", "pattern", "maxLength"].iter().all(|key| schema.get(key).is_null());
        if self.element > 0 && is_free { format!("{text}x{}", self.element) } else { text }
    }
}

/// The target for a name with these `words`. If it `may_have_prefix`, its last words suffice.
fn target<'a>(
    by_noun: &'a BTreeMap<String, String>,
    words: &[String],
    may_have_prefix: bool,
) -> Option<&'a String> {
    let starts = if may_have_prefix { 0..words.len().max(1) } else { 0..1 };
    let named = starts.into_iter().find_map(|start| by_noun.get(&noun(&words[start..].concat())));

    named.or_else(|| by_noun.get(&noun("user")).filter(|_| has_word(&words.concat(), ROLES)))
}

pub(super) fn free_object() -> Value {
    json!({ "name": MARKER, "text": VALUE })
}

fn required_of<'a>(parameters: &BTreeMap<&'a str, &Value>) -> BTreeSet<&'a str> {
    parameters.iter().filter(|(_, it)| it["required"] == true).map(|(name, _)| *name).collect()
}
