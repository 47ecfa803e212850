//! Simulations of release 97254d4: free functions in place of [`Node`](super::Node), and serialised timelines.
//!
//! See `docs/upgrading.md`.

use serde::de::Error;
use serde_json::{Value, json};
use sim_ordered::OrderedMap;
use sim_runtime::invariant::View;
use sim_runtime::verdict::RunReport;
use sim_runtime::{Handle, NodeId};

use super::{
    Core, CoreTimeline, CurrentPhase, Draws, Parameters, Simulation, SimulationConfig, SimulationTimeline,
};
use crate::run::RunSettings;
use crate::story::{Limit, Style};

/// The possible values of each named parameter.
pub(super) type NamedParameters = OrderedMap<&'static str, Vec<u64>>;

/// Returns all processes; none outside a [`Simulation`].
///
/// # Panics
/// Outside a run.
#[deprecated(note = "use `me.processes()` of the `Node`")]
pub fn processes() -> Vec<NodeId> {
    Handle::current().device::<CurrentPhase>().settings.borrow().processes()
}

/// Returns all processes, for an invariant.
#[deprecated(note = "use `run.processes()` in `Simulation::observe`")]
pub fn processes_in(view: &View<'_>) -> Vec<NodeId> {
    view.device::<CurrentPhase>().settings.borrow().processes()
}

/// Returns the value of a [`Simulation::parameter`].
///
/// # Panics
/// Outside a run, or if the simulation has no such parameter.
#[deprecated(note = "use `me.parameters()` of the `Node`")]
pub fn parameter(name: &str) -> u64 {
    let device = Handle::current().device::<CurrentPhase>();
    let parameters = &device.settings.borrow().parameters;
    *parameters.get(name).unwrap_or_else(|| {
        panic!("unknown parameter {name:?}: expected one of {:?}", Vec::from_iter(parameters.keys()))
    })
}

impl<P: Parameters> Simulation<P> {
    /// Declares a number for [`parameter`]: the first of `values`, or in a [`Simulation::swarm`] one that depends on the seed.
    /// Timelines do not list it, and shrinking does not reduce it.
    ///
    /// # Panics
    /// If `values` is empty.
    #[deprecated(note = "use `Simulation::with_parameters` and `Simulation::draw`")]
    #[must_use]
    pub fn parameter(mut self, name: &'static str, values: &[u64]) -> Self {
        assert!(!values.is_empty(), "parameter {name:?} has no value");
        self.core.named_parameters.insert(name, values.to_vec());
        self
    }

    /// The same as [`Simulation::parameter`].
    #[deprecated(note = "use `Simulation::operations`, which shrinking reduces")]
    #[expect(deprecated, reason = "both are")]
    #[must_use]
    pub fn amount(self, name: &'static str, values: &[u64]) -> Self {
        self.parameter(name, values)
    }

    /// Runs a timeline, and returns its report and the lines of its story.
    pub fn tell_lines(
        &self,
        timeline: &SimulationTimeline<P>,
        limit: Limit,
        style: Style,
    ) -> (RunReport, Vec<String>) {
        let (report, story) = self.tell(timeline);
        (report, story.lines(limit, style))
    }
}

impl Core {
    pub(super) fn publish_settings(&self, world: &Handle, timeline: &CoreTimeline) {
        let (draws, is_swarm) = (Draws::new(timeline.seed), !self.choices.processes.is_empty());
        let parameters = self.named_parameters.iter().map(|(name, values)| {
            (*name, if is_swarm { draws.pick(&format!("parameter {name}"), values) } else { values[0] })
        });
        let settings = RunSettings { processes: timeline.config.processes, parameters: parameters.collect() };
        world.device::<CurrentPhase>().settings.replace(settings);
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
    serde_json::from_value(timeline)
}
