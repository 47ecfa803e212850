//! Votes, timeouts, and the certificates that a quorum of them forms.
//!
//! Not here: their verification (`committee.rs`).

use serde::{Deserialize, Serialize};
use sim_io::NodeId;
use sim_io::byzantine::Signature;

use crate::block::{BlockId, View};

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Vote {
    pub view: View,
    pub block: BlockId,
    pub signer: NodeId,
    pub signature: Signature,
}

/// The votes of a quorum for one block. The default certifies the genesis block, and needs no votes.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Certificate {
    pub view: View,
    pub block: BlockId,
    pub votes: Vec<(NodeId, Signature)>,
}

/// A promise not to vote in this view any more.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Timeout {
    pub view: View,
    /// The view of the signer's highest certificate.
    pub high_view: View,
    pub signer: NodeId,
    pub signature: Signature,
}

/// The timeouts of a quorum in one view.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct TimeoutCertificate {
    pub view: View,
    pub timeouts: Vec<Timeout>,
}

impl TimeoutCertificate {
    /// The highest certificate that a signer had. No block of a later view can have been committed.
    pub fn high_view(&self) -> View {
        self.timeouts.iter().map(|timeout| timeout.high_view).max().unwrap_or(0)
    }
}

/// The proof that a view has begun. Proposals and timeouts carry it, so one message brings a replica up to date.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Justification {
    /// The sender's highest certificate.
    pub high: Certificate,
    /// Present if the previous view ended by timeouts.
    pub timeouts: Option<TimeoutCertificate>,
}

/// Whether `view` comes directly after `earlier`. A Byzantine server may send any number.
pub fn follows(view: View, earlier: View) -> bool {
    earlier.checked_add(1) == Some(view)
}
