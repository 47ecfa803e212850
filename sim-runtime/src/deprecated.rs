//! Names of release 97254d4, each exported from the module that had it. See `sim-io/docs/upgrading.md`.

#![allow(deprecated, non_upper_case_globals, reason = "the names are those of the release")]

pub use sim_guard::{Door, Standing};

use crate::condition::{self, Condition, ConditionKey};
pub use crate::condition::{BUCKET_NS, Override, Sample, Set};
use crate::device::DeviceApi;
use crate::probe::{self, Moment, WindowId};
use crate::schedule::Schedule;
use crate::{Handle, NodeId, Owner};

/// Replaced by `condition::Condition`.
#[deprecated(note = "use `condition::Condition`")]
pub type Field = condition::Condition;

/// Replaced by `condition::ConditionKey`.
#[deprecated(note = "use `condition::ConditionKey`")]
pub type Row = condition::ConditionKey;

/// Replaced by `ambient::HostCallUse`.
#[deprecated(note = "use `ambient::HostCallUse`")]
pub type DoorUse = crate::ambient::HostCallUse;

/// Replaced by `condition::ALL_CONDITIONS`.
#[deprecated(note = "use `condition::ALL_CONDITIONS`")]
pub const ALL_FIELDS: &str = condition::ALL_CONDITIONS;

impl Set {
    /// Replaced by `Disabled`.
    #[deprecated(note = "use `Disabled`")]
    pub const Calm: Self = Self::Disabled;
}

impl Schedule {
    /// Replaced by `Shuffled`.
    #[deprecated(note = "use `Shuffled`")]
    pub const Field: Self = Self::Shuffled;
}

impl Sample {
    /// Replaced by `is_disabled`.
    #[deprecated(note = "use `is_disabled`")]
    pub fn is_calm(&self) -> bool {
        self.is_disabled()
    }
}

impl Handle {
    /// Replaced by `boot`.
    #[deprecated(note = "use `boot`")]
    pub fn restart(&self, id: NodeId) {
        self.boot(id);
    }

    /// Replaced by `DeviceApi::condition_key`.
    #[deprecated(note = "use `DeviceApi::condition_key`")]
    pub fn row(&self, condition: Condition, key: u64) -> ConditionKey {
        self.condition_key(condition, key)
    }

    /// Replaced by `DeviceApi::sample_key`.
    #[deprecated(note = "use `DeviceApi::sample_key`")]
    pub fn sample_row(&self, key: ConditionKey, bucket: u64, at_ns: u64) -> Sample {
        self.sample_key(key, bucket, at_ns)
    }

    /// Replaced by `probe::open_window`.
    #[deprecated(note = "use `probe::open_window`")]
    pub fn open_window(&self, owner: Owner, name: &'static str, expected_ns: Option<u64>) -> WindowId {
        probe::open_window(self, owner, Moment::new(name), expected_ns)
    }

    /// Replaced by `probe::close_window`.
    #[deprecated(note = "use `probe::close_window`")]
    pub fn close_window(&self, id: WindowId) {
        probe::close_window(self, id);
    }

    /// Replaced by `probe::is_window_open`.
    #[deprecated(note = "use `probe::is_window_open`")]
    pub fn is_window_open(&self, node: NodeId, name: &str) -> bool {
        probe::is_window_open(self, node, Moment::new(crate::moment::kept(name.to_owned())))
    }
}
