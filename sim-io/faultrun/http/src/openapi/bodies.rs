//! The bodies that an operation may accept, with markers in their free text.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::document::{Document, Operation, STEP, Schema, items, members};
use super::kinds;
use super::media::{self, Encoding, Media};
use super::scalars::{self, TEXTS, TextProperty, choices_of, is_file, is_in, nth_distinct};
use super::validity::accepts;
use crate::plan::members::is_marked;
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
/// The lists in which a create may take several items.
const BATCHES: &str = "data items records entries documents docs rows objects resources inputs batch list";

/// Values in one body. A recursive schema ends at these limits.
const MOST_VALUES: usize = 200;
const MOST_LEVELS: usize = 10;
const MOST_ELEMENTS: usize = 32;
/// So often in one body, a value that its schema refuses is built in another way.
const MOST_RETRIES: usize = 12;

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
    /// Those of [`Self::Texts`], and one more that has room for a marker, however deep. Lists have an element.
    Nested,
    /// For an item without text: its numbers and codes are unique where they may be.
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
    retries: usize,
    /// The path of the operation.
    path: &'a str,
}

impl<'a, 'b> Filler<'a, 'b> {
    pub(super) fn new(document: &'b Document<'a>, targets: &'b Targets, extent: Extent) -> Self {
        Self { document, targets, extent, left: MOST_VALUES, element: 0, retries: 0, path: "" }
    }

    /// The body for the first media type, with its name if the body does not imply that.
    pub(super) fn body(&mut self, operation: Operation<'a>) -> (Body, Option<&'a str>) {
        match media::of(self.document, operation).first() {
            Some(media) => (self.body_as(operation, *media), media.header()),
            None if self.extent == Extent::None => (Body::None, None),
            None => (Body::Json(self.whole(operation, &Value::Null)), None),
        }
    }

    pub(super) fn body_as(&mut self, operation: Operation<'a>, media: Media<'a>) -> Body {
        self.path = operation.path;
        match media.encoding {
            Encoding::Json => Body::Json(self.whole(operation, media.content)),
            Encoding::Form | Encoding::Multipart => self.form(operation, media),
            Encoding::Text => Body::Text(self.text("text", &self.document.schema(media.content))),
        }
    }

    /// The required parameters in `place`, with values.
    pub(super) fn parameters(&mut self, operation: Operation<'a>, place: &str) -> Vec<(String, String)> {
        let all = self.document.parameters(operation, place);
        let pair = |name: &str| match self.value(name, &[all[name]], 0) {
            // Its properties are the parameters, as with `pageable` of Spring.
            Value::Object(_) => None,
            value => Some((name.to_owned(), text_of(value.get(0).unwrap_or(&value)))),
        };
        let mut pairs = BTreeMap::from_iter(required_of(&all).into_iter().filter_map(pair));

        let definitions = all.into_iter().map(|(name, it)| (name, vec![it])).collect();
        let references = self.references_by_kind(pairs.keys(), &definitions);
        pairs.extend(references.into_iter().map(|(name, value)| (name, text_of(&value))));
        pairs.into_iter().collect()
    }

    /// The optional parameters of the query that take free text, with values.
    pub(super) fn optional_texts(&self, operation: Operation<'a>) -> Vec<(&'a str, String)> {
        let all = self.document.parameters(operation, "query").into_iter();
        all.filter(|(name, it)| it["required"] != true && is_in(TEXTS, name))
            .map(|(name, it)| (name, self.document.schema(it)))
            .filter(|(_, schema)| schema.type_name() == "string" && !is_fixed(schema))
            .map(|(name, schema)| (name, self.text(name, &schema)))
            .collect()
    }

