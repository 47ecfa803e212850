//! Takes the decisions of a server a second time, from the messages that it has read and the model of its state.
//!
//! A message *permits* some actions, which are checked when they happen. It also gives the server *duties*, which are checked when
//! it reads its next message. A difference is a broken premise. The manual's `design/raft_rules.md` lists the rules.
//!
//! | module | decisions |
//! |---|---|
//! | `elections` | terms, votes, pre-votes, and when to campaign |
//! | `follower` | entries and snapshots of a leader |
//! | `leader` | requests, commits, reads, leases and members |
//!
//! Invariant: the model does not have the current record yet.

pub(crate) mod elections;
pub(crate) mod follower;
pub(crate) mod leader;

use raft_async::Config;
use raft_async::membership::Members;
use raft_async::trace::inputs::{
    AppendRead, AppendReplyRead, MessageRead, ReadConfirmed, RoundSent, Subject, TimerReset,
};
use raft_async::trace::*;
use raft_async::types::RoleKind;
use raft_async::types::ServerId;
use sim_ordered::OrderedSet;
use sim_runtime::NodeId;
use sim_runtime::trace::{Kind, Payload, Record};

use crate::checks::Judged;
use crate::cluster::Cluster;
use crate::durable_index::DurableIndexFloor;
use crate::event::decode;
use crate::property::Report;
use crate::quorum::Quorums;
use crate::replica::Replica;
use crate::snapshot_index::SnapshotIndexFloor;
use leader::Leadership;

pub(crate) const TERM_IGNORED: &str = "newer term or leader ignored";
pub(crate) const UNANSWERED: &str = "request not answered as specified";

/// The monotonic clock of a node.
pub(crate) type Clock<'a> = &'a dyn Fn(NodeId) -> u64;

/// What the latest message of a server permits.
#[derive(Copy, Clone, Debug, Default)]
struct Input {
    record: u64,
    term: u64,
    /// It is a request of the leader of the server's term, or of a later one.
    is_from_leader: bool,
    /// The server may change its log, and move its commit index up to this one.
    commit: Option<u64>,
    /// The server must ignore it, because it has heard a leader.
    is_barred: bool,
    may_grant: bool,
    has_got_vote: bool,
    is_timeout_now: bool,
}

/// What a server must have done before it reads its next message.
#[derive(Copy, Clone, Debug, Default)]
struct Duties {
    term: u64,
    reply: Option<Reply>,
    reset_timer: bool,
    last_index: u64,
    commit: u64,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Reply {
    Success,
    Refusal,
    PreVote,
}

/// One incarnation of a server.
#[derive(Debug, Default)]
struct Server {
    input: Input,
    duties: Duties,
    /// When it last read a request of a leader, or started.
    heard_ns: Option<u64>,
    heard_record: u64,
    /// The latest time at which it can have heard a leader, which may be itself.
    believes_heard_ns: Option<u64>,
    /// A term, and the index up to which its leader has shown that their logs are equal.
    verified: (u64, u64),
    /// A leader has asked it to campaign, and there has been none since.
    is_successor: bool,
    pre_votes: Members,
    votes: Members,
    leadership: Leadership,
    durable_floor: DurableIndexFloor,
    snapshot_floor: SnapshotIndexFloor,
}

#[derive(Debug)]
pub(crate) struct Decisions {
    config: Config,
    servers: Vec<Server>,
    /// The candidacies that a leader has asked for, by term.
    successors: OrderedSet<(u64, NodeId)>,
}

/// A server at one of its records.
pub(crate) struct Step<'a, 'r> {
    pub cluster: &'a Cluster,
    pub at: usize,
    pub clock: Clock<'a>,
    pub judged: &'a mut Judged,
    pub report: &'a mut Report<'r>,
}

impl<'a> Step<'a, '_> {
    fn server(&self) -> &'a Replica {
        self.cluster.server(self.at)
    }

    fn now_ns(&self) -> u64 {
        (self.clock)(self.server().node())
    }

    /// After a restart, the commit index is that of the snapshot.
    fn commit(&self) -> u64 {
        self.server().commit.max(self.server().applied)
    }

    fn term_at(&self, index: u64) -> Option<u64> {
        self.server().log_to(index).map(|log| self.cluster.tree.term(log))
    }

    fn is_quorum_with(&self, others: Members) -> bool {
        self.cluster.configuration_of(self.at).is_quorum(others.or(member(self.server().node())))
    }

    /// `what` continues a sentence that begins with the server.
    #[cold]
    pub fn breaks(&mut self, rule: &'static str, what: impl std::fmt::Display) {
        let Replica { owner, hard, .. } = self.server();
        self.report.broken(rule, format_args!("in term {}, {} {what}", hard.term, owner.node));
    }
}

fn member(node: NodeId) -> Members {
    Members::one(ServerId(node.0))
}

impl Decisions {
    pub fn new(servers: usize, config: Config) -> Self {
        Self {
            config,
            servers: (0..servers).map(|_| Server::default()).collect(),
            successors: OrderedSet::new(),
        }
    }

    /// Whether records of this kind must be seen before any clock moves on.
    pub fn concerns(kind: Kind) -> bool {
        matches!(kind, AppendRead::KIND | MessageRead::KIND)
    }

