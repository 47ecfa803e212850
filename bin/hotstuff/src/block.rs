//! Views, commands and blocks.

use std::fmt;

use serde::{Deserialize, Serialize};
use sim_io::NodeId;
use sim_io::byzantine::Signature;
use sim_io::rng::hash_bytes;

/// The paper's round. Each view has one leader. The genesis block has view 0.
pub type View = u64;

/// The largest number of requests in a block.
pub const BLOCK_REQUESTS: usize = 16;

/// An operation on a register. Its result is the register's previous value.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Command {
    pub client: NodeId,
    /// Rises with each command of the client.
    pub number: u64,
    pub key: u8,
    /// `None` for a read.
    pub write: Option<u64>,
}

/// A command with the signature of its client.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Request {
    pub command: Command,
    pub signature: Signature,
}

/// The hash of a block.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub struct BlockId(#[serde(with = "postcard::fixint::le")] pub u64);

impl BlockId {
    pub const GENESIS: Self = Self(0);
}

impl fmt::Display for BlockId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::GENESIS { f.write_str("genesis") } else { write!(f, "B{:05x}", self.0 >> 44) }
    }
}

/// The certificate of the parent travels beside the block, in its proposal.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Block {
    pub view: View,
    pub author: NodeId,
    pub parent: BlockId,
    pub parent_view: View,
    /// By the author's clock.
    pub time_us: u64,
    pub requests: Vec<Request>,
}

impl Block {
    pub fn id(&self) -> BlockId {
        BlockId(digest(self))
    }
}

/// Stands for a cryptographic hash: simulated Byzantine servers do not search for collisions.
pub fn digest(value: &impl Serialize) -> u64 {
    hash_bytes(0, &encode(value))
}

pub fn encode(value: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(256);
    postcard::to_extend(value, &mut bytes).expect("it is plain data");
    bytes
}
