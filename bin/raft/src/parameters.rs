//! Parameters of a run: configuration of servers and clients.
//!
//! Not here: cluster, network, disks and faults (`sim_io::simulation::SimulationConfig`).

use std::collections::BTreeMap;
use std::time::Duration;

use raft_async::types::{Key, ServerId, SessionId};
use raft_async::{ClientConfig, Config as ServerConfig, Transport};
use serde::{Deserialize, Serialize};
use sim_io::fs::DiskConfig;
use sim_io::nemesis::faults::Drift;
use sim_io::simulation::{Run, SimulationConfig, SimulationTimeline};

/// The configuration of a run of Raft.
pub type Config = SimulationConfig<Parameters>;
/// A timeline of Raft.
pub type RaftTimeline = SimulationTimeline<Parameters>;
/// A server or client.
pub(super) type Node = sim_io::simulation::Node<Parameters>;

/// The port on which servers listen.
const SERVER_PORT: u16 = 7_000;

/// The largest number of registers, and of lists.
const MOST_KEYS: u64 = 1_000;

/// Configuration of servers and clients.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Parameters {
    /// Configuration of all servers, without ids and addresses.
    pub raft: ServerConfig,
    /// Maximum number of pending operations per client, at least 1.
    pub outstanding: u16,
    /// Number of keys with registers, at least 1.
    pub registers: u16,
    /// Number of keys with lists, at least 1.
    pub lists: u16,
    /// Whether clients also use registers with few different values, which they delete, and replace by others after a while.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub values_repeat: bool,
    /// Whether clients wait for a server that has read their request, and do not ask again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub patient_clients: bool,
    /// Number of clients that only read.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub readers: u16,
    /// Maximum pause of a client between two operations.
    pub think_max_us: u64,
    /// Timeout for the reply of one server. Then the client tries the next one.
    pub attempt_timeout_ms: u64,
    /// Pause before the next attempt if no server knows the leader.
    pub retry_pause_ms: u64,
    /// Whether a client keeps its session after an operation with an unknown outcome.
    pub sessions_outlive_unknowns: bool,
    /// Time after which a client gives an operation up and records its outcome as unknown.
    pub operation_timeout_ms: u64,
    /// An operator that transfers the leadership and changes the members; `None`: leaders change only by election, and all
    /// servers are members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operator: Option<OperatorParameters>,
}

/// Configuration of an operator.
#[derive(Copy, Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OperatorParameters {
    /// Pause between two actions.
    pub pause_ms: u64,
    /// Number of servers that are not members at first.
    pub spares: u16,
    /// Whether it changes the members, or only the leader.
    pub changes_members: bool,
}

fn is_zero(count: &u16) -> bool {
    *count == 0
}

impl Default for Parameters {
    fn default() -> Self {
        Self {
            raft: ServerConfig { segment_bytes: 8 * 1024, ..ServerConfig::new(ServerId(0), BTreeMap::new()) },
            outstanding: 1,
            registers: 1,
            lists: 1,
            values_repeat: false,
            patient_clients: false,
            readers: 0,
            think_max_us: 12_000,
            attempt_timeout_ms: 120,
            retry_pause_ms: 20,
            sessions_outlive_unknowns: false,
            operation_timeout_ms: 1_000,
            operator: None,
        }
    }
}

impl Parameters {
    /// The key of register `n`, from 1.
    pub(super) fn register(n: u16) -> Key {
        Key(2 * u64::from(n) - 1)
    }

    /// The key of list `n`, from 1.
    pub(super) fn list(n: u16) -> Key {
        Key(2 * u64::from(n))
    }

    /// The key of the `n`th register whose values repeat. Histories of such registers are expensive to check, so each is used
    /// for a short time.
    pub(super) fn repeating_register(n: u64) -> Key {
        Key(2 * MOST_KEYS + n)
    }

    /// All keys that are used throughout a run.
    pub(super) fn keys(&self) -> Vec<Key> {
        (1..=self.registers).map(Self::register).chain((1..=self.lists).map(Self::list)).collect()
    }

    /// Returns an error that names the first invalid value.
    pub(super) fn check(&self) -> Result<(), String> {
        /// Limits for outstanding operations, and times.
        const MOST_OUTSTANDING: u64 = 100;
        const LONGEST_MS: u64 = 24 * 3_600_000;
        let within = [
            ("outstanding", self.outstanding.into(), 1, MOST_OUTSTANDING),
            ("registers", self.registers.into(), 1, MOST_KEYS),
            ("lists", self.lists.into(), 1, MOST_KEYS),
            ("think_max_us", self.think_max_us, 0, LONGEST_MS * 1_000),
            ("attempt_timeout_ms", self.attempt_timeout_ms, 1, LONGEST_MS),
            ("retry_pause_ms", self.retry_pause_ms, 1, LONGEST_MS),
            ("operation_timeout_ms", self.operation_timeout_ms, 1, LONGEST_MS),
            ("pause_ms", self.operator.map_or(1, |operator| operator.pause_ms), 1, LONGEST_MS),
        ];
        if let Some((name, value, least, most)) =
            within.into_iter().find(|(_, value, least, most)| !(least..=most).contains(&value))
        {
            return Err(format!("{name} is {value}: expected {least} to {most}"));
        }
        self.raft.check()
    }
}

