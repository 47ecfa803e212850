//! Configuration of a server: plain data that is part of a timeline.

use crate::membership::Members;
use crate::planted::Planted;
use crate::transport::Transport;
use crate::types::ServerId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

/// Configuration of a server.
///
/// The serialised form is common to all servers of a cluster: it contains no ids, addresses and directories.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// This server.
    #[serde(skip, default = "unset_id")]
    pub id: ServerId,
    /// Where servers listen: this one, and all that are or may become members.
    #[serde(skip)]
    pub servers: BTreeMap<ServerId, SocketAddr>,
    /// The voters of a new cluster. The other servers wait until an operator adds them.
    #[serde(skip)]
    pub founders: Members,
    /// The directory of its files.
    #[serde(skip, default = "default_dir")]
    pub dir: PathBuf,
    /// Whether this may be the server's first start, with an empty directory. Otherwise it halts without its files: it would
    /// have forgotten its votes.
    #[serde(skip, default = "yes")]
    pub may_be_new: bool,
    /// The transport between servers and clients.
    #[serde(rename = "carrier")]
    pub transport: Transport,
    /// The shortest election timeout (§5.2).
    pub election_timeout_min_ms: u64,
    /// The longest election timeout.
    pub election_timeout_max_ms: u64,
    /// Interval of heartbeats to idle followers.
    pub heartbeat_ms: u64,
    /// Interval in which a candidate repeats vote requests (§5.1: "Servers retry RPCs if they do not receive a response
    /// in a timely manner").
    pub vote_retransmit_ms: u64,
    /// Time after which a leader repeats unacknowledged entries. It doubles with each retry.
    pub append_retransmit_ms: u64,
    /// Maximum number of entries in one AppendEntries, at least 1. The size of a frame limits it, too.
    pub max_entries_per_append: usize,
    /// Maximum number of unacknowledged AppendEntries per follower, at least 1.
    pub max_inflight_appends: usize,
    /// Size at which a new log segment begins.
    pub segment_bytes: u64,
    /// Time without replies from a majority after which a leader steps down; `None`: never.
    pub step_down_after_ms: Option<u64>,
    /// Delay between commitment and application.
    pub apply_delay_us: u64,
    /// Number of applied entries between two snapshots; `None`: no snapshots (§7). Half as many entries stay in the log
    /// behind a snapshot, and more while a follower catches up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub snapshot_interval: Option<u64>,
    /// Size of the parts in which a snapshot is sent. The size of a frame limits it, too.
    #[serde(default = "default_chunk_bytes", skip_serializing_if = "is_default_chunk")]
    pub snapshot_chunk_bytes: usize,
    /// Time without commands after which a session ends that the cluster has opened (thesis, §6.3). It can last about half
    /// as long again. `None`: never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session_timeout_ms: Option<u64>,
    /// PreVote: a server asks whether it would win before it begins an election (thesis, §9.6).
    #[serde(default, skip_serializing_if = "is_false")]
    pub pre_vote: bool,
    /// Vote requests are ignored while there is a leader (§6). Leases need it, and so does the removal of servers, which may
    /// not learn that they were removed.
    #[serde(default, skip_serializing_if = "is_false")]
    pub protect_leader: bool,
    /// The leader answers reads without asking others while it has a lease (thesis, §6.4.1). That is correct if each clock is
    /// at most this many percent fast or slow. `None`: no leases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease_drift_percent: Option<u8>,
    /// The planted defect, if any.
    pub planted: Planted,
}

impl Config {
    /// The configuration of server `id` with the paper's timeouts.
    pub fn new(id: ServerId, servers: BTreeMap<ServerId, SocketAddr>) -> Self {
        Self {
            id,
            founders: servers.keys().copied().collect(),
            servers,
            dir: default_dir(),
            may_be_new: true,
            transport: Transport::default(),
            election_timeout_min_ms: 150,
            election_timeout_max_ms: 300,
            heartbeat_ms: 50,
            vote_retransmit_ms: 40,
            append_retransmit_ms: 30,
            max_entries_per_append: 64,
            max_inflight_appends: 8,
            segment_bytes: 64 * 1024,
            step_down_after_ms: Some(600),
            apply_delay_us: 0,
            snapshot_interval: None,
            snapshot_chunk_bytes: default_chunk_bytes(),
            session_timeout_ms: None,
            pre_vote: false,
            protect_leader: false,
            lease_drift_percent: None,
            planted: Planted::NONE,
        }
    }

