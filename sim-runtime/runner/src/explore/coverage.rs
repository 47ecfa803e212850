//! Coverage of one run, for a search: its moments, and the new states after each.
//!
//! ```text
//!   windows, points, events, records ──► moments (name, node, ordinal) ──after the step──► state ──new?──► NewCoverage
//!                                                             └──► the times of requested trace points
//! ```
//!
//! Not here: the choice of states to start from (`frontier.rs`).

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::ControlFlow;

use serde::{Deserialize, Serialize};
use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::event::Event;
use sim_runtime::node::NodeId;
use sim_runtime::observer::{RunObserver, StepView};
use sim_runtime::rng::{hash_bytes, mix};
use sim_runtime::trace::Record;
use sim_runtime::verdict::Findings;

use super::signature::Signature;

/// A moment of a run by what happens in it: "after n2's third vote grant".
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TracePoint {
    /// The name of the window that opens, of the point, of the event, or what the signature calls a record.
    pub moment: String,
    /// On which node.
    pub node: NodeId,
    /// The how many-th of that name on that node, from 1.
    pub ordinal: u64,
}

impl fmt::Display for TracePoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}'s {:?} number {}", self.node, self.moment, self.ordinal)
    }
}

/// What kind of thing is new.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum CoverageKind {
    /// A state of the system, by its signature.
    State,
    /// A protocol rule is broken, in a state in which it was not yet: no harm so far.
    NearMiss(&'static str),
    /// An assertion shows something: its place, a value, a watermark.
    Assertion(&'static str),
}

/// Something that a run shows for the first time in that run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewCoverage {
    /// Equal for what is taken to be the same.
    pub key: u64,
    /// What kind of thing.
    pub kind: CoverageKind,
    /// After which moment.
    pub anchor: TracePoint,
    /// The time of that moment.
    pub time_ns: u64,
}

/// Name of the near miss for a violation that does not count as a finding of the search.
pub(super) const VIOLATION: &str = "violation";

/// More of a run are counted and dropped.
const MOST_ITEMS: usize = 4_096;

/// What a run shows for the first time in that run.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RunCoverage {
    /// In the order of the run.
    pub items: Vec<NewCoverage>,
    /// How many items were beyond the limit, and dropped.
    pub dropped: u64,
    /// When the anchors that were asked for came; those that did not come are absent.
    pub anchors: BTreeMap<TracePoint, u64>,
    /// The run was ended by the limit of steps.
    pub pruned: bool,
}

type Name = Cow<'static, str>;

struct State {
    signature: Box<dyn Signature>,
    most_steps: u64,
    wanted: OrderedSet<TracePoint>,
    ordinals: OrderedMap<(NodeId, Name), u64>,
    fresh: Vec<(Name, NodeId)>,
    /// The latest moment: name, node, ordinal, time. An anchor is made of it only where one is wanted.
    latest: Option<(Name, NodeId, u64, u64)>,
    seen: OrderedSet<u64>,
    /// How often each premise was broken.
    premises: BTreeMap<&'static str, u64>,
    /// How many violations there are.
    failures: usize,
    coverage: RunCoverage,
}

/// Watches one run.
pub(super) struct CoverageObserver(RefCell<State>);

impl CoverageObserver {
    /// One that notes when the moments of `wanted` come, and ends the run after `most_steps`.
    pub(super) fn new(
        signature: Box<dyn Signature>,
        most_steps: u64,
        wanted: OrderedSet<TracePoint>,
    ) -> Self {
        Self(RefCell::new(State {
            signature,
            most_steps,
            wanted,
            ordinals: OrderedMap::new(),
            fresh: Vec::new(),
            latest: None,
            seen: OrderedSet::new(),
            premises: BTreeMap::new(),
            failures: 0,
            coverage: RunCoverage::default(),
        }))
    }

    /// What it has seen; once.
    pub(super) fn take(&self) -> RunCoverage {
        std::mem::take(&mut self.0.borrow_mut().coverage)
    }
}

impl RunObserver for CoverageObserver {
    fn observes_steps(&self) -> bool {
        true
    }

