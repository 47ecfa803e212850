//! A check that each connection which a program reports as broken has a cause.
//!
//! ```text
//!   records of connections and faults ──► what has struck each connection ◄──addresses── the program's event
//! ```
//!
//! Invariant: a report is excused whenever the trace leaves a doubt.

use std::net::SocketAddr;

use sim_ordered::OrderedSet;
use sim_runtime::NodeId;
use sim_runtime::event::{Event, Value};
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::trace::{EventCaptured, Kind, LibraryEvent, Payload, Record};
use sim_runtime::verdict::Findings;

use crate::net::{Tcp, node_of};
use crate::plan::FaultKind;
use crate::records::{
    ConnectionEnded, ConnectionStarted, Ended, FaultBegan, FaultEnded, FlightLost, SectorRotted,
};

const PROPERTY: &str = "broken connections";
const UNKNOWN: &str = "reports that name no connection of the run";

/// The fields of a report.
const PEER: &str = "peer";
const LOCAL: &str = "local";
const ERROR: &str = "error";

/// In the lower case of an error.
const WORDS_OF_TIMEOUTS: [&str; 4] = ["timed out", "timedout", "timeout", "elapsed"];

/// Each TCP connection that the program reports as broken has a cause. A program that reconnects and retries passes other checks
/// although it garbles its own streams, for example by dropping a `read_exact` in a `select!`.
///
/// | event | passes if |
/// |---|---|
/// | `given_up` | the peer has closed the connection, it was reset or has lost a segment, or a fault has hit one of its nodes |
/// | `malformed` | the stream was cut short, or a custom fault or bit rot may have changed what the peer sends |
///
/// Both events need the address of the other end in the field `peer`. A client adds its own address in `local`, or else any of its
/// connections to that server can excuse the report. An event is not judged if its field `error` names a timeout.
///
/// ```
/// # use sim_io::{checks, simulation::Simulation};
/// # let peer = sim_io::net::addr_of(sim_io::NodeId(1), 80);
/// // In the program:
/// tracing::warn!(%peer, "bad frame");
/// // In its test:
/// let simulation = Simulation::new("frames").invariant(|| checks::broken_connections("connection lost", "bad frame"));
/// ```
pub fn broken_connections(given_up: &'static str, malformed: &'static str) -> impl Invariant {
    BrokenConnections {
        given_up,
        malformed,
        seen: Cursor::default(),
        connections: Vec::new(),
        faults: Vec::new(),
        rotted: OrderedSet::new(),
        judged: 0,
    }
}

struct BrokenConnections {
    given_up: &'static str,
    malformed: &'static str,
    seen: Cursor,
    /// In the order of their ids.
    connections: Vec<History>,
    /// Each with the ordinal of its end. Only a report looks at them: to mark all connections at each fault costs a fifth of a Raft seed.
    faults: Vec<(FaultBegan, Option<u64>)>,
    /// The nodes whose disks have returned other bytes than they were given.
    rotted: OrderedSet<NodeId>,
    judged: u64,
}

/// What has happened to a connection. Its arrays have the client first.
struct History {
    id: u64,
    /// The ordinal of its first record.
    started: u64,
    nodes: [NodeId; 2],
    ports: [u16; 2],
    ends: [Option<Ended>; 2],
    has_lost_segment: bool,
}

impl History {
    fn is_struck_by(&self, fault: &FaultBegan) -> bool {
        // A record names only the first 64 nodes.
        fault.nodes == 0 || self.nodes.iter().any(|node| node.0 >= 64 || fault.nodes >> node.0 & 1 == 1)
    }

    /// The end that belongs to the node of `event`, if it has these addresses.
    fn side_of(&self, event: &Event, local: Option<SocketAddr>, peer: SocketAddr) -> Option<usize> {
        (0..2).find(|&side| {
            let is_own =
                self.nodes[side] == event.node && local.is_none_or(|it| it.port() == self.ports[side]);
            let is_peer = node_of(peer.ip()).is_none_or(|node| node == self.nodes[1 - side]);
            is_own && is_peer && peer.port() == self.ports[1 - side]
        })
    }
}

impl BrokenConnections {
    fn history(&mut self, id: u64) -> Option<&mut History> {
        let at = self.connections.binary_search_by_key(&id, |history| history.id).ok()?;
        Some(&mut self.connections[at])
    }