    /// Checks times and sizes.
    ///
    /// # Errors
    /// A message that names the first invalid value.
    pub fn check(&self) -> Result<(), String> {
        const LONGEST_MS: u64 = 24 * 3_600_000;
        const MOST_ENTRIES: u64 = 1 << 20;
        let within = [
            ("election_timeout_max_ms", self.election_timeout_max_ms, 1, LONGEST_MS),
            ("election_timeout_min_ms", self.election_timeout_min_ms, 1, self.election_timeout_max_ms),
            ("heartbeat_ms", self.heartbeat_ms, 1, LONGEST_MS),
            ("vote_retransmit_ms", self.vote_retransmit_ms, 1, LONGEST_MS),
            ("append_retransmit_ms", self.append_retransmit_ms, 1, LONGEST_MS),
            ("max_entries_per_append", self.max_entries_per_append as u64, 1, MOST_ENTRIES),
            ("max_inflight_appends", self.max_inflight_appends as u64, 1, MOST_ENTRIES),
            ("segment_bytes", self.segment_bytes, 1, 1 << 30),
            ("step_down_after_ms", self.step_down_after_ms.unwrap_or(1), 1, LONGEST_MS),
            ("apply_delay_us", self.apply_delay_us, 0, LONGEST_MS * 1_000),
            ("snapshot_interval", self.snapshot_interval.unwrap_or(1), 1, 1 << 30),
            ("snapshot_chunk_bytes", self.snapshot_chunk_bytes as u64, 1, 1 << 30),
            ("session_timeout_ms", self.session_timeout_ms.unwrap_or(1), 1, LONGEST_MS),
            ("lease_drift_percent", self.lease_drift_percent.unwrap_or(0).into(), 0, 90),
        ];
        if let Some((name, value, least, most)) =
            within.into_iter().find(|(_, value, least, most)| !(least..=most).contains(&value))
        {
            return Err(format!("{name} is {value}: expected {least} to {most}"));
        }
        if self.lease_drift_percent.is_some() && !self.protect_leader {
            return Err(
                "lease_drift_percent is set without protect_leader: leases would not be safe".to_owned()
            );
        }
        Ok(())
    }

    /// # Panics
    /// If the configuration is invalid.
    pub(crate) fn assert_usable(&self) {
        let Self { id, servers, .. } = self;
        assert!(servers.contains_key(id), "server {id} is not one of {servers:?}");
        if let Err(why) = self.check() {
            panic!("{why}");
        }
    }

    pub(crate) fn shortest_election_timeout(&self) -> Duration {
        Duration::from_millis(self.election_timeout_min_ms)
    }

    pub(crate) fn heartbeat(&self) -> Duration {
        Duration::from_millis(self.heartbeat_ms)
    }

    pub(crate) fn append_retransmit(&self) -> Duration {
        Duration::from_millis(self.append_retransmit_ms)
    }
}

/// What the machine allows a server; see [`run_with`](crate::run_with). By default there are no limits.
#[derive(Copy, Clone, PartialEq, Eq, Default, Debug)]
pub struct Limits {
    open_files: Option<u64>,
}

impl Limits {
    /// For the server's files, and for those of the rest of its process.
    const RESERVED_FILES: u64 = 32;

    /// The process may open so many files and sockets. The server closes idle connections to stay below that.
    #[must_use]
    pub fn open_files(mut self, count: u64) -> Self {
        self.open_files = Some(count);
        self
    }

    /// How many connections a server may accept that has one of its own to each of its `peers`.
    pub(crate) fn connections(self, peers: usize) -> usize {
        let free = self.open_files.unwrap_or(u64::MAX).saturating_sub(Self::RESERVED_FILES);
        usize::try_from(free).unwrap_or(usize::MAX).saturating_sub(peers).max(peers + 1)
    }
}

fn unset_id() -> ServerId {
    ServerId(0)
}

fn yes() -> bool {
    true
}

fn is_false(flag: &bool) -> bool {
    !flag
}

fn default_chunk_bytes() -> usize {
    4 * 1024
}

/// Timelines without snapshots stay as they were before there were any.
fn is_default_chunk(bytes: &usize) -> bool {
    *bytes == default_chunk_bytes()
}

fn default_dir() -> PathBuf {
    PathBuf::from("/raft")
}
