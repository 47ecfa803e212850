//! Describes Raft's records: text and causes.
//!
//! ```text
//!   records, in order ──► model of the cluster, History of each node ──► text, causes
//! ```
//!
//! Not here: messages (`messages.rs`), reads (`reads.rs`), crashes and disks (`restarts.rs`).

use oracles::internal::records::{Acknowledged, Invoked, Saved, Unknown};
use oracles::internal::{Cluster, Event, HardState, Prefix, Replica, decode};
use raft_async::membership::{Configuration, Members};
use raft_async::trace as raft;
use raft_async::trace::Group;
use raft_async::types::{Command, RoleKind};
use raft_async::wire::{self, FRAME_HEADER_BYTES, Message};
use sim_io::story::{Description, Frame, Program, Seen, Span, Tape, UNKNOWN_MARK, Weight, frames};
use sim_ordered::OrderedMap;
use sim_runtime::NodeId;
use sim_runtime::trace::Record;

use super::announcement::Announcement;
use super::beliefs::Beliefs;
use super::history::{History, Receipt, records};
use super::inputs;
use super::stalled::Stalled;
use super::words::{self, Call};

/// Describes runs of Raft. Numbers without another meaning are ordinals of records.
#[derive(Debug)]
pub(super) struct Describer {
    pub servers: u16,
    /// The state of the servers after the current record.
    pub cluster: Cluster,
    /// Role, term and vote, and log of the current record's server before it.
    pub before: (RoleKind, HardState, Prefix),
    pub nodes: OrderedMap<u64, History>,
    pub operations: OrderedMap<Call, Operation>,
    /// Operations in the order of their calls.
    pub calls: Vec<Call>,
    /// By digest of the command.
    pub commands: OrderedMap<u64, (String, Call)>,
    /// The commands that servers propose themselves, by digest.
    own_commands: OrderedMap<u64, Command>,
    /// For an AppendEntries, its first sending. For a reply to one, the sending that it answers.
    pub asked: OrderedMap<FrameId, Option<u64>>,
    /// The records of this instant that announce a message which has not left yet, the oldest first.
    pub announced: Vec<(Announcement, u64)>,
    pub beliefs: Beliefs,
    pub leaders: Vec<Leader>,
    pub lost: Vec<Lost>,
    /// By server and time: what a power loss has found unsynced, according to the disk.
    pub unsynced: OrderedMap<(NodeId, u64), Unsynced>,
    /// The number of records at the first failure.
    pub failed_at: Option<u64>,
    /// The state of each server at that moment, in words.
    pub states: OrderedMap<NodeId, String>,
    /// The receipt of the oldest request that each server had not answered then.
    pub unanswered: OrderedMap<NodeId, u64>,
    /// Only if that failure is a stall.
    pub stalled: Option<Stalled>,
    /// By digest of a state of the state machine: the record that has encoded it first, and the entries that were applied then.
    pub encoded: OrderedMap<u64, (u64, u64)>,
    /// The time of each record so far.
    pub times_ns: Vec<u64>,
}

/// A message, by the place of its bytes in the tape. It is the same for each sending and for each copy that arrives.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct FrameId(usize);

impl FrameId {
    pub fn of(frame: &[u8]) -> Self {
        Self(frame.as_ptr().addr())
    }
}

/// An operation of a client.
#[derive(Debug, Default)]
pub(super) struct Operation {
    text: String,
    pub is_read: bool,
    pub invoked: u64,
    /// The first sending of its result.
    pub first_reply: Option<u64>,
    pub answered: Option<u64>,
    pub reply: Option<(String, Receipt)>,
}

/// A server that was elected or sent AppendEntries.
#[derive(Debug)]
pub(super) struct Leader {
    pub term: u64,
    pub node: u64,
    pub incarnation: u32,
    pub at: u64,
    /// Counted votes: voter and record.
    pub votes: Vec<(u64, u64)>,
    /// Term and index of the last entry of its log at the election.
    pub last: (u64, u64),
}

/// What a disk had not stored when its power failed.
#[derive(Copy, Clone, Debug, Default)]
pub(super) struct Unsynced {
    pub has_data: bool,
    pub has_names: bool,
}

impl Unsynced {
    pub(super) fn words(self) -> &'static str {
        match (self.has_data, self.has_names) {
            (false, false) => "nothing",
            (true, false) => "data other than entries and votes",
            (false, true) => "names of files",
            (true, true) => "names of files, and data other than entries and votes",
        }
    }
}

/// A server restarted without an entry that it had acknowledged.
#[derive(Debug)]
pub(super) struct Lost {
    pub node: u64,
    pub entry: String,
    pub acknowledged: u64,
    pub at: u64,
}

