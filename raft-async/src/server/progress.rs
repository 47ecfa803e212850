//! Replication progress of one follower, and which request may be sent next.
//!
//! ```text
//!   probing ──first acknowledgement──► streaming ──refusal, silence──► probing
//!      └────────next entry compacted───► snapshot ──acknowledgement──► streaming
//! ```
//!
//! "For each follower, leader maintains a nextIndex" and a matchIndex (Figure 2, volatile state on leaders). While
//! the leader searches for the last common entry, it sends one request at a time. Then it streams, up to a window of
//! requests ahead of the acknowledgements. Messages and replies may be lost, duplicated and reordered.
//!
//! Invariants: `matched` grows only by what the follower acknowledged in this term, and never falls; `next` is
//! above it.
//! Not here: sending, and time (`replicator.rs`).

use crate::disk::snapshot::{Snapshot, SnapshotId};
use crate::entries::Entries;
use crate::mutant::Mutant;
use crate::planted::Planted;
use crate::rules;
use crate::server::transfer::Transfer;
use crate::types::Index;
use crate::wire::ConflictHint;
use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::rc::Rc;

/// A request with entries that is not acknowledged.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
struct Sent {
    prev: Index,
    last: Index,
}

/// Replication progress of one follower.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Progress {
    matched: Index,
    next: Index,
    /// In the order sent.
    in_flight: VecDeque<Sent>,
    probing: bool,
    /// A snapshot that is being sent, because the next entry is compacted.
    transfer: Option<Transfer>,
    /// It has replied during a transfer, and has not caught up since. The log keeps entries for it.
    catches_up: bool,
    /// The latest read round that the follower answered.
    round: u64,
}

impl Progress {
    /// "initialized to leader last log index + 1", the no-op of the new term excluded.
    pub fn new(last: Index) -> Self {
        Self {
            matched: Index::ZERO,
            next: last.next(),
            in_flight: VecDeque::new(),
            probing: true,
            transfer: None,
            catches_up: false,
            round: 0,
        }
    }

    /// "index of highest log entry known to be replicated on server".
    pub fn matched(&self) -> Index {
        self.matched
    }

    /// "index of the next log entry to send to that server".
    pub fn next(&self) -> Index {
        self.next
    }

    /// The latest read round that the follower answered.
    pub fn round(&self) -> u64 {
        self.round
    }

    /// Whether entries or a part of a snapshot are sent and not acknowledged.
    pub fn is_waiting(&self) -> bool {
        !self.in_flight.is_empty() || self.transfer.as_ref().is_some_and(Transfer::is_waiting)
    }

    /// Whether entries up to `last`, or the next part of a snapshot, may be sent now.
    pub fn may_send(&self, last: Index, window: usize) -> bool {
        if let Some(transfer) = &self.transfer {
            return !transfer.is_waiting();
        }
        let window = if self.probing { 1 } else { window };
        self.next <= last && self.in_flight.len() < window
    }

    /// Maximum number of entries of the next request. A probe only finds out where the logs agree and is often refused, so
    /// it has one entry: over TCP, more would delay the following messages.
    pub fn max_entries(&self, limit: usize) -> usize {
        if self.probing { limit.min(1) } else { limit }
    }

    /// `count` entries from [`Progress::next`] on were sent.
    pub fn sent(&mut self, count: usize) {
        let prev = self.next.prev();
        let last = prev.plus(count as u64);
        self.in_flight.push_back(Sent { prev, last });
        self.next = last.next();
    }

    /// The next part of the snapshot being sent: its id, offset and bytes. Without one, the transfer of `latest` begins.
    pub fn next_chunk(&mut self, latest: Rc<Snapshot>, max_bytes: usize) -> (SnapshotId, u32, &[u8]) {
        self.in_flight.clear();
        self.transfer.get_or_insert_with(|| Transfer::new(latest)).next_chunk(max_bytes)
    }

    /// Gives up a transfer that is of no use: a late acknowledgement shows that the follower's next entry is in the log, or
    /// nothing has arrived yet and the log no longer continues the snapshot, so that a second one would have to follow.
    pub(crate) fn drop_outdated_transfer(&mut self, log: &Entries) {
        self.transfer.take_if(|transfer| {
            !log.is_compacted(self.next.prev()) || !transfer.has_begun() && log.is_compacted(transfer.last())
        });
    }

