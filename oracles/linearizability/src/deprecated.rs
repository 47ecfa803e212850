//! Names of release 97254d4, each exported from the module that had it. See `sim-io/docs/upgrading.md`.

#![allow(non_upper_case_globals, reason = "the names are those of the release")]

use crate::spec::Shape;

impl Shape<'_> {
    /// Replaced by `NoEffect`.
    #[deprecated(note = "use `NoEffect`")]
    pub const Idle: Self = Self::NoEffect;

    /// Replaced by `ReadNumber`.
    #[deprecated(note = "use `ReadNumber`")]
    pub const MetNumber: Self = Self::ReadNumber;

    /// Replaced by `Impossible`.
    #[deprecated(note = "use `Impossible`")]
    pub const Never: Self = Self::Impossible;

    /// Replaced by `Unsupported`.
    #[deprecated(note = "use `Unsupported`")]
    pub const Other: Self = Self::Unsupported;
}
