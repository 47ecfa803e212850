//! Operations in Jepsen's form, reported as `tracing` events and checked against a model at the end of the run.
//!
//! Not here: the models (crate `histories`), objects with a specification in Rust (`operations.rs`).

use std::collections::BTreeMap;

use histories::{Anomaly, Kind, Model, Options, Verdict};
use serde::Serialize;
use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::NodeId;
use sim_runtime::counter::Counter;
use sim_runtime::event::{Event, FieldError, Value};
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::verdict::{Category, Findings};

use super::operations::{report_over_budget, report_valid};
use super::{OPERATIONS_FAILED, OPERATIONS_OK, OPERATIONS_UNKNOWN};
use crate::story::Tape;

/// The operations that clients report agree with a model, such as a register, a set or a bank.
///
/// Clients report with [`Invocation`], or with `tracing` events of their own named `invoke`, `ok`, `fail` and `info`:
///
/// | field | contents |
/// |---|---|
/// | `process` | the number of the client, unique in the run; it has one operation at a time |
/// | `f` | the name of the operation |
/// | `value` | the argument or the result, as JSON text; optional |
/// | `error` | the reason for `fail` or `info`; optional |
/// | `server` | the name of the server that is asked; optional |
/// | `is_final` | `true` for a [final read](histories::Event::is_final); optional |
///
/// An operation of a client that is killed has an unknown outcome. The property of a failure is the name of the model,
/// and its shape is the name of the anomaly. A value that does not fit the model is a `crash`.
///
/// ```
/// use sim_io::Scenario;
/// use sim_io::checks::histories::{Model, Options};
/// use sim_io::checks::{self, Invocation};
/// use sim_io::simulation::Simulation;
///
/// async fn client() {
///     let add = Invocation::begin(0, "add", 7);
///     // .. the request goes to a server, which answers:
///     add.ok(7);
///     Invocation::begin(0, "read", ()).ok([8]);
/// }
///
/// let simulation = Simulation::new("store")
///     .workloads(1, |_| client())
///     .invariant(|| checks::history(Model::Set, Options::default()));
/// assert_eq!(simulation.run_seed(1).findings.failures[0].shape, "unexpected");
/// ```
pub fn history(model: Model, options: Options) -> impl Invariant {
    history_of_clients(model, options, BTreeMap::new(), Vec::new())
}

/// As [`history()`], for nodes that are one client each. Its evidence calls them by these names, and not by their processes.
/// It names no server for those that are `choosing` one themselves.
pub fn history_of_clients(
    model: Model,
    options: Options,
    clients: BTreeMap<NodeId, String>,
    choosing: Vec<NodeId>,
) -> impl Invariant {
    let log = Log { clients, choosing, ..Log::default() };
    HistoryCheck { model, options, log, seen: Default::default(), is_broken: false }
}

/// The history that clients reported in a recorded run, for [`histories::write`].
///
/// # Errors
/// If an event lacks a field, or its value is not JSON.
pub fn recorded_history(tape: &Tape) -> Result<Vec<histories::Event>, FieldError> {
    recorded_history_of_clients(tape, BTreeMap::new())
}

/// As [`recorded_history`], with the name of its node in each event.
pub fn recorded_history_of_clients(
    tape: &Tape,
    clients: BTreeMap<NodeId, String>,
) -> Result<Vec<histories::Event>, FieldError> {
    let mut log = Log { clients, ..Log::default() };
    for event in &tape.events {
        log.add(event)?;
    }
    // Records mean nothing outside the run.
    log.events.iter_mut().for_each(|event| event.record = None);
    Ok(log.events)
}

/// An operation in progress, for [`history()`]. It works in any node, also in a process of its own. When it is dropped,
/// its outcome is unknown.
#[derive(Debug)]
#[must_use = "the outcome of a dropped operation is unknown"]
pub struct Invocation {
    process: u64,
    f: String,
    argument: String,
    has_ended: bool,
}

fn json(value: impl Serialize) -> String {
    serde_json::to_string(&value).expect("the value of an operation can be written as JSON")
}

impl Invocation {
    /// Client number `process` begins the operation `f`. The argument `()` is JSON's `null`.
    ///
    /// # Panics
    /// If the argument cannot be written as JSON.
    pub fn begin(process: u64, f: &str, argument: impl Serialize) -> Self {
        let argument = json(argument);
        tracing::info!(process, f, value = argument, "invoke");
        Self { process, f: f.to_owned(), argument, has_ended: false }
    }

