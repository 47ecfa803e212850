//! The events of a history.

use std::fmt;

use serde_json::Value;

use crate::value::brief;

/// Jepsen's `type` of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A process begins an operation.
    Invoke,
    /// The operation took effect.
    Ok,
    /// The operation did not take effect, and never will.
    Fail,
    /// The outcome is unknown: the operation may take effect at any later time, or never.
    Info,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Kind; 4] = [Kind::Invoke, Kind::Ok, Kind::Fail, Kind::Info];

    /// `invoke`, `ok`, `fail` or `info`.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Invoke => "invoke",
            Kind::Ok => "ok",
            Kind::Fail => "fail",
            Kind::Info => "info",
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// The invocation or the completion of an operation.
///
/// A process has one operation at a time, and may go on after `info`. An operation without a completion counts as `info`.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Event {
    /// The client.
    pub process: u64,
    /// Invocation, or the outcome.
    pub kind: Kind,
    /// The name of the operation, such as `read`.
    pub f: String,
    /// The argument of an invocation, or the result. The completion of a write need not repeat the argument.
    pub value: Value,
    /// The time in nanoseconds, for explanations.
    pub time_ns: Option<u64>,
    /// The object, in histories of several objects that do not use `[key, value]` pairs.
    pub key: Option<Value>,
    /// Why the operation failed, or why its outcome is unknown.
    pub error: Option<String>,
    /// The server that was asked, Jepsen's `node`. Either event of an operation may name it.
    pub node: Option<String>,
    /// Whether the operation is a final read, Jepsen's `final?`: all writes and faults have ended, and the read is repeated
    /// until it has all acknowledged writes or the time is up. Either event of an operation may say so.
    ///
    /// On an `add` of `set` or a `submit` of `jobs`, it says that the write began after the faults had ended.
    pub is_final: bool,
    /// The name of the client, where it has one. Explanations use it in place of the process.
    pub client: Option<String>,
    /// Whether the client chooses a server itself, so that explanations cannot name `node`.
    pub may_ask_any_node: bool,
    /// Its record in a simulated run. Explanations number operations by it.
    pub record: Option<u64>,
    /// The line of the file that it was read from.
    pub(crate) line: Option<usize>,
    /// The name of the process in that file, if it is no number.
    pub(crate) process_name: Option<String>,
}

impl Event {
    /// An event without time, key, error and server.
    pub fn new(process: u64, kind: Kind, f: impl Into<String>, value: Value) -> Self {
        let f = f.into();
        Self {
            process,
            kind,
            f,
            value,
            time_ns: None,
            key: None,
            error: None,
            node: None,
            is_final: false,
            client: None,
            may_ask_any_node: false,
            record: None,
            line: None,
            process_name: None,
        }
    }

    /// Sets the time.
    #[must_use]
    pub fn at(self, time_ns: u64) -> Self {
        Self { time_ns: Some(time_ns), ..self }
    }

    /// The line of the file that the event was read from, counted from 1.
    pub fn line(&self) -> Option<usize> {
        self.line
    }

    pub(crate) fn process_name(&self) -> String {
        self.process_name.clone().unwrap_or_else(|| self.process.to_string())
    }

    /// `client-2`, or else `process 2`.
    pub fn actor(&self) -> String {
        let name = self.client.clone().unwrap_or_else(|| format!("process {}", self.process_name()));
        name.escape_debug().to_string()
    }
}

/// `process 2 ok read [1,2]`, with a long value shortened.
impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {} {}", self.actor(), self.kind, self.f.escape_debug(), brief(&self.value))
    }
}
