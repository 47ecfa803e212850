//! Words for what runtime, network, disks and nemesis record.
//!
//! Not here: files (`files.rs`), connections (`connections.rs`).

use std::collections::BTreeMap;

use sim_ordered::OrderedMap;
use sim_runtime::NodeId;
use sim_runtime::probe::Moment;
use sim_runtime::trace::{
    Down, FailPointFired, FutureCancelled, NodeDown, NodePaused, NodeUp, Record, TaskPanicked, WindowHit,
};
use sim_runtime::words::counted;
use sim_world::records as io;

use super::cited::Cited;
use super::connections::Connections;
use super::description::{Description, Origin, Span, Weight};
use super::files::Files;
use super::labels::Track;
use super::tape::Tape;
use crate::nemesis::FaultKind;

/// What has to be remembered to say what follows from what.
#[derive(Debug)]
pub(crate) struct Devices<'a> {
    tape: &'a Tape,
    names: BTreeMap<NodeId, String>,
    down: OrderedMap<NodeId, u64>,
    faults: OrderedMap<u64, u64>,
    latest_fault: Option<u64>,
    /// By id: what faults do, where their plan is known.
    planned: BTreeMap<u64, String>,
    /// By id: the names of custom faults.
    custom: OrderedMap<u64, &'static str>,
    /// Of each node that has lost power since it started: what that did to files and folders.
    crashed: OrderedMap<NodeId, Vec<u64>>,
    /// By record, the descriptions of faults. Their brief form lacks the label.
    pub(super) cited: OrderedMap<u64, Cited>,
    pub(super) files: Files<'a>,
    pub(super) connections: Connections,
}

impl<'a> Devices<'a> {
    /// For the run of a tape, with nodes as `name` calls them.
    pub(crate) fn new(tape: &'a Tape, name: impl Fn(NodeId) -> String) -> Self {
        let last = tape.records.iter().map(|record| record.node.0).max().unwrap_or(0);
        Self {
            tape,
            names: (0..=last).map(|node| (NodeId(node), name(NodeId(node)))).collect(),
            down: OrderedMap::new(),
            faults: OrderedMap::new(),
            latest_fault: None,
            planned: tape.fault_sentences(name),
            custom: tape.contents.custom_faults.iter().map(|fault| (fault.id, fault.name)).collect(),
            crashed: OrderedMap::new(),
            cited: OrderedMap::new(),
            files: Files::new(tape),
            connections: Connections::default(),
        }
    }

    /// `None` for a record that is not theirs.
    pub(crate) fn describe(&mut self, ordinal: u64, record: &Record) -> Option<Description> {
        let description = self.of_record(ordinal, record)?;
        let origin = if description.origin == Origin::Fault { Origin::Fault } else { Origin::Device };
        Some(description.by(origin))
    }

    fn of_record(&mut self, ordinal: u64, record: &Record) -> Option<Description> {
        self.of_nodes(ordinal, record)
            .or_else(|| self.of_faults(ordinal, record))
            .or_else(|| self.of_disks(ordinal, record))
            .or_else(|| self.of_network(ordinal, record))
    }

    fn of_nodes(&mut self, ordinal: u64, record: &Record) -> Option<Description> {
        if record.get::<NodeUp>().is_some() {
            let life = record.incarnation;
            let text = if life == 1 { "boots".to_owned() } else { format!("up again (incarnation {life})") };
            let weight = if life == 1 { Weight::Detail } else { Weight::Turn };
            let crashed = self.crashed.remove(&record.node);
            if crashed.is_some() {
                self.files.forget_unsynced(record.node);
            }
            let causes = self.down.get(&record.node).copied().into_iter().chain(crashed.unwrap_or_default());
            let description = Description::new(weight, text).marked('^').after(causes);
            let span = Span::Begins(Track::Life.name().to_owned(), format!("incarnation {life}"));
            Some(Description { line: Some('│'), span, ..description })
        } else if let Some(NodeDown { how, fault }) = record.get() {
            self.down.insert(record.node, ordinal);
            let text = match how {
                Down::Kill => "killed (what was written stays in the page cache)",
                Down::PowerOff if self.loses_its_disk(ordinal, record.node) => {
                    "powered off, and its disk is lost"
                }
                Down::PowerOff => "powered off (unsynced data is at risk)",
                Down::Exit => "ends",
            };
            if how == Down::PowerOff {
                self.crashed.entry(record.node).or_default();
            }
            let origin = if how == Down::Exit { Origin::Device } else { Origin::Fault };
            let fault = self.faults.get(&fault).copied();
            let description = Description::new(Weight::Turn, text).marked('x').after(fault).by(origin);
            Some(Description {
                line: Some(' '),
                span: Span::Ends(Track::Life.name().to_owned()),
                ..description
            })
        } else if let Some(NodePaused { paused }) = record.get() {
            let text = if paused { "paused" } else { "running again" };
            let (line, origin) = if paused { ('┆', Origin::Fault) } else { ('│', Origin::Device) };
            let fault = self.latest_fault.filter(|_| paused);
            Some(Description {
                line: Some(line),
                ..Description::new(Weight::Cause, text).after(fault).by(origin)
            })
        } else if let Some(WindowHit { window, open_for_ns }) = record.get() {
            let name = sim_runtime::probe::moment_of_hash(window).map_or("a window", Moment::name);
            let text = format!("is hit by a fault during: {name} (for {} us)", open_for_ns / 1_000);
            let down = self.down.get(&record.node).copied();
            Some(Description::new(Weight::Cause, text).after(down))
        } else if let Some(FailPointFired { key, .. }) = record.get() {
            let text = format!("takes the {}", sim_runtime::decision::label_of_fail_point(key));
            Some(Description::new(Weight::Turn, text).marked('#').by(Origin::Fault))
        } else if let Some(FutureCancelled { wait }) = record.get() {
            let text = format!("drops a marked future in its wait {wait}");
            Some(Description::new(Weight::Turn, text).marked('#').by(Origin::Fault))
        } else {
            record.get::<TaskPanicked>().map(|_| Description::new(Weight::Turn, "panics").marked('!'))
        }
    }

