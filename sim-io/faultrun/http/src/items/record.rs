//! The part of an answer that describes one item, as a flat list of values.

use std::cell::OnceCell;

use serde_json::Value;

use crate::plan::fields::Place;
use crate::plan::markers::PREFIX;
use crate::plan::request::text_of;

/// The answer to a read, an element of a list, or a whole page that is not JSON.
pub(crate) struct Record {
    pub(crate) json: Value,
    /// Its text in lower case, since servers capitalise names.
    pub(crate) lowercase: String,
    leaves: OnceCell<Vec<Leaf>>,
}

/// A value that has no parts. An empty array or object counts as `null`.
#[derive(Clone)]
pub(crate) struct Leaf {
    pub(crate) place: Place,
    /// The key of its member, and that of the object around it.
    pub(crate) name: String,
    pub(crate) outer_name: String,
    pub(crate) value: Value,
}

impl Record {
    pub(crate) fn new(json: Value) -> Self {
        Self { lowercase: text_of(&json).to_ascii_lowercase(), json, leaves: OnceCell::new() }
    }

    pub(crate) fn leaves(&self) -> &[Leaf] {
        self.leaves.get_or_init(|| {
            let root = Leaf {
                place: Place::default(),
                name: String::new(),
                outer_name: String::new(),
                value: Value::Null,
            };
            let mut leaves = Vec::new();
            flatten(&self.json, &root, &mut leaves);
            leaves
        })
    }

    pub(crate) fn at<'a>(&'a self, place: &'a Place) -> impl Iterator<Item = &'a Value> {
        self.leaves().iter().filter(move |leaf| leaf.place == *place).map(|leaf| &leaf.value)
    }
}

/// `position` has the place and the names of `json`.
fn flatten(json: &Value, position: &Leaf, leaves: &mut Vec<Leaf>) {
    match json {
        Value::Array(items) if !items.is_empty() => {
            items.iter().for_each(|item| flatten(item, position, leaves));
        }
        Value::Object(members) if !members.is_empty() => {
            for (key, member) in members {
                if key.contains(PREFIX) {
                    leaves.push(Leaf { value: key.as_str().into(), ..position.clone() });
                }

                let step = if is_id_of(key, member) { "*" } else { key };
                let inner = Leaf {
                    place: Place(format!("{}/{step}", position.place.0)),
                    name: key.clone(),
                    outer_name: position.name.clone(),
                    value: Value::Null,
                };
                flatten(member, &inner, leaves);
            }
        }
        Value::Array(_) | Value::Object(_) => leaves.push(position.clone()),
        scalar => leaves.push(Leaf { value: scalar.clone(), ..position.clone() }),
    }
}

/// Whether a key may differ from item to item. Names such as `line2` have one digit at their end.
pub(crate) fn may_be_id(key: &str) -> bool {
    let is_digit = |letter: char| letter.is_ascii_digit();
    key.starts_with(is_digit) || key.matches(is_digit).count() > 1
}

/// Whether `key` may be the id of its `member`. One digit is enough if it stands apart, or if the member repeats the key.
pub(crate) fn is_id_of(key: &str, member: &Value) -> bool {
    let Some(members) = member.as_object() else { return may_be_id(key) };
    let has_digit = key.contains(|letter: char| letter.is_ascii_digit());
    let is_repeated = members.iter().any(|(name, value)| value == key && (has_digit || name == "id"));
    let is_numbered = has_digit && !key.chars().all(char::is_alphanumeric);

    may_be_id(key) || is_repeated || is_numbered
}

pub(crate) fn is_empty(value: &Value) -> bool {
    value.is_null() || value.as_str().is_some_and(|text| text.trim().is_empty())
}

/// Whether two values are equal but for their form. Caches and databases write numbers, flags and times in different ways.
pub(crate) fn is_same(one: &Value, other: &Value) -> bool {
    /// A float of 32 bits keeps about seven digits.
    const PRECISION: f64 = 1e-6;

    let one_text = text_of(one);
    let other_text = text_of(other);
    if one_text.trim() == other_text.trim() {
        return true;
    }
    if let Some((one, other)) = number_of(one).zip(number_of(other)) {
        let tolerance = if one.fract() == 0.0 { 0.0 } else { one.abs() * PRECISION };
        return (one - other).abs() <= tolerance;
    }
    day_of(&one_text).is_some_and(|day| day_of(&other_text) == Some(day))
}

fn number_of(value: &Value) -> Option<f64> {
    let number = match value {
        Value::Bool(flag) => f64::from(u8::from(*flag)),
        Value::String(text) => text.trim().parse().ok()?,
        other => other.as_f64()?,
    };
    number.is_finite().then_some(number)
}

/// The date with which `text` begins.
fn day_of(text: &str) -> Option<&str> {
    const FORM: &str = "0000-00-00";

    let day = text.get(..FORM.len())?;
    let fits = |(byte, model): (u8, u8)| if model == b'0' { byte.is_ascii_digit() } else { byte == model };
    day.bytes().zip(FORM.bytes()).all(fits).then_some(day)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_id_may_have_few_digits() {
        assert!(is_id_of("a/1", &json!({ "title": "x" })));
        assert!(is_id_of("n1", &json!({ "key": "n1" })));
        assert!(is_id_of("abc", &json!({ "id": "abc" })));

        assert!(!is_id_of("v1", &json!({ "notes": [] })));
        assert!(!is_id_of("note", &json!({ "type": "note" })));
        assert!(!is_id_of("line_2", &json!("x")));
    }

    #[test]
    fn places_do_not_depend_on_order_or_ids() {
        let record = Record::new(json!({ "17": { "tags": [{ "a": 1 }, { "a": 2 }], "line2": [] } }));
        let leaves = record.leaves().iter().map(|leaf| format!("{}={}", leaf.place.0, leaf.value));

        let mut leaves = Vec::from_iter(leaves);
        leaves.sort();
        assert_eq!(leaves, ["/*/line2=null", "/*/tags/a=1", "/*/tags/a=2"]);
    }

    #[test]
    fn the_form_of_a_value_does_not_matter() {
        for (one, other, expected) in [
            (json!(3), json!("3.00"), true),
            (json!(false), json!(0), true),
            (json!(0.1), json!(0.100_000_001), true),
            (json!("2036-01-01T00:00:00Z"), json!("2036-01-01 00:00:00.000+00:00"), true),
            (json!(10_000_001), json!(10_000_002), false),
            (json!(0), json!(null), false),
            (json!("2036-01-01"), json!("1970-01-01"), false),
            (json!("a"), json!("A"), false),
        ] {
            assert_eq!(is_same(&one, &other), expected, "{one} and {other}");
        }
    }
}
