//! The leader: appends commands, replicates its log, commits entries that a majority has, and serves reads (§5.3, §5.4,
//! §8).
//!
//! ```text
//!   client ──command──► log ──► own disk ───────────┐
//!                        │                          ├──► majority durable ──► commit ──► applier ──► client
//!                        └────► replicator ──acks───┘
//! ```
//!
//! The leader writes to its own disk while it replicates, and counts its own copy only once it is synced.
//!
//! Invariants: all state here belongs to one term; votes, replicator and waiting reads are dropped when it ends.

mod goals;
mod lease;
mod sessions;

use crate::disk::hard_state::HardState;
use crate::entries::Entry;
use crate::halt::Halt;
use crate::membership::{Configuration, Members};
use crate::mutant::Mutant;
use crate::network::Inbox;
use crate::server::applier::{PendingSession, PendingWrite};
use crate::server::follower::refuse_old_leader;
use crate::server::node::{Node, Role};
use crate::server::progress::Progress;
use crate::server::reads::{Read, Reads};
use crate::server::replicator::{Replicator, Sender};
use crate::server::voter::answer_vote;
use crate::server::{install, planted};
use crate::trace::{LeaseUsed, WriteRefused, inputs};
use crate::types::{Command, Index, RoleKind, ServerId, Term};
use crate::wire::{Answer, AppendOutcome, AppendReply, ClientReply, ClientRequest, Message, SnapshotReply};
use crate::{moments, rules};
use goals::{Failed, Handover, RollCall, Unconfirmed};
use lease::Lease;
use sessions::SessionClock;
use sim_runtime::probe::WindowGuard;
use sim_runtime::time::{Instant, Sleep};
use sim_runtime::{probe, select, time};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::pending;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

/// One leadership, shared with its replicator.
pub(crate) struct Leadership {
    pub(crate) term: Cell<Term>,
    /// The other members.
    pub(crate) followers: RefCell<Vec<Follower>>,
    /// The latest round of heartbeats.
    pub(crate) round: Cell<u64>,
    /// The latest round that the trace has.
    pub(crate) reported_round: Cell<u64>,
}

/// Replication state of one follower.
pub(crate) struct Follower {
    pub(crate) id: ServerId,
    pub(crate) progress: RefCell<Progress>,
    pub(crate) sender: RefCell<Sender>,
    pub(crate) last_reply_at: Cell<Instant>,
    /// The round in which it became a member.
    since_round: u64,
}

impl Follower {
    /// `last`: the last entry before those that are sent first.
    fn new(node: &Node, id: ServerId, last: Index, since_round: u64) -> Self {
        Self {
            id,
            progress: RefCell::new(Progress::new(last)),
            sender: RefCell::new(Sender::new(node)),
            last_reply_at: Cell::new(Instant::now()),
            since_round,
        }
    }
}

impl Leadership {
    /// The configuration that decides: "a server always uses the latest configuration in its log, regardless of whether the
    /// entry is committed" (§6).
    fn configuration(&self, node: &Node) -> Configuration {
        if node.planted().has(Mutant::ConfigOnCommitOnly) {
            return node.log.entries().configuration_at(node.commit()).1;
        }
        node.configuration()
    }

    /// The highest index that a quorum has. `own` is the leader's, and `buffer` is reused.
    pub(crate) fn replicated(&self, node: &Node, own: Index, buffer: &mut Vec<(Index, ServerId)>) -> Index {
        buffer.clear();
        buffer.push((own, node.me()));
        buffer.extend(self.followers.borrow().iter().map(|f| (f.progress.borrow().matched(), f.id)));
        self.configuration(node).reached_by_quorum(buffer, node.planted())
    }
}

/// Leads until a newer term begins or a majority is out of reach.
pub(crate) async fn lead(node: &Rc<Node>, inbox: &mut Inbox) -> Result<Role, Halt> {
    node.announce(RoleKind::Leader);
    probe::point(moments::LEADER_ELECTED);
    node.leader.set(Some(node.me()));
    let mut leader = Leader::begin(node);
    let outcome = leader.run(inbox).await;
    leader.end();
    outcome
}

struct Leader<'a> {
    node: &'a Rc<Node>,
    leadership: Rc<Leadership>,
    reads: Reads,
    replicator: Replicator,
    /// Whether the replicator must check for messages to send.
    may_send: bool,
    lease: Lease,
    /// The voters that an operator has requested.
    wanted: Option<Members>,
    /// Goals that are reached if this server still leads, in the order of their rounds.
    unconfirmed: VecDeque<Unconfirmed>,
    /// Open while this leader's configuration is joint.
    joint: Option<WindowGuard>,
    /// The leadership is being transferred.
    handover: Option<Handover>,
    roll_call: Option<RollCall>,
    failed: Option<Failed>,
    clock: SessionClock,
    /// Buffers for computing majorities.
    matched: Vec<(Index, ServerId)>,
    rounds: Vec<(u64, ServerId)>,
}

