//! Entries: records with words, what each follows from, and which message arrived when.
//!
//! ```text
//!   Tape ──Program, devices──► Entries
//! ```
//!
//! Invariant: the place of an entry is the ordinal of its record.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Index, Range};

use sim_runtime::NodeId;
use sim_runtime::trace::Record;

use super::description::{Description, Origin, Program, Seen, Weight, describe};
use super::devices::{Devices, loses_data, lost, millis};
use super::frames::Frame;
use super::tape::Tape;
use crate::net::Contents;
use crate::records as io;

/// The way of a message.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum Passage {
    /// It is none.
    #[default]
    None,
    /// It leaves.
    Sent {
        /// To whom.
        to: NodeId,
        /// Its receipts: none, one, or one for each copy.
        arrivals: Vec<u64>,
        /// Why it did not arrive, when it did not.
        lost: Option<&'static str>,
    },
    /// It arrives.
    Received {
        /// From whom.
        from: NodeId,
        /// The sending; of several messages that arrive together, that of the first.
        sent: Option<u64>,
        /// Whether it was sent with everything that arrives with it.
        alone: bool,
    },
}

/// A record with words.
#[derive(Clone, Debug)]
pub struct TimelineEntry {
    /// When, in global virtual time.
    pub time_ns: u64,
    /// Where.
    pub node: NodeId,
    /// In which incarnation.
    pub incarnation: u32,
    /// What it says.
    pub description: Description,
    /// Of a message: its way.
    pub passage: Passage,
}

/// All entries of a run, by ordinal.
#[derive(Clone, Debug, Default)]
pub struct TimelineEntries {
    all: Vec<TimelineEntry>,
    names: BTreeMap<NodeId, String>,
    /// Where faults began.
    faults: Vec<u64>,
    /// Where a power loss destroyed something.
    losses: BTreeSet<u64>,
}

impl Index<u64> for TimelineEntries {
    type Output = TimelineEntry;

    fn index(&self, ordinal: u64) -> &TimelineEntry {
        &self.all[ordinal as usize]
    }
}

impl TimelineEntries {
    /// Reads a tape with the words of `program`.
    pub fn read(tape: &Tape, program: &mut impl Program) -> Self {
        let mut reader = Reader {
            contents: &tape.contents,
            frames: frames(&tape.contents, program),
            devices: Devices::new(tape, |node| program.name(node)),
            datagrams: BTreeMap::new(),
            flights: BTreeMap::new(),
            all: Vec::with_capacity(tape.records.len()),
        };
        for (ordinal, record) in (0..).zip(&tape.records) {
            let event = tape.event(ordinal);
            let (messages, peer) = (Vec::new(), record.node);
            let mut seen = Seen { ordinal, record, event, messages, peer, arrives: false, sent: None };
            let passage = reader.follow(&mut seen);
            seen.arrives = matches!(passage, Passage::Received { .. });
            let mut description = program.describe(&seen).unwrap_or_else(|| {
                let mut usual = match event {
                    Some(event) => Description::new(Weight::Scene, describe(event)).counted("events"),
                    None => reader.devices.describe(ordinal, record),
                };
                if loses_data(record) {
                    usual.text += &reader.lost_write(&usual.causes, tape, program).unwrap_or_default();
                }
                program.amend(&seen, &mut usual);
                usual
            });
            if reader.is_sent_again(record) {
                description.note = "sent again".to_owned();
            }
            description.causes.extend(seen.sent);
            let Record { time_ns, node, incarnation, .. } = *record;
            reader.all.push(TimelineEntry { time_ns, node, incarnation, description, passage });
        }
        let nodes = tape.records.iter().map(|record| record.node);
        let names = nodes.map(|node| (node, program.name(node))).collect();
        let began = |(_, record): &(u64, &Record)| record.get::<io::FaultBegan>().is_some();
        let faults = (0..).zip(&tape.records).filter(began).map(|(ordinal, _)| ordinal).collect();
        let losses = (0..).zip(&tape.records).filter(|(_, record)| loses_data(record));
        let losses = losses.map(|(ordinal, _)| ordinal).collect();
        Self { all: reader.all, names, faults, losses }
    }

