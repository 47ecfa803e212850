//! Observers of a run, and the context that passes them to its world.
//!
//! ```text
//!   starter of a run ──RunContext──► scenario ──RunContext::world──► World ──on_record, on_poll, ..──► RunObserver
//! ```
//!
//! Invariants: an observer may end a run early ([`RunObserver::on_step`]) or continue it in another way (`continuation.rs`).
//! It changes nothing else, so digests do not depend on it. Without an observer each hook costs one branch.
//! Not here: the observers themselves (crate `sim-runner`).

use std::cell::{Cell, Ref};
use std::fmt;
use std::ops::ControlFlow;
use std::panic::Location;
use std::rc::Rc;
use std::sync::Arc;

use crate::ambient::{HostCall, HostVariation};
use crate::assert::Site;
use crate::decision::DecisionLog;
use crate::device::DeviceId;
use crate::event::Event;
use crate::handle::Handle;
use crate::interim::InterimListener;
use crate::monitor::RunMonitor;
use crate::node::{NodeId, NodeSnapshot, Owner};
use crate::options::Options;
use crate::remark::{Remark, Topic};
use crate::task::TaskTable;
use crate::timer::TimerAction;
use crate::trace::Record;
use crate::verdict::Findings;
use crate::waits::Examination;
use crate::world::{Core, World};

/// Watches a run. Every method does nothing by default.
///
/// Methods are called while the world's state is in use: they must not call the world.
pub trait RunObserver {
    /// Whether [`RunObserver::on_step`] is called.
    fn observes_steps(&self) -> bool {
        false
    }

    /// The world took a step, and the invariants have seen its records. `Break` ends the run.
    fn on_step(&self, world: &StepView<'_>) -> ControlFlow<()> {
        let _ = world;
        ControlFlow::Continue(())
    }

    /// The number of the rerun that begins after so many steps, if one does. Only an observer of steps is asked.
    fn continuation(&self, steps: u64) -> Option<u64> {
        let _ = steps;
        None
    }

    /// A task starts in `slot`, which is its own until it ends.
    fn on_spawn(&self, slot: u32, task: SpawnedTask) {
        let _ = (slot, task);
    }

    /// The task in `slot` is woken.
    fn on_wake(&self, slot: u32) {
        let _ = slot;
    }

    /// The task in `slot` is polled.
    fn on_poll(&self, slot: u32) {
        let _ = slot;
    }

    /// The poll has ended.
    fn on_idle(&self) {}

    /// The task in `slot`, if it is known, waits until `deadline_ns`.
    fn on_sleep(&self, deadline_ns: u64, slot: Option<u32>) {
        let _ = (deadline_ns, slot);
    }

    /// A future of the task that runs has to wait.
    fn on_wait(&self, reason: &'static str) {
        let _ = reason;
    }

    /// A timer fires that was due at `deadline_ns`.
    fn on_timer(&self, deadline_ns: u64, timer: FiredTimer) {
        let _ = (deadline_ns, timer);
    }

    /// The random stream `id` has this name.
    fn on_stream(&self, id: u64, name: fmt::Arguments<'_>) {
        let _ = (id, name);
    }

    /// A number is drawn from the random stream `id`.
    fn on_draw(&self, id: u64, value: u64) {
        let _ = (id, value);
    }

    /// A condition is read.
    fn on_condition(&self, condition: ConditionRead) {
        let _ = condition;
    }

    /// A record is appended to the trace.
    fn on_record(&self, record: &Record) {
        let _ = record;
    }

    /// A `tracing` event was captured; its record came just before.
    fn on_event(&self, event: &Event) {
        let _ = event;
    }

    /// A window opens on `node`, or a point is passed there.
    fn on_moment(&self, name: &'static str, node: NodeId) {
        let _ = (name, node);
    }

    /// Simulated code calls the operating system. `argument` is the name of the file or variable, if there is one.
    /// Returns whether the answer must be free of [`HostVariation`].
    fn on_host_call(&self, call: HostCall, argument: &[u8]) -> bool {
        let _ = (call, argument);
        false
    }

    /// The task that is being polled starts a node process.
    fn on_external_program(&self) {}

    /// The run has this result, beside records and verdict; see [`Handle::note_output`].
    fn on_output(&self, name: &str, text: &dyn Fn() -> String) {
        let _ = (name, text);
    }

    /// Whether [`RunObserver::on_remark`] is called for this node and topic.
    fn keeps_remarks(&self, node: NodeId, topic: Topic) -> bool {
        let _ = (node, topic);
        false
    }

    /// A fact for the log of the run.
    fn on_remark(&self, remark: Remark) {
        let _ = remark;
    }
}

/// A task that starts.
#[derive(Copy, Clone, Debug)]
pub struct SpawnedTask {
    /// The incarnation that it belongs to.
    pub owner: Owner,
    /// Its name; may be empty.
    pub name: &'static str,
    /// Tells tasks of one name apart.
    pub key: u64,
    /// The line that spawned it.
    pub place: &'static Location<'static>,
}

/// What a timer does.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum FiredTimer {
    /// Wakes the task in this slot; `None` if it wakes one of several futures of a task.
    Wake(Option<u32>),
    /// Calls a device with a token.
    Device(DeviceId, u64),
    /// Releases the held wakes of a node.
    Release(NodeId),
}

