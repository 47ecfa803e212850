//! Messages between servers, and between clients and servers, as frames.
//!
//! ```text
//!   frame = length of the body (u32) │ CRC-32 of the body (u32) │ body = kind (u8) │ fields, little-endian
//! ```
//!
//! A datagram is exactly one frame. On a stream, [`body_bytes`] reads the length from the header, and refuses invalid
//! lengths before anything is allocated. Replies are not correlated with requests by the transport: a reply contains the
//! term, and the position, round or sequence number, of its request.
//!
//! Invariants: encoding uses a buffer of the caller; decoding borrows; decoding arbitrary bytes neither panics nor
//! allocates more than their length.

mod operator;
mod sessions;
mod snapshot;
mod votes;

use crate::codec::{Fields, MAX_ENTRY_BYTES, Malformed, Put, Reader, crc32};
use crate::entries::{Entry, LastEntry};
use crate::types::{Index, Op, OpReply, Sequence, ServerId, SessionId, Term};
pub use operator::{Goal, GoalState, OperatorReply, OperatorRequest};
pub use sessions::{SessionAnswer, SessionReply, SessionRequest};
pub use snapshot::{SnapshotChunk, SnapshotReply};
pub use votes::{Ballot, TimeoutNow, VoteReply, VoteRequest};

/// The largest frame: it fits a datagram.
pub const MAX_FRAME_BYTES: usize = 60 * 1024;

/// Initial capacity of buffers. Most frames are shorter.
pub(crate) const TYPICAL_FRAME_BYTES: usize = 512;

/// Length and checksum.
pub const FRAME_HEADER_BYTES: usize = 8;

/// The largest part of a snapshot that fits a frame.
pub(crate) const MAX_CHUNK_BYTES: usize = MAX_FRAME_BYTES - 128;

/// The number of entries that fit a frame, whatever their size.
pub(crate) const MAX_ENTRIES_PER_FRAME: usize = (MAX_FRAME_BYTES - 128) / MAX_ENTRY_BYTES;

/// AppendEntries (§5.3); without entries, a heartbeat.
#[derive(Copy, Clone, Debug)]
pub struct AppendRequest<'a> {
    /// The leader's term.
    pub term: Term,
    /// The leader.
    pub leader: ServerId,
    /// The entry just before the new ones.
    pub prev: LastEntry,
    /// The leader's commit index.
    pub commit: Index,
    /// The leader's latest read round, echoed by the reply (§8: "exchange heartbeat messages with a majority
    /// of the cluster before responding to read-only requests").
    pub round: u64,
    /// The new entries.
    pub entries: Entries<'a>,
}

/// Reply to AppendEntries.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct AppendReply {
    /// The term of the request.
    pub term: Term,
    /// The sender.
    pub follower: ServerId,
    /// The latest read round seen from the leader of that term.
    pub round: u64,
    /// The result.
    pub outcome: AppendOutcome,
}

/// Result of an AppendEntries request.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum AppendOutcome {
    /// The follower's log equals the leader's up to this index, and is durable.
    Matched(Index),
    /// The follower does not have the previous entry of the request, or the request's term is old.
    Conflict {
        /// The previous index of the refused request. It identifies the request among those in flight.
        refused: Index,
        /// Where the logs may agree (§5.3, the paragraph on fewer rejected AppendEntries).
        hint: ConflictHint,
    },
}

/// A follower's information about the position where its log diverges from the leader's.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct ConflictHint {
    /// "the term of the conflicting entry"; 0 when the follower's log is too short.
    pub term: Term,
    /// "and the first index it stores for that term"; for a short log, the index after its last.
    pub first: Index,
}

/// Request of a client.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct ClientRequest {
    /// The client's session.
    pub session: SessionId,
    /// Its number for this operation.
    pub sequence: Sequence,
    /// All operations below this number are finished.
    pub ack_below: Sequence,
    /// The operation.
    pub op: Op,
}

/// Reply to a client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClientReply {
    /// The client's session.
    pub session: SessionId,
    /// The client's number for the operation.
    pub sequence: Sequence,
    /// The answer.
    pub answer: Answer,
}

/// Result of a client's request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answer {
    /// The operation was executed.
    Done(OpReply),
    /// The server does not lead. The operation may take effect all the same.
    NotLeader {
        /// The leader, if known.
        hint: Option<ServerId>,
    },
}

