//! [`FullPlan`]: the built-in and the custom faults of a timeline in one list.
//!
//! ```text
//!   Timeline { plan, overrides } ──of──► FullPlan ──run, shrink, edit──► FullPlan ──put_in──► Timeline
//! ```
//!
//! Every operation on plans is written once, for this type. The methods of [`Plan`] convert and call it.

use serde::{Deserialize, Serialize};
use sim_runner::scenario::Timeline;

use super::custom::Custom;
use super::faults::FaultKind;
use super::plan::Plan;
use super::planned::{PlannedFault, When};
use super::stored::{PlannedCustomFault, holds_fault};
use super::table::AnyFault;

/// A [`Plan`] with faults of any kind.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct FullPlan {
    pub servers: u16,
    pub clients: u16,
    pub kinds: Vec<FaultKind>,
    pub faults: Vec<PlanEntry>,
    pub heal_at_ns: u64,
    pub take_turns: bool,
}

/// A [`PlannedFault`] of any kind.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PlanEntry {
    pub id: u32,
    pub when: When,
    pub what: AnyFault,
    pub lasts_us: u64,
}

impl FullPlan {
    /// All faults of a timeline.
    pub fn of<C>(timeline: &Timeline<C, Plan>) -> Self {
        let mut plan = Self::from(timeline.plan.clone());
        plan.faults.extend(PlannedCustomFault::all_in(timeline).into_iter().map(PlanEntry::from));
        plan
    }

    /// `timeline` with these faults in place of its own.
    pub fn put_in<C: Clone>(self, timeline: &Timeline<C, Plan>) -> Timeline<C, Plan> {
        let mut changed = self.into_timeline(timeline.seed, timeline.config.clone());
        changed.overrides.extend(timeline.overrides.iter().filter(|edit| !holds_fault(edit)).cloned());
        changed
    }

    /// A timeline with these faults.
    pub fn into_timeline<C>(self, seed: u64, config: C) -> Timeline<C, Plan> {
        let custom = self.faults.iter().filter_map(PlanEntry::custom);
        let overrides = custom.map(|fault| fault.encode()).collect();
        Timeline { seed, config, plan: self.built_in(), overrides }
    }

    /// The plan without custom faults.
    pub fn built_in(self) -> Plan {
        let Self { servers, clients, kinds, faults, heal_at_ns, take_turns } = self;
        let faults = faults.into_iter().filter_map(PlanEntry::built_in).collect();
        Plan { servers, clients, kinds, faults, heal_at_ns, take_turns }
    }
}

impl Plan {
    pub(super) fn full(&self) -> FullPlan {
        self.clone().into()
    }

    /// The plans that an operation makes of this one.
    pub(super) fn variants(&self, operation: impl FnOnce(&FullPlan) -> Vec<FullPlan>) -> Vec<Self> {
        operation(&self.full()).into_iter().map(FullPlan::built_in).collect()
    }
}

impl From<Plan> for FullPlan {
    fn from(Plan { servers, clients, kinds, faults, heal_at_ns, take_turns }: Plan) -> Self {
        let faults = faults.into_iter().map(PlanEntry::from).collect();
        Self { servers, clients, kinds, faults, heal_at_ns, take_turns }
    }
}

impl PlanEntry {
    pub(super) fn built_in(self) -> Option<PlannedFault> {
        let Self { id, when, what: AnyFault::BuiltIn(what), lasts_us } = self else { return None };
        Some(PlannedFault { id, when, what, lasts_us })
    }

    fn custom(&self) -> Option<PlannedCustomFault> {
        let Self { id, ref when, what: AnyFault::Custom(ref what), lasts_us } = *self else { return None };
        let Custom { name, target, values } = what.clone();
        Some(PlannedCustomFault { id, name, when: when.clone(), target, values, lasts_us })
    }
}

impl From<PlannedFault> for PlanEntry {
    fn from(PlannedFault { id, when, what, lasts_us }: PlannedFault) -> Self {
        Self { id, when, what: AnyFault::BuiltIn(what), lasts_us }
    }
}

impl From<PlannedCustomFault> for PlanEntry {
    fn from(PlannedCustomFault { id, name, when, target, values, lasts_us }: PlannedCustomFault) -> Self {
        Self { id, when, what: AnyFault::Custom(Custom { name, target, values }), lasts_us }
    }
}
