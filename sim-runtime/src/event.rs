//! `tracing` events of any code in the simulation, captured in the order of the records.
//!
//! ```text
//!   tracing::info!(term, "leader_elected") ──► Event { node, time, name, fields } + a record for the digest
//! ```
//!
//! An event's *name* is its message, or the `name:` it was declared with. Fields keep their type and are
//! asked for by name. An event inherits the fields of the spans around it (`spans`).
//!
//! Invariants: an event enters the behaviour digest with all its fields, unless a downloaded package emitted it: those have a
//! digest of their own; fields of spans enter no digest.
//! Not here: invariants, which read them (`invariant.rs`).

mod spans;
mod beside;

use std::fmt::{self, Debug};

use serde::{Deserialize, Serialize};
use sim_hooks::backend::Field as FactField;
pub use tracing_core::Level;
use tracing_core::field::{Field, Visit};
use tracing_core::span::{Attributes, Current, Id, Record as SpanRecord};
use tracing_core::{Dispatch, Interest, Metadata, Subscriber, dispatcher};

use crate::context;
use crate::export::{Exported, export, interned, is_exporting};
use crate::handle::Handle;
use crate::node::{NodeId, Owner};
use crate::rng::{hash_bytes, hash_name, mix};
use crate::subscriptions::EventCoverage;
use crate::trace::{EventCaptured, LibraryEvent};
#[doc(hidden)]
pub use beside::share_events;
use spans::Spans;

/// A field's value.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Value {
    /// An unsigned integer.
    U64(u64),
    /// A signed integer.
    I64(i64),
    /// A truth value.
    Bool(bool),
    /// A string, or anything else as it prints.
    Text(String),
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::U64(value) => write!(f, "{value}"),
            Self::I64(value) => write!(f, "{value}"),
            Self::Bool(value) => write!(f, "{value}"),
            Self::Text(text) => write!(f, "{text:?}"),
        }
    }
}

impl Value {
    fn digest(&self, seed: u64) -> u64 {
        match self {
            Self::U64(value) => mix(seed, *value),
            Self::I64(value) => mix(mix(seed, 1), *value as u64),
            Self::Bool(value) => mix(mix(seed, 2), u64::from(*value)),
            Self::Text(text) => hash_bytes(mix(seed, 3), text.as_bytes()),
        }
    }
}

/// What an event does not have, or has otherwise.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum FieldError {
    /// No such field.
    #[error("event {event:?} has no field {field:?}; it has {has:?}")]
    Missing {
        /// The event's name.
        event: String,
        /// The field asked for.
        field: String,
        /// The fields that it has.
        has: Vec<&'static str>,
    },
    /// The field is of another type.
    #[error("field {field:?} of event {event:?} is {is}, not {wanted}")]
    Type {
        /// The event's name.
        event: String,
        /// The field asked for.
        field: String,
        /// Its value as it prints.
        is: String,
        /// The type asked for.
        wanted: &'static str,
    },
}

