//! Frames over UDP or TCP, as configured. The rest of the crate does not depend on the choice.
//!
//! ```text
//!   frame ──transmit──► Endpoint ──► socket or connection ─ ─ ─► Endpoint ──poll_receive──► frame, sender's address
//! ```
//!
//! Sending never waits and never returns an error: senders retry. A reply goes to the address that the request came
//! from, and on the same connection if there is one.
//!
//! Not here: contents of frames (`wire.rs`), connections (`streams.rs`).

use crate::planted::Planted;
use crate::streams::Streams;
use crate::wire::MAX_FRAME_BYTES;
use serde::{Deserialize, Serialize};
use sim_io::net::{MAX_DATAGRAM_BYTES, UdpSocket};
use std::fmt;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::str::FromStr;
use std::task::{Context, Poll};
use std::time::Duration;

/// Transport between servers and clients.
#[derive(Copy, Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub enum Transport {
    /// One datagram per frame.
    #[default]
    #[serde(rename = "datagrams")]
    Udp,
    /// A connection from each server to each other server, and from each client to the servers that it asks.
    #[serde(rename = "streams")]
    Tcp,
}

impl Transport {
    const NAMES: [(&'static str, Self); 2] = [("udp", Self::Udp), ("tcp", Self::Tcp)];
}

impl fmt::Display for Transport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Self::NAMES[*self as usize].0)
    }
}

impl FromStr for Transport {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let known = Self::NAMES.iter().find(|(name, _)| *name == text);
        known.map(|(_, transport)| *transport).ok_or_else(|| "expected udp or tcp".to_owned())
    }
}

/// The socket or connections of a server or client.
#[derive(Debug)]
pub(crate) enum Endpoint {
    Udp(UdpSocket),
    Tcp(Streams),
}

impl Endpoint {
    /// Opens the endpoint of a server that listens at `own` and sends to `servers`. An attempt to connect is repeated after
    /// `connect_timeout`.
    pub(crate) async fn listen(
        transport: Transport,
        own: SocketAddr,
        servers: &[SocketAddr],
        connect_timeout: Duration,
        most_connections: usize,
        planted: Planted,
    ) -> io::Result<Self> {
        Ok(match transport {
            Transport::Udp => Self::Udp(UdpSocket::bind(own).await?),
            Transport::Tcp => {
                Self::Tcp(Streams::listen(own, servers, connect_timeout, most_connections, planted).await?)
            }
        })
    }

    /// Opens the endpoint of a client, which only receives replies.
    pub(crate) async fn open(
        transport: Transport,
        servers: &[SocketAddr],
        connect_timeout: Duration,
    ) -> io::Result<Self> {
        Ok(match transport {
            Transport::Udp => Self::Udp(UdpSocket::bind(SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0))).await?),
            Transport::Tcp => Self::Tcp(Streams::new(servers, connect_timeout)),
        })
    }

    /// Sends a frame. Errors are ignored, like a loss on the network.
    pub(crate) fn transmit(&self, frame: &[u8], to: SocketAddr) {
        match self {
            Self::Udp(socket) => {
                let _ = socket.try_send_to(frame, to);
            }
            Self::Tcp(streams) => streams.transmit(frame, to),
        }
    }

    /// Polls for the next frame, which replaces the contents of `frame`.
    ///
    /// # Errors
    /// If the incarnation that opened the endpoint has ended.
    #[inline(always)]
    pub(crate) fn poll_receive(
        &self,
        cx: &mut Context<'_>,
        frame: &mut Vec<u8>,
    ) -> Poll<io::Result<SocketAddr>> {
        match self {
            Self::Udp(socket) => socket.poll_recv_into(cx, frame),
            Self::Tcp(streams) => streams.poll_receive(cx, frame).map(Ok),
        }
    }
}

const _: () = assert!(MAX_FRAME_BYTES <= MAX_DATAGRAM_BYTES);
