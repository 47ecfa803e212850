//! The choices of a cluster's seed, as a timeline stores them.
//!
//! Not here: which seed has which (`faults::choices`).

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// Timelines of release 29202fd and earlier have the long watch in seeds 1, 9, 17 and so on.
const FORMER_LAP: u64 = 8;

/// The choices of one seed. A timeline stores them, so they stay when shrinking tries another seed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SeedChoices {
    /// The name of the strategy that has planned the faults.
    pub(crate) strategy: String,
    /// The number of earlier seeds with that strategy. Rounds select their service by it.
    pub(crate) turn: u64,
    pub(crate) parts: BTreeSet<Part>,
    /// Seeds take turns with the collections of an application. This counts the turns from 0.
    pub(crate) turn_of_collections: u32,
}

/// Something that a seed has or lacks.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Part {
    /// Faults of all enabled kinds strike at random times, and can overlap.
    MixedFaults,
    /// The mixed faults end with one long outage.
    LongOutage,
    /// Further faults wait for rare calls, such as the rename of a file.
    RareMoments,
    /// The run makes the first start, where others begin with the saved installation.
    FirstStart,
    /// A kill or a power loss strikes during that start.
    InterruptedStart,
    /// The old version returns after the upgrade.
    Rollback,
    /// One fault strikes during the upgrade.
    InterruptedUpgrade,
    /// One fault strikes during the rollback.
    InterruptedRollback,
    /// Threads are paused between instructions.
    Holds,
    /// A suite of tests that can be repeated also runs during the faults.
    TestsDuringFaults,
    /// The services are watched for a minute after the faults, whatever that costs.
    LongWatch,
}

impl SeedChoices {
    pub(crate) fn has(&self, part: Part) -> bool {
        self.parts.contains(&part)
    }

    pub(crate) fn checks(&self) -> CheckChoices {
        CheckChoices {
            has_long_watch: self.has(Part::LongWatch),
            turn_of_collections: self.turn_of_collections,
        }
    }
}

/// The choices that the run itself reads. The others have become its plan.
#[derive(Copy, Clone)]
pub(crate) struct CheckChoices {
    pub(crate) has_long_watch: bool,
    turn_of_collections: u32,
}

impl CheckChoices {
    /// Returns those of a run without stored choices: a pilot run, or a timeline of release 29202fd or earlier.
    pub(crate) fn of_older_timeline(seed: u64) -> Self {
        Self { has_long_watch: seed % FORMER_LAP == 1, turn_of_collections: seed.wrapping_sub(1) as u32 }
    }

    /// Returns the first of the `count` collections that the run uses, if each run uses `per_run`.
    pub(crate) fn first_collection(self, per_run: usize, count: usize) -> usize {
        let turn = self.turn_of_collections as usize;
        // The shift changes which collections are used together.
        let shift = turn / FORMER_LAP as usize;
        (turn * per_run + shift) % count.max(1)
    }
}
