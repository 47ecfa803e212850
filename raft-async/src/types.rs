//! Terms, indices, ids, roles, commands and operations.
//!
//! All types are small and `Copy`, so that entries are copied between log, messages and log writer without allocations.
//!
//! Not here: their encoding (`codec.rs`), the effect of operations (`kv.rs`).

use crate::membership::{Configuration, Members};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::rc::Rc;

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($word:ty)) => {
        $(#[$doc])*
        #[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Debug, Hash, Serialize, Deserialize)]
        pub struct $name(pub $word);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}", self.0)
            }
        }
    };
}

number! {
    /// A logical clock: each term begins with an election (§5.1). Term 0 is before the first.
    Term(u64)
}
number! {
    /// A position in the log. The first entry has index 1; 0 stands for "before the log".
    Index(u64)
}
number! {
    /// A server of the cluster; equals its node id in the simulator, and is never 0.
    ServerId(u16)
}
number! {
    /// A client session: the scope in which sequence numbers count (§8; Ongaro's thesis, §6.3).
    SessionId(u64)
}
number! {
    /// Time by the clock of the cluster, in milliseconds. The log tells it to all servers (thesis, §6.3).
    ClusterTime(u64)
}
number! {
    /// A client's number for one operation. A retry has the same number.
    Sequence(u64)
}
number! {
    /// A key of the store.
    Key(u64)
}

impl Term {
    /// The following term.
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl Index {
    /// The position before the first entry.
    pub const ZERO: Self = Self(0);

    /// The following position.
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }

    /// The preceding position; that of [`Index::ZERO`] is itself.
    pub fn prev(self) -> Self {
        Self(self.0.saturating_sub(1))
    }

    /// The position `count` entries later. Saturates, because the count may come from a peer.
    pub(crate) fn plus(self, count: u64) -> Self {
        Self(self.0.saturating_add(count))
    }
}

impl SessionId {
    /// Tells sessions that the cluster has opened from those whose ids clients have chosen.
    const OPENED: u64 = 1 << 63;

    /// The session that the entry at `index` opens.
    pub fn opened_at(index: Index) -> Self {
        Self(index.0 | Self::OPENED)
    }

    /// The entry that has opened it; `None` if a client has chosen the id. Such a session never ends.
    pub fn opened_by(self) -> Option<Index> {
        (self.0 & Self::OPENED != 0).then_some(Index(self.0 & !Self::OPENED))
    }
}

/// The role of a server.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[repr(u8)]
pub enum RoleKind {
    /// Replies to leaders and candidates (§5.2).
    Follower = 0,
    /// Requests votes (§5.2).
    Candidate = 1,
    /// Serves clients and replicates its log (§5.3).
    Leader = 2,
}

/// A command for the state machine.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Command {
    /// No operation: the first entry of a leader, which commits the entries of earlier terms (§8).
    Noop,
    /// An operation of a client.
    Client {
        /// The client's session.
        session: SessionId,
        /// The client's number for this operation.
        sequence: Sequence,
        /// All operations below this number are finished: the client has the reply or has given up.
        ack_below: Sequence,
        /// The operation.
        op: Op,
    },
    /// The members of the cluster, from this entry on (§6). It does not concern the state machine.
    Configure(Configuration),
    /// Opens the session [`SessionId::opened_at`] this entry.
    OpenSession,
    /// Ends idle sessions. All servers apply it at the same place in the log, so they end the same ones.
    EndSessions {
        /// The time when it was appended.
        now: ClusterTime,
        /// Sessions without a command for this long end.
        idle_ms: u64,
    },
}

impl Command {
    /// A fingerprint of the command, the same in the log, on the disk and in the trace.
    #[inline]
    pub fn digest(&self) -> u64 {
        match *self {
            Self::Noop => fold(1, 0),
            Self::Configure(Configuration { voters, next, learners }) => {
                [voters, next, learners].into_iter().flat_map(Members::words).fold(2, fold)
            }
            Self::OpenSession => fold(3, 0),
            Self::EndSessions { now, idle_ms } => fold(fold(4, now.0), idle_ms),
            Self::Client { session, sequence, ack_below, op } => {
                let (tag, key, a, b) = op.words();
                // Independent multiplications, for speed: each server digests each entry, at each recovery again.
                let id = multiply(session.0 ^ DIGEST[0], sequence.0 ^ DIGEST[1]);
                let operation = multiply(key.0 ^ DIGEST[1], a ^ DIGEST[2]);
                let rest = multiply(b ^ DIGEST[2], ack_below.0 << 8 ^ tag ^ DIGEST[0]);
                fold(id.rotate_left(17) ^ operation, rest)
            }
        }
    }
}

/// The digest of a log after one more entry, from the entry's term and the digest of its command. The empty log has
/// digest 0.
pub(crate) fn extend_digest(log: u64, term: Term, command: u64) -> u64 {
    fold(fold(log, term.0), command)
}

