//! Raft as async tasks. Sections refer to *In Search of an Understandable Consensus Algorithm* (extended version).
//!
//! It has persistence, elections with PreVote, replication with conflict resolution, snapshots with log compaction, changes of
//! the members by joint consensus, leadership transfer, client sessions (exactly-once operations) that end when they are idle, and
//! linearizable reads, by a quorum or by a lease. For those who run it, the manual has `sim-io/docs/guides/operating_raft.md`.
//!
//! A role (follower, candidate, leader) is a function that returns the next role. All safety decisions are pure functions
//! in `rules`:
//!
//! | question | decided by | called from |
//! |---|---|---|
//! | Who may start an election? | `rules::may_campaign`, `rules::may_grant_pre_vote` | `server/follower.rs`, `server/pre_vote.rs` |
//! | Who gets a vote? | `rules::may_grant_vote` | `server/voter.rs` |
//! | Who wins an election? | `rules::counts_as_vote`, `Configuration::has_quorum` | `server/candidate.rs` |
//! | When does the commit index advance? | `rules::leader_commit`, `rules::follower_commit` | `server/leader.rs`, `server/follower.rs` |
//! | What may a follower acknowledge? | `rules::acknowledgeable` | `server/follower.rs` |
//! | When may a leader answer a read? | `rules::may_take_read_index`, `rules::lease_length` | `server/leader.rs`, `server/reads.rs`, `server/leader/lease.rs` |
//! | Which members come next? | `rules::next_configuration` | `server/leader/goals.rs` |
//!
//! Modules in the order in which a command passes through them, from a client to the state machine:
//!
//! | module | section of the paper | contents |
//! |---|---|---|
//! | [`types`] | §5.1, §5.3 | terms, indices, commands, operations |
//! | `client` | §8 | sessions: numbered operations, retries |
//! | [`operator`] | §6; thesis, §3.10 | other members, another leader |
//! | [`status`] | | what one server says of itself |
//! | `connection` | §8 | leader hints |
//! | `codec`, `wire` | Figure 2, the RPCs | message formats |
//! | `network`, `transport`, `streams` | | messages over UDP or TCP |
//! | `config`, `halt` | | configuration, and the reasons why a server stops |
//! | `rules` | Figure 2, Figure 8 | safety decisions |
//! | `server` | §5, §7 | a server: its roles, its log, the application of entries, snapshots |
//! | [`membership`] | §6 | who votes, and what a majority is |
//! | `entries` | §5.3 | entries, and the log in memory |
//! | `disk` | Figure 2, persistent state; §7 | files, their formats, recovery |
//! | [`rescue`] | | a new beginning for a cluster that has lost its quorum |
//! | `machine`, `sessions`, `kv` | §8 | interface of the state machine, deduplication, key-value store |
//! | `trace`, [`moments`] | | trace records, and moments that faults can aim at |
//! | `trace/inputs` | | trace records of the messages that a server reads |
//! | `mutant`, `planted` | | planted defects, to test the oracles |
//!
//! [`run`] starts a server, on a simulated node or for real (as the package `raft-kv` does), and [`Client`] talks to it:
//!
//! ```
//! use raft_async::{Client, ClientConfig, Config, Kv, Planted, Sessions, run};
//! use raft_async::types::{Key, Op, OpReply, ServerId, SessionId};
//! use sim_runtime::{NodeId, World};
//! use std::time::Duration;
//!
//! let mut world = World::new(7, Default::default());
//! let servers: std::collections::BTreeMap<_, _> =
//!     (1..=3).map(|id| (ServerId(id), sim_io::net::addr_of(NodeId(id), 7000))).collect();
//! for id in 1..=3 {
//!     let config = Config::new(ServerId(id), servers.clone());
//!     let node = world.handle().add_node("server", move || {
//!         let config = config.clone();
//!         async move {
//!             let halt = run(config, Sessions::new(Kv::default(), Planted::NONE)).await;
//!             eprintln!("{halt}");
//!         }
//!     });
//!     world.handle().boot(node);
//! }
//! let reply = world.run(async move {
//!     let client = Client::new(ClientConfig::new(SessionId(1), servers)).await.expect("a port is free");
//!     client.call(Op::Put { key: Key(1), value: 5 }, Duration::from_secs(5)).await
//! });
//! assert_eq!(reply, Some(Ok(OpReply::Done { version: 1 })));
//! ```

pub mod types;
mod client;
pub mod operator;
pub mod status;
mod connection;
mod codec;
mod network;
mod transport;
mod streams;
mod config;
mod halt;
mod rules;
pub mod membership;
mod server;
pub mod rescue;
mod machine;
mod sessions;
mod kv;
pub mod moments;
mod planted;

// Only the oracles, the simulation and the tests of this Raft need these. They are no stable API.
#[doc(hidden)]
pub mod wire;
#[doc(hidden)]
pub mod entries;
#[doc(hidden)]
pub mod disk;
#[doc(hidden)]
pub mod trace;
#[doc(hidden)]
pub mod mutant;

pub use client::{Client, ClientConfig, Unknown};
pub use codec::Malformed;
pub use config::{Config, Limits};
pub use halt::Halt;
pub use kv::Kv;
pub use machine::{Origin, StateMachine, Store};
pub use planted::Planted;
pub use server::{ELECTION_TIMEOUT, run, run_with};
pub use sessions::Sessions;
pub use transport::Transport;
