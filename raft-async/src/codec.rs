//! Little-endian encoding of numbers, operations, replies and entries, for messages and for files.
//!
//! Invariant: every read checks the remaining length, so arbitrary bytes cause `Err(Malformed)`, never a panic and never
//! an allocation larger than the input.

use crate::entries::Entry;
use crate::membership::{Configuration, Members};
use crate::types::{ClusterTime, Command, Key, Op, OpReply, Sequence, ServerId, SessionId, Term, Value};
use crc32fast::Hasher;
use std::rc::Rc;
use std::sync::LazyLock;

/// The bytes are not a valid encoding.
#[derive(Copy, Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("malformed bytes")]
pub struct Malformed;

/// The length of an operation.
const OP_BYTES: usize = 1 + 3 * 8;

/// The length of an entry's term and of the type of its command.
const ENTRY_HEAD_BYTES: usize = 8 + 1;

/// The length of the other fields of a client's command.
const CLIENT_BYTES: usize = 3 * 8 + OP_BYTES;

/// The longest encoding of an entry.
pub(crate) const MAX_ENTRY_BYTES: usize = ENTRY_HEAD_BYTES + CLIENT_BYTES;

/// The CRC-32 of `bytes`. Cloning a hasher avoids the detection of processor features in `Hasher::new`.
#[inline]
pub(crate) fn crc32(bytes: &[u8]) -> u32 {
    static BLANK: LazyLock<Hasher> = LazyLock::new(Hasher::new);
    let mut hasher = BLANK.clone();
    hasher.update(bytes);
    hasher.finalize()
}

/// Reads values from the front of a slice.
#[derive(Copy, Clone, Debug)]
pub(crate) struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn bytes(&mut self, count: usize) -> Result<&'a [u8], Malformed> {
        let (taken, rest) = self.0.split_at_checked(count).ok_or(Malformed)?;
        self.0 = rest;
        Ok(taken)
    }

    /// As [`Reader::bytes`], for a constant length: reads from the result need no further checks.
    #[inline]
    pub(crate) fn chunk<const N: usize>(&mut self) -> Result<&'a [u8; N], Malformed> {
        let (taken, rest) = self.0.split_first_chunk::<N>().ok_or(Malformed)?;
        self.0 = rest;
        Ok(taken)
    }

    #[inline]
    fn array<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        self.chunk::<N>().copied()
    }

    pub(crate) fn u8(&mut self) -> Result<u8, Malformed> {
        Ok(self.array::<1>()?[0])
    }

    pub(crate) fn u16(&mut self) -> Result<u16, Malformed> {
        self.array().map(u16::from_le_bytes)
    }

    pub(crate) fn u32(&mut self) -> Result<u32, Malformed> {
        self.array().map(u32::from_le_bytes)
    }

    pub(crate) fn u64(&mut self) -> Result<u64, Malformed> {
        self.array().map(u64::from_le_bytes)
    }

    pub(crate) fn bool(&mut self) -> Result<bool, Malformed> {
        match self.u8()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(Malformed),
        }
    }

    /// Checks that no bytes are left.
    pub(crate) fn end(self) -> Result<(), Malformed> {
        if self.0.is_empty() { Ok(()) } else { Err(Malformed) }
    }

    pub(crate) fn op(&mut self) -> Result<Op, Malformed> {
        let mut op = Reader(self.chunk::<OP_BYTES>()?);
        let tag = op.u8()?;
        let (key, a, b) = (Key(op.u64()?), op.u64()?, op.u64()?);
        Op::from_words(tag.into(), key, a, b).ok_or(Malformed)
    }

    #[inline]
    pub(crate) fn entry(&mut self) -> Result<Entry, Malformed> {
        let mut head = Reader(self.chunk::<ENTRY_HEAD_BYTES>()?);
        let (term, tag) = (Term(head.u64()?), head.u8()?);
        let command = match tag {
            0 => Command::Noop,
            1 => {
                let mut client = Reader(self.chunk::<CLIENT_BYTES>()?);
                Command::Client {
                    session: SessionId(client.u64()?),
                    sequence: Sequence(client.u64()?),
                    ack_below: Sequence(client.u64()?),
                    op: client.op()?,
                }
            }
            2 => Command::Configure(self.configuration()?),
            3 => Command::OpenSession,
            4 => Command::EndSessions { now: ClusterTime(self.u64()?), idle_ms: self.u64()? },
            _ => return Err(Malformed),
        };
        Ok(Entry { term, command })
    }

    /// A server, or none.
    pub(crate) fn server(&mut self) -> Result<Option<ServerId>, Malformed> {
        let id = self.u16()?;
        Ok((id != 0).then_some(ServerId(id)))
    }

    pub(crate) fn members(&mut self) -> Result<Members, Malformed> {
        Ok(Members::from_words([self.u64()?, self.u64()?]))
    }

    pub(crate) fn configuration(&mut self) -> Result<Configuration, Malformed> {
        Ok(Configuration { voters: self.members()?, next: self.members()?, learners: self.members()? })
    }

    pub(crate) fn reply(&mut self) -> Result<OpReply, Malformed> {
        Ok(match self.u8()? {
            0 => OpReply::Value(self.value()?),
            1 => OpReply::Done { version: self.u64()? },
            2 => OpReply::Mismatch(self.value()?),
            3 => OpReply::Refused,
            4 => OpReply::Forgotten,
            _ => return Err(Malformed),
        })
    }

    pub(crate) fn value(&mut self) -> Result<Option<Value>, Malformed> {
        Ok(match self.u8()? {
            0 => None,
            1 => Some(Value::Register(self.u64()?)),
            2 => {
                let count = self.u32()? as usize;
                // Checks the count against the remaining length before the allocation.
                let (items, _) = self.bytes(count.checked_mul(8).ok_or(Malformed)?)?.as_chunks();
                Some(Value::List(Rc::new(items.iter().copied().map(u64::from_le_bytes).collect())))
            }
            _ => return Err(Malformed),
        })
    }
}

