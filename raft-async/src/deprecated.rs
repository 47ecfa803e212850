//! Names of release 97254d4, each exported from the module that had it. See `sim-io/docs/upgrading.md`.

#![allow(deprecated, non_upper_case_globals, reason = "the names are those of the release")]

use std::time::Duration;

pub use crate::Store as Machine;
use crate::entries::Entries;
use crate::server::progress::Progress;
use crate::types::Index;
use crate::{Mutant, Planted, Transport, rules, trace};

/// Replaced by `Transport`.
#[deprecated(note = "use `Transport`")]
pub type Carrier = Transport;

/// Replaced by `trace::AppendReplySent`.
#[deprecated(note = "use `trace::AppendReplySent`")]
pub type AppendAnswered = trace::AppendReplySent;

/// Replaced by `trace::VoteReplySent`.
#[deprecated(note = "use `trace::VoteReplySent`")]
pub type VoteAnswered = trace::VoteReplySent;

/// Replaced by `trace::VoteRequestSent`.
#[deprecated(note = "use `trace::VoteRequestSent`")]
pub type VoteAsked = trace::VoteRequestSent;

impl Transport {
    /// Replaced by `Udp`.
    #[deprecated(note = "use `Udp`")]
    pub const Datagrams: Self = Self::Udp;

    /// Replaced by `Tcp`.
    #[deprecated(note = "use `Tcp`")]
    pub const Streams: Self = Self::Tcp;
}

impl Mutant {
    /// Replaced by `all`.
    #[deprecated(note = "use `all`")]
    pub fn planted() -> impl Iterator<Item = Self> {
        Self::all()
    }
}

impl Entries {
    /// Replaced by `last`.
    #[deprecated(note = "use `last`")]
    pub fn is_empty(&self) -> bool {
        self.last().index == Index(0)
    }
}

impl Progress {
    /// Replaced by `max_entries`.
    #[deprecated(note = "use `max_entries`")]
    pub fn may_carry(&self, limit: usize) -> usize {
        self.max_entries(limit)
    }
}

/// Replaced by `own_match_index`.
#[deprecated(note = "use `own_match_index`")]
pub fn leaders_own_match(end_of_log: Index, durable: Index, planted: Planted) -> Index {
    rules::own_match_index(end_of_log, durable, planted)
}

/// Replaced by `acknowledgeable`.
#[deprecated(note = "use `acknowledgeable`")]
pub fn vouched(verified: Index, durable: Index, heartbeat: bool, planted: Planted) -> Index {
    rules::acknowledgeable(verified, durable, heartbeat, planted)
}

/// Replaced by `Configuration::reached_by_quorum`.
#[deprecated(note = "use `Configuration::reached_by_quorum`")]
pub fn replicated(matched: &mut [Index], planted: Planted) -> Index {
    matched.sort_unstable();
    matched[matched.len() - rules::majority(matched.len(), planted)]
}

/// Replaced by `Configuration::reached_by_quorum`.
#[deprecated(note = "use `Configuration::reached_by_quorum`")]
pub fn confirmed_round(rounds: &mut [u64], planted: Planted) -> u64 {
    rounds.sort_unstable();
    rounds[rounds.len() - rules::majority(rounds.len(), planted)]
}

/// Replaced by `Configuration::has_quorum`.
#[deprecated(note = "use `Configuration::has_quorum`")]
pub fn quorum_in_reach(silences: &mut [Duration], limit: Duration, planted: Planted) -> bool {
    silences.sort_unstable();
    silences[rules::majority(silences.len(), planted) - 1] <= limit
}

/// Replaced by `disk::hard_state`.
#[deprecated(note = "use `disk::hard_state`")]
pub mod hard_state {
    pub use crate::disk::hard_state::{SavedState as Slotted, *};
}

/// Replaced by `disk::image`.
#[deprecated(note = "use `disk::image`")]
pub mod image {
    pub use crate::disk::image::*;
}

/// Replaced by `disk::wal`.
#[deprecated(note = "use `disk::wal`")]
pub mod wal {
    pub use crate::disk::wal::*;
}

/// Replaced by `transport`.
#[deprecated(note = "use `transport`")]
pub mod link {
    pub use crate::Carrier;
}

/// Replaced by `server::progress`.
#[deprecated(note = "use `server::progress`")]
pub mod progress {
    pub use crate::server::progress::Progress;
}