impl Describer {
    pub fn new(servers: &[NodeId]) -> Self {
        Self {
            servers: servers.len() as u16,
            cluster: Cluster::new(servers),
            before: (RoleKind::Follower, HardState::default(), Prefix::EMPTY),
            nodes: OrderedMap::new(),
            operations: OrderedMap::new(),
            calls: Vec::new(),
            commands: OrderedMap::new(),
            own_commands: [Command::Noop, Command::OpenSession]
                .map(|command| (command.digest(), command))
                .into(),
            asked: OrderedMap::new(),
            announced: Vec::new(),
            beliefs: Beliefs::default(),
            leaders: Vec::new(),
            lost: Vec::new(),
            unsynced: OrderedMap::new(),
            failed_at: None,
            states: OrderedMap::new(),
            unanswered: OrderedMap::new(),
            stalled: None,
            encoded: OrderedMap::new(),
            times_ns: Vec::new(),
        }
    }

    /// Reads the names of operations from the requests of clients.
    pub fn read_operations(&mut self, tape: &Tape) {
        let messages =
            |bytes| frames::split(bytes, frame_len).into_iter().map(move |frame| &bytes[frame.whole]);
        let streams = tape.contents.streams().flat_map(|(_, _, bytes): (u64, NodeId, &[u8])| messages(bytes));
        for frame in tape.contents.datagrams().chain(streams) {
            if let Ok(Message::ClientRequest(request)) = wire::decode(frame) {
                let wire::ClientRequest { session, sequence, ack_below, op } = request;
                let call = (session.0, sequence.0);
                let command = Command::Client { session, sequence, ack_below, op };
                let operation = self.operations.entry(call).or_default();
                (operation.text, operation.is_read) = (words::op(&op), op.is_read());
                self.commands.insert(command.digest(), (words::command(&command), call));
            }
        }
    }

    pub fn history(&mut self, node: u64) -> &mut History {
        self.nodes.entry(node).or_default()
    }

    /// The model of a server.
    pub fn replica(&self, node: u64) -> &Replica {
        let place = self.cluster.place(NodeId(node as u16)).expect("only servers report Raft's records");
        self.cluster.server(place)
    }

    /// The last entry of a log: `5/2`.
    pub fn last_entry(&self, log: Prefix) -> String {
        words::entry(self.cluster.tree.index(log), self.cluster.tree.term(log))
    }

    pub fn command(&self, digest: u64) -> String {
        match (self.commands.get(&digest), self.own_commands.get(&digest)) {
            (Some((text, _)), _) => text.clone(),
            (_, Some(command)) => words::command(command),
            // The only command that neither a request nor a record names.
            _ => words::END_SESSIONS.to_owned(),
        }
    }

    /// Adds a group of servers to the configuration that a record names.
    fn name_configuration(&mut self, named: &raft::ConfigurationNamed) {
        let command =
            self.own_commands.entry(named.digest).or_insert(Command::Configure(Configuration::default()));
        let Command::Configure(Configuration { voters, next, learners }) = command else { return };
        *match named.group {
            Group::Voters => voters,
            Group::Next => next,
            Group::Learners => learners,
        } = Members::from_words([named.low, named.high]);
    }

    /// Name and text of an operation.
    pub fn operation(&self, call: Call) -> String {
        let text = self.operations.get(&call).map_or("", |operation| &operation.text);
        format!("{} {text}", words::call(call)).trim_end().to_owned()
    }

    /// Applies a record to the model.
    fn update(&mut self, at: u64, record: &Record) {
        let Some(place) = self.cluster.place(record.node) else { return };
        let server = self.cluster.server(place);
        self.before = (server.role, server.hard, server.log());
        self.cluster.tree.record = at;
        self.cluster.observe(record);
        let node = u64::from(record.node.0);
        if let Some(raft::AppendSent { term, .. }) = record.get() {
            let leader = (term, node, record.incarnation);
            if !self.leaders.iter().rev().any(|l| (l.term, l.node, l.incarnation) == leader) {
                self.leaders.push(Leader {
                    term,
                    node,
                    incarnation: record.incarnation,
                    at,
                    votes: Vec::new(),
                    last: (0, 0),
                });
            }
        } else if let Some(raft::EntryWritten { index, file, .. }) = record.get() {
            self.history(node).entry_written(index, file);
        } else if let Some(named) = record.get() {
            self.name_configuration(&named);
        } else if let Some(Saved { digest }) = record.get() {
            let applied = self.replica(node).applied;
            self.encoded.entry(digest).or_insert((at, applied));
        }
    }

