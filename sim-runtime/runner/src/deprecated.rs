//! Names of release 97254d4, each exported from the module that had it. See `sim-io/docs/upgrading.md`.

#![allow(deprecated, non_snake_case, reason = "the names are those of the release")]

use crate::{Timeline, determinism, explore, shrink};

/// Replaced by `determinism::HostCallNote`.
#[deprecated(note = "use `determinism::HostCallNote`")]
pub type DoorNote = determinism::HostCallNote;

/// Replaced by `explore::TracePoint`.
#[deprecated(note = "use `explore::TracePoint`")]
pub type Anchor = explore::TracePoint;

/// Replaced by `explore::CoverageKind`.
#[deprecated(note = "use `explore::CoverageKind`")]
pub type Novelty = explore::CoverageKind;

/// Replaced by `explore::EditScript`.
#[deprecated(note = "use `explore::EditScript`")]
pub type Recipe = explore::EditScript;

/// Replaced by `explore::RunCoverage`.
#[deprecated(note = "use `explore::RunCoverage`")]
pub type Scouted = explore::RunCoverage;

/// Replaced by `explore::NewCoverage`.
#[deprecated(note = "use `explore::NewCoverage`")]
pub type Sighting = explore::NewCoverage;

/// Replaced by `sim_runtime::observer::StepView`.
#[deprecated(note = "use `sim_runtime::observer::StepView`")]
pub type Glimpse<'a> = sim_runtime::observer::StepView<'a>;

/// Replaced by `sim_runtime::node::NodeSnapshot`.
#[deprecated(note = "use `sim_runtime::node::NodeSnapshot`")]
pub type Seen = sim_runtime::node::NodeSnapshot;

/// Replaced by `explore::EditScript`.
#[deprecated(note = "use `explore::EditScript`")]
pub fn Recipe(edits: Vec<explore::Edit>) -> Recipe {
    explore::EditScript(edits)
}

/// Replaced by `disable_conditions`.
#[deprecated(note = "use `disable_conditions`")]
pub fn calmer<C: Clone, P: Clone>(timeline: &Timeline<C, P>, conditions: &[&str]) -> Vec<Timeline<C, P>> {
    shrink::disable_conditions(timeline, conditions)
}

/// Replaced by `disable_in_part`.
#[deprecated(note = "use `disable_in_part`")]
pub fn calmer_in_part<C: Clone, P: Clone>(
    timeline: &Timeline<C, P>,
    condition: &str,
    keys: &[u64],
    until_ns: u64,
) -> Vec<Timeline<C, P>> {
    shrink::disable_in_part(timeline, condition, keys, until_ns)
}
