//! What the seed of a cluster contains. No other file calculates with the number of a seed.
//!
//! The first eight seeds of a cluster that can have everything:
//!
//! | seed | without a new version | with one, and with rollbacks |
//! |---|---|---|
//! | 1 | rounds, and the long watch | an undisturbed upgrade, and the long watch |
//! | 2 | rounds | an undisturbed upgrade and rollback, and the long watch |
//! | 3 | mixed faults | an interrupted upgrade, with mixed faults |
//! | 4 | a whole first start, then mixed faults | an upgrade, and an interrupted rollback |
//! | 5 | rounds | an interrupted upgrade |
//! | 6 | rounds | an interrupted upgrade, and a rollback |
//! | 7 | mixed faults, and holds | an interrupted upgrade, with mixed faults and holds |
//! | 8 | mixed faults | an upgrade, and an interrupted rollback |
//!
//! Later seeds repeat this lap, with three differences: each deploy is interrupted, two of three first starts are interrupted, and
//! every seventh seed has the long watch, so that it meets each of the other choices.
//!
//! Not here: the faults that follow from the choices (`faults`), and what every simulation draws, such as rare moments (`sim_io`).

use serde::{Deserialize, Serialize};

const LAP: u64 = 8;

/// A campaign begins with the saved installation, since `initdb` and migrations cost several times as much as the rest of a seed.
const PLACE_OF_FIRST_START: u64 = 4;
/// The first of them, and every third, is not interrupted.
const STARTS_PER_WHOLE_ONE: u64 = 3;

/// A mixed seed. Holds make it up to half as dear again.
const PLACE_OF_HOLDS: u64 = 7;

/// It has no factor in common with the other periods.
const SEEDS_PER_LONG_WATCH: u64 = 7;
/// The first seed with an interrupted first start.
const FIRST_LATER_LONG_WATCH: u64 = 12;

/// Seeds 1, 4, 7 and so on run no tests during their faults; see `load::tests`.
const SEEDS_PER_UNDISTURBED_TESTS: u64 = 3;

/// The choices of one seed. A timeline stores them, so they stay when shrinking tries another seed.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SeedChoices {
    pub(crate) strategy: Strategy,
    pub(crate) first_start: FirstStart,
    #[serde(rename = "holds")]
    pub(crate) has_holds: bool,
    /// Whether a suite of tests that can be repeated also runs during the faults.
    #[serde(rename = "tests_during_faults")]
    pub(crate) has_tests_during_faults: bool,
    pub(crate) checks: CheckChoices,
}

/// The choices that the run itself reads. The others have become its plan.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CheckChoices {
    /// Whether the services are watched for a minute after the faults, whatever that costs.
    #[serde(rename = "long_watch")]
    pub(crate) has_long_watch: bool,
    /// Seeds take turns with the collections of an application. This counts the turns from 0.
    pub(crate) turn_of_collections: u32,
}

/// How the faults are planned.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Strategy {
    /// Faults strike all services at random, and can overlap.
    Mixed,
    /// One service is struck again and again. `turn` counts such seeds from 0, and selects the service.
    Rounds { turn: u64 },
    /// The cluster is upgraded.
    Deploy(Deploy),
}