    /// As [`Invocation::begin`], with the fields `server` and `is_final`.
    #[doc(hidden)]
    pub fn begin_at(process: u64, f: &str, argument: impl Serialize, server: &str, is_final: bool) -> Self {
        let argument = json(argument);
        tracing::info!(process, f, value = argument, server, is_final = is_final.then_some(true), "invoke");
        Self { process, f: f.to_owned(), argument, has_ended: false }
    }

    /// The operation took effect. The result of a write is `()` or its argument.
    ///
    /// # Panics
    /// If the result cannot be written as JSON.
    pub fn ok(mut self, result: impl Serialize) {
        tracing::info!(process = self.process, f = self.f, value = json(result), "ok");
        self.has_ended = true;
    }

    /// The operation did not take effect, and never will.
    pub fn fail(mut self, error: &str) {
        tracing::info!(process = self.process, f = self.f, value = self.argument, error, "fail");
        self.has_ended = true;
    }

    /// The outcome is unknown, as after a timeout.
    pub fn info(mut self, error: &str) {
        self.give_up(error);
    }

    fn give_up(&mut self, error: &str) {
        if !std::mem::replace(&mut self.has_ended, true) {
            tracing::info!(process = self.process, f = self.f, value = self.argument, error, "info");
        }
    }
}

impl Drop for Invocation {
    fn drop(&mut self) {
        self.give_up("dropped");
    }
}

/// The history of a run.
#[derive(Default)]
pub(super) struct Log {
    pub(super) events: Vec<histories::Event>,
    /// The trace record of each event. The end of an operation whose client was restarted has that of its invocation.
    pub(super) records: Vec<u64>,
    /// By process: the index of its open invocation, and the incarnation that made it.
    pub(super) pending: OrderedMap<u64, (usize, (NodeId, u32))>,
    /// The names of nodes that are one client each.
    pub(super) clients: BTreeMap<NodeId, String>,
    /// The clients that may ask another server than the one in their events.
    pub(super) choosing: Vec<NodeId>,
}

impl Log {
    /// Adds the events since `seen`, which has a cursor for each kind. Returns whether all could be read.
    pub(super) fn observe(&mut self, view: &View<'_>, seen: &mut [Cursor; 4], found: &mut Findings) -> bool {
        let [invoke, ok, fail, info] = seen;
        let expected = view.since(Kind::Invoke.name(), invoke).chain(view.since(Kind::Ok.name(), ok));
        let optional =
            view.unexpected(Kind::Fail.name(), fail).chain(view.unexpected(Kind::Info.name(), info));
        let mut events: Vec<&Event> = expected.chain(optional).collect();
        events.compact_sort_by_key(|event| event.record);
        let mut are_read = true;
        for event in events {
            are_read &= found.field(self.add(event)).is_some();
        }
        are_read
    }

    /// Adds an event, unless it is a message such as "ok" that has nothing to do with operations.
    fn add(&mut self, event: &Event) -> Result<(), FieldError> {
        let has = |field| event.value(field).is_ok();
        let Some(kind) = Kind::ALL.into_iter().find(|kind| kind.name() == event.name) else { return Ok(()) };
        if !(has("f") || has("process") && has("value")) {
            return Ok(());
        }
        let (process, owner) = (event.u64("process")?, (event.node, event.incarnation));
        let mut added =
            histories::Event::new(process, kind, event.text("f")?, value(event)?).at(event.time_ns);
        added.error = event.text("error").ok().map(str::to_owned);
        added.node = event.text("server").ok().map(str::to_owned);
        added.is_final = event.bool("is_final").is_ok_and(|is_final| is_final);
        (added.client, added.record) = (self.clients.get(&event.node).cloned(), Some(event.record));
        added.may_ask_any_node = self.choosing.contains(&event.node);
        if let Some((open, (node, incarnation))) = self.pending.remove(&process)
            && kind == Kind::Invoke
            && node == event.node
            && incarnation != event.incarnation
        {
            let mut killed = self.events[open].clone().at(event.time_ns);
            (killed.kind, killed.error) = (Kind::Info, Some("the client was restarted".to_owned()));
            self.events.push(killed);
            self.records.push(self.records[open]);
        }
        if kind == Kind::Invoke {
            self.pending.insert(process, (self.events.len(), owner));
        }
        self.events.push(added);
        self.records.push(event.record);
        Ok(())
    }
}

