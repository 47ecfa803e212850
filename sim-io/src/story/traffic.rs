//! Traffic: the messages of a run as an application sees them, and which answer follows which request.
//!
//! ```text
//!   pieces of streams, some sent again ──► one [`Message`] for what a node wrote at once, with its arrival
//! ```
//!
//! Invariant: an answer is what the accepting side sends next after a request has arrived. No protocol is asked.
//! Not here: which messages matter (`diagnosis`).

use std::ops::Range;

use sim_ordered::OrderedMap;
use sim_runtime::NodeId;
use sim_runtime::words::without_numbers;
use sim_world::records as io;

use super::connections::{CLIENT, SERVER};
use super::description::{Origin, Weight};
use super::entries::{Passage, TimelineEntries};
use super::gist::{Gist, SEPARATOR, Transaction};
use super::labels::Label;
use super::search;
use super::tape::Tape;
use crate::diagnoser::Diagnoser;

/// Writes to a stream within this time are one message.
const AT_ONCE_NS: u64 = 50_000;
/// Data that comes later than this after the first answer is no part of it.
const ONE_ANSWER_NS: u64 = 10_000_000;
const PATTERN_WORDS: usize = 8;

/// Data from one node to another. Numbers of type `u64` are records, and those of type `usize` places in the list of messages.
#[derive(Clone, Debug)]
pub struct Message<'a> {
    /// The first and the last sending of its pieces.
    pub at: u64,
    pub(super) last: u64,
    /// Its sender.
    pub from: NodeId,
    /// Its receiver.
    pub to: NodeId,
    /// `None` for a datagram.
    pub connection: Option<u64>,
    /// Whether its sender has opened the connection.
    pub is_request: bool,
    /// As it was sent.
    pub bytes: &'a [u8],
    /// Its words in the explanation.
    pub text: String,
    /// The parts of `text`.
    pub gist: Gist,
    /// All that it says, if its protocol is binary and known.
    pub decoded: String,
    /// The state of its session, if it reports one.
    pub transaction: Option<Transaction>,
    /// The receipt of its last byte.
    pub arrival: Option<u64>,
    /// The latest request that had arrived when it was sent.
    pub(super) request: Option<usize>,
    /// What the other side sent next.
    pub answers: Vec<usize>,
}

impl Message<'_> {
    pub(super) fn has(&self, value: &str) -> bool {
        search::has_value(self.bytes, value) || search::has_value(self.decoded.as_bytes(), value)
    }

    /// Whether its text says more than its length and some bytes.
    pub(super) fn is_readable(&self) -> bool {
        !self.decoded.is_empty()
            || self.bytes.iter().take(4).all(|byte| matches!(byte, b' '..=b'~' | b'\r' | b'\n'))
    }

    /// Whether a client sends it to a database whose protocol is known.
    pub fn is_sql_request(&self) -> bool {
        self.is_request && !self.decoded.is_empty()
    }

    /// What messages of one kind have in common.
    pub(super) fn pattern(&self) -> String {
        without_numbers(&self.text).split(' ').take(PATTERN_WORDS).collect::<Vec<_>>().join(" ")
    }
}

/// One direction of a connection.
#[derive(Default)]
struct Stream {
    /// The latest message, with its bytes.
    latest: Option<(usize, Range<usize>)>,
    /// Messages on their way, with the ends of their bytes.
    pending: Vec<(usize, usize)>,
    arrived: Option<usize>,
}