    /// The log is about to be compacted to an index in `range`. Returns the index after which this follower needs all entries,
    /// if it catches up from a snapshot. That ends when it leaves the range, on either side.
    pub(crate) fn retain_within(&mut self, range: &RangeInclusive<Index>) -> Option<Index> {
        let position = self.transfer.as_ref().map_or(self.matched, Transfer::last);
        let has_caught_up = self.transfer.is_none() && position >= *range.end();
        self.catches_up &= position >= *range.start() && !has_caught_up;
        self.catches_up.then_some(position)
    }

    /// The follower has `received` bytes of a snapshot. Returns whether the next part may be sent.
    pub fn received(&mut self, id: SnapshotId, received: u32) -> bool {
        self.catches_up |= self.transfer.is_some();
        self.transfer.as_mut().is_some_and(|transfer| transfer.answered(id, received))
    }

    /// The follower replied to a round.
    pub fn answered_round(&mut self, round: u64) {
        self.round = self.round.max(round);
    }

    /// The follower acknowledged its log up to `index`. Returns whether that is more than before.
    pub fn acknowledged(&mut self, index: Index, planted: Planted) -> bool {
        self.catches_up |= self.transfer.is_some();
        let has_advanced = index > self.matched;
        self.matched = self.matched.max(index);
        if planted.has(Mutant::MatchFromNext) {
            self.matched = self.next.prev();
        }
        self.next = self.next.max(self.matched.next());
        while self.in_flight.front().is_some_and(|sent| sent.last <= self.matched) {
            self.in_flight.pop_front();
        }
        if has_advanced {
            self.probing = false;
        }
        if self.transfer.as_ref().is_some_and(|transfer| transfer.last() <= self.matched) {
            self.transfer = None;
        }
        has_advanced
    }

    /// The follower refused the request with the previous index `refused`. Returns whether the next index changed. Refusals
    /// of requests that are no longer in flight are outdated.
    pub fn refused(&mut self, log: &Entries, refused: Index, hint: ConflictHint) -> bool {
        let in_flight = self.in_flight.iter().any(|sent| sent.prev == refused);
        if !in_flight || refused <= self.matched {
            return false;
        }
        self.next = rules::next_after_conflict(log, refused, hint, self.matched);
        self.in_flight.clear();
        self.probing = true;
        true
    }

