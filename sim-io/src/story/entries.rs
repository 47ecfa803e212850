//! Entries: records with words, what each follows from, and which message arrived when.
//!
//! ```text
//!   Tape ──Program, devices──► Entries
//! ```
//!
//! Invariant: the place of an entry is the ordinal of its record.

use std::collections::BTreeMap;
use std::ops::{Index, Range};

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::NodeId;
use sim_runtime::trace::{Payload, Record};
use sim_world::net::Contents;
use sim_world::records as io;

use super::cited::Cited;
use super::connections::Connections;
use super::description::{Description, Origin, Program, Seen, Weight, describe};
use super::devices::{Devices, lost};
use super::files::FileHistory;
use super::frames::Frame;
use super::gist::Decoded;
use super::labels::Label;
use super::tape::Tape;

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
    /// Where a fault has cut or refused a write to a stream.
    pub(super) cut_writes: Vec<u64>,
    /// The descriptions of the devices that have a brief form.
    cited: OrderedMap<u64, Cited>,
    pub(super) files: FileHistory,
    pub(super) connections: Connections,
    /// What the sendings of a known binary protocol say.
    pub(super) decoded: OrderedMap<u64, Decoded>,
    /// The receipts of the answers that no order explains, for operations that have no records.
    pub(super) contradicting_answers: Vec<u64>,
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
            datagrams: OrderedMap::new(),
            flights: OrderedMap::new(),
            all: Vec::with_capacity(tape.records.len()),
        };
        for (ordinal, record) in (0..).zip(&tape.records) {
            let event = tape.event(ordinal);
            let (messages, peer) = (Vec::new(), record.node);
            let mut seen = Seen { ordinal, record, event, messages, peer, arrives: false, sent: None };
            let passage = reader.follow(&mut seen);
            seen.arrives = matches!(passage, Passage::Received { .. });
            // The devices follow every record, also those for which the program has words.
            let usual = event.is_none().then(|| reader.devices.describe(ordinal, record)).flatten();
            let mut description = program.describe(&seen).unwrap_or_else(|| {
                let told = |event| Description::new(Weight::Scene, describe(event)).labelled(Label::Event);
                let raw = || {
                    Description::new(Weight::Detail, format!("records {}", record.in_words()))
                        .by(Origin::Device)
                };
                let mut usual = usual.or_else(|| event.map(told)).unwrap_or_else(raw);
                program.amend(&seen, &mut usual);
                usual
            });
            if reader.is_sent_again(record) {
                description.note = "sent again".to_owned();
            }
            if reader.is_duplicate(&seen) {
                description.add_note("duplicate");
            }
            description.causes.extend(seen.sent);
            let Record { time_ns, node, incarnation, .. } = *record;
            reader.all.push(TimelineEntry { time_ns, node, incarnation, description, passage });
        }
        let nodes = OrderedSet::from_iter(tape.records.iter().map(|record| record.node));
        let names = nodes.into_iter().map(|node| (node, program.name(node))).collect();
        let of_kind = |kind| {
            let records = (0..).zip(&tape.records).filter(|(_, record)| record.kind == kind);
            records.map(|(ordinal, _)| ordinal).collect()
        };
        let Devices { mut files, connections, mut cited, .. } = reader.devices;
        cited.extend(std::mem::take(&mut files.history.cited));
        Self {
            all: reader.all,
            names,
            faults: of_kind(io::FaultBegan::KIND),
            cut_writes: of_kind(io::WriteCut::KIND),
            cited,
            files: files.history,
            connections,
            decoded: OrderedMap::new(),
            contradicting_answers: Vec::new(),
        }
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

    /// Whether more than one node did something.
    pub fn has_several_nodes(&self) -> bool {
        self.names().keys().filter(|node| **node != NodeId::HOST).count() > 1
    }

    /// Whether a power loss destroyed something there.
    pub(super) fn is_loss(&self, ordinal: u64) -> bool {
        self.files.losses.contains_key(&ordinal)
    }

    /// The text of an entry for a reader without the table of a story.
    pub(super) fn brief(&self, ordinal: u64) -> String {
        let text = &self[ordinal].description.text;
        // A program may have added words of its own, or replaced ours.
        self.cited
            .get(&ordinal)
            .map_or_else(|| text.clone(), |cited| text.replacen(&cited.full, &cited.brief, 1))
    }

    pub(super) fn description_mut(&mut self, ordinal: u64) -> &mut Description {
        &mut self.all[ordinal as usize].description
    }

    /// An entry in one line, with who does it.
    pub fn sentence(&self, ordinal: u64) -> String {
        let TimelineEntry { description, passage, .. } = &self[ordinal];
        let ending = if matches!(passage, Passage::Received { .. }) { ", received" } else { "" };
        format!("{} {}{ending}", self.subject(ordinal), description.text)
    }

    /// The node of an entry, or the sender and the receiver of its message.
    pub(super) fn subject(&self, ordinal: u64) -> String {
        let name = self.name(self[ordinal].node);
        match &self[ordinal].passage {
            Passage::None => name,
            Passage::Sent { to, .. } => format!("{name}→{}", self.name(*to)),
            Passage::Received { from, .. } => format!("{}→{name}", self.name(*from)),
        }
    }
}

/// A stream of a connection: its number, and to whom.
type Stream = (u64, NodeId);