/// Configuration of the server on this node.
pub(super) fn server_config(me: &Node) -> ServerConfig {
    let servers = server_addresses(me);
    let spares = operator(me).map_or(0, |operator| operator.spares.into());
    // After a power loss during the first start, the directory may be empty as well. So only servers that can lose their disks
    // are told that they have run before.
    let can_lose_disk = me.config().bad_disks.get(&me.id).is_some_and(|disk| disk.lost_with_power);
    let founders = servers.len().saturating_sub(spares).max(1);
    ServerConfig {
        id: ServerId(me.id.0),
        founders: servers.keys().copied().take(founders).collect(),
        servers,
        may_be_new: me.incarnation == 1 || !can_lose_disk,
        ..me.parameters().raft.clone()
    }
}

/// The configuration of a session.
pub(super) fn client_config(me: &Run<Parameters>, session: SessionId) -> ClientConfig {
    let Parameters { raft, attempt_timeout_ms, retry_pause_ms, .. } = me.parameters();
    ClientConfig {
        attempt_timeout_ms: *attempt_timeout_ms,
        retry_pause_ms: *retry_pause_ms,
        transport: raft.transport,
        ..ClientConfig::new(session, server_addresses(me))
    }
}

/// Whether data that was durable may be damaged or gone.
pub(super) fn loses_data(disk: &DiskConfig) -> bool {
    disk.bit_rot_per_million > 0 || disk.lost_with_power
}

/// The operator of this run. With bad disks there is none: their servers halt for ever, and some changes could never end.
pub(super) fn operator(me: &Run<Parameters>) -> Option<OperatorParameters> {
    me.parameters().operator.filter(|_| me.config().bad_disks.is_empty())
}

/// The addresses of all servers.
pub(super) fn server_addresses(me: &Run<Parameters>) -> BTreeMap<ServerId, std::net::SocketAddr> {
    let address = |node: sim_runtime::NodeId| (ServerId(node.0), sim_io::net::addr_of(node, SERVER_PORT));
    me.processes().into_iter().map(address).collect()
}

/// The session timeout in true time, on the fastest clock that a server can have.
pub(super) fn shortest_session(config: &Config) -> Option<Duration> {
    let timeout = Duration::from_millis(config.parameters.raft.session_timeout_ms?);
    let drifts = config.clocks.values().map(|clock| clock.drift_ppm.unsigned_abs());
    Some(timeout * 1_000_000 / (1_000_000 + drifts.fold(Drift::MAX_DRAWN_PPM, u32::max)))
}

/// How long a TCP connection may stay silent on a sound link, if it needs so many retransmissions. Servers and clients must replace
/// it within a few of their timeouts, however long its backoff has become.
pub(super) fn longest_silence_ms(config: &Config, retransmissions: u64) -> u64 {
    let Parameters { raft, attempt_timeout_ms, .. } = &config.parameters;
    let replaced_ms = (4 * raft.election_timeout_min_ms.max(*attempt_timeout_ms)).max(2_000);
    replaced_ms.min(retransmissions.saturating_mul(config.network.tcp.rto_max_ms))
}

/// How many entries a server may have to catch up with, one by one: clients repeat their requests while nobody answers.
pub(super) const ENTRIES_BEHIND: u64 = 200;

/// Maximum time for the cluster to recover after the last fault: twenty times the longest election timeout, and the time
/// to catch up with a slow disk and network, which depends on the number of entries in flight. With a lasting fault, each entry may
/// have to wait for the slowest server. If members change, servers that were removed and do not know it take part in elections.
pub fn recovery_time(config: &Config) -> Duration {
    let ServerConfig {
        election_timeout_max_ms, max_entries_per_append, max_inflight_appends, transport, ..
    } = config.parameters.raft;
    let in_flight = max_entries_per_append.saturating_mul(max_inflight_appends);
    let round_trip_ms = 2 * config.network.latency_max_us / 1_000;
    let catch_up_ms = 1_000 + (ENTRIES_BEHIND * round_trip_ms).max(10_000) / in_flight as u64;
    let stalls_ms = if config.disk.stall_per_million > 0 { 10 * config.disk.stall_max_ms } else { 0 };
    let slow_ms = if config.disk.slow_per_million > 0 { 2_000 } else { 0 };
    // After a partition, a TCP connection continues only with the next retransmission.
    let streams_ms = match transport {
        Transport::Udp => 0,
        Transport::Tcp => longest_silence_ms(config, 3) + 1_000,
    };
    let all_ms = 20 * election_timeout_max_ms + catch_up_ms + stalls_ms + slow_ms + streams_ms;
    let changes_members = config.parameters.operator.is_some_and(|operator| operator.changes_members);
    let factor = match config.lasting {
        Some(_) => 3,
        None if changes_members => 2,
        None => 1,
    };
    Duration::from_millis(factor * all_ms)
}
