//! Reads and validates the bodies of writes.

use serde_json::{Value, json};

use super::defect::Operation;
use super::store::Fields;
use super::style::{Create, Envelope, Media, Rule, Style, Update};
use crate::harness::{Request, Response};

pub(super) const JSON: &str = "application/json";
const FORM: &str = "application/x-www-form-urlencoded";

/// The id of the only user.
pub(super) const AUTHOR: u64 = 41;
/// The only valid value under [`Rule::Listed`].
pub(super) const LAYOUT: &str = "a5-lined";

pub(super) struct Property {
    pub(super) name: &'static str,
    pub(super) schema: Value,
    pub(super) is_required: bool,
    accepts: fn(&Value) -> bool,
}

pub(super) fn properties(style: Style) -> Vec<Property> {
    let required = |name, schema, accepts| Property { name, schema, is_required: true, accepts };
    let text = || json!({"type": "string"});
    let integer = || json!({"type": "integer"});

    let mut all = vec![
        required("title", text(), Value::is_string),
        required("text", text(), Value::is_string),
        required("price", integer(), Value::is_i64),
        Property { is_required: false, ..required("city", text(), Value::is_string) },
    ];
    all.extend(style.has_author().then(|| required("author_id", integer(), |it| *it == AUTHOR)));
    all.push(match style.rule {
        Rule::None => return all,
        Rule::Pattern => required("sku", json!({"type": "string", "pattern": r"^[A-Z]{3}-\d+$"}), is_sku),
        Rule::Fraction => {
            let schema = json!({"type": "number", "exclusiveMinimum": 0, "exclusiveMaximum": 1});
            required("share", schema, |it| it.as_f64().is_some_and(|share| 0.0 < share && share < 1.0))
        }
        Rule::Pair => {
            let schema = json!({"type": "array", "minItems": 2, "uniqueItems": true, "items": integer()});
            required("sizes", schema, |it| it[1].is_i64() && it[0] != it[1])
        }
        Rule::Address => required("origin", json!({"type": "string", "format": "ipv4"}), |it| {
            it.as_str().is_some_and(|text| text.parse::<std::net::Ipv4Addr>().is_ok())
        }),
        Rule::Undocumented => required("weight", integer(), |it| it.as_i64() > Some(10)),
        Rule::MisleadingName => required("color", json!({"type": "string", "maxLength": 6}), |it| {
            it.as_str().is_some_and(|text| text.len() <= 6)
        }),
        Rule::Listed => required("layout", text(), |it| it == LAYOUT),
    });
    all
}

fn is_sku(value: &Value) -> bool {
    let Some((letters, digits)) = value.as_str().and_then(|text| text.split_once('-')) else { return false };
    letters.len() == 3 && letters.bytes().all(|it| it.is_ascii_uppercase()) && digits.parse::<u128>().is_ok()
}

/// The only media type that `operation` accepts.
pub(super) fn media_type(style: Style, operation: Operation) -> &'static str {
    match (operation, style.update, style.media) {
        (Operation::Update, Update::JsonPatch, _) => "application/json-patch+json",
        (Operation::Update, Update::MergePatch, _) => "application/merge-patch+json",
        (.., Media::Json) => JSON,
        (.., Media::Vendor) => "application/vnd.notes+json",
        (.., Media::Form | Media::Second) => FORM,
    }
}

/// The fields that a create or an update sends, or else its refusal in the form of FastAPI.
pub(super) fn read(style: Style, request: &Request) -> Result<Fields, Response> {
    let is_patch = request.method == "PATCH";
    let expected = media_type(style, if is_patch { Operation::Update } else { Operation::Create });
    if request.header("content-type") != Some(expected) {
        return Err(Response::json(415, json!({"detail": "unsupported media type"})));
    }

    let properties = properties(style);
    let sent = if expected == FORM { of_form(&properties, request) } else { of_json(style, request) };
    let mut fields = sent.ok_or_else(|| Response::json(400, json!({"detail": "malformed body"})))?;
    fields.retain(|name, _| properties.iter().any(|property| property.name == name));

    let mistake = |property: &Property| {
        let message = match fields.get(property.name) {
            None if property.is_required && !is_patch => "Field required",
            value if value.is_none_or(property.accepts) => return None,
            _ if property.name == "weight" => "Input should be greater than 10",
            _ => "Invalid value",
        };
        Some(json!({"loc": ["body", property.name], "msg": message}))
    };
    let mistakes = Vec::from_iter(properties.iter().filter_map(mistake));
    if mistakes.is_empty() { Ok(fields) } else { Err(Response::json(422, json!({"detail": mistakes}))) }
}

fn of_form(properties: &[Property], request: &Request) -> Option<Fields> {
    let typed = |(name, text): (String, String)| {
        let is_number = properties.iter().any(|it| it.name == name && it.schema["type"] != "string");
        Some((name, if is_number { text.parse().ok()? } else { Value::String(text) }))
    };
    form_urlencoded::parse(request.body.as_bytes()).into_owned().map(typed).collect()
}

fn of_json(style: Style, request: &Request) -> Option<Fields> {
    let body = request.json();
    let note = match request.method.as_str() {
        "PATCH" if style.update == Update::JsonPatch => {
            return body.as_array()?.iter().map(of_step).collect();
        }
        "POST" if style.create == Create::Batch => {
            body.as_array().filter(|notes| notes.len() == 1)?.first()?
        }
        _ => &body,
    };

    let fields = if style.envelope == Envelope::JsonApi { &note["data"]["attributes"] } else { note };
    fields.as_object().cloned()
}

fn of_step(step: &Value) -> Option<(String, Value)> {
    let name = step["path"].as_str()?.strip_prefix('/')?;
    matches!(step["op"].as_str()?, "add" | "replace").then(|| (name.to_owned(), step["value"].clone()))
}
