//! The facts that a server of any Raft reports, in the words of the paper. [`RaftOracles`](crate::RaftOracles) checks them.
//!
//! Report a change before it is written to the disk, and before any message that depends on it leaves. A report that changes nothing
//! does no harm, except one of [`recover`], [`apply`] or [`snapshot`]. The first entry has index 1, and servers are the processes of
//! the simulation. These functions also work in a node that is a process of its own. Outside a simulation they do nothing.
//!
//! A Raft must report its leaders with [`role`]. It must call [`truncate`], [`snapshot`] and [`members`] if it does those things, and
//! [`recover`] if it reports entries and restarts. Every other fact can be left out: the result then names the checks that need it.

use std::fmt::{self, Debug};

use raft_async::membership::{Configuration, Members};
use raft_async::types::ServerId;
use sim_runtime::NodeId;
use sim_runtime::event::{Event, FACT, Value, report_fact};
use sim_runtime::rng::hash_name;

/// The role of a server. One that asks for pre-votes is a follower.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Role {
    /// It answers leaders and candidates.
    Follower,
    /// It asks for votes.
    Candidate,
    /// It has won the election of its term.
    Leader,
}

const RECOVERS: &str = "recovers";
const TERM: &str = "takes";
const VOTES: &str = "votes";
const ROLE: &str = "becomes";
const APPENDS: &str = "appends";
const TRUNCATES: &str = "truncates its log";
const PERSISTS_VOTE: &str = "has persisted";
const PERSISTS_LOG: &str = "has persisted its log";
const COMMITS: &str = "commits";
const APPLIES: &str = "applies";
const SNAPSHOT: &str = "restores a snapshot";
const MEMBERS: &str = "counts by";
const ACKNOWLEDGES: &str = "acknowledges";
const MATCHES: &str = "counts a copy";
const EXECUTES: &str = "executes";
const STATE: &str = "has a state";

fn report(name: &str, numbers: &[(&'static str, u64)], texts: &[(&'static str, &dyn Debug)]) {
    report_fact(name, &|| {
        let texts = texts.iter().map(|(field, text)| (*field, Value::Text(format!("{text:?}"))));
        numbers.iter().map(|(field, number)| (*field, Value::U64(*number))).chain(texts).collect()
    });
}

/// The first report at each start: the server has read this state from its disk.
///
/// An empty log ends with index 0 and term 0, or where its snapshot ends.
pub fn recover(term: u64, voted_for: Option<NodeId>, last_index: u64, last_term: u64) {
    let vote = voted_for.map_or(0, |node| node.0.into());
    report(
        RECOVERS,
        &[("term", term), ("vote", vote), ("last_index", last_index), ("last_term", last_term)],
        &[],
    );
}

/// The server's current term. In a new term it is a follower without a vote, until it reports more.
pub fn term(term: u64) {
    report(TERM, &[("term", term)], &[]);
}

/// The server votes for `candidate`, which may be itself.
pub fn vote(term: u64, candidate: NodeId) {
    report(VOTES, &[("term", term), ("for", candidate.0.into())], &[]);
}

/// The server takes a role. A leader reports this before it appends an entry.
pub fn role(term: u64, role: Role) {
    report(ROLE, &[("term", term)], &[("role", &role)]);
}

/// The server puts an entry of `term` into its log. If another entry had that index, it is removed with all that follow it.
///
/// Commands are compared as they print, so equal ones must print alike on all servers.
pub fn append(index: u64, term: u64, command: &impl Debug) {
    report(APPENDS, &[("index", index), ("term", term)], &[("command", command)]);
}

/// The server removes its entries from this index on. Compaction is not reported.
pub fn truncate(from: u64) {
    report(TRUNCATES, &[("from", from)], &[]);
}

/// The server believes that this term and vote are on stable storage.
pub fn persist_vote(term: u64, voted_for: Option<NodeId>) {
    report(PERSISTS_VOTE, &[("term", term), ("vote", voted_for.map_or(0, |node| node.0.into()))], &[]);
}

/// The server believes that its log is on stable storage up to this entry.
pub fn persist_log(last_index: u64, last_term: u64) {
    report(PERSISTS_LOG, &[("last_index", last_index), ("last_term", last_term)], &[]);
}

/// The server tells the leader of `term` that it has stored that leader's log up to `index`. Report it when the answer is sent,
/// also if it answers a snapshot.
pub fn acknowledge(term: u64, index: u64) {
    report(ACKNOWLEDGES, &[("term", term), ("index", index)], &[]);
}

/// The leader's match index for `follower`: it counts a copy there of all entries up to `index`.
pub fn matched(follower: NodeId, index: u64) {
    report(MATCHES, &[("at", follower.0.into()), ("index", index)], &[]);
}

/// The server's commit index. Report it where the server begins to act on it.
pub fn commit(index: u64) {
    report(COMMITS, &[("index", index)], &[]);
}

/// The server applies an entry to its state machine, once. Entries that no server applies, such as no-ops, can be left out.
/// Any other is reported by every server, also by one that has nothing to do for it, such as a follower for a read.
pub fn apply(index: u64, command: &impl Debug) {
    report(APPLIES, &[("index", index)], &[("command", command)]);
}

/// The command of the entry that the server has just applied changes the state, and is not dropped as a repetition. `client` and
/// `sequence` identify it. Leave out commands that may be executed again, such as reads.
pub fn execute(client: u64, sequence: u64) {
    report(EXECUTES, &[("client", client), ("sequence", sequence)], &[]);
}

