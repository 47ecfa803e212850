//! Matches a message with the record in which its sender has announced it.

use raft_async::trace as raft;
use raft_async::wire::{Ballot, Message};
use sim_runtime::trace::Record;

/// A server's record that it sends a message: sender, receiver and subject.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) struct Announcement(u64, u64, Subject);

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Subject {
    Append,
    AppendReply,
    VoteRequest,
    VoteReply,
}

impl Announcement {
    pub(super) fn of_record(record: &Record) -> Option<Self> {
        let (to, subject) = if let Some(raft::AppendSent { to, .. }) = record.get() {
            (to, Subject::Append)
        } else if let Some(raft::AppendReplySent { to, .. }) = record.get() {
            (to, Subject::AppendReply)
        } else if let Some(raft::VoteRequestSent { to, .. }) = record.get() {
            (to, Subject::VoteRequest)
        } else {
            (record.get::<raft::VoteReplySent>()?.to, Subject::VoteReply)
        };
        Some(Self(record.node.0.into(), to, subject))
    }

    pub(super) fn of_message(from: u64, to: u64, message: &Message<'_>) -> Option<Self> {
        let subject = match message {
            Message::Append(_) => Subject::Append,
            Message::AppendReply(_) => Subject::AppendReply,
            Message::VoteRequest(ask) if ask.ballot != Ballot::PreVote => Subject::VoteRequest,
            Message::VoteReply(reply) if !reply.pre_vote => Subject::VoteReply,
            _ => return None,
        };
        Some(Self(from, to, subject))
    }
}
