//! Names of release 97254d4, each exported from the module that had it. See `sim-io/docs/upgrading.md`.

#![allow(deprecated, non_upper_case_globals, reason = "the names are those of the release")]

use sim_runtime::trace::{Payload, Record};

use crate::cluster::Source;
use crate::election_safety::Evidence;
use crate::event::{Event, decode};
use crate::leader_completeness::ClaimKind;
use crate::{Instrumented, Premise};

/// Replaced by `Instrumented`.
#[deprecated(note = "use `Instrumented`")]
pub type Witness<S> = Instrumented<S>;

/// Replaced by `Source`.
#[deprecated(note = "use `Source`")]
pub type Explained = Source;

/// Replaced by `Evidence`.
#[deprecated(note = "use `Evidence`")]
pub type Sign = Evidence;

/// Replaced by `ClaimKind`.
#[deprecated(note = "use `ClaimKind`")]
pub type How = ClaimKind;

/// Replaced by `decode`.
#[deprecated(note = "use `decode`")]
pub fn said<P: Payload>(record: &Record) -> P {
    decode(record)
}

impl Premise {
    /// Replaced by `AppendAcknowledgedEarly`.
    #[deprecated(note = "use `AppendAcknowledgedEarly`")]
    pub const AppendAnsweredEarly: Self = Self::AppendAcknowledgedEarly;

    /// Replaced by `VoteRequestedEarly`.
    #[deprecated(note = "use `VoteRequestedEarly`")]
    pub const VoteAskedEarly: Self = Self::VoteRequestedEarly;
}

impl Source {
    /// Replaced by `Disk`.
    #[deprecated(note = "use `Disk`")]
    pub const ByDisk: Self = Self::Disk;

    /// Replaced by `Trace`.
    #[deprecated(note = "use `Trace`")]
    pub const BySeenWrites: Self = Self::Trace;

    /// Replaced by `Unknown`.
    #[deprecated(note = "use `Unknown`")]
    pub const Not: Self = Self::Unknown;
}

impl Event {
    /// Replaced by `AppendReplySent`.
    #[deprecated(note = "use `AppendReplySent`")]
    pub const AppendAnswered: Self = Self::AppendReplySent;

    /// Replaced by `VoteReplySent`.
    #[deprecated(note = "use `VoteReplySent`")]
    pub const VoteAnswered: Self = Self::VoteReplySent;

    /// Replaced by `VoteRequestSent`.
    #[deprecated(note = "use `VoteRequestSent`")]
    pub const VoteAsked: Self = Self::VoteRequestSent;
}

/// Replaced by `replica`.
#[deprecated(note = "use `replica`")]
pub mod shadow {
    pub use crate::replica::{HardState, Replica as Shadow};
}

/// Replaced by `disk_state`.
#[deprecated(note = "use `disk_state`")]
pub mod truth {
    pub use crate::disk_state::{DiskCache as Known, DiskState as Truth, SimulatedDisks as DiskTruth};
}

/// Replaced by `instrumented`.
#[deprecated(note = "use `instrumented`")]
pub mod witness {
    pub use crate::Witness;
    pub use crate::instrumented::{FORGOTTEN, NO_REPLY, reply_digest};
}
