//! Words for what runtime, network, disks and nemesis record.

use std::collections::{BTreeMap, BTreeSet};

use sim_runtime::NodeId;
use sim_runtime::probe::Moment;
use sim_runtime::trace::{Down, NodeDown, NodePaused, NodeUp, Record, TaskPanicked, WindowHit};

use super::description::{Description, Origin, Span, Weight};
use super::tape::Tape;
use crate::nemesis::FaultKind;
use crate::records as io;

/// What has to be remembered to say what follows from what.
#[derive(Debug, Default)]
pub(crate) struct Devices {
    down: BTreeMap<NodeId, u64>,
    faults: BTreeMap<u64, u64>,
    latest_fault: Option<u64>,
    /// By id: what faults do, where their plan is known.
    planned: BTreeMap<u64, String>,
    /// By id: the names of custom faults.
    custom: BTreeMap<u64, &'static str>,
    /// Syncs that have begun, by node and file, the oldest first.
    syncs: BTreeMap<(NodeId, u64), Vec<u64>>,
    /// The last parts of paths, by the hash of the path.
    names: BTreeMap<u64, String>,
    /// The latest name of each file, by node and file.
    files: BTreeMap<(NodeId, u64), String>,
    /// Writes that no sync has followed, by node and file.
    unsynced: BTreeMap<(NodeId, u64), Vec<u64>>,
    /// Changes of file names since the latest sync of a folder, by node, with the names.
    renamed: BTreeMap<NodeId, Vec<(u64, String)>>,
    /// What the latest power loss took from files and folders, by node.
    crashed: BTreeMap<NodeId, Vec<u64>>,
}

impl Devices {
    /// For the run of a tape, with nodes as `name` calls them.
    pub(super) fn new(tape: &Tape, name: impl Fn(NodeId) -> String) -> Self {
        let custom = tape.contents.custom_faults.iter().map(|fault| (fault.id, fault.name)).collect();
        Self {
            planned: tape.fault_sentences(name),
            custom,
            names: tape.file_names.clone(),
            ..Self::default()
        }
    }

    /// What a file is called in a story.
    fn file(&self, node: NodeId, file: u64) -> String {
        self.files.get(&(node, file)).cloned().unwrap_or_else(|| format!("file {file}"))
    }

    pub(crate) fn describe(&mut self, ordinal: u64, record: &Record) -> Description {
        let description = self.of_record(ordinal, record);
        let origin = if description.origin == Origin::Fault { Origin::Fault } else { Origin::Device };
        description.by(origin)
    }

    fn of_record(&mut self, ordinal: u64, record: &Record) -> Description {
        self.of_nodes(ordinal, record)
            .or_else(|| self.of_faults(ordinal, record))
            .or_else(|| self.of_disks(ordinal, record))
            .or_else(|| of_network(record))
            .unwrap_or_else(|| Description::new(Weight::Detail, record.describe()))
    }

