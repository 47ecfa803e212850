//! Explanations in the protocol's words: who proposed which block to whom, and who voted for it.
//!
//! The twin of n1 is called n1'.

use std::collections::{BTreeMap, BTreeSet};

use sim_io::byzantine::Adversary;
use sim_io::runtime::trace::Record;
use sim_io::simulation::Recorded;
use sim_io::story::{Description, Plain, Program, Proof, Seen, Story, TimelineEntries, Weight};
use sim_io::{Category, NodeId};

use super::oracles::Property;
use crate::block::{Block, BlockId, Command};
use crate::certificate::{Justification, Timeout};
use crate::message::{Message, Proposal};
use crate::records::{Certified, Committed, Executed, Proposed, Requested, TimedOut, Voted};

pub fn read<P>(Recorded { run, tape, report, .. }: &Recorded<P>) -> Story {
    let adversary = Adversary::of(run);
    let identities = tape.records.iter().map(|record| (record.node, adversary.identity(record.node)));
    let mut words = Words {
        plain: Plain::reading(Some(|bytes| Message::decode(bytes).as_ref().map(describe_message))),
        twins: identities.filter(|(node, identity)| node != identity).collect(),
        until: report.findings.first().map_or(0, |failure| failure.record),
        ..Words::default()
    };
    let entries = TimelineEntries::read(tape, &mut words);
    let mut proof = Proof::of_first(&report.findings, &entries, tape);
    let blocks: Vec<_> =
        proof.roots.iter().filter_map(|root| block_of(&tape.records[*root as usize])).collect();
    for block in blocks {
        words.add_history(block, &mut proof);
    }
    if report.findings.first().is_some_and(|failure| failure.category == Category::Linearizability) {
        words.add_replies(|node| !adversary.is_honest(node), &mut proof);
    }
    // Two certificates before a fork name the culprits.
    let earlier = report.findings.failures.iter().filter(|failure| failure.record < words.until);
    let certificates = earlier.filter(|failure| failure.property == Property::OneCertificate.name());
    proof.sentences.extend(certificates.map(|failure| format!("  {}", failure.evidence)));
    proof.latest.clear();
    proof.roots.sort_unstable();
    proof.roots.dedup();
    Story::new(entries, proof, words)
}

fn block_of(record: &Record) -> Option<BlockId> {
    let committed = record.get().map(|Committed { block, .. }| block);
    let certified = record.get().map(|Certified { block, .. }| block);
    committed.or(certified).or(record.get().map(|Voted { block, .. }| block))
}

/// The messages about one block before the failure.
#[derive(Default)]
struct History {
    /// The sender, ordinal and text of its first proposal.
    proposal: Option<(NodeId, u64, String)>,
    /// The first receipt of a proposal at each node.
    receipts: BTreeMap<NodeId, u64>,
    voters: BTreeSet<NodeId>,
}

#[derive(Default)]
struct Words {
    plain: Plain,
    /// The identity of each twin.
    twins: BTreeMap<NodeId, NodeId>,
    /// The number of records at the failure.
    until: u64,
    histories: BTreeMap<BlockId, History>,
    /// The receipts from which a node may have learned that a block is certified.
    evidence: BTreeMap<(NodeId, BlockId), Vec<u64>>,
    /// The record of each node's highest certificate.
    certified: BTreeMap<NodeId, u64>,
    /// The time and ordinal of each node's latest event, which announces a lie.
    lies: BTreeMap<NodeId, (u64, u64)>,
    /// By client and text of a reply: its first receipt from each replica.
    replies: BTreeMap<(NodeId, String), BTreeMap<NodeId, u64>>,
}

