//! The members of an item that a body sets, whether that body is an object, a form or a JSON Patch (RFC 6902).

use serde_json::Value;

use super::request::{Body, MARKER, VALUE, Values, braced_words, codes, filled_json, text_of};

/// A shorter text may also be that of an item that the client has not created.
pub(crate) const SHORTEST_KEY: usize = 6;

/// Whether a part of a body has a marker.
pub(crate) fn is_marked(template: &Value) -> bool {
    let text = text_of(template);
    text.contains(MARKER) || text.contains(VALUE)
}

/// Whether a text without a marker can identify an item, as `{~A3}-{~04}` can.
pub(crate) fn is_unique_code(template: &Value) -> bool {
    let Some(text) = template.as_str() else { return false };
    // These repeat only after 10,000 items or more.
    let is_long = |(_, word)| ["{~a3}", "{~a4}", "{~A3}", "{~A4}", "{~04}", "{number}"].contains(&word);
    let length = |values: &Values| text_of(&filled_json(template, values)).len();

    braced_words(text).any(is_long) && length(&codes(0)) >= SHORTEST_KEY
}

fn are_steps(json: &Value) -> bool {
    json[0]["op"].is_string() && json[0]["path"].is_string()
}

/// The pointer to the item in the body of a create that takes a list, bare or in an envelope.
pub(crate) fn element_of_batch(json: &Value) -> Option<String> {
    match json {
        Value::Array(_) => (json[0].is_object() && !are_steps(json)).then(|| "/0".to_owned()),
        Value::Object(members) => {
            let marked = Vec::from_iter(members.iter().filter(|(_, member)| is_marked(member)));
            let [(name, member)] = marked[..] else { return None };
            Some(format!("/{name}{}", element_of_batch(member)?))
        }
        _ => None,
    }
}

/// Takes the JSON pointer and the value of a member, and returns whether the member stays.
type Edit<'a> = dyn FnMut(&str, &mut Value) -> bool + 'a;

impl Body {
    /// Whether it is a JSON Patch, bare or in an envelope.
    pub(crate) fn is_json_patch(&self) -> bool {
        let Self::Json(json) = self else { return false };
        are_steps(json) || json.as_object().is_some_and(|members| members.values().any(are_steps))
    }

    /// The members that are no objects, each with its JSON pointer.
    pub(crate) fn members(&self) -> Vec<(String, Value)> {
        let mut members = Vec::new();
        self.edited(&mut |pointer, value| {
            members.push((pointer.to_owned(), value.clone()));
            true
        });
        members
    }

    /// A copy in which `edit` has changed or removed each of the [members](Self::members).
    pub(crate) fn edited(&self, edit: &mut Edit<'_>) -> Self {
        let mut body = self.clone();
        match &mut body {
            Self::None | Self::Text(_) => {}
            Self::Json(json) if self.is_json_patch() => edit_steps(json, edit),
            Self::Json(json) => _ = edit_member("", json, edit),
            Self::Form { fields, .. } => fields.retain_mut(|field| {
                let mut value = field.value.as_str().into();
                let stays = edit(&format!("/{}", field.name), &mut value);
                field.value = text_of(&value);
                stays
            }),
        }
        body
    }
}

fn edit_steps(json: &mut Value, edit: &mut Edit<'_>) {
    match json {
        Value::Object(members) => {
            members.values_mut().filter(|it| are_steps(it)).for_each(|steps| edit_steps(steps, edit));
        }
        Value::Array(steps) => steps.retain_mut(|step| {
            let pointer = text_of(&step["path"]);
            step["op"] == "test"
                || step.get_mut("value").is_none_or(|value| edit_member(&pointer, value, edit))
        }),
        _ => {}
    }
}

fn edit_member(pointer: &str, json: &mut Value, edit: &mut Edit<'_>) -> bool {
    let Value::Object(members) = json else { return edit(pointer, json) };
    members.retain(|key, member| {
        edit_member(&format!("{pointer}/{}", key.replace('~', "~0").replace('/', "~1")), member, edit)
    });
    true
}