/// Where messages lie in the streams that were written, as far as that is known.
fn frames(contents: &Contents, program: &impl Program) -> OrderedMap<Stream, Vec<Frame>> {
    let known = |(connection, to, bytes)| Some(((connection, to), program.frames(bytes)?));
    contents.streams().filter_map(known).collect()
}

/// What was sent of a stream.
#[derive(Debug, Default)]
struct Flights {
    /// By the place after the last byte of a piece: its latest sending.
    sent: OrderedMap<u64, u64>,
    /// Whether the latest piece had been sent before.
    is_repeated: bool,
    /// The latest sending of the end of the stream.
    closed: Option<u64>,
    /// The latest sending of data.
    latest: Option<(u64, u64)>,
    delivered: u64,
}

struct Reader<'a> {
    contents: &'a Contents,
    /// Of streams that are not here, each piece is a message.
    frames: OrderedMap<Stream, Vec<Frame>>,
    devices: Devices<'a>,
    /// By number: the sending.
    datagrams: OrderedMap<u64, u64>,
    flights: OrderedMap<Stream, Flights>,
    all: Vec<TimelineEntry>,
}

impl<'a> Reader<'a> {
    /// Whether the bytes of a stream that a record sends had all been sent before.
    fn is_sent_again(&self, record: &Record) -> bool {
        let Some(io::FlightSent { connection, to, len, .. }) = record.get() else { return false };
        len > 0 && self.flights.get(&(connection, to)).is_some_and(|flights| flights.is_repeated)
    }

    /// Whether a record is the arrival of a datagram that has arrived before.
    fn is_duplicate(&self, seen: &Seen<'_>) -> bool {
        let sending = seen.record.get::<io::DatagramDelivered>().and(seen.sent);
        let passage = sending.and_then(|sent| self.all.get(sent as usize)).map(|entry| &entry.passage);
        matches!(passage, Some(Passage::Sent { arrivals, .. }) if arrivals.len() > 1)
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
            let flights = self.flights.entry((connection, to)).or_default();
            let piece = begin..begin + u64::from(len);
            if len > 0 {
                flights.is_repeated = flights.sent.range(piece.end..).next().is_some();
                flights.sent.insert(piece.end, ordinal);
                flights.latest = Some((piece.end, ordinal));
            } else {
                flights.closed = Some(ordinal);
            }
            let frames = self.frames_within((connection, to), &piece, |frame| frame.whole.start as u64 + 1);
            seen.messages = self.messages((connection, to), &piece, frames);
            seen.peer = to;
            return Passage::Sent { to, arrivals: Vec::new(), lost: None };
        }
        if let Some(io::FlightDelivered { connection, from, end, len, .. }) = record.get() {
            let flights = self.flights.entry((connection, record.node)).or_default();
            let before = std::mem::replace(&mut flights.delivered, end);
            // Of pieces that were sent more than once, the last counts; of several that arrive together, the first is
            // told.
            let reaching = flights.sent.range(before.max(1) + 1..).take_while(|(limit, _)| **limit <= end);
            let mut pieces: OrderedMap<u64, u64> = reaching.map(|(limit, sent)| (*limit, *sent)).collect();
            pieces.extend(flights.closed.filter(|_| len == 0).map(|closed| (end, closed)));
            seen.sent = pieces.values().next().copied();
            let stream = (connection, record.node);
            let frames = self.frames_within(stream, &(before..end), |frame| frame.whole.end as u64);
            seen.messages = self.messages(stream, &(before.max(1)..end), frames);
            let ends = frames.unwrap_or_default().iter().map(|frame| frame.whole.end as u64);
            for ((_, sent), byte_after) in seen.messages.iter_mut().zip(ends) {
                *sent = pieces.range(byte_after + 1..).next().map(|(_, sent)| *sent);
            }
            pieces.values().for_each(|sent| self.arrived(Some(*sent), ordinal));
            seen.peer = from;
            return Passage::Received { from, sent: seen.sent, alone: pieces.len() <= 1 };
        }
        if let Some(io::FlightLost { connection, to, why, begin }) = record.get() {
            let flights = self.flights.entry((connection, to)).or_default();
            seen.sent =
                flights.latest.filter(|(limit, _)| *limit > begin).map(|(_, sent)| sent).or(flights.closed);
            self.is_lost(seen.sent, lost(why));
        }
        Passage::None
    }

    /// The frames of a stream whose `place` is within `places`; `None` where its frames are not known.
    fn frames_within(
        &self,
        stream: Stream,
        places: &Range<u64>,
        place: impl Fn(&Frame) -> u64,
    ) -> Option<&[Frame]> {
        let frames = self.frames.get(&stream)?;
        let [first, end] =
            [places.start, places.end].map(|limit| frames.partition_point(|frame| place(frame) < limit));
        frames.get(first..end)
    }

    /// The messages in these frames of a stream; where none are known, the piece itself (from 1).
    fn messages(
        &self,
        stream: Stream,
        piece: &Range<u64>,
        frames: Option<&[Frame]>,
    ) -> Vec<(&'a [u8], Option<u64>)> {
        let bytes = self.contents.stream(stream.0, stream.1);
        let Some(frames) = frames else {
            // A connection begins with byte 0, which carries no data.
            let [start, end] = [piece.start, piece.end].map(|byte| (byte as usize).saturating_sub(1));
            let piece = bytes.get(start..end.min(bytes.len())).filter(|piece| !piece.is_empty());
            return piece.into_iter().map(|piece| (piece, None)).collect();
        };
        frames.iter().map(|frame| (&bytes[frame.body.clone()], None)).collect()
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