    fn on_moment(&self, name: &'static str, node: NodeId) {
        self.0.borrow_mut().fresh.push((Name::Borrowed(name), node));
    }

    fn on_event(&self, event: &Event) {
        let mut state = self.0.borrow_mut();
        state.signature.event(event);
        state.fresh.push((Name::Owned(event.name.clone()), event.node));
    }

    fn on_record(&self, record: &Record) {
        let mut state = self.0.borrow_mut();
        if let Some(name) = state.signature.record(record) {
            state.fresh.push((Name::Borrowed(name), record.node));
        }
    }

    fn on_step(&self, world: &StepView<'_>) -> ControlFlow<()> {
        let mut state = self.0.borrow_mut();
        state.look(world);
        if world.steps() < state.most_steps {
            return ControlFlow::Continue(());
        }
        state.coverage.pruned = true;
        ControlFlow::Break(())
    }
}

impl State {
    /// Notes what is new since the step before.
    fn look(&mut self, world: &StepView<'_>) {
        let had_moments = self.note_moments(world.now_ns());
        let news = world.take_assertion_steps();
        let broken = self.newly_broken(&world.findings());
        if !had_moments && news.is_empty() && broken.is_empty() {
            return;
        }
        for (site, number) in news {
            let place = hash_bytes(hash_bytes(2, site.module.as_bytes()), site.message.as_bytes());
            self.sight(mix(place, number), || CoverageKind::Assertion(site.message));
        }
        let now = self.signature.state(world);
        for name in broken {
            // A premise that is broken in another state can have other consequences.
            self.sight(mix(hash_bytes(1, name.as_bytes()), now), || CoverageKind::NearMiss(name));
        }
        let broken_so_far = self.premises.keys().fold(0, |all, name| hash_bytes(all, name.as_bytes()));
        self.sight(mix(now, broken_so_far), || CoverageKind::State);
    }

    fn note_moments(&mut self, now_ns: u64) -> bool {
        let mut fresh = std::mem::take(&mut self.fresh);
        let had_moments = !fresh.is_empty();
        for (name, node) in fresh.drain(..) {
            let ordinal = self.ordinals.entry((node, name.clone())).or_default();
            *ordinal += 1;
            let ordinal = *ordinal;
            if !self.wanted.is_empty() {
                let anchor = TracePoint { moment: name.clone().into_owned(), node, ordinal };
                if self.wanted.contains(&anchor) {
                    self.coverage.anchors.insert(anchor, now_ns);
                }
            }
            self.latest = Some((name, node, ordinal, now_ns));
        }
        // Its room is used again.
        self.fresh = fresh;
        had_moments
    }

    /// The premises that were broken since the last call, and [`VIOLATION`] for a new violation.
    fn newly_broken(&mut self, findings: &Findings) -> Vec<&'static str> {
        let mut broken = Vec::new();
        if findings.failures.len() > self.failures {
            self.failures = findings.failures.len();
            broken.push(VIOLATION);
        }
        let (counts, total) = (&findings.premise, |counts: &BTreeMap<_, u64>| counts.values().sum::<u64>());
        if total(counts) > total(&self.premises) {
            let known = std::mem::replace(&mut self.premises, counts.clone());
            let is_new = |(name, count): &(&&'static str, &u64)| known.get(*name) != Some(*count);
            broken.extend(counts.iter().filter(is_new).map(|(name, _)| *name));
        }
        broken
    }

    fn sight(&mut self, key: u64, kind: impl FnOnce() -> CoverageKind) {
        let Some((name, node, ordinal, time_ns)) = &self.latest else { return };
        if !self.seen.insert(key) {
            return;
        }
        if self.coverage.items.len() < MOST_ITEMS {
            let anchor = TracePoint { moment: name.clone().into_owned(), node: *node, ordinal: *ordinal };
            let (time_ns, kind) = (*time_ns, kind());
            self.coverage.items.push(NewCoverage { key, kind, anchor, time_ns });
        } else {
            self.coverage.dropped += 1;
        }
    }
}
