//! How long clients wait for each server. This tells a loss at the healthy servers from the time that clients lose at the minority.
//!
//! A *wait* lasts from the arrival of a client's message at a server until the next message of that server arrives at the client.
//! Messages are not matched with their replies, so a client with several requests under way has shorter waits. That can only hide a loss.

use std::ops::Range;

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::NodeId;

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Link {
    pub(super) client: NodeId,
    pub(super) server: NodeId,
}

#[derive(Default)]
pub(super) struct Waits {
    /// When each began.
    open: OrderedMap<Link, u64>,
    /// In the order of time.
    ended: OrderedMap<Link, Vec<Range<u64>>>,
}

impl Waits {
    pub(super) fn note_request(&mut self, link: Link, now_ns: u64) {
        self.open.entry(link).or_insert(now_ns);
    }

    pub(super) fn note_reply(&mut self, link: Link, now_ns: u64) {
        if let Some(from_ns) = self.open.remove(&link) {
            self.ended.entry(link).or_default().push(from_ns..now_ns);
        }
    }

    /// The times at which clients had waited for one of the `servers` for longer than they ever did until `calm_until_ns`.
    /// A server that has not answered a client by then is left out, since the client's messages may need no answer.
    pub(super) fn overdue(&self, servers: &[NodeId], calm_until_ns: u64) -> Overdue {
        let is_calm = |wait: &&Range<u64>| wait.end <= calm_until_ns;
        let calm_waits = self.ended.values().flatten().filter(is_calm);
        let longest_ns = calm_waits.map(|wait| wait.end - wait.start).max().unwrap_or(0);

        let mut by_client = OrderedMap::<NodeId, Vec<Range<u64>>>::new();
        for (link, ended) in self.ended.iter() {
            if !servers.contains(&link.server) || !ended.iter().any(|wait| is_calm(&wait)) {
                continue;
            }
            let open = self.open.get(link).map(|from_ns| *from_ns..u64::MAX);
            let excess = ended.iter().cloned().chain(open).map(|wait| wait.start + longest_ns..wait.end);
            by_client.entry(link.client).or_default().extend(excess.filter(|times| !times.is_empty()));
        }

        let mut clients = Vec::from_iter(by_client.values().cloned());
        clients.iter_mut().for_each(|times| times.compact_sort_by_key(|times| times.start));
        Overdue(clients)
    }
}

/// For each client, the times at which an answer was overdue, in the order of their beginnings. They can overlap.
pub(super) struct Overdue(Vec<Vec<Range<u64>>>);

impl Overdue {
    /// Whether the clients have spent most of `period` like that.
    pub(super) fn fills(&self, period: &Range<u64>) -> bool {
        let overdue_ns: u64 = self.0.iter().map(|times| covered_ns(times, period)).sum();
        2 * overdue_ns > self.0.len() as u64 * (period.end - period.start)
    }
}

fn covered_ns(times: &[Range<u64>], period: &Range<u64>) -> u64 {
    let mut covered_ns = 0;
    let mut reached_ns = period.start;
    for times in times {
        let end_ns = times.end.min(period.end);
        covered_ns += end_ns.saturating_sub(times.start.max(reached_ns));
        reached_ns = reached_ns.max(end_ns);
    }
    covered_ns
}
