//! Words for what happens to connections, and the course of each one.
//!
//! Not here: the messages in them (`entries.rs`), which of them matter to a failure (`diagnosis`).

use std::net::IpAddr;

use sim_ordered::OrderedMap;
use sim_runtime::NodeId;
use sim_runtime::trace::Record;
use sim_world::net::Contents;
use sim_world::records as io;

use super::description::{Description, Weight};
use crate::records::Ended;

pub(super) const CLIENT: usize = 0;
pub(super) const SERVER: usize = 1;

/// The course of a connection. Numbers are records; pairs are for [`CLIENT`] and [`SERVER`].
#[derive(Clone, Debug)]
pub(super) struct Connection {
    pub nodes: [NodeId; 2],
    /// The server's name and port.
    pub address: String,
    /// The address that the client asked for, if the server had left it.
    pub former_address: Option<IpAddr>,
    pub started: u64,
    pub opened: [Option<u64>; 2],
    /// The sendings of data.
    pub sent: [Vec<u64>; 2],
    /// The first sending of the end of the stream.
    pub closed: [Option<u64>; 2],
    pub ended: [Option<(u64, Ended)>; 2],
}

/// All connections of a run, by their numbers.
#[derive(Clone, Debug, Default)]
pub(super) struct Connections(pub OrderedMap<u64, Connection>);

const CLOSES: &str = "closes the connection";

impl Connections {
    pub(super) fn describe(
        &mut self,
        ordinal: u64,
        record: &Record,
        contents: &Contents,
        name: impl Fn(NodeId) -> String,
    ) -> Option<Description> {
        let detail = |text: String| Some(Description::new(Weight::Detail, text));
        // Place 0 of a stream completes the handshake, and the place after the last byte ends it.
        let end_place = |connection, to| contents.stream(connection, to).len() as u64 + 1;
        if let Some(io::ConnectionStarted { connection, to, ports }) = record.get() {
            let server = NodeId(to as u16);
            let address = format!("{}:{}", name(server), ports as u16);
            let text = format!("connects to {address}, stream {connection}");
            let (nodes, opened, closed, ended) = ([record.node, server], [None; 2], [None; 2], [None; 2]);
            let (sent, former_address) =
                (Default::default(), contents.former_addresses.get(&connection).copied());
            self.0.insert(
                connection,
                Connection { nodes, address, former_address, started: ordinal, opened, sent, closed, ended },
            );
            detail(text)
        } else if let Some(io::ConnectionOpened { connection, side }) = record.get() {
            self.0.get_mut(&connection)?.opened[side as usize] = Some(ordinal);
            detail(format!("stream {connection} is open"))
        } else if let Some(io::FlightSent { connection, len, to, begin, .. }) = record.get() {
            let course = self.0.get_mut(&connection)?;
            let side = if record.node == course.nodes[CLIENT] { CLIENT } else { SERVER };
            if len == 0 && begin == end_place(connection, to) {
                course.closed[side].get_or_insert(ordinal);
                return detail(CLOSES.to_owned());
            }
            course.sent[side].extend((len > 0).then_some(ordinal));
            detail(format!("{len} bytes of stream {connection}"))
        } else if let Some(io::FlightDelivered { connection, len, end, .. }) = record.get() {
            let is_end = len == 0 && end > end_place(connection, record.node);
            detail(if is_end { CLOSES.to_owned() } else { format!("{len} bytes of stream {connection}") })
        } else {
            let io::ConnectionEnded { connection, how, side, destroyed } = record.get()?;
            let (course, side) = (self.0.get_mut(&connection)?, side as usize);
            course.ended[side] = Some((ordinal, how));
            let which = match side {
                CLIENT => format!("the connection to {}", course.address),
                _ => format!("the connection from {}", name(course.nodes[CLIENT])),
            };
            let (weight, mut text) = match how {
                Ended::Refused => (Weight::Cause, format!("is refused {which}")),
                Ended::TimedOut => (Weight::Cause, format!("times out on {which}")),
                Ended::Reset => (Weight::Cause, format!("gets a reset on {which}")),
                Ended::PowerLost => (Weight::Cause, format!("loses {which}; the other end is not told")),
                Ended::Aborted => (Weight::Detail, format!("resets {which}")),
                Ended::Closed => (Weight::Detail, format!("has closed {which}")),
            };
            if destroyed > 0 {
                text += &format!(" (unread bytes lost: {destroyed})");
            }
            let cause = course.ended[1 - side].filter(|_| how == Ended::Reset);
            Some(Description::new(weight, text).after(cause.map(|(at, _)| at)))
        }
    }
}
