//! The tests of `raft-kv`, with real processes on loopback. `RAFT_KV` names another executable than cargo's.
#![expect(clippy::disallowed_methods, reason = "the servers are real")]

mod servers;
mod build;
mod commands;
mod crashes;
mod folders;
mod messages;
mod recovery;