/// A message between servers, or between a client and a server.
#[derive(Clone, Debug)]
pub enum Message<'a> {
    /// RequestVote.
    VoteRequest(VoteRequest),
    /// Its reply.
    VoteReply(VoteReply),
    /// AppendEntries.
    Append(AppendRequest<'a>),
    /// Its reply.
    AppendReply(AppendReply),
    /// InstallSnapshot.
    Snapshot(SnapshotChunk<'a>),
    /// Its reply.
    SnapshotReply(SnapshotReply),
    /// TimeoutNow.
    TimeoutNow(TimeoutNow),
    /// From a client.
    ClientRequest(ClientRequest),
    /// To a client.
    ClientReply(ClientReply),
    /// From a new client.
    SessionRequest(SessionRequest),
    /// To a new client.
    SessionReply(SessionReply),
    /// From an operator.
    OperatorRequest(OperatorRequest),
    /// To an operator.
    OperatorReply(OperatorReply),
}

impl Message<'_> {
    /// The term of a message between servers.
    pub fn term(&self) -> Option<Term> {
        match self {
            Self::VoteRequest(m) => Some(m.term),
            Self::VoteReply(m) => Some(m.term),
            Self::Append(m) => Some(m.term),
            Self::AppendReply(m) => Some(m.term),
            Self::Snapshot(m) => Some(m.term),
            Self::SnapshotReply(m) => Some(m.term),
            Self::TimeoutNow(m) => Some(m.term),
            Self::ClientRequest(_)
            | Self::ClientReply(_)
            | Self::SessionRequest(_)
            | Self::SessionReply(_)
            | Self::OperatorRequest(_)
            | Self::OperatorReply(_) => None,
        }
    }

    /// The sender of a message between servers.
    pub(crate) fn sender(&self) -> Option<ServerId> {
        match self {
            Self::VoteRequest(m) => Some(m.candidate),
            Self::VoteReply(m) => Some(m.voter),
            Self::Append(m) => Some(m.leader),
            Self::AppendReply(m) => Some(m.follower),
            Self::Snapshot(m) => Some(m.leader),
            Self::SnapshotReply(m) => Some(m.follower),
            Self::TimeoutNow(m) => Some(m.leader),
            Self::ClientRequest(_)
            | Self::ClientReply(_)
            | Self::SessionRequest(_)
            | Self::SessionReply(_)
            | Self::OperatorRequest(_)
            | Self::OperatorReply(_) => None,
        }
    }
}

/// The entries of a received AppendEntries, encoded and checked.
#[derive(Copy, Clone, Debug)]
pub struct Entries<'a> {
    count: u16,
    bytes: &'a [u8],
}

impl Entries<'_> {
    /// No entries: a heartbeat.
    pub const NONE: Self = Self { count: 0, bytes: &[] };

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.count.into()
    }

    /// Whether this is a heartbeat.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }
}

impl Iterator for Entries<'_> {
    type Item = Entry;

    fn next(&mut self) -> Option<Entry> {
        self.count = self.count.checked_sub(1)?;
        let mut reader = Reader(self.bytes);
        let entry = reader.entry().expect("the entries were checked when the frame was decoded");
        self.bytes = reader.0;
        Some(entry)
    }
}

const VOTE_REQUEST: u8 = 1;
const VOTE_REPLY: u8 = 2;
const APPEND: u8 = 3;
const APPEND_REPLY: u8 = 4;
const CLIENT_REQUEST: u8 = 5;
const CLIENT_REPLY: u8 = 6;
const SNAPSHOT: u8 = 7;
const SNAPSHOT_REPLY: u8 = 8;
const TRANSFER_VOTE_REQUEST: u8 = 9;
const PRE_VOTE_REQUEST: u8 = 10;
const PRE_VOTE_REPLY: u8 = 11;
const TIMEOUT_NOW: u8 = 12;
const OPERATOR_REQUEST: u8 = 13;
const OPERATOR_REPLY: u8 = 14;
const SESSION_REQUEST: u8 = 15;
const SESSION_REPLY: u8 = 16;
pub(crate) const STATUS_REQUEST: u8 = 17;
pub(crate) const STATUS_REPLY: u8 = 18;

/// Replaces the contents of `frame` with a frame. Its body is `fields`, followed by the output of `fill`.
pub(crate) fn frame(
    frame: &mut Vec<u8>,
    kind: u8,
    fields: impl FnOnce(&mut Fields),
    fill: impl FnOnce(&mut Vec<u8>),
) {
    let mut front = Fields::new();
    front.put(&[0, 0, 0, 0, 0, 0, 0, 0, kind]);
    fields(&mut front);
    frame.clear();
    frame.put(front.bytes());
    fill(frame);
    let (header, body) = frame.split_at_mut(FRAME_HEADER_BYTES);
    header[..4].copy_from_slice(&(body.len() as u32).to_le_bytes());
    header[4..].copy_from_slice(&crc32(body).to_le_bytes());
}

