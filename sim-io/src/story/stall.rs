//! The proof of a stall: one round of the messages that its nodes have exchanged since their last progress.

use sim_runtime::NodeId;
use sim_runtime::details::Stall;
use sim_runtime::words::counted;

use super::cited::Mention;
use super::devices::millis;
use super::entries::{Passage, TimelineEntries};
use super::proof::Proof;

/// The exchanges of the first node with so many others are told, the last ones.
const MOST_PEERS: usize = 2;

/// `noticed` is the number of records at the failure.
pub(super) fn last_round(stall: &Stall, entries: &TimelineEntries, noticed: u64) -> Proof {
    let mut proof = Proof { noticed: Some(noticed), ..Proof::default() };
    let Some((first, peers)) = stall.nodes.split_first() else { return proof };
    let since = millis(stall.since_ns);

    for peer in &peers[peers.len().saturating_sub(MOST_PEERS)..] {
        for (from, to) in [(*first, *peer), (*peer, *first)] {
            let sent = sendings(entries, from, to, stall.since_ns, noticed);
            let way = format!("{} has sent {}", entries.name(from), entries.name(to));
            let Some(&last) = sent.last() else {
                proof.sentences.push(format!("  Since {since}, {way} nothing."));
                continue;
            };

            let count = counted(sent.len() as u64, "message");
            let text = &entries[last].description.text;
            proof
                .sentences
                .push(format!("  Since {since}, {way} {count}. The last: {text} ({}).", Mention(last)));
            proof.roots.push(last);
        }
    }
    proof
}

fn sendings(entries: &TimelineEntries, from: NodeId, to: NodeId, since_ns: u64, noticed: u64) -> Vec<u64> {
    let is_meant = |at: &u64| {
        let entry = &entries[*at];
        let is_to_peer = matches!(entry.passage, Passage::Sent { to: receiver, .. } if receiver == to);
        is_to_peer && entry.node == from && entry.time_ns >= since_ns
    };
    (0..noticed).filter(is_meant).collect()
}
