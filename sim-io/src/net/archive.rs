//! Datagrams that have arrived, kept so that copies of them can arrive again much later.
//!
//! Datagrams with the same sender and length form a class. A copy is taken of each class, so that a rare kind of message is not
//! lost among heartbeats.
//!
//! Invariant: keeping datagrams changes no run.
//! Not here: when copies arrive (`simulation/old_datagrams.rs`).

use std::collections::VecDeque;

use sim_ordered::OrderedMap;
use sim_runtime::NodeId;
use sim_runtime::rng::Stream;

use super::packet::{COPY, ENVELOPED, Header, Packet};

/// Several seconds of heartbeats.
const KEPT_OF_A_CLASS: usize = 256;
/// Limits the cost of a fault where lengths vary.
const MOST_COPIES: usize = 32;

type Class = VecDeque<(Header, Box<[u8]>)>;

#[derive(Debug, Default)]
pub(super) struct Archive {
    /// By receiver, sender and length.
    classes: OrderedMap<(NodeId, NodeId, usize), Class>,
}

impl Archive {
    #[cold]
    pub(super) fn keep(&mut self, Packet { header, bytes }: &Packet) {
        // An envelope is gone once its datagram is delivered.
        if header.number & (COPY | ENVELOPED) > 0 {
            return;
        }
        let class = self.classes.entry((header.to, header.from, bytes.len())).or_default();
        if class.len() == KEPT_OF_A_CLASS {
            class.pop_front();
        }
        class.push_back((Header { number: header.number | COPY, ..*header }, bytes[..].into()));
    }

    /// Copies for `to`, in random order.
    pub(super) fn choose(&self, to: NodeId, stream: &mut Stream) -> Vec<&(Header, Box<[u8]>)> {
        let classes = self.classes.iter().filter(|((receiver, ..), _)| *receiver == to);
        let mut copies: Vec<_> =
            classes.map(|(_, class)| &class[stream.below(class.len() as u64) as usize]).collect();
        stream.shuffle(&mut copies);
        copies.truncate(MOST_COPIES);
        copies
    }
}
