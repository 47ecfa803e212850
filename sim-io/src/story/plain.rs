//! Plain: a program of which nothing is known but its `tracing` events and its messages.
//!
//! What an entry follows from is inferred: an answer from what arrived last on its socket, everything else from what
//! happened last on its node. What happened there before an answer may have had a say too, which counts less
//! ([`Description::before`]).

use std::cmp::Reverse;
use std::collections::BTreeMap;

use sim_ordered::{CompactSort, OrderedMap, OrderedSet};
use sim_runtime::NodeId;
use sim_runtime::event::{Event, FACT};
use sim_runtime::trace::{NodeUp, TaskPanicked};
use sim_runtime::words::without_numbers;
use sim_world::records as io;

use super::description::{Description, Program, Seen, Span, Weight, describe, span, without_middle};
use super::frames::{self, Frame};
use super::labels::Label;
use super::operations::OperationEvents;
use super::output;

/// What a message says in words, where it is understood.
pub type Reads = fn(&[u8]) -> Option<String>;

/// How long the first message of a stream is, its header included, where it is known.
pub type Framing = fn(&[u8]) -> Option<usize>;

/// A program without words of its own for its records.
#[derive(Clone, Debug, Default)]
pub struct Plain {
    reads: Option<Reads>,
    framing: Option<Framing>,
    names: BTreeMap<NodeId, String>,
    operations: OperationEvents,
    /// The latest entry of each node.
    latest: OrderedMap<NodeId, u64>,
    /// What arrived on each socket and has no answer.
    arrived: OrderedMap<(NodeId, Socket), u64>,
    /// The latest fact of each name, by node and incarnation.
    facts: OrderedMap<(NodeId, u32, String), String>,
    /// Ports of datagrams, by number.
    ports: OrderedMap<u64, (u16, u16)>,
    /// The lengths of the short datagrams so far that were no text.
    binary_lengths: OrderedSet<usize>,
}

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Socket {
    Port(u16),
    Connection(u64),
}

impl Plain {
    /// One whose messages are read by `reads`.
    pub fn reading(reads: Option<Reads>) -> Self {
        Self { reads, ..Self::default() }
    }

    /// The same, whose streams are split by `framing`.
    #[must_use]
    pub fn framing(self, framing: Option<Framing>) -> Self {
        Self { framing, ..self }
    }

    /// The same, whose nodes have these names ([`Run::node_names`](crate::simulation::Run::node_names)).
    #[must_use]
    pub fn naming(self, names: BTreeMap<NodeId, String>) -> Self {
        Self { names, ..self }
    }

    fn event(&mut self, event: &Event) -> Description {
        if let Some(line) = output::line_of(event) {
            let text = format!("{}: {}", event.name, output::shortened(line));
            return Description::new(Weight::Scene, text).labelled(Label::LogLine);
        }
        self.operations.describe(event).unwrap_or_else(|| {
            let label = if event.is_of_library { Label::LogLine } else { Label::Event };
            // A server reports several facts for each request.
            let is_routine = event.target == FACT && span(event) == Span::None;
            Description {
                span: span(event),
                ..Description::new(if is_routine { Weight::Cause } else { Weight::Scene }, describe(event))
                    .labelled(label)
            }
        })
    }

    /// A server may report its whole state after each message.
    fn is_repeated_fact(&mut self, event: &Event) -> bool {
        let key = || (event.node, event.incarnation, event.name.clone());
        event.target == FACT && self.facts.insert(key(), describe(event)) == Some(describe(event))
    }

    fn messages(&mut self, seen: &Seen<'_>, socket: Socket) -> Description {
        let mut text = |bytes| match self.reads.and_then(|reads| reads(bytes)) {
            Some(text) => text,
            None if matches!(socket, Socket::Port(_)) && self.is_binary(bytes) => frames::in_hex(bytes),
            None => frames::describe(bytes),
        };
        Description::joined(
            seen.messages.iter().map(|(bytes, _)| Description::new(Weight::Cause, text(bytes))),
        )
    }

