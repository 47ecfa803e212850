//! Operations of clients, recorded and checked for linearizability.
//!
//! ```text
//!   workload ──begin──► Operation ──returned──► answer      at the end ──► is there one order that explains all answers?
//!                           ├──failed────► it did not happen
//!                           └──dropped───► nobody knows whether it happened
//! ```
//!
//! Not here: clients that are processes of their own (`reported_operations.rs`).

use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;

use linearizability::{History, OpId, Options, Outcome, Spec, Verdict, check};
use sim_ordered::OrderedMap;
use sim_runtime::check::{Reason, Why};
use sim_runtime::details::Details;
use sim_runtime::invariant::{Invariant, View};
use sim_runtime::verdict::{Category, Findings};
use sim_runtime::words::without_numbers;
use sim_runtime::{Handle, NodeId};

use crate::simulation::{Parameters, Run, Simulation};
use crate::story::operations::TimedOperation;

/// Counts operations that completed.
pub const OPERATIONS_OK: &str = "operations ok";
/// Counts operations that certainly did not happen.
pub const OPERATIONS_FAILED: &str = "operations failed";
/// Counts operations whose outcome the client never learned.
pub const OPERATIONS_UNKNOWN: &str = "operations unknown";

const PROPERTY: &str = "linearizability";

/// The shape of all violations. Their operations differ from run to run, and say too little about the cause to tell bugs apart.
const NO_ORDER: &str = "no order of the operations explains the answers";

/// The operations of one run.
pub(super) struct Log<S: Spec> {
    pub(super) history: History<String, S::Input, S::Output>,
    /// Of each client: operations without a known outcome. They may still take effect, beside its next ones.
    unknown: OrderedMap<NodeId, u32>,
    /// By operation that has no event: its client, and the latest record when it was answered, which is usually the arrival of that answer.
    answered: OrderedMap<u32, (NodeId, u64)>,
    /// The operations whose answers contradict each other, once the check has found them.
    contradicting: RefCell<Vec<OpId>>,
    /// The number of operations that have returned an output.
    succeeded: u64,
}

impl<S: Spec> Default for Log<S> {
    fn default() -> Self {
        Self {
            history: History::new(),
            unknown: OrderedMap::new(),
            answered: OrderedMap::new(),
            contradicting: RefCell::default(),
            succeeded: 0,
        }
    }
}

impl<S: Spec> Log<S> {
    pub(super) fn begin(&mut self, client: NodeId, key: String, input: S::Input) -> OpId {
        let process = u32::from(client.0) | self.unknown.get(&client).copied().unwrap_or(0) << 16;
        self.history.invoke(process, key, input)
    }

    /// Returns the counter of such outcomes.
    pub(super) fn end(&mut self, client: NodeId, id: OpId, outcome: Outcome<S::Output>) -> &'static str {
        match outcome {
            Outcome::Ok(output) => {
                self.history.complete(id, output);
                self.succeeded += 1;
                OPERATIONS_OK
            }
            Outcome::Failed => {
                self.history.fail(id);
                OPERATIONS_FAILED
            }
            Outcome::Unknown => {
                self.history.unknown(id);
                *self.unknown.entry(client).or_default() += 1;
                OPERATIONS_UNKNOWN
            }
        }
    }

    /// Looks for an order that explains all answers. `record` finds the event of an operation, if it has one.
    pub(super) fn judge(
        &self,
        spec: &S,
        view: &View<'_>,
        found: &mut Findings,
        record: impl Fn(&OpId) -> Option<u64>,
    ) {
        match check(spec, &self.history, &Options::default()) {
            Verdict::Linearizable(_) => report_valid(view, self.succeeded, self.history.is_empty()),
            Verdict::Violation(violation) => {
                let category = Category::Linearizability;
                let former_shape = without_numbers(&violation.explanation);
                let details =
                    Details::new(violation.explanation.clone()).formerly(category, PROPERTY, &former_shape);

                // A write can be part of the violation although its answer comes later.
                let answered = |OpId(id): &OpId| self.answered.get(id).map(|(_, record)| *record);
                let early =
                    violation.operations.iter().filter(|id| answered(id) <= answered(&violation.last));
                self.contradicting.replace(early.copied().collect());

                let records = violation.operations.iter().filter_map(record);
                found.because(records).failure_with(category, PROPERTY, NO_ORDER, details);
            }
            Verdict::Undecided(_) => {
                let evidence = format!("{} operations are too many to decide", self.history.len());
                report_over_budget(view, &evidence);
                found.failure(Category::Undecided, PROPERTY, "", evidence);
            }
        }
    }
}

/// Reports a history whose search has ended without a verdict.
pub(super) fn report_over_budget(view: &View<'_>, text: &str) {
    let help = "use fewer operations that overlap or have an unknown outcome";
    view.own_check().undecided(Reason::OverBudget, Why::with_help(text, help));
}

/// Reports a history without a violation. That is evidence only if some of its operations have `succeeded`.
pub(super) fn report_valid(view: &View<'_>, succeeded: u64, is_empty: bool) {
    let check = view.own_check();
    if is_empty {
        check.not_applicable("no client has recorded an operation");
    } else if succeeded == 0 {
        check.undecided(Reason::NothingToJudge, "no operation succeeded");
    } else {
        check.held(succeeded, "operation");
    }
}

