//! Decisions: the single choices of a run that a timeline can keep or leave out.
//!
//! ```text
//!   run ──log──► Decisions ──some of them, as overrides──► Pins ──► another run, which makes only those
//! ```
//!
//! | kind | a decision | without it |
//! |---|---|---|
//! | [`DecisionKind::ScriptedFault`] | a fault that the test has asked for strikes | it is left out |
//! | [`DecisionKind::FailPoint`] | a fail point is enabled | it never fires |
//! | [`DecisionKind::Firing`] | it fires at one of its calls | it is false there |
//! | [`DecisionKind::Cancellation`] | a marked future is dropped at one of its waits | it runs to its end |
//! | [`DecisionKind::Freedom`] | tokio spends a budget, changes a waker, or takes another of its freedoms | it does what it usually does |
//! | [`DecisionKind::Order`] | a ready task waits until a task that was woken later has run | tasks run in the order of waking |
//! | [`DecisionKind::TokioOrder`] | the same among the tasks of a tokio runtime | they run in tokio's own order |
//! | [`DecisionKind::SwitchPlace`] | threads may switch at an instruction | they pass it |
//! | [`DecisionKind::Switch`] | they do so at one of its hits | the thread goes on |
//!
//! A timeline *pins* a kind with one override that disables its condition, and one more for each decision that it keeps.
//!
//! Invariants: a timeline that pins all decisions of a run repeats that run; the log changes nothing in a run.
//! Not here: the search for the few decisions that matter (`shrink/decisions.rs` in crate `sim-runner`).

mod freedoms;
mod order;
mod tokio_order;

use std::cell::RefCell;
use std::rc::Rc;

use sim_hooks::backend::crate_of;
use sim_ordered::{OrderedMap, OrderedSet};

use self::freedoms::FreedomLog;
pub(crate) use self::freedoms::TakenFreedom;
pub(crate) use self::order::OrderLog;
use self::tokio_order::TokioOrderLog;
use crate::cancel::CancellationLog;
pub use crate::cancel::MarkedWait;
use crate::condition::{Condition, Override, Set};
use crate::fail_point::{self, FailPointLog};
use crate::handle::Handle;
use crate::node::NodeId;
use crate::words::printable;

/// What a decision is about.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum DecisionKind {
    /// The key is the id of the fault.
    ScriptedFault,
    /// The key names the fail point, and the value is its rate in a million calls.
    FailPoint,
    /// The key names a fail point on one node, and the value is the number of a call. Several firings can have one key.
    Firing,
    /// The key names the future, and the value its wait.
    Cancellation,
    /// The key names a poll or a job, and the value the [`Freedom`](crate::freedom::Freedom) and its amount.
    Freedom,
    /// The key names the step of a task that is overtaken, and the value the last step that overtakes it.
    Order,
    /// Key and value are as for [`Self::Order`].
    TokioOrder,
    /// Key and value are those of the condition `PLACE` of a hold (`holds.rs` in crate `sim-world`).
    SwitchPlace,
    /// The same for its condition `HIT`.
    Switch,
}

/// One choice of a run.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[allow(missing_docs, reason = "`DecisionKind` describes the fields")]
pub struct Decision {
    pub key: u64,
    pub value: u64,
}

impl DecisionKind {
    /// All kinds. Leaving out an earlier one changes more of a run.
    pub const ALL: [Self; 9] = [
        Self::ScriptedFault,
        Self::FailPoint,
        Self::Firing,
        Self::Cancellation,
        Self::Freedom,
        Self::Order,
        Self::TokioOrder,
        Self::SwitchPlace,
        Self::Switch,
    ];

    /// The condition under which timelines hold its decisions.
    pub const fn condition(self) -> Condition {
        Condition::new(match self {
            Self::ScriptedFault => "scripted fault",
            Self::FailPoint => "fail point",
            Self::Firing => "fail point firing",
            Self::Cancellation => "cancellation",
            Self::Freedom => "tokio freedom",
            Self::Order => "task order",
            Self::TokioOrder => "tokio task order",
            Self::SwitchPlace => "hold place",
            Self::Switch => "hold hit",
        })
    }

    /// Whether `edit` belongs to this kind.
    pub fn has(self, edit: &Override) -> bool {
        edit.condition == self.condition().name() || self == Self::FailPoint && fail_point_in(edit).is_some()
    }

