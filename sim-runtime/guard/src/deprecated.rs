//! Names of release 97254d4, each exported from the module that had it. See `sim-io/docs/upgrading.md`.

#![allow(deprecated, reason = "the names are those of the release")]

use crate::{GuardSupport, HostCall, IS_ACTIVE};

/// Replaced by `HostCall`.
#[deprecated(note = "use `HostCall`")]
pub type Door = HostCall;

/// Replaced by `GuardSupport`.
#[deprecated(note = "use `GuardSupport`")]
pub type Standing = GuardSupport;

/// Replaced by `IS_ACTIVE`.
#[deprecated(note = "use `IS_ACTIVE`")]
pub const STANDS: bool = IS_ACTIVE;

impl GuardSupport {
    /// Replaced by `is_active`.
    #[deprecated(note = "use `is_active`")]
    pub fn stands(self) -> bool {
        self.is_active()
    }
}

/// Replaced by `host_call`.
#[deprecated(note = "use `host_call`")]
pub mod door {
    pub use crate::{Clock, Door};
}

/// Replaced by `support`.
#[deprecated(note = "use `support`")]
pub mod standing {
    pub use crate::Standing;
}
