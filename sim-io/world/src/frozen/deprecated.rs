//! Names of release 97254d4 in `nemesis`. See `sim-io/docs/upgrading.md`.

/// Replaced by `nemesis`.
#[deprecated(note = "use `nemesis`")]
pub mod fault {
    pub use crate::frozen::built_in::PlannedFault;
    pub use crate::frozen::when::When;
    pub use crate::plan::{Fault, Links, Target};
}

/// Replaced by `nemesis`.
#[deprecated(note = "use `nemesis`")]
pub mod kind {
    pub use crate::plan::FaultKind;
}

/// Replaced by `nemesis::active_conditions`.
#[deprecated(note = "use `nemesis::active_conditions`")]
pub mod lively {
    pub use crate::frozen::active_conditions::{
        active_conditions as lively_fields, disabled_in_part as calmer_here,
    };
}
