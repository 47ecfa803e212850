//! The [facts](crate::facts) that the servers of any Raft report, decoded from their events.

use std::fmt;

use raft_async::membership::{Configuration, Members};
use raft_async::types::ServerId;
use sim_hooks::backend::fact_names::*;
use sim_hooks::facts::Role;
use sim_runtime::event::{Event, FACT};
use sim_runtime::rng::hash_name;

macro_rules! functions {
    ($($variant:ident = $name:literal,)*) => {
        /// A function of [`crate::facts`].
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
