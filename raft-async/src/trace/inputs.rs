//! Trace records of what a server decides on: the messages that it reads, and the times of its rounds. Kinds 230 to 239.
//!
//! With them, an oracle takes each decision a second time. Times are those of the server's own clock.

use crate::wire::{AppendOutcome, Ballot, ClientReply, Message};
use sim_runtime::time::Instant;
use sim_runtime::trace::Word;
use sim_runtime::{Handle, NodeId};

sim_runtime::records! {
    /// A server reads AppendEntries. `commit_count` is `commit << 16 | count`.
    AppendRead = 230 aux(from: NodeId) { term, prev_index, prev_term, commit_count, round }
    /// A server reads the reply to it. A refusal has `match_index` 0.
    AppendReplyRead = 231 aux(from: NodeId) { term, match_index, round }
    /// A server reads another message of a server. `last_*` is the end of a candidate's log, or of a snapshot.
    MessageRead = 232 aux(from: NodeId) { term, subject: Subject, last_index, last_term }
    /// The message that a follower has read last resets its election timer.
    TimerReset = 233 {}
    /// A leader sends the first message of a round.
    RoundSent = 234 { round, at_ns }
    /// A leader will answer a read once it has applied `index`. Its commit index was `commit` when the read arrived.
    ReadConfirmed = 235 { index, arrived_ns, commit }
    /// A server reads the request of a client.
    RequestRead = 236 { session, sequence }
    /// A server sends its reply to a client: a result, or a redirection.
    RequestAnswered = 237 { session, sequence }
    /// With a reply, so many bytes wait on one connection that it will be late, or is dropped. The client must ask again.
    Backlog = 238 { bytes }
}

/// The kind of message in a [`MessageRead`].
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Subject {
    VoteRequest,
    SuccessorsRequest,
    PreVoteRequest,
    Vote,
    PreVote,
    Snapshot,
    TimeoutNow,
    /// Only its term matters.
    Other,
}

impl Word for Subject {
    fn to_word(self) -> u64 {
        self as u64
    }
    fn from_word(word: u64) -> Self {
        use Subject::*;
        [VoteRequest, SuccessorsRequest, PreVoteRequest, Vote, PreVote, Snapshot, TimeoutNow, Other]
            [word as usize]
    }
}

pub(crate) fn clock_ns() -> u64 {
    Instant::now().since_boot().as_nanos() as u64
}

#[inline]
pub(crate) fn report(world: &Handle, message: &Message<'_>) {
    match message {
        Message::Append(append) => world.emit(AppendRead {
            from: NodeId(append.leader.0),
            term: append.term.0,
            prev_index: append.prev.index.0,
            prev_term: append.prev.term.0,
            commit_count: append.commit.0 << 16 | append.entries.len() as u64,
            round: append.round,
        }),
        Message::AppendReply(reply) => world.emit(AppendReplyRead {
            from: NodeId(reply.follower.0),
            term: reply.term.0,
            match_index: if let AppendOutcome::Matched(index) = reply.outcome { index.0 } else { 0 },
            round: reply.round,
        }),
        Message::ClientRequest(request) => {
            world.emit(RequestRead { session: request.session.0, sequence: request.sequence.0 });
        }
        _ => report_other(world, message),
    }
}

pub(crate) fn report_answer(reply: &ClientReply) {
    sim_runtime::trace::emit(RequestAnswered { session: reply.session.0, sequence: reply.sequence.0 });
}

fn report_other(world: &Handle, message: &Message<'_>) {
    let (Some(from), Some(term)) = (message.sender(), message.term()) else { return };
    let (subject, last) = match message {
        Message::VoteRequest(request) => match request.ballot {
            Ballot::Election => (Subject::VoteRequest, Some(request.last)),
            Ballot::Transfer => (Subject::SuccessorsRequest, Some(request.last)),
            Ballot::PreVote => (Subject::PreVoteRequest, Some(request.last)),
        },
        Message::VoteReply(reply) if reply.granted && reply.pre_vote => (Subject::PreVote, None),
        Message::VoteReply(reply) if reply.granted => (Subject::Vote, None),
        Message::Snapshot(chunk) => (Subject::Snapshot, Some(chunk.id.last)),
        Message::TimeoutNow(_) => (Subject::TimeoutNow, None),
        _ => (Subject::Other, None),
    };
    let (last_index, last_term) = last.map_or((0, 0), |last| (last.index.0, last.term.0));
    world.emit(MessageRead { from: NodeId(from.0), term: term.0, subject, last_index, last_term });
}