#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Deploy {
    pub(crate) rolls_back: bool,
    pub(crate) interrupted: Option<Step>,
    #[serde(rename = "mixed_faults")]
    pub(crate) has_mixed_faults: bool,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Step {
    Upgrade,
    Rollback,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FirstStart {
    /// The run begins as the cluster usually does, with the saved installation if there is one.
    Usual,
    Whole,
    Interrupted,
}

/// What the services, the load and the enabled faults of a cluster allow.
#[derive(Copy, Clone, Debug, Default)]
pub(crate) struct Possible {
    pub(crate) rounds: bool,
    pub(crate) upgrade: bool,
    pub(crate) rollback: bool,
    pub(crate) interrupted_deploy: bool,
    pub(crate) first_start: bool,
    pub(crate) interrupted_start: bool,
    pub(crate) holds: bool,
    /// Holds are the only fault, so every seed has them.
    pub(crate) only_holds: bool,
    pub(crate) repeated_tests: bool,
}

impl SeedChoices {
    pub(crate) fn of(seed: u64, possible: Possible) -> Self {
        let strategy = Strategy::of(seed, possible);

        let makes_first_start =
            possible.first_start && !possible.upgrade && seed % LAP == PLACE_OF_FIRST_START;
        let is_start_interrupted =
            possible.interrupted_start && !(seed / LAP).is_multiple_of(STARTS_PER_WHOLE_ONE);
        let first_start = match (makes_first_start, is_start_interrupted) {
            (false, _) => FirstStart::Usual,
            (true, false) => FirstStart::Whole,
            (true, true) => FirstStart::Interrupted,
        };

        let has_holds = possible.holds && (possible.only_holds || seed % LAP == PLACE_OF_HOLDS);

        let is_undisturbed_deploy =
            matches!(strategy, Strategy::Deploy(Deploy { interrupted: None, has_mixed_faults: false, .. }));
        let has_long_watch = match seed.checked_sub(FIRST_LATER_LONG_WATCH) {
            Some(later) => later.is_multiple_of(SEEDS_PER_LONG_WATCH),
            None => seed == 1 || is_undisturbed_deploy,
        };

        let checks = CheckChoices { has_long_watch, ..CheckChoices::of_older_timeline(seed) };
        let has_tests_during_faults = possible.repeated_tests && seed % SEEDS_PER_UNDISTURBED_TESTS != 1;
        Self { strategy, first_start, has_holds, has_tests_during_faults, checks }
    }
}

impl Strategy {
    fn of(seed: u64, possible: Possible) -> Self {
        // Half a lap has two seeds with rounds.
        let half_lap = seed / (LAP / 2);
        let place = seed % (LAP / 2);

        if possible.upgrade {
            let rolls_back = possible.rollback && seed.is_multiple_of(2);
            let is_undisturbed = seed == 1 || seed == 2 && rolls_back;
            let step = if rolls_back && place == 0 { Step::Rollback } else { Step::Upgrade };
            let interrupted = (possible.interrupted_deploy && !is_undisturbed).then_some(step);

            // A seed that cannot be interrupted would otherwise repeat seed 1.
            let has_mixed_faults = !is_undisturbed && (place == 3 || interrupted.is_none());
            Self::Deploy(Deploy { rolls_back, interrupted, has_mixed_faults })
        } else if possible.rounds && matches!(place, 1 | 2) {
            Self::Rounds { turn: half_lap * 2 + place - 1 }
        } else {
            Self::Mixed
        }
    }
}

/// The number of seeds, from seed 1, of which `turns` have rounds. `turns` is at least 1.
pub(crate) fn seeds_with_rounds(turns: u64) -> u64 {
    let possible = Possible { rounds: true, ..Possible::default() };
    let last = Strategy::Rounds { turn: turns - 1 };
    (1..).find(|seed| Strategy::of(*seed, possible) == last).expect("each turn comes")
}

impl CheckChoices {
    /// For a run without stored choices: a pilot run, or a timeline of release 29202fd or earlier.
    pub(crate) fn of_older_timeline(seed: u64) -> Self {
        Self { has_long_watch: seed % LAP == 1, turn_of_collections: seed.wrapping_sub(1) as u32 }
    }

    /// The first of the `count` collections that the run uses, if each run uses `per_run`.
    pub(crate) fn first_collection(self, per_run: usize, count: usize) -> usize {
        let turn = self.turn_of_collections as usize;
        // The shift in each lap unties the collections from the services that rounds strike.
        (turn * per_run + turn / LAP as usize) % count.max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: Possible = Possible {
        rounds: true,
        upgrade: true,
        rollback: true,
        interrupted_deploy: true,
        first_start: true,
        interrupted_start: true,
        holds: true,
        only_holds: false,
        repeated_tests: true,
    };
    const WITHOUT_UPGRADE: Possible = Possible { upgrade: false, ..ALL };

    fn deploy(choices: &SeedChoices) -> Option<Deploy> {
        if let Strategy::Deploy(deploy) = choices.strategy { Some(deploy) } else { None }
    }

    #[test]
    fn within_64_seeds_the_long_watch_meets_each_other_choice() {
        type Has = fn(&SeedChoices) -> bool;
        let others: [(Possible, Has); 10] = [
            (WITHOUT_UPGRADE, |it| it.strategy == Strategy::Mixed),
            (WITHOUT_UPGRADE, |it| matches!(it.strategy, Strategy::Rounds { turn: 1.. })),
            (WITHOUT_UPGRADE, |it| it.first_start == FirstStart::Interrupted),
            (WITHOUT_UPGRADE, |it| it.has_holds),
            (WITHOUT_UPGRADE, |it| it.has_tests_during_faults),
            (ALL, |it| deploy(it).is_some_and(|it| it.rolls_back && it.interrupted.is_none())),
            (ALL, |it| deploy(it).is_some_and(|it| it.rolls_back && it.interrupted == Some(Step::Upgrade))),
            (ALL, |it| deploy(it).is_some_and(|it| it.interrupted == Some(Step::Rollback))),
            (ALL, |it| deploy(it).is_some_and(|it| it.has_mixed_faults)),
            (ALL, |it| it.has_holds),
        ];
        for (row, (possible, has)) in others.into_iter().enumerate() {
            let mut watched =
                (1..=64).map(|seed| SeedChoices::of(seed, possible)).filter(|it| it.checks.has_long_watch);
            assert!(watched.any(|choices| has(&choices)), "row {row}");
        }
    }

    #[test]
    fn a_seed_has_nothing_that_its_cluster_cannot_have() {
        for seed in (0..64).chain([u64::MAX]) {
            let SeedChoices { strategy, first_start, has_holds, .. } =
                SeedChoices::of(seed, Possible::default());
            assert_eq!((strategy, first_start, has_holds), (Strategy::Mixed, FirstStart::Usual, false));
        }
    }

    #[test]
    fn choices_survive_their_file_which_refuses_other_keys() {
        for (seed, possible) in (1..=24).flat_map(|seed| [(seed, ALL), (seed, WITHOUT_UPGRADE)]) {
            let choices = SeedChoices::of(seed, possible);
            let mut written = serde_json::json!(choices);
            assert_eq!(SeedChoices::deserialize(&written).unwrap(), choices);

            written["long_wait"] = true.into();
            assert!(SeedChoices::deserialize(&written).is_err());
        }
    }
}
