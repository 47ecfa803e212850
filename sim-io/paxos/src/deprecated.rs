//! Names of release 97254d4, each exported from the module that had it. See `sim-io/docs/upgrading.md`.

#![allow(deprecated, reason = "the names are those of the release")]

/// Replaced by `fault_coverage`.
#[deprecated(note = "use `fault_coverage`")]
pub mod regimes {
    pub use crate::fault_coverage::Regimes;
}