    #[inline]
    pub fn observe(&mut self, record: &Record, step: &mut Step<'_, '_>) {
        match record.kind {
            AppendRead::KIND => self.reads_append(&decode(record), step),
            AppendReplyRead::KIND => self.reads_append_reply(&decode(record), step),
            AppendSent::KIND => self.sends_append(&decode(record), step),
            AppendReplySent::KIND => self.answers_append(&decode(record), step),
            TimerReset::KIND => self.resets_timer(step),
            CommitAdvanced::KIND if step.server().role == RoleKind::Leader => {
                self.leader_commits(&decode(record), step)
            }
            CommitAdvanced::KIND => self.follower_commits(&decode(record), step),
            EntryAppended::KIND | LogTruncated::KIND => self.changes_log(step),
            EntryWritten::KIND | CommandAcknowledged::KIND | ReadServed::KIND => {}
            _ => self.observe_rare(record, step),
        }
    }

    #[inline(never)]
    fn observe_rare(&mut self, record: &Record, step: &mut Step<'_, '_>) {
        let server = &mut self.servers[step.at];
        match record.kind {
            Recovered::KIND => {
                let heard_ns = self.config.protect_leader.then(|| step.now_ns());
                let heard_record = step.report.record();
                *server = Server { heard_ns, heard_record, believes_heard_ns: heard_ns, ..Server::default() };
            }
            LeaderHeard::KIND if server.input.is_from_leader => {
                server.believes_heard_ns = Some(step.now_ns())
            }
            MessageRead::KIND => self.reads_message(&decode(record), step),
            HardStateWritten::KIND if !step.server().recovering() => self.saves(&decode(record), step),
            Became::KIND => self.takes_role(&decode(record), step),
            VoteRequestSent::KIND => elections::asks(&decode(record), step),
            VoteReplySent::KIND => self.answers_vote(&decode(record), step),
            VoteCounted::KIND => self.counts_vote(&decode(record), step),
            PreVoteGranted::KIND => self.grants_pre_vote(step),
            SnapshotInstalled::KIND => self.installs(&decode(record), step),
            SnapshotStored::KIND if !step.server().recovering() => {
                server.snapshot_floor.stores(&decode(record), step)
            }
            RoundSent::KIND => {
                let sent: RoundSent = decode(record);
                // Old answers would confirm the reads of a round whose number is used again.
                if server.leadership.rounds.last().is_some_and(|last| sent.round <= last.round) {
                    step.breaks(leader::UNTRUE_ROUND, format_args!("goes back to round {}", sent.round));
                }
                server.leadership.rounds.push(sent);
            }
            LeaseUsed::KIND => server.leadership.uses_lease = true,
            ReadConfirmed::KIND => self.confirms_read(&decode(record), step),
            ConfigurationAdopted::KIND if step.server().role == RoleKind::Leader => self.has_configured(step),
            SuccessorAsked::KIND => self.asks_successor(step),
            _ => {}
        }
    }

    /// Checks the duties of the previous message, and begins those of one with this term.
    #[inline]
    fn begin(&mut self, term: u64, step: &mut Step<'_, '_>) -> &mut Server {
        let (server, model) = (&mut self.servers[step.at], step.server());
        let Duties { reply, reset_timer, last_index, commit, .. } = server.duties;
        let is_behind = model.last_index() < last_index || step.commit() < commit;
        if model.hard.term < server.duties.term || reply.is_some() || reset_timer || is_behind {
            report_neglect(server, step);
        }
        server.input = Input { record: step.report.record(), term, ..Input::default() };
        server.duties = Duties { term, ..Duties::default() };
        server
    }

    fn reads_message(&mut self, message: &MessageRead, step: &mut Step<'_, '_>) {
        let (server, term) = (self.begin(message.term, step), step.server().hard.term);
        match message.subject {
            Subject::VoteRequest | Subject::SuccessorsRequest | Subject::PreVoteRequest => {
                self.reads_vote_request(message, step);
            }
            Subject::Vote if message.term == term => server.votes = server.votes.or(member(message.from)),
            Subject::PreVote => server.pre_votes = server.pre_votes.or(member(message.from)),
            Subject::Snapshot if message.term >= term => {
                server.hears_leader(step);
                server.verifies(message.last_index, message.last_index);
                server.duties.reply = (message.last_index <= step.commit()).then_some(Reply::Success);
            }
            Subject::TimeoutNow => server.input.is_timeout_now = message.term >= term,
            _ => {}
        }
    }
}

#[cold]
fn report_neglect(server: &Server, step: &mut Step<'_, '_>) {
    let (Duties { term, reply, reset_timer, last_index, commit }, read) = (server.duties, server.input.term);
    let (rule, duty) = match reply {
        _ if step.server().hard.term < term => (TERM_IGNORED, "taken that term".to_owned()),
        _ if reset_timer => (TERM_IGNORED, "reset its election timer as a follower".to_owned()),
        Some(Reply::Success) => (UNANSWERED, "granted or acknowledged it".to_owned()),
        Some(Reply::Refusal) => (UNANSWERED, "refused it with its own term".to_owned()),
        Some(Reply::PreVote) => (UNANSWERED, "granted the pre-vote".to_owned()),
        None => (UNANSWERED, format!("appended up to {last_index} and committed up to {commit}")),
    };
    step.report.because([server.input.record]);
    step.breaks(rule, format_args!("has read a message of term {read}, and has not {duty}"));
}