/// One captured event.
#[derive(Clone, Debug)]
pub struct Event {
    /// Global virtual time.
    pub time_ns: u64,
    /// At which node.
    pub node: NodeId,
    /// In which incarnation.
    pub incarnation: u32,
    /// Its message, or the `name:` it was declared with.
    pub name: String,
    /// The module that it comes from.
    pub target: &'static str,
    /// How loud it is.
    pub level: Level,
    /// Whether a downloaded package emitted it.
    pub is_of_library: bool,
    /// The ordinal of its record.
    pub record: u64,
    fields: Vec<(&'static str, Value)>,
    span_fields: Fields<'static>,
}

impl Event {
    /// All fields, in the order of their declaration.
    pub fn fields(&self) -> &[(&'static str, Value)] {
        &self.fields
    }

    /// Masks `secrets` in its fields. A server can print a token before the run knows it as a secret.
    #[doc(hidden)]
    pub fn mask(&mut self, secrets: &crate::secrets::Secrets) {
        for (_, value) in &mut self.fields {
            if let Value::Text(text) = value
                && let std::borrow::Cow::Owned(masked) = secrets.masked_output(text)
            {
                *text = masked;
            }
        }
    }

    /// The fields of the spans around it, innermost first.
    pub fn span_fields(&self) -> &[(&'static str, Value)] {
        &self.span_fields
    }

    /// A field of any type: its own, or else that of the innermost span that has one of this name.
    ///
    /// # Errors
    /// When there is no such field.
    pub fn value(&self, field: &str) -> Result<&Value, FieldError> {
        let all = || self.fields.iter().chain(&self.span_fields);
        let found = all().find(|(name, _)| *name == field);
        found.map(|(_, value)| value).ok_or_else(|| FieldError::Missing {
            event: self.name.clone(),
            field: field.to_owned(),
            has: all().map(|(name, _)| *name).collect(),
        })
    }

    fn wrong(&self, field: &str, value: &Value, wanted: &'static str) -> FieldError {
        FieldError::Type {
            event: self.name.clone(),
            field: field.to_owned(),
            is: format!("{value:?}"),
            wanted,
        }
    }

    /// An integer field that is not negative.
    ///
    /// # Errors
    /// When there is no such field, or it is something else.
    pub fn u64(&self, field: &str) -> Result<u64, FieldError> {
        match self.value(field)? {
            Value::U64(value) => Ok(*value),
            Value::I64(value) if *value >= 0 => Ok(*value as u64),
            other => Err(self.wrong(field, other, "u64")),
        }
    }

    /// An integer field.
    ///
    /// # Errors
    /// When there is no such field, or it is something else.
    pub fn i64(&self, field: &str) -> Result<i64, FieldError> {
        match self.value(field)? {
            Value::I64(value) => Ok(*value),
            Value::U64(value) if *value <= i64::MAX as u64 => Ok(*value as i64),
            other => Err(self.wrong(field, other, "i64")),
        }
    }

    /// A truth value.
    ///
    /// # Errors
    /// When there is no such field, or it is something else.
    pub fn bool(&self, field: &str) -> Result<bool, FieldError> {
        match self.value(field)? {
            Value::Bool(value) => Ok(*value),
            other => Err(self.wrong(field, other, "bool")),
        }
    }

    /// A text field (also what was recorded with `?` or `%`).
    ///
    /// # Errors
    /// When there is no such field, or it is something else.
    pub fn text(&self, field: &str) -> Result<&str, FieldError> {
        match self.value(field)? {
            Value::Text(value) => Ok(value),
            other => Err(self.wrong(field, other, "text")),
        }
    }

    fn digest(&self) -> u64 {
        let start = hash_bytes(hash_bytes(0, self.target.as_bytes()), self.name.as_bytes());
        self.fields.iter().fold(start, |seed, (name, value)| value.digest(hash_bytes(seed, name.as_bytes())))
    }
}

/// Name and fields, in one line.
impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fields: Vec<String> = self.fields.iter().map(|(name, value)| format!("{name}={value}")).collect();
        write!(f, "{:?} {}", self.name, fields.join(" "))
    }
}

/// The events of one run that are still held.
#[derive(Debug, Default)]
pub(crate) struct Events {
    events: Vec<Event>,
    base: u64,
    /// How many there were, without those of libraries.
    own: u64,
    has_facts: bool,
    coverage: EventCoverage,
}

const RECENT: usize = 1_024;

impl Events {
    fn push(&mut self, event: Event) {
        self.coverage.count(&event.name);
        self.own += u64::from(!event.is_of_library);
        self.has_facts |= event.target == FACT;
        self.events.push(event);
    }

    /// How often each event occurred; without subscriptions.
    pub(crate) fn coverage(&self) -> &EventCoverage {
        &self.coverage
    }

    pub(crate) fn since(&self, ordinal: u64) -> &[Event] {
        let from = ordinal.saturating_sub(self.base).min(self.events.len() as u64);
        &self.events[from as usize..]
    }

    /// The ordinal of the first that is held.
    pub(crate) fn first_held(&self) -> u64 {
        self.base
    }

    #[inline]
    pub(crate) fn len(&self) -> u64 {
        self.base + self.events.len() as u64
    }

    /// Called after the invariants have seen all.
    #[inline]
    pub(crate) fn forget_distant(&mut self, keep: bool) {
        if !keep && self.events.len() >= 2 * RECENT {
            let gone = self.events.len() - RECENT;
            self.events.drain(..gone);
            self.base += gone as u64;
        }
    }
}

#[derive(Default)]
struct Collect {
    message: Option<String>,
    fields: Vec<(&'static str, Value)>,
}

impl Collect {
    /// The fields of a span, for which `message` is a field like any other.
    fn of_span(record: impl FnOnce(&mut Self)) -> Fields<'static> {
        let mut collect = Self::default();
        record(&mut collect);
        collect.fields.extend(collect.message.map(|text| ("message", Value::Text(text))));
        collect.fields
    }

