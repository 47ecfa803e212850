//! The state of a run and its owner.
//!
//! ```text
//!   World ──owns──► Core { clock, executor (tasks, timers, nodes), conditions, trace, devices, windows }
//!   tasks, devices, harness ──hold──► Handle (a counted pointer to Core)
//! ```
//!
//! Invariants: two worlds share nothing; a `RefCell` borrow ends before an await, a wake, a drop of a future
//! or a callback (but that of a scheduler); dropping the `World` drops every task, and with them the last handles.
//! Not here: the main loop (`executor`).

use std::any::TypeId;
use std::cell::{Cell, OnceCell, RefCell};
use std::panic::Location;
use std::rc::Rc;
use std::sync::Arc;

use crate::ambient::Ambient;
use crate::assert::Sites;
use crate::backend::Backend;
use crate::blocking::Blocking;
use crate::cancel::Cancellations;
use crate::check::RunChecks;
use crate::condition::Conditions;
use crate::decision::{self, DecisionKind, DecisionLog};
use crate::device::{AnyDevice, DEVICES};
use crate::event::Events;
use crate::executor::{Contests, ExecutorState, Holds};
use crate::frames::with_slashes;
pub use crate::handle::Handle;
use crate::interim::Interim;
use crate::invariant::Invariant;
use crate::monitor::RunMonitor;
use crate::node::{Node, Owner};
use crate::notes::Embedded;
use crate::observer::{RunContext, RunObserver, tell};
pub use crate::options::Options;
use crate::probe::Windows;
use crate::refused::RefusedCalls;
use crate::rng::{Draws, Stream, hash_name, mix};
use crate::schedule::{Ranking, Schedule, Scheduler, TaskInfo};
use crate::secrets::Secrets;
use crate::status::Status;
use crate::subscriptions::Subscriptions;
use crate::tally::Tally;
use crate::task::WorldNumber;
use crate::trace::{RARE, Trace, USUAL};
use crate::verdict::Findings;
use crate::wait_reasons::NestedWaits;
use crate::waits::passive::Passive;
use crate::waits::{Examination, Hosts, Recorder};

/// The code that runs now.
#[derive(Copy, Clone)]
pub(crate) struct Current {
    pub(crate) owner: Owner,
    /// `None` for devices and the runtime.
    pub(crate) task: Option<u32>,
    pub(crate) identity: u64,
}

impl Current {
    pub(crate) const HOST: Self = Self::of(Owner::HOST);

    /// A device or the runtime, on behalf of `owner`.
    pub(crate) const fn of(owner: Owner) -> Self {
        Self { owner, task: None, identity: 0 }
    }

    #[inline]
    pub(crate) fn task(id: u32, info: TaskInfo) -> Self {
        Self { owner: info.owner, task: Some(id), identity: info.identity }
    }
}