    /// No reply for a long time: sends all unacknowledged entries again, with a single request first.
    pub fn rewind(&mut self) {
        if let Some(first) = self.in_flight.front() {
            self.next = first.prev.max(self.matched).next();
        }
        self.in_flight.clear();
        self.probing = true;
        if let Some(transfer) = &mut self.transfer {
            transfer.repeat();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entries::fixtures::log;
    use crate::entries::{Base, LastEntry};
    use crate::types::Term;

    const SOUND: Planted = Planted::NONE;

    /// A follower that acknowledged everything up to 5 of a log of 5.
    fn streaming() -> Progress {
        let mut follower = Progress::new(Index(4));
        follower.sent(1);
        follower.acknowledged(Index(5), SOUND);
        follower
    }

    #[test]
    fn a_probe_is_alone_and_a_stream_fills_its_window() {
        let mut follower = Progress::new(Index(4));
        assert!(follower.may_send(Index(9), 3));
        follower.sent(1);
        assert!(!follower.may_send(Index(9), 3));
        follower.acknowledged(Index(5), SOUND);
        for _ in 0..3 {
            assert!(follower.may_send(Index(9), 3));
            follower.sent(1);
        }
        assert!(!follower.may_send(Index(9), 3));
        follower.acknowledged(Index(6), SOUND);
        assert!(follower.may_send(Index(9), 3));
    }

    #[test]
    fn a_probe_carries_one_entry_and_so_does_the_first_request_after_silence() {
        let mut follower = Progress::new(Index(4));
        assert_eq!(follower.max_entries(64), 1);
        follower.sent(1);
        follower.acknowledged(Index(5), SOUND);
        assert_eq!(follower.max_entries(64), 64);
        follower.rewind();
        assert_eq!(follower.max_entries(64), 1);
    }

    #[test]
    fn acknowledgements_may_be_doubled_and_overtaken() {
        let mut follower = streaming();
        follower.sent(2);
        follower.sent(2);
        assert!(follower.acknowledged(Index(9), SOUND));
        assert!(!follower.acknowledged(Index(7), SOUND));
        assert_eq!((follower.matched(), follower.next()), (Index(9), Index(10)));
        assert!(!follower.is_waiting());
    }

    /// "After a rejection, the leader decrements nextIndex and retries the AppendEntries RPC" (§5.3).
    #[test]
    fn only_the_first_refusal_moves_the_next_index() {
        let leader = log(&[1, 1, 1, 1, 1, 2, 2, 2]);
        let mut follower = streaming();
        follower.sent(1);
        follower.sent(1);
        follower.sent(1);
        // The request for 6 was lost; those for 7 and 8 are refused.
        let hint = ConflictHint { term: Term(0), first: Index(6) };
        assert!(follower.refused(&leader, Index(6), hint));
        assert_eq!(follower.next(), Index(6));
        assert!(!follower.refused(&leader, Index(7), hint), "the second refusal is outdated");
        assert!(follower.may_send(Index(8), 3));
    }

    #[test]
    fn the_next_index_never_falls_below_the_match_index() {
        let leader = log(&[1, 1, 1, 1, 1, 2, 2]);
        let mut follower = streaming();
        follower.sent(1);
        follower.sent(1);
        assert!(follower.refused(&leader, Index(6), ConflictHint { term: Term(1), first: Index(1) }));
        assert_eq!(follower.next(), Index(6));
        follower.sent(1);
        assert!(!follower.refused(&leader, Index(5), ConflictHint { term: Term(0), first: Index(1) }));
    }

    /// "Although servers normally take snapshots independently, the leader must occasionally send snapshots" (§7).
    #[test]
    fn a_snapshot_is_sent_in_parts_until_it_is_acknowledged() {
        let last = LastEntry { term: Term(1), index: Index(5) };
        let snapshot = Rc::new(Snapshot::new(Base { last, ..Base::default() }, &[1; 50]));
        let mut follower = Progress::new(Index(9));
        let (id, offset, _) = follower.next_chunk(snapshot.clone(), 60);
        assert_eq!((offset, follower.may_send(Index(9), 8), follower.is_waiting()), (0, false, true));
        assert!(follower.received(id, 60));
        assert!(follower.may_send(Index(9), 8));
        assert_eq!(follower.next_chunk(snapshot.clone(), 60).1, 60);
        follower.rewind();
        assert_eq!(follower.next_chunk(snapshot, 60).1, 60, "only the lost part is repeated");
        assert!(follower.acknowledged(Index(5), SOUND));
        assert!(!follower.is_waiting() && !follower.received(id, 82));
    }

    /// A follower without entries, to which the first part of a snapshot up to 5 was sent.
    fn receiving() -> (Progress, SnapshotId) {
        let last = LastEntry { term: Term(1), index: Index(5) };
        let mut follower = Progress::new(Index(0));
        let (id, ..) = follower.next_chunk(Rc::new(Snapshot::new(Base { last, ..Base::default() }, &[])), 10);
        (follower, id)
    }

    #[test]
    fn a_transfer_ends_when_the_next_entry_turns_out_to_be_in_the_log() {
        let (mut leader, (mut follower, _)) = (log(&[1; 6]), receiving());
        leader.compact(Index(3));
        for (matched, continues) in [(2, true), (3, false)] {
            follower.acknowledged(Index(matched), SOUND);
            follower.drop_outdated_transfer(&leader);
            assert_eq!(follower.is_waiting(), continues);
        }
    }

    #[test]
    fn entries_are_retained_from_the_first_reply_until_the_follower_is_current_or_too_far_behind() {
        let (mut follower, id) = receiving();
        let range = Index(0)..=Index(20);
        assert_eq!(follower.retain_within(&range), None, "it may be down");
        follower.received(id, 10);
        assert_eq!(follower.retain_within(&range), Some(Index(5)));
        assert_eq!(follower.clone().retain_within(&(Index(6)..=Index(20))), None);
        follower.acknowledged(Index(12), SOUND);
        assert_eq!(follower.retain_within(&range), Some(Index(12)));
        follower.acknowledged(Index(20), SOUND);
        assert_eq!(follower.retain_within(&range), None);
        assert_eq!(follower.retain_within(&(Index(0)..=Index(40))), None);
    }

    #[test]
    fn after_a_timeout_unacknowledged_entries_are_sent_again() {
        let mut probing = Progress::new(Index(4));
        probing.sent(1);
        probing.rewind();
        assert_eq!(probing.next(), Index(5), "the probe is repeated, not the whole log");
        let mut follower = streaming();
        follower.sent(2);
        follower.sent(2);
        follower.acknowledged(Index(6), SOUND);
        follower.rewind();
        assert_eq!(follower.next(), Index(7));
        assert!(!follower.is_waiting());
    }
}
