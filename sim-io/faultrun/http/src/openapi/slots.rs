//! Finds the place of an item's id in an operation whose path lacks it.

use serde_json::{Value, json};

use super::document::{Document, Operation, STEP, members};
use crate::plan::request::{Body, Field, ID, Request};
use crate::plan::{noun, words_of};

const IDS: [&str; 5] = ["id", "ids", "uuid", "uid", "pk"];
/// These identify an item only where they are required. So does the noun of its collection.
const NAMES: [&str; 3] = ["key", "slug", "name"];

#[derive(Copy, Clone)]
pub(super) struct Slot<'a> {
    pub(super) name: &'a str,
    pub(super) is_required: bool,
    /// False for a name or a key.
    pub(super) is_id: bool,
    place: Place<'a>,
    is_array: bool,
}

#[derive(Copy, Clone)]
enum Place<'a> {
    Query,
    Body,
    /// In this member of the body.
    Within(&'a str),
}

impl<'a> Slot<'a> {
    /// `own` is the noun of the collection.
    pub(super) fn find(document: &Document<'a>, operation: Operation<'a>, own: &str) -> Option<Self> {
        let mut all = Vec::new();
        for (key, place) in [("query", Place::Query), ("formData", Place::Body)] {
            let parameters = document.parameters(operation, key).into_iter();
            all.extend(parameters.map(|(name, it)| (name, it, place, it["required"] == true)));
        }

        let content = members(&document.resolved(&operation.own["requestBody"])["content"]).map(|(_, it)| it);
        let body = document.parameters(operation, "body").into_values().chain(content).next();
        let body = document.schema(body.unwrap_or(&Value::Null));
        let required = body.required();
        for (name, property) in body.properties().into_iter().filter(|(name, _)| document.spend(name.len())) {
            all.push((name, property, Place::Body, required.contains(name)));
            if name == "data" || noun(name) == own {
                let inner = document.schema(property).properties().into_iter();
                all.extend(inner.map(|(inner, it)| (inner, it, Place::Within(name), false)));
            }
        }

        let affordable = all.into_iter().filter(|(name, ..)| document.spend(STEP + name.len()));
        let slots = affordable.filter_map(|(name, schema, place, is_required)| {
            let mut words = words_of(name);
            let last = words.pop_if(|last| IDS.contains(&last.as_str()) || NAMES.contains(&last.as_str()));
            let is_id = last.is_some_and(|last| IDS.contains(&last.as_str()));
            let is_own = words.is_empty() || noun(&words.concat()) == own;

            let kind = (is_own && (is_id || is_required)).then(|| document.schema(schema).type_name())?;
            (kind != "object").then_some(Self { name, is_required, is_id, place, is_array: kind == "array" })
        });
        slots.min_by_key(|slot| (!slot.is_id, slot.is_array))
    }

    /// Puts [`ID`] into `request`, unless its body has another form than the schema.
    pub(super) fn fill(&self, request: &mut Request) {
        let name = self.name.to_owned();
        let id = if self.is_array { json!([ID]) } else { json!(ID) };
        match (self.place, &mut request.body) {
            (Place::Query, _) => {
                let (path, query) = request.path.split_once('?').unwrap_or((&request.path, ""));
                let others = query.split('&').filter(|pair| pair.split('=').next() != Some(self.name));
                request.path =
                    format!("{path}?{}", Vec::from_iter(others).join("&")).trim_end_matches('?').to_owned();
                request.add_to_query(self.name, ID);
            }
            (Place::Body, Body::None) => request.body = Body::Json(json!({ name: id })),
            (Place::Body, Body::Json(Value::Object(members))) => _ = members.insert(name, id),
            (Place::Body, Body::Form { fields, .. }) => {
                fields.retain(|field| field.name != name);
                fields.push(Field { name, value: ID.to_owned(), file_name: None });
            }
            (Place::Within(outer), Body::Json(Value::Object(members))) => {
                if let Value::Object(inner) = members.entry(outer).or_insert(json!({})) {
                    inner.insert(name, id);
                }
            }
            _ => {}
        }
    }
}