/// Everything that changes in a run.
pub(crate) struct Core {
    pub(crate) seed: u64,
    pub(crate) options: Options,
    pub(crate) now_ns: Cell<u64>,
    /// When the run ends, or is extended.
    pub(crate) limit_ns: Cell<u64>,
    /// The steps that the run had taken when it last reached that time.
    pub(crate) steps_at_limit: Cell<u64>,
    pub(crate) work: crate::work::WorkMeter,
    pub(crate) executor: RefCell<ExecutorState>,
    pub(crate) born: Cell<u64>,
    /// See [`crate::guest::note_pass`].
    pub(crate) has_passed_test: Cell<bool>,
    /// See [`crate::switches::note_threads_in_turns`].
    pub(crate) has_threads_in_turns: Cell<bool>,
    /// The number of the latest spawn that no task has made, as of a node's main task; see `next_in_bucket`.
    pub(crate) spawn_outside_tasks: Cell<u64>,
    /// The main task. The run ends with it.
    pub(crate) main: Cell<Option<u32>>,
    last_place: Cell<(Option<&'static Location<'static>>, u64)>,
    pub(crate) roles_taken: Cell<u64>,
    pub(crate) current: Cell<Current>,
    /// An incarnation that is known to be alive, in one word: that of the task which was polled last, until some node goes
    /// down. Most handles that ask are in its hands.
    pub(crate) alive: Cell<u64>,
    /// Invariants are looking: nothing may be appended.
    pub(crate) observing: Cell<bool>,
    pub(crate) nested_waits: NestedWaits,
    /// The rate of some node's clock has changed during the run.
    pub(crate) rates_changed: Cell<bool>,
    pub(crate) draws: Draws,
    pub(crate) observer: Option<Rc<dyn RunObserver>>,
    /// For a watchdog.
    pub(crate) progress: Option<Arc<RunMonitor>>,
    pub(crate) ambient: Ambient,
    pub(crate) blocking: Blocking,
    pub(crate) conditions: Conditions,
    pub(crate) cancellations: Cancellations,
    pub(crate) fail_points: crate::fail_point::FailPoints,
    pub(crate) tokio_queues: RefCell<Vec<crate::tokio_order::Queue>>,
    pub(crate) freedoms: crate::freedom::Grants,
    pub(crate) survived_panics: RefCell<Vec<crate::details::Panic>>,
    pub(crate) decisions: Option<DecisionLog>,
    /// Only an examined run has it.
    pub(crate) waits: Option<Box<RefCell<Recorder>>>,
    /// Only a passive run has it.
    pub(crate) passive: Option<Box<Passive>>,
    pub(crate) hosts: RefCell<Hosts>,
    pub(crate) trace: RefCell<Trace>,
    pub(crate) events: RefCell<Events>,
    pub(crate) subscriptions: RefCell<Subscriptions>,
    pub(crate) checks: RefCell<RunChecks>,
    pub(crate) waiting_loops: OnceCell<crate::waiting_loops::LoopsOfRun>,
    pub(crate) windows: RefCell<Windows>,
    pub(crate) counters: RefCell<Tally>,
    pub(crate) secrets: RefCell<Secrets>,
    /// Those of the secrets that no server has issued.
    pub(crate) given_secrets: RefCell<Secrets>,
    pub(crate) embedded: RefCell<Embedded>,
    /// See [`Details::has_lacked_world`](crate::details::Details::has_lacked_world).
    pub(crate) has_lacked_world: Cell<bool>,
    pub(crate) refused: RefCell<RefusedCalls>,
    pub(crate) status: Status,
    pub(crate) interim: Interim,
    pub(crate) holds: Holds,
    /// What happened at the assertions.
    pub(crate) sites: RefCell<Sites>,
    pub(crate) findings: RefCell<Findings>,
    /// Set when the run must end before its main task does.
    pub(crate) ended: Cell<bool>,
    /// Set when the executor has to look at something that is not looked at after every step.
    pub(crate) attention: Cell<bool>,
    pub(crate) devices: [OnceCell<(TypeId, Rc<dyn AnyDevice>)>; DEVICES],
    pub(crate) number: WorldNumber,
    pub(crate) backend: Backend,
}

impl Core {
    /// A hash of a line of code. The last one is remembered, as tasks without a name are started in loops.
    #[inline]
    pub(crate) fn hash_of_place(&self, place: &'static Location<'static>) -> u64 {
        let (known, hash) = self.last_place.get();
        if known.is_some_and(|known| std::ptr::eq(known, place)) {
            return hash;
        }
        let hash = mix(
            hash_name(&with_slashes(place.file())),
            u64::from(place.line()) << 32 | u64::from(place.column()),
        );
        self.last_place.set((Some(place), hash));
        hash
    }

    /// The run must end before its main task does.
    pub(crate) fn end(&self) {
        self.ended.set(true);
        self.attention.set(true);
    }
}

/// The owner of one run.
pub struct World {
    pub(crate) handle: Handle,
    /// Each with its name, which every look needs.
    pub(crate) invariants: Vec<(&'static str, Box<dyn Invariant>)>,
    /// So many at the end of that list are asked only about their own records.
    pub(crate) rare_invariants: usize,
    pub(crate) inspector: Option<crate::executor::Inspector>,
    pub(crate) steps: u64,
    /// The last step that the current window of virtual time allows, and the end of that window.
    pub(crate) window_last_step: u64,
    pub(crate) window_ends_ns: u64,
    /// How often it has moved, modulo 2^32.
    pub(crate) instants: u32,
}

impl World {
    /// A world in which nothing has happened. Everything in it follows from `seed` and `options`. Nobody observes it: a
    /// scenario makes its world with [`RunContext::world`].
    pub fn new(seed: u64, options: Options) -> Self {
        Self::in_context(seed, options, &RunContext::default())
    }

