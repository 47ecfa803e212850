//! The proof of a stall: the request that waits, and one round of the messages that its nodes have exchanged since their last progress.

use sim_runtime::NodeId;
use sim_runtime::details::Stall;
use sim_runtime::words::counted;

use super::cited::Mention;
use super::devices::millis;
use super::entries::{Passage, TimelineEntries};
use super::operations::operation_spans;
use super::proof::Proof;
use super::spans::TimelineSpan;

/// The exchanges of the first node with so many others are told, the last ones.
const MOST_PEERS: usize = 2;

/// `noticed` is the number of records at the failure.
pub(super) fn last_round(stall: &Stall, entries: &TimelineEntries, noticed: u64) -> Proof {
    let mut proof = Proof { noticed: Some(noticed), ..Proof::default() };
    let Some((first, peers)) = stall.nodes.split_first() else { return proof };
    let since = millis(stall.since_ns);

    let waiting = waiting_operation(stall, entries, noticed);
    if let Some(operation) = &waiting {
        proof.sentences.push(format!("  {}", has_waited(operation, entries)));
        proof.roots.push(operation.begins);
    }

    // The other messages of a client that waits are about something else.
    let is_waiting = |peer: &NodeId| waiting.as_ref().is_some_and(|operation| operation.node == *peer);
    let peers = Vec::from_iter(peers.iter().copied().filter(|peer| !is_waiting(peer)));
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

fn has_waited(operation: &TimelineSpan, entries: &TimelineEntries) -> String {
    let TimelineSpan { node, name, begins, from_ns, .. } = operation;
    format!(
        "{} has waited for {name} since {} ({}).",
        entries.name(*node),
        millis(*from_ns),
        Mention(*begins)
    )
}

/// The oldest operation that has been open for half of the stall or more. That of a client which the stall names comes first.
fn waiting_operation(stall: &Stall, entries: &TimelineEntries, noticed: u64) -> Option<TimelineSpan> {
    let is_open = |operation: &TimelineSpan| {
        // An operation also ends without a record: with the life of its client, or when that begins the next one.
        let is_cut_off = operation.to_ns < entries[noticed - 1].time_ns;
        operation.ends.is_none_or(|ends| ends >= noticed) && !is_cut_off
    };
    let middle_ns = stall.since_ns.midpoint(entries[noticed.checked_sub(1)?].time_ns).max(stall.since_ns);
    let mut operations = operation_spans(entries);
    operations.retain(|it| it.begins < noticed && it.from_ns <= middle_ns && is_open(it));
    operations.into_iter().min_by_key(|it| (!stall.nodes.contains(&it.node), it.begins))
}

fn sendings(entries: &TimelineEntries, from: NodeId, to: NodeId, since_ns: u64, noticed: u64) -> Vec<u64> {
    let is_meant = |at: &u64| {
        let entry = &entries[*at];
        let is_to_peer = matches!(entry.passage, Passage::Sent { to: receiver, .. } if receiver == to);
        is_to_peer && entry.node == from && entry.time_ns >= since_ns
    };
    (0..noticed).filter(is_meant).collect()
}
