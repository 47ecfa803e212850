//! What is changed between two runs: one thing at a time, so that the report can say which matters.

use std::fmt;

use serde::{Deserialize, Serialize};
use sim_runtime::ambient::{ANSWERS_ENTROPY, GuardSupport};
use sim_runtime::ambient::{HostVariation, Variables};
use sim_runtime::rng::mix;

use super::perform::Conditions;
use super::process::Surroundings;

/// What is different in the second run. A deterministic program cannot see any of it.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[doc(hidden)]
pub enum Perturbation {
    /// Nothing but that it is the second: on another thread of the same process, whose heap is laid out alike.
    Again,
    /// The process has run other seeds before.
    AfterOthers,
    /// It runs in a process of its own.
    FreshProcess,
    /// The keys of std's `RandomState` are others.
    HashKeys,
    /// Other random bytes come from the system.
    Entropy,
    /// Blocks come from the heap in another order of addresses.
    HeapOrder,
    /// `std::time::Instant` starts elsewhere and moves on between readings.
    MonotonicClock,
    /// `std::time::SystemTime` is 400 days ahead and moves on between readings; another time zone, in a process of its
    /// own.
    WallClock,
    /// Each environment variable that is set is missing, and each that is not set is `1`, in a process of its own.
    Environment,
    /// The working directory is another, in a process of its own.
    Folder,
    /// The machine has another number of processors, and the process another id, in a process of its own.
    Machine,
    /// Three other threads run other seeds meanwhile.
    Workers,
    /// Other threads compute and allocate meanwhile.
    Busy,
}

impl Perturbation {
    /// All of them, in the order in which they are tried.
    pub const ALL: [Self; 13] = [
        Self::Again,
        Self::AfterOthers,
        Self::FreshProcess,
        Self::HashKeys,
        Self::Entropy,
        Self::HeapOrder,
        Self::MonotonicClock,
        Self::WallClock,
        Self::Environment,
        Self::Folder,
        Self::Machine,
        Self::Workers,
        Self::Busy,
    ];

    /// Its name in reports and files.
    pub fn name(self) -> &'static str {
        match self {
            Self::Again => "repeating the seed",
            Self::AfterOthers => "after other runs",
            Self::FreshProcess => "fresh process",
            Self::HashKeys => "hash keys",
            Self::Entropy => "entropy",
            Self::HeapOrder => "heap order",
            Self::MonotonicClock => "monotonic clock",
            Self::WallClock => "wall clock and time zone",
            Self::Environment => "environment",
            Self::Folder => "working directory",
            Self::Machine => "processors and process id",
            Self::Workers => "worker threads",
            Self::Busy => "busy threads",
        }
    }

    /// Why it cannot be tried, if it cannot.
    pub(super) fn obstacle(self, has_processes: bool) -> Option<&'static str> {
        let in_process = self.surroundings() == Surroundings::SameProcess;
        let lacks_guard = match self {
            Self::HashKeys | Self::Entropy => !ANSWERS_ENTROPY,
            Self::MonotonicClock | Self::WallClock | Self::Machine => !GuardSupport::here().is_active(),
            _ => false,
        };
        if lacks_guard {
            // What the guard would hold still differs in every run by itself.
            GuardSupport::here().caveat()
        } else if !in_process && !has_processes {
            Some("nothing says how to start this test or command in a process of its own")
        } else {
            None
        }
    }

    /// Where it runs.
    pub(super) fn surroundings(self) -> Surroundings {
        match self {
            Self::FreshProcess | Self::Machine => Surroundings::Process,
            Self::WallClock => Surroundings::TimeZone,
            Self::Environment => Surroundings::Environment,
            Self::Folder => Surroundings::Folder,
            _ => Surroundings::SameProcess,
        }
    }

    /// Under which conditions it runs.
    pub(super) fn conditions(self, seed: u64) -> Conditions {
        let salt = mix(seed, 0x5A17) | 1;
        let usual = Conditions::default();
        let varied = |host| Conditions { host, ..Conditions::default() };
        match self {
            Self::Again | Self::FreshProcess | Self::Folder => usual,
            Self::AfterOthers => Conditions { before: 2, ..usual },
            Self::HashKeys => varied(HostVariation { hash_keys: salt, ..HostVariation::default() }),
            Self::Entropy => varied(HostVariation { entropy: salt, ..HostVariation::default() }),
            Self::HeapOrder => Conditions { heap: Some(salt), ..usual },
            Self::MonotonicClock => varied(HostVariation { monotonic: salt, ..HostVariation::default() }),
            Self::WallClock => varied(HostVariation { wall: salt, ..HostVariation::default() }),
            Self::Environment => {
                varied(HostVariation { variables: Some(Variables::opposite()), ..HostVariation::default() })
            }
            Self::Machine => varied(HostVariation { machine: salt, ..HostVariation::default() }),
            Self::Workers => Conditions { beside: 3, ..usual },
            Self::Busy => Conditions { busy: 2, ..usual },
        }
    }
}

impl fmt::Display for Perturbation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
