//! [`PlannedFault`] and [`PlannedCustomFault`]: an [`Entry`] as a timeline file lists it, and as a test writes it.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim_runner::scenario::Timeline;

use super::action::{StoredAction, StoredEntry};
use super::when::When;
use crate::plan::{Custom, Entry, Fault, FaultName, Plan, Target};

/// Builds the [`Entry`] of a built-in fault. Tests use it to script faults.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PlannedFault {
    /// Unique among all faults of a timeline. With 0, it gets a free id when it is added to one.
    pub id: u32,
    /// When it begins.
    pub when: When,
    /// What happens.
    pub what: Fault,
    /// How long it lasts. Then nodes come back, links and disks are repaired, and clocks run true.
    pub lasts_us: u64,
}

impl PlannedFault {
    /// Adds it to the plan of a timeline. If its id is 0, it gets one that is free.
    pub fn add_to<C>(self, timeline: &mut Timeline<C, Plan>) {
        timeline.plan.add(self);
    }
}

impl From<PlannedFault> for Entry {
    fn from(PlannedFault { id, when, what, lasts_us }: PlannedFault) -> Self {
        StoredEntry { id, when, what: StoredAction::BuiltIn(what), lasts_us }.into()
    }
}

/// Builds the [`Entry`] of a `CustomFault`. Tests use it to script faults, and to read those of a timeline.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct PlannedCustomFault {
    /// Unique among all faults of a timeline; 0 until it is added to one.
    pub id: u32,
    /// Which fault.
    pub name: FaultName,
    /// When it begins.
    pub when: When,
    /// The nodes that it hits.
    pub target: Target,
    /// Values by parameter. A parameter without one has the start of its range.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, u64>,
    /// How long it lasts.
    pub lasts_us: u64,
}

impl PlannedCustomFault {
    /// A fault whose parameters have their mildest values.
    pub fn new(name: FaultName, when: When, target: Target, lasts: Duration) -> Self {
        let lasts_us = u64::try_from(lasts.as_micros()).unwrap_or(u64::MAX);
        Self { id: 0, name, when, target, values: BTreeMap::new(), lasts_us }
    }

    /// Sets the value of a parameter.
    #[must_use]
    pub fn with(mut self, parameter: impl Into<String>, value: u64) -> Self {
        self.values.insert(parameter.into(), value);
        self
    }

    /// Adds it to the plan of a timeline. If its id is 0, it gets one that is free.
    pub fn add_to<C>(self, timeline: &mut Timeline<C, Plan>) {
        timeline.plan.add(self);
    }

    /// Returns the faults of a timeline that are not built in.
    pub fn all_in<C>(timeline: &Timeline<C, Plan>) -> Vec<Self> {
        Self::all_of(&timeline.plan)
    }

    /// Removes the faults that are not built in from a timeline, and returns them.
    pub fn take_from<C>(timeline: &mut Timeline<C, Plan>) -> Vec<Self> {
        let faults = Self::all_of(&timeline.plan);
        timeline.plan.faults.retain(|fault| fault.action.is_built_in());
        faults
    }

    fn all_of(plan: &Plan) -> Vec<Self> {
        let planned = |entry: &Entry| {
            let StoredEntry { id, when, what, lasts_us } = entry.into();
            let StoredAction::Custom(Custom { name, target, values }) = what else { return None };
            Some(Self { id, name, when, target, values, lasts_us })
        };
        plan.faults.iter().filter_map(planned).collect()
    }
}

impl From<PlannedCustomFault> for Entry {
    fn from(PlannedCustomFault { id, name, when, target, values, lasts_us }: PlannedCustomFault) -> Self {
        let what = StoredAction::Custom(Custom { name, target, values });
        StoredEntry { id, when, what, lasts_us }.into()
    }
}
