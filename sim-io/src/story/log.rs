//! The log of a run: output, events, faults, boots, exits and operations of all nodes, in the order of virtual time.
//!
//! ```text
//!   records with their words ──┐
//!   remarks: exits, calls ─────┼──► Log ──LogFilter──► lines of text, or JSON
//!   failures ──────────────────┘
//! ```
//!
//! Invariant: the text of a line is the program's own, and is escaped only when it is written.
//! Not here: the choice of lines (`log_filter.rs`), and the run (`simulation/logs.rs`).

use std::collections::BTreeMap;
use std::iter::Peekable;

use serde_json::json;
use sim_runtime::NodeId;
use sim_runtime::event::{Event, Level, Value};
use sim_runtime::remark::{Remark, Topic};
use sim_runtime::trace::{Down, NodeDown, NodePaused, NodeUp, Record, TaskPanicked};
use sim_runtime::verdict::{Failure, Findings};
use sim_runtime::words::escaped;

use super::description::{Origin, Weight};
use super::entries::{Passage, TimelineEntries};
use super::labels::Track;
use super::operations::has_long_value;
use super::tape::Tape;
use crate::records::{FaultBegan, FaultEnded};

/// What a line is about.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum LineKind {
    /// A line that a program has printed.
    Stdout,
    /// The same, on standard error.
    Stderr,
    /// A line that it has read.
    Stdin,
    /// A `tracing` event, or a record in the program's own words.
    Event(Level),
    /// A node starts, goes down or pauses.
    Node,
    /// A process ends, or the main function of a node returns an error.
    Exit,
    /// A fault begins or ends, or a thread is held.
    Fault,
    /// A power loss has destroyed data.
    Disk,
    /// An operation is invoked, or has its result.
    Operation,
    /// A system call or a signal.
    Call,
    /// A check has failed.
    Failure,
}

impl LineKind {
    /// The values of [`LineKind::name`].
    pub const NAMES: [&str; 11] =
        ["stdout", "stderr", "stdin", "event", "node", "exit", "fault", "disk", "op", "call", "failure"];

    /// Its name in filters and in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Self::Stdout => "stdout",
            Self::Stderr => "stderr",
            Self::Stdin => "stdin",
            Self::Event(_) => "event",
            Self::Node => "node",
            Self::Exit => "exit",
            Self::Fault => "fault",
            Self::Disk => "disk",
            Self::Operation => "op",
            Self::Call => "call",
            Self::Failure => "failure",
        }
    }

    /// Its word in a line of text. An event has its level.
    pub fn label(self) -> &'static str {
        if let Self::Event(level) = self { level.as_str() } else { self.name() }
    }
}

/// One line of a log.
#[derive(Clone, Debug)]
pub struct LogLine {
    /// Global virtual time.
    pub time_ns: u64,
    /// The ordinal of its record. Exits of processes and system calls have none, and get that of the next record.
    pub record: u64,
    /// [`NodeId::HOST`] for faults and failures, which belong to the whole run.
    pub node: NodeId,
    /// What it is about.
    pub kind: LineKind,
    /// It can have control characters.
    pub text: String,
}

impl LogLine {
    /// Its text for a terminal. Tabs stay, since they indent the lines of stack traces. Only a failure has several lines.
    pub fn printable_text(&self) -> String {
        let line = |line: &str| line.split('\t').map(escaped).collect::<Vec<_>>().join("\t");
        match self.kind {
            LineKind::Failure => self.text.split('\n').map(line).collect::<Vec<_>>().join("\n    "),
            _ => line(&self.text),
        }
    }
}

/// The log of one run.
#[derive(Debug)]
pub struct Log {
    /// In the order in which they happened.
    pub lines: Vec<LogLine>,
    /// The place of the failure that gives the run its verdict.
    pub failure: Option<usize>,
    /// The end of the run.
    pub end_ns: u64,
    names: BTreeMap<NodeId, String>,
}

impl Log {
    pub(crate) fn new(
        tape: &Tape,
        entries: &TimelineEntries,
        remarks: Vec<Remark>,
        findings: &Findings,
        names: BTreeMap<NodeId, String>,
        end_ns: u64,
    ) -> Self {
        let mut log = Self { lines: Vec::new(), failure: None, end_ns, names };
        let mut remarks = remarks.into_iter().peekable();
        for (ordinal, record) in (0..).zip(&tape.records) {
            log.add_remarks(&mut remarks, ordinal);
            let is_exit = record.get::<NodeDown>().is_some_and(|down| down.how == Down::Exit);
            if is_exit && log.has_exit(record.node, record.time_ns) {
                continue;
            }
            if let Some((kind, text)) = words(tape, entries, ordinal, record) {
                let node = if kind == LineKind::Fault { NodeId::HOST } else { record.node };
                log.lines.push(LogLine { time_ns: record.time_ns, record: ordinal, node, kind, text });
            }
        }
        log.add_remarks(&mut remarks, u64::MAX);
        for failure in &findings.failures {
            log.add_failure(failure, findings.first().is_some_and(|first| std::ptr::eq(first, failure)));
        }
        log
    }

    /// Adds those that precede the record `next`.
    fn add_remarks(&mut self, remarks: &mut Peekable<std::vec::IntoIter<Remark>>, next: u64) {
        while let Some(Remark { time_ns, record, node, topic, text }) =
            remarks.next_if(|remark| remark.record <= next)
        {
            let kind = match topic {
                Topic::Call => LineKind::Call,
                Topic::Hold => LineKind::Fault,
                Topic::Exit | Topic::Error => LineKind::Exit,
            };
            if topic != Topic::Error || !self.has_exit(node, time_ns) {
                self.lines.push(LogLine { time_ns, record, node, kind, text });
            }
        }
    }