    fn of_faults(&mut self, ordinal: u64, record: &Record) -> Option<Description> {
        let name = |id, hash| match self.custom.get(&id) {
            Some(name) => (*name).to_owned(),
            None => FaultKind::of_hash(hash).map_or("a fault", FaultKind::name).replace('_', " "),
        };
        if let Some(io::FaultBegan { id, kind, nodes }) = record.get() {
            self.faults.insert(id, ordinal);
            self.latest_fault = Some(ordinal);
            let struck: Vec<NodeId> = (1..64).filter(|n| nodes >> n & 1 == 1).map(NodeId).collect();
            let text = self.planned.get(&id).cloned().unwrap_or_else(|| {
                let nodes: String = struck
                    .iter()
                    .filter_map(|node| self.names.get(node))
                    .map(|name| format!(" {name}"))
                    .collect();
                format!("{} of{nodes}", name(id, kind))
            });
            let span = Span::Begins(Track::Fault.numbered(id), name(id, kind));
            let description = Description::new(weight_of(kind), format!("fault: {text}")).marked('#');
            self.cited.insert(ordinal, Cited { full: description.text.clone(), ..text.into() });
            Some(Description { struck, span, ..description.by(Origin::Fault) })
        } else {
            let io::FaultEnded { id, kind } = record.get()?;
            let began = self.faults.get(&id).copied();
            let description =
                Description::new(weight_of(kind), format!("fault ends: {}", name(id, kind))).marked('#');
            Some(Description { span: Span::Ends(Track::Fault.numbered(id)), ..description.after(began) })
        }
    }

    fn loses_its_disk(&self, down: u64, node: NodeId) -> bool {
        let mut later = self.tape.contents.disks.power_losses.range((node, down)..(node, u64::MAX));
        later.next().is_some_and(|(_, details)| details.is_emptied)
    }

    fn of_disks(&mut self, ordinal: u64, record: &Record) -> Option<Description> {
        let description = self.files.describe(ordinal, record)?;
        if record.get::<io::CrashedFile>().is_none() && record.get::<io::CrashedNames>().is_none() {
            return Some(description);
        }
        if description.weight == Weight::Scene || self.files.history.losses.contains_key(&ordinal) {
            self.crashed.entry(record.node).or_default().push(ordinal);
        }
        Some(description.after(self.down.get(&record.node).copied()))
    }

    fn of_network(&mut self, ordinal: u64, record: &Record) -> Option<Description> {
        let name = |node: NodeId| self.names.get(&node).cloned().unwrap_or_else(|| node.to_string());
        let text = if let Some(io::DatagramSent { len, .. }) = record.get() {
            format!("{len} bytes")
        } else if let Some(io::DatagramDelivered { len, .. }) = record.get() {
            format!("{len} bytes")
        } else if let Some(io::DatagramLost { to, why, id }) = record.get() {
            format!("datagram {id} to {} is gone: {}", name(to), lost(why))
        } else if let Some(io::FlightLost { connection, to, why, .. }) = record.get() {
            format!("a piece of stream {connection} to {} is gone: {}", name(to), lost(why))
        } else if let Some(io::WriteCut { to, taken, fitting }) = record.get() {
            let bytes = counted(fitting, "byte");
            let text = format!("can write {taken} of {bytes} to {}: its send buffer is full", name(to));
            return Some(Description::new(Weight::Cause, text).counted("short writes"));
        } else {
            return self.connections.describe(ordinal, record, &self.tape.contents, name);
        };
        Some(Description::new(Weight::Detail, text))
    }
}

/// What a fault does to a process, the process's own records say.
fn weight_of(kind: u64) -> Weight {
    match FaultKind::of_hash(kind) {
        Some(FaultKind::Kill | FaultKind::PowerOff | FaultKind::Pause) => Weight::Detail,
        _ => Weight::Scene,
    }
}

/// Why a message did not arrive.
pub(super) fn lost(why: io::Lost) -> &'static str {
    match why {
        io::Lost::Loss => "lost on its way",
        io::Lost::Cut => "lost, the link is cut",
        io::Lost::NoReceiver => "lost, nobody is there",
        io::Lost::BufferFull => "lost, the receiver's buffer is full",
        io::Lost::Frozen => "dropped while its receiver was frozen",
    }
}

/// `892.502 ms`.
pub(super) fn millis(ns: u64) -> String {
    sim_runtime::words::millis(ns) + " ms"
}
