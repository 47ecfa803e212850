//! Values and events of a history file.
//!
//! Invariants: numbers are integers; a key is written the same way whatever the format.
//! Not here: syntax (`json.rs`, `edn.rs`), meaning (`meaning.rs`).

use std::fmt;

use sim_ordered::OrderedSet;

use super::time::{Stamp, nanoseconds};
use super::{Malformed, malformed};

/// A value of JSON or EDN.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Datum {
    /// `null`, `nil`.
    Nil,
    /// `true`, `false`.
    Bool(bool),
    /// An integer.
    Int(i64),
    /// Any other number, and a character of EDN, as it is written. It is a value like others, equal to itself only.
    Literal(String),
    /// A string.
    Text(String),
    /// An EDN keyword, without the colon.
    Keyword(String),
    /// Any sequence.
    List(Vec<Datum>),
    /// Pairs, in the order of the file.
    Map(Vec<(Datum, Datum)>),
}

impl fmt::Display for Datum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Datum::Nil => f.write_str("nil"),
            Datum::Bool(value) => write!(f, "{value}"),
            Datum::Int(value) => write!(f, "{value}"),
            Datum::Text(text) | Datum::Literal(text) => f.write_str(text),
            Datum::Keyword(word) => write!(f, ":{word}"),
            Datum::List(items) => {
                let items: Vec<String> = items.iter().map(Datum::to_string).collect();
                write!(f, "[{}]", items.join(" "))
            }
            Datum::Map(_) => f.write_str("{..}"),
        }
    }
}

/// The type of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "hidden; the names are Jepsen's")]
pub enum Kind {
    Invoke,
    Ok,
    Fail,
    Info,
}

/// One event of a history.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "hidden; the names are Jepsen's")]
pub struct Event {
    pub line: usize,
    pub process: String,
    pub kind: Kind,
    pub f: String,
    pub key: String,
    pub value: Datum,
    pub time_ns: Option<u64>,
    pub node: Option<String>,
    pub is_final: bool,
}

impl Kind {
    /// The type with this name.
    pub fn of(name: &str, line: usize) -> Result<Kind, Malformed> {
        match word(name).as_str() {
            "invoke" => Ok(Kind::Invoke),
            "ok" => Ok(Kind::Ok),
            "fail" => Ok(Kind::Fail),
            "info" => Ok(Kind::Info),
            _ => malformed(line, format!("expected type invoke, ok, fail or info, found `{name}`")),
        }
    }
}

/// A name in lower case, without blanks and without the colon that a keyword may keep on its way to JSON.
pub fn word(name: &str) -> String {
    name.trim().trim_start_matches(':').to_ascii_lowercase()
}

/// The fields of an event.
pub const KEYS: [&str; 8] = ["process", "type", "f", "key", "value", "time", "node", "final?"];

/// The processes that are named by a keyword and have invoked an operation.
#[derive(Default)]
pub struct NamedClients(OrderedSet<String>);

impl NamedClients {
    /// Whether an event of such a process is a client's. Faults and other actors only report `info`.
    pub fn admit(&mut self, process: &str, kind: Option<Kind>) -> bool {
        let name = word(process);
        match kind {
            _ if name.contains("nemesis") => false,
            None | Some(Kind::Info) => self.0.contains(&name),
            Some(_) => {
                self.0.insert(name);
                true
            }
        }
    }
}

/// The events that the maps of a file stand for.
#[derive(Default)]
pub struct Events {
    events: Vec<Event>,
    stamps: Vec<Option<Stamp>>,
    indices: Vec<Option<i64>>,
    named: NamedClients,
    /// The first line without a process, and the number of such events.
    without_process: Option<(usize, usize)>,
}

impl Events {
    /// Adds an event, unless it is of no client.
    pub fn push(&mut self, mut map: Vec<(Datum, Datum)>, line: usize) -> Result<(), Malformed> {
        let mut take = |name: &str| {
            let find = |is_it: &dyn Fn(&str) -> bool| {
                map.iter().position(
                    |(key, _)| matches!(key, Datum::Keyword(word) | Datum::Text(word) if is_it(word)),
                )
            };
            let is_similar = |word: &str| word.trim_start_matches(':').eq_ignore_ascii_case(name);
            let at = find(&|word| word == name).or_else(|| find(&is_similar))?;
            Some(map.remove(at).1).filter(|value| *value != Datum::Nil)
        };
        let name_of = |field: &str, value: Option<Datum>| match value {
            Some(Datum::Keyword(name) | Datum::Text(name)) => Ok(word(&name)),
            Some(other) => malformed(line, format!("expected a name as {field}, found `{other}`")),
            None => malformed(line, format!("expected an event with `{field}`")),
        };
        let kind = name_of("type", take("type")).and_then(|name| Kind::of(&name, line));
        let mut is_client = |name: &str| self.named.admit(name, kind.as_ref().ok().copied());
        let process = match take("process") {
            Some(Datum::Int(number)) => number.to_string(),
            Some(Datum::Keyword(name)) if !is_client(&name) => return Ok(()),
            // A keyword becomes a string on its way from EDN to JSON.
            Some(Datum::Text(name))
                if word(&name) == "nemesis" || name.starts_with(':') && !is_client(&name) =>
            {
                return Ok(());
            }
            Some(Datum::Keyword(name) | Datum::Text(name)) => name.trim().to_owned(),
            Some(other) => return malformed(line, format!("expected a number as process, found `{other}`")),
            None => {
                self.without_process.get_or_insert((line, 0)).1 += 1;
                "0".to_owned()
            }
        };
        let kind = kind?;
        let value = take("value").unwrap_or(Datum::Nil);
        let f = match (take("f"), &value) {
            // Elle needs no name for a transaction.
            (None, Datum::List(steps)) if steps.iter().all(|step| matches!(step, Datum::List(_))) => {
                "txn".to_owned()
            }
            (f, _) => name_of("f", f)?,
        };
        let stamp = take("time").map(|time| match Stamp::of(&time) {
            Some(stamp) => Ok(stamp),
            None => malformed(
                line,
                format!("expected nanoseconds, seconds with a fraction, or 2024-05-01T12:00:00Z as time, found `{time}`"),
            ),
        });
        self.stamps.push(stamp.transpose()?);
        self.indices.push(if let Some(Datum::Int(index)) = take("index") { Some(index) } else { None });
        let key = take("key").map(|key| key.to_string()).unwrap_or_default();
        let node = take("node").map(|node| node.to_string());
        let is_final = take("final?") == Some(Datum::Bool(true));
        self.events.push(Event { line, process, kind, f, key, value, time_ns: None, node, is_final });
        Ok(())
    }

    /// Whether the events have ascending indices.
    pub fn are_numbered(&self) -> bool {
        self.indices.is_sorted_by(|earlier, later| earlier.is_some() && earlier < later)
    }

    /// The events with their times. Either all name their process, or none does and there is one process.
    pub fn finish(mut self) -> Result<Vec<Event>, Malformed> {
        if let Some((line, count)) = self.without_process {
            let overlap = self
                .events
                .windows(2)
                .any(|pair| pair[0].kind == pair[1].kind && pair[0].kind == Kind::Invoke);
            if count < self.events.len() || overlap {
                return malformed(line, "expected an event with `process`");
            }
        }
        for (event, time_ns) in self.events.iter_mut().zip(nanoseconds(&self.stamps)) {
            event.time_ns = time_ns;
        }
        Ok(self.events)
    }
}
