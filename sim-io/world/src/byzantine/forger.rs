//! [`Forger`]: the lies that need knowledge of a protocol's messages.

use std::collections::VecDeque;

/// Makes the false messages of a protocol. The simulator decides who lies, when, and to whom.
///
/// A forger has only the [`Signer`](super::Signer) of its own node. It can copy other signatures from `seen`.
pub trait Forger {
    /// Returns the messages that tell `lie` in place of `message`, or none if the lie does not apply to it.
    ///
    /// `message` is about to be sent, except for [`Lie::Endorsement`]. It may be the result of another lie.
    fn forge(&self, lie: Lie, message: &[u8], seen: &Transcript) -> Vec<Vec<u8>>;
}

/// What a [`Forger`] is asked for.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Lie {
    /// An equally valid message that contradicts this one, such as another block for the same view.
    Conflicting,
    /// The message with an older certificate.
    OldCertificate {
        /// How many certificates to go back, from 1.
        back: usize,
    },
    /// The message with a small change: another view, another parent, a certificate that is not valid.
    Changed {
        /// Selects the change. It is the same throughout a fault.
        choice: u8,
    },
    /// The message for a later view.
    FarView {
        /// How much later, up to `u64::MAX`: add it with saturation.
        ahead: u64,
    },
    /// Votes for a message that was *received*, whatever the rules say. All processes get them once, and none
    /// endorses them in turn.
    Endorsement,
}

/// The last 256 messages that a socket has sent or received.
#[derive(Debug, Default)]
pub struct Transcript(VecDeque<Vec<u8>>);

impl Transcript {
    const MESSAGES: usize = 256;

    /// The messages, the latest first.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> {
        self.0.iter().map(Vec::as_slice)
    }

    pub(super) fn push(&mut self, message: &[u8]) {
        let oldest = if self.0.len() == Self::MESSAGES { self.0.pop_back() } else { None };
        let mut buffer = oldest.unwrap_or_default();
        message.clone_into(&mut buffer);
        self.0.push_front(buffer);
    }
}
