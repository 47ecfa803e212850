//! Datagrams that have arrived, kept so that copies of them can arrive again much later.
//!
//! Datagrams with the same sender and length form a class. A copy is taken of each class, so that a rare kind of message is not
//! lost among heartbeats.
//!
//! Invariant: keeping datagrams changes no run.
//! Not here: when copies arrive (`simulation/old_datagrams.rs`).

use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::NodeId;
use sim_runtime::rng::Stream;

use super::packet::{COPY, ENVELOPED, Header, Packet};

/// Several seconds of heartbeats.
const KEPT_OF_A_CLASS: usize = 256;
/// Limits the cost of a fault where lengths vary.
const MOST_COPIES: usize = 32;

/// The latest datagrams of a class, as a ring. It is never empty.
#[derive(Debug, Default)]
struct Class {
    /// Each with the offset of its bytes in the archive.
    kept: Vec<(Header, usize)>,
    oldest: usize,
}

#[derive(Debug, Default)]
pub(super) struct Archive {
    /// By the place of the link, and then by length.
    classes: Vec<OrderedMap<usize, Class>>,
    /// A datagram takes the place of the one that it displaces. With an allocation for each, keeping took 1.5 % of a Raft campaign.
    bytes: Vec<u8>,
}

impl Archive {
    #[inline(never)]
    pub(super) fn keep(&mut self, Packet { header, bytes }: &Packet) {
        // An envelope is gone once its datagram is delivered.
        if header.number & (COPY | ENVELOPED) > 0 {
            return;
        }

        let link = header.link as usize;
        if self.classes.len() <= link {
            self.classes.resize_with(link + 1, OrderedMap::new);
        }
        let class = self.classes[link].entry(bytes.len()).or_default();
        let copy = Header { number: header.number | COPY, ..*header };

        if class.kept.len() < KEPT_OF_A_CLASS {
            if class.kept.len() == class.kept.capacity() {
                // 4, 32, 256: most classes are either rare or full.
                class.kept.reserve_exact(4.max(7 * class.kept.len()));
            }
            class.kept.push((copy, self.bytes.len()));
            return self.bytes.extend_from_slice(bytes);
        }

        let (displaced, offset) = &mut class.kept[class.oldest];
        *displaced = copy;
        self.bytes[*offset..][..bytes.len()].copy_from_slice(bytes);
        class.oldest = (class.oldest + 1) % KEPT_OF_A_CLASS;
    }

    /// Copies for `to`, in random order.
    pub(super) fn choose(&self, to: NodeId, stream: &mut Stream) -> Vec<(Header, &[u8])> {
        let header_of = |link: &OrderedMap<usize, Class>| link.values().next().map(|class| class.kept[0].0);
        let leads_to =
            |link: &&OrderedMap<usize, Class>| header_of(link).is_some_and(|header| header.to == to);
        let mut links: Vec<_> = self.classes.iter().filter(leads_to).collect();
        links.compact_sort_by_key(|link| header_of(link).map(|header| header.from));

        let mut copies = Vec::new();
        for (len, Class { kept, oldest }) in links.into_iter().flatten() {
            let nth = stream.below(kept.len() as u64) as usize;
            let (header, offset) = kept[(oldest + nth) % kept.len()];
            copies.push((header, &self.bytes[offset..][..*len]));
        }

        stream.shuffle(&mut copies);
        copies.truncate(MOST_COPIES);
        copies
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, VecDeque};

    use super::*;

    /// A datagram between two of three nodes, with one of three lengths.
    fn random_packet(id: u64, stream: &mut Stream) -> Packet {
        let link = stream.below(9) as u16;
        let bytes = (0..7 * stream.below(3)).map(|_| stream.below(256) as u8).collect();
        let header = Header {
            id,
            link: link.into(),
            from: NodeId(2 - link / 3),
            to: NodeId(link % 3),
            ..Header::BLANK
        };

        Packet { header, bytes }
    }

    #[test]
    fn copies_are_those_of_a_queue_for_each_class() {
        let mut stream = Stream::derive(1, "archive");
        let mut archive = Archive::default();
        let mut queues = BTreeMap::<_, VecDeque<_>>::new();

        for id in 0..20_000 {
            let packet = random_packet(id, &mut stream);
            let Header { from, to, .. } = packet.header;
            archive.keep(&packet);

            let queue = queues.entry((to, from, packet.bytes.len())).or_default();
            queue.push_back((id, packet.bytes));
            queue.drain(..queue.len().saturating_sub(KEPT_OF_A_CLASS));

            let mut twin = stream.clone();
            let classes = queues.iter().filter(|((receiver, ..), _)| *receiver == to);
            let mut expected: Vec<_> =
                classes.map(|(_, queue)| queue[twin.below(queue.len() as u64) as usize].clone()).collect();
            twin.shuffle(&mut expected);

            let copies = archive
                .choose(to, &mut stream)
                .into_iter()
                .map(|(header, bytes)| (header.id, bytes.to_vec()));
            assert_eq!(copies.collect::<Vec<_>>(), expected, "after datagram {id}");
        }
    }
}
