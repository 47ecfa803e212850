//! Fail points as faults: the seed decides where `fail_point!` of the crate `sim-hooks` is true.
//!
//! ```text
//!   fail_point!() ──first call in the run──► enabled, and at which rate? ──each call──► fires? ──► record, counter, log
//! ```
//!
//! | file | contents |
//! |---|---|
//! | `catalogue.rs` | the fail points that were linked, and their keys in timelines |
//! | `log.rs` | their firings as decisions, and in words |
//!
//! A call is known by its fail point, its node, and its number among their calls. Time is no part of that, as it is for other conditions,
//! because a loop that tries again need not let time pass.
//!
//! Invariants: a fail point fires at most [`MOST_FIRINGS`] times on a node, so such a loop ends also where no faults heal. A run that
//! reaches no fail point, or has them off, draws and records nothing for them.

mod catalogue;
mod log;

use std::borrow::Cow;
use std::cell::{Cell, RefCell};

use sim_hooks::backend::{FailPoint, crate_of};
use sim_ordered::{OrderedMap, OrderedSet};

pub(crate) use self::catalogue::{all, identity_of, with_key};
pub(crate) use self::log::FailPointLog;
use crate::context;
use crate::decision::{self, Decision, DecisionKind, Pins};
use crate::device::DeviceApi;
use crate::handle::Handle;
use crate::node::NodeId;
use crate::options::Options;
use crate::query::{self, Topic};
use crate::rng::mix;
use crate::trace::FailPointFired;

/// The shares of fail points that seeds enable. One rare path can hide another, as an error hides the code behind it, so most seeds
/// leave some off, and a quarter leave all off.
const SHARES_PER_MILLION: [u32; 8] = [0, 0, 250_000, 500_000, 500_000, 750_000, 1_000_000, 1_000_000];

/// The shares of its calls at which an enabled fail point fires. High rates reach a fail point that is called once, and use up retries.
/// Low rates let the program advance between firings, and last through a long run.
const RATES_PER_MILLION: [u32; 8] = [750_000, 750_000, 500_000, 500_000, 250_000, 250_000, 60_000, 8_000];

/// A rate alone would not end a loop whose every attempt calls a fail point many times.
const MOST_FIRINGS: u32 = 100;

/// The state of the fail points in a run.
pub(crate) struct FailPoints {
    is_on: Cell<bool>,
    pinned_rates: Option<Pins>,
    pinned_firings: Option<OrderedSet<Decision>>,
    /// By their addresses, whose order decides nothing.
    reached: RefCell<OrderedMap<usize, Reached>>,
}

struct Reached {
    key: u64,
    /// 0 unless it is enabled.
    rate_per_million: u32,
    calls: OrderedMap<NodeId, Calls>,
}

/// The calls of one fail point on one node, in all its incarnations.
#[derive(Default)]
struct Calls {
    made: u64,
    fired: u32,
}

impl FailPoints {
    pub(crate) fn new(options: &Options) -> Self {
        let overrides = &options.overrides;
        let pinned_rates = decision::pins(DecisionKind::FailPoint, overrides);
        Self {
            // A stored timeline keeps its fail points, whatever the test has set since.
            is_on: Cell::new(pinned_rates.as_ref().map_or(options.fail_points, |pins| !pins.is_empty())),
            pinned_rates,
            pinned_firings: DecisionKind::Firing.pinned_in(overrides).map(OrderedSet::from_iter),
            reached: RefCell::default(),
        }
    }
}

/// Switches all [fail points](crate::fail_point!) off, on every node and for the rest of the run. Outside a simulation it does nothing.
///
/// Call it at the start of a test that expects no rare path, or before the final checks of an `async fn` test. A `Simulation` switches
/// them off by itself when its faults end.
pub fn disable_fail_points() {
    query::ask_anywhere(Topic::NoFailPoints);
}

/// Handles each call of `fail_point!`.
pub(crate) fn fires(site: &'static FailPoint) -> bool {
    let of_process = || query::ask(|| Topic::FailPoint(Cow::Borrowed(site.label))).and_then(|it| it.number);
    context::with(|world| world.call_fail_point(site)).unwrap_or_else(|| of_process().is_some())
}

impl Handle {
    pub(crate) fn end_fail_points(&self) {
        self.core.fail_points.is_on.set(false);
    }

    /// A node process has called the fail point with this label.
    pub(crate) fn hear_of_fail_point(&self, label: &str) -> bool {
        all().find(|site| site.label == label).is_some_and(|site| self.call_fail_point(site))
    }

    fn call_fail_point(&self, site: &'static FailPoint) -> bool {
        let state = &self.core.fail_points;
        // An invariant may call the program's code, and must change nothing in the run.
        let is_observed = || self.core.observing.get() || self.is_in_experiment();
        if !state.is_on.get() || !self.core.cancellations.is_permitted() || is_observed() {
            return false;
        }

        let mut reached = state.reached.borrow_mut();
        let Reached { key, rate_per_million, calls } =
            reached.entry(std::ptr::from_ref(site).addr()).or_insert_with(|| self.reach_first(site));
        if *rate_per_million == 0 {
            return false;
        }

        let node = self.owner().node;
        let calls = calls.entry(node).or_default();
        calls.made += 1;
        let firing = Decision { key: mix(*key, node.0.into()), value: calls.made };
        if calls.fired == MOST_FIRINGS || !self.is_chosen(firing, *rate_per_million) {
            return false;
        }
        calls.fired += 1;

        let enabled = Decision { key: *key, value: (*rate_per_million).into() };
        drop(reached);
        self.count(site.label, 1);
        self.emit(FailPointFired { key: enabled.key, call: firing.value });
        if let Some(log) = &self.core.decisions {
            log.borrow_mut().fail_points.note(site, enabled, firing, node, self.now_ns());
        }
        true
    }

    fn reach_first(&self, site: &'static FailPoint) -> Reached {
        // The program runs the code of this crate, so its other fail points belong in the report too.
        self.list_fail_points(&[crate_of(site.module)]);

        let key = catalogue::key_of(site);
        Reached { key, rate_per_million: self.rate_of(key), calls: OrderedMap::new() }
    }

    fn rate_of(&self, key: u64) -> u32 {
        if let Some(pins) = &self.core.fail_points.pinned_rates {
            return pins.get(&key).map_or(0, |rate| u32::try_from(*rate).unwrap_or(u32::MAX));
        }

        let condition = DecisionKind::FailPoint.condition();
        let share = self.sample_fixed(condition, 0).range(0, SHARES_PER_MILLION.len() as u64 - 1);
        let sample = self.sample_fixed(condition, key);
        let rate = sample.split(0).range(0, RATES_PER_MILLION.len() as u64 - 1);
        if sample.chance(SHARES_PER_MILLION[share as usize]) { RATES_PER_MILLION[rate as usize] } else { 0 }
    }

    fn is_chosen(&self, firing: Decision, rate_per_million: u32) -> bool {
        match &self.core.fail_points.pinned_firings {
            Some(pins) if !self.is_in_continuation() => pins.contains(&firing),
            _ => {
                let condition = DecisionKind::Firing.condition();
                self.sample_fixed(condition, mix(firing.key, firing.value)).chance(rate_per_million)
            }
        }
    }
}
