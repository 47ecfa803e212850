//! Moments and roles of a server that faults can aim at.

use sim_runtime::probe::{Moment, Role};

/// A candidate waits for votes.
pub const ELECTION_IN_PROGRESS: Moment = Moment::new("election in progress");
/// A vote was granted.
pub const VOTE_GRANTED: Moment = Moment::new("vote granted");
/// A candidate has become leader.
pub const LEADER_ELECTED: Moment = Moment::new("leader elected");
/// Entries or a heartbeat were sent.
pub const APPEND_SENT: Moment = Moment::new("append sent");
/// A leader has advanced its commit index.
pub const LEADER_COMMITTED: Moment = Moment::new("leader committed");
/// A file of the log is created and not durable yet.
pub const SEGMENT_CREATED: Moment = Moment::new("log segment being created");
/// Conflicting entries are removed from the files.
pub const LOG_CUT: Moment = Moment::new("log being cut");
/// The log is read after a restart.
pub const LOG_RECOVERED: Moment = Moment::new("log being recovered");
/// A snapshot is written and not durable yet.
pub const SNAPSHOT_WRITTEN: Moment = Moment::new("snapshot being written");
/// A part of a snapshot was sent to a follower.
pub const SNAPSHOT_SENT: Moment = Moment::new("snapshot sent");
/// A follower has got a part of a snapshot.
pub const SNAPSHOT_RECEIVED: Moment = Moment::new("snapshot received");
/// A follower replaces its log and state by a snapshot.
pub const SNAPSHOT_INSTALLED: Moment = Moment::new("snapshot being installed");
/// The voters are being changed, and both the old and the new ones decide.
pub const JOINT_CONFIGURATION: Moment = Moment::new("joint configuration in force");
/// A leader has asked another server to take over.
pub const SUCCESSOR_ASKED: Moment = Moment::new("successor asked");

/// Follower.
pub const FOLLOWER: Role = Role::new("follower");
/// Candidate.
pub const CANDIDATE: Role = Role::new("candidate");
/// Leader.
pub const LEADER: Role = Role::new("leader");
