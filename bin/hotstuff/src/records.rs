//! Trace records of replicas and clients, for oracles and explanations.

use std::fmt;

use sim_io::NodeId;
use sim_io::runtime::trace::Word;

use crate::block::BlockId;
use crate::certificate::Certificate;

sim_io::runtime::records! {
    /// A client submits a command.
    Requested = 3_400 { digest }
    /// A proposal leaves.
    Proposed = 3_401 { view }
    /// A vote leaves.
    Voted = 3_402 { view, block: BlockId, parent_view }
    /// A timeout leaves.
    TimedOut = 3_403 { view }
    /// A replica has a new highest certificate.
    Certified = 3_404 { view, block: BlockId, signers: Signers }
    /// A replica commits a block. After a restart it begins again at height 1.
    Committed = 3_405 { height, block: BlockId, view, author: NodeId }
    /// A replica executes a command.
    Executed = 3_406 { client: NodeId, number, digest }
}

impl Certified {
    pub fn of(Certificate { view, block, votes }: &Certificate) -> Self {
        let bits = votes.iter().filter_map(|(signer, _)| 1_u64.checked_shl(signer.0.into()));
        Self { view: *view, block: *block, signers: Signers(bits.fold(0, |all, bit| all | bit)) }
    }
}

/// A set of replicas: bit n is node n.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Signers(pub u64);

impl fmt::Display for Signers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<_> = (0..64).filter(|n| self.0 >> n & 1 == 1).map(|n| NodeId(n).to_string()).collect();
        if names.is_empty() { f.write_str("nobody") } else { f.write_str(&names.join(", ")) }
    }
}

impl Word for Signers {
    fn to_word(self) -> u64 {
        self.0
    }
    fn from_word(word: u64) -> Self {
        Self(word)
    }
}

impl Word for BlockId {
    fn to_word(self) -> u64 {
        self.0
    }
    fn from_word(word: u64) -> Self {
        Self(word)
    }
}
