//! Writes histories for Elle, Knossos and elle-cli, one event a line.
//!
//! Those tools expect that a process ends with its first `info`. A process that goes on gets a new number here, and keeps its `client`.
//! The balances of a bank become a map, and a dequeue that found a `total-queue` empty becomes a `fail`. Keys stay in the
//! values, as in Jepsen's own files.

use std::borrow::Cow;

use serde_json::{Value, json};
use sim_ordered::OrderedMap;

use crate::export::Promise;
use crate::{Event, Kind};

/// The history as EDN, in the form of Jepsen's `history.edn`.
pub fn edn(events: &[Event]) -> String {
    let line = |members: Members| {
        let member = |(name, value): &(&str, Value)| match (*name, value) {
            ("type" | "f", Value::String(word)) => format!(":{name} {}", keyword(word)),
            ("value", Value::Array(steps)) if steps.iter().all(is_step) => {
                format!(":value [{}]", steps.iter().map(step).collect::<Vec<_>>().join(" "))
            }
            _ => format!(":{name} {}", edn_value(value)),
        };
        format!("{{{}}}\n", members.iter().map(member).collect::<Vec<_>>().join(", "))
    };
    members(&in_jepsen_form(events)).map(line).collect()
}

/// The history as a JSON array, as elle-cli reads it.
pub fn json(events: &[Event]) -> String {
    let line = |members: Members| {
        let members: Vec<String> =
            members.iter().map(|(name, value)| format!("\"{name}\":{value}")).collect();
        format!("{{{}}}", members.join(","))
    };
    format!("[{}]\n", members(&in_jepsen_form(events)).map(line).collect::<Vec<_>>().join(",\n"))
}

fn in_jepsen_form(events: &[Event]) -> Cow<'_, [Event]> {
    Promise::infer(events).map_or(Cow::Borrowed(events), |promise| promise.in_jepsen_form(events))
}

type Members = Vec<(&'static str, Value)>;

fn members(events: &[Event]) -> impl Iterator<Item = Members> {
    let mut unused = events.iter().map(|event| u128::from(event.process) + 1).max().unwrap_or(0);
    // By process: its present number, and the argument of its last invocation.
    let mut processes: OrderedMap<u64, (u64, &Value)> = OrderedMap::new();
    events.iter().enumerate().map(move |(index, event)| {
        let (number, argument) = processes.entry(event.process).or_insert((event.process, &event.value));
        if event.kind == Kind::Invoke {
            *argument = &event.value;
        }
        // Jepsen's completions repeat the argument where they have no result.
        let is_result = event.kind == Kind::Ok && !WRITES.contains(&event.f.as_str());
        let is_acknowledgement = event.value.is_null() || event.value.is_string() && !argument.is_string();
        let is_replaced = !is_result && (is_acknowledgement || event.kind != Kind::Ok && event.f != "drain");
        let value = if is_replaced { *argument } else { &event.value };
        let mut members = vec![("index", json!(index))];
        members.extend(event.time_ns.map(|time_ns| ("time", json!(time_ns))));
        members.extend([
            ("type", json!(event.kind.name())),
            ("process", json!(*number)),
            ("f", json!(event.f)),
        ]);
        members.extend(event.key.clone().map(|key| ("key", key)));
        members.push(("value", value.clone()));
        members.extend(event.client.as_ref().map(|client| ("client", json!(client))));
        members.extend(event.node.as_ref().map(|node| ("node", json!(node))));
        members.extend(event.is_final.then_some(("final?", json!(true))));
        members.extend(event.error.as_ref().map(|error| ("error", json!(error))));
        if event.kind == Kind::Info
            && let Ok(next) = u64::try_from(unused)
        {
            (*number, unused) = (next, unused + 1);
        }
        members
    })
}

const WRITES: [&str; 9] = ["write", "put", "append", "cas", "add", "remove", "enqueue", "transfer", "delete"];

/// Whether a value is a step of a transaction, such as `["append", 1, 2]`.
fn is_step(value: &Value) -> bool {
    let is_verb = |verb: &str| ["r", "w", "append"].contains(&verb);
    value.as_array().is_some_and(|parts| parts.len() == 3) && value[0].as_str().is_some_and(is_verb)
}

fn step(step: &Value) -> String {
    format!(
        "[{} {} {}]",
        keyword(step[0].as_str().unwrap_or_default()),
        edn_value(&step[1]),
        edn_value(&step[2])
    )
}

/// A keyword, or a string where the word is not one.
fn keyword(word: &str) -> String {
    let is_plain = word.chars().all(|c| c.is_ascii_alphanumeric() || "-_?!".contains(c));
    if is_plain && word.starts_with(|c: char| c.is_ascii_alphabetic()) {
        format!(":{word}")
    } else {
        json!(word).to_string()
    }
}

fn edn_value(value: &Value) -> String {
    match value {
        Value::Null => "nil".to_owned(),
        Value::Array(items) => format!("[{}]", items.iter().map(edn_value).collect::<Vec<_>>().join(" ")),
        Value::Object(members) => {
            let member = |(name, value): (&String, &Value)| {
                // JSON has only strings as names; the accounts of a bank are numbers.
                let is_number = name.parse::<i64>().is_ok_and(|number| number.to_string() == *name);
                format!("{} {}", if is_number { name.clone() } else { keyword(name) }, edn_value(value))
            };
            format!("{{{}}}", members.iter().map(member).collect::<Vec<_>>().join(", "))
        }
        Value::Bool(_) | Value::Number(_) | Value::String(_) => value.to_string(),
    }
}