/// The operations of all clients of a run on objects with the specification `S`, by key. Workloads get it with
/// [`Run::shared`]. Those that are processes of their own use [`ReportedOperation`](super::ReportedOperation) instead.
///
/// ```
/// use sim_io::checks::linearizability::models::kv::{Input, Kv, Output, Value};
/// use sim_io::checks::Operations;
/// use sim_io::simulation::{Node, Simulation};
///
/// async fn client(me: Node) {
///     let operations = me.shared::<Operations<Kv>>();
///     let write = operations.begin("x", Input::Put(Value::Register(5)));
///     // .. the request goes to a server, which answers:
///     write.returned(Output::Written);
/// }
///
/// let simulation = Simulation::new("store")
///     .workloads(2, client)
///     .linearizable::<Kv>();
/// ```
pub struct Operations<S: Spec>(Rc<RefCell<Log<S>>>);

impl<S: Spec> Default for Operations<S> {
    fn default() -> Self {
        Self(Rc::default())
    }
}

impl<S: Spec> fmt::Debug for Operations<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Operations").field("len", &self.0.borrow().history.len()).finish()
    }
}

impl<S: Spec> Operations<S> {
    /// The calling node begins an operation.
    ///
    /// # Panics
    /// Outside a run.
    pub fn begin(&self, key: impl Into<String>, input: S::Input) -> Operation<S> {
        let world = Handle::current();
        let client = world.owner().node;
        let mut log = self.0.borrow_mut();
        log.history.tick(world.now_ns());
        let id = log.begin(client, key.into(), input);
        Operation { log: self.0.clone(), id: Some(id), client }
    }
}

/// An operation in progress. When it is dropped, its outcome stays unknown.
#[must_use = "the outcome of a dropped operation is unknown"]
pub struct Operation<S: Spec> {
    log: Rc<RefCell<Log<S>>>,
    /// `None` when the outcome is recorded.
    id: Option<OpId>,
    client: NodeId,
}

impl<S: Spec> fmt::Debug for Operation<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Operation").field("client", &self.client).finish_non_exhaustive()
    }
}

impl<S: Spec> Operation<S> {
    fn end(&mut self, outcome: Outcome<S::Output>) {
        let Some(id) = self.id.take() else { return };
        let (mut log, world) = (self.log.borrow_mut(), Handle::try_current());
        if let Some(world) = &world {
            log.history.tick(world.now_ns());
            let latest = world.record_count().checked_sub(1).filter(|_| matches!(outcome, Outcome::Ok(_)));
            log.answered.extend(latest.map(|record| (id.0, (self.client, record))));
        }
        let counter = log.end(self.client, id, outcome);
        if let Some(world) = world {
            world.count(counter, 1);
        }
    }

    /// It has this answer.
    pub fn returned(mut self, output: S::Output) {
        self.end(Outcome::Ok(output));
    }

    /// It certainly did not happen, and will not.
    pub fn failed(mut self) {
        self.end(Outcome::Failed);
    }
}

impl<S: Spec> Drop for Operation<S> {
    fn drop(&mut self) {
        self.end(Outcome::Unknown);
    }
}

/// The [`Operations`] of a run that are checked, whatever their specifications, for its explanation and its page.
#[derive(Default)]
pub(crate) struct KeptOperations(RefCell<Vec<ReadOperations>>);

type ReadOperations = Box<dyn Fn() -> Vec<TimedOperation>>;

impl KeptOperations {
    pub(crate) fn timed(&self) -> Vec<TimedOperation> {
        self.0.borrow().iter().flat_map(|read| read()).collect()
    }
}

impl<P: Parameters> Simulation<P> {
    /// Checks that the [`Operations`] which the workloads record are linearizable for the specification `S`.
    #[must_use]
    pub fn linearizable<S: Spec + Default + 'static>(self) -> Self {
        self.observe(|run, world| world.watch(Linearizable::<S>::of(run)))
    }
}

/// Checks the recorded [`Operations`] of a run at its end. [`Simulation::linearizable`] adds it.
pub struct Linearizable<S: Spec> {
    operations: Rc<Operations<S>>,
    spec: S,
}

impl<S: Spec> fmt::Debug for Linearizable<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Linearizable").field(&self.operations).finish()
    }
}

impl<S: Spec + Default + 'static> Linearizable<S> {
    /// Of the operations of `run`.
    pub fn of<P>(run: &Run<P>) -> Self {
        let operations: Rc<Operations<S>> = run.shared();
        let log = operations.0.clone();
        let read = move || {
            let log = log.borrow();
            TimedOperation::of_history(&log.history, &log.answered, &log.contradicting.borrow())
        };
        run.shared::<KeptOperations>().0.borrow_mut().push(Box::new(read));
        Self { operations, spec: S::default() }
    }
}

impl<S: Spec> Invariant for Linearizable<S> {
    fn name(&self) -> &'static str {
        PROPERTY
    }

    fn observe(&mut self, _view: &View<'_>, _found: &mut Findings) {}

    fn finish(&mut self, view: &View<'_>, found: &mut Findings) {
        let log = self.operations.0.borrow();
        log.judge(&self.spec, view, found, |OpId(id)| log.answered.get(id).map(|(_, record)| *record));
    }
}