    fn of_nodes(&mut self, ordinal: u64, record: &Record) -> Option<Description> {
        if record.get::<NodeUp>().is_some() {
            let life = record.incarnation;
            let text = if life == 1 { "boots".to_owned() } else { format!("up again (life {life})") };
            let weight = if life == 1 { Weight::Detail } else { Weight::Turn };
            let crashed = self.crashed.remove(&record.node).unwrap_or_default();
            let causes = self.down.get(&record.node).copied().into_iter().chain(crashed);
            let description = Description::new(weight, text).marked('^').after(causes);
            let span = Span::Begins("life".to_owned(), format!("life {life}"));
            Some(Description { line: Some('│'), span, ..description })
        } else if let Some(NodeDown { how, fault }) = record.get() {
            self.down.insert(record.node, ordinal);
            let text = match how {
                Down::Kill => "killed (what was written stays in the page cache)",
                Down::PowerOff => "powered off (unsynced data is at risk)",
                Down::Exit => "ends",
            };
            self.syncs.retain(|(node, _), _| *node != record.node);
            let origin = if how == Down::Exit { Origin::Device } else { Origin::Fault };
            let fault = self.faults.get(&fault).copied();
            let description = Description::new(Weight::Turn, text).marked('x').after(fault).by(origin);
            Some(Description { line: Some(' '), span: Span::Ends("life".to_owned()), ..description })
        } else if let Some(NodePaused { paused }) = record.get() {
            let text = if paused { "paused" } else { "running again" };
            let (line, origin) = if paused { ('┆', Origin::Fault) } else { ('│', Origin::Device) };
            let fault = self.latest_fault.filter(|_| paused);
            Some(Description {
                line: Some(line),
                ..Description::new(Weight::Cause, text).after(fault).by(origin)
            })
        } else if let Some(WindowHit { window, open_for_ns }) = record.get() {
            let name = Moment::of_hash(window).map_or("a window", Moment::name);
            let text = format!("is hit by a fault during: {name} (for {} us)", open_for_ns / 1_000);
            let down = self.down.get(&record.node).copied();
            Some(Description::new(Weight::Cause, text).after(down))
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
                let nodes: String = struck.iter().map(|node| format!(" {node}")).collect();
                format!("{} of{nodes}", name(id, kind))
            });
            let span = Span::Begins(format!("fault {id}"), name(id, kind));
            let description = Description::new(weight_of(kind), format!("fault: {text}")).marked('#');
            Some(Description { struck, span, ..description.by(Origin::Fault) })
        } else {
            let io::FaultEnded { id, kind } = record.get()?;
            let began = self.faults.get(&id).copied();
            let description =
                Description::new(weight_of(kind), format!("fault ends: {}", name(id, kind))).marked('#');
            Some(Description { span: Span::Ends(format!("fault {id}")), ..description.after(began) })
        }
    }

    fn of_disks(&mut self, ordinal: u64, record: &Record) -> Option<Description> {
        let node = record.node;
        let detail = |text: String| Some(Description::new(Weight::Detail, text));
        if let Some(io::FileWritten { file, offset, len, .. }) = record.get() {
            self.unsynced.entry((node, file)).or_default().push(ordinal);
            detail(format!("writes {} [{offset}, {})", self.file(node, file), offset + len))
        } else if let Some(io::FileResized { file, len }) = record.get() {
            detail(format!("sets the length of {} to {len}", self.file(node, file)))
        } else if let Some(io::FsyncStarted { file, done_ns }) = record.get() {
            self.syncs.entry((node, file)).or_default().push(ordinal);
            let text = format!("begins an fsync of {}, due at {}", self.file(node, file), millis(done_ns));
            let description = Description::new(Weight::Cause, text);
            let span = Span::Begins(format!("fsync of file {file}"), "fsync".to_owned());
            Some(Description { span, ..description })
        } else if let Some(io::FsyncDone { file }) = record.get() {
            let began = self.sync_ended(node, file);
            if let (Some(began), Some(writes)) = (began, self.unsynced.get_mut(&(node, file))) {
                writes.retain(|write| *write > began);
            }
            let description =
                Description::new(Weight::Cause, format!("has {} on its disk", self.file(node, file)))
                    .after(began);
            Some(Description { span: Span::Ends(format!("fsync of file {file}")), ..description })
        } else if let Some(io::FsyncFailed { file }) = record.get() {
            let began = self.sync_ended(node, file);
            let description =
                Description::new(Weight::Scene, format!("fails to sync {}", self.file(node, file)))
                    .after(began);
            Some(Description { span: Span::Ends(format!("fsync of file {file}")), ..description })
        } else if let Some(io::FsyncLied { file }) = record.get() {
            Some(Description::new(
                Weight::Scene,
                format!("is told by its disk that {} is synced, and it is not", self.file(node, file)),
            ))
        } else if let Some(crashed) = record.get::<io::CrashedFile>() {
            let description = crashed_file(&crashed, &self.file(node, crashed.file));
            if description.weight > Weight::Detail {
                self.crashed.entry(node).or_default().push(ordinal);
            }
            let writes = self.unsynced.remove(&(node, crashed.file)).unwrap_or_default();
            Some(description.after(self.down.get(&node).copied()).after(writes))
        } else if let Some(io::CrashedNames { lost, kept, .. }) = record.get() {
            if lost > 0 {
                self.crashed.entry(node).or_default().push(ordinal);
            }
            let renamed = self.renamed.remove(&node).unwrap_or_default();
            let names: BTreeSet<&str> = renamed.iter().map(|(_, name)| name.as_str()).collect();
            let text = match (lost, kept) {
                (0, _) => format!("keeps {kept} unsynced changes of file names"),
                (_, 0) if (1..=MOST_NAMES).contains(&names.len()) => {
                    format!("loses the unsynced {}", names.into_iter().collect::<Vec<_>>().join(", "))
                }
                _ => format!("loses {lost} of {} unsynced changes of file names", lost + kept),
            };
            let changes = renamed.into_iter().map(|(change, _)| change);
            Some(
                Description::new(Weight::Cause, text)
                    .after(self.down.get(&node).copied())
                    .after(changes.filter(|_| lost > 0)),
            )
        } else if let Some(io::SectorRotted { file, bit, .. }) = record.get() {
            let text = format!("has bit {bit} of {} flipped on its disk", self.file(node, file));
            Some(Description::new(Weight::Scene, text))
        } else if let Some(io::FileIoFailed { file, full }) = record.get() {
            let why = if full == 1 { "the disk is full" } else { "EIO" };
            Some(Description::new(
                Weight::Scene,
                format!("cannot read or write {}: {why}", self.file(node, file)),
            ))
        } else if let Some(io::FileAfterCrash { file, .. }) = record.get() {
            detail(format!("reads what the power loss left of {}", self.file(node, file)))
        } else if record.get::<io::DirSynced>().is_some() {
            self.renamed.remove(&node);
            detail("syncs a folder".to_owned())
        } else {
            let io::NameChanged { path, file } = record.get()?;
            let name = self.names.get(&path).cloned().unwrap_or_else(|| format!("file {file}"));
            let before = if file == 0 { None } else { self.files.insert((node, file), name.clone()) };
            let (change, text) = match before {
                _ if file == 0 => (format!("removal of {name}"), format!("removes the name {name}")),
                Some(before) => (format!("new name {name}"), format!("names {name} what was {before}")),
                None => (format!("creation of {name}"), format!("creates {name}")),
            };
            self.renamed.entry(node).or_default().push((ordinal, change));
            detail(text)
        }
    }

    fn sync_ended(&mut self, node: NodeId, file: u64) -> Option<u64> {
        let begun = self.syncs.get_mut(&(node, file)).filter(|begun| !begun.is_empty())?;
        Some(begun.remove(0))
    }
}

