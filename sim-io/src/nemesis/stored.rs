//! Custom faults in a timeline.
//!
//! [`Timeline`] and [`Plan`] cannot gain a field. So each custom fault is stored as an [`Override`] whose condition is
//! `custom fault ` and the fault as JSON. The other fields of that override have no meaning, and no world receives it.
//!
//! Invariant: these overrides come before all others, so timelines with the same faults are equal.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim_runner::scenario::Timeline;
use sim_runtime::condition::{Override, Set};

use super::custom::FaultName;
use super::incident::Incident;
use super::plan::Plan;
use super::planned::{PlannedFault, Target, When};

const PREFIX: &str = "custom fault ";

/// A [`CustomFault`](crate::CustomFault) with its place in a run: what [`PlannedFault`](super::PlannedFault) is for a
/// built-in fault. Tests use it to script faults, and to read those of a timeline.
///
/// A timeline holds these among its `overrides`, not in its `plan`.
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
    /// The nodes that it strikes.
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

    /// Adds it to a timeline. If its id is 0, it gets one that is free.
    pub fn add_to<C>(mut self, timeline: &mut Timeline<C, Plan>) {
        if self.id == 0 {
            self.id = free_id(timeline);
        }
        let place = timeline.overrides.iter().take_while(|edit| holds_fault(edit)).count();
        timeline.overrides.insert(place, self.encode());
    }

    /// The custom faults of a timeline.
    pub fn all_in<C>(timeline: &Timeline<C, Plan>) -> Vec<Self> {
        timeline.overrides.iter().filter_map(|edit| Self::decode(edit)?.ok()).collect()
    }

    /// Removes the custom faults from a timeline, and returns them.
    pub fn take_from<C>(timeline: &mut Timeline<C, Plan>) -> Vec<Self> {
        let faults = Self::all_in(timeline);
        // An unreadable one stays, so that the check of the timeline reports it.
        timeline.overrides.retain(|edit| !matches!(Self::decode(edit), Some(Ok(_))));
        faults
    }

    pub(super) fn encode(&self) -> Override {
        let condition = PREFIX.to_owned() + &serde_json::to_string(self).expect("a fault is plain data");
        Override { condition, key: None, from_ns: 0, to_ns: u64::MAX, set: Set::Bits(0) }
    }

    /// `None` for the override of a condition.
    pub(crate) fn decode(edit: &Override) -> Option<serde_json::Result<Self>> {
        json_of(edit).map(serde_json::from_str)
    }
}

impl PlannedFault {
    /// Adds it to a timeline. If its id is 0, it gets one that is free.
    pub fn add_to<C>(mut self, timeline: &mut Timeline<C, Plan>) {
        if self.id == 0 {
            self.id = free_id(timeline);
        }
        timeline.plan.faults.push(self);
    }
}

fn free_id<C>(timeline: &Timeline<C, Plan>) -> u32 {
    let custom = PlannedCustomFault::all_in(timeline).into_iter().map(|fault| fault.id);
    let ids = timeline.plan.faults.iter().map(|fault| fault.id).chain(custom);
    let (next, deploy) = (ids.max().unwrap_or(0).saturating_add(1), Incident::RollingDeploy.ids());
    // A kill with such an id is a step of that deploy.
    if deploy.contains(&next) { deploy.end } else { next }
}

/// Whether an override holds a custom fault.
pub(crate) fn holds_fault(edit: &Override) -> bool {
    json_of(edit).is_some()
}

fn json_of(edit: &Override) -> Option<&str> {
    edit.condition.strip_prefix(PREFIX).filter(|json| json.starts_with('{'))
}
