//! State shared by all roles of a server: hard state, log, commit index.
//!
//! The roles decide and order effects. Log writer and applier run beside them and hold the same node.
//!
//! Invariants: the commit index never falls; the term that is read here is durable.

use crate::codec::Malformed;
use crate::config::Config;
use crate::disk::hard_state::HardState;
use crate::disk::image::Corrupt;
use crate::disk::snapshot::Snapshot;
use crate::disk::storage::HardStateFile;
use crate::halt::Halt;
use crate::machine::StateMachine;
use crate::membership::{Configuration, Members};
use crate::moments;
use crate::mutant::Mutant;
use crate::network::{Inbox, Network};
use crate::planted::Planted;
use crate::rules::{self, Voter};
use crate::server::applier::{self, PendingReplies};
use crate::server::follower::{self, LeaderState};
use crate::server::install::Incoming;
use crate::server::leader::Leadership;
use crate::server::log::Log;
use crate::server::planted;
use crate::server::snapshots::Snapshots;
use crate::status::Status;
use crate::trace::{Became, CommitAdvanced, LeaderHeard, LogSummary};
use crate::types::{Index, RoleKind, ServerId, Term};
use crate::wire::{
    Answer, Ballot, ClientReply, ClientRequest, GoalState, Message, OperatorReply, OperatorRequest,
    SessionAnswer, SessionReply, SessionRequest, VoteRequest,
};
use sim_runtime::Handle;
use sim_runtime::sync::Notify;
use sim_runtime::time::Instant;
use std::cell::{Cell, RefCell};
use std::net::SocketAddr;
use std::rc::Weak;

/// The role of a server.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Role {
    Follower,
    /// A follower that asks for pre-votes without waiting for a leader.
    PreCandidate,
    Candidate,
    /// A candidate that the leader has chosen.
    Successor,
    Leader,
}

/// A server, apart from its role.
pub(crate) struct Node {
    pub(crate) config: Config,
    pub(crate) world: Handle,
    pub(crate) hard_state: HardStateFile,
    pub(crate) log: Log,
    pub(crate) network: Network,
    role: Cell<RoleKind>,
    commit: Cell<Index>,
    /// Notifies a delayed applier of a new commit index. Keeps a permit if the applier is busy.
    pub(crate) committed: Notify,
    /// Of a follower with a leader: the state of their replication.
    pub(crate) leader_state: Cell<Option<LeaderState>>,
    /// Of a leader: its followers, for which the log keeps entries.
    pub(crate) leadership: RefCell<Weak<Leadership>>,
    /// The leader of the current term, if known.
    pub(crate) leader: Cell<Option<ServerId>>,
    /// The last sign of a leader. For the leader itself: the last sign that a majority follows it.
    pub(crate) leader_heard_at: Cell<Option<Instant>>,
    pub(crate) machine: RefCell<Box<dyn StateMachine>>,
    pub(crate) pending_replies: PendingReplies,
    pub(crate) snapshots: Snapshots,
    /// The snapshot that a leader is sending.
    pub(crate) incoming: RefCell<Option<Incoming>>,
}

impl Node {
    pub(crate) fn new(
        mut config: Config,
        world: Handle,
        hard_state: HardStateFile,
        log: Log,
        network: Network,
        machine: Box<dyn StateMachine>,
        snapshots: Snapshots,
    ) -> Self {
        // Only committed entries are in a snapshot.
        let commit = Cell::new(log.entries().base().last.index);
        if config.planted.has(Mutant::RemovedServerDisrupts) {
            (config.pre_vote, config.protect_leader, config.lease_drift_percent) = (false, false, None);
        }
        let node = Self {
            config,
            world,
            hard_state,
            log,
            network,
            role: Cell::new(RoleKind::Follower),
            commit,
            committed: Notify::new(),
            leader_state: Cell::new(None),
            leadership: RefCell::default(),
            leader: Cell::new(None),
            leader_heard_at: Cell::new(None),
            machine: RefCell::new(machine),
            pending_replies: PendingReplies::default(),
            snapshots,
            incoming: RefCell::new(None),
        };
        // A server that restarts may have heard a leader just before.
        if node.config.protect_leader {
            node.note_leader_heard();
        }
        node
    }

    pub(crate) fn me(&self) -> ServerId {
        self.config.id
    }

    pub(crate) fn planted(&self) -> Planted {
        self.config.planted
    }

    /// The configuration in force.
    pub(crate) fn configuration(&self) -> Configuration {
        self.log.entries().configuration().1
    }

    /// The other members of the cluster.
    pub(crate) fn others(&self) -> Members {
        self.configuration().members().without(Members::one(self.me()))
    }

    /// Whether this server may start an election.
    pub(crate) fn may_campaign(&self) -> bool {
        let log = self.log.entries();
        let (index, latest) = log.configuration();
        let (_, before) = log.configuration_at(index.prev());
        rules::may_campaign(self.me(), &latest, index <= self.commit(), &before)
    }

    /// The next role of a server whose election timer has expired.
    pub(crate) fn next_candidacy(&self) -> Role {
        if self.config.pre_vote { Role::PreCandidate } else { Role::Candidate }
    }

    /// There is a sign of another server that leads.
    pub(crate) fn note_leader_heard(&self) {
        self.leader_heard_at.set(Some(Instant::now()));
        self.world.emit(LeaderHeard {});
    }

    /// Whether there was a sign of a leader within the shortest election timeout. A leader that is the only voter gets no
    /// replies, and needs none.
    pub(crate) fn hears_leader(&self) -> bool {
        let shortest = self.config.shortest_election_timeout();
        self.leader_heard_at.get().is_some_and(|at| at.elapsed() < shortest)
            || self.leader.get() == Some(self.me())
                && self.configuration().all_voters() == Members::one(self.me())
    }

