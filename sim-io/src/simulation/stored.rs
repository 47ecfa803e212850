//! Reads timelines that a program has serialised itself.

use serde::de::Error;
use serde_json::{Value, json};

use super::{Parameters, SimulationConfig, SimulationTimeline};

/// Reads a [`SimulationTimeline`] that a program has serialised as JSON, with this or any earlier release.
///
/// Named parameters of release 97254d4 become the fields of `P`.
///
/// # Errors
/// If the text is not a timeline, or its parameters do not fit `P`.
pub fn read_timeline<P: Parameters>(json: &str) -> serde_json::Result<SimulationTimeline<P>> {
    let mut timeline: Value = serde_json::from_str(json)?;
    let config = timeline.get_mut("config").and_then(Value::as_object_mut);
    let config = config.ok_or_else(|| Error::missing_field("config"))?;
    if !config.contains_key("timeout_ms") {
        if config.get("parameters") == Some(&json!({})) && P::deserialize(Value::Null).is_ok() {
            config.remove("parameters");
        }
        let defaults = serde_json::to_value(SimulationConfig::new(()))?;
        let required = ["processes", "workloads", "network", "faults", "grace_ms"];
        for (key, value) in defaults.as_object().into_iter().flatten() {
            if !required.contains(&key.as_str()) {
                config.entry(key).or_insert_with(|| value.clone());
            }
        }
    }

    let mut timeline = serde_json::from_value(timeline)?;
    sim_world::stored::move_faults_to_plan(&mut timeline)?;
    Ok(timeline)
}
