//! [`PlannedCustomFault`]: the released form of every fault that is not built in.
//!
//! Not here: its place in a timeline (`timeline.rs`).

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::when::When;
use crate::plan::{
    Action, Custom, CustomKind, Entry, FaultName, MOST_CALLERS, MomentFault, PROBING, Target, Values,
};

/// The parameter that holds the `nth` of [`MomentFault::CallerGone`].
const CALLER: &str = "caller";

/// A `CustomFault` with its place in a run: what [`PlannedFault`](crate::nemesis::PlannedFault) is for a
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

    /// Checks the values of a fault of an automatic moment. Those of the others are checked by their simulation.
    pub(super) fn check_reserved(&self) -> Result<(), String> {
        MomentFault::named(self.name).map_or(Ok(()), |fault| moment_fault(fault, &self.values).map(drop))
    }
}

/// `fault` with these values.
fn moment_fault(fault: MomentFault, values: &Values) -> Result<MomentFault, String> {
    if values.is_empty() {
        return Ok(fault);
    }
    let mut kind = CustomKind::new(fault.name());
    if fault == MomentFault::CALLER_GONE {
        kind.parameters.insert(CALLER.to_owned(), 0..=MOST_CALLERS as u64 - 1);
    }
    kind.check(values)?;
    Ok(MomentFault::CallerGone { nth: values.get(CALLER).copied() })
}

/// A reserved name with invalid values stays a custom fault, which no simulation defines.
impl From<PlannedCustomFault> for Entry {
    fn from(PlannedCustomFault { id, name, when, target, values, lasts_us }: PlannedCustomFault) -> Self {
        let action = match MomentFault::named(name).map(|fault| moment_fault(fault, &values)) {
            Some(Ok(fault)) => Action::AtMoment(fault, target),
            None if name == PROBING && values.is_empty() => Action::Probing(target),
            _ => Action::Custom(Custom { name, target, values }),
        };
        Self { id, from_ns: when.earliest_ns(), trigger: when.trigger(), action, lasts_us }
    }
}

impl Entry {
    /// `None` if a timeline holds it as a built-in fault.
    pub(super) fn custom(&self) -> Option<PlannedCustomFault> {
        let (name, target, values) = match &self.action {
            Action::BuiltIn(_) | Action::GracefulStop(_) => return None,
            Action::AtMoment(fault @ MomentFault::CallerGone { nth: Some(nth) }, target) => {
                let mut values = Values::new();
                values.insert(CALLER.to_owned(), *nth);
                (fault.name(), target, values)
            }
            Action::AtMoment(fault, target) => (fault.name(), target, Values::new()),
            Action::Probing(target) => (PROBING, target, Values::new()),
            Action::Custom(Custom { name, target, values }) => (*name, target, values.clone()),
        };
        let Self { id, from_ns, trigger, lasts_us, .. } = *self;
        let when = When::new(from_ns, trigger);
        Some(PlannedCustomFault { id, name, when, target: target.clone(), values, lasts_us })
    }
}