/// Appends encoded values. All methods are inlined, so that the offsets of adjacent fields are constants.
pub(crate) trait Put {
    fn put(&mut self, bytes: &[u8]);

    #[inline(always)]
    fn put_u8(&mut self, value: u8) {
        self.put(&[value]);
    }
    #[inline(always)]
    fn put_u16(&mut self, value: u16) {
        self.put(&value.to_le_bytes());
    }
    #[inline(always)]
    fn put_u32(&mut self, value: u32) {
        self.put(&value.to_le_bytes());
    }
    #[inline(always)]
    fn put_u64(&mut self, value: u64) {
        self.put(&value.to_le_bytes());
    }
    #[inline(always)]
    fn put_words<const N: usize>(&mut self, words: [u64; N]) {
        self.put(words.map(u64::to_le_bytes).as_flattened());
    }

    /// A server's id, or 0 for none.
    #[inline(always)]
    fn put_server(&mut self, server: Option<ServerId>) {
        self.put_u16(server.map_or(0, |server| server.0));
    }

    #[inline(always)]
    fn put_op(&mut self, op: &Op) {
        let (tag, key, a, b) = op.words();
        self.put_u8(tag as u8);
        self.put_words([key.0, a, b]);
    }

    #[inline(always)]
    fn put_entry(&mut self, entry: &Entry) {
        self.put_u64(entry.term.0);
        match entry.command {
            Command::Noop => self.put_u8(0),
            Command::Client { session, sequence, ack_below, op } => {
                self.put_u8(1);
                self.put_words([session.0, sequence.0, ack_below.0]);
                self.put_op(&op);
            }
            Command::Configure(configuration) => {
                self.put_u8(2);
                self.put_configuration(&configuration);
            }
            Command::OpenSession => self.put_u8(3),
            Command::EndSessions { now, idle_ms } => {
                self.put_u8(4);
                self.put_words([now.0, idle_ms]);
            }
        }
    }

    #[inline(always)]
    fn put_configuration(&mut self, configuration: &Configuration) {
        let Configuration { voters, next, learners } = configuration;
        [voters, next, learners].into_iter().for_each(|members| self.put_words(members.words()));
    }