    /// Whether a run of this executable can make such a decision. Without fail points, a search spends no run on them.
    pub fn is_possible(self) -> bool {
        !matches!(self, Self::FailPoint | Self::Firing) || fail_point::all().next().is_some()
    }

    /// The condition of the override that keeps the decision with this key.
    fn label(self, key: Option<u64>) -> String {
        match key.filter(|_| self == Self::FailPoint).and_then(fail_point::with_key) {
            Some(site) => format!("{NAMED_FAIL_POINT}{}", fail_point::identity_of(site)),
            None => self.condition().name().to_owned(),
        }
    }

    /// The decisions that `overrides` keep, if they pin this kind.
    pub fn pinned_in(self, overrides: &[Override]) -> Option<Vec<Decision>> {
        let of_kind = || overrides.iter().filter(|edit| self.has(edit));
        of_kind().find(|edit| edit.key.is_none() && edit.set == Set::Disabled)?;

        let kept = |edit: &Override| match (edit.key, edit.set) {
            (Some(key), Set::Bits(value)) => Some(Decision { key, value }),
            _ => None,
        };
        Some(of_kind().filter_map(kept).collect())
    }

    /// Changes `overrides` so that a run makes only the `kept` decisions of this kind.
    pub fn pin(self, overrides: &mut Vec<Override>, kept: impl IntoIterator<Item = Decision>) {
        let set = |key, set| Override { condition: self.label(key), key, from_ns: 0, to_ns: u64::MAX, set };

        overrides.retain(|edit| !self.has(edit));
        overrides.push(set(None, Set::Disabled));
        overrides.extend(kept.into_iter().map(|it| set(Some(it.key), Set::Bits(it.value))));
    }
}

/// The override that enables a fail point also names it, for the reader of a file, and for the message when it is gone.
const NAMED_FAIL_POINT: &str = "fail point: ";

fn fail_point_in(edit: &Override) -> Option<&str> {
    edit.condition.strip_prefix(NAMED_FAIL_POINT)
}

/// Checks that this executable has each fail point that `overrides` enable.
///
/// # Errors
/// The first that it lacks, in a sentence.
pub fn check_fail_points(overrides: &[Override]) -> Result<(), String> {
    let is_unknown = |edit: &&Override| edit.key.and_then(fail_point::with_key).is_none();
    let named = overrides.iter().filter(|edit| fail_point_in(edit).is_some());
    match named.filter(is_unknown).find_map(fail_point_in) {
        Some(identity) => Err(format!(
            "unknown fail point `{}`: it was removed or renamed, or it has no name and its function has changed",
            printable(identity)
        )),
        None => Ok(()),
    }
}

/// The label of the fail point with this key, such as `fail point "name" at file:line`.
pub fn label_of_fail_point(key: u64) -> &'static str {
    fail_point::with_key(key).map_or("fail point", |site| site.label)
}

/// The values of the decisions that a timeline keeps, by their keys.
pub(crate) type Pins = OrderedMap<u64, u64>;

pub(crate) fn pins(kind: DecisionKind, overrides: &[Override]) -> Option<Pins> {
    Some(kind.pinned_in(overrides)?.into_iter().map(|it| (it.key, it.value)).collect())
}

/// The log of a run's decisions. The starter of the run passes it in the [context](crate::observer::RunContext::with_decisions).
pub type DecisionLog = Rc<RefCell<Decisions>>;

/// The decisions of one run.
#[derive(Default)]
pub struct Decisions {
    /// The time and the id of each.
    scripted: Vec<(u64, u64)>,
    pub(crate) fail_points: FailPointLog,
    pub(crate) cancellations: CancellationLog,
    pub(crate) freedoms: FreedomLog,
    pub(crate) order: OrderLog,
    pub(crate) tokio_order: TokioOrderLog,
    switches: Vec<Switch>,
}

struct Switch {
    at_ns: u64,
    place: Decision,
    hit: Decision,
}

impl Decisions {
    /// An empty log that also lists every wait of every marked future.
    pub fn with_waits() -> Self {
        Self { cancellations: CancellationLog::with_waits(), ..Self::default() }
    }

    /// The waits at which a future could have been dropped, in a log [with waits](Self::with_waits).
    pub fn waits(&self) -> &[MarkedWait] {
        self.cancellations.waits()
    }

