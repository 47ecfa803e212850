//! The words for futures that were dropped in the middle of I/O.

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::NodeId;
use sim_runtime::waits::{DroppedIo, Io, WaitLog};
use sim_runtime::words::millis;

use super::tasks::sites_of;
use super::text::{at, own_name};

/// A story shows the drops at so many lines, the latest ones.
const MOST_LINES: usize = 3;

pub(super) fn sentences(log: &WaitLog, node_name: &dyn Fn(NodeId) -> String) -> Vec<String> {
    let sites = sites_of(log);
    let places_of = |dropped: &DroppedIo| Some(sites.get(&dropped.site?)?.places.clone());

    let mut latest = OrderedMap::new();
    for dropped in &log.dropped {
        latest.insert((dropped.io, places_of(dropped).unwrap_or_default()), dropped);
    }
    let mut latest = Vec::from_iter(latest);
    latest.compact_sort_by_key(|(_, dropped)| dropped.at_ns);

    let sentence = |((io, places), dropped): &((Io, Vec<_>), &DroppedIo)| {
        let task = &log.tasks[dropped.task];
        let (what, harm) = match io {
            Io::Read => ("a read", "The bytes that it had read are lost."),
            Io::Write => ("a write", "Only a part of its bytes was sent."),
            Io::Sync => ("an fsync", "Nobody learns its result."),
        };
        format!(
            "By {} ms, {} of {} had dropped a future in the middle of {what}{}. {harm}",
            millis(dropped.at_ns),
            own_name(task.kind).unwrap_or_else(|| "a task".to_owned()),
            node_name(task.owner.node),
            at(places),
        )
    };
    latest[latest.len().saturating_sub(MOST_LINES)..].iter().map(sentence).collect()
}
