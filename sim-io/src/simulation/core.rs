//! [`Core`]: a program under test without the type of its parameters.
//!
//! ```text
//!   Simulation<P> ──wraps each closure when it is given──► Core ──► play, reduce, sweep, stories, commands
//! ```
//!
//! All code that draws, runs, shrinks or explains works on a `Core`, so it is compiled once, in its own crate, and not again for
//! each program. The closures convert configurations and handles back to the program's type.
//!
//! Not here: the methods of `Core`, which are in the files of their topics.

use std::collections::BTreeMap;
use std::panic::Location;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use sim_ordered::OrderedSet;
use sim_runner::explore::{General, Signature};
use sim_runner::known::KnownFailures;
use sim_runtime::verdict::Failure;
use sim_runtime::waiting_loops::FoundLoops;
use sim_runtime::{NodeId, World};
use sim_world::nemesis::Pacing;

use super::attempts::Attempts;
use super::costs::DrawCalm;
use super::custom_fault::Definitions;
use super::rules::Rules;
use super::scripts::HostScript;
use super::stored::StoredForm;
use super::throughput::ThroughputCheck;
use super::{
    AnyParameters, CoreConfig, CoreNode, CoreRun, CoreTimeline, Phase, Probes, Recorded, SimulationConfig,
    check, lasting,
};
use crate::diagnoser::{Diagnoser, ThreadCheck};
use crate::draw::Choices;
use crate::story::{Cause, Framing, Reads, Story, Tape};

/// A finished run of a [`Core`].
pub type CoreRecorded = Recorded<AnyParameters>;

/// The main future of a node, for each boot; its output is the error that it ended with.
pub(super) type Program = Arc<dyn Fn(CoreNode) -> LocalBoxFuture<'static, Option<String>> + Send + Sync>;
pub(super) type PhaseHook = Arc<dyn Fn(&CoreRun, Phase) + Send + Sync>;
pub(super) type Distance = Arc<dyn Fn(&CoreRun) -> (u64, u64) + Send + Sync>;
pub(super) type Readiness = Arc<dyn Fn(CoreRun) -> LocalBoxFuture<'static, ()> + Send + Sync>;
pub(super) type Pacer = Arc<dyn Fn(&CoreRun) -> Pacing + Send + Sync>;
pub(super) type Quorum = Arc<dyn Fn(&CoreRun, &[NodeId]) -> bool + Send + Sync>;
pub(super) type TellState = fn(&[NodeId], &Tape, &Failure) -> Vec<String>;
type Observer = Arc<dyn Fn(&CoreRun, &mut World) + Send + Sync>;
type Check = Arc<dyn Fn(&CoreTimeline) -> Result<(), String> + Send + Sync>;
type NodeNames = Arc<dyn Fn(&CoreConfig) -> BTreeMap<NodeId, String> + Send + Sync>;
/// Gives the run back, because it has to own it to change its type.
pub(super) type ReadRun<T> = Arc<dyn Fn(CoreRecorded) -> (CoreRecorded, T) + Send + Sync>;

/// What a [`Simulation`](super::Simulation) consists of. The methods of that type describe the fields.
#[derive(Clone)]
#[doc(hidden)]
pub struct Core {
    pub(super) name: &'static str,
    pub(super) process: Program,
    pub(super) workload: Program,
    pub(super) places: Places,
    pub(super) observers: Vec<Observer>,
    pub(super) scripts: Vec<HostScript>,
    pub(super) phase_hook: Option<PhaseHook>,
    pub(super) distance: Option<Distance>,
    pub(super) readiness: Option<Readiness>,
    pub(super) last_check_of_facts: Option<Readiness>,
    pub(super) pacing: Option<Pacer>,
    pub(super) quorum: Quorum,
    pub(super) throughput: Option<ThroughputCheck>,
    pub(super) draw_calm: Option<DrawCalm>,
    /// Whether the timelines of its seeds are their calm runs.
    pub(super) is_calm: bool,
    /// Crates whose assertions are the program's.
    pub(super) asserting: OrderedSet<&'static str>,
    /// The crates of the test that runs it. Their fail points are the program's too.
    pub(super) crates_of_test: Vec<&'static str>,
    pub(super) config: CoreConfig,
    pub(super) choices: Choices,
    pub(crate) custom_faults: Definitions,
    pub(super) probes: Option<Arc<Probes<AnyParameters>>>,
    pub(super) signature: fn() -> Box<dyn Signature>,
    pub(super) reads: Option<Reads>,
    pub(super) framing: Option<Framing>,
    pub(super) story: Option<ReadRun<Story>>,
    pub(super) find_cause: Option<ReadRun<Option<Cause>>>,
    pub(super) tell_state: Option<TellState>,
    pub(super) node_names: Option<NodeNames>,
    pub(super) check: Check,
    pub(super) further_checks: Vec<Check>,
    pub(super) known: KnownFailures,
    pub(super) panic_ends_run: bool,
    pub(super) rules: Rules,
    /// Whether a run takes seconds.
    pub(super) is_costly: bool,
    pub(super) attempts: Option<Arc<dyn Attempts>>,
    /// Whether it runs as a Rust test, which has no report in which to list the faults that never struck.
    pub(super) is_test: bool,
    pub(super) enabled_faults: Option<Vec<String>>,
    /// Since the Unix epoch.
    pub(super) start_time: Option<Duration>,
    pub(super) shutdown_grace: Option<Duration>,
    pub(super) thread_check: Option<Arc<dyn ThreadCheck>>,
    pub(super) stored_form: Option<StoredForm>,
    found_loops: FoundLoops,
}

