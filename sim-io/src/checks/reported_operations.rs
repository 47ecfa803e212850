//! Operations of clients that are processes of their own: reported as `tracing` events, and checked for linearizability.
//!
//! | event | field | contents |
//! |---|---|---|
//! | "operation begins" | `operation` | number; no other operation of this client has it |
//! | | `key` | name of the object |
//! | | `input` | `Spec::Input` as JSON: `"Get"` |
//! | "operation ends" | `operation` | the same number |
//! | | `outcome` | [`Outcome`] as JSON: `{"Ok":"Written"}`, `"Failed"` or `"Unknown"` |
//!
//! [`ReportedOperation`] leaves these events. A program without it may leave them itself.

use std::fmt;
use std::marker::PhantomData;
use std::sync::atomic::{AtomicU64, Ordering};

use linearizability::{OpId, Outcome, Spec};
use serde::Serialize;
use serde::de::DeserializeOwned;
use sim_ordered::{CompactSort, OrderedMap};
use sim_runtime::event::{Event, FieldError};
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::verdict::{Category, Findings};
use sim_runtime::{Handle, NodeId};

use super::operations::Log;

/// An operation of a client that is a process of its own. When it is dropped, its outcome stays unknown.
///
/// ```no_run
/// use sim_io::checks::ReportedOperation;
/// use sim_io::checks::linearizability::models::kv::{Input, Kv, Output, Value};
///
/// // In the client:
/// let write = ReportedOperation::<Kv>::begin("x", &Input::Put(Value::Register(5)));
/// // .. the request goes to a server, which answers:
/// write.returned(Output::Written);
/// ```
///
/// [`linearizable`] checks them.
#[must_use = "the outcome of a dropped operation is unknown"]
pub struct ReportedOperation<S> {
    number: u64,
    has_ended: bool,
    spec: PhantomData<fn() -> S>,
}

impl<S> fmt::Debug for ReportedOperation<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReportedOperation").field("number", &self.number).finish_non_exhaustive()
    }
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("operations are plain data")
}

impl<S: Spec<Input: Serialize, Output: Serialize>> ReportedOperation<S> {
    /// The client begins an operation on the object `key`.
    pub fn begin(key: &str, input: &S::Input) -> Self {
        // A static of the simulation's own process would survive the run.
        static NUMBERS: AtomicU64 = AtomicU64::new(1);
        // A node can have several processes, such as a workload and its probes.
        let in_process = || u64::from(std::process::id()) << 32 | NUMBERS.fetch_add(1, Ordering::Relaxed);
        let number = Handle::try_current().map_or_else(in_process, |world| world.record_count());
        tracing::info!(operation = number, key, input = json(input), "operation begins");
        Self { number, has_ended: false, spec: PhantomData }
    }

    /// It has this answer.
    pub fn returned(mut self, output: S::Output) {
        self.end(&Outcome::Ok(output));
    }

    /// It certainly did not happen, and will not.
    pub fn failed(mut self) {
        self.end(&Outcome::<S::Output>::Failed);
    }
}

impl<S> ReportedOperation<S> {
    fn end(&mut self, outcome: &Outcome<impl Serialize>) {
        if !std::mem::replace(&mut self.has_ended, true) {
            tracing::info!(operation = self.number, outcome = json(outcome), "operation ends");
        }
    }
}

impl<S> Drop for ReportedOperation<S> {
    fn drop(&mut self) {
        self.end(&Outcome::<()>::Unknown);
    }
}

/// The operations that clients report as events have one order that explains all answers. With [`ReportedOperation`] for
/// clients that are processes of their own, or with events of their own:
///
/// | event | fields |
/// |---|---|
/// | "operation begins" | `operation`: a number of the client's choice; `key`; `input`, as JSON |
/// | "operation ends" | `operation`; `outcome`, as JSON: `{"Ok":"Written"}`, `"Failed"` or `"Unknown"` |
///
/// ```
/// use sim_io::checks::{self, linearizability::models::kv::Kv};
/// use sim_io::simulation::Simulation;
///
/// async fn client() {
///     tracing::info!(operation = 1, key = "x", input = r#"{"Put":{"Register":5}}"#, "operation begins");
///     // .. the request goes to a server, which answers:
///     tracing::info!(operation = 1, outcome = r#"{"Ok":"Written"}"#, "operation ends");
/// }
///
/// let simulation = Simulation::new("store").workloads(1, |_| client()).invariant(checks::linearizable::<Kv>);
/// ```
pub fn linearizable<S>() -> impl Invariant
where
    S: Spec<Input: DeserializeOwned, Output: DeserializeOwned> + Default,
{
    ReportedOperations {
        spec: S::default(),
        log: Log::default(),
        pending: OrderedMap::new(),
        invocations: Vec::new(),
        seen: Default::default(),
    }
}

struct ReportedOperations<S: Spec> {
    spec: S,
    log: Log<S>,
    /// Operations that have not ended, by client, incarnation and number.
    pending: OrderedMap<(NodeId, u32, u64), OpId>,
    /// The record with which each operation began.
    invocations: Vec<u64>,
    /// Of either event.
    seen: [Cursor; 2],
}

pub(crate) const OPERATION_BEGINS: &str = "operation begins";
pub(crate) const OPERATION_ENDS: &str = "operation ends";

/// The value that a field has as JSON.
fn read<T: DeserializeOwned>(found: &mut Findings, text: Result<&str, FieldError>) -> Option<T> {
    let text = found.field(text)?;
    let refused = |error: serde_json::Error| {
        let evidence = format!("an operation is not as its specification declares it: {error}: {text}");
        found.failure(Category::Crash, "fields of events", "", evidence);
    };
    serde_json::from_str(text).map_err(refused).ok()
}

impl<S> ReportedOperations<S>
where
    S: Spec<Input: DeserializeOwned, Output: DeserializeOwned>,
{
    fn add(&mut self, event: &Event, view: &View<'_>, found: &mut Findings) -> Option<()> {
        let id = (event.node, event.incarnation, found.field(event.u64("operation"))?);
        self.log.history.tick(event.time_ns);
        if event.name == OPERATION_BEGINS {
            let key = found.field(event.text("key"))?.to_owned();
            let operation = self.log.begin(event.node, key, read(found, event.text("input"))?);
            self.pending.insert(id, operation);
            self.invocations.push(event.record);
        } else if let Some(operation) = self.pending.remove(&id) {
            let outcome = read(found, event.text("outcome"))?;
            view.count(self.log.end(event.node, operation, outcome), 1);
        }
        Some(())
    }
}

impl<S> Invariant for ReportedOperations<S>
where
    S: Spec<Input: DeserializeOwned, Output: DeserializeOwned>,
{
    fn name(&self) -> &'static str {
        "linearizability"
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        let [begins, ends] = &mut self.seen;
        let mut events: Vec<&Event> =
            view.since(OPERATION_BEGINS, begins).chain(view.since(OPERATION_ENDS, ends)).collect();
        events.compact_sort_by_key(|event| event.record);
        for event in events {
            self.add(event, view, found);
        }
    }

    fn finish(&mut self, view: &View<'_>, found: &mut Findings) {
        self.observe(view, found);
        self.log.judge(&self.spec, view, found, |OpId(place)| self.invocations.get(*place as usize).copied());
    }
}
