//! Checks a proposed value against its schema. Names and examples only propose values, and this check decides.
//!
//! A rule that cannot be checked counts as kept: an unknown format, an unreadable pattern, or any rule for the id of another item.

use std::sync::LazyLock;

use serde_json::{Map, Value};

use super::document::{Document, STEP, Schema, items, members};
use super::formats;
use crate::plan::request::{ID, MARKER, NUMBER, UUID, VALUE, Values, codes, filled_json, text_of};

/// Schemas can include each other in a circle.
const MOST_LEVELS: usize = 32;
const MOST_VISITS: usize = 1_000;

/// The values of two items that differ as much as items can. A template must be valid with both.
static EXTREMES: LazyLock<[Values; 2]> = LazyLock::new(|| {
    [(10_000, "init", "01234567"), (99_999, "next", "fedcba98")].map(|(number, ending, random)| {
        let marker = format!("{}{number}", crate::plan::markers::PREFIX);
        let own = [
            (VALUE, format!("{marker}{ending}").into()),
            (MARKER, marker.into()),
            (NUMBER, number.into()),
            (UUID, format!("{random}-0000-4000-8000-{number:012}").into()),
        ];
        own.into_iter().map(|(name, value)| (name.to_owned(), value)).chain(codes(number)).collect()
    })
});

/// How a schema is read.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Strictness {
    /// A pattern without anchors must match the whole text, as servers in Java demand.
    WholePatterns,
    Standard,
    /// For a schema whose format contradicts its other rules.
    NoFormats,
}

/// Whether `template` satisfies `schema` for any item.
pub(super) fn accepts<'a>(document: &Document<'a>, schema: &Schema<'a>, template: &Value) -> bool {
    accepts_as(Strictness::Standard, document, schema, template)
}

pub(super) fn accepts_as<'a>(
    strictness: Strictness,
    document: &Document<'a>,
    schema: &Schema<'a>,
    template: &Value,
) -> bool {
    let mut values = Vec::from_iter(EXTREMES.iter().map(|values| filled_json(template, values)));
    values.dedup();

    let mut check = Check { document, strictness, level: 0, visits: 0 };
    values.iter().all(|value| schema.parts().all(|part| check.keeps_own_rules(part, value)))
}

/// `template`, filled as for some item.
pub(super) fn sample_of(template: &str) -> String {
    text_of(&filled_json(&template.into(), &EXTREMES[0]))
}

struct Check<'a, 'b> {
    document: &'b Document<'a>,
    strictness: Strictness,
    level: usize,
    visits: usize,
}

