//! A small Raft with a key-value store. The manual's `start/raft.md` tests it.

mod client;
mod raft;
pub mod simulation;
mod storage;