    /// The decisions of a kind up to a time, the earliest first.
    pub fn until(&self, kind: DecisionKind, end_ns: u64) -> Vec<Decision> {
        match kind {
            DecisionKind::ScriptedFault => {
                let in_time = self.scripted.iter().filter(|(at_ns, _)| *at_ns <= end_ns);
                in_time.map(|(_, id)| Decision { key: *id, value: 1 }).collect()
            }
            DecisionKind::FailPoint => self.fail_points.enabled(end_ns),
            DecisionKind::Firing => self.fail_points.firings(end_ns),
            DecisionKind::Cancellation => self.cancellations.decisions(end_ns),
            DecisionKind::Freedom => self.freedoms.decisions(end_ns),
            DecisionKind::Order => self.order.decisions(end_ns),
            DecisionKind::TokioOrder => self.tokio_order.decisions(end_ns),
            DecisionKind::SwitchPlace | DecisionKind::Switch => {
                let in_time = self.switches.iter().filter(|switch| switch.at_ns <= end_ns);
                let all = in_time.map(|it| if kind == DecisionKind::Switch { it.hit } else { it.place });
                let mut seen = OrderedSet::new();
                all.filter(|decision| seen.insert(decision.key)).collect()
            }
        }
    }

    /// Values that would disturb the run less than that of `decision`, the mildest first.
    pub fn milder(&self, kind: DecisionKind, decision: Decision) -> Vec<u64> {
        match kind {
            DecisionKind::Firing => self.fail_points.earlier_calls(decision),
            DecisionKind::Order => self.order.earlier_overtakers(decision),
            DecisionKind::TokioOrder => self.tokio_order.earlier_overtakers(decision),
            _ => Vec::new(),
        }
    }

    /// Decisions like `decision` at other places of the run. Other decisions may be needed only to lead the run to it.
    pub fn elsewhere(&self, kind: DecisionKind, decision: Decision) -> Vec<Decision> {
        match kind {
            DecisionKind::Cancellation => self.cancellations.elsewhere(decision),
            _ => Vec::new(),
        }
    }

    /// A sentence about `decision`, and perhaps indented details. Scripted faults and switches have none, since explanations tell them.
    /// The tasks of `implied_test` are named without that test.
    pub fn describe(
        &self,
        kind: DecisionKind,
        decision: Decision,
        name: &dyn Fn(NodeId) -> String,
        implied_test: Option<&str>,
    ) -> Vec<String> {
        let naming = tokio_order::Naming { node: name, implied_test };
        match kind {
            DecisionKind::ScriptedFault | DecisionKind::SwitchPlace | DecisionKind::Switch => Vec::new(),
            DecisionKind::FailPoint => Vec::from_iter(self.fail_points.describe(decision, name)),
            // The sentence of its fail point counts it.
            DecisionKind::Firing => Vec::new(),
            DecisionKind::Cancellation => self.cancellations.describe(decision, name),
            DecisionKind::Freedom => self.freedoms.describe(decision, &self.tokio_order, naming),
            DecisionKind::Order => Vec::from_iter(self.order.describe(decision, name)),
            DecisionKind::TokioOrder => Vec::from_iter(self.tokio_order.describe(decision, naming)),
        }
    }
}

#[doc(hidden)]
impl Handle {
    /// A thread is held, so that others overtake it.
    pub fn note_switch(&self, place: Decision, hit: Decision) {
        if let Some(log) = &self.core.decisions {
            log.borrow_mut().switches.push(Switch { at_ns: self.now_ns(), place, hit });
        }
    }

    /// Gives each fail point of these crates a counter, so that a report lists those that never fire. Names are as in paths: `my_crate`.
    pub fn list_fail_points(&self, crates: &[&str]) {
        let sites = fail_point::all().filter(|site| crates.contains(&crate_of(site.module)));
        sites.for_each(|site| self.count(site.label, 0));
    }

    /// Decides whether the scripted fault with this id strikes.
    pub fn admits_scripted_fault(&self, id: u64) -> bool {
        let kept = DecisionKind::ScriptedFault.pinned_in(&self.core.options.overrides);
        if kept.is_some_and(|kept| kept.iter().all(|it| it.key != id)) {
            return false;
        }

        if let Some(log) = &self.core.decisions {
            log.borrow_mut().scripted.push((self.now_ns(), id));
        }
        true
    }
}
