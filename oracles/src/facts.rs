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

/// The server's commit index. Report it where the server begins to act on it.
pub fn commit(index: u64) {
    report(COMMITS, &[("index", index)], &[]);
}

/// The server applies an entry to its state machine, once. Entries that no server applies, such as no-ops, can be left out.
pub fn apply(index: u64, command: &impl Debug) {
    report(APPLIES, &[("index", index)], &[("command", command)]);
}

/// The server replaces its state by a snapshot that ends with this entry: a leader's, or its own at a start. If its log has that
/// entry, the later ones stay.
pub fn snapshot(last_index: u64, last_term: u64) {
    report(SNAPSHOT, &[("last_index", last_index), ("last_term", last_term)], &[]);
}

/// From now until its next start, the server counts majorities of `voters`, in place of all servers. During joint consensus,
/// `joint` has the other set of voters; otherwise it is empty.
pub fn members(voters: &[NodeId], joint: &[NodeId]) {
    let [voters, joint] = [voters, joint].map(|nodes| Vec::from_iter(nodes.iter().map(|node| node.0)));
    report(MEMBERS, &[], &[("voters", &voters), ("joint", &joint)]);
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
}

/// A reported fact. Commands are digests.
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
    Members(Configuration),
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
            MEMBERS => Self::Members(Configuration {
                voters: nodes("voters")?,
                next: nodes("joint")?,
                learners: Members::NONE,
            }),
            _ => return None,
        })
    }
}
