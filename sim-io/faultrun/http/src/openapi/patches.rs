//! The bodies of updates whose schemas do not describe the item: JSON Patch (RFC 6902) and merge patch (RFC 7396).
//!
//! They set the members that another write of the item has.

use serde_json::{Value, json};

use super::document::{Document, Schema, items};
use super::media::Media;
use super::validity::accepts;
use crate::plan::members::{element_of_batch, is_marked};
use crate::plan::request::{Body, ID, VALUE, text_of};

type Members = Vec<(String, Value)>;

/// A JSON Patch, as an operation takes it.
pub(super) struct JsonPatch<'a, 'b> {
    document: &'b Document<'a>,
    step: Schema<'a>,
    /// The member of the body that has the steps, as `Operations` has in SCIM.
    envelope: Option<&'a str>,
}

impl<'a, 'b> JsonPatch<'a, 'b> {
    /// `None` unless the name, the schema or the example of `media` suggests one.
    pub(super) fn of(document: &'b Document<'a>, media: Media<'a>) -> Option<Self> {
        let schema = document.schema(media.content);
        let with_list = |list: &Schema<'a>, envelope| Self {
            document,
            step: document.schema(list.get("items")),
            envelope,
        };

        let bare = with_list(&schema, None);
        let is_vague_list = schema.type_name() == "array" && bare.step.properties().is_empty();
        let has_example = schema.given().is_some_and(|example| example[0]["op"].is_string());
        if media.name.contains("json-patch") || bare.is_described() || is_vague_list || has_example {
            return Some(bare);
        }

        // An item may have a list of steps among its many members.
        let properties = Some(schema.properties()).filter(|all| all.len() <= 4)?;
        let mut inner = properties.into_iter().map(|(name, it)| with_list(&document.schema(it), Some(name)));
        inner.find(Self::is_described)
    }

    /// Whether the schema has the steps. Otherwise the operation may still take a plain object.
    pub(super) fn is_described(&self) -> bool {
        let properties = self.step.properties();
        properties.contains_key("op") && properties.contains_key("path")
    }

    /// Patches for the members of `model`, the fullest first. `plain` is the least body that the schema allows.
    pub(super) fn bodies(&self, model: &Body, plain: &Body) -> Vec<Body> {
        let all = self.allowed(item_of(model).members());
        let having = |is_wanted: fn(&Value) -> bool| {
            Members::from_iter(all.iter().filter(|it| is_wanted(&it.1)).cloned())
        };
        let texts = having(is_marked);
        let changed = Some(having(|it| text_of(it).contains(VALUE))).filter(|it| !it.is_empty());
        let changed = changed.unwrap_or_else(|| texts.clone());

        // The create may wrap an item that is stored bare.
        let unwrap = |(path, value): &(String, Value)| {
            (path[path.rfind('/').unwrap_or(0)..].to_owned(), value.clone())
        };
        let unwrapped = Members::from_iter(texts.iter().map(unwrap));

        // A server may protect some members, and `replace` fails for one that the item lacks.
        let several = [
            ("replace", &all),
            ("replace", &texts),
            ("add", &texts),
            ("replace", &unwrapped),
            ("replace", &changed),
        ];
        let single = changed.chunks(1).take(2).flat_map(|one| [("replace", one), ("add", one)]);
        let ways = several.into_iter().map(|(op, members)| (op, &members[..])).chain(single);
        ways.filter_map(|(op, members)| self.body(op, members, plain)).collect()
    }

    /// The `members` that the schema allows, with their paths as it spells them.
    fn allowed(&self, members: Members) -> Members {
        let schema = self.document.property(&self.step, "path");
        let example = schema.given().and_then(Value::as_str);
        let has_dots = example.map_or(self.envelope == Some("Operations"), |path| !path.starts_with('/'));

        let spelled = |(path, value): (String, Value)| match has_dots {
            true => (path.trim_start_matches('/').replace('/', "."), value),
            false => (path, value),
        };
        let is_allowed = |(path, value): &(String, Value)| {
            let is_reference = value == ID || text_of(value).contains("{#");
            !is_reference && !value.is_array() && accepts(self.document, &schema, &path.as_str().into())
        };
        members.into_iter().map(spelled).filter(is_allowed).collect()
    }

    fn body(&self, op: &str, members: &[(String, Value)], plain: &Body) -> Option<Body> {
        let named = self.document.property(&self.step, "op").get("enum");
        let op = items(named).filter_map(Value::as_str).find(|it| it.eq_ignore_ascii_case(op)).unwrap_or(op);
        let steps =
            members.iter().map(|(path, value)| json!({ "op": op, "path": path, "value": value })).collect();

        let Some(name) = self.envelope else { return Some(Body::Json(steps)) };
        let Body::Json(Value::Object(mut envelope)) = plain.clone() else { return None };
        envelope.insert(name.to_owned(), steps);
        Some(Body::Json(envelope.into()))
    }
}

/// The members of `model` as a merge patch, if `media` is one whose schema has no properties.
pub(super) fn merge_patch<'a>(document: &Document<'a>, media: Media<'a>, model: &Body) -> Option<Body> {
    let is_vague =
        media.name.contains("merge-patch") && document.schema(media.content).properties().is_empty();
    is_vague.then(|| item_of(model).edited(&mut |_, value| is_marked(value)))
}

/// The item of a write, as JSON.
fn item_of(body: &Body) -> Body {
    Body::Json(match body {
        Body::Json(json) => element_of_batch(json).and_then(|at| json.pointer(&at)).unwrap_or(json).clone(),
        Body::Form { fields, .. } => fields
            .iter()
            .filter(|it| it.file_name.is_none())
            .map(|it| (&it.name, it.value.as_str()))
            .collect(),
        Body::None | Body::Text(_) => json!({}),
    })
}
