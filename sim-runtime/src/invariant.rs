//! Invariants: properties that are checked after every step.
//!
//! ```text
//!   step ──records──► View ──► Invariant::observe ──► Findings
//! ```
//!
//! An invariant keeps its own state and reads only new records, so a check costs the same after an hour as after a second.
//! It may query devices and must not change anything. It reports through [`Findings`]. Its `tracing` events are not
//! captured, and a panic in it ends the run as `crash`.

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

use crate::check::CheckHandle;
use crate::device::{Device, DeviceApi};
use crate::event::{Event, Events};
use crate::handle::Handle;
use crate::node::{NodeId, Owner};
use crate::trace::{Kind, Record, Trace};
use crate::verdict::{Failure, Findings};
use crate::words::panic_message;
use crate::world::World;

/// A property that is checked after every step which left records.
pub trait Invariant {
    /// Its name in reports.
    fn name(&self) -> &'static str;

    /// The name of its check in a world that [watches](World::watch) it. `None` if it declares its checks itself, or has none.
    #[doc(hidden)]
    fn check_name(&self) -> Option<String> {
        Some(self.name().to_owned())
    }

    /// Whether it looks at records of this kind. Steps that leave none which any invariant looks at are not shown
    /// to anybody by themselves: their records come with those of the next step that is. Asked once for each kind
    /// below [`crate::trace::OPEN_KINDS`], when the invariant is registered; kinds from there on are always of concern.
    fn concerns(&self, kind: Kind) -> bool {
        let _ = kind;
        true
    }

    /// Looks at what is new: [`View::fresh`], [`View::since`].
    fn observe(&mut self, view: &View<'_>, found: &mut Findings);

    /// The run has reached its time limit ([`Options::limit_ns`](crate::Options::limit_ns)) and its main task has not
    /// ended. The first invariant that returns something decides; without one the run is stuck.
    fn at_limit(&mut self, view: &View<'_>) -> Option<AtLimit> {
        let _ = view;
        None
    }

    /// The run is over.
    fn finish(&mut self, view: &View<'_>, found: &mut Findings) {
        let _ = (view, found);
    }
}

/// What becomes of a run that has reached its time limit.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AtLimit {
    /// It goes on.
    Extend {
        /// The new limit, in global virtual time.
        until_ns: u64,
    },
    /// It ends as stuck, for this reason.
    Stuck(String),
    /// It ends undecided, for this reason.
    Undecided(String),
}

/// Where a reader of `tracing` events stands. Starts at the beginning.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub struct Cursor(u64);

/// What an invariant may look at.
pub struct View<'a> {
    handle: &'a Handle,
    trace: &'a Trace,
    events: &'a Events,
    /// The place in the world and the name of the invariant that looks.
    viewer: Cell<(usize, &'static str)>,
    /// Names of events that were asked for, in a run that keeps its trace.
    asked: RefCell<Vec<String>>,
}

impl<'a> View<'a> {
    pub(crate) fn new(handle: &'a Handle, trace: &'a Trace, events: &'a Events) -> Self {
        Self { handle, trace, events, viewer: Cell::new((0, "")), asked: RefCell::default() }
    }

    #[inline]
    pub(crate) fn show_to(&self, place: usize, invariant: &'static str) {
        self.viewer.set((place, invariant));
    }

    /// The check of the invariant that looks. If the invariant reports nothing there, its evidence is what it was shown.
    pub fn own_check(&self) -> CheckHandle {
        let (place, name) = self.viewer.get();
        self.handle.check_of_invariant(place).unwrap_or_else(|| self.check(name))
    }

    /// Assigns new failures to the check of the invariant at `place`, which has found them.
    #[cold]
    fn assign(&self, place: usize, failures: &[Failure]) {
        if let Some(check) = self.handle.check_of_invariant(place) {
            failures.iter().for_each(|failure| check.reports(&failure.property));
        }
    }

    /// Attributes the failures from `first` on to the events that were asked for since the last call.
    #[cold]
    fn note_asked(&self, first: usize, findings: &mut Findings) {
        let names = self.asked.take();
        if !names.is_empty() {
            findings.found_by(first, &names);
        }
    }

