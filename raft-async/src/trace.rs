//! Trace records of a server, kinds 200 to 299.
//!
//! They report what the server believes. Oracles compare them with the devices: a server reports which bytes of a file
//! hold an entry, and the disk knows which bytes are durable.
//!
//! Invariant: a record is emitted when the fact becomes true for the server: before a message that depends on it
//! leaves, and after the write that contains it.
//! Not here: application (recorded by a wrapper around the state machine), acknowledgement (recorded by the client).

pub mod inputs;

use crate::config::Config;
use crate::membership::Configuration;
use crate::types::{Command, RoleKind, Term, extend_digest};
use sim_runtime::Handle;
use sim_runtime::trace::Word;

/// The `tracing` event of a connection that has ended with an error, or that its peer has closed.
pub const CONNECTION_LOST: &str = "connection lost";
/// The `tracing` event of a connection that is given up for the header of a frame.
pub const MALFORMED_FRAME: &str = "malformed frame";

impl Word for RoleKind {
    fn to_word(self) -> u64 {
        self as u64
    }
    fn from_word(word: u64) -> Self {
        match word {
            0 => Self::Follower,
            1 => Self::Candidate,
            _ => Self::Leader,
        }
    }
}

/// The digest of a log after one more entry, from the entry's term and the digest of its command. The empty log has
/// digest 0. [`LogSummary`] and [`Recovered`] contain this digest.
pub fn extend_log_digest(log_digest: u64, term: u64, command_digest: u64) -> u64 {
    extend_digest(log_digest, Term(term), command_digest)
}

