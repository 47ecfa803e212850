//! Reads recorded histories from files.
//!
//! ```text
//!   text ─┬─ json lines ─┐
//!         ├─ edn ────────┼─► events (process, type, f, key, value, time, line) ─► pairing ─► history of a model
//!         └─ jepsen log ─┘
//! ```
//!
//! **JSON**: objects on lines of their own or in an array, one event each: `process` (a number or a string), `type` (`invoke`, `ok`,
//! `fail`, `info`), `f` (what was called), optionally `key` (anything; without it there is one object), `value` and
//! `time` (nanoseconds, seconds with a fraction, or a date). Letter case does not matter in names. Comments are skipped,
//! and so are all other members, and the events of a process `"nemesis"`. The order of the lines is the order of the
//! events; a `time` that contradicts it is refused.
//!
//! | model | `f` | `value` of the call | `value` of the answer |
//! |---|---|---|---|
//! | register, cas-register | `read` | | what was there, `null` for nothing |
//! | | `write` | what is stored | |
//! | cas-register | `cas` | `[expected, new]` | |
//! | kv | `get`, `read` | | what was there: a value, a list, or `null` |
//! | | `put`, `write` | a value or a list | |
//! | | `append` | an element | |
//! | | `cas` | `[expected, new]` | of a failed one, what was there, if it is a `value` other than the call's |
//! | | `delete` | | |
//! | list | `get`, `read`, `put`, `append` | as kv; values may be concatenated strings: `"x 0 1 yx 0 2 y"` | |
//! | set | `add`, `remove`, `contains` | the element | `true` or `false`; else, but for `contains`, that it did something |
//! | queue | `enqueue`, `dequeue` | the element | of a dequeue, the element, `null` for none |
//! | mutex | `acquire`, `release` | | |
//!
//! **EDN** (Jepsen's histories): the same keys as keywords, in a vector, in a list, or as bare maps; commas and
//! comments are as in EDN. The order in the file counts, as it does in Jepsen; `:time` is told in explanations and not
//! compared, since older versions of Jepsen note it down before the event has its place. **Jepsen logs**: `INFO
//! jepsen.util - PROCESS :TYPE :F VALUE`. Events of processes that are not numbers (`:nemesis`) are skipped in both.
//!
//! An answer to a write may repeat its value, as Jepsen's do, or say something of another kind or nothing; one that
//! says that another value was written is refused.
//!
//! The meaning of `fail` for a compare-and-swap differs between tools: see [`FailedCas`]. A failed read is ignored.
//!
//! Invariant: invalid input is an error with its line and the expected value, never a guess.
//! Not here: files (the caller's), verdicts.

mod json;
mod edn;
mod log;
mod datum;
mod time;
mod pairing;
mod meaning;

use sim_ordered::OrderedSet;

use crate::history::History;
use crate::models::{collections, kv, mutex, register};

pub use meaning::Names;

/// The stages of [`read`], for the crate `histories`.
pub mod raw {
    pub use super::datum::{Datum, Event, Kind};
    pub use super::meaning::history;
    pub use super::pairing::contradicts;
    use super::{Format, Malformed, edn, json, log};

    /// The events of the clients, in the order of the text.
    pub fn events(text: &str, format: Format) -> Result<Vec<Event>, Malformed> {
        match format {
            Format::JsonLines => json::events(text),
            Format::Edn => edn::events(text),
            Format::JepsenLog => log::events(text),
        }
    }
}

/// The format of a history file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// JSON objects, one a line or in an array.
    JsonLines,
    /// Jepsen's EDN, and Porcupine's key-value files.
    Edn,
    /// Lines of Jepsen's log, or of its `history.txt`.
    JepsenLog,
}

/// The object that was called.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Model {
    /// A number that is read and written.
    Register,
    /// The same with compare-and-swap.
    CasRegister,
    /// Registers and lists by key.
    Kv,
    /// Lists by key, written as concatenated strings or as arrays.
    List,
    /// A set.
    Set,
    /// A queue.
    Queue,
    /// A lock.
    Mutex,
}

/// Meaning of `fail` for a compare-and-swap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailedCas {
    /// It did not happen (Jepsen, Knossos).
    DidNotHappen,
    /// It found another value (Porcupine's etcd model).
    FoundAnother,
}

/// Options for reading.
#[derive(Clone, Copy, Debug)]
pub struct Reading {
    /// The format.
    pub format: Format,
    /// The object.
    pub model: Model,
    /// The meaning of a failed compare-and-swap.
    pub failed_cas: FailedCas,
    /// The initial value of a register; `None`: absent.
    pub first: Option<i64>,
}

/// An error in a history file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {what}")]
pub struct Malformed {
    /// Counted from 1.
    pub line: usize,
    /// The expected and the actual input.
    pub what: String,
}