    fn describe(&mut self, at: u64, record: &Record) -> Option<Description> {
        // Only the configuration of a new cluster can be without a name.
        let name = |digest| self.own_commands.get(&digest).map_or("the first one".to_owned(), words::command);
        if let Some(told) = self.beliefs.describe(at, record, name) {
            let uses_lease = record.get::<raft::LeaseUsed>().is_some();
            return Some(if uses_lease { self.with_renewals(record, told) } else { told });
        }
        Some(match Event::of(record.kind)? {
            Event::Became => self.became(at, record, &decode(record)),
            Event::VoteRequestSent => {
                let raft::VoteRequestSent { term, to, .. } = decode(record);
                Description::new(Weight::Detail, format!("asks n{to} for its vote, term {term}"))
            }
            Event::VoteReplySent => {
                let raft::VoteReplySent { term, to, granted } = decode(record);
                let vote = if granted == 1 { "granted" } else { "refused" };
                let written = self.history(record.node.0.into()).hard_written;
                let text = format!("answers the vote request of n{to}, term {term}: {vote}");
                Description::new(Weight::Detail, text).after(written)
            }
            Event::AppendSent => {
                let raft::AppendSent { term, to, .. } = decode(record);
                Description::new(Weight::Detail, format!("sends AppendEntries of term {term} to n{to}"))
            }
            Event::VoteCounted => self.vote_counted(at, record, &decode(record)),
            Event::EntryAppended => self.appended(at, record, &decode(record)),
            Event::LogTruncated => self.truncated(record, &decode(record)),
            Event::CommitAdvanced => self.committed(at, record, &decode(record)),
            Event::Applied => self.applied(record, &decode(record)),
            Event::Executed => self.executed(at, record, &decode(record)),
            Event::ReadServed => self.read_served(at, record, &decode(record)),
            Event::CommandAcknowledged => self.acknowledged(at, record, &decode(record)),
            Event::HardStateWritten => self.hard_state_written(at, record, &decode(record)),
            Event::Recovered => self.recovered(at, record, &decode(record)),
            Event::SnapshotStored => self.snapshot_stored(at, record, &decode(record)),
            Event::SnapshotInstalled => self.snapshot_installed(at, record, &decode(record)),
            Event::LogCompacted => self.compacted(record, &decode(record)),
            Event::Saved => Description::new(Weight::Cause, "encodes the state of its state machine"),
            Event::Restored => self.restored(record, &decode(record)),
            Event::Invoked => {
                let Invoked { session, sequence, .. } = decode(record);
                self.invoked(at, (session, sequence))
            }
            Event::Acknowledged => {
                let Acknowledged { session, sequence, .. } = decode(record);
                self.answered(at, (session, sequence))
            }
            Event::Unknown => {
                let Unknown { session, sequence } = decode(record);
                self.given_up((session, sequence))
            }
            Event::Healed => Description::new(Weight::Scene, "all faults are over").marked('#'),
            _ => return None,
        })
    }

    fn became(&mut self, at: u64, record: &Record, became: &raft::Became) -> Description {
        let raft::Became { role, term, last_index, last_term, .. } = *became;
        let node = u64::from(record.node.0);
        let ends = words::entry(last_index, last_term);
        let has_led = self.before.0 == RoleKind::Leader;
        let reasons = if role == RoleKind::Candidate {
            self.beliefs.causes_of_candidacy(node, term)
        } else {
            Vec::new()
        };
        let history = self.history(node);
        let (line, told) = match role {
            RoleKind::Follower if has_led => {
                ('│', Description::new(Weight::Scene, format!("steps down, term {term}")))
            }
            RoleKind::Follower => {
                ('│', Description::new(Weight::Detail, format!("becomes follower, term {term}")))
            }
            RoleKind::Candidate => {
                history.life.votes.clear();
                history.life.candidate = Some(at);
                let text = format!("becomes candidate of term {term}, log ends {ends}");
                let recovered = history.recovered.filter(|_| record.incarnation > 1);
                (
                    '╎',
                    Description::new(Weight::Cause, text)
                        .after(recovered)
                        .after(reasons)
                        .counted("candidacies"),
                )
            }
            RoleKind::Leader => {
                history.life.leader = Some(at);
                history.life.matched.clear();
                history.life.replies.0.clear();
                let votes = history.life.votes.clone();
                let causes = votes.iter().map(|(_, counted)| *counted).chain(history.life.candidate);
                let voters =
                    words::nodes([node].into_iter().chain(votes.iter().map(|(voter, _)| *voter)), " ");
                let text = format!("becomes LEADER of term {term} with votes of {voters}, log ends {ends}");
                let told = Description::new(Weight::Scene, text).after(causes).marked('★');
                let last = (last_term, last_index);
                self.leaders.push(Leader { term, node, incarnation: record.incarnation, at, votes, last });
                ('┃', told)
            }
        };
        let span = Span::Begins("role".to_owned(), format!("{} t{term}", words::role(role)));
        Description { line: Some(line), span, ..told }
    }

