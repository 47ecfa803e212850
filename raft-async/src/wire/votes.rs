//! RequestVote (§5.2), PreVote (thesis, §9.6), and the request that an election begin at once (thesis, §3.10).

use crate::codec::{Fields, Malformed, Put, Reader};
use crate::entries::LastEntry;
use crate::types::{ServerId, Term};

/// What a vote is requested for.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Ballot {
    /// The election of a leader.
    Election,
    /// An election that the leader itself asked for (thesis, §3.10). Voters take part although they hear a leader.
    Transfer,
    /// PreVote (thesis, §9.6): would the sender get the vote in the next term? The answer binds nobody.
    PreVote,
}

/// RequestVote (§5.2).
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct VoteRequest {
    /// What it is about.
    pub ballot: Ballot,
    /// The sender's term.
    pub term: Term,
    /// The candidate.
    pub candidate: ServerId,
    /// The last entry of the candidate's log.
    pub last: LastEntry,
}

/// Reply to RequestVote.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct VoteReply {
    /// The voter's term when it decided.
    pub term: Term,
    /// The voter.
    pub voter: ServerId,
    /// Whether the candidate got the vote.
    pub granted: bool,
    /// Whether this is the answer to a pre-vote.
    pub pre_vote: bool,
}

/// TimeoutNow (thesis, §3.10): the leader asks a server to start an election at once.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct TimeoutNow {
    /// The leader's term.
    pub term: Term,
    /// The leader.
    pub leader: ServerId,
}

impl VoteRequest {
    pub(super) fn put_fields(&self, b: &mut Fields) {
        b.put_u64(self.term.0);
        b.put_u16(self.candidate.0);
        b.put_words([self.last.term.0, self.last.index.0]);
    }
}

impl VoteReply {
    pub(super) fn put_fields(&self, b: &mut Fields) {
        b.put_u64(self.term.0);
        b.put_u16(self.voter.0);
        b.put_u8(self.granted.into());
    }
}

impl TimeoutNow {
    pub(super) fn put_fields(&self, b: &mut Fields) {
        b.put_u64(self.term.0);
        b.put_u16(self.leader.0);
    }
}

pub(super) fn request(r: &mut Reader<'_>, ballot: Ballot) -> Result<VoteRequest, Malformed> {
    let (term, candidate, last) = (Term(r.u64()?), ServerId(r.u16()?), super::last(r)?);
    Ok(VoteRequest { ballot, term, candidate, last })
}

pub(super) fn reply(r: &mut Reader<'_>, pre_vote: bool) -> Result<VoteReply, Malformed> {
    let (term, voter, granted) = (Term(r.u64()?), ServerId(r.u16()?), r.bool()?);
    Ok(VoteReply { term, voter, granted, pre_vote })
}

pub(super) fn timeout_now(r: &mut Reader<'_>) -> Result<TimeoutNow, Malformed> {
    Ok(TimeoutNow { term: Term(r.u64()?), leader: ServerId(r.u16()?) })
}