    /// Values for each of the `sent` fields whose kind is among the `definitions`, and for that kind.
    fn references_by_kind<'c>(
        &self,
        sent: impl Iterator<Item = &'c String>,
        definitions: &BTreeMap<&'a str, Vec<&'a Value>>,
    ) -> Vec<(String, Value)> {
        let reference = |id: &String| {
            let names = definitions.keys().copied().take_while(|name| self.document.spend(name.len()));
            let field = kinds::field_for(id, names)?;
            let schema = self.document.combined(definitions[field].clone(), 0);
            let (kind, key) = kinds::choose(&schema, &self.targets.keys)?;

            // If there are accounts, `account_type` only describes the one of `account_id`.
            let words = words_of(id);
            let is_plain = self.targets.keys.contains_key(&noun(&words.split_last()?.1.concat()));
            (!is_plain).then(|| [(id.clone(), key.as_str().into()), (field.to_owned(), kind)])
        };
        sent.filter_map(reference).flatten().collect()
    }

    fn whole(&mut self, operation: Operation<'a>, media: &'a Value) -> Value {
        let schema = self.document.schema(media);
        let answer = self.document.answer(operation);
        let named = members(&media["examples"]).next().map(|(_, it)| &self.document.resolved(it)["value"]);
        let is_described = !schema.properties().is_empty()
            || schema.type_name() == "array"
            || !accepts(self.document, &schema, &free_object());

        match (named.or(schema.given()).filter(|it| it.is_object()), self.extent) {
            (Some(example), extent) if extent == Extent::Example || !is_described => {
                self.copy("", example, &schema, 0)
            }
            _ if is_described => self.value("", &[media], 0),
            // A server without schemas usually ignores the properties that it does not know.
            (_, Extent::Details | Extent::Texts | Extent::Nested | Extent::Choice(_)) => {
                let any = self.document.schema(&Value::Null);
                TEXTS.split(' ').map(|name| (name, self.text(name, &any))).collect()
            }
            (_, Extent::All) if self.document.schema(answer).type_name() == "object" => {
                self.value("", &[answer], 0)
            }
            _ => free_object(),
        }
    }

    /// Counts one value against the limits.
    fn may_add(&mut self, name: &str, level: usize) -> bool {
        self.left = self.left.saturating_sub(1);
        self.document.spend(STEP * (name.len() + 1)) && self.left > 0 && level <= MOST_LEVELS
    }

    /// `example`, with markers in its free texts.
    fn copy(&mut self, name: &str, example: &Value, schema: &Schema<'a>, level: usize) -> Value {
        let document = self.document;
        let is_replaced = if self.extent == Extent::Markers { !name.is_empty() } else { is_in(TEXTS, name) };
        match example {
            _ if !self.may_add(name, level) => Value::Null,
            Value::Object(_) => members(example)
                .map(|(name, it)| (name, self.copy(name, it, &document.property(schema, name), level + 1)))
                .collect(),
            Value::Array(_) => {
                let of_element = document.schema(schema.get("items"));
                items(example).map(|item| self.copy("", item, &of_element, level + 1)).collect()
            }
            Value::String(_) if is_replaced && !is_fixed(schema) => self.text(name, schema).into(),
            Value::String(text) if !document.spend(text.len()) => Value::Null,
            other => other.clone(),
        }
    }

    fn form(&mut self, operation: Operation<'a>, media: Media<'a>) -> Body {
        let parameters = self.document.parameters(operation, "formData");
        let mut shape = Shape::of(&self.document.schema(media.content));
        shape.required.extend(required_of(&parameters));
        shape.properties.extend(parameters.into_iter().map(|(name, it)| (name, vec![it])));

        let has_files = |definitions: &[&'a Value]| {
            let schema = self.document.combined(definitions.to_vec(), 0);
            is_file(&schema) || schema.all("items").any(|it| is_file(&self.document.schema(it)))
        };
        let files = BTreeSet::from_iter(shape.properties.iter().filter(|it| has_files(it.1)).map(|it| *it.0));
        shape.required.extend(files.iter().filter(|_| self.extent != Extent::None));

        let mut fields = Vec::new();
        for (name, value) in self.members(&shape, 0) {
            let file_name = files.contains(&*name).then(|| format!("{MARKER}.txt"));
            let values = match value {
                _ if file_name.is_some() => vec![VALUE.into()],
                // A form repeats the name for each element.
                Value::Array(elements) if !elements.iter().any(Value::is_object) => elements,
                other => vec![other],
            };
            fields.extend(values.iter().map(|it| Field {
                name: name.clone(),
                value: text_of(it),
                file_name: file_name.clone(),
            }));
        }

        let has_upload = fields.iter().any(|it| it.file_name.is_some());
        Body::Form { is_multipart: media.encoding == Encoding::Multipart || has_upload, fields }
    }

    fn members(&mut self, shape: &Shape<'a>, level: usize) -> Map<String, Value> {
        let mut object = Map::new();
        let mut omitted = Vec::new();
        for (&name, definitions) in &shape.properties {
            if self.left == 0 || level >= MOST_LEVELS || !self.document.spend(STEP * name.len()) {
                break;
            }
            let schema = self.document.combined(definitions.clone(), 0);
            if schema.get("readOnly") == true {
                continue;
            }

            if level < 2 && self.is_batch(name, &schema, shape) {
                object.insert(name.to_owned(), self.array(name, &schema, level + 1, true));
            } else if self.is_wanted(name, &schema, shape, level) {
                let value = self.value(name, definitions, level + 1);
                // The rules of an optional property may contradict each other.
                if shape.required.contains(name)
                    || value.is_object()
                    || accepts(self.document, &schema, &value)
                {
                    object.insert(name.to_owned(), value);
                }
            } else {
                omitted.push((schema.type_name() != "array", has_word(name, NO_DETAILS), name));
            }
        }

        object.extend(self.references_by_kind(object.keys(), &shape.properties));

        omitted.retain(|(.., name)| !object.contains_key(*name));
        omitted.sort_unstable();
        let mut needs_marker =
            self.extent == Extent::Nested && (level == 0 || !object.values().any(is_marked));
        for (.., name) in omitted {
            let is_needed = object.len() < shape.least;
            if !is_needed && !needs_marker {
                break;
            }

            let value = self.value(name, &shape.properties[name], level + 1);
            let is_complete = self.left > 0;
            if is_complete && (is_needed || is_marked(&value)) {
                needs_marker &= !is_marked(&value);
                object.insert(name.to_owned(), value);
            }
        }
        object
    }

    /// Whether the property `name` is the list of a create that takes several items. The object around it is then no item itself.
    fn is_batch(&self, name: &str, schema: &Schema<'a>, outer: &Shape<'a>) -> bool {
        let is_named = ["name", "title"].iter().any(|it| outer.properties.contains_key(it));
        if schema.type_name() != "array"
            || is_named
            || self.extent == Extent::None
            || self.path.ends_with('}')
        {
            return false;
        }

        let own = self.path.rsplit('/').find(|it| !it.is_empty() && !has_word(it, "batch bulk create add"));
        let is_alone = outer.required.iter().all(|other| *other == name);
        own.is_some_and(|own| noun(own) == noun(name)) || (is_alone && is_in(BATCHES, name))
    }

    fn is_wanted(&self, name: &str, schema: &Schema<'a>, outer: &Shape<'a>, level: usize) -> bool {
        let count = outer.properties.len();
        match (self.extent, schema.type_name()) {
            (Extent::Markers, _) if name == "id" && level == 0 => false,
            _ if outer.required.contains(name) => true,
            (Extent::Markers, "string") => outer.required.is_empty() && schema.given().is_some(),
            (Extent::Numbers, "integer" | "number" | "string") => self.is_detail(name, schema),
            (Extent::None | Extent::Markers | Extent::Numbers, _) | (_, "array") => false,
            (_, "object") => {
                let has_text = TEXTS.split(' ').any(|name| outer.properties.contains_key(name));
                let is_wrapper = !has_text && is_in(WRAPPERS, name);
                level < 2 && (count == 1 || is_wrapper)
            }
            (Extent::All, _) => match self.key_for(name, schema) {
                Some(key) => key == ID,
                None => !has_word(name, "id ttl expire expiry expiration") && !is_file(schema),
            },
            (_, "string") if is_in(TEXTS, name) => true,
            (Extent::Choice(_), _) => !choices_of(schema).is_empty(),
            (Extent::Details, "string" | "integer" | "number") => {
                count <= MOST_DETAILS && self.is_detail(name, schema)
            }
            _ => false,
        }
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

    /// A value that satisfies all `definitions`, or else the first attempt at one.
    fn value(&mut self, name: &str, definitions: &[&'a Value], level: usize) -> Value {
        if !self.may_add(name, level) {
            return Value::Null;
        }
        let document = self.document;
        let left = self.left;
        let schema = document.combined(definitions.to_vec(), 0);
        let first = self.proposal(name, &schema, level);

        // Only these rules can refuse a value whose parts are valid.
        let is_doubtful =
            schema.branches() > 1 || ["not", "maxProperties"].iter().any(|key| !schema.get(key).is_null());
        if !is_doubtful || accepts(document, &schema, &first) {
            return first;
        }

        let own_extent = self.extent;
        let branches = 0..schema.branches().clamp(1, 3);
        let extents = [own_extent, Extent::None, Extent::All, Extent::Nested].into_iter();
        for (extent, branch) in
            extents.flat_map(|it| branches.clone().map(move |branch| (it, branch))).skip(1)
        {
            if self.retries >= MOST_RETRIES {
                break;
            }
            let schema = document.combined(definitions.to_vec(), branch);
            let mut filler = Self { extent, left, retries: self.retries + 1, ..*self };
            let other = filler.proposal(name, &schema, level);
            self.retries = filler.retries;

            let loses_marker = level == 0 && is_marked(&first) && !is_marked(&other);
            if !loses_marker && accepts(document, &schema, &other) {
                self.left = filler.left;
                return other;
            }
        }
        first
    }

    fn proposal(&mut self, name: &str, schema: &Schema<'a>, level: usize) -> Value {
        let document = self.document;
        let is_valid = |value: &&Value| accepts(document, schema, value);
        if let Extent::Choice(index) = self.extent
            && let Some(choice) =
                nth_distinct(choices_of(schema).iter().filter(is_valid), index + self.element)
        {
            return self.copy("", choice, schema, level);
        }

        // Some documents put the `enum` of the elements on their array.
        if is_fixed(schema)
            && let Some(given) = nth_distinct(schema.all_given().filter(is_valid), self.element)
                .or(schema.given().filter(|_| schema.type_name() != "array"))
        {
            return self.copy("", given, schema, level);
        }

        let is_unique = self.extent == Extent::Numbers || (is_in("id number", name) && level == 1);
        match (schema.type_name(), self.key_for(name, schema)) {
            ("array", _) => self.array(name, schema, level, level == 0),
            ("boolean", _) => {
                let usual = schema.all_given().find_map(Value::as_bool).unwrap_or(false);
                (usual != (self.element % 2 == 1)).into()
            }
            (_, Some(key)) if key != ID || level == 1 => key.as_str().into(),
            ("object", _) => self.object(name, schema, level),
            ("string" | "file", _) => self.text(name, schema).into(),
            ("null", _) => Value::Null,
            _ if is_unique && self.element == 0 && is_valid(&&NUMBER.into()) => NUMBER.into(),
            _ => scalars::number(document, schema, self.usual_number(name), self.element),
        }
    }

    fn object(&mut self, name: &str, schema: &Schema<'a>, level: usize) -> Value {
        let document = self.document;
        let shape = Shape::of(schema);
        let mut object = self.members(&shape, level);

        if let Some((member, kind)) = schema.discriminator()
            && accepts(document, &document.property(schema, member), &kind.into())
        {
            object.insert(member.to_owned(), kind.into());
        }
        self.add_dependent_members(&mut object, schema, level);

        let further = schema.get("additionalProperties");
        let is_open = shape.properties.is_empty() || further.is_object() || further == true;
        let holds_item = level == 0 || name.is_empty() || is_in(WRAPPERS, name) || is_in(BATCHES, name);
        let needs_marker = object.is_empty() && is_open && (holds_item || self.extent == Extent::Nested);
        if needs_marker && accepts(document, schema, &free_object()) {
            return free_object();
        }

        let of_keys = document.combined(schema.all("propertyNames").collect(), 0);
        let least = if further == false { 0 } else { shape.least.max(needs_marker.into()) };
        for index in 0..least.saturating_sub(object.len()) {
            let key = TextProperty { document, name: "key", schema: &of_keys, is_key: false }.text(index);
            object.insert(key, self.value("value", &[further], level + 1));
        }
        object.into()
    }

    /// Applies the rules that depend on the members which `object` has so far.
    fn add_dependent_members(&mut self, object: &mut Map<String, Value>, schema: &Schema<'a>, level: usize) {
        let document = self.document;
        let dependent = object.keys().flat_map(|name| items(&schema.get("dependentRequired")[name]));
        let missing = dependent.filter_map(Value::as_str).filter(|name| !object.contains_key(*name));
        for name in Vec::from_iter(missing) {
            object.insert(name.to_owned(), self.value(name, &schema.definitions_of(name), level + 1));
        }

        for part in schema.parts().filter(|part| part["if"].is_object()) {
            let applies = accepts(document, &document.schema(&part["if"]), &object.clone().into());
            let shape = Shape::of(&document.schema(&part[if applies { "then" } else { "else" }]));

            for (name, mut definitions) in shape.properties {
                if shape.required.contains(name) || object.contains_key(name) {
                    definitions.extend(schema.definitions_of(name));
                    object.insert(name.to_owned(), self.value(name, &definitions, level + 1));
                }
            }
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

    fn array(&mut self, name: &str, schema: &Schema<'a>, level: usize, holds_item: bool) -> Value {
        let of_element = self.document.schema(schema.get("items"));
        let has_references = self.key_for(name, &of_element).or(self.link_for(name, &of_element)).is_some();
        let is_full = matches!(self.extent, Extent::All | Extent::Nested) && level < MOST_LEVELS / 2;
        let is_needed = holds_item || has_references || is_full || schema.get("contains").is_object();

        let [least, most] = schema.limits("minItems", "maxItems").map(|limit| limit as usize);
        let count = least.max(is_needed.into()).min(most).min(MOST_ELEMENTS);
        let outer_element = self.element;
        // An element of `usernames` is a name, which an update must keep.
        let is_text = of_element.type_name() == "string" && !has_references;
        let name = name.strip_suffix('s').filter(|_| is_text).unwrap_or(name);

        let mut elements = Vec::new();
        for index in (0..count).filter(|_| level < MOST_LEVELS) {
            let placed = schema.get("prefixItems").get(index).or(schema.get("items").get(index));
            let mut definitions = placed.map_or_else(|| schema.all("items").collect(), |it| vec![it]);
            definitions.extend(schema.all("contains").filter(|_| index == 0));

            self.element = outer_element + index;
            elements.push(self.value(name, &definitions, level + 1));
        }
        self.element = outer_element;
        elements.into()
    }

    fn text(&self, name: &str, schema: &Schema<'a>) -> String {
        let is_key = matches!(self.extent, Extent::Markers | Extent::Nested | Extent::Numbers);
        let property = TextProperty { document: self.document, name, schema, is_key };

        self.link_for(name, schema).cloned().unwrap_or_else(|| property.text(self.element))
    }
}

/// The members that an object or a form may have.
struct Shape<'a> {
    /// The schemas of each, as they are written.
    properties: BTreeMap<&'a str, Vec<&'a Value>>,
    required: BTreeSet<&'a str>,
    /// The least number of members.
    least: usize,
}

impl<'a> Shape<'a> {
    fn of(schema: &Schema<'a>) -> Self {
        let required = schema.required();
        let names = schema.properties().into_keys().chain(required.clone());
        let properties = names.map(|name| (name, schema.definitions_of(name))).collect();
        let [least, _] = schema.limits("minProperties", "maxProperties");

        Self { properties, required, least: MOST_ELEMENTS.min(least as usize) }
    }
}

fn is_fixed(schema: &Schema<'_>) -> bool {
    schema.get("enum").is_array() || !schema.get("const").is_null()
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