    /// Whether a line of this instant has the status with which the node ends.
    fn has_exit(&self, node: NodeId, time_ns: u64) -> bool {
        let mut instant = self.lines.iter().rev().take_while(|line| line.time_ns == time_ns);
        let last =
            instant.find(|line| line.node == node && matches!(line.kind, LineKind::Node | LineKind::Exit));
        last.is_some_and(|line| line.kind == LineKind::Exit)
    }

    fn add_failure(&mut self, failure: &Failure, gives_verdict: bool) {
        let Failure { category, property, evidence, time_ns, record, .. } = failure;
        let is_later = |line: &LogLine| line.time_ns > *time_ns || line.record > *record;
        let place = self.lines.iter().position(is_later).unwrap_or(self.lines.len());
        let text = format!("{category}: {property}: {evidence}");
        let (time_ns, record, node, kind) = (*time_ns, *record, NodeId::HOST, LineKind::Failure);
        self.lines.insert(place, LogLine { time_ns, record, node, kind, text });
        self.failure =
            if gives_verdict { Some(place) } else { self.failure.map(|at| at + usize::from(place <= at)) };
    }

    fn name(&self, node: NodeId) -> Option<String> {
        (node != NodeId::HOST).then(|| self.names.get(&node).cloned().unwrap_or_else(|| node.to_string()))
    }

    /// A line as text: time, record, node, kind, and what happened.
    pub fn as_text(&self, line: &LogLine) -> String {
        let width = self.names.values().map(|name| name.chars().count()).max().unwrap_or(0).max(3);
        let (us, record) = (line.time_ns / 1_000, format!("#{}", line.record));
        let name = self.name(line.node).map_or_else(|| "-".to_owned(), |name| escaped(&name));
        let (label, text) = (line.kind.label(), line.printable_text());
        format!("{:>6}.{:03}ms {record:<7} {name:<width$}  {label:<7} {text}", us / 1_000, us % 1_000)
    }

    /// A line as one JSON object.
    pub fn as_json(&self, line: &LogLine) -> String {
        let mut object = json!({
            "time_ns": line.time_ns,
            "record": line.record,
            "host": self.name(line.node),
            "kind": line.kind.name(),
            "text": line.text,
        });
        if let LineKind::Event(level) = line.kind {
            object["level"] = level.as_str().into();
        }
        object.to_string()
    }
}

/// The line of a record, if it has one. Messages and changes of files have none.
fn words(
    tape: &Tape,
    entries: &TimelineEntries,
    ordinal: u64,
    record: &Record,
) -> Option<(LineKind, String)> {
    let entry = &entries[ordinal];
    let told = &entry.description;
    let kind = if told.span.is_on(Track::Operation) {
        let in_full = tape.event(ordinal).filter(|event| has_long_value(event)).map(operation_in_full);
        return Some((LineKind::Operation, in_full.unwrap_or_else(|| told.text.clone())));
    } else if let Some(event) = tape.event(ordinal) {
        return Some(event_in_words(event));
    } else if let Some(change) = node_change(record) {
        return Some((LineKind::Node, change.to_owned()));
    } else if record.get::<FaultBegan>().is_some() {
        return Some((LineKind::Fault, format!("begins: {}", entries.brief(ordinal))));
    } else if record.get::<FaultEnded>().is_some() {
        let began = told.causes.first().copied().unwrap_or(ordinal);
        return Some((LineKind::Fault, format!("ends: {}", entries.brief(began))));
    } else if entries.is_loss(ordinal) {
        LineKind::Disk
    } else if record.get::<TaskPanicked>().is_some() {
        LineKind::Event(Level::ERROR)
    } else if told.origin == Origin::Program && told.weight >= Weight::Scene && entry.passage == Passage::None
    {
        LineKind::Event(Level::INFO)
    } else {
        return None;
    };
    Some((kind, told.text.clone()))
}

/// With its whole value, so that a search finds each part of that.
fn operation_in_full(event: &Event) -> String {
    let error = event.text("error").ok().filter(|error| !error.is_empty()).map(|error| format!(" ({error})"));
    match (event.name.as_str(), event.text("f"), event.text("value")) {
        ("invoke", Ok(function), Ok(value)) => format!("invokes {function} {value}"),
        (result, Ok(function), Ok(value)) => {
            format!("{function} -> {result} {value}{}", error.unwrap_or_default())
        }
        _ => event_in_words(event).1,
    }
}

/// A line of a node process is an event named after its stream.
fn event_in_words(event: &Event) -> (LineKind, String) {
    match (event.name.as_str(), event.fields()) {
        ("stdout", [("line", Value::Text(line))]) => (LineKind::Stdout, line.clone()),
        ("stderr", [("line", Value::Text(line))]) => (LineKind::Stderr, line.clone()),
        ("stdin", [("line", Value::Text(line))]) => (LineKind::Stdin, line.clone()),
        (name, fields) => {
            let fields: String = fields.iter().map(|(name, value)| format!(" {name}={value}")).collect();
            (LineKind::Event(event.level), format!("{name}{fields}"))
        }
    }
}

fn node_change(record: &Record) -> Option<&'static str> {
    let up = record.get::<NodeUp>().map(|_| if record.incarnation > 1 { "restarted" } else { "started" });
    let down = record.get::<NodeDown>().map(|down| match down.how {
        Down::Kill => "killed",
        Down::PowerOff => "power lost",
        Down::Exit => "finished",
    });
    let pause = record.get::<NodePaused>().map(|pause| if pause.paused { "paused" } else { "resumed" });
    up.or(down).or(pause)
}
