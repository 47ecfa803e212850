//! Names of release 97254d4 in this module. See `sim-io/docs/upgrading.md`.

#![allow(deprecated, reason = "the names are those of the release")]

use sim_runtime::trace::Record;

use super::devices::Devices;
use super::{Description, Limit, TimelineEntries, TimelineEntry};

/// Replaced by `TimelineEntry`.
#[deprecated(note = "use `TimelineEntry`")]
pub type Deed = TimelineEntry;

/// Replaced by `TimelineEntries`.
#[deprecated(note = "use `TimelineEntries`")]
pub type Deeds = TimelineEntries;

/// Replaced by `Limit`.
#[deprecated(note = "use `Limit`")]
pub type Reach = Limit;

/// Replaced by `Description`.
#[deprecated(note = "use `Description`")]
pub type Told = Description;

/// Replaced by `TimelineEntries::sentence`.
#[deprecated(note = "use `TimelineEntries::sentence`")]
pub fn usual_words(record: &Record) -> String {
    Devices::new(&crate::story::Tape::default(), |node| node.to_string()).describe(0, record).text
}

/// Replaced by `story::entries`.
#[deprecated(note = "use `story::entries`")]
pub mod deeds {
    pub use crate::story::{Deed, Deeds, Passage};
}

/// Replaced by `story::causal_slice`.
#[deprecated(note = "use `story::causal_slice`")]
pub mod past {
    pub use crate::story::{Proof, Reach, select};
}

/// Replaced by `story::description`.
#[deprecated(note = "use `story::description`")]
pub mod told {
    pub use crate::story::description::describe;
    pub use crate::story::{Plain, Program, Reads, Seen, Span, Told, Weight};
}
