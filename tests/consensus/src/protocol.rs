//! The datagrams of clients, which are JSON, and those between servers, which have the library's encoding after one byte.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sim_tokio::NodeId;

/// Of servers and clients.
const PORT: u16 = 7000;
const FROM_PEER: u8 = b'>';

/// An operation of a client. A client has one at a time, and may send it to several servers.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Command {
    pub client: u64,
    /// From 1.
    pub sequence: u64,
    pub key: u8,
    /// `None` reads.
    pub write: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    Execute(Command),
    /// The leader takes a step towards these voters. There is no reply.
    Voters(BTreeSet<u64>),
}

#[derive(Copy, Clone, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// With the value of the key after the command.
    Done { sequence: u64, value: Option<u64> },
    /// The client should ask another server. An earlier attempt may still take effect.
    Refused { sequence: u64 },
}

/// A datagram for a server.
pub enum Incoming<'a> {
    Client(Request),
    Peer(&'a [u8]),
}

impl<'a> Incoming<'a> {
    pub fn of(datagram: &'a [u8]) -> Self {
        match datagram {
            [FROM_PEER, message @ ..] => Self::Peer(message),
            request => Self::Client(decode(request)),
        }
    }
}

pub fn for_peer(message: &[u8]) -> Vec<u8> {
    [&[FROM_PEER], message].concat()
}

pub fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("plain data can be encoded")
}

pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> T {
    serde_json::from_slice(bytes).expect("no fault of this test damages data")
}

pub fn address(node: u64) -> SocketAddr {
    sim_tokio::net::addr_of(NodeId(node as u16), PORT)
}
