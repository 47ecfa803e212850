//! One adapter for each library. Each does what the library's documentation requires, and no more.
//!
//! All servers begin as voters. Timeouts of elections are one to two times `timeout_ms`.

#[expect(clippy::disallowed_methods, reason = "a process uses std")]
pub mod async_raft;
#[expect(clippy::disallowed_methods, reason = "a process uses std")]
pub mod little_raft;
pub mod raft_io;
pub mod raft_rs;

use std::time::Duration;

use sim_tokio::NodeId;

use crate::Node;

const ELECTION_TICKS: u32 = 10;
const HEARTBEAT_TICKS: u32 = 3;

fn tick(me: &Node) -> Duration {
    Duration::from_millis(me.config().timeout_ms) / ELECTION_TICKS
}

fn id(me: &Node) -> u64 {
    me.id.0.into()
}

fn all_servers(me: &Node) -> impl Iterator<Item = u64> + use<> {
    1..=u64::from(me.config().processes)
}

fn node(id: u64) -> NodeId {
    NodeId(id as u16)
}

fn nodes(ids: &[u64]) -> Vec<NodeId> {
    ids.iter().copied().map(node).collect()
}

fn report_members(voters: &[u64], joint: &[u64]) {
    oracles::facts::members(&nodes(voters), &nodes(joint));
}

/// Makes the names of new files durable.
#[expect(clippy::disallowed_methods, reason = "a process uses std")]
fn sync_folder() -> std::io::Result<()> {
    std::fs::File::open("/")?.sync_all()
}
