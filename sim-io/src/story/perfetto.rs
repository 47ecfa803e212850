//! Perfetto: a run in the trace event format of Chrome, for <https://ui.perfetto.dev> or `chrome://tracing`.
//!
//! A process a node. What lasts is a slice on a track of its own (lives, roles, syncs, operations, faults), messages
//! are slices of a microsecond on the track `messages`, with an arrow from sending to receipt; everything else is an
//! instant on the track `entries`. Times are microseconds of virtual time.
//!
//! Format: "Trace Event Format", Google, 2016 (JSON object form).

use serde_json::{Value, json};
use sim_ordered::OrderedMap;
use sim_runtime::NodeId;

use super::description::Weight;
use super::entries::{Passage, TimelineEntries, TimelineEntry};
use super::spans::spans;

/// The whole run as one document, whatever is shown elsewhere.
pub fn as_trace_events(entries: &TimelineEntries) -> Value {
    let mut writer = Writer::default();
    entries.iter().for_each(|(ordinal, entry)| writer.entry(ordinal, entry));
    for span in spans(entries) {
        let tid = writer.track(span.node, &span.track);
        writer.events.push(json!({
            "ph": "X", "cat": span.track, "name": span.name, "pid": span.node.0, "tid": tid,
            "ts": micros(span.from_ns), "dur": micros(span.to_ns - span.from_ns),
        }));
    }
    for (node, name) in entries.names() {
        writer.events.push(json!({
            "ph": "M", "name": "process_name", "pid": node.0, "tid": 0, "args": { "name": name },
        }));
    }
    // `json!` would copy the events.
    Value::from_iter([("displayTimeUnit", Value::from("ns")), ("traceEvents", writer.events.into())])
}

#[derive(Default)]
struct Writer {
    events: Vec<Value>,
    tracks: OrderedMap<(NodeId, String), u64>,
}

fn micros(ns: u64) -> Value {
    // A double holds nanoseconds of a hundred days exactly enough.
    json!(ns as f64 / 1_000.0)
}

impl Writer {
    fn track(&mut self, node: NodeId, name: &str) -> u64 {
        let next = self.tracks.len() as u64 + 1;
        let key = (node, name.to_owned());
        if let Some(track) = self.tracks.get(&key) {
            return *track;
        }
        self.tracks.insert(key, next);
        self.events.push(json!({
            "ph": "M", "name": "thread_name", "pid": node.0, "tid": next, "args": { "name": name },
        }));
        next
    }

    fn entry(&mut self, ordinal: u64, entry: &TimelineEntry) {
        let TimelineEntry { time_ns, node, description, passage, .. } = entry;
        let args = json!({ "record": ordinal, "causes": description.causes });
        let (ts, pid) = (micros(*time_ns), node.0);
        let flow = match passage {
            Passage::None => None,
            Passage::Sent { arrivals, .. } => (!arrivals.is_empty()).then_some(("s", ordinal)),
            Passage::Received { sent, .. } => sent.map(|sent| ("f", sent)),
        };
        if *passage != Passage::None {
            let tid = self.track(*node, "messages");
            self.events.push(json!({
                "ph": "X", "cat": "message", "name": description.text, "pid": pid, "tid": tid, "ts": ts, "dur": 1,
                "args": args,
            }));
            if let Some((ph, id)) = flow {
                self.events.push(json!({
                    "ph": ph, "cat": "message", "name": "message", "id": id, "bp": "e", "pid": pid, "tid": tid,
                    "ts": ts,
                }));
            }
        } else if description.weight > Weight::Detail {
            let tid = self.track(*node, "entries");
            self.events.push(json!({
                "ph": "i", "s": "t", "name": description.text, "pid": pid, "tid": tid, "ts": ts, "args": args,
            }));
        }
    }
}
