//! The words for the threads that task nodes of a `Simulation` have started, and that block.

use sim_ordered::{CompactSort, OrderedMap, OrderedSet};
use sim_runtime::NodeId;
use sim_runtime::words::{counted, grouped, listed, millis};

use super::site::Site;
use super::text::{Writer, at};

const MOST_LINES: usize = 8;
const MOST_NODES: usize = 5;

/// Threads that stand at the same lines.
struct Group<'a> {
    site: &'a Site,
    count: u64,
    nodes: OrderedSet<NodeId>,
    since_ns: u64,
}

impl Writer<'_> {
    /// Threads that wait for a lock come first, and those without a line of the program last.
    pub(super) fn lines_of_threads(&self) -> Vec<String> {
        let mut groups = OrderedMap::new();
        for (thread, site) in &self.tasks.threads {
            let new = || Group { site, count: 0, nodes: OrderedSet::new(), since_ns: u64::MAX };
            let group = groups.entry((&site.places, site.blocking_call())).or_insert_with(new);
            group.count += 1;
            group.nodes.insert(thread.owner.node);
            group.since_ns = group.since_ns.min(thread.since_ns);
        }

        let mut groups = Vec::from_iter(groups.into_values());
        groups.compact_sort_by_key(|Group { site, since_ns, .. }| {
            (!site.places.iter().any(|place| place.is_of_program), !site.is_lock(), *since_ns)
        });

        let mut lines =
            Vec::from_iter(groups.iter().take(MOST_LINES).map(|group| self.line_of_threads(group)));
        let left_out: u64 = groups.iter().skip(MOST_LINES).map(|group| group.count).sum();
        lines.extend((left_out > 0).then(|| format!("and {}", counted(left_out, "further thread"))));
        lines
    }

    fn line_of_threads(&self, Group { site, count, nodes, since_ns }: &Group<'_>) -> String {
        let nodes = listed(nodes.iter().map(|node| (self.node_name)(*node)), MOST_NODES);
        let call = site.blocking_call().map(|function| format!(" in `{function}`")).unwrap_or_default();
        let place = at(&site.places);
        let since = millis(*since_ns);
        match count {
            1 => format!("a thread of {nodes} blocks{call}{place}, since {since} ms"),
            _ => format!(
                "{} threads of {nodes} block{call}{place}, the first since {since} ms",
                grouped(*count)
            ),
        }
    }
}