    fn add(&mut self, field: &Field, value: Value) {
        match (field.name(), value) {
            ("message", Value::Text(text)) => self.message = Some(text),
            (name, value) => self.fields.push((name, value)),
        }
    }
}

impl Visit for Collect {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        self.add(field, Value::Text(format!("{value:?}")));
    }
    fn record_str(&mut self, field: &Field, value: &str) {
        self.add(field, Value::Text(value.to_owned()));
    }
    fn record_u64(&mut self, field: &Field, value: u64) {
        self.add(field, Value::U64(value));
    }
    fn record_i64(&mut self, field: &Field, value: i64) {
        self.add(field, Value::I64(value));
    }
    fn record_bool(&mut self, field: &Field, value: bool) {
        self.add(field, Value::Bool(value));
    }
}

/// Another process exports events and spans of this level and those above, as programs log by default. Libraries have so many details to
/// tell that each would cost more than what it tells of.
const EXPORTED_LEVEL: Level = Level::INFO;

/// In an [`ExportedEvent`], the names of the fields of spans begin with this.
const OF_SPAN: char = '\0';

/// Hands events to the world that runs on the thread.
struct Capture {
    spans: Spans,
}

impl Subscriber for Capture {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        let is_detail_of_library = *metadata.level() > EXPORTED_LEVEL && is_of_library(metadata.file());
        if is_detail_of_library && metadata.is_event() && !is_exporting() {
            // The answer is kept for all threads, but a guest has another.
            return Interest::sometimes();
        }
        if self.enabled(metadata) { Interest::always() } else { Interest::never() }
    }
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let is_detail = *metadata.level() > EXPORTED_LEVEL;
        let is_noise =
            || (metadata.is_span() || crate::guest::hooks().is_some()) && is_of_library(metadata.file());
        (metadata.is_event() || metadata.is_span()) && !(is_detail && (is_exporting() || is_noise()))
    }
    fn new_span(&self, span: &Attributes<'_>) -> Id {
        self.spans.open(span, Collect::of_span(|collect| span.record(collect)))
    }
    fn record(&self, span: &Id, values: &SpanRecord<'_>) {
        self.spans.record(span, Collect::of_span(|collect| values.record(collect)));
    }
    fn record_follows_from(&self, _span: &Id, _follows: &Id) {}
    fn enter(&self, span: &Id) {
        self.spans.enter(span);
    }
    fn exit(&self, span: &Id) {
        spans::exit(span);
    }
    fn current_span(&self) -> Current {
        spans::current()
    }
    fn clone_span(&self, span: &Id) -> Id {
        self.spans.add_handle(span);
        span.clone()
    }
    fn try_close(&self, span: Id) -> bool {
        self.spans.remove_handle(&span)
    }

    fn event(&self, event: &tracing_core::Event<'_>) {
        let Some(handle) = context::try_current() else {
            return export(|| {
                let mut exported = ExportedEvent::from(event);
                let inherited = self.spans.fields_around(event).into_iter();
                exported.fields.extend(inherited.map(|(name, value)| (format!("{OF_SPAN}{name}"), value)));
                Exported::Event(exported)
            });
        };
        if handle.core.observing.get() {
            // What an invariant logs is no event of the run.
            return;
        }
        let metadata = event.metadata();
        let (name, fields) = read(event);
        let source = Source { target: metadata.target(), is_of_library: is_of_library(metadata.file()) };
        handle.add_event(name, source, *metadata.level(), fields, self.spans.fields_around(event));
    }
}

/// The code that emits an event.
struct Source {
    target: &'static str,
    is_of_library: bool,
}

/// Whether a source file is of a package that Cargo has downloaded.
fn is_of_library(file: Option<&str>) -> bool {
    let file = file.unwrap_or_default().replace('\\', "/");
    ["/registry/src/", "/git/checkouts/"].iter().any(|folder| file.contains(folder))
}

type Fields<'a> = Vec<(&'a str, Value)>;

/// Name and fields of an event.
fn read(event: &tracing_core::Event<'_>) -> (String, Fields<'static>) {
    let mut collect = Collect::default();
    event.record(&mut collect);
    (collect.message.unwrap_or_else(|| event.metadata().name().to_owned()), collect.fields)
}

#[doc(hidden)]
impl Handle {
    /// Whether a node has reported a fact.
    pub fn has_facts(&self) -> bool {
        self.core.events.borrow().has_facts
    }

