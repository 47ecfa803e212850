//! Peers in memory, for the declarations and for the native tests.

#![allow(dead_code, reason = "each of the two test programs uses only a part")]

pub mod database;
pub mod redis_server;
pub mod rpc_server;

/// Stands for the time that a peer needs.
pub async fn work() {
    tokio::time::sleep(std::time::Duration::from_millis(5)).await;
}