    fn note(&mut self, ordinal: u64, record: &Record) {
        if let Some(ConnectionStarted { connection, to, ports }) = record.get() {
            self.connections.push(History {
                id: connection,
                started: ordinal,
                nodes: [record.node, NodeId(to as u16)],
                ports: [(ports >> 16) as u16, ports as u16],
                ends: [None; 2],
                has_lost_segment: false,
            });
        } else if let Some(ConnectionEnded { connection, side, how, .. }) = record.get() {
            if let Some(history) = self.history(connection) {
                history.ends[side as usize] = Some(how);
            }
        } else if let Some(FlightLost { connection, .. }) = record.get() {
            if let Some(history) = self.history(connection) {
                history.has_lost_segment = true;
            }
        } else if let Some(fault) = record.get::<FaultBegan>() {
            self.faults.push((fault, None));
        } else if let Some(FaultEnded { id, .. }) = record.get() {
            if let Some((_, ended)) = self.faults.iter_mut().rfind(|(fault, _)| fault.id == id) {
                *ended = Some(ordinal);
            }
        } else if record.kind == SectorRotted::KIND {
            self.rotted.insert(record.node);
        }
    }

    fn judge(&mut self, event: &Event, view: &View<'_>, found: &mut Findings) {
        if names_timeout(event) {
            return;
        }
        let Some(peer) = found.field(event.value(PEER)) else { return };
        let Some(peer) = address(peer) else { return view.count(UNKNOWN, 1) };
        let local = event.value(LOCAL).ok().and_then(address);

        let mut candidates =
            self.connections.iter().rev().filter_map(|it| Some((it, it.side_of(event, local, peer)?)));
        let Some((history, side)) = candidates.next() else { return view.count(UNKNOWN, 1) };
        // Both ports name one connection at a time, and a server knows the port of its client.
        let is_certain = local.is_some() || side == 1;

        self.judged += 1;
        let is_malformed = event.name == self.malformed;
        let tcp = view.device::<Tcp>();
        let has_cause = |(history, side)| self.has_cause(history, side, is_malformed, &tcp);
        if has_cause((history, side)) || !is_certain && candidates.any(has_cause) {
            return;
        }

        let lack = match is_malformed {
            true => "nothing has corrupted that stream or cut it short",
            false => "its peer has not closed it, and no fault or loss has hit it",
        };
        let evidence =
            format!("{} reports {:?} on its connection with {peer}, but {lack}", event.node, event.name);
        found.because([history.started, event.record]).violation(PROPERTY, &event.name, evidence);
    }

    fn has_cause(&self, history: &History, side: usize, is_malformed: bool, tcp: &Tcp) -> bool {
        let is_told = matches!(history.ends[side], Some(Ended::Refused | Ended::TimedOut | Ended::Reset));
        let is_cut_short =
            is_told || history.ends[1 - side].is_some() || tcp.is_shut_down(history.id, 1 - side);
        if is_cut_short || self.rotted.contains(&history.nodes[1 - side]) {
            return true;
        }

        let during = self.faults.iter().filter(|(_, ended)| ended.is_none_or(|at| at > history.started));
        let mut faults = during.map(|(fault, _)| fault).filter(|fault| history.is_struck_by(fault));
        match is_malformed {
            // The program defines what a custom fault does, so that may send any bytes.
            true => faults.any(|fault| FaultKind::of_hash(fault.kind).is_none()),
            false => history.has_lost_segment || faults.next().is_some(),
        }
    }
}

fn address(value: &Value) -> Option<SocketAddr> {
    let Value::Text(text) = value else { return None };
    text.parse().ok()
}

fn names_timeout(event: &Event) -> bool {
    let Ok(Value::Text(error)) = event.value(ERROR) else { return false };
    let error = error.to_lowercase();
    WORDS_OF_TIMEOUTS.iter().any(|words| error.contains(words))
}

impl Invariant for BrokenConnections {
    fn name(&self) -> &'static str {
        PROPERTY
    }

    fn concerns(&self, kind: Kind) -> bool {
        matches!(
            kind,
            ConnectionStarted::KIND
                | ConnectionEnded::KIND
                | FlightLost::KIND
                | FaultBegan::KIND
                | FaultEnded::KIND
                | SectorRotted::KIND
                | EventCaptured::KIND
                | LibraryEvent::KIND
        )
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        let mut events = view.events(&mut self.seen).iter().peekable();
        for (ordinal, record) in (view.first_fresh()..).zip(view.fresh()) {
            if !self.concerns(record.kind) {
                continue;
            }
            self.note(ordinal, record);
            while let Some(event) = events.next_if(|event| event.record <= ordinal) {
                if event.name == self.given_up || event.name == self.malformed {
                    self.judge(event, view, found);
                }
            }
        }
    }

    fn finish(&mut self, view: &View<'_>, _found: &mut Findings) {
        let check = view.own_check();
        match self.judged {
            0 => check.not_applicable(format!(
                "no event named {:?} or {:?} was about a connection of the run",
                self.given_up, self.malformed
            )),
            reports => check.held(reports, "report"),
        }
    }
}