    fn add_event(
        &self,
        name: String,
        source: Source,
        level: Level,
        fields: Fields<'static>,
        span_fields: Fields<'static>,
    ) {
        let Source { target, is_of_library } = source;
        let Owner { node, incarnation } = self.owner();
        let record = self.core.trace.borrow().len();
        let time_ns = self.now_ns();
        let event = Event {
            time_ns,
            node,
            incarnation,
            name,
            target,
            level,
            is_of_library,
            record,
            fields,
            span_fields,
        };
        let digest = event.digest();
        let ordinal = self.core.events.borrow().own;
        self.core.status.note_event(&event);
        self.core.events.borrow_mut().push(event);
        if is_of_library {
            self.emit(LibraryEvent { digest });
        } else {
            self.emit(EventCaptured { ordinal, digest });
        }
        self.core.observed(|observer| {
            let events = self.core.events.borrow();
            observer.on_event(events.events.last().expect("it was added"));
        });
    }

    /// Adds an event from another process, as if the code that runs now had made it.
    pub(crate) fn import_event(&self, event: ExportedEvent) {
        let (mut fields, mut span_fields) = (Vec::new(), Vec::new());
        for (name, value) in event.fields {
            match name.strip_prefix(OF_SPAN) {
                Some(name) => span_fields.push((interned(name), value)),
                None => fields.push((interned(&name), value)),
            }
        }
        let level = event.level.parse().unwrap_or(Level::INFO);
        let source = Source { target: interned(&event.target), is_of_library: event.is_of_library };
        self.add_event(event.name, source, level, fields, span_fields);
    }
}

/// The target of the events of `sim_hooks::facts`.
pub const FACT: &str = "fact";

/// Leaves an event of the program for a check. No subscriber of the program can take it away. Outside a simulation, nothing happens.
pub(crate) fn report_fact(name: &str, fields: &[(&'static str, FactField<'_>)]) {
    let value_of = |field| match field {
        FactField::Number(number) => Value::U64(number),
        FactField::Text(value) => Value::Text(format!("{value:?}")),
        FactField::Digest(value) => Value::U64(hash_name(&format!("{value:?}"))),
    };
    let fields = || Vec::from_iter(fields.iter().map(|&(name, field)| (name, value_of(field))));

    let (level, is_of_library) = (Level::INFO, false);
    match context::try_current() {
        Some(world) if world.is_real() || world.core.observing.get() => {}
        Some(world) => world.add_event(
            name.to_owned(),
            Source { target: FACT, is_of_library },
            level,
            fields(),
            Vec::new(),
        ),
        None => export(|| {
            let fields = fields().into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
            let (name, target, level) = (name.to_owned(), FACT.to_owned(), level.to_string());
            Exported::Event(ExportedEvent { name, target, level, is_of_library, fields })
        }),
    }
}

/// An event as data, for another process.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct ExportedEvent {
    /// Its message, or the `name:` it was declared with.
    pub name: String,
    /// The module that it comes from.
    pub target: String,
    /// How loud it is.
    pub level: String,
    /// Whether a downloaded package emitted it.
    pub is_of_library: bool,
    /// All fields, in the order of their declaration.
    pub fields: Vec<(String, Value)>,
}

impl From<&tracing_core::Event<'_>> for ExportedEvent {
    fn from(event: &tracing_core::Event<'_>) -> Self {
        let (metadata, (name, fields)) = (event.metadata(), read(event));
        Self {
            name,
            target: metadata.target().to_owned(),
            level: metadata.level().to_string(),
            is_of_library: is_of_library(metadata.file()),
            fields: fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
        }
    }
}

thread_local! {
    static DISPATCH: Dispatch = beside::dispatch(Capture { spans: Spans::of_this_thread() });
}

/// In a process that exports: captures the events of this thread until it ends.
pub fn export_events() {
    std::mem::forget(subscribe());
}

/// Captures the events of this thread until the guard is dropped.
pub(crate) fn subscribe() -> dispatcher::DefaultGuard {
    DISPATCH.with(dispatcher::set_default)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packages_that_cargo_downloads_are_libraries() {
        for file in [
            "/home/me/.cargo/registry/src/index/sqlx-0.9.1/src/lib.rs",
            r"C:\cargo\git\checkouts\x\src\lib.rs",
        ] {
            assert!(is_of_library(Some(file)), "{file}");
        }
        for file in [Some("src/main.rs"), Some("/home/me/registry/src.rs"), None] {
            assert!(!is_of_library(file), "{file:?}");
        }
    }
}