impl<'a> Leader<'a> {
    /// "When a leader first comes to power, it initializes all nextIndex values to the index just after the last
    /// one in its log" (§5.3), and commits "a blank no-op entry into the log at the start of its term" (§8).
    fn begin(node: &'a Rc<Node>) -> Self {
        let last = node.log.last().index;
        let followers = node.others().iter().map(|id| Follower::new(node, id, last, 0)).collect();
        let leadership = Rc::new(Leadership {
            term: Cell::new(node.term()),
            followers: RefCell::new(followers),
            round: Cell::new(0),
            reported_round: Cell::new(0),
        });
        node.leadership.replace(Rc::downgrade(&leadership));
        let first_entry = node.log.append(Entry { term: node.term(), command: Command::Noop });
        let replicator = Replicator::new(node, &leadership);
        Self {
            node,
            leadership,
            reads: Reads::default(),
            replicator,
            may_send: true,
            lease: Lease::new(node.planted()),
            wanted: None,
            unconfirmed: VecDeque::new(),
            joint: goals::joint_window(&node.configuration()),
            handover: None,
            roll_call: None,
            failed: None,
            clock: SessionClock::new(first_entry),
            matched: Vec::new(),
            rounds: Vec::new(),
        }
    }

    async fn run(&mut self, inbox: &mut Inbox) -> Result<Role, Halt> {
        let node = self.node;
        self.advance_commit();
        let mut quorum_check = self.quorum_check();
        let mut synced = node.log.synced.notified();
        loop {
            if let Some(role) = self.pursue_goals() {
                return Ok(role);
            }
            self.end_idle_sessions();
            if std::mem::take(&mut self.may_send) {
                self.begin_round();
                self.replicator.send_due();
            }
            select! {
                () = inbox.arrival() => {
                    let Some(message) = node.open(inbox) else { continue };
                    if message.term().is_some_and(|term| rules::must_adopt(self.term(), term)) {
                        if node.planted().has(Mutant::NoStepDown) {
                            self.keep_leading(message.term().unwrap_or_default()).await?;
                            continue;
                        }
                        inbox.put_back();
                        return Ok(Role::Follower);
                    }
                    match &message {
                        Message::ClientRequest(request) => self.receive_request(*request, inbox.sender()),
                        Message::AppendReply(reply) => self.receive_reply(reply),
                        Message::VoteRequest(request) => {
                            answer_vote(node, *request).await?;
                        }
                        Message::SnapshotReply(reply) => self.receive_snapshot_reply(reply),
                        Message::Append(append) => refuse_old_leader(node, append),
                        Message::Snapshot(chunk) => install::refuse_old_leader(node, chunk),
                        Message::OperatorRequest(request) => self.receive_goal(request, inbox.sender()),
                        Message::SessionRequest(request) => self.open_session(*request, inbox.sender()),
                        Message::VoteReply(_)
                        | Message::TimeoutNow(_)
                        | Message::ClientReply(_)
                        | Message::SessionReply(_)
                        | Message::OperatorReply(_) => {}
                    }
                },
                () = &mut synced => {
                    synced = node.log.synced.notified();
                    self.advance_commit();
                },
                () = self.replicator.due() => self.may_send = true,
                () = due(&mut quorum_check) => {
                    if !self.has_quorum() {
                        node.world.count("leader out of reach of a quorum", 1);
                        return Ok(Role::Follower);
                    }
                    quorum_check = self.quorum_check();
                },
            }
        }
    }

    fn term(&self) -> Term {
        self.leadership.term.get()
    }