    /// The records that are new since the last look: those of the last step, and of earlier ones that concerned
    /// nobody.
    #[inline]
    pub fn fresh(&self) -> &'a [Record] {
        self.trace.fresh().1
    }

    /// The records that are still held, with the ordinal of the first: the recent past, or all of them in a
    /// run that keeps its trace.
    pub fn held(&self) -> (u64, &'a [Record]) {
        self.trace.held()
    }

    /// The `tracing` events named `name` that have come since `cursor`, which moves to the end.
    ///
    /// They are expected to occur: a test fails when an invariant never saw any of the events that it asked for. For
    /// events that must not occur there is [`View::unexpected`].
    ///
    /// # Panics
    /// When some of them are gone, in a run that keeps only the recent past: a cursor is to be moved at every look.
    /// (Without that an invariant would miss what it is there to see.)
    pub fn since<'n>(
        &self,
        name: &'n str,
        cursor: &mut Cursor,
    ) -> impl Iterator<Item = &'a Event> + use<'a, 'n> {
        let (place, invariant) = self.viewer.get();
        self.handle.core.subscriptions.borrow_mut().add(place, invariant, name);
        self.unexpected(name, cursor)
    }

    /// As [`View::since`], for events that a correct program never leaves.
    ///
    /// # Panics
    /// As [`View::since`].
    pub fn unexpected<'n>(
        &self,
        name: &'n str,
        cursor: &mut Cursor,
    ) -> impl Iterator<Item = &'a Event> + use<'a, 'n> {
        if self.handle.core.options.keep_trace {
            self.asked.borrow_mut().push(name.to_owned());
        }
        self.events(cursor).iter().filter(move |event| event.name == name)
    }

    /// All `tracing` events that have come since `cursor`, which moves to the end.
    ///
    /// # Panics
    /// As [`View::since`].
    #[inline]
    pub fn events(&self, cursor: &mut Cursor) -> &'a [Event] {
        if cursor.0 == self.events.len() { &[] } else { self.new_events(cursor) }
    }

    fn new_events(&self, cursor: &mut Cursor) -> &'a [Event] {
        let from = std::mem::replace(&mut cursor.0, self.events.len());
        let first_held = self.events.first_held();
        assert!(
            from >= first_held,
            "a cursor stands at event {from}, and those before {first_held} are forgotten: move each cursor at every look"
        );
        self.events.since(from)
    }

    /// Global virtual time.
    #[inline]
    pub fn now_ns(&self) -> u64 {
        self.handle.now_ns()
    }

    /// The monotonic clock of a node: nanoseconds since its boot, with its drift.
    pub fn clock_ns(&self, node: NodeId) -> u64 {
        self.handle.local_ns(node)
    }

    /// The world's device of type `D`, to look at.
    pub fn device<D: Device>(&self) -> Rc<D> {
        self.handle.device()
    }

    /// Counts something for the coverage table; see [`Handle::count`].
    pub fn count(&self, name: &'static str, n: u64) {
        self.handle.count(name, n);
    }

    /// Whether the node is up.
    pub fn is_up(&self, node: NodeId) -> bool {
        self.handle.is_up(node)
    }

    /// How many nodes there are, the host included.
    pub fn node_count(&self) -> u16 {
        self.handle.node_count()
    }
}

#[doc(hidden)]
impl<'a> View<'a> {
    /// See [`Handle::check`].
    pub fn check(&self, name: &str) -> CheckHandle {
        self.handle.check(name)
    }

    /// The ordinal of the first of [`View::fresh`].
    #[inline]
    pub fn first_fresh(&self) -> u64 {
        self.trace.fresh().0
    }

    /// The digest of all records so far.
    pub fn behaviour(&self) -> u64 {
        self.trace.digest()
    }

    /// Whether all nodes for whose end the run waits have ended: the workloads of a simulation.
    pub fn has_finished(&self) -> bool {
        let executor = self.handle.core.executor.borrow();
        !executor.nodes.iter().any(|node| node.is_expected_to_end && node.up)
    }

    /// Whether that incarnation is alive.
    pub fn is_live(&self, owner: Owner) -> bool {
        self.handle.is_live(owner)
    }
}

impl World {
    #[inline(never)]
    pub(crate) fn observe(&mut self) {
        let upto = self.handle.core.trace.borrow().len();
        self.ask_invariants(|invariant, view, findings| invariant.observe(view, findings));
        let core = &self.handle.core;
        if !core.findings.borrow().passed.is_empty() {
            self.handle.pass_moments_of_invariants();
        }
        core.trace.borrow_mut().mark_seen(upto);
        core.events.borrow_mut().forget_distant(core.options.keep_trace);
    }

    /// Asks each invariant. One that panics is a finding, and none is asked any more.
    #[inline]
    pub(crate) fn ask_invariants(
        &mut self,
        mut ask: impl FnMut(&mut dyn Invariant, &View<'_>, &mut Findings),
    ) {
        let core = &*self.handle.core;
        let keeps_trace = core.options.keep_trace;
        let mut asked = "";
        let panicked = {
            let trace = core.trace.borrow();
            let events = core.events.borrow();
            let mut findings = core.findings.borrow_mut();
            let view = View::new(&self.handle, &trace, &events);
            findings.at(core.now_ns.get(), trace.len());
            core.observing.set(true);
            let asking = catch_unwind(AssertUnwindSafe(|| {
                let count = self.invariants.len() - if trace.has_rare() { 0 } else { self.rare_invariants };
                for (place, (name, invariant)) in self.invariants[..count].iter_mut().enumerate() {
                    asked = name;
                    view.show_to(place, asked);
                    let known = findings.failures.len();
                    ask(&mut **invariant, &view, &mut findings);
                    if findings.failures.len() > known {
                        view.assign(place, &findings.failures[known..]);
                    }
                    if keeps_trace {
                        view.note_asked(known, &mut findings);
                    }
                }
            }));
            core.observing.set(false);
            asking.err()
        };
        self.handle.complain_of_postponed();
        if let Some(payload) = panicked {
            self.handle.note_panic(&format!("in invariant {asked:?}: {}", panic_message(&*payload)));
            self.handle.core.end();
            self.drop_invariants();
        }
    }
}