/// Encodes a message into `buffer`, whose contents are replaced.
pub fn encode(message: &Message<'_>, buffer: &mut Vec<u8>) {
    let no_more = |_: &mut Vec<u8>| {};
    match message {
        Message::VoteRequest(m) => {
            let kind = match m.ballot {
                Ballot::Election => VOTE_REQUEST,
                Ballot::Transfer => TRANSFER_VOTE_REQUEST,
                Ballot::PreVote => PRE_VOTE_REQUEST,
            };
            frame(buffer, kind, |b| m.put_fields(b), no_more);
        }
        Message::VoteReply(m) => {
            let kind = if m.pre_vote { PRE_VOTE_REPLY } else { VOTE_REPLY };
            frame(buffer, kind, |b| m.put_fields(b), no_more);
        }
        Message::Append(m) => {
            let fields = |b: &mut Fields| put_append_head(b, m, m.entries.count);
            frame(buffer, APPEND, fields, |b| b.put(m.entries.bytes));
        }
        Message::AppendReply(m) => {
            let fields = |b: &mut Fields| {
                b.put_u64(m.term.0);
                b.put_u16(m.follower.0);
                b.put_u64(m.round);
                match m.outcome {
                    AppendOutcome::Matched(index) => {
                        b.put_u8(0);
                        b.put_u64(index.0);
                    }
                    AppendOutcome::Conflict { refused, hint } => {
                        b.put_u8(1);
                        b.put_words([refused.0, hint.term.0, hint.first.0]);
                    }
                }
            };
            frame(buffer, APPEND_REPLY, fields, no_more);
        }
        Message::Snapshot(m) => frame(buffer, SNAPSHOT, |b| m.put_fields(b), |b| b.put(m.bytes)),
        Message::SnapshotReply(m) => frame(buffer, SNAPSHOT_REPLY, |b| m.put_fields(b), no_more),
        Message::TimeoutNow(m) => frame(buffer, TIMEOUT_NOW, |b| m.put_fields(b), no_more),
        Message::OperatorRequest(m) => frame(buffer, OPERATOR_REQUEST, |b| m.put_fields(b), no_more),
        Message::OperatorReply(m) => frame(buffer, OPERATOR_REPLY, |b| m.put_fields(b), no_more),
        Message::SessionRequest(m) => frame(buffer, SESSION_REQUEST, |b| b.put_u64(m.number), no_more),
        Message::SessionReply(m) => frame(buffer, SESSION_REPLY, |b| m.put_fields(b), no_more),
        Message::ClientRequest(m) => {
            let fields = |b: &mut Fields| {
                b.put_words([m.session.0, m.sequence.0, m.ack_below.0]);
                b.put_op(&m.op);
            };
            frame(buffer, CLIENT_REQUEST, fields, no_more);
        }
        Message::ClientReply(m) => {
            let fields = |b: &mut Fields| {
                b.put_words([m.session.0, m.sequence.0]);
                match &m.answer {
                    Answer::NotLeader { hint } => {
                        b.put_u8(0);
                        b.put_server(*hint);
                    }
                    Answer::Done(reply) => {
                        b.put_u8(1);
                        b.put_reply(reply);
                    }
                }
            };
            frame(buffer, CLIENT_REPLY, fields, |b| {
                if let Answer::Done(reply) = &m.answer {
                    b.put_items(reply.value());
                }
            });
        }
    }
}

/// Encodes an AppendEntries with `entries` of the log; `head.entries` is ignored.
pub fn encode_append(head: &AppendRequest<'_>, entries: &[Entry], buffer: &mut Vec<u8>) {
    let entries = &entries[..entries.len().min(MAX_ENTRIES_PER_FRAME)];
    let fields = |b: &mut Fields| put_append_head(b, head, entries.len() as u16);
    frame(buffer, APPEND, fields, |b| {
        for entry in entries {
            let mut fields = Fields::new();
            fields.put_entry(entry);
            b.put(fields.bytes());
        }
    });
}

#[inline(always)]
fn put_append_head(b: &mut Fields, m: &AppendRequest<'_>, count: u16) {
    b.put_u64(m.term.0);
    b.put_u16(m.leader.0);
    b.put_words([m.prev.term.0, m.prev.index.0, m.commit.0, m.round]);
    b.put_u16(count);
}

