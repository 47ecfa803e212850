//! The messages of little_raft as JSON. The library has no encoding.

use little_raft::message::LogEntry;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Message, Transition};
use crate::protocol::{self, Command};

#[derive(Serialize, Deserialize)]
#[serde(remote = "Message")]
enum Fields {
    AppendEntryRequest {
        from_id: usize,
        term: usize,
        prev_log_index: usize,
        prev_log_term: usize,
        #[serde(serialize_with = "write_entries", deserialize_with = "read_entries")]
        entries: Vec<LogEntry<Transition>>,
        commit_index: usize,
    },
    AppendEntryResponse {
        from_id: usize,
        term: usize,
        success: bool,
        last_index: usize,
        mismatch_index: Option<usize>,
    },
    VoteRequest {
        from_id: usize,
        term: usize,
        last_log_index: usize,
        last_log_term: usize,
    },
    VoteResponse {
        from_id: usize,
        term: usize,
        vote_granted: bool,
    },
    InstallSnapshotRequest {
        from_id: usize,
        term: usize,
        last_included_index: usize,
        last_included_term: usize,
        offset: usize,
        data: String,
        done: bool,
    },
    InstallSnapshotResponse {
        from_id: usize,
        term: usize,
        last_included_index: usize,
    },
}

#[derive(Serialize, Deserialize)]
struct Wire(#[serde(with = "Fields")] Message);

fn write_entries<S: Serializer>(entries: &[LogEntry<Transition>], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(entries.iter().map(|entry| (entry.index, entry.term, entry.transition.0)))
}

fn read_entries<'a, D: Deserializer<'a>>(deserializer: D) -> Result<Vec<LogEntry<Transition>>, D::Error> {
    let entries = Vec::<(usize, usize, Option<Command>)>::deserialize(deserializer)?.into_iter();
    Ok(entries
        .map(|(index, term, command)| LogEntry { index, term, transition: Transition(command) })
        .collect())
}

pub fn encode(message: Message) -> Vec<u8> {
    protocol::encode(&Wire(message))
}

pub fn decode(bytes: &[u8]) -> Message {
    protocol::decode::<Wire>(bytes).0
}