    /// The message that arrived, unless it is to be ignored: "if a server receives a RequestVote RPC within the minimum
    /// election timeout of hearing from a current leader, it does not update its term or grant its vote" (§6).
    #[inline]
    pub(crate) fn open<'a>(&self, inbox: &'a Inbox) -> Option<Message<'a>> {
        let answer_status = || self.network.send_status(inbox.sender(), &self.status());
        if !self.config.protect_leader {
            return inbox.open(&answer_status);
        }
        let message = inbox.open(&answer_status)?;
        let disrupts = matches!(message, Message::VoteRequest(VoteRequest { ballot: Ballot::Election, .. }));
        if disrupts && self.hears_leader() {
            self.world.count("vote requests ignored, because there is a leader", 1);
            return None;
        }
        Some(message)
    }

    fn status(&self) -> Status {
        Status {
            id: self.me(),
            role: self.role.get(),
            leader: self.leader.get(),
            term: self.term(),
            compacted: self.log.entries().base().last.index,
            applied: self.pending_replies.applied(),
            commit: self.commit(),
            durable: self.log.durable(),
            last: self.log.last().index,
            last_term: Some(self.log.last().term),
            configuration: self.configuration(),
        }
    }

    /// The current term.
    pub(crate) fn term(&self) -> Term {
        self.hard_state.get().term
    }

    /// The state that decides votes.
    pub(crate) fn voter(&self) -> Voter {
        let HardState { term, voted_for } = self.hard_state.get();
        Voter { term, voted_for, last: self.log.last() }
    }

    /// Makes a new term and vote durable, then current. A new term has no known leader.
    pub(crate) async fn save(&self, state: HardState) -> Result<(), Halt> {
        let new_term = state.term != self.term();
        if self.planted().has(Mutant::CancelledSave) {
            planted::save_with_timeout(self, state).await;
        } else {
            self.hard_state.save(state).await?;
        }
        if new_term {
            self.leader.set(None);
        }
        follower::acknowledge_synced(self);
        Ok(())
    }

    /// "index of highest log entry known to be committed".
    pub(crate) fn commit(&self) -> Index {
        self.commit.get()
    }

    /// Moves the commit index forward, and triggers the application of the entries.
    pub(crate) fn advance_commit(&self, to: Index) {
        if to <= self.commit.get() {
            return;
        }
        self.commit.set(to);
        let entry_term = self.log.entries().term_at(to).unwrap_or_default();
        self.world.emit(CommitAdvanced { index: to.0, term: self.term().0, entry_term: entry_term.0 });
        applier::follow_commit(self);
    }

    /// "Reset state machine using snapshot contents" (Figure 13).
    pub(crate) fn restore(&self, snapshot: &Snapshot) -> Result<(), Halt> {
        let index = snapshot.base().last.index;
        let restored = self.machine.borrow_mut().restore(index, snapshot.state());
        restored.map_err(|Malformed| Corrupt::Snapshot)?;
        self.pending_replies.set_applied(index);
        Ok(())
    }

    /// More of the log is durable.
    pub(crate) fn log_synced(&self) {
        if !follower::acknowledge_synced(self) {
            self.log.synced.notify_one();
        }
    }

    /// Records the role that the server takes.
    pub(crate) fn announce(&self, role: RoleKind) {
        self.role.set(role);
        self.world.set_role(match role {
            RoleKind::Follower => moments::FOLLOWER,
            RoleKind::Candidate => moments::CANDIDATE,
            RoleKind::Leader => moments::LEADER,
        });
        let last = self.log.last();
        self.world.emit(Became {
            role,
            term: self.term().0,
            last_index: last.index.0,
            last_term: last.term.0,
            commit: self.commit().0,
        });
        if role == RoleKind::Leader {
            let log_digest = self.log.entries().digest();
            self.world.emit(LogSummary { last_index: last.index.0, last_term: last.term.0, log_digest });
        }
    }

    /// The leader, if it is known and another server.
    fn other_leader(&self) -> Option<ServerId> {
        self.leader.get().filter(|&leader| leader != self.me())
    }

    /// Redirects a client to the leader, if this server knows it.
    pub(crate) fn redirect(&self, request: &ClientRequest, client: SocketAddr) {
        let answer = Answer::NotLeader { hint: self.other_leader() };
        let ClientRequest { session, sequence, .. } = *request;
        self.network.send_to(client, &Message::ClientReply(ClientReply { session, sequence, answer }));
    }

    /// Redirects a new client to the leader, if this server knows it.
    pub(crate) fn redirect_new_client(&self, request: SessionRequest, client: SocketAddr) {
        let answer = SessionAnswer::NotLeader { hint: self.other_leader() };
        let reply = SessionReply { number: request.number, answer };
        self.network.send_to(client, &Message::SessionReply(reply));
    }

    /// Redirects an operator to the leader, if this server knows it.
    pub(crate) fn redirect_operator(&self, request: &OperatorRequest, operator: SocketAddr) {
        self.answer_operator(request, GoalState::NotLeader { hint: self.other_leader() }, operator);
    }

    pub(crate) fn answer_operator(&self, request: &OperatorRequest, state: GoalState, operator: SocketAddr) {
        let (configuration, _) = self.log.entries().configuration();
        let reply = OperatorReply { number: request.number, state, configuration };
        self.network.send_to(operator, &Message::OperatorReply(reply));
    }
}
