//! Reads timelines that a program has serialised itself, and converts parameters that files have as faults.

use std::fmt;
use std::sync::Arc;

use serde::de::Error;
use serde_json::{Value, json};

use super::{
    CoreTimeline, Parameters, Simulation, SimulationConfig, SimulationTimeline, erase_timeline,
    typed_timeline,
};

type Conversion = Arc<dyn Fn(&CoreTimeline) -> CoreTimeline + Send + Sync>;

/// The conversions of [`Simulation::stored_form`].
#[derive(Clone)]
pub(super) struct StoredForm {
    pub(super) write: Conversion,
    pub(super) read: Conversion,
}

impl fmt::Debug for StoredForm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoredForm").finish_non_exhaustive()
    }
}

impl<P: Parameters> Simulation<P> {
    /// For a program with parameters that its released files and digests have as faults without an effect. `write` replaces such
    /// parameters by their faults, and `read` is its inverse. Only files, the driver of faults and the reruns of a story get the written form.
    #[doc(hidden)]
    #[must_use]
    pub fn stored_form(
        mut self,
        write: fn(&mut SimulationTimeline<P>),
        read: fn(&mut SimulationTimeline<P>),
    ) -> Self {
        let erased = |convert: fn(&mut SimulationTimeline<P>)| -> Conversion {
            Arc::new(move |timeline| {
                let mut typed = typed_timeline(timeline);
                convert(&mut typed);
                erase_timeline(&typed)
            })
        };
        self.core.stored_form = Some(StoredForm { write: erased(write), read: erased(read) });
        self
    }
}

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
