//! The sockets of a program that runs for real: those of the operating system, through tokio.
//!
//! They keep the promises of simulated sockets where tokio's differ: several tasks can wait at one socket, a datagram is sent
//! without waiting, and a stream holds no bytes back (`TCP_NODELAY`).
//!
//! Not here: the public types (`udp.rs`, `tcp`), the runtime (`sim_runtime::real`).
#![expect(clippy::disallowed_methods, reason = "this is the real backend")]

mod tcp;
mod udp;
mod waiters;

use std::io;
use std::net::{IpAddr, ToSocketAddrs};

pub(super) use tcp::{Listener, Stream};
pub(super) use udp::Datagrams;

/// Asks the resolver of the operating system. That blocks: [`super::ToSocketAddrs`] cannot wait.
pub(super) fn look_up(host: &str) -> io::Result<Vec<IpAddr>> {
    Ok((host, 0).to_socket_addrs()?.map(|addr| addr.ip()).collect())
}