/// The messages between different nodes before the record `end`, in the order of their sending.
pub(super) fn read<'a>(entries: &TimelineEntries, tape: &'a Tape, end: u64) -> Vec<Message<'a>> {
    let mut all: Vec<Message<'a>> = Vec::new();
    let mut streams: OrderedMap<(u64, NodeId), Stream> = OrderedMap::new();
    for ((at, entry), record) in entries.iter().zip(&tape.records).take(end as usize) {
        if let Some(io::FlightDelivered { connection, end, .. }) = record.get() {
            let stream = streams.entry((connection, entry.node)).or_default();
            // A stream's first byte has the place 1.
            for (message, _) in stream.pending.extract_if(.., |(_, limit)| (*limit as u64) < end) {
                (all[message].arrival, stream.arrived) = (Some(at), Some(message));
            }
        }
        let Passage::Sent { to, arrivals, .. } = &entry.passage else { continue };
        if *to == entry.node {
            continue;
        }
        let decoded = entries.decoded.get(&at);
        let mut new = Message {
            at,
            last: at,
            from: entry.node,
            to: *to,
            connection: None,
            is_request: false,
            bytes: &[],
            text: entry.description.text.clone(),
            gist: decoded.map_or_else(|| Gist::of_text(&entry.description.text), |it| it.brief.clone()),
            decoded: decoded.map(|decoded| decoded.full.clone()).unwrap_or_default(),
            transaction: decoded.and_then(|decoded| decoded.transaction),
            arrival: None,
            request: None,
            answers: Vec::new(),
        };
        let Some(io::FlightSent { connection, begin, len, .. }) = record.get() else {
            let bytes = record.get::<io::DatagramSent>().and_then(|sent| tape.contents.datagram(sent.id));
            let arrival = arrivals.first().copied().filter(|arrival| *arrival < end);
            all.extend(bytes.filter(|bytes| !bytes.is_empty()).map(|bytes| Message {
                bytes,
                arrival,
                ..new
            }));
            continue;
        };
        let (bytes, start) = (tape.contents.stream(connection, *to), (begin as usize).saturating_sub(1));
        let limit = (start + len as usize).min(bytes.len());
        let asked = streams.get(&(connection, entry.node)).and_then(|stream| stream.arrived);
        let stream = streams.entry((connection, *to)).or_default();
        let known = stream.latest.as_ref().map_or(0, |(_, range)| range.end);
        if len == 0 || limit <= known {
            continue;
        }
        let is_rest = !entry.description.is(Label::Message);
        let is_part = |(message, _): &(usize, Range<usize>)| {
            is_rest || entry.time_ns - entries[all[*message].at].time_ns <= AT_ONCE_NS
        };
        let (place, range) = match stream.latest.clone().filter(is_part) {
            Some((place, range)) => {
                let message = &mut all[place];
                if !is_rest {
                    message.text += &format!("{SEPARATOR}{}", new.text);
                    message.gist.0.append(&mut new.gist.0);
                    message.decoded.extend(decoded.map(|decoded| format!("{SEPARATOR}{}", decoded.full)));
                }
                (message.last, message.arrival) = (at, None);
                message.transaction = new.transaction.or(message.transaction);
                stream.pending.retain(|(other, _)| *other != place);
                (place, range.start..limit)
            }
            None => {
                let place = all.len();
                new.connection = Some(connection);
                new.is_request = entries
                    .connections
                    .0
                    .get(&connection)
                    .is_some_and(|course| course.nodes[CLIENT] == entry.node);
                new.request = asked.filter(|_| !new.is_request);
                if let Some(request) = new.request {
                    let first = all[request].answers.first().map(|first| entries[all[*first].at].time_ns);
                    all[request].answers.extend(
                        first
                            .is_none_or(|first_ns| entry.time_ns - first_ns <= ONE_ANSWER_NS)
                            .then_some(place),
                    );
                }
                all.push(new);
                (place, known..limit)
            }
        };
        all[place].bytes = &bytes[range.clone()];
        stream.pending.push((place, limit));
        stream.latest = Some((place, range));
    }
    all
}

/// Gives words to the pieces of all connections whose protocol the [`Diagnoser`] knows.
pub(crate) fn decode_sessions(entries: &mut TimelineEntries, tape: &Tape) {
    let Some(diagnoser) = Diagnoser::linked() else { return };
    let mut streams = OrderedMap::new();
    for (id, connection) in entries.connections.0.iter() {
        let [client, server] = [CLIENT, SERVER].map(|side| connection.nodes[side]);
        let [requests, answers] = [server, client].map(|to| tape.contents.stream(*id, to));
        // Both directions of a connection within a node are in one stream.
        let read = || (diagnoser.decode_session)(requests, answers);
        if let Some([asked, answered]) = (client != server).then(read).flatten() {
            streams.extend([((*id, server), asked), ((*id, client), answered)]);
        }
    }
    if streams.is_empty() {
        return;
    }
    for (at, record) in (0..).zip(&tape.records) {
        let (stream, len, end) = if let Some(io::FlightSent { connection, to, begin, len, .. }) = record.get()
        {
            ((connection, to), len, begin + u64::from(len))
        } else if let Some(io::FlightDelivered { connection, len, end, .. }) = record.get() {
            ((connection, record.node), len, end)
        } else {
            continue;
        };
        let Some(decode) = streams.get(&stream).filter(|_| len > 0) else { continue };
        let end = (end as usize).saturating_sub(1).min(tape.contents.stream(stream.0, stream.1).len());
        let description = entries.description_mut(at);
        let Some(decoded) = decode(end.saturating_sub(len as usize)..end) else {
            (description.text, description.weight) =
                (format!("{len} bytes of stream {}", stream.0), Weight::Detail);
            description.label = "";
            continue;
        };
        (description.text, description.weight, description.origin) =
            (decoded.brief.text(), Weight::Cause, Origin::Program);
        if record.get::<io::FlightSent>().is_some() {
            *description = std::mem::take(description).labelled(Label::Message);
            entries.decoded.insert(at, decoded);
        }
    }
}