    /// How many there are.
    pub fn len(&self) -> u64 {
        self.all.len() as u64
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// All, with their ordinals.
    pub fn iter(&self) -> impl Iterator<Item = (u64, &TimelineEntry)> {
        (0..).zip(&self.all)
    }

    /// The nodes that did something, with their names.
    pub fn names(&self) -> &BTreeMap<NodeId, String> {
        &self.names
    }

    /// What a node is called.
    pub fn name(&self, node: NodeId) -> String {
        self.names.get(&node).cloned().unwrap_or_else(|| node.to_string())
    }

    /// The records with which faults began.
    pub fn faults(&self) -> impl Iterator<Item = u64> {
        self.faults.iter().copied()
    }

    /// Whether a power loss destroyed something there.
    pub(super) fn is_loss(&self, ordinal: u64) -> bool {
        self.losses.contains(&ordinal)
    }

    /// An entry in one line, with who does it.
    pub fn sentence(&self, ordinal: u64) -> String {
        let TimelineEntry { node, description, passage, .. } = &self[ordinal];
        let (name, text) = (self.name(*node), &description.text);
        match passage {
            Passage::None => format!("{name} {text}"),
            Passage::Sent { to, .. } => format!("{name}→{} {text}", self.name(*to)),
            Passage::Received { from, .. } => format!("{}→{name} {text}, received", self.name(*from)),
        }
    }
}

/// A stream of a connection: its number, and to whom.
type Stream = (u64, NodeId);

/// Where messages lie in the streams that were written, as far as that is known.
fn frames(contents: &Contents, program: &impl Program) -> BTreeMap<Stream, Vec<Frame>> {
    let known = |(connection, to, bytes)| Some(((connection, to), program.frames(bytes)?));
    contents.streams().filter_map(known).collect()
}

/// What was sent of a stream: (place after the last byte, ordinal).
#[derive(Debug, Default)]
struct Flights {
    sent: Vec<(u64, u64)>,
    delivered: u64,
}

struct Reader<'a> {
    contents: &'a Contents,
    /// Of streams that are not here, each piece is a message.
    frames: BTreeMap<Stream, Vec<Frame>>,
    devices: Devices,
    /// By number: the sending.
    datagrams: BTreeMap<u64, u64>,
    flights: BTreeMap<Stream, Flights>,
    all: Vec<TimelineEntry>,
}

impl<'a> Reader<'a> {
    /// Whether the bytes of a stream that a record sends had all been sent before.
    fn is_sent_again(&self, record: &Record) -> bool {
        let Some(io::FlightSent { connection, to, begin, len, .. }) = record.get() else { return false };
        let sent = self.flights.get(&(connection, to)).map_or(&[][..], |flights| &flights.sent);
        let (_, before) = sent.split_last().unwrap_or((&(0, 0), &[]));
        len > 0 && before.iter().any(|(limit, _)| *limit >= begin + u64::from(len))
    }

    /// Which write a power loss has destroyed: of the unsynced writes among its causes, the latest that the node acted upon,
    /// by an event or a message. That is how it was acknowledged.
    fn lost_write(&self, causes: &[u64], tape: &Tape, program: &impl Program) -> Option<String> {
        let is_write = |cause: &&u64| {
            let record = &tape.records[**cause as usize];
            record.get::<io::FileWritten>().is_some() || record.get::<io::NameChanged>().is_some()
        };
        let mut writes = causes.iter().rev().filter(is_write).copied();
        let acknowledged = |write: u64| {
            let later = (write + 1..).zip(&self.all[write as usize + 1..]);
            let is_visible = |entry: &TimelineEntry| {
                let is_told = entry.description.weight > Weight::Detail;
                is_told && entry.description.origin == Origin::Program && !entry.description.text.is_empty()
            };
            let node = self.all[write as usize].node;
            let mut own = later.filter(|(_, entry)| entry.node == node && is_visible(entry));
            let (at, entry) = own.find(|(_, entry)| !matches!(entry.passage, Passage::Received { .. }))?;
            Some((write, at, entry))
        };
        let (write, at, TimelineEntry { node, description, passage, .. }) = writes.find_map(acknowledged)?;
        let who = match passage {
            Passage::Sent { to, .. } => format!("{}→{}", program.name(*node), program.name(*to)),
            _ => program.name(*node),
        };
        let written = millis(self.all[write as usize].time_ns);
        Some(format!(", written at {written} (#{write}) before {who} {} (#{at})", description.text))
    }

