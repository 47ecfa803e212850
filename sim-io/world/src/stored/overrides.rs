//! Reads the custom faults of a timeline that a program has serialised itself with version 0.1.
//!
//! Each is an [`Override`] whose condition is `custom fault ` and the fault as JSON. Its other fields have no meaning.

use sim_runner::scenario::Timeline;
use sim_runtime::condition::Override;

use super::planned::PlannedCustomFault;
use crate::plan::Plan;

/// Whether an override holds a custom fault.
pub fn is_fault(edit: &Override) -> bool {
    json_of(edit).is_some()
}

/// Moves such faults from the overrides of a timeline to its plan.
///
/// # Errors
/// If one cannot be read.
pub fn move_faults_to_plan<C>(timeline: &mut Timeline<C, Plan>) -> serde_json::Result<()> {
    for json in timeline.overrides.iter().filter_map(json_of) {
        timeline.plan.add(serde_json::from_str::<PlannedCustomFault>(json)?);
    }
    timeline.overrides.retain(|edit| !is_fault(edit));
    Ok(())
}

fn json_of(edit: &Override) -> Option<&str> {
    edit.condition.strip_prefix("custom fault ").filter(|json| json.starts_with('{'))
}