/// Where processes and workloads were given, for reports.
#[derive(Copy, Clone)]
pub(super) struct Places {
    pub processes: &'static Location<'static>,
    pub workloads: &'static Location<'static>,
}

impl Core {
    #[track_caller]
    pub(super) fn new(name: &'static str, parameters: AnyParameters) -> Self {
        let nothing: Program = Arc::new(|_| async { None }.boxed_local());
        Self {
            name,
            process: nothing.clone(),
            workload: nothing,
            places: Places { processes: Location::caller(), workloads: Location::caller() },
            observers: Vec::new(),
            scripts: Vec::new(),
            phase_hook: None,
            distance: None,
            readiness: None,
            last_check_of_facts: None,
            pacing: None,
            quorum: Arc::new(lasting::majority),
            throughput: None,
            draw_calm: None,
            is_calm: false,
            asserting: OrderedSet::new(),
            crates_of_test: Vec::new(),
            config: SimulationConfig::new(parameters),
            choices: Choices::default(),
            custom_faults: Definitions::default(),
            probes: None,
            signature: || Box::new(General::default()),
            reads: None,
            framing: None,
            story: None,
            find_cause: None,
            tell_state: None,
            node_names: None,
            check: Arc::new(|timeline| check::values(timeline, None)),
            further_checks: Vec::new(),
            known: KnownFailures::default(),
            panic_ends_run: true,
            rules: Rules::default(),
            is_costly: false,
            attempts: None,
            is_test: false,
            enabled_faults: None,
            start_time: None,
            shutdown_grace: None,
            thread_check: Diagnoser::thread_check(),
            stored_form: None,
            found_loops: FoundLoops::default(),
        }
    }

    /// Returns the loops without a system call that its runs have found, or have been given by a timeline file.
    pub fn found_loops(&self) -> &FoundLoops {
        &self.found_loops
    }

    /// The same simulation, which also calls `observe` before each of its runs.
    #[must_use]
    pub fn with_observer(&self, observe: impl Fn(&mut World) + Send + Sync + 'static) -> Self {
        let mut observed = self.clone();
        observed.observers.push(Arc::new(move |_, world| observe(world)));
        observed
    }

    /// The same simulation, whose factories get the nodes that `change` returns.
    #[must_use]
    pub fn with_changed_nodes(
        &self,
        change: impl Fn(CoreNode) -> CoreNode + Copy + Send + Sync + 'static,
    ) -> Self {
        let changed = |program: Program| -> Program { Arc::new(move |node| program(change(node))) };
        Self {
            process: changed(self.process.clone()),
            workload: changed(self.workload.clone()),
            ..self.clone()
        }
    }

    /// The test is about to run it, and may have started further threads since it gave it its nodes.
    pub(super) fn note_threads_of_caller(&self) {
        if let Some(check) = &self.thread_check {
            check.note_threads_of_caller();
        }
    }

    /// Its name in reports.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// The names of [`Simulation::enabled_faults`](super::Simulation::enabled_faults).
    pub fn enabled_faults(&self) -> Option<&[String]> {
        self.enabled_faults.as_deref()
    }

    /// Gives the parameters of a timeline from a file the program's type, and reads those that it has as faults.
    ///
    /// # Errors
    /// If they do not fit that type.
    pub fn decode(&self, timeline: &mut CoreTimeline) -> serde_json::Result<()> {
        timeline.config.parameters.decode_like(&self.config.parameters)?;
        if let Some(form) = &self.stored_form {
            *timeline = (form.read)(timeline);
        }
        Ok(())
    }

    /// The timeline as a file has it: the inverse of [`Core::decode`].
    pub fn encoded(&self, timeline: &CoreTimeline) -> CoreTimeline {
        self.stored_form.as_ref().map_or_else(|| timeline.clone(), |form| (form.write)(timeline))
    }

    /// Checks a timeline from a file, after [`Core::decode`].
    ///
    /// # Errors
    /// The first invalid value, in a sentence.
    pub fn check(&self, timeline: &CoreTimeline) -> Result<(), String> {
        (self.check)(timeline)?;
        self.further_checks.iter().try_for_each(|check| check(timeline))?;
        sim_runtime::decision::check_fail_points(&timeline.overrides)?;
        check::custom_faults(timeline, &self.custom_faults.table)
    }

    pub(super) fn set_config(&mut self, config: CoreConfig) {
        let was_none = self.config.faults.is_none();
        self.config = config;
        if self.config.faults.is_none() != was_none {
            self.follow_faults();
        }
    }

    /// Switches custom faults and fail points on or off with the built-in faults.
    pub(super) fn follow_faults(&mut self) {
        self.choices.refuses_faults = self.config.faults.is_none();
        self.custom_faults.set_enabled(!self.choices.refuses_faults);
    }
}