/// The state of the state machine after the entry at `index`, with its sessions. Report it when the server has taken a snapshot, and
/// when it has restored one.
///
/// States are compared as they print, so equal ones must print alike on all servers.
pub fn state(index: u64, state: &impl Debug) {
    // A state can be large, and is only compared.
    report_fact(STATE, &|| {
        let digest = hash_name(&format!("{state:?}"));
        vec![("index", Value::U64(index)), ("digest", Value::U64(digest))]
    });
}

/// The server replaces its state by a snapshot that ends with this entry: a leader's, or its own at a start. If its log has that
/// entry, the later ones stay.
pub fn snapshot(last_index: u64, last_term: u64) {
    report(SNAPSHOT, &[("last_index", last_index), ("last_term", last_term)], &[]);
}

/// From now until its next start, the server counts majorities of `voters`, in place of all servers. During joint consensus,
/// `joint` has the other set of voters; otherwise it is empty.
///
/// A leader that reports this directly after [`append`] has changed the voters with that entry.
pub fn members(voters: &[NodeId], joint: &[NodeId]) {
    report_members(&[], voters, joint);
}

/// As [`members`], where the entry at `index` makes the change. A Raft that changes its voters only when it applies that entry
/// reports this after [`apply`].
pub fn members_of_entry(index: u64, voters: &[NodeId], joint: &[NodeId]) {
    report_members(&[("entry", index)], voters, joint);
}

fn report_members(entry: &[(&'static str, u64)], voters: &[NodeId], joint: &[NodeId]) {
    let [voters, joint] = [voters, joint].map(|nodes| Vec::from_iter(nodes.iter().map(|node| node.0)));
    report(MEMBERS, entry, &[("voters", &voters), ("joint", &joint)]);
}

macro_rules! functions {
    ($($variant:ident = $name:literal,)*) => {
        /// A function of this module.
        #[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub(crate) enum Function { $($variant),* }

        impl fmt::Display for Function {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "`facts::{}`", match self { $(Self::$variant => $name),* })
            }
        }

        impl Fact {
            /// The function that reports it.
            pub(crate) fn function(self) -> Function {
                match self { $(Self::$variant { .. } => Function::$variant),* }
            }
        }
    };
}

functions! {
    Recover = "recover",
    Term = "term",
    Vote = "vote",
    Role = "role",
    Append = "append",
    Truncate = "truncate",
    PersistVote = "persist_vote",
    PersistLog = "persist_log",
    Commit = "commit",
    Apply = "apply",
    Snapshot = "snapshot",
    Members = "members",
    Acknowledge = "acknowledge",
    Matched = "matched",
    Execute = "execute",
    State = "state",
}

/// A reported fact. Commands and states are digests.
#[derive(Copy, Clone, PartialEq, Debug)]
pub(crate) enum Fact {
    Recover { term: u64, vote: u64, last_index: u64, last_term: u64 },
    Term(u64),
    Vote { term: u64, vote: u64 },
    Role(u64, Role),
    Append { index: u64, term: u64, digest: u64 },
    Truncate(u64),
    PersistVote { term: u64, vote: u64 },
    PersistLog { index: u64, term: u64 },
    Commit(u64),
    Apply { index: u64, digest: u64 },
    Snapshot { index: u64, term: u64 },
    Members { configuration: Configuration, entry: Option<u64> },
    Acknowledge { term: u64, index: u64 },
    Matched { follower: u64, index: u64 },
    Execute { client: u64, sequence: u64 },
    State { index: u64, digest: u64 },
}

impl Fact {
    pub(crate) fn of(event: &Event) -> Option<Self> {
        if event.target != FACT {
            return None;
        }
        let number = |field| event.u64(field).ok();
        let digest = || event.text("command").ok().map(hash_name);
        let nodes = |field| {
            let ids = event.text(field).ok()?.split(['[', ']', ',', ' ']).filter_map(|id| id.parse().ok());
            // No server has id 0, so the judge refuses it.
            Some(ids.map(|id| ServerId(if id > Members::MAX_ID { 0 } else { id })).collect())
        };
        Some(match event.name.as_str() {
            RECOVERS => Self::Recover {
                term: number("term")?,
                vote: number("vote")?,
                last_index: number("last_index")?,
                last_term: number("last_term")?,
            },
            TERM => Self::Term(number("term")?),
            VOTES => Self::Vote { term: number("term")?, vote: number("for")? },
            ROLE => match event.text("role").ok()? {
                "Leader" => Self::Role(number("term")?, Role::Leader),
                "Candidate" => Self::Role(number("term")?, Role::Candidate),
                _ => Self::Role(number("term")?, Role::Follower),
            },
            APPENDS => Self::Append { index: number("index")?, term: number("term")?, digest: digest()? },
            TRUNCATES => Self::Truncate(number("from")?),
            PERSISTS_VOTE => Self::PersistVote { term: number("term")?, vote: number("vote")? },
            PERSISTS_LOG => Self::PersistLog { index: number("last_index")?, term: number("last_term")? },
            COMMITS => Self::Commit(number("index")?),
            APPLIES => Self::Apply { index: number("index")?, digest: digest()? },
            SNAPSHOT => Self::Snapshot { index: number("last_index")?, term: number("last_term")? },
            MEMBERS => Self::Members {
                configuration: Configuration {
                    voters: nodes("voters")?,
                    next: nodes("joint")?,
                    learners: Members::NONE,
                },
                entry: number("entry"),
            },
            ACKNOWLEDGES => Self::Acknowledge { term: number("term")?, index: number("index")? },
            MATCHES => Self::Matched { follower: number("at")?, index: number("index")? },
            EXECUTES => Self::Execute { client: number("client")?, sequence: number("sequence")? },
            STATE => Self::State { index: number("index")?, digest: number("digest")? },
            _ => return None,
        })
    }
}
