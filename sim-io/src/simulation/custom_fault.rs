//! [`CustomFault`]: the builder with which a program defines a fault of its own.
//!
//! Not here: drawing (`crate::draw`), applying (`crate::nemesis`) and shrinking (`crate::plan`), which are the same for all faults.

use std::fmt;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use sim_runtime::{Handle, JoinHandle, NodeId, Owner};
use sim_world::nemesis::{Actions, CustomFaults};

use super::{AnyParameters, CoreRun, Draws, LONGEST, Parameters, Run};
use crate::draw::Candidates;
use crate::nemesis::ActiveFault;
use crate::plan::{Aim, CustomKind, FaultName, Table};

type Filter<P> = Box<dyn Fn(&Run<P>, NodeId) -> bool + Send + Sync>;
type Action<P> = Box<dyn Fn(&Run<P>, &ActiveFault) + Send + Sync>;
type Task<P> = Arc<dyn Fn(Run<P>, ActiveFault) -> LocalBoxFuture<'static, ()> + Send + Sync>;
type Describe<P> = Box<dyn Fn(&Run<P>, &ActiveFault) -> String + Send + Sync>;

const GREATEST_WEIGHT: u32 = 10_000;

/// A fault that a program defines. It hits a node for an interval, and is drawn, aimed, stored, shrunk, counted and
/// explained like the built-in faults. See [the guide](crate::guide).
///
/// The program asks for it with [`FaultName::active`], or gives it actions. `P` is the type of the simulation's parameters.
///
/// ```
/// use sim_io::{CustomFault, FaultName, Simulation};
///
/// const SLOW_BACKEND: FaultName = FaultName::new("slow backend");
///
/// let slow_backend = CustomFault::new(SLOW_BACKEND).parameter("delay_ms", 1..=500);
/// let simulation = Simulation::new("shop").custom_fault(slow_backend);
/// ```
#[must_use = "a fault takes effect when it is given to `Simulation::custom_fault`"]
pub struct CustomFault<P = ()> {
    kind: CustomKind,
    filters: Vec<Filter<P>>,
    on_begin: Vec<Action<P>>,
    on_end: Vec<Action<P>>,
    tasks: Vec<Task<P>>,
    describe: Option<Describe<P>>,
    candidates: Option<Candidates>,
}

impl<P> fmt::Debug for CustomFault<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CustomFault").field("name", &self.kind.name).finish_non_exhaustive()
    }
}

impl<P> CustomFault<P> {
    /// A fault without parameters and actions. Its times, durations, aims and targets follow the simulation's
    /// [`PlanConfig`](crate::PlanConfig).
    ///
    /// # Panics
    /// If the name is empty, is longer than 64 bytes, or has control characters.
    #[track_caller]
    pub fn new(name: FaultName) -> Self {
        check_name(name.as_str());
        Self {
            kind: CustomKind::new(name),
            filters: Vec::new(),
            on_begin: Vec::new(),
            on_end: Vec::new(),
            tasks: Vec::new(),
            describe: None,
            candidates: None,
        }
    }

    /// Adds a number that is drawn uniformly for each occurrence; [`ActiveFault::value`] reads it. The start of the range is
    /// the mildest value: shrinking moves towards it.
    ///
    /// # Panics
    /// If the range is empty, the name is taken or invalid, or the fault has 16 parameters already.
    #[track_caller]
    pub fn parameter(mut self, name: impl Into<String>, range: RangeInclusive<u64>) -> Self {
        let (name, fault, most) = (name.into(), self.kind.name, CustomKind::PARAMETERS);
        let parameters = &mut self.kind.parameters;
        check_name(&name);
        assert!(!range.is_empty(), "invalid range {range:?} for `{name}` of `{fault}`: must not be empty");
        assert!(!parameters.contains_key(&name), "duplicate parameter `{name}` of `{fault}`");
        assert!(parameters.len() < most, "too many parameters of `{fault}`: at most {most} can be defined");
        parameters.insert(name, range);
        self
    }