    /// "If command received from client: append entry to local log, respond after entry applied to state
    /// machine" (Figure 2, Rules for Leaders). Reads do not go through the log.
    fn receive_request(&mut self, request: ClientRequest, client: SocketAddr) {
        let ClientRequest { session, sequence, ack_below, op } = request;
        if op.is_read() {
            self.receive_read(Read {
                request,
                client,
                arrived_ns: inputs::clock_ns(),
                commit: self.node.commit(),
            });
            return;
        }
        if self.handover.as_ref().is_some_and(Handover::refuses_writes) {
            // "The prior leader stops accepting new client requests" (thesis, §3.10), which would make its log longer.
            return self.refuse(request, client);
        }
        if let Some(reply) = self.node.machine.borrow().cached_reply(session, sequence) {
            // A retry of an operation that has taken effect: no new entry is needed.
            let answer = Answer::Done(reply);
            let reply = Message::ClientReply(ClientReply { session, sequence, answer });
            self.node.network.send_to(client, &reply);
            return;
        }
        if self.node.pending_replies.attach_retry(session, sequence, client) {
            // A retry of an operation that is in the log: a second entry would only cost time.
            return;
        }
        let command = Command::Client { session, sequence, ack_below, op };
        let index = if self.node.planted().has(Mutant::SplitAppend) {
            planted::append_later(self.node, self.term(), command)
        } else {
            self.node.log.append(Entry { term: self.term(), command })
        };
        self.node.pending_replies.register(PendingWrite { index, term: self.term(), request, client });
        self.may_send = true;
    }

    /// The client tries again, by then perhaps at the next leader.
    fn refuse(&self, request: ClientRequest, client: SocketAddr) {
        self.node.world.emit(WriteRefused { term: self.term().0 });
        if self.node.planted().has(Mutant::WritesDuringTransfer) {
            let never = Index(u64::MAX);
            let pending = PendingWrite { index: never, term: self.term(), request, client };
            return self.node.pending_replies.register(pending);
        }
        self.node.redirect(&request, client);
    }

    fn receive_read(&mut self, read: Read) {
        let node = self.node;
        if node.planted().has(Mutant::LocalRead) {
            read.answer(node, self.term(), node.commit());
            return;
        }
        if self.may_take_read_index() && self.has_lease() {
            node.world.emit(LeaseUsed { term: self.term().0 });
            node.world.count("reads by lease", 1);
            node.pending_replies.when_applied(node, self.term(), node.commit(), read);
        } else if self.may_take_read_index() {
            self.reads.begin(read, node.commit(), &self.leadership.round);
            self.confirm_rounds();
            self.may_send = true;
        } else {
            self.reads.postpone(read);
        }
    }

    /// A follower replied. Replies to requests of older terms are ignored.
    fn receive_reply(&mut self, reply: &AppendReply) {
        let (node, leadership) = (self.node, self.leadership.clone());
        let followers = leadership.followers.borrow();
        let Some(follower) = followers.iter().find(|f| f.id == reply.follower) else { return };
        if node.planted().has(Mutant::LeaseCountsRejection) {
            follower.progress.borrow_mut().answered_round(reply.round);
        }
        let is_former = reply.round < follower.since_round && !node.planted().has(Mutant::ReaddSameSession);
        if !rules::answers_this_term(self.term(), reply) || is_former {
            return;
        }
        follower.last_reply_at.set(Instant::now());
        let mut progress = follower.progress.borrow_mut();
        let answered_round = reply.round > progress.round();
        progress.answered_round(reply.round);
        let (news, refused) = match reply.outcome {
            AppendOutcome::Matched(index) => (progress.acknowledged(index, node.planted()), false),
            AppendOutcome::Conflict { refused, hint } => {
                (false, progress.refused(&node.log.entries(), refused, hint))
            }
        };
        let more = progress.may_send(node.log.last().index, node.config.max_inflight_appends);
        drop(progress);

        if news {
            self.advance_commit();
            if node.planted().has(Mutant::LeadAfterAwait) {
                planted::commit_after_own_sync(node, &self.leadership);
            }
        }
        if answered_round {
            self.confirm_rounds();
        }
        if refused || more {
            self.may_send = true;
        }
    }

    /// A follower has received a part of a snapshot. It acknowledges the whole snapshot like entries.
    fn receive_snapshot_reply(&mut self, reply: &SnapshotReply) {
        let followers = self.leadership.followers.borrow();
        if let Some(follower) = followers.iter().find(|f| f.id == reply.follower)
            && reply.term == self.term()
        {
            follower.last_reply_at.set(Instant::now());
            self.may_send |= follower.progress.borrow_mut().received(reply.id, reply.received);
        }
    }

    fn advance_commit(&mut self) {
        let node = self.node;
        let last = node.log.last().index;
        let own = rules::own_match_index(last, node.log.durable(), node.planted());
        let replicated = self.leadership.replicated(node, own, &mut self.matched);
        let term = self.term();
        let commit =
            rules::leader_commit(&node.log.entries(), replicated, term, node.commit(), node.planted());
        if node.planted().has(Mutant::AckBeforeCommit) {
            node.pending_replies.acknowledge_replicated(node, replicated);
        }
        if commit > node.commit() {
            node.advance_commit(commit);
            probe::point(moments::LEADER_COMMITTED);
            self.begin_postponed_reads();
        }
    }