    fn vote_counted(&mut self, at: u64, record: &Record, counted: &raft::VoteCounted) -> Description {
        let raft::VoteCounted { term, from } = *counted;
        let life = &mut self.history(record.node.0.into()).life;
        let reply = life.vote_replies.get(&from).copied();
        life.votes.push((from, at));
        // A vote of the same term needs no explanation.
        let (weight, note) = match reply {
            Some((other, _)) if other != term => (Weight::Cause, format!("; the reply says t{other}")),
            _ => (Weight::Detail, String::new()),
        };
        let text = format!("counts a vote of n{from} for t{term}{note}");
        Description::new(weight, text).after(records(reply.map(|(_, receipt)| receipt)))
    }

    fn acknowledged(&mut self, at: u64, record: &Record, command: &raft::CommandAcknowledged) -> Description {
        let raft::CommandAcknowledged { index, session, sequence, .. } = *command;
        let call = (session, sequence);
        let history = self.history(record.node.0.into());
        history.acknowledged.insert(call, at);
        let text = format!("answers {}, entry {index}", words::call(call));
        Description::new(Weight::Detail, text).after(history.commit_of(index))
    }

    fn invoked(&mut self, at: u64, call: Call) -> Description {
        self.calls.push(call);
        self.operations.entry(call).or_default().invoked = at;
        let name = self.operation(call);
        let told = Description::new(Weight::Cause, format!("calls {name}")).counted("calls");
        Description { span: Span::Begins(track(call), name), ..told }
    }

    fn answered(&mut self, at: u64, call: Call) -> Description {
        let operation = self.operations.entry(call).or_default();
        operation.answered = Some(at);
        let reply = operation.reply.as_ref().map(|(_, receipt)| *receipt);
        let told = Description::new(Weight::Cause, format!("is answered: {}", words::call(call)));
        let told = told.after(records(reply)).after([operation.invoked]).counted("calls answered");
        Description { span: Span::Ends(track(call)), ..told }
    }

    fn given_up(&self, call: Call) -> Description {
        let told = Description::new(Weight::Cause, format!("gives up {}", words::call(call)));
        let invoked = self.operations.get(&call).map(|operation| operation.invoked);
        Description { span: Span::Ends(track(call)), ..told.after(invoked).marked(UNKNOWN_MARK) }
    }
}

/// The track of an operation in the timeline of its client.
fn track(call: Call) -> String {
    format!("operation {}", words::call(call))
}

fn frame_len(bytes: &[u8]) -> Option<usize> {
    let header = bytes.first_chunk::<FRAME_HEADER_BYTES>()?;
    Some(FRAME_HEADER_BYTES + wire::body_bytes(*header).ok()?)
}

impl Program for Describer {
    fn name(&self, node: NodeId) -> String {
        if node.0 > self.servers { format!("c{}", node.0 - self.servers) } else { node.to_string() }
    }

    fn frames(&self, stream: &[u8]) -> Option<Vec<Frame>> {
        Some(frames::split(stream, frame_len))
    }

    fn describe(&mut self, seen: &Seen<'_>) -> Option<Description> {
        let (at, record) = (seen.ordinal, seen.record);
        if self.times_ns.last() != Some(&record.time_ns) {
            self.announced.clear();
        }
        self.announced.extend(Announcement::of_record(record).map(|it| (it, at)));
        self.times_ns.resize(at as usize + 1, record.time_ns);
        self.update(at, record);
        self.note_traffic(seen);
        self.note_states(at);
        if !seen.messages.is_empty() {
            return Some(self.messages(seen));
        }
        self.describe(at, record).or_else(|| rare(record)).or_else(|| inputs::describe(record))
    }

    fn amend(&mut self, seen: &Seen<'_>, told: &mut Description) {
        // The records of the connection say the same.
        if seen.event.is_some_and(|event| event.name == raft::CONNECTION_LOST) {
            told.weight = Weight::Detail;
        }
        if (1..=self.servers).contains(&seen.record.node.0) {
            self.device(seen.ordinal, seen.record, told);
        }
    }

    fn legend(&self) -> String {
        "o> message  ● event  ★ elected  # fault  x down  ^ up  ┃ leader  ╎ candidate  ┆ paused; \
         5/2: entry 5, of term 2; t3: term 3; c2#4: operation 4 of client 2; k1: a key; v2.4: a value"
            .to_owned()
    }
}

/// Records that no oracle uses.
fn rare(record: &Record) -> Option<Description> {
    if let Some(raft::Halted { reason }) = record.get() {
        Some(Description::new(Weight::Turn, format!("HALTS: {}", words::halt(reason))))
    } else {
        let raft::FrameRejected { len, from } = record.get()?;
        Some(Description::new(Weight::Scene, format!("drops a malformed frame of {len} bytes from n{from}")))
    }
}