sim_runtime::records! {
    /// The server took a role. For a leader, `last_*` is the end of its log without the no-op of its term.
    Became = 200 { /** The role. */ role: RoleKind, /** Its current term. */ term,
        /** Index of the last entry of its log. */ last_index, /** Term of that entry. */ last_term,
        /** Its commit index. */ commit }
    /// Term and vote were written to bytes [offset, offset + len) of `file`. `vote` is a server's id, or 0 for none.
    HardStateWritten = 201 { /** Current term. */ term, /** Vote in that term. */ vote, /** File id. */ file,
        /** First byte. */ offset, /** Bytes. */ len }
    /// An entry was written to `file`. `digest` covers its command, not its index or term.
    EntryWritten = 202 { /** Position in the log. */ index, /** Term of the entry. */ term,
        /** Digest of the command. */ digest, /** File id. */ file, /** `offset << 24 | len`. */ place }
    /// Entries from `from` on were removed from the log, because of a conflict with a leader (§5.3).
    LogTruncated = 203 { /** First index removed. */ from, /** Its current term. */ term }
    /// The commit index moved to `index`.
    CommitAdvanced = 204 { /** New commit index. */ index, /** Current term. */ term,
        /** Term of the entry at `index`, 0 if the log is shorter. */ entry_term }
    /// The server recovered its state from its disk.
    Recovered = 205 { /** Term. */ term, /** Vote, 0 for none. */ vote, /** Last index of the log. */ last_index,
        /** Its term. */ last_term, /** Digest over (term, command digest) of all entries, in order. */ log_digest }
    /// A candidate sends a vote request.
    VoteRequestSent = 206 { /** Term. */ term, /** Receiver. */ to, /** Candidate's last index. */ last_index,
        /** Candidate's last term. */ last_term }
    /// The server sends a vote reply.
    VoteReplySent = 207 { /** Term in the reply. */ term, /** Candidate. */ to, /** 1 when granted. */ granted }
    /// A candidate counted a vote.
    VoteCounted = 208 { /** The candidate's term. */ term, /** Voter. */ from }
    /// A leader sends AppendEntries: `count` entries after (`prev_index`, `prev_term`).
    AppendSent = 209 { /** Term in the request. */ term, /** Receiver. */ to, /** Previous index. */ prev_index,
        /** Previous term. */ prev_term, /** `commit << 16 | count`. */ commit_count }
    /// The server sends an AppendEntries reply. On success it acknowledges the log up to `match_index`.
    AppendReplySent = 210 { /** Term in the reply. */ term, /** Leader. */ to, /** 1 for success. */ success,
        /** Acknowledged index. */ match_index }
    /// A leader replied to a read from its state after entry `applied`.
    ReadServed = 211 { /** Term. */ term, /** Read index. */ read_index, /** Applied index. */ applied }
    /// A leader acknowledged the command at `index` to its client.
    CommandAcknowledged = 212 { /** Term. */ term, /** Index. */ index, /** Session. */ session, /** Sequence number. */ sequence }
    /// An invalid frame was dropped.
    FrameRejected = 213 { /** Length in bytes. */ len, /** Sender's node id. */ from }
    /// The server stopped.
    Halted = 214 { /** Reason: [`crate::Halt::code`]. */ reason }
    /// The log in memory of an elected leader.
    LogSummary = 215 { /** Last index. */ last_index, /** Last term. */ last_term,
        /** Digest over (term, command digest) of all entries, in order. */ log_digest }
    /// An entry was appended to the log in memory. [`EntryWritten`] follows when it is in a file.
    EntryAppended = 216 { /** Position in the log. */ index, /** Term of the entry. */ term,
        /** Digest of the command. */ digest }
    /// A snapshot up to entry `index` is complete in bytes [0, len) of `file`, under its name: a new one, or the one found at a
    /// restart. `log_digest` covers all entries that it replaces.
    SnapshotStored = 217 { /** Last entry that it covers. */ index, /** Its term. */ term,
        /** Digest over (term, command digest) of all entries. */ log_digest, /** File id. */ file, /** Length of the file. */ len }
    /// A follower replaced the front of its log, and its state, by a leader's snapshot (§7).
    SnapshotInstalled = 218 { /** Last entry that it covers. */ index, /** Its term. */ term,
        /** Digest over (term, command digest) of all entries. */ log_digest, /** Last index of the log afterwards. */ last_index }
    /// All entries up to `index` left the log in memory, because a snapshot covers them.
    LogCompacted = 219 { /** Last compacted entry. */ index }
    /// The servers that a configuration names, one group at a time. [`EntryAppended`] with the same digest follows. Digest 0
    /// stands for the configuration of a new cluster.
    ConfigurationNamed = 220 { /** Digest of the command. */ digest, /** The group. */ group: Group,
        /** One bit for each server up to 63. */ low, /** One bit for each server from 64 on. */ high }
    /// The configuration in force has changed to the one with this digest. At a start, it is that of a new cluster.
    ConfigurationAdopted = 221 { /** Digest of its command. */ digest }
    /// The configuration in the snapshot of the [`SnapshotStored`] that follows, unless it is that of a new cluster.
    SnapshotConfigured = 222 { /** Digest of its command. */ digest }
    /// For the shortest election timeout from now, the server refuses pre-votes, and with `protect_leader` also votes.
    LeaderHeard = 223 {}
    /// The server sends a reply that grants a pre-vote.
    PreVoteGranted = 224 { /** Candidate. */ to }
    /// A leader accepts a read because of its lease.
    LeaseUsed = 225 { /** Term. */ term }
    /// A leader asks another server to campaign at once. Servers vote for that one although they hear the leader.
    SuccessorAsked = 226 { /** Term. */ term }
    /// A leader refuses a write, because it hands over the leadership.
    WriteRefused = 227 { /** Term. */ term }
    /// A follower has received more of a snapshot.
    SnapshotReceived = 228 { /** Last entry that it covers. */ index, /** Bytes so far. */ len }
}

/// A group of servers in a configuration.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[repr(u8)]
pub enum Group {
    /// The voters, the old ones during a change.
    Voters = 0,
    /// The new voters during a change.
    Next = 1,
    /// The learners.
    Learners = 2,
}

impl Word for Group {
    fn to_word(self) -> u64 {
        self as u64
    }
    fn from_word(word: u64) -> Self {
        match word {
            0 => Self::Voters,
            1 => Self::Next,
            _ => Self::Learners,
        }
    }
}

/// Names the servers of a configuration that is about to be appended.
pub(crate) fn name_configuration(world: &Handle, configuration: &Configuration) {
    name_as(world, Command::Configure(*configuration).digest(), configuration);
}

/// Names the voters of a new cluster, if they are not all of its servers.
pub(crate) fn name_founders(world: &Handle, config: &Config) {
    if config.founders != config.servers.keys().copied().collect() {
        name_as(world, 0, &Configuration::of(config.founders));
    }
}

fn name_as(world: &Handle, digest: u64, configuration: &Configuration) {
    let Configuration { voters, next, learners } = configuration;
    for (group, members) in [(Group::Voters, voters), (Group::Next, next), (Group::Learners, learners)] {
        let [low, high] = members.words();
        world.emit(ConfigurationNamed { digest, group, low, high });
    }
}