/// An operation on one key.
///
/// A key is absent, or its value is a register (one number) or a list of numbers. `Put` creates a register, `PutList` a
/// list. On an absent key, `Append` creates a list, and `Cas` with `expected: None` creates a register.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Op {
    /// Reads the key.
    Get {
        /// The key.
        key: Key,
    },
    /// Makes the key a register.
    Put {
        /// The key.
        key: Key,
        /// Its new value.
        value: u64,
    },
    /// Makes the key a list of one element.
    PutList {
        /// The key.
        key: Key,
        /// The only element.
        item: u64,
    },
    /// Appends to a list. An absent key counts as an empty list.
    Append {
        /// The key.
        key: Key,
        /// The new last element.
        item: u64,
    },
    /// Sets the register to `new` if its value is `expected`; else returns its value.
    Cas {
        /// The key.
        key: Key,
        /// The required value; `None` for an absent key.
        expected: Option<u64>,
        /// Its new value.
        new: u64,
    },
    /// Deletes the key. A tombstone keeps its version.
    Delete {
        /// The key.
        key: Key,
    },
}

impl Op {
    /// The key of the operation.
    pub fn key(&self) -> Key {
        self.words().1
    }

    /// Whether the operation changes nothing, so that it does not need the log.
    pub fn is_read(&self) -> bool {
        matches!(self, Self::Get { .. })
    }

    /// (tag, key, first operand, second operand): the form that is hashed and encoded.
    pub(crate) fn words(&self) -> (u64, Key, u64, u64) {
        match *self {
            Self::Get { key } => (0, key, 0, 0),
            Self::Put { key, value } => (1, key, value, 0),
            Self::PutList { key, item } => (2, key, item, 0),
            Self::Append { key, item } => (3, key, item, 0),
            Self::Cas { key, expected: None, new } => (4, key, 0, new),
            Self::Cas { key, expected: Some(expected), new } => (5, key, expected, new),
            Self::Delete { key } => (6, key, 0, 0),
        }
    }

    /// The inverse of [`Op::words`]; `None` for an unknown tag.
    pub(crate) fn from_words(tag: u64, key: Key, a: u64, b: u64) -> Option<Self> {
        Some(match tag {
            0 => Self::Get { key },
            1 => Self::Put { key, value: a },
            2 => Self::PutList { key, item: a },
            3 => Self::Append { key, item: a },
            4 => Self::Cas { key, expected: None, new: b },
            5 => Self::Cas { key, expected: Some(a), new: b },
            6 => Self::Delete { key },
            _ => return None,
        })
    }
}

/// Value of a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Value {
    /// One number.
    Register(u64),
    /// A list of numbers, shared so that a reply costs no copy.
    List(Rc<Vec<u64>>),
}

/// Result of an operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OpReply {
    /// The value that `Get` read; `None` for an absent key.
    Value(Option<Value>),
    /// The write took effect. Deletions count as writes, so a write that was executed twice shows in the next version.
    Done {
        /// Number of writes to the key so far.
        version: u64,
    },
    /// `Cas` found this value instead of the expected one. Nothing changed.
    Mismatch(Option<Value>),
    /// The operation does not fit the type of the value (`Append` to a register), or the list is full. Nothing
    /// changed.
    Refused,
    /// The session has ended, or the client has declared the operation finished. Nothing changed. Whether an earlier attempt
    /// took effect is no longer known.
    Forgotten,
}

impl OpReply {
    /// The value that it contains.
    pub fn value(&self) -> Option<&Value> {
        match self {
            Self::Value(value) | Self::Mismatch(value) => value.as_ref(),
            Self::Done { .. } | Self::Refused | Self::Forgotten => None,
        }
    }
}

const DIGEST: [u64; 3] = [0xa076_1d64_78bd_642f, 0xe703_7ed1_a0b4_28db, 0x8ebc_6af0_9c88_c6e3];

/// Multiplies to 128 bits and folds them to 64.
fn multiply(a: u64, b: u64) -> u64 {
    let product = u128::from(a) * u128::from(b);
    (product as u64) ^ ((product >> 64) as u64)
}

/// One step of a 64-bit hash (the finaliser of splitmix64). Its values are part of the disk and trace formats, so it must
/// not change with a library.
pub(crate) fn fold(hash: u64, word: u64) -> u64 {
    let mut z = (hash ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15).wrapping_add(0x2545_f491_4f6c_dd1d);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// "Raft determines which of two logs is more up-to-date by comparing the index and term of the last
    /// entries in the logs" (§5.4.1).
    #[test]
    fn operations_survive_their_words() {
        let key = Key(7);
        for op in [
            Op::Get { key },
            Op::Put { key, value: 1 },
            Op::PutList { key, item: 2 },
            Op::Append { key, item: 3 },
            Op::Cas { key, expected: None, new: 4 },
            Op::Cas { key, expected: Some(0), new: 4 },
            Op::Delete { key },
        ] {
            let (tag, key, a, b) = op.words();
            assert_eq!(Op::from_words(tag, key, a, b), Some(op));
        }
        assert_eq!(Op::from_words(7, key, 0, 0), None);
    }

    #[test]
    fn digests_tell_commands_apart() {
        let of = |sequence, op| crate::entries::fixtures::command(1, sequence, 0, op).digest();
        let put = Op::Put { key: Key(1), value: 1 };
        let other = Op::Append { key: Key(1), item: 1 };
        assert_eq!(of(1, put), of(1, put));
        assert_ne!(of(1, put), of(2, put));
        assert_ne!(of(1, put), of(1, other));
        assert_ne!(of(1, put), Command::Noop.digest());
    }
}