impl Words {
    fn list<'a>(&self, nodes: impl IntoIterator<Item = &'a NodeId>) -> String {
        let names: Vec<_> = nodes.into_iter().map(|node| self.name(*node)).collect();
        if names.is_empty() { "nobody".to_owned() } else { names.join(", ") }
    }

    fn add_history(&self, block: BlockId, proof: &mut Proof) {
        let Some(History { proposal: Some((sender, at, text)), receipts, voters }) =
            self.histories.get(&block)
        else {
            return;
        };
        let (name, receivers) = (self.name(*sender), self.list(receipts.keys()));
        proof
            .sentences
            .push(format!("  {name} told {receivers}: {text} (#{at}); {} voted for it", self.list(voters)));
        proof.roots.extend(receipts.iter().filter(|(node, _)| *node != sender).map(|(_, receipt)| receipt));
    }

    /// Replaces the roots by the replies that only traitors gave, and that most of them agreed on.
    fn add_replies(&self, is_traitor: impl Fn(NodeId) -> bool, proof: &mut Proof) {
        const MOST_TOLD: usize = 3;
        let mut lies: Vec<_> =
            self.replies.iter().filter(|(_, receipts)| receipts.keys().copied().all(&is_traitor)).collect();
        let Some(most) = lies.iter().map(|(_, receipts)| receipts.len()).max() else { return };
        lies.retain(|(_, receipts)| receipts.len() == most);
        lies.sort_by_key(|(_, receipts)| receipts.values().max());
        // The sentences after the first are about the roots.
        proof.sentences.truncate(1);
        proof.roots.clear();
        for ((client, text), receipts) in lies.into_iter().take(MOST_TOLD) {
            let (signers, client) = (self.list(receipts.keys()), self.name(*client));
            proof.sentences.push(format!("  {signers} told {client}: {text}; no honest replica did"));
            proof.roots.extend(receipts.values());
        }
    }

    fn note(&mut self, seen: &Seen<'_>, message: &Message) {
        let (node, at) = (seen.record.node, seen.ordinal);
        let certified = match message {
            Message::Proposal(Proposal { block, justification, .. }) => {
                let history = self.histories.entry(block.id()).or_default();
                history.proposal.get_or_insert_with(|| (node, at, describe_message(message)));
                if seen.arrives {
                    history.receipts.entry(node).or_insert(at);
                }
                justification.high.block
            }
            Message::Vote(vote) => {
                self.histories.entry(vote.block).or_default().voters.insert(vote.signer);
                vote.block
            }
            Message::Timeout(_, justification) => justification.high.block,
            Message::Reply(reply) if seen.arrives => {
                let receipts = self.replies.entry((node, describe_message(message))).or_default();
                receipts.entry(reply.signer).or_insert(at);
                return;
            }
            _ => return,
        };
        if seen.arrives {
            self.evidence.entry((node, certified)).or_default().push(at);
        }
    }

    /// The records that a message follows from when it leaves.
    fn causes(&self, Record { node, time_ns, .. }: &Record, message: &Message) -> Vec<u64> {
        let cause = match message {
            Message::Vote(vote) => {
                self.histories.get(&vote.block).and_then(|history| history.receipts.get(node))
            }
            _ => self.certified.get(node),
        };
        let lie = self.lies.get(node).filter(|(lied_ns, _)| lied_ns == time_ns).map(|(_, at)| at);
        cause.into_iter().chain(lie).copied().collect()
    }

    fn describe_record(&mut self, at: u64, record: &Record) -> Option<Description> {
        let node = record.node;
        let mut causes = Vec::from_iter(self.certified.get(&node).copied());
        let (weight, text) = if let Some(Certified { view, block, signers }) = record.get() {
            self.certified.insert(node, at);
            causes = self.evidence.remove(&(node, block)).unwrap_or_default();
            (Weight::Cause, format!("has a certificate for {block} v{view}, signed by {signers}"))
        } else if let Some(Committed { height, block, view, .. }) = record.get() {
            (Weight::Cause, format!("commits {block} v{view} at height {height}"))
        } else if let Some(Voted { view, block, .. }) = record.get() {
            (Weight::Detail, format!("votes for {block} v{view}"))
        } else if let Some(Proposed { view }) = record.get() {
            (Weight::Detail, format!("proposes a block in v{view}"))
        } else if let Some(TimedOut { view }) = record.get() {
            (Weight::Detail, format!("times out in v{view}"))
        } else if record.get::<Requested>().is_some() {
            (Weight::Detail, "submits a command".to_owned())
        } else {
            let Executed { client, number, .. } = record.get()?;
            (Weight::Detail, format!("executes command {number} of {client}"))
        };
        Some(Description::new(weight, text).after(causes))
    }
}

impl Program for Words {
    fn name(&self, node: NodeId) -> String {
        self.twins.get(&node).map_or_else(|| node.to_string(), |identity| format!("{identity}'"))
    }

    fn describe(&mut self, seen: &Seen<'_>) -> Option<Description> {
        let Some(mut description) = self.plain.describe(seen) else {
            return self.describe_record(seen.ordinal, seen.record);
        };
        (description.causes, description.before) = (Vec::new(), None);
        if let Some(event) = seen.event {
            self.lies.insert(event.node, (event.time_ns, seen.ordinal));
        }
        for message in seen.messages.iter().filter_map(|(bytes, _)| Message::decode(bytes)) {
            if seen.ordinal < self.until {
                self.note(seen, &message);
            }
            if !seen.arrives {
                description.causes = self.causes(seen.record, &message);
            }
            if seen.peer == seen.record.node {
                description.weight = Weight::Detail;
            }
        }
        Some(description)
    }

    fn legend(&self) -> String {
        format!("{}  v view  n1' twin of n1", self.plain.legend())
    }
}

fn describe_message(message: &Message) -> String {
    match message {
        Message::Request(request) => format!("request {}", describe_command(&request.command)),
        Message::Proposal(Proposal { block, justification: Justification { high, timeouts }, .. }) => {
            let Block { view, parent, parent_view, .. } = block;
            let mut text = format!("proposal {} v{view} on {parent} v{parent_view}", block.id());
            if high.block != *parent {
                text += &format!(", with a certificate for {}", high.block);
            }
            if let Some(timeouts) = timeouts {
                text += &format!(", after timeouts (highest v{})", timeouts.high_view());
            }
            text
        }
        Message::Vote(vote) => format!("vote of {} for {} v{}", vote.signer, vote.block, vote.view),
        Message::Timeout(Timeout { view, high_view, signer, .. }, _) => {
            format!("timeout of {signer} in v{view} (highest v{high_view})")
        }
        Message::Fetch { block, .. } => format!("fetch {block}"),
        Message::Blocks(blocks) => match &blocks[..] {
            [] => "no blocks".to_owned(),
            [block] => format!("block {}", block.id()),
            [newest, .., oldest] => format!("blocks {} back to {}", newest.id(), oldest.id()),
        },
        Message::Reply(reply) => {
            let result = reply.result.map_or("nothing".to_owned(), |value| value.to_string());
            format!("reply to {}: found {result}", describe_command(&reply.command))
        }
    }
}

fn describe_command(Command { number, key, write, .. }: &Command) -> String {
    write
        .map_or_else(|| format!("{number} (read k{key})"), |value| format!("{number} (write k{key}={value})"))
}