    fn may_take_read_index(&self) -> bool {
        let node = self.node;
        rules::may_take_read_index(&node.log.entries(), node.commit(), self.term(), node.planted())
    }

    fn begin_postponed_reads(&mut self) {
        if self.reads.are_postponed() && self.may_take_read_index() {
            self.reads.begin_postponed(self.node.commit(), &self.leadership.round);
            self.confirm_rounds();
            self.may_send = true;
        }
    }

    /// Answers the reads and operators whose round a quorum has answered.
    fn confirm_rounds(&mut self) {
        loop {
            let confirmed = self.confirmed_round();
            if self.lease.confirm(confirmed) {
                self.node.leader_heard_at.set(Some(Instant::now()));
            }
            self.confirm_goals(confirmed);
            let began_another =
                self.reads.confirmed(self.node, self.term(), confirmed, &self.leadership.round);
            if !began_another {
                return;
            }
            // A sole voter confirms that round at once: no reply will arrive for it.
            self.may_send = true;
        }
    }

    /// The latest round that a quorum has answered.
    fn confirmed_round(&mut self) -> u64 {
        let (node, leadership) = (self.node, &self.leadership);
        self.rounds.clear();
        self.rounds.push((leadership.round.get(), node.me()));
        let followers = leadership.followers.borrow();
        self.rounds.extend(followers.iter().map(|f| (f.progress.borrow().round(), f.id)));
        leadership.configuration(node).reached_by_quorum(&mut self.rounds, node.planted())
    }

    /// Leases, and servers that ignore vote requests while there is a leader, need to know how long a majority has followed
    /// this one. So each heartbeat interval begins a round.
    fn begin_round(&mut self) {
        let node = self.node;
        if node.config.protect_leader && self.lease.is_round_due() {
            let round = self.leadership.round.get() + 1;
            self.leadership.round.set(round);
            self.lease.begin_round(round, node.config.heartbeat(), self.lease_length());
        }
    }

    fn lease_length(&self) -> Duration {
        let node = self.node;
        let drift_percent = node.config.lease_drift_percent.unwrap_or(0);
        rules::lease_length(node.config.shortest_election_timeout(), drift_percent, node.planted())
    }

    fn has_lease(&self) -> bool {
        self.node.config.lease_drift_percent.is_some() && self.lease.is_valid(self.lease_length())
    }

    fn quorum_check(&self) -> Option<Sleep> {
        // Checked four times per limit, so that a leader steps down at most a quarter late.
        let limit_ms = self.node.config.step_down_after_ms?;
        Some(time::sleep(Duration::from_millis(limit_ms.div_ceil(4))))
    }

    /// "A leader in Raft steps down if an election timeout elapses without a successful round of heartbeats to a majority of
    /// its cluster" (thesis, §6.2).
    fn has_quorum(&self) -> bool {
        let Some(limit_ms) = self.node.config.step_down_after_ms else { return true };
        let limit = Duration::from_millis(limit_ms);
        let followers = self.leadership.followers.borrow();
        let in_reach = followers.iter().filter(|f| f.last_reply_at.get().elapsed() <= limit).map(|f| f.id);
        let in_reach = in_reach.chain([self.node.me()]).collect();
        self.leadership.configuration(self.node).has_quorum(in_reach, self.node.planted())
    }

    /// [`Mutant::NoStepDown`]: adopts a higher term and goes on leading.
    async fn keep_leading(&mut self, term: Term) -> Result<(), Halt> {
        self.node.save(HardState { term, voted_for: None }).await?;
        self.leadership.term.set(term);
        Ok(())
    }

    /// Redirects waiting clients. Their commands may still take effect; sessions make a retry safe.
    fn end(mut self) {
        self.node.leader.set(None);
        if self.node.planted().has(Mutant::ReplicatorOutlivesLeader) {
            planted::replicate_forever(self.replicator);
        }
        if self.node.planted().has(Mutant::AckBeforeCommit) {
            return;
        }
        for pending in self.node.pending_replies.abandon() {
            self.node.redirect(&pending.request, pending.client);
        }
        for PendingSession { request, client, .. } in self.node.pending_replies.abandon_sessions() {
            self.node.redirect_new_client(request, client);
        }
        for Unconfirmed { request, operator, .. } in &self.unconfirmed {
            self.node.redirect_operator(request, *operator);
        }
        for read in self.reads.abandon() {
            self.node.redirect(&read.request, read.client);
        }
    }
}

async fn due(timer: &mut Option<Sleep>) {
    match timer {
        Some(timer) => timer.await,
        None => pending().await,
    }
}