impl FiredTimer {
    pub(crate) fn new(action: &TimerAction, tasks: &TaskTable) -> Self {
        match action {
            TimerAction::Wake(waker) => {
                let task = tasks.iter().find(|(_, task)| task.waker.will_wake(waker));
                Self::Wake(task.map(|(id, _)| id as u32))
            }
            TimerAction::WakeTask(key) => {
                let task = tasks.get(key.id as usize).filter(|task| task.born == key.born);
                Self::Wake(task.map(|_| key.id))
            }
            TimerAction::CallDevice(device, token) => Self::Device(*device, *token),
            TimerAction::ReleaseWakes(node) => Self::Release(*node),
        }
    }
}

/// A condition with the value that was read.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct ConditionRead {
    /// Its name.
    pub name: &'static str,
    /// The link, disk, node or task that it concerns.
    pub key: u64,
    /// The number of the time bucket.
    pub bucket: u64,
    /// The value.
    pub bits: u64,
}

/// The world between two steps.
pub struct StepView<'a> {
    world: &'a Handle,
    steps: u64,
}

impl<'a> StepView<'a> {
    pub(crate) fn new(world: &'a Handle, steps: u64) -> Self {
        Self { world, steps }
    }

    /// How many steps the run has taken.
    pub fn steps(&self) -> u64 {
        self.steps
    }

    /// Global virtual time.
    pub fn now_ns(&self) -> u64 {
        self.world.now_ns()
    }

    /// All nodes but the host.
    pub fn nodes(&self) -> Vec<NodeSnapshot> {
        self.world.node_snapshots()
    }

    /// What was found so far.
    pub fn findings(&self) -> Ref<'_, Findings> {
        self.world.core.findings.borrow()
    }

    /// Assertions that came further since the last call: reached or true for the first time, a new value, a new extreme.
    /// The number differs for each such step of an assertion.
    pub fn take_assertion_steps(&self) -> Vec<(&'static Site, u64)> {
        self.world.core.sites.borrow_mut().take_news()
    }
}

/// Everything that the starter of a run passes to its world.
///
/// A scenario makes its world with [`RunContext::world`]. A world made with [`World::new`] has no observer.
#[derive(Default)]
pub struct RunContext {
    pub(crate) observer: Option<Rc<dyn RunObserver>>,
    pub(crate) host: Option<HostVariation>,
    pub(crate) progress: Option<Arc<RunMonitor>>,
    pub(crate) decisions: Option<DecisionLog>,
    pub(crate) examination: Option<Examination>,
    interim_listener: Option<Rc<InterimListener>>,
    pub(crate) has_world: Cell<bool>,
}

impl RunContext {
    /// Has the steps of the run noted in `progress`, for a watchdog on another thread.
    #[must_use]
    pub fn with_progress(self, progress: Arc<RunMonitor>) -> Self {
        Self { progress: Some(progress), ..self }
    }

    /// Has the run observed.
    #[must_use]
    pub fn with_observer(self, observer: Rc<dyn RunObserver>) -> Self {
        Self { observer: Some(observer), ..self }
    }

    /// Varies the answers of the host, for a run that is compared with others of its timeline.
    #[must_use]
    pub fn with_host(self, host: HostVariation) -> Self {
        Self { host: Some(host), ..self }
    }

    /// Has the decisions of the run noted in `log`.
    #[must_use]
    pub fn with_decisions(self, log: DecisionLog) -> Self {
        Self { decisions: Some(log), ..self }
    }

    /// Has the run [examined](crate::waits).
    #[must_use]
    pub fn with_examination(self, examination: Examination) -> Self {
        Self { examination: Some(examination), ..self }
    }

    /// Asks the scenario to pass [interim reports](Handle::report_interim_to) to `listener`, with their known failures marked.
    #[must_use]
    pub fn with_interim_listener(self, listener: Rc<InterimListener>) -> Self {
        Self { interim_listener: Some(listener), ..self }
    }

    /// The listener of [`RunContext::with_interim_listener`].
    pub fn interim_listener(&self) -> Option<Rc<InterimListener>> {
        self.interim_listener.clone()
    }

    /// A world in which nothing has happened. Everything in it follows from `seed` and `options`.
    pub fn world(&self, seed: u64, options: Options) -> World {
        self.has_world.set(true);
        World::in_context(seed, options, self)
    }

    /// # Panics
    /// If no world was made in this context: then nothing was observed.
    pub fn expect_world(&self) {
        assert!(
            self.has_world.get(),
            "the scenario made no world in its `RunContext`, so nothing of the run was observed: expected \
             `context.world(seed, options)` in place of `World::new(seed, options)`"
        );
    }
}

impl fmt::Debug for RunContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RunContext").field("is_observed", &self.observer.is_some()).finish_non_exhaustive()
    }
}

impl Core {
    /// Calls the observer, if there is one.
    #[inline]
    pub(crate) fn observed(&self, call: impl FnOnce(&dyn RunObserver)) {
        tell(self.observer.as_ref(), call);
    }

    /// The observer, if it observes steps.
    #[inline]
    pub(crate) fn step_observer(&self) -> Option<&dyn RunObserver> {
        self.observer.as_deref().filter(|observer| observer.observes_steps())
    }
}

/// Calls `observer`, if there is one.
#[inline]
pub(crate) fn tell(observer: Option<&Rc<dyn RunObserver>>, call: impl FnOnce(&dyn RunObserver)) {
    /// Keeps the code of the call out of the path of runs without an observer.
    #[cold]
    #[inline(never)]
    fn called(observer: &dyn RunObserver, call: impl FnOnce(&dyn RunObserver)) {
        call(observer);
    }
    if let Some(observer) = observer {
        called(&**observer, call);
    }
}
