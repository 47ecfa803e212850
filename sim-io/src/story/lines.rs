//! Lines: a story for programs: as JSON, one object a line, or as plain text, one record a line.
//!
//! In JSON, an entry:
//!
//! ```json
//! {"record": 812, "time_ns": 31204000, "node": 1, "name": "n1", "incarnation": 1, "what": "own", "text": "..",
//!  "causes": [790, 803], "proves": false}
//! ```
//!
//! `causes` are records; `proves` tells those that the violation rests on. `what` may also be `sent`, with `to` (a
//! node), `arrivals` (records), and `lost` (a reason) if it did not arrive; or `received`, with `from` (a node) and `sent`
//! (a record, or null). The last line is `{"violation": ["sentence", ..], "roots": [..], "needs": [{"fault": "..",
//! "without": ".."}, ..], "observations": ["sentence", ..]}`, all empty where nothing is wrong. If the code behind the violation is known,
//! that line also has `"code": [{"records": [..], "frames": [{"function": "..", "file": "..", "line": 7}, ..]}, ..]`, with the
//! innermost frame first, and null for a part that is not known. A stall or a slowdown has `"lost_work": ["sentence", ..]`.
//! `"cause"` is a sentence, if one is known.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use sim_runner::callers::Caller;

use super::code::Stack;
use super::diagnosis::Diagnosis;
use super::entries::{Passage, TimelineEntries, TimelineEntry};
use super::proof::Proof;

/// The entries that are shown, and the proof.
pub fn as_json_lines(entries: &TimelineEntries, shown: &BTreeSet<u64>, proof: &Proof) -> Vec<String> {
    json_lines_with(entries, shown, proof, &Diagnosis::default(), None)
}

pub(super) fn json_lines_with(
    entries: &TimelineEntries,
    shown: &BTreeSet<u64>,
    proof: &Proof,
    diagnosis: &Diagnosis,
    cause: Option<String>,
) -> Vec<String> {
    let of = |ordinal: &u64| object(entries, *ordinal, proof.roots.contains(ordinal)).to_string();
    let needs = proof.needs.iter().map(|need| json!({ "fault": need.fault, "without": need.without }));
    let needs: Vec<Value> = needs.collect();
    let observations = &diagnosis.observations;
    let mut last = json!({ "violation": proof.sentences, "roots": proof.roots, "needs": needs, "observations": observations });
    if let Some(cause) = cause {
        last["cause"] = cause.into();
    }
    if !diagnosis.code.stacks.is_empty() {
        last["code"] = diagnosis.code.stacks.iter().map(stack).collect();
    }
    if !diagnosis.code.lost_work.is_empty() {
        last["lost_work"] = json!(diagnosis.code.lost_work);
    }
    shown.iter().map(of).chain([last.to_string()]).collect()
}

fn stack(Stack { records, callers, .. }: &Stack) -> Value {
    let frame = |Caller { function, source, .. }: &Caller| {
        let (file, line) = source.clone().unzip();
        json!({ "function": function, "file": file, "line": line })
    };
    json!({ "records": records, "frames": Vec::from_iter(callers.iter().map(frame)) })
}

/// Every record in a line: its ordinal, its time, who, and what.
pub(crate) fn as_plain_lines(entries: &TimelineEntries) -> Vec<String> {
    let of = |(ordinal, entry): (u64, &TimelineEntry)| {
        let us = entry.time_ns / 1_000;
        format!("{ordinal:>7} {:>6}.{:03} ms  {}", us / 1_000, us % 1_000, entries.sentence(ordinal))
    };
    entries.iter().map(of).collect()
}

fn object(entries: &TimelineEntries, ordinal: u64, proves: bool) -> Value {
    let TimelineEntry { time_ns, node, incarnation, description, passage } = &entries[ordinal];
    let mut object = json!({
        "record": ordinal,
        "time_ns": time_ns,
        "node": node.0,
        "name": entries.name(*node),
        "incarnation": incarnation,
        "text": description.text,
        "causes": description.causes,
        "proves": proves,
    });
    match passage {
        Passage::None => object["what"] = "own".into(),
        Passage::Sent { to, arrivals, lost } => {
            object["what"] = "sent".into();
            object["to"] = to.0.into();
            object["arrivals"] = arrivals.clone().into();
            if let Some(why) = lost {
                object["lost"] = (*why).into();
            }
        }
        Passage::Received { from, sent, .. } => {
            object["what"] = "received".into();
            object["from"] = from.0.into();
            object["sent"] = (*sent).into();
        }
    }
    object
}