    /// Sets how often it is drawn, in percent of the rate of the plan; 50 by default. With 0, it occurs only where a test
    /// [scripts](crate::nemesis::PlannedCustomFault) it.
    ///
    /// # Panics
    /// If that is more than 10,000.
    #[track_caller]
    pub fn weight(mut self, percent: u32) -> Self {
        let fault = self.kind.name;
        assert!(
            percent <= GREATEST_WEIGHT,
            "invalid weight {percent} of `{fault}`: must be at most {GREATEST_WEIGHT}"
        );
        self.kind.weight = percent;
        self
    }

    /// Sets how often it is due in a run on average, in place of a weight: with 0.5, once in half of the runs, and with 2, twice in
    /// each. A swarm does not vary that.
    ///
    /// # Panics
    /// If it is not between 0 and 1,000.
    #[track_caller]
    pub fn per_run(mut self, times: f64) -> Self {
        let fault = self.kind.name;
        assert!((0.0..=1e3).contains(&times), "invalid rate {times} of `{fault}`: expected 0 to 1000");
        self.kind.per_million_runs = Some((times * 1e6).round() as u64);
        self
    }

    /// Sets how long it lasts. Swarms and shrinking stay in this range, but every fault ends with the phase of faults.
    ///
    /// # Panics
    /// If the range is empty, or not between 1 µs and 12 hours.
    #[track_caller]
    pub fn lasts(mut self, range: RangeInclusive<Duration>) -> Self {
        let (least, most, fault) = (*range.start(), *range.end(), self.kind.name);
        assert!(
            [Duration::from_micros(1), least, most, LONGEST / 2].is_sorted(),
            "invalid durations {range:?} of `{fault}`: expected a rising range between 1 µs and 12 hours"
        );
        self.kind.lasts_us = Some(least.as_micros() as u64..=most.as_micros() as u64);
        self
    }

    /// Adds an aim. A fault with aims of its own always waits for one of them, and hits the node that reaches it.
    pub fn aim(mut self, aim: Aim) -> Self {
        self.kind.aims.push(aim);
        self
    }

    /// Exempts the nodes for which `may_strike` is false when the fault is due.
    pub fn only_on(mut self, may_strike: impl Fn(&Run<P>, NodeId) -> bool + Send + Sync + 'static) -> Self {
        self.filters.push(Box::new(may_strike));
        self
    }

    /// Adds an action that the host calls for each node on which the fault begins.
    pub fn on_begin(mut self, action: impl Fn(&Run<P>, &ActiveFault) + Send + Sync + 'static) -> Self {
        self.kind.has_action = true;
        self.on_begin.push(Box::new(action));
        self
    }

    /// Adds an action that the host calls for each node on which the fault ends, before the recovery at the latest.
    pub fn on_end(mut self, action: impl Fn(&Run<P>, &ActiveFault) + Send + Sync + 'static) -> Self {
        self.kind.has_action = true;
        self.on_end.push(Box::new(action));
        self
    }