/// A history of some model, keys as they are written.
#[derive(Debug)]
pub enum Recorded {
    /// Of registers, with and without compare-and-swap.
    Register {
        /// The history.
        history: History<String, register::Input, register::Output>,
        /// The initial value.
        first: u64,
    },
    /// Of keys that hold registers or lists.
    Kv(History<String, kv::Input, kv::Output>),
    /// Of sets.
    Set(History<String, collections::SetInput, bool>),
    /// Of queues.
    Queue(History<String, collections::QueueInput, collections::QueueOutput>),
    /// Of locks.
    Mutex(History<String, mutex::Input, bool>),
}

/// A history, and the names of its numbered values.
#[derive(Debug)]
pub struct File {
    /// The history.
    pub history: Recorded,
    /// Values by their numbers, for explanations.
    pub names: Names,
    /// Processes by their numbers.
    pub processes: Vec<String>,
}

/// The text of a file, without a byte order mark.
///
/// # Errors
/// With the line of the first byte that is not UTF-8.
pub fn text(bytes: Vec<u8>) -> Result<String, Malformed> {
    let mut text = String::from_utf8(bytes).or_else(|error| {
        let good = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let line = 1 + good.iter().filter(|byte| **byte == b'\n').count();
        malformed(line, format!("expected UTF-8, found the byte {:#04x}", error.as_bytes()[good.len()]))
    })?;
    if text.starts_with('\u{feff}') {
        text.remove(0);
    }
    Ok(text)
}

/// Reads a history. O(size).
///
/// # Errors
/// The first malformed item.
pub fn read(text: &str, reading: &Reading) -> Result<File, Malformed> {
    meaning::history(raw::events(text, reading.format)?, reading)
}

impl Format {
    /// The format that a text seems to have.
    pub fn guess(text: &str) -> Format {
        let start = after_comments(text);
        let first_object = start.strip_prefix('[').map_or(start, after_comments);
        let first_name = first_object.strip_prefix('{').map(after_comments);
        match start.chars().next() {
            None => Format::JsonLines,
            _ if first_name.is_some_and(|name| name.starts_with('"')) => Format::JsonLines,
            // `[2024-05-01 12:00:00] INFO ..`
            Some('[') if first_object.starts_with(char::is_alphanumeric) && text.contains("jepsen.util") => {
                Format::JepsenLog
            }
            Some('{' | '[' | '(' | '#' | '^') => Format::Edn,
            _ => Format::JepsenLog,
        }
    }
}

/// Whether the text begins with a comment that runs to the end of its line, or with a fence of Markdown. `#` also
/// begins the tags of EDN.
fn is_comment(text: &str) -> bool {
    let is_tag = |rest: &str| {
        let after_name = rest.trim_start_matches(|c: char| c.is_alphanumeric() || "./-:".contains(c));
        let is_named = after_name.len() < rest.len();
        rest.starts_with(['_', '{']) || is_named && after_name.trim_start_matches(' ').starts_with(['{', '['])
    };
    [";", "//", "```"].iter().any(|start| text.starts_with(start))
        || text.strip_prefix('#').is_some_and(|rest| !is_tag(rest))
}

fn after_comments(mut text: &str) -> &str {
    loop {
        text = text.trim_start_matches(|c: char| c.is_whitespace() || ",\u{feff}\u{1e}".contains(c));
        let end = if text.starts_with("/*") {
            "*/"
        } else if is_comment(text) {
            "\n"
        } else {
            return text;
        };
        text = text.split_once(end).map_or("", |(_, rest)| rest);
    }
}

impl Model {
    /// All models by name.
    pub const ALL: [(&'static str, Model); 7] = [
        ("register", Model::Register),
        ("cas-register", Model::CasRegister),
        ("kv", Model::Kv),
        ("list", Model::List),
        ("set", Model::Set),
        ("queue", Model::Queue),
        ("mutex", Model::Mutex),
    ];

    /// The model that these calls seem to be of.
    pub fn guess(text: &str) -> Model {
        let functions = functions(text);
        let has = |f: &str| functions.contains(f);
        if has("acquire") || has("release") {
            Model::Mutex
        } else if has("enqueue") || has("dequeue") {
            Model::Queue
        } else if has("add") || has("contains") || has("remove") {
            Model::Set
        } else if has("append") && text.contains("\"x ") {
            Model::List
        } else if has("get") || has("put") || has("append") || has("delete") {
            Model::Kv
        } else {
            Model::CasRegister
        }
    }
}

/// Which functions seem to be called: the words after `"f"`, `:f` and, in logs, `:invoke`.
fn functions(text: &str) -> OrderedSet<&str> {
    let mut functions = OrderedSet::new();
    for mark in ["\"f\"", ":f", ":invoke"] {
        for (at, _) in text.match_indices(mark) {
            let rest = &text[at + mark.len()..];
            let word = rest.trim_start_matches(|c: char| c.is_whitespace() || ",:\"".contains(c));
            // Not `:foo` for `:f`.
            if word.len() < rest.len() {
                let end = word.find(|c: char| !c.is_alphanumeric() && !"-_".contains(c));
                functions.insert(&word[..end.unwrap_or(word.len())]);
            }
        }
    }
    functions
}

fn malformed<T>(line: usize, what: impl Into<String>) -> Result<T, Malformed> {
    Err(Malformed { line, what: what.into() })
}