impl<'a> Check<'a, '_> {
    fn is_valid(&mut self, schema: &'a Value, value: &Value) -> bool {
        self.visits += 1;
        if !schema.is_object() || self.level > MOST_LEVELS || self.visits > MOST_VISITS {
            return schema != false;
        }

        let referred = schema.get("$ref").map(|_| self.document.resolved(schema));
        let mut included = referred.into_iter().chain(items(&schema["allOf"]));

        self.level += 1;
        let is_valid = self.keeps_own_rules(schema, value) && included.all(|it| self.is_valid(it, value));
        self.level -= 1;
        is_valid
    }

    /// All rules but `$ref` and `allOf`.
    fn keeps_own_rules(&mut self, schema: &'a Value, value: &Value) -> bool {
        let choices = schema["enum"].as_array();
        let is_other_id = value.as_str().is_some_and(|text| text == ID || text.contains("{#"));
        if is_other_id || !self.document.spend_on_checks(2 * STEP + choices.map_or(0, Vec::len)) {
            return true;
        }

        let is_listed = choices.is_none_or(|choices| choices.contains(value));
        let is_constant = schema.get("const").is_none_or(|constant| constant == value);
        if !is_listed || !is_constant || !has_type(schema, value) {
            return false;
        }

        let fits = match value {
            Value::Null | Value::Bool(_) => true,
            Value::Number(number) => number.as_f64().is_some_and(|number| fits_number(schema, number)),
            Value::String(text) => self.fits_text(schema, text),
            Value::Array(elements) => self.fits_array(schema, elements),
            Value::Object(object) => self.fits_object(schema, object),
        };
        fits && self.fits_combinations(schema, value)
    }

    fn fits_combinations(&mut self, schema: &'a Value, value: &Value) -> bool {
        let mut is_valid = |schema| self.is_valid(schema, value);
        // A discriminator selects the alternative, whatever the others allow.
        let alternatives = |key| schema.get(key).filter(|_| schema["discriminator"].is_null());
        let consequence = schema.get("if").map(|it| &schema[if is_valid(it) { "then" } else { "else" }]);

        alternatives("anyOf").is_none_or(|all| items(all).any(&mut is_valid))
            && alternatives("oneOf").is_none_or(|all| items(all).filter(|it| is_valid(*it)).count() == 1)
            && !schema.get("not").is_some_and(&mut is_valid)
            && consequence.is_none_or(is_valid)
    }

    fn fits_text(&self, schema: &'a Value, text: &str) -> bool {
        let format = schema["format"].as_str().filter(|_| self.strictness != Strictness::NoFormats);

        has_count(schema, ["minLength", "maxLength"], text.chars().count())
            && format.is_none_or(|format| formats::allows(format, text))
            && schema["pattern"].as_str().is_none_or(|pattern| self.matches(pattern, text))
    }

    fn matches(&self, pattern: &str, text: &str) -> bool {
        let Some(regex) = self.document.regex(pattern) else { return true };
        let is_whole = self.strictness == Strictness::WholePatterns && regex.may_mean_whole();

        let (is_match, steps) = regex.matches(text, is_whole);
        self.document.spend_on_checks(steps);
        is_match
    }

    fn fits_array(&mut self, schema: &'a Value, elements: &[Value]) -> bool {
        let has_repeats = || (1..elements.len()).any(|at| elements[..at].contains(&elements[at]));
        let schema_at = |at: usize| schema["prefixItems"].get(at).unwrap_or(&schema["items"]);

        has_count(schema, ["minItems", "maxItems"], elements.len())
            && !(schema["uniqueItems"] == true && has_repeats())
            && elements.iter().enumerate().all(|(at, element)| self.is_valid(schema_at(at), element))
            && schema.get("contains").is_none_or(|wanted| elements.iter().any(|it| self.is_valid(wanted, it)))
    }

    fn fits_object(&mut self, schema: &'a Value, object: &Map<String, Value>) -> bool {
        let document = self.document;
        let dependent = object.keys().flat_map(|name| items(&schema["dependentRequired"][name]));
        let mut required = items(&schema["required"]).chain(dependent).filter_map(Value::as_str);
        let is_of_server = |name: &str| document.resolved(&schema["properties"][name])["readOnly"] == true;

        let fits_member = |(name, member): (&String, &Value)| {
            let by_pattern = || members(&schema["patternProperties"]).find(|it| self.matches(it.0, name));
            let own = schema["properties"].get(name).or_else(|| Some(by_pattern()?.1));

            self.is_valid(own.unwrap_or(&schema["additionalProperties"]), member)
                && self.is_valid(&schema["propertyNames"], &name.as_str().into())
        };
        has_count(schema, ["minProperties", "maxProperties"], object.len())
            && required.all(|name| object.contains_key(name) || is_of_server(name))
            && object.iter().all(fits_member)
    }
}

fn has_type(schema: &Value, value: &Value) -> bool {
    let is_of = |name: &Value| match name.as_str().unwrap_or_default() {
        "string" => value.is_string(),
        "integer" => value.is_i64() || value.is_u64(),
        "number" => value.is_number(),
        "boolean" => value.is_boolean(),
        "array" => value.is_array(),
        "object" => value.is_object(),
        "null" => value.is_null(),
        _ => true,
    };
    match &schema["type"] {
        _ if value.is_null() && schema["nullable"] == true => true,
        names @ Value::Array(_) => items(names).any(is_of),
        name => is_of(name),
    }
}

fn has_count(schema: &Value, keys: [&str; 2], count: usize) -> bool {
    let [least, most] = keys.map(|key| schema[key].as_f64());
    (least.unwrap_or(0.0)..=most.unwrap_or(f64::INFINITY)).contains(&(count as f64))
}

fn fits_number(schema: &Value, number: f64) -> bool {
    let is_within = |inclusive: &str, exclusive: &str, sign: f64| {
        let margin = |key: &str| schema[key].as_f64().map_or(1.0, |bound| sign * (number - bound));
        // Before OpenAPI 3.1, the exclusive key is a flag for the other.
        margin(inclusive) >= 0.0
            && margin(if schema[exclusive] == true { inclusive } else { exclusive }) > 0.0
    };
    let steps = schema["multipleOf"].as_f64().filter(|step| *step > 0.0).map(|step| number / step);

    is_within("minimum", "exclusiveMinimum", 1.0)
        && is_within("maximum", "exclusiveMaximum", -1.0)
        // Many validators allow no rounding error here.
        && steps.is_none_or(|steps| steps.fract() == 0.0)
        && (schema["format"] != "int32" || number.abs() <= i32::MAX.into())
}