    /// Adds a task that runs on each node that it hits, with its disk and its address. The task is dropped when the fault ends or
    /// the node goes down. A fault with a task exempts nodes that are down.
    pub fn task<F>(mut self, task: impl Fn(Run<P>, ActiveFault) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = ()> + 'static,
    {
        self.kind.has_action = true;
        self.tasks.push(Arc::new(move |run, fault| task(run, fault).boxed_local()));
        self.only_on(|_, node| Handle::current().is_up(node))
    }

    /// Sets the words between node and duration in explanations: "n2 *ignores its cache* for 20 ms". By default they are
    /// the name and the values.
    pub fn describe(self, phrase: impl Fn(&ActiveFault) -> String + Send + Sync + 'static) -> Self {
        self.describe_in(move |_, fault| phrase(fault))
    }

    /// [`CustomFault::describe`] for words that depend on the run.
    pub(crate) fn describe_in(
        mut self,
        phrase: impl Fn(&Run<P>, &ActiveFault) -> String + Send + Sync + 'static,
    ) -> Self {
        self.describe = Some(Box::new(phrase));
        self
    }

    /// Draws targets only among these nodes, which follow from the seed and its number of processes.
    #[doc(hidden)]
    pub fn among(mut self, candidates: impl Fn(&Draws, u16) -> Vec<NodeId> + Send + Sync + 'static) -> Self {
        self.candidates = Some(Arc::new(candidates));
        self
    }
}

impl<P: Parameters> CustomFault<P> {
    pub(super) fn erased(self) -> CustomFault<AnyParameters> {
        let Self { kind, filters, on_begin, on_end, tasks, describe, candidates } = self;
        let action = |act: Action<P>| -> Action<AnyParameters> {
            Box::new(move |run, fault| act(&run.typed(), fault))
        };
        let filter =
            |may: Filter<P>| -> Filter<AnyParameters> { Box::new(move |run, node| may(&run.typed(), node)) };
        let task =
            |task: Task<P>| -> Task<AnyParameters> { Arc::new(move |run, fault| task(run.typed(), fault)) };
        let phrase = |say: Describe<P>| -> Describe<AnyParameters> {
            Box::new(move |run, fault| say(&run.typed(), fault))
        };
        CustomFault {
            kind,
            filters: filters.into_iter().map(filter).collect(),
            on_begin: on_begin.into_iter().map(action).collect(),
            on_end: on_end.into_iter().map(action).collect(),
            tasks: tasks.into_iter().map(task).collect(),
            describe: describe.map(phrase),
            candidates,
        }
    }
}

#[track_caller]
fn check_name(name: &str) {
    let most = CustomKind::NAME_BYTES;
    assert!(
        (1..=most).contains(&name.len()) && !name.contains(char::is_control),
        "invalid name {name:?} in a custom fault: expected 1 to {most} bytes without control characters"
    );
}

/// The custom faults of a simulation.
#[derive(Clone, Default)]
pub(crate) struct Definitions {
    /// Has a custom kind for each of `faults`, in the same order.
    pub table: Table,
    /// In that order, too.
    pub candidates: Vec<Option<Candidates>>,
    faults: Vec<Arc<CustomFault<AnyParameters>>>,
}

impl Definitions {
    #[track_caller]
    pub fn add(&mut self, fault: CustomFault<AnyParameters>) {
        self.table.add(fault.kind.clone());
        self.candidates.push(fault.candidates.clone());
        self.faults.push(Arc::new(fault));
    }

    /// Sets whether the faults that are defined so far are drawn.
    pub(crate) fn set_enabled(&mut self, is_enabled: bool) {
        for (kind, fault) in self.table.custom.iter_mut().zip(&self.faults) {
            kind.weight = if is_enabled { fault.kind.weight } else { 0 };
        }
    }

    /// Makes the faults known to the world of a run.
    pub fn install(&self, world: &Handle, run: &CoreRun) {
        for fault in &self.faults {
            let actions = RunActions { definition: fault.clone(), run: run.clone() };
            world.device::<CustomFaults>().define(fault.kind.clone(), Rc::new(actions));
        }
    }
}

struct RunActions {
    definition: Arc<CustomFault<AnyParameters>>,
    run: CoreRun,
}

impl Actions for RunActions {
    fn may_strike(&self, node: NodeId) -> bool {
        self.definition.filters.iter().all(|may_strike| may_strike(&self.run, node))
    }

    fn describe(&self, fault: &ActiveFault) -> String {
        if let Some(describe) = &self.definition.describe {
            return describe(&self.run, fault);
        }
        let values: Vec<_> = fault.values.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let values = if values.is_empty() { String::new() } else { format!(" ({})", values.join(", ")) };
        format!("has the fault `{}`{values}", self.definition.kind.name)
    }

    fn begin(&self, fault: &ActiveFault) -> Box<dyn FnOnce()> {
        let (definition, run, fault) = (self.definition.clone(), self.run.clone(), fault.clone());
        definition.on_begin.iter().for_each(|action| action(&run, &fault));
        let world = Handle::current();
        let owner = Owner { node: fault.node, incarnation: world.incarnation(fault.node) };
        let spawn = |task: &Task<AnyParameters>| {
            let (task, run, fault) = (task.clone(), run.clone(), fault.clone());
            world.spawn_on(owner, "custom fault", fault.id, async move { task(run, fault).await })
        };
        let tasks: Vec<_> = definition.tasks.iter().map(spawn).collect();
        Box::new(move || {
            tasks.iter().for_each(JoinHandle::abort);
            definition.on_end.iter().for_each(|action| action(&run, &fault));
        })
    }
}
