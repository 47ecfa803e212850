//! Spans: what lasts, from the record with which it begins to the one with which it ends.
//!
//! Lives of processes, roles, syncs, operations of clients and faults are spans. On one track of a node only one is open.

use sim_ordered::OrderedMap;
use sim_runtime::NodeId;

use super::description::Span;
use super::entries::TimelineEntries;

/// Something that lasts.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TimelineSpan {
    /// Where.
    pub node: NodeId,
    /// What kind of thing: `life`, `role`, `fsync of file 3`, `operation 7`, `fault 2`.
    pub track: String,
    /// What it is.
    pub name: String,
    /// The record with which it begins.
    pub begins: u64,
    /// The record with which it ends; `None` if the run ends before.
    pub ends: Option<u64>,
    /// When it begins.
    pub from_ns: u64,
    /// When it ends.
    pub to_ns: u64,
}

/// All spans of a run, in the order of their beginnings.
pub fn spans(entries: &TimelineEntries) -> Vec<TimelineSpan> {
    let mut spans: Vec<TimelineSpan> = Vec::new();
    let mut open: OrderedMap<(NodeId, &str), usize> = OrderedMap::new();
    let end_ns = entries.iter().last().map_or(0, |(_, entry)| entry.time_ns);
    for (ordinal, entry) in entries.iter() {
        let (track, name) = match &entry.description.span {
            Span::None => continue,
            Span::Begins(track, name) => (track, Some(name)),
            Span::Ends(track) => (track, None),
        };
        if let Some(at) = open.remove(&(entry.node, track)) {
            (spans[at].ends, spans[at].to_ns) = (Some(ordinal), entry.time_ns);
        }
        if let Some(name) = name {
            open.insert((entry.node, track), spans.len());
            spans.push(TimelineSpan {
                node: entry.node,
                track: track.clone(),
                name: name.clone(),
                begins: ordinal,
                ends: None,
                from_ns: entry.time_ns,
                to_ns: end_ns,
            });
        }
    }
    spans
}