    /// Finds what belongs to a record of the network.
    fn follow(&mut self, seen: &mut Seen<'a>) -> Passage {
        let Seen { ordinal, record, .. } = *seen;
        if let Some(io::DatagramSent { to, id, .. }) = record.get() {
            self.datagrams.insert(id, ordinal);
            seen.messages.extend(self.contents.datagram(id).map(|bytes| (bytes, None)));
            seen.peer = to;
            return Passage::Sent { to, arrivals: Vec::new(), lost: None };
        }
        if let Some(io::DatagramDelivered { from, id, .. }) = record.get() {
            (seen.peer, seen.sent) = (from, self.datagrams.get(&id).copied());
            seen.messages.extend(self.contents.datagram(id).map(|bytes| (bytes, seen.sent)));
            self.arrived(seen.sent, ordinal);
            return Passage::Received { from, sent: seen.sent, alone: true };
        }
        if let Some(io::DatagramLost { why, id, .. }) = record.get() {
            seen.sent = self.datagrams.get(&id).copied();
            self.is_lost(seen.sent, lost(why));
            return Passage::None;
        }
        if let Some(io::FlightSent { connection, to, len, begin, .. }) = record.get() {
            // The end of a stream has no bytes, and may arrive together with those before it.
            if len > 0 {
                let flights = self.flights.entry((connection, to)).or_default();
                flights.sent.push((begin + u64::from(len), ordinal));
            }
            let piece = begin..begin + u64::from(len);
            seen.messages = self.messages((connection, to), &piece, |first, _| piece.contains(&(first + 1)));
            seen.peer = to;
            return Passage::Sent { to, arrivals: Vec::new(), lost: None };
        }
        if let Some(io::FlightDelivered { connection, from, end, .. }) = record.get() {
            let flights = self.flights.entry((connection, record.node)).or_default();
            let before = std::mem::replace(&mut flights.delivered, end);
            // Of pieces that were sent more than once, the last counts; of several that arrive together, the first is
            // told.
            let mut pieces: BTreeMap<u64, u64> = BTreeMap::new();
            let reaching = flights.sent.iter().filter(|(limit, _)| *limit > before.max(1) && *limit <= end);
            pieces.extend(reaching.copied());
            seen.sent = pieces.values().next().copied();
            let stream = (connection, record.node);
            let piece = before.max(1)..end;
            seen.messages = self.messages(stream, &piece, |_, last| (before..end).contains(&(last + 1)));
            let ends = self.frames.get(&stream).into_iter().flatten().map(|frame| frame.whole.end as u64);
            let ends = ends.filter(|byte_after| (before..end).contains(byte_after));
            for ((_, sent), byte_after) in seen.messages.iter_mut().zip(ends) {
                *sent = pieces.range(byte_after + 1..).next().map(|(_, sent)| *sent);
            }
            pieces.values().for_each(|sent| self.arrived(Some(*sent), ordinal));
            seen.peer = from;
            return Passage::Received { from, sent: seen.sent, alone: pieces.len() <= 1 };
        }
        if let Some(io::FlightLost { connection, to, why, begin }) = record.get() {
            let flights = self.flights.entry((connection, to)).or_default();
            seen.sent = flights.sent.iter().rev().find(|(limit, _)| *limit >= begin).map(|(_, sent)| *sent);
            self.is_lost(seen.sent, lost(why));
        }
        Passage::None
    }

    /// The messages of a stream whose first and last byte (from 0) are wanted; where none are known, the piece itself
    /// (from 1).
    fn messages(
        &self,
        stream: Stream,
        piece: &Range<u64>,
        wanted: impl Fn(u64, u64) -> bool,
    ) -> Vec<(&'a [u8], Option<u64>)> {
        let bytes = self.contents.stream(stream.0, stream.1);
        let Some(frames) = self.frames.get(&stream) else {
            // A connection begins with byte 0, which carries no data.
            let [start, end] = [piece.start, piece.end].map(|byte| (byte as usize).saturating_sub(1));
            let piece = bytes.get(start..end.min(bytes.len())).filter(|piece| !piece.is_empty());
            return piece.into_iter().map(|piece| (piece, None)).collect();
        };
        let wanted = |frame: &&Frame| wanted(frame.whole.start as u64, frame.whole.end as u64 - 1);
        frames.iter().filter(wanted).map(|frame| (&bytes[frame.body.clone()], None)).collect()
    }

    fn arrived(&mut self, sent: Option<u64>, ordinal: u64) {
        if let Some(Passage::Sent { arrivals, .. }) = self.passage(sent) {
            arrivals.push(ordinal);
        }
    }

    fn is_lost(&mut self, sent: Option<u64>, why: &'static str) {
        if let Some(Passage::Sent { lost, .. }) = self.passage(sent) {
            *lost = Some(why);
        }
    }

    fn passage(&mut self, sent: Option<u64>) -> Option<&mut Passage> {
        Some(&mut self.all.get_mut(sent? as usize)?.passage)
    }
}