    /// Whether a datagram is short, and it or an earlier one of its length is no text. A small number is often a letter by chance.
    ///
    /// Later datagrams do not count, so that two runs have the same words until they differ.
    fn is_binary(&mut self, bytes: &[u8]) -> bool {
        if bytes.len() < frames::SHORTEST_TEXT && frames::as_text(bytes).is_none() {
            self.binary_lengths.insert(bytes.len());
        }
        self.binary_lengths.contains(&bytes.len())
    }

    /// The most frequent kinds among `sample`, each with its share and an example.
    pub(crate) fn frequent(&self, sample: Vec<Vec<u8>>) -> String {
        const WORDS_OF_A_KIND: usize = 3;
        let (all, mut kinds) = (sample.len(), OrderedMap::new());
        for mut bytes in sample {
            sim_runtime::secrets::current().overwrite(&mut bytes);
            let read = self.reads.and_then(|reads| reads(&bytes));
            let is_binary = read.is_none() && (bytes.contains(&0) || str::from_utf8(&bytes).is_err());
            let text = read.unwrap_or_else(|| frames::describe(&bytes));
            let words = || without_numbers(&text).split(' ').take(WORDS_OF_A_KIND).collect();
            let kind = if is_binary { bytes.len().to_string() } else { words() };
            kinds.entry(kind).or_insert((0, text)).0 += 1;
        }
        let mut kinds: Vec<&(usize, String)> = kinds.values().collect();
        kinds.compact_sort_by_key(|(count, _)| Reverse(*count));
        let told = kinds
            .iter()
            .take(2)
            .map(|(count, text)| format!("{} % like `{}`", count * 100 / all, without_middle(text, 70)));
        told.collect::<Vec<_>>().join(", ")
    }

    /// The socket of a record of the network, and whether something leaves there.
    fn socket(&mut self, seen: &Seen<'_>) -> Option<(Socket, bool)> {
        let record = seen.record;
        if let Some(io::DatagramSent { ports, id, .. }) = record.get() {
            self.ports.insert(id, ports);
            Some((Socket::Port(ports.0), true))
        } else if let Some(io::DatagramDelivered { id, .. }) = record.get() {
            Some((Socket::Port(self.ports.get(&id)?.1), false))
        } else if let Some(io::FlightSent { connection, .. }) = record.get() {
            Some((Socket::Connection(connection), true))
        } else {
            let io::FlightDelivered { connection, .. } = record.get()?;
            Some((Socket::Connection(connection), false))
        }
    }
}

impl Program for Plain {
    fn name(&self, node: NodeId) -> String {
        self.names.get(&node).cloned().unwrap_or_else(|| node.to_string())
    }

    fn frames(&self, stream: &[u8]) -> Option<Vec<Frame>> {
        match self.framing {
            Some(framing) => Some(frames::split(stream, framing)),
            None => frames::detect(stream),
        }
    }

    fn describe(&mut self, seen: &Seen<'_>) -> Option<Description> {
        let (at, node) = (seen.ordinal, seen.record.node);
        let description = match (seen.event, self.socket(seen)) {
            (Some(event), _) if self.is_repeated_fact(event) => {
                return Some(Description::new(Weight::Detail, describe(event)));
            }
            (Some(event), _) => self.event(event).after(self.latest.get(&node).copied()),
            // The rest of a message that began in a piece before.
            (None, Some(_)) if seen.messages.is_empty() => return None,
            (None, Some((socket, true))) => {
                let latest = self.latest.get(&node).copied();
                let asked = self.arrived.remove(&(node, socket));
                let before = latest.filter(|_| asked.is_some() && asked != latest);
                let description = self.messages(seen, socket).labelled(Label::Message);
                Description { before, ..description.after(asked.or(latest)) }
            }
            (None, Some((socket, false))) => {
                self.arrived.insert((node, socket), at);
                let before = self.latest.get(&node).copied();
                Description { before, ..self.messages(seen, socket) }
            }
            (None, None) => return None,
        };
        self.latest.insert(node, at);
        Some(description)
    }

    fn amend(&mut self, seen: &Seen<'_>, description: &mut Description) {
        if seen.record.get::<TaskPanicked>().is_some() {
            description.causes.extend(self.latest.get(&seen.record.node));
        }
        if seen.record.get::<NodeUp>().is_some() {
            self.latest.insert(seen.record.node, seen.ordinal);
        }
    }
}