    /// The elements of a list follow separately: `put_items`.
    #[inline(always)]
    fn put_reply(&mut self, reply: &OpReply) {
        match reply {
            OpReply::Value(value) => {
                self.put_u8(0);
                self.put_value(value.as_ref());
            }
            OpReply::Done { version } => {
                self.put_u8(1);
                self.put_u64(*version);
            }
            OpReply::Mismatch(value) => {
                self.put_u8(2);
                self.put_value(value.as_ref());
            }
            OpReply::Refused => self.put_u8(3),
            OpReply::Forgotten => self.put_u8(4),
        }
    }

    /// The elements of a list follow separately: `put_items`.
    #[inline(always)]
    fn put_value(&mut self, value: Option<&Value>) {
        match value {
            None => self.put_u8(0),
            Some(Value::Register(value)) => {
                self.put_u8(1);
                self.put_u64(*value);
            }
            Some(Value::List(items)) => {
                self.put_u8(2);
                self.put_u32(items.len() as u32);
            }
        }
    }

    /// The elements of a value that is a list.
    fn put_items(&mut self, value: Option<&Value>) {
        if let Some(Value::List(items)) = value {
            // A capacity check for each item would take 2 % of a long run.
            let mut words = [[0; 8]; 64];
            for items in items.chunks(words.len()) {
                for (word, item) in words.iter_mut().zip(items) {
                    *word = item.to_le_bytes();
                }
                self.put(words[..items.len()].as_flattened());
            }
        }
    }
}

impl Put for Vec<u8> {
    fn put(&mut self, bytes: &[u8]) {
        self.extend_from_slice(bytes);
    }
}

/// Adjacent fields that are appended to a buffer together, with one capacity check.
pub(crate) struct Fields {
    bytes: [u8; MAX_FIELDS_BYTES],
    len: usize,
}

/// Maximum length of such fields: an entry with its frame header in the log file.
const MAX_FIELDS_BYTES: usize = 96;

impl Fields {
    #[inline(always)]
    pub(crate) fn new() -> Self {
        Self { bytes: [0; MAX_FIELDS_BYTES], len: 0 }
    }

    #[inline(always)]
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes[..self.len]
    }

    #[inline(always)]
    pub(crate) fn bytes_mut(&mut self) -> &mut [u8] {
        &mut self.bytes[..self.len]
    }
}

impl Put for Fields {
    #[inline(always)]
    fn put(&mut self, bytes: &[u8]) {
        self.bytes[self.len..self.len + bytes.len()].copy_from_slice(bytes);
        self.len += bytes.len();
    }
}

#[cfg(test)]
pub(crate) mod arbitrary {
    //! Strategies for property tests.

    use super::*;
    use proptest::prelude::*;

    pub(crate) fn op() -> impl Strategy<Value = Op> {
        (0..7_u64, any::<u64>(), any::<u64>(), any::<u64>())
            .prop_map(|(tag, key, a, b)| Op::from_words(tag, Key(key), a, b).expect("the tag is known"))
    }

    pub(crate) fn entry() -> impl Strategy<Value = Entry> {
        let client = (any::<u64>(), any::<u64>(), any::<u64>(), op())
            .prop_map(|(session, seq, ack, op)| crate::entries::fixtures::command(session, seq, ack, op));
        let members = || any::<[u64; 2]>().prop_map(Members::from_words);
        let configuration = (members(), members(), members()).prop_map(|(voters, next, learners)| {
            Command::Configure(Configuration { voters, next, learners })
        });
        let end_sessions = any::<[u64; 2]>()
            .prop_map(|[now, idle_ms]| Command::EndSessions { now: ClusterTime(now), idle_ms });
        let others = prop_oneof![Just(Command::Noop), Just(Command::OpenSession), end_sessions];
        (any::<u64>(), prop_oneof![others, client, configuration])
            .prop_map(|(term, command)| Entry { term: Term(term), command })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn an_entry_survives_its_encoding(entry in arbitrary::entry()) {
            let mut bytes = Vec::new();
            bytes.put_entry(&entry);
            prop_assert!(bytes.len() <= MAX_ENTRY_BYTES);
            let mut reader = Reader(&bytes);
            let decoded = reader.entry().expect("it was just encoded");
            // Unused operands are not encoded, so the digests are compared, too.
            prop_assert_eq!(decoded.command.digest(), entry.command.digest());
            prop_assert_eq!(decoded, entry);
            prop_assert_eq!(reader.end(), Ok(()));
        }
    }
}