/// The length of a frame's body, from its header.
///
/// # Errors
/// [`Malformed`] for a length that no valid frame has.
pub fn body_bytes(header: [u8; FRAME_HEADER_BYTES]) -> Result<usize, Malformed> {
    let announced = Reader(&header).u32()? as usize;
    if announced == 0 || announced > MAX_FRAME_BYTES - FRAME_HEADER_BYTES {
        return Err(Malformed);
    }
    Ok(announced)
}

/// The body of a frame, if length and checksum are right.
#[inline]
pub(crate) fn body(frame: &[u8]) -> Result<&[u8], Malformed> {
    let (header, body) = frame.split_first_chunk::<FRAME_HEADER_BYTES>().ok_or(Malformed)?;
    let checksum = u32::from_le_bytes([header[4], header[5], header[6], header[7]]);
    if body_bytes(*header)? != body.len() || crc32(body) != checksum {
        return Err(Malformed);
    }
    Ok(body)
}

/// Decodes one frame.
///
/// # Errors
/// [`Malformed`] if it is truncated, oversized, damaged, or followed by other bytes.
pub fn decode(frame: &[u8]) -> Result<Message<'_>, Malformed> {
    let mut r = Reader(body(frame)?);
    let message = match r.u8()? {
        VOTE_REQUEST => Message::VoteRequest(votes::request(&mut r, Ballot::Election)?),
        TRANSFER_VOTE_REQUEST => Message::VoteRequest(votes::request(&mut r, Ballot::Transfer)?),
        PRE_VOTE_REQUEST => Message::VoteRequest(votes::request(&mut r, Ballot::PreVote)?),
        VOTE_REPLY => Message::VoteReply(votes::reply(&mut r, false)?),
        PRE_VOTE_REPLY => Message::VoteReply(votes::reply(&mut r, true)?),
        TIMEOUT_NOW => Message::TimeoutNow(votes::timeout_now(&mut r)?),
        OPERATOR_REQUEST => Message::OperatorRequest(operator::request(&mut r)?),
        OPERATOR_REPLY => Message::OperatorReply(operator::reply(&mut r)?),
        SESSION_REQUEST => Message::SessionRequest(SessionRequest { number: r.u64()? }),
        SESSION_REPLY => Message::SessionReply(sessions::reply(&mut r)?),
        APPEND => {
            let mut head = Reader(r.chunk::<{ 8 + 2 + 4 * 8 }>()?);
            let (term, leader, prev) = (Term(head.u64()?), ServerId(head.u16()?), last(&mut head)?);
            let (commit, round) = (Index(head.u64()?), head.u64()?);
            let entries = entries(&mut r)?;
            Message::Append(AppendRequest { term, leader, prev, commit, round, entries })
        }
        APPEND_REPLY => Message::AppendReply(AppendReply {
            term: Term(r.u64()?),
            follower: ServerId(r.u16()?),
            round: r.u64()?,
            outcome: match r.u8()? {
                0 => AppendOutcome::Matched(Index(r.u64()?)),
                1 => AppendOutcome::Conflict {
                    refused: Index(r.u64()?),
                    hint: ConflictHint { term: Term(r.u64()?), first: Index(r.u64()?) },
                },
                _ => return Err(Malformed),
            },
        }),
        SNAPSHOT => Message::Snapshot(snapshot::chunk(&mut r)?),
        SNAPSHOT_REPLY => Message::SnapshotReply(snapshot::reply(&mut r)?),
        CLIENT_REQUEST => Message::ClientRequest(ClientRequest {
            session: SessionId(r.u64()?),
            sequence: Sequence(r.u64()?),
            ack_below: Sequence(r.u64()?),
            op: r.op()?,
        }),
        CLIENT_REPLY => Message::ClientReply(ClientReply {
            session: SessionId(r.u64()?),
            sequence: Sequence(r.u64()?),
            answer: match r.u8()? {
                0 => Answer::NotLeader { hint: r.server()? },
                1 => Answer::Done(r.reply()?),
                _ => return Err(Malformed),
            },
        }),
        _ => return Err(Malformed),
    };
    r.end()?;
    Ok(message)
}

fn last(r: &mut Reader<'_>) -> Result<LastEntry, Malformed> {
    Ok(LastEntry { term: Term(r.u64()?), index: Index(r.u64()?) })
}

/// Checks all entries, so that iterating over them cannot fail.
fn entries<'a>(r: &mut Reader<'a>) -> Result<Entries<'a>, Malformed> {
    let count = r.u16()?;
    let bytes = r.0;
    for _ in 0..count {
        r.entry()?;
    }
    Ok(Entries { count, bytes: &bytes[..bytes.len() - r.0.len()] })
}

#[cfg(test)]
mod tests;
