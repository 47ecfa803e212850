//! Words for the records from which oracles repeat a server's decisions.
//!
//! They say again what a message or another record says, so a story shows them only as evidence.

use raft_async::trace as raft;
use raft_async::trace::inputs::{self, Subject};
use sim_io::story::{Description, Weight};
use sim_runtime::trace::Record;
use sim_runtime::words::counted;

use super::words;

pub(super) fn describe(record: &Record) -> Option<Description> {
    let text = of_messages(record).or_else(|| of_requests(record)).or_else(|| of_log(record))?;
    Some(Description::new(Weight::Detail, text))
}

fn of_messages(record: &Record) -> Option<String> {
    Some(if let Some(raft::AppendReplySent { term, to, success, match_index }) = record.get() {
        match success {
            0 => format!("refuses AppendEntries of n{to}, term {term}"),
            _ => format!("acknowledges its log up to entry {match_index} to n{to}, term {term}"),
        }
    } else if let Some(inputs::AppendRead { from, term, prev_index, prev_term, commit_count, .. }) =
        record.get()
    {
        let previous = words::entry(prev_index, prev_term);
        let count = commit_count & 0xffff;
        let commit = commit_count >> 16;
        format!("reads AppendEntries t{term} of {from}: prev {previous} +{count}, commit {commit}")
    } else if let Some(inputs::AppendReplyRead { from, term, match_index, round }) = record.get() {
        // The record does not tell a refusal from a match with the empty log.
        let outcome = match match_index {
            0 => "no entry matches".to_owned(),
            index => format!("matches up to {index}"),
        };
        format!("reads AppendReply t{term} of {from} in round {round}: {outcome}")
    } else if let Some(inputs::RoundSent { round, .. }) = record.get() {
        format!("begins round {round} of AppendEntries")
    } else if let Some(inputs::TimerReset {}) = record.get() {
        "resets its election timer".to_owned()
    } else {
        message_read(&record.get()?)
    })
}

fn message_read(read: &inputs::MessageRead) -> String {
    let inputs::MessageRead { from, term, subject, last_index, last_term } = *read;
    let last = words::entry(last_index, last_term);
    match subject {
        Subject::VoteRequest => format!("reads RequestVote t{term} of {from}, whose log ends {last}"),
        Subject::SuccessorsRequest => {
            format!("reads RequestVote t{term} of the successor {from}, whose log ends {last}")
        }
        Subject::PreVoteRequest => format!("reads PreVote t{term} of {from}, whose log ends {last}"),
        Subject::Vote => format!("reads a vote of {from}, t{term}"),
        Subject::PreVote => format!("reads a pre-vote of {from}, t{term}"),
        Subject::Snapshot => format!("reads InstallSnapshot t{term} of {from}, up to {last}"),
        Subject::TimeoutNow => format!("reads TimeoutNow t{term} of {from}"),
        Subject::Other => format!("reads a message of {from}, t{term}"),
    }
}

fn of_requests(record: &Record) -> Option<String> {
    Some(if let Some(inputs::RequestRead { session, sequence }) = record.get() {
        format!("reads the request {}", words::call((session, sequence)))
    } else if let Some(inputs::RequestAnswered { session, sequence }) = record.get() {
        format!("replies to {}", words::call((session, sequence)))
    } else if let Some(inputs::Backlog { bytes }) = record.get() {
        format!("has {} of replies to send on one connection", counted(bytes, "byte"))
    } else if let Some(inputs::ReadConfirmed { index, commit, .. }) = record.get() {
        format!("confirms a read at index {index} (its commit index was {commit} when the read arrived)")
    } else {
        let raft::WriteRefused { term } = record.get()?;
        format!("refuses a write while it hands over term {term}")
    })
}

fn of_log(record: &Record) -> Option<String> {
    Some(if let Some(raft::EntryWritten { index, term, place, .. }) = record.get() {
        format!("writes {} at byte {} of a file of its log", words::entry(index, term), place >> 24)
    } else if let Some(raft::LogSummary { last_index, last_term, .. }) = record.get() {
        format!("leads with a log that ends {}", words::entry(last_index, last_term))
    } else if let Some(raft::SnapshotReceived { index, len }) = record.get() {
        format!("has {} of the snapshot up to entry {index}", counted(len, "byte"))
    } else if let Some(raft::ConfigurationNamed { group, low, high, .. }) = record.get() {
        let group = match group {
            raft::Group::Voters => "voters",
            raft::Group::Next => "new voters",
            raft::Group::Learners => "learners",
        };
        let members = raft_async::membership::Members::from_words([low, high]);
        let members = if members.is_empty() { "none".to_owned() } else { members.to_string() };
        format!("names the {group} of a configuration: {members}")
    } else if let Some(oracles::internal::records::Quiesced {}) = record.get() {
        "clients begin no more operations".to_owned()
    } else {
        let oracles::internal::records::Settled {} = record.get()?;
        "the time to recover is over".to_owned()
    })
}
