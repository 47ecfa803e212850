//! Those who wait for a moment, grouped by what they wait for. So a moment costs nothing for those who wait for another.

use sim_ordered::{CompactSort, OrderedMap};

use super::Opened;
use crate::node::NodeId;
use crate::sync::oneshot;

/// Fewer waits than this are not worth a look for those who have stopped waiting.
const SWEEP_FROM: usize = 32;

pub(super) struct Waiter {
    /// Counts the waits of a run.
    number: u64,
    pub(super) tell: oneshot::Sender<Opened>,
}

#[derive(Default)]
pub(super) struct Waiters {
    /// By the name of a moment, and its node unless any will do. No group is empty.
    groups: OrderedMap<(&'static str, Option<NodeId>), Vec<Waiter>>,
    /// The [`filter_bit`] of each group. It spares most moments a search: 1 % of a Raft seed.
    filter: u128,
    waits: u64,
    /// After so many further waits it is time to look who has stopped waiting.
    until_sweep: usize,
}

/// A bit for those who wait for `name` on `node`, or anywhere.
#[inline]
fn filter_bit(name: &str, node: Option<NodeId>) -> u128 {
    let place = node.map_or(0, |node| node.index() + 1);

    1 << (name.len().wrapping_add(place * 37) % 128)
}

impl Waiters {
    pub(super) fn add(&mut self, name: &'static str, node: Option<NodeId>, tell: oneshot::Sender<Opened>) {
        if self.until_sweep == 0 {
            self.sweep();
        }
        self.until_sweep -= 1;

        self.waits += 1;
        self.filter |= filter_bit(name, node);
        self.groups.entry((name, node)).or_default().push(Waiter { number: self.waits, tell });
    }

    /// False only if nobody waits for this moment.
    #[inline]
    pub(super) fn may_await(&self, name: &str, node: NodeId) -> bool {
        self.filter & (filter_bit(name, None) | filter_bit(name, Some(node))) != 0
    }

    /// Removes those who wait for this moment, and returns them in the order of their waits.
    pub(super) fn take(&mut self, name: &'static str, node: NodeId) -> Vec<Waiter> {
        let mut told = self.groups.remove(&(name, None)).unwrap_or_default();
        if let Some(here) = self.groups.remove(&(name, Some(node))) {
            told.extend(here);
            told.compact_sort_by_key(|waiter| waiter.number);
        }

        if !told.is_empty() {
            self.renew_filter();
        }
        told
    }

    /// Those who have stopped waiting have dropped their receivers.
    fn sweep(&mut self) {
        self.groups.retain(|_, group| {
            group.retain(|waiter| !waiter.tell.is_closed());
            !group.is_empty()
        });
        self.renew_filter();
        self.until_sweep = SWEEP_FROM.max(self.len());
    }

    fn renew_filter(&mut self) {
        self.filter = self.groups.keys().fold(0, |filter, (name, node)| filter | filter_bit(name, *node));
    }

    fn len(&self) -> usize {
        self.groups.values().map(Vec::len).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wait(waiters: &mut Waiters, name: &'static str, node: Option<u16>) -> oneshot::Receiver<Opened> {
        let (tell, told) = oneshot::channel();
        waiters.add(name, node.map(NodeId), tell);
        told
    }

    #[test]
    fn a_moment_takes_its_own_waiters_in_the_order_of_their_waits() {
        let mut waiters = Waiters::default();
        let waits = [("x", Some(1)), ("x", None), ("y", None), ("x", Some(2)), ("x", Some(1)), ("x", None)];
        let _receivers = waits.map(|(name, node)| wait(&mut waiters, name, node));
        let mut take = |name, node| {
            assert!(waiters.may_await(name, NodeId(node)));
            Vec::from_iter(waiters.take(name, NodeId(node)).iter().map(|waiter| waiter.number))
        };

        assert_eq!(take("x", 1), [1, 2, 5, 6]);
        assert_eq!(take("y", 1), [3]);
        assert_eq!(take("x", 2), [4]);
        assert!(!waiters.may_await("x", NodeId(2)));
    }

    #[test]
    fn those_who_have_stopped_waiting_are_forgotten() {
        let mut waiters = Waiters::default();
        let crowd = Vec::from_iter((0..10_000).map(|_| wait(&mut waiters, "x", Some(9))));
        let _stays = wait(&mut waiters, "y", None);
        assert_eq!(waiters.len(), 10_001);

        drop(crowd);
        (0..10_000).for_each(|_| drop(wait(&mut waiters, "x", None)));
        assert!(waiters.len() <= SWEEP_FROM + 1);
        assert_eq!(waiters.take("y", NodeId(1)).len(), 1);
    }
}