fn value(event: &Event) -> Result<serde_json::Value, FieldError> {
    Ok(match event.value("value") {
        Err(_) => serde_json::Value::Null,
        Ok(Value::U64(number)) => (*number).into(),
        Ok(Value::I64(number)) => (*number).into(),
        Ok(Value::Bool(truth)) => (*truth).into(),
        Ok(Value::Text(text)) => serde_json::from_str(text).map_err(|_| FieldError::Type {
            event: event.name.clone(),
            field: "value".to_owned(),
            is: format!("{text:?}"),
            wanted: "JSON",
        })?,
    })
}

struct HistoryCheck {
    model: Model,
    options: Options,
    log: Log,
    /// Of each kind of event.
    seen: [Cursor; 4],
    /// Whether an event could not be read. The others prove nothing without it.
    is_broken: bool,
}

impl Invariant for HistoryCheck {
    fn name(&self) -> &'static str {
        self.model.name()
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        let known = self.log.events.len();
        self.is_broken |= !self.log.observe(view, &mut self.seen, found);
        for event in &self.log.events[known..] {
            match event.kind {
                Kind::Invoke => {}
                Kind::Ok => view.count(OPERATIONS_OK, 1),
                Kind::Fail => view.count(OPERATIONS_FAILED, 1),
                Kind::Info => view.count(OPERATIONS_UNKNOWN, 1),
            }
        }
    }

    fn finish(&mut self, view: &View<'_>, found: &mut Findings) {
        self.observe(view, found);
        let (property, Log { events, records, pending, .. }) = (self.model.name(), &self.log);
        if !pending.is_empty() {
            view.count(OPERATIONS_UNKNOWN, pending.len() as u64);
        }
        if self.is_broken {
            return;
        }
        let report = histories::report(self.model, events, &self.options);
        for note in report.iter().flat_map(|report| &report.notes) {
            if let Some(event) = note.kind.event() {
                view.count(Counter::Note(event).interned(), note.count as u64);
            }
        }

        // The last read of a run that was cut short may be stale.
        let is_certain = |anomaly: &&Anomaly| view.has_finished() || !Anomaly::is_loss(&anomaly.name);
        match report.map(|report| report.verdict) {
            Ok(Verdict::Valid) => {
                let answered = events.iter().filter(|event| event.kind == Kind::Ok).count();
                report_valid(view, answered as u64, events.is_empty());
            }
            Ok(Verdict::Invalid(anomaly)) if !is_certain(&&anomaly) => {
                let evidence = "the run ended before the clients had made their final reads".to_owned();
                found.failure(Category::Undecided, property, "undecided", evidence);
            }
            Ok(Verdict::Invalid(anomaly)) => {
                let is_linearizability = self.model.is_linearizability();
                let category =
                    if is_linearizability { Category::Linearizability } else { Category::Invariant };
                for anomaly in std::iter::once(&anomaly).chain(&anomaly.others).filter(is_certain) {
                    let evidence = format!("{}: {}", anomaly.name, anomaly.explanation);
                    let involved = anomaly.events.iter().map(|event| records[*event]);
                    found.because(involved).with_harm(anomaly.count as u64).failure(
                        category,
                        property,
                        &anomaly.name,
                        evidence,
                    );
                }
            }
            Ok(Verdict::Undecided(reason) | Verdict::OverBudget(reason))
                if !events.iter().any(|event| event.kind == Kind::Ok) =>
            {
                found.failure(Category::Idle, property, "no operation succeeded", reason);
            }
            Ok(Verdict::Undecided(reason)) => {
                found.failure(Category::Undecided, property, "undecided", reason)
            }
            Ok(Verdict::OverBudget(reason)) => {
                report_over_budget(view, &reason);
                found.failure(Category::Undecided, property, "undecided", reason)
            }
            Err(error) => {
                let evidence = format!("malformed operation: {error}");
                found.because([records[error.event]]).failure(
                    Category::Crash,
                    property,
                    "malformed",
                    evidence,
                );
            }
        }
    }
}