/// What a fault does to a process, the process's own records say.
fn weight_of(kind: u64) -> Weight {
    match FaultKind::of_hash(kind) {
        Some(FaultKind::Kill | FaultKind::PowerOff | FaultKind::Pause) => Weight::Detail,
        _ => Weight::Scene,
    }
}

/// More names than this are only counted.
const MOST_NAMES: usize = 4;

/// Whether a power loss destroyed something that was written and not synced.
pub(super) fn loses_data(record: &Record) -> bool {
    let sectors = record.get().is_some_and(|crashed| loses_sectors(&crashed));
    sectors || record.get().is_some_and(|io::CrashedNames { lost, .. }| lost > 0)
}

fn loses_sectors(crashed: &io::CrashedFile) -> bool {
    const KEPT: u32 = 48;
    crashed.counts << (u64::BITS - KEPT) != 0
}

fn crashed_file(crashed: &io::CrashedFile, name: &str) -> Description {
    let io::CrashedFile { counts, durable_len, len, .. } = *crashed;
    let fates = ["kept", "torn", "zeroed", "lost"].into_iter().zip([48, 32, 16, 0]);
    let fates: Vec<String> = fates
        .map(|(fate, shift)| (fate, counts >> shift & 0xFFFF))
        .filter(|(_, count)| *count > 0)
        .map(|(fate, count)| format!("{count} {fate}"))
        .collect();
    let verb = if loses_sectors(crashed) { "loses" } else { "keeps" };
    let length = (len != durable_len).then(|| format!("length: {len}, of which {durable_len} synced"));
    let sectors = (!fates.is_empty()).then(|| format!("sectors: {}", fates.join(", ")));
    let details: Vec<String> = sectors.into_iter().chain(length).collect();
    let text = format!("{verb} unsynced data of {name} ({})", details.join("; "));
    // Where nothing was at risk there is nothing to tell.
    let weight = if fates.is_empty() && len == durable_len { Weight::Detail } else { Weight::Scene };
    Description::new(weight, text)
}

fn of_network(record: &Record) -> Option<Description> {
    let detail = |text: String| Some(Description::new(Weight::Detail, text));
    if let Some(io::DatagramSent { len, .. }) = record.get() {
        detail(format!("{len} bytes"))
    } else if let Some(io::DatagramDelivered { len, .. }) = record.get() {
        detail(format!("{len} bytes"))
    } else if let Some(io::DatagramLost { to, why, id }) = record.get() {
        detail(format!("datagram {id} to {to} is gone: {}", lost(why)))
    } else if let Some(io::FlightSent { len, connection, .. }) = record.get() {
        detail(format!("{len} bytes of stream {connection}"))
    } else if let Some(io::FlightDelivered { len, connection, .. }) = record.get() {
        detail(format!("{len} bytes of stream {connection}"))
    } else if let Some(io::FlightLost { connection, to, why, .. }) = record.get() {
        detail(format!("a piece of stream {connection} to {to} is gone: {}", lost(why)))
    } else if let Some(io::ConnectionStarted { connection, to, .. }) = record.get() {
        detail(format!("connects to n{to}, stream {connection}"))
    } else if let Some(io::ConnectionOpened { connection, .. }) = record.get() {
        detail(format!("stream {connection} is open"))
    } else {
        let io::ConnectionEnded { connection, how, .. } = record.get()?;
        let is_usual = matches!(how, io::Ended::Closed | io::Ended::Aborted);
        let weight = if is_usual { Weight::Detail } else { Weight::Cause };
        Some(Description::new(weight, format!("stream {connection} ends: {how:?}")))
    }
}

/// Why a message did not arrive.
pub(super) fn lost(why: io::Lost) -> &'static str {
    match why {
        io::Lost::Loss => "lost on its way",
        io::Lost::Cut => "lost, the link is cut",
        io::Lost::NoReceiver => "lost, nobody is there",
        io::Lost::BufferFull => "lost, the receiver's buffer is full",
        io::Lost::Frozen => "lost at a frozen machine",
    }
}

/// `892.502 ms`.
pub(super) fn millis(ns: u64) -> String {
    format!("{}.{:03} ms", ns / 1_000_000, ns / 1_000 % 1_000)
}
