//! The replicator: keeps each follower's log equal to the leader's (§5.3).
//!
//! The leader calls it when there are new entries, when a heartbeat is due, and when a request was not acknowledged
//! in time. A heartbeat is sent only if nothing else was. Retries back off until the follower answers again.
//!
//! It is a part of the leader and not a task, so that a command and the messages that carry it leave in one step.
//!
//! Not here: which entries may be sent (`progress.rs`), acknowledgements (`leader.rs`).

use crate::moments;
use crate::mutant::Mutant;
use crate::server::lazy_timer::LazyTimer;
use crate::server::leader::{Follower, Leadership};
use crate::server::node::Node;
use crate::server::progress::Progress;
use crate::trace::AppendSent;
use crate::trace::inputs::RoundSent;
use crate::types::{Index, Term};
use crate::wire::{AppendRequest, Entries, MAX_CHUNK_BYTES, MAX_ENTRIES_PER_FRAME, Message, SnapshotChunk};
use sim_runtime::time::Instant;
use sim_runtime::{fail_point, probe};
use std::future::pending;
use std::rc::Rc;
use std::time::Duration;

/// Limit of the exponential backoff, as a multiple of the first pause.
const MAX_BACKOFF: u32 = 16;

/// The replication of one leadership.
pub(crate) struct Replicator {
    node: Rc<Node>,
    leadership: Rc<Leadership>,
    /// Expires when a heartbeat or a retry is due.
    timer: LazyTimer,
}

impl Replicator {
    pub(crate) fn new(node: &Rc<Node>, leadership: &Rc<Leadership>) -> Self {
        Self { node: node.clone(), leadership: leadership.clone(), timer: LazyTimer::at(Instant::now()) }
    }

    /// Sends new entries, retries and heartbeats that are due.
    pub(crate) fn send_due(&mut self) {
        let now = Instant::now();
        let (node, leadership) = (&*self.node, &*self.leadership);
        let followers = leadership.followers.borrow();
        let deadlines = followers.iter().map(|follower| {
            let sender = &mut *follower.sender.borrow_mut();
            Sending { node, leadership, follower, sender, now }.send_due()
        });
        if let Some(deadline) = deadlines.min() {
            self.timer.set_deadline(deadline);
        }
    }

    /// Waits until a heartbeat or retry is due. May be dropped and called again.
    pub(crate) async fn due(&mut self) {
        if self.leadership.followers.borrow().is_empty() {
            return pending().await;
        }
        self.timer.expired().await;
    }
}

/// State of the messages to one follower.
pub(crate) struct Sender {
    /// When a heartbeat is due, because nothing else was sent since the last message.
    heartbeat_at: Instant,
    heartbeat: Duration,
    /// When unacknowledged entries were last sent, or last acknowledged in part.
    waiting_since: Instant,
    /// Time from then until the next retry.
    pause: Duration,
    /// The match index at that time.
    matched_then: Index,
    round_sent: u64,
}

impl Sender {
    pub(crate) fn new(node: &Node) -> Self {
        let now = Instant::now();
        let slow = node.planted().has(Mutant::ControlSlowHeartbeat);
        let heartbeat = node.config.heartbeat() * if slow { 2 } else { 1 };
        Self {
            heartbeat_at: now + heartbeat,
            heartbeat,
            waiting_since: now,
            pause: node.config.append_retransmit(),
            matched_then: Index::ZERO,
            round_sent: 0,
        }
    }

    fn resend_at(&self) -> Instant {
        self.waiting_since + self.pause
    }

    /// Whether a request without a reply must be retried.
    fn is_waiting(&self, progress: &Progress) -> bool {
        progress.is_waiting() || progress.round() < self.round_sent
    }
}

/// Sending to one follower, at one time.
struct Sending<'a> {
    node: &'a Node,
    leadership: &'a Leadership,
    follower: &'a Follower,
    sender: &'a mut Sender,
    now: Instant,
}

