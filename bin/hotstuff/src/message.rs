//! Messages. Each is one datagram, which may be lost, delayed, duplicated, reordered or false.

use serde::{Deserialize, Serialize};
use sim_io::NodeId;
use sim_io::byzantine::Signature;

use crate::block::{Block, BlockId, Command, Request, View};
use crate::certificate::{Justification, Timeout, Vote};

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Message {
    Request(Request),
    Proposal(Proposal),
    Vote(Vote),
    Timeout(Timeout, Justification),
    /// Asks for a block and its ancestors above a view.
    Fetch {
        block: BlockId,
        above: View,
    },
    /// Each block is followed by its parent. Their hashes authenticate them.
    Blocks(Vec<Block>),
    Reply(Reply),
}

impl Message {
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes).ok()
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Proposal {
    pub block: Block,
    pub justification: Justification,
    pub signature: Signature,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Reply {
    pub command: Command,
    pub result: Option<u64>,
    pub signer: NodeId,
    pub signature: Signature,
}