    pub(crate) fn in_context(seed: u64, options: Options, context: &RunContext) -> Self {
        let observer = context.observer.clone();
        tell(observer.as_ref(), |observer| observer.on_stream(seed, format_args!("the host's")));
        let has_assertion_steps = observer.as_ref().is_some_and(|observer| observer.observes_steps());
        let draws = Draws::observed_by(observer.clone());
        let ambient = Ambient::new(options.ambient, context.host.clone());
        let host = {
            let mut host =
                Node::new("host".to_owned(), None, Location::caller(), Stream::new(seed, draws.clone()));
            (host.incarnation, host.up) = (1, true);
            host
        };
        let window_last_step = options.steps_in_window.into();
        let order = decision::pins(DecisionKind::Order, &options.overrides);
        let schedule = if order.is_some() { Schedule::Fifo } else { options.schedule };
        let contests = Contests::new(order.filter(|pins| !pins.is_empty()), context.decisions.clone());
        let (waits, passive) = context.examination.as_ref().map(Examination::parts).unwrap_or_default();
        let core = Core {
            seed,
            now_ns: Cell::new(0),
            limit_ns: Cell::new(options.limit_ns),
            executor: RefCell::new(ExecutorState::new(Ranking::new(schedule, seed), contests, host)),
            steps_at_limit: Cell::new(0),
            work: Default::default(),
            born: Cell::new(0),
            has_passed_test: Cell::new(false),
            has_threads_in_turns: Cell::new(false),
            spawn_outside_tasks: Cell::new(0),
            main: Cell::new(None),
            last_place: Cell::new((None, 0)),
            roles_taken: Cell::new(0),
            current: Cell::new(Current::HOST),
            alive: Cell::new(Owner::NOBODY),
            observing: Cell::new(false),
            nested_waits: NestedWaits::default(),
            conditions: Conditions::new(seed, options.overrides.clone(), draws.clone()),
            cancellations: Cancellations::new(&options.overrides),
            fail_points: crate::fail_point::FailPoints::new(&options),
            freedoms: crate::freedom::Grants::new(&options.overrides),
            tokio_queues: RefCell::default(),
            survived_panics: RefCell::default(),
            decisions: context.decisions.clone(),
            waits,
            passive,
            hosts: RefCell::default(),
            rates_changed: Cell::new(false),
            draws,
            observer,
            progress: context.progress.clone(),
            ambient,
            blocking: Blocking::default(),
            trace: RefCell::new(Trace::new(options.keep_trace)),
            events: RefCell::default(),
            subscriptions: RefCell::default(),
            checks: RefCell::default(),
            waiting_loops: OnceCell::new(),
            windows: RefCell::default(),
            counters: RefCell::default(),
            secrets: RefCell::default(),
            given_secrets: RefCell::default(),
            embedded: RefCell::default(),
            has_lacked_world: Cell::new(false),
            refused: RefCell::default(),
            status: Status::default(),
            interim: Interim::default(),
            holds: Holds::default(),
            sites: RefCell::new(Sites::new(has_assertion_steps)),
            findings: RefCell::default(),
            ended: Cell::new(false),
            attention: Cell::new(false),
            devices: Default::default(),
            number: WorldNumber::next(),
            backend: Backend::default(),
            options,
        };
        Self {
            handle: Handle { core: Rc::new(core) },
            invariants: Vec::new(),
            rare_invariants: 0,
            inspector: None,
            steps: 0,
            window_last_step,
            window_ends_ns: 0,
            instants: 0,
        }
    }

    /// A handle to it.
    pub fn handle(&self) -> Handle {
        self.handle.clone()
    }

    /// Has `invariant` look at the trace after every step.
    pub fn watch(&mut self, invariant: impl Invariant + 'static) {
        let place = self.invariants.len() - self.rare_invariants;
        if let Some(name) = invariant.check_name() {
            self.handle.declare_invariant(place, &name);
        }

        let concerns = |kind| invariant.concerns(kind);
        self.handle.core.subscriptions.borrow_mut().add_records(place, invariant.name(), concerns);
        self.attach(invariant);
    }
}

#[doc(hidden)]
impl World {
    /// The same for an observer of the harness, which may look for records in vain, and is not listed among the checks.
    pub fn attach(&mut self, observer: impl Invariant + 'static) {
        self.handle.core.trace.borrow_mut().look_at(USUAL, |kind| observer.concerns(kind));
        self.invariants
            .insert(self.invariants.len() - self.rare_invariants, (observer.name(), Box::new(observer)));
    }

    /// [`World::attach`] for one that is called only with records that concern it, and not at the end.
    pub fn watch_rare(&mut self, observer: impl Invariant + 'static) {
        self.handle.core.trace.borrow_mut().look_at(RARE, |kind| observer.concerns(kind));
        self.invariants.push((observer.name(), Box::new(observer)));
        self.rare_invariants += 1;
    }

    /// Uses a scheduler of the caller's own instead of the one in the options.
    pub fn schedule_with(&mut self, scheduler: impl Scheduler + 'static) {
        let ranking = Ranking::Custom(Box::new(scheduler));
        let before = std::mem::replace(&mut self.handle.core.executor.borrow_mut().ranking, ranking);
        // Outside the borrow: what it holds may call the world.
        drop(before);
    }
}
