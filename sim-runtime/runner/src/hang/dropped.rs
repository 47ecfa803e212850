//! The words for futures that were dropped in the middle of I/O.

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::waits::{DroppedIo, Io, WaitLog};
use sim_runtime::words::millis;

use super::excerpt::Excerpt;
use super::tasks::sites_of;

/// A story shows the drops at so many lines, the latest ones.
const MOST_LINES: usize = 3;

pub(super) fn tell(log: &WaitLog, excerpt: &mut Excerpt<'_>) {
    let sites = sites_of(log);
    let places_of = |dropped: &DroppedIo| Some(sites.get(&dropped.site?)?.places.clone());

    let mut latest = OrderedMap::new();
    for dropped in &log.dropped {
        latest.insert((dropped.io, places_of(dropped).unwrap_or_default()), dropped);
    }
    let mut latest = Vec::from_iter(latest);
    latest.compact_sort_by_key(|(_, dropped)| dropped.at_ns);

    for ((io, places), dropped) in &latest[latest.len().saturating_sub(MOST_LINES)..] {
        let (what, harm) = match io {
            Io::Read => ("a read", "The bytes that it had read are lost."),
            Io::Write => ("a write", "Only a part of its bytes was sent."),
            Io::Sync => ("an fsync", "Nobody learns its result."),
        };
        let task = excerpt.task(&log.tasks[dropped.task]);
        let site = dropped.site.and_then(|site| sites.get(&site));
        let place = site.map(|site| excerpt.place(&site.frames, places)).unwrap_or_default();

        let at = millis(dropped.at_ns);
        excerpt
            .say(format!("By {at} ms, {task} had dropped a future in the middle of {what}{place}. {harm}"));
    }
}