impl Sending<'_> {
    /// Returns the time when it must be called again at the latest.
    fn send_due(mut self) -> Instant {
        let now = self.now;
        let progress = &mut *self.follower.progress.borrow_mut();
        self.note_progress(progress);
        if self.sender.is_waiting(progress) && now >= self.sender.resend_at() {
            progress.rewind();
            self.sender.round_sent = progress.round();
            let longest = self.node.config.append_retransmit() * MAX_BACKOFF;
            self.sender.pause = (self.sender.pause * 2).min(longest);
            self.sender.waiting_since = now;
        }
        let window = self.node.config.max_inflight_appends;
        while progress.may_send(self.node.log.last().index, window) {
            progress.drop_outdated_transfer(&self.node.log.entries());
            if !self.node.log.entries().is_compacted(progress.next().prev()) {
                self.send_entries(progress);
            } else if self.node.planted().has(Mutant::PurgedNoSnapshot) {
                break;
            } else {
                self.send_snapshot(progress);
            }
        }
        // "heartbeats [...] repeat during idle periods to prevent election timeouts" (Figure 2); a read round
        // does not wait for one.
        if now >= self.sender.heartbeat_at || self.sender.round_sent < self.leadership.round.get() {
            self.send_heartbeat(progress);
        }
        let Sender { heartbeat_at, .. } = *self.sender;
        if self.sender.is_waiting(progress) {
            heartbeat_at.min(self.sender.resend_at())
        } else {
            heartbeat_at
        }
    }

    /// Any reply shows that the follower is alive, and ends the backoff. But only an acknowledgement shows that entries
    /// arrived: replies to heartbeats and read rounds must not delay the retry of lost entries.
    fn note_progress(&mut self, progress: &Progress) {
        let sender = &mut *self.sender;
        if self.follower.last_reply_at.get() > sender.waiting_since {
            sender.pause = self.node.config.append_retransmit();
        }
        if progress.matched() > sender.matched_then {
            sender.matched_then = progress.matched();
            sender.waiting_since = self.now;
        }
    }

    fn send_entries(&mut self, progress: &mut Progress) {
        let most = self.node.config.max_entries_per_append.min(MAX_ENTRIES_PER_FRAME);
        let most = if fail_point!("an append of one entry") { 1 } else { most };
        let count = self.send(progress, progress.next().prev(), progress.max_entries(most));
        progress.sent(count);
        probe::point(moments::APPEND_SENT);
    }

    /// "The leader must occasionally send snapshots to followers that lag behind" (§7): the entry before the next one is no
    /// longer in the log.
    fn send_snapshot(&mut self, progress: &mut Progress) {
        if !self.sender.is_waiting(progress) {
            self.sender.waiting_since = self.now;
        }
        let latest = self.node.snapshots.latest().expect("entries are compacted when a snapshot covers them");
        let max_bytes = self.node.config.snapshot_chunk_bytes.min(MAX_CHUNK_BYTES);
        let max_bytes = if fail_point!("a short chunk") { max_bytes.div_ceil(2) } else { max_bytes };
        let (id, offset, bytes) = progress.next_chunk(latest, max_bytes);
        let chunk = SnapshotChunk { term: self.term(), leader: self.node.me(), id, offset, bytes };
        self.node.network.send(self.follower.id, &Message::Snapshot(chunk));
        if self.node.planted().has(Mutant::SnapshotCountsAsLog)
            && offset as usize + bytes.len() == id.len as usize
        {
            progress.acknowledged(id.last.index, self.node.planted());
        }
        probe::point(moments::SNAPSHOT_SENT);
    }

    /// `prev` is the last acknowledged entry, so that the heartbeat is never refused, even if it overtakes entries.
    fn send_heartbeat(&mut self, progress: &Progress) {
        self.send(progress, progress.matched(), 0);
    }

    /// Sends up to `limit` entries that follow `prev`; returns how many.
    fn send(&mut self, progress: &Progress, prev: Index, limit: usize) -> usize {
        let (node, follower) = (self.node, self.follower);
        if !self.sender.is_waiting(progress) {
            self.sender.waiting_since = self.now;
        }
        let log = node.log.entries();
        let mut entries = log.batch(prev.next(), limit);
        let cached;
        if node.planted().has(Mutant::EntryCacheStaleSuffix) {
            cached = node.log.cached(prev.next(), entries.len());
            entries = &cached;
        }
        // Without the term of a compacted entry, a heartbeat refers to the start of the log.
        let mut ending = log.ending_at(prev).unwrap_or_default();
        if node.planted().has(Mutant::CompactedTermZero) && prev == log.base().last.index {
            ending.term = Term(0);
        }
        let head = AppendRequest {
            term: self.term(),
            leader: node.me(),
            prev: ending,
            commit: node.commit(),
            round: self.leadership.round.get(),
            entries: Entries::NONE,
        };
        if self.leadership.reported_round.replace(head.round) != head.round {
            node.world.emit(RoundSent { round: head.round, at_ns: self.now.since_boot().as_nanos() as u64 });
        }
        node.world.emit(AppendSent {
            term: head.term.0,
            to: follower.id.0.into(),
            prev_index: head.prev.index.0,
            prev_term: head.prev.term.0,
            commit_count: head.commit.0 << 16 | entries.len() as u64,
        });
        node.network.send_append(follower.id, &head, entries);
        self.sender.heartbeat_at = self.now + self.sender.heartbeat;
        self.sender.round_sent = head.round;
        entries.len()
    }

    /// The term of this leadership, which may be older than the node's.
    fn term(&self) -> Term {
        if self.node.planted().has(Mutant::ReplicatorOutlivesLeader) {
            return self.node.term();
        }
        self.leadership.term.get()
    }
}
