//! JSON values as the checkers compare and show them.

use linearizability::read::raw::Datum;
use serde_json::Value;
use sim_ordered::CompactSort;

/// The whole number that a value is. Some languages write 5 as `5.0`.
pub fn integer(value: &Value) -> Option<i64> {
    const EXACT: f64 = (1u64 << 53) as f64;
    let whole = || value.as_f64().filter(|float| float.fract() == 0.0 && float.abs() <= EXACT);
    value.as_i64().or_else(|| whole().map(|float| float as i64))
}

/// The value in a form that has an order.
pub fn datum(value: &Value) -> Datum {
    match value {
        Value::Null => Datum::Nil,
        Value::Bool(value) => Datum::Bool(*value),
        Value::Number(number) => {
            integer(value).map_or_else(|| Datum::Literal(number.to_string()), Datum::Int)
        }
        Value::String(text) => Datum::Text(text.clone()),
        Value::Array(items) => Datum::List(items.iter().map(datum).collect()),
        Value::Object(members) => {
            let member = |(name, value): (&String, &Value)| (Datum::Text(name.clone()), datum(value));
            let mut members: Vec<_> = members.iter().map(member).collect();
            members.compact_sort();
            Datum::Map(members)
        }
    }
}

/// The name of a key.
pub fn key_name(key: &Value) -> String {
    if key.is_object() { key.to_string() } else { datum(key).to_string() }
}

/// The parts of `[first, second]`.
pub fn pair(value: &Value) -> Option<(&Value, &Value)> {
    match value.as_array()?.as_slice() {
        [first, second] => Some((first, second)),
        _ => None,
    }
}

/// Whether a client has returned a number in another form, such as `"5"` or `[5]`. Other text may be damaged data.
pub fn is_miscoded_number(value: &Value) -> bool {
    match value {
        Value::Null | Value::Number(_) => false,
        Value::String(text) => text.trim().parse::<f64>().is_ok(),
        Value::Bool(_) | Value::Array(_) | Value::Object(_) => true,
    }
}

/// The value as JSON, without its end if it is long.
pub fn brief(value: &Value) -> String {
    const LONGEST: usize = 80;
    let text = value.to_string();
    match (text.char_indices().nth(LONGEST), value) {
        (None, _) => text,
        (Some((end, _)), Value::Array(items)) => format!("{}... ({} elements)", &text[..end], items.len()),
        (Some((end, _)), _) => format!("{}...", &text[..end]),
    }
}

/// `1.250000 s`
pub fn seconds(time_ns: u64) -> String {
    format!("{}.{:06} s", time_ns / 1_000_000_000, time_ns % 1_000_000_000 / 1_000)
}

/// The first few values, and the number of the others.
pub fn some<'v>(values: impl ExactSizeIterator<Item = &'v Value>) -> String {
    const SHOWN: usize = 8;
    let others = values.len().saturating_sub(SHOWN);
    let shown = values.take(SHOWN).map(brief).collect::<Vec<_>>().join(", ");
    if others == 0 { shown } else { format!("{shown} and {others} more") }
}
