//! Reads histories from text: JSON, EDN, and Jepsen's log or `history.txt`.
//!
//! [`linearizability::read`] describes the formats. Keywords become strings, and sets become arrays.

use linearizability::read::raw::{self, Datum};
pub use linearizability::read::{Format, Malformed as Unreadable};
use serde_json::Value;
use sim_ordered::OrderedMap;

use crate::{Event, Kind};

/// The events of the clients. [`Format::guess`] tells the format from the text.
///
/// # Errors
/// With the first line that is not in this format.
pub fn events(text: &str, format: Format) -> Result<Vec<Event>, Unreadable> {
    let events = raw::events(text, format)?;
    let writes_keywords =
        events.iter().any(|event| event.kind == raw::Kind::Invoke && has_keyword(&event.value));
    let number = |name: &str| name.parse::<u64>().ok().filter(|number| number.to_string() == name);
    let are_numbers = events.iter().all(|event| number(&event.process).is_some());
    let mut named: OrderedMap<String, u64> = OrderedMap::new();
    let convert = |event: raw::Event| {
        let kind = match event.kind {
            raw::Kind::Invoke => Kind::Invoke,
            raw::Kind::Ok => Kind::Ok,
            raw::Kind::Fail => Kind::Fail,
            raw::Kind::Info => Kind::Info,
        };
        let may_be_result =
            kind == Kind::Ok && writes_keywords && crate::operation::READS.contains(&event.f.as_str());
        let (value, error) = match event.value {
            // A reason, such as `:timed-out`.
            Datum::Keyword(reason) if kind != Kind::Invoke && !may_be_result => (Value::Null, Some(reason)),
            value => (json(value), None),
        };
        let unused = named.len() as u64;
        let (process, process_name) = match number(&event.process) {
            Some(process) if are_numbers => (process, None),
            _ => (*named.entry(event.process.clone()).or_insert(unused), Some(event.process)),
        };
        let key = (!event.key.is_empty()).then_some(Value::String(event.key));
        let (f, time_ns, line) = (event.f, event.time_ns, Some(event.line));
        let (node, is_final) = (event.node, event.is_final);
        Event {
            time_ns,
            key,
            error,
            node,
            is_final,
            line,
            process_name,
            ..Event::new(process, kind, f, value)
        }
    };
    Ok(events.into_iter().map(convert).collect())
}

fn has_keyword(value: &Datum) -> bool {
    match value {
        Datum::Keyword(_) => true,
        Datum::List(items) => items.iter().any(has_keyword),
        _ => false,
    }
}

fn json(value: Datum) -> Value {
    match value {
        Datum::Nil => Value::Null,
        Datum::Bool(truth) => truth.into(),
        Datum::Int(number) => number.into(),
        // A number that would lose digits stays text.
        Datum::Literal(text) => match text.parse::<serde_json::Number>() {
            Ok(number) if number.to_string() == text => number.into(),
            _ => text.into(),
        },
        Datum::Text(text) | Datum::Keyword(text) => text.into(),
        Datum::List(items) => items.into_iter().map(json).collect(),
        Datum::Map(members) => {
            let name = |key: Datum| match json(key) {
                Value::String(name) => name,
                other => other.to_string(),
            };
            Value::Object(members.into_iter().map(|(key, value)| (name(key), json(value))).collect())
        }
    }
}
