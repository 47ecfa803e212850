//! What the seed of a cluster contains: one [strategy](STRATEGIES) and some [parts](Part). No other file calculates with the
//! number of a seed.
//!
//! 1. Each strategy has a [`Schedule`]. Seeds 1 to 8 have the drawn strategy and the parts of [`FIRST_LAP`], or of
//!    [`FIRST_LAP_OF_UPGRADE`] if the cluster has a new version.
//! 2. Later seeds draw their strategy from [`STRATEGIES`], and their parts from [`PARTS`]. The draws are independent.
//! 3. Seeds 41 to 64 [prefer](CATCHING_UP) pairs of choices that no earlier seed had.
//! 4. A strategy that only some clusters have takes the seeds that its row reserves: `pairs` has 3, 8, 14 and so on, `rows`
//!    begins with 9, and `steps` with 11.
//! 5. A choice that the cluster cannot have is [left out or replaced](Wish::fit).
//!
//! A cluster without a new version that can have everything but the reserved strategies draws this second lap:
//!
//! | seed | strategy | parts |
//! |---|---|---|
//! | 9 | mixed | `MixedFaults`, `LongOutage`, `TestsDuringFaults`, `LongWatch` |
//! | 10 | rounds |  |
//! | 11 | mixed | `MixedFaults`, `RareMoments`, `TestsDuringFaults` |
//! | 12 | rounds | `Holds`, `TestsDuringFaults` |
//! | 13 | rounds | `TestsDuringFaults` |
//! | 14 | mixed | `MixedFaults`, `LongOutage`, `RareMoments`, `FirstStart`, `InterruptedStart` |
//! | 15 | mixed | `MixedFaults`, `TestsDuringFaults` |
//! | 16 | rounds |  |
//!
//! `faultrun replay SEED --plan` shows the choices of any seed.
//!
//! Not here: the faults that follow from the choices (`seed`, and the planner of each strategy).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::OnceLock;

use self::Schedule::{Drawn, Reserved};
use super::deck::Deck;
use super::planner::Planner;
use super::{deploy, mixed, pairs, rounds, steps};
use crate::model::choices::Part::{self, *};
use crate::model::choices::SeedChoices;

/// A way to plan the faults of a seed.
pub(super) struct Strategy {
    pub(super) name: &'static str,
    /// A cluster with a new version has only the strategies that are for upgrades, since its campaign is to test that version.
    is_for_upgrades: bool,
    schedule: Schedule,
    pub(super) planner: &'static dyn Planner,
}

/// The seeds of a strategy.
#[derive(Copy, Clone)]
enum Schedule {
    /// Seeds draw it, in proportion to its `weight`. Some of them also have [`MixedFaults`].
    Drawn { weight: u64, mixed_faults: Odds },
    /// It takes one of `every` seeds that have drawn the strategy `among`, after `after` of them, as long as its planner has
    /// [turns](Planner::turns). Its seeds have these `parts` in rotation. No other seed depends on whether a cluster has it.
    Reserved { among: &'static str, after: u64, every: u64, parts: &'static [&'static [Part]] },
}

/// So many seeds have a part, of so many: `Odds(1, 8)` is one in eight.
#[derive(Copy, Clone)]
struct Odds(u64, u64);

const ALWAYS: Odds = Odds(1, 1);
const NEVER: Odds = Odds(0, 1);

/// To add a strategy, write its [`Planner`] and give it a row here.
#[rustfmt::skip]
pub(super) const STRATEGIES: &[Strategy] = &[
    // Overlapping faults find the bugs of replication.
    Strategy { name: MIXED, is_for_upgrades: false, planner: &mixed::Mixed,
        schedule: Drawn { weight: 2, mixed_faults: ALWAYS } },
    // Single faults during requests find the bugs of clients and applications.
    Strategy { name: ROUNDS, is_for_upgrades: false, planner: &rounds::Rounds,
        schedule: Drawn { weight: 2, mixed_faults: NEVER } },
    // Mixed faults delay a deploy, so that most of them miss its migration.
    Strategy { name: DEPLOY, is_for_upgrades: true, planner: &deploy::Deploy,
        schedule: Drawn { weight: 1, mixed_faults: Odds(1, 4) } },
    // Two requests at once find the races of applications. A race must need no fault.
    Strategy { name: PAIRS, is_for_upgrades: false, planner: &pairs::Pairs { only_rows: false },
        schedule: Reserved { among: MIXED, after: 0, every: 3, parts: &[&[], &[Holds]] } },
    Strategy { name: ROWS, is_for_upgrades: false, planner: &pairs::Pairs { only_rows: true },
        schedule: Reserved { among: MIXED, after: 4, every: 6, parts: &[&[], &[Holds]] } },
    // A fault right after each change of a file finds writes that are not atomic. It begins after the first lap.
    Strategy { name: STEPS, is_for_upgrades: false, planner: &steps::Steps,
        schedule: Reserved { among: MIXED, after: 5, every: 3, parts: &[&[]] } },
];

const MIXED: &str = "mixed";
pub(super) const ROUNDS: &str = "rounds";
const DEPLOY: &str = "deploy";
pub(super) const PAIRS: &str = "pairs";
const ROWS: &str = "rows";
const STEPS: &str = "steps";

/// The seeds that can have a part.
#[derive(Copy, Clone)]
enum Among {
    All,
    Deploys,
    /// A first start would only delay the upgrade. A campaign without the new version tests it.
    OtherThanDeploys,
    With(Part),
    DeploysWithout(Part),
}

/// The parts other than [`MixedFaults`], with their shares. A part comes after those that it depends on.
const PARTS: &[(Part, Among, Odds)] = &[
    // These two then have the same share of all seeds as in a Rust test, a quarter.
    (LongOutage, Among::With(MixedFaults), Odds(1, 2)),
    (RareMoments, Among::With(MixedFaults), Odds(1, 2)),
    // `initdb` and migrations cost several times as much as the rest of a seed.
    (FirstStart, Among::OtherThanDeploys, Odds(1, 8)),
    // A start has many moments for an interruption, and only one end.
    (InterruptedStart, Among::With(FirstStart), Odds(2, 3)),
    (Rollback, Among::Deploys, Odds(1, 2)),
    (InterruptedRollback, Among::With(Rollback), Odds(1, 2)),
    // Undisturbed deploys hardly differ, so those of the first lap suffice. A seed has one interruption, whose effect is then clear.
    (InterruptedUpgrade, Among::DeploysWithout(InterruptedRollback), ALWAYS),
    // Holds make a seed up to half as dear again.
    (Holds, Among::All, Odds(1, 8)),
    // An interrupted test can leave data that fails the next, so some seeds judge the services without that.
    (TestsDuringFaults, Among::All, Odds(2, 3)),
    // A minute of idle servers can cost as much as the rest of a seed.
    (LongWatch, Among::All, Odds(1, 7)),
];

/// What seeds 1 to 8 have in place of their draws.
type Lap = [(&'static str, &'static [Part]); 8];

/// Most campaigns are short, so they begin with the rounds that find most.
#[rustfmt::skip]
const FIRST_LAP: Lap = [
    /* 1 */ (ROUNDS, &[LongWatch]),
    /* 2 */ (ROUNDS, &[TestsDuringFaults]),
    /* 3 */ (MIXED, &[MixedFaults, LongOutage, TestsDuringFaults]), // reserved for pairs
    /* 4 */ (MIXED, &[MixedFaults, RareMoments, FirstStart]),
    /* 5 */ (ROUNDS, &[TestsDuringFaults]),
    /* 6 */ (ROUNDS, &[TestsDuringFaults]),
    /* 7 */ (MIXED, &[MixedFaults, LongOutage, Holds]),
    /* 8 */ (MIXED, &[MixedFaults, RareMoments, TestsDuringFaults]), // reserved for pairs
];

/// The first two seeds show whether the upgrade and the rollback work without any fault.
#[rustfmt::skip]
const FIRST_LAP_OF_UPGRADE: Lap = [
    /* 1 */ (DEPLOY, &[LongWatch]),
    /* 2 */ (DEPLOY, &[Rollback, TestsDuringFaults, LongWatch]),
    /* 3 */ (DEPLOY, &[InterruptedUpgrade, MixedFaults, LongOutage, TestsDuringFaults]),
    /* 4 */ (DEPLOY, &[Rollback, InterruptedRollback]),
    /* 5 */ (DEPLOY, &[InterruptedUpgrade, TestsDuringFaults]),
    /* 6 */ (DEPLOY, &[InterruptedUpgrade, Rollback, TestsDuringFaults]),
    /* 7 */ (DEPLOY, &[InterruptedUpgrade, MixedFaults, LongOutage, Holds]),
    /* 8 */ (DEPLOY, &[Rollback, InterruptedRollback, TestsDuringFaults]),
];

/// By chance, two rare parts would meet once in about a hundred seeds. So each of these seeds draws its parts [`VARIANTS`] times, and
/// keeps the first draw with the most new pairs. The first 64 seeds then have every pair that is permitted.
const CATCHING_UP: RangeInclusive<u64> = 41..=64;
const VARIANTS: u64 = 64;

/// What the services, the load and the enabled faults of a cluster allow.
pub(super) struct Possible {
    pub(super) has_new_version: bool,
    /// The strategies whose planners can work, each with its [turns](Planner::turns).
    pub(super) strategies: BTreeMap<&'static str, u64>,
    pub(super) parts: BTreeSet<Part>,
    /// Holds are the only fault, so every seed has them.
    pub(super) has_only_holds: bool,
}

/// Makes the choices for the seeds of one cluster.
pub(super) struct Chooser {
    possible: Possible,
    /// The choices of the seeds that are [`CATCHING_UP`]. Each depends on those before it, so they are made together.
    catching_up: OnceLock<BTreeMap<u64, SeedChoices>>,
}

impl Chooser {
    pub(super) fn new(possible: Possible) -> Self {
        Self { possible, catching_up: OnceLock::new() }
    }

    pub(super) fn of_seed(&self, seed: u64) -> SeedChoices {
        if CATCHING_UP.contains(&seed) {
            return self.catching_up.get_or_init(|| self.catch_up())[&seed].clone();
        }
        self.variant(seed, 0)
    }

    fn variant(&self, seed: u64, variant: u64) -> SeedChoices {
        let wish = Wish::of_seed(seed, variant, self.possible.has_new_version);
        wish.or_reserved(&self.possible).fit(&self.possible).into_choices(seed)
    }

    fn catch_up(&self) -> BTreeMap<u64, SeedChoices> {
        let mut known_pairs = BTreeSet::new();
        for earlier in 1..*CATCHING_UP.start() {
            known_pairs.extend(pairs(&self.variant(earlier, 0)));
        }

        let mut chosen = BTreeMap::new();
        for seed in CATCHING_UP {
            let new_pairs =
                |choices: &SeedChoices| pairs(choices).filter(|pair| !known_pairs.contains(pair)).count();
            // Of equal variants, `max_by_key` returns the last.
            let variants = (0..VARIANTS).rev().map(|variant| self.variant(seed, variant));
            let best = variants.max_by_key(new_pairs).expect("a seed has a variant");

            known_pairs.extend(pairs(&best));
            chosen.insert(seed, best);
        }
        chosen
    }
}

/// Returns the number of seeds, from seed 1, of which `turns` have rounds. `turns` is at least 1.
pub(super) fn seeds_with_rounds(turns: u64) -> u64 {
    let is_last = |wish: Wish| wish.strategy == ROUNDS && wish.turn == turns - 1;
    (1..).find(|seed| is_last(Wish::of_seed(*seed, 0, false))).expect("each turn comes")
}

/// Returns the seed with pairs that comes after `turn` others. Seeds 1 and 2 keep their faults, since a campaign of one or two seeds is
/// meant to test those.
pub(super) fn seed_with_pairs(turn: u64) -> u64 {
    let is_due = |wish: Wish| Strategy::named(PAIRS).taking(&wish).is_some_and(|taken| taken.turn == turn);
    (1..).find(|seed| is_due(Wish::of_seed(*seed, 0, false))).expect("each turn comes")
}

impl Strategy {
    pub(super) fn named(name: &str) -> &'static Self {
        STRATEGIES.iter().find(|strategy| strategy.name == name).expect("each strategy has a row")
    }

    /// The seed that has `drawn` these choices, if this strategy reserves it.
    fn taking(&self, drawn: &Wish) -> Option<Wish> {
        let Reserved { among, after, every, parts } = self.schedule else { return None };
        let passed = drawn.turn.checked_sub(after)?;
        if drawn.strategy != among || !passed.is_multiple_of(every) {
            return None;
        }

        let turn = passed / every;
        let parts = parts[(turn % parts.len() as u64) as usize].iter().copied().collect();
        Some(Wish { strategy: self.name, turn, parts })
    }
}

/// The choices of a seed, if its cluster could have everything.
struct Wish {
    strategy: &'static str,
    /// The number of earlier seeds with this strategy.
    turn: u64,
    parts: BTreeSet<Part>,
}

impl Wish {
    fn of_seed(seed: u64, variant: u64, has_new_version: bool) -> Self {
        let lap = if has_new_version { &FIRST_LAP_OF_UPGRADE } else { &FIRST_LAP };
        let count =
            |seeds: &[(&str, _)], name: &str| seeds.iter().filter(|seed| seed.0 == name).count() as u64;

        let place = seed.wrapping_sub(1);
        match place.checked_sub(lap.len() as u64) {
            None => {
                let (strategy, parts) = lap[place as usize];
                let turn = count(&lap[..place as usize], strategy);
                Self { strategy, turn, parts: parts.iter().copied().collect() }
            }
            Some(position) => {
                let drawn = Self::draw(position, variant, has_new_version);
                Self { turn: drawn.turn + count(lap, drawn.strategy), ..drawn }
            }
        }
    }

    /// Draws the seed that comes `position` seeds after the first lap. Its variants have the same strategy.
    fn draw(position: u64, variant: u64, has_new_version: bool) -> Self {
        let strategies = STRATEGIES.iter().filter(|strategy| strategy.is_for_upgrades == has_new_version);
        let cards = Vec::from_iter(strategies.filter_map(|strategy| match strategy.schedule {
            Drawn { weight, mixed_faults } => Some(((strategy.name, mixed_faults), weight)),
            Reserved { .. } => None,
        }));
        let chosen = Deck { name: "strategy", cards: &cards }.deal(position, 0);
        let (strategy, mixed_faults) = chosen.card;

        // A part that depends on another is dealt only to the seeds with that one, so each part keeps its own count of seeds.
        let deal = |part: Part, Odds(some, all), position| {
            let deck = Deck { name: &format!("{part:?}"), cards: &[(true, some), (false, all - some)] };
            let dealt = deck.deal(position, variant);
            dealt.card.then_some((part, dealt.turn))
        };
        let mut turns = BTreeMap::from_iter(deal(MixedFaults, mixed_faults, chosen.turn));
        for &(part, among, odds) in PARTS {
            let position = match among {
                Among::All => Some(position),
                Among::Deploys => has_new_version.then_some(position),
                Among::OtherThanDeploys => (!has_new_version).then_some(position),
                Among::With(other) => turns.get(&other).copied(),
                Among::DeploysWithout(other) => {
                    (has_new_version && !turns.contains_key(&other)).then_some(position)
                }
            };
            turns.extend(position.and_then(|position| deal(part, odds, position)));
        }
        Self { strategy, turn: chosen.turn, parts: turns.into_keys().collect() }
    }

    /// Gives the seed to the strategy that reserves it, if the cluster has that.
    fn or_reserved(self, possible: &Possible) -> Self {
        let has_turn =
            |wish: &Self| possible.strategies.get(wish.strategy).is_some_and(|turns| wish.turn < *turns);
        STRATEGIES.iter().filter_map(|strategy| strategy.taking(&self)).find(has_turn).unwrap_or(self)
    }

    fn into_choices(self, seed: u64) -> SeedChoices {
        SeedChoices {
            strategy: self.strategy.to_owned(),
            turn: self.turn,
            parts: self.parts,
            turn_of_collections: seed.wrapping_sub(1) as u32,
        }
    }

    /// Leaves out what the cluster cannot have. A seed that would then lack any fault gets others.
    fn fit(mut self, possible: &Possible) -> Self {
        const REPLACEMENTS: [(Part, Part); 3] = [
            (Rollback, InterruptedUpgrade),
            (InterruptedRollback, InterruptedUpgrade),
            (InterruptedUpgrade, MixedFaults),
        ];
        for (part, replacement) in REPLACEMENTS {
            if self.parts.contains(&part) && !possible.parts.contains(&part) {
                self.parts.insert(replacement);
            }
        }

        if !possible.strategies.contains_key(self.strategy) {
            self.strategy = if possible.has_new_version { DEPLOY } else { MIXED };
            self.parts.insert(MixedFaults);
        }
        if possible.has_only_holds {
            self.parts.insert(Holds);
        }

        self.parts.retain(|part| possible.parts.contains(part));
        self
    }
}

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Choice {
    Strategy(&'static str),
    Part(Part),
}

/// Returns each pair of the choices of one seed, with the lesser choice first.
fn pairs(choices: &SeedChoices) -> impl Iterator<Item = (Choice, Choice)> + '_ {
    let parts = || choices.parts.iter().map(|part| Choice::Part(*part));
    let all = [Choice::Strategy(Strategy::named(&choices.strategy).name)].into_iter().chain(parts());
    all.flat_map(move |first| {
        parts().filter(move |second| first < *second).map(move |second| (first, second))
    })
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    fn all_parts() -> BTreeSet<Part> {
        PARTS.iter().map(|(part, ..)| *part).chain([MixedFaults]).collect()
    }

    fn everything(has_new_version: bool) -> Chooser {
        let drawn = STRATEGIES.iter().filter(|strategy| matches!(strategy.schedule, Drawn { .. }));
        let strategies = drawn.map(|strategy| (strategy.name, u64::MAX)).collect();
        Chooser::new(Possible { has_new_version, strategies, parts: all_parts(), has_only_holds: false })
    }

    fn with_collections() -> Chooser {
        let mut possible = everything(false).possible;
        possible.strategies.insert(PAIRS, u64::MAX);
        Chooser::new(possible)
    }

    fn with_rows() -> Chooser {
        let mut possible = with_collections().possible;
        possible.strategies.insert(ROWS, u64::MAX);
        Chooser::new(possible)
    }

    /// Returns the reason why no seed has these two choices.
    fn why_forbidden(first: Choice, second: Part) -> Option<&'static str> {
        let is_of_deploy = |part| matches!(part, Rollback | InterruptedUpgrade | InterruptedRollback);
        let is_of_start = |part| matches!(part, FirstStart | InterruptedStart);
        let is_of_mixed_faults = |part| matches!(part, MixedFaults | LongOutage | RareMoments);

        let (has_deploy, lacks_deploy, lacks_mixed_faults) = match first {
            Choice::Strategy(name) => {
                let strategy = Strategy::named(name);
                (
                    strategy.is_for_upgrades,
                    !strategy.is_for_upgrades,
                    !matches!(strategy.schedule, Drawn { mixed_faults: Odds(1.., _), .. }),
                )
            }
            Choice::Part(part) => (is_of_deploy(part), is_of_start(part), false),
        };

        if matches!(first, Choice::Strategy(PAIRS | ROWS)) && second != Holds {
            Some("a race must need no fault")
        } else if first == Choice::Strategy(STEPS) {
            Some("other faults would keep the load from making the writes")
        } else if has_deploy && is_of_start(second) || lacks_deploy && is_of_deploy(second) {
            Some(
                "a cluster with a new version has only deploys, and these begin with the disks after the first start",
            )
        } else if lacks_mixed_faults && is_of_mixed_faults(second) {
            Some("other faults would hide the effect of this strategy's own")
        } else if (first, second) == (Choice::Part(InterruptedUpgrade), InterruptedRollback) {
            Some("a seed has one interruption")
        } else {
            None
        }
    }

    #[test]
    fn within_64_seeds_each_pair_of_choices_occurs_unless_it_is_forbidden() {
        let mut found = BTreeSet::new();
        for chooser in [everything(false), everything(true), with_rows()] {
            (1..=64).for_each(|seed| found.extend(pairs(&chooser.of_seed(seed))));
        }

        let strategies = STRATEGIES.iter().map(|strategy| Choice::Strategy(strategy.name));
        for first in strategies.chain(all_parts().into_iter().map(Choice::Part)) {
            for second in all_parts().into_iter().filter(|second| first < Choice::Part(*second)) {
                let why = why_forbidden(first, second);
                let occurs = found.contains(&(first, Choice::Part(second)));
                assert_eq!(occurs, why.is_none(), "{first:?} with {second:?}: {why:?}");
            }
        }
    }

    #[test]
    fn later_seeds_have_each_part_with_its_odds_and_whatever_else_they_have() {
        let chooser = everything(false);
        let all = Vec::from_iter((1_000..9_400).map(|seed| chooser.of_seed(seed)));
        let per_mille = |among: &dyn Fn(&SeedChoices) -> bool, part| {
            let seeds = all.iter().filter(|choices| among(choices));
            1_000 * seeds.clone().filter(|choices| choices.has(part)).count() / seeds.count()
        };

        assert!(per_mille(&|_| true, Holds).abs_diff(125) <= 1);
        assert!(per_mille(&|choices| choices.has(MixedFaults), LongOutage).abs_diff(500) <= 1);
        for other in [MixedFaults, LongOutage, FirstStart, LongWatch] {
            assert!(per_mille(&|choices| choices.has(other), Holds).abs_diff(125) <= 30, "{other:?}");
        }
    }

    #[test]
    fn pairs_take_a_sixth_of_the_seeds_and_leave_the_others_alone() {
        let usual = everything(false);
        let chooser = with_collections();
        let has_pairs = |seed: &u64| chooser.of_seed(*seed).strategy == PAIRS;

        assert_eq!((1..).find(has_pairs), Some(seed_with_pairs(0)));
        assert!(has_pairs(&seed_with_pairs(1)) && chooser.of_seed(seed_with_pairs(1)).has(Holds));
        assert_eq!((1..=600).filter(has_pairs).count(), 100);
        assert!(
            (1..=40).filter(|seed| !has_pairs(seed)).all(|seed| chooser.of_seed(seed) == usual.of_seed(seed))
        );
    }

    #[test]
    fn rows_take_a_twelfth_of_the_seeds_from_seed_9_on() {
        let chooser = with_rows();
        let seeds = Vec::from_iter((1..=600).filter(|seed| chooser.of_seed(*seed).strategy == ROWS));
        assert_eq!((seeds[0], seeds.len()), (9, 50));
    }

    #[test]
    fn steps_take_as_many_seeds_as_they_need_and_two_of_the_first_twenty() {
        let mut possible = with_collections().possible;
        possible.strategies.insert(STEPS, 3);
        let chooser = Chooser::new(possible);

        let seeds = Vec::from_iter((1..=600).filter(|seed| chooser.of_seed(*seed).strategy == STEPS));
        assert!(matches!(seeds[..], [11, ..=20, _]), "{seeds:?}");

        let usual = with_collections();
        assert!(
            (1..=100)
                .filter(|seed| !CATCHING_UP.contains(seed))
                .all(|seed| seeds.contains(&seed) || chooser.of_seed(seed) == usual.of_seed(seed))
        );
    }

    #[test]
    fn no_seed_is_reserved_twice() {
        for seed in 1..=600 {
            let drawn = Wish::of_seed(seed, 0, false);
            assert!(STRATEGIES.iter().filter_map(|strategy| strategy.taking(&drawn)).count() <= 1, "{seed}");
        }
        assert_eq!([0, 1, 2].map(seed_with_pairs), [3, 8, 14]);
    }

    #[test]
    fn the_turns_of_each_strategy_have_no_gap() {
        let chooser = everything(false);
        let all = Vec::from_iter((1..=100).map(|seed| chooser.of_seed(seed)));
        let turns = all.iter().filter(|choices| choices.strategy == ROUNDS).map(|choices| choices.turn);
        assert!(turns.clone().eq(0..turns.count() as u64));
        assert_eq!([1, 2, 3, 4].map(seeds_with_rounds), [1, 2, 5, 6]);
    }

    #[test]
    fn a_seed_has_nothing_that_its_cluster_cannot_have_and_yet_has_faults() {
        for (has_new_version, strategy) in [(false, MIXED), (true, DEPLOY)] {
            let chooser = Chooser::new(Possible {
                has_new_version,
                strategies: [(MIXED, u64::MAX), (DEPLOY, u64::MAX)].into(),
                parts: [MixedFaults].into(),
                has_only_holds: false,
            });
            for seed in (2..=64).chain([0, u64::MAX]) {
                let choices = chooser.of_seed(seed);
                assert_eq!((&*choices.strategy, choices.parts), (strategy, [MixedFaults].into()), "{seed}");
            }
        }
    }

    #[test]
    fn the_head_of_this_file_shows_the_second_lap() {
        let row = |seed| {
            let SeedChoices { strategy, parts, .. } = everything(false).of_seed(seed);
            let parts = Vec::from_iter(parts.iter().map(|part| format!("`{part:?}`")));
            format!("//! | {seed} | {strategy} | {} |\n", parts.join(", "))
        };
        let table = String::from_iter((9..=16).map(row));
        assert!(include_str!("choices.rs").contains(&table), "the table should be:\n{table}");
    }

    #[test]
    fn the_manual_has_a_row_for_each_strategy_and_part() {
        let manual = include_str!("../../../docs/design/seed.md");
        let parts = all_parts().into_iter().map(|part| serde_json::json!(part));
        for name in STRATEGIES.iter().map(|strategy| strategy.name.into()).chain(parts) {
            assert!(manual.contains(&format!("\n| `{}` |", name.as_str().unwrap())), "{name}");
        }
    }

    #[test]
    fn choices_survive_their_file_which_refuses_other_keys() {
        for seed in 1..=16 {
            let choices = everything(seed > 8).of_seed(seed);
            let mut written = serde_json::json!(choices);
            assert_eq!(SeedChoices::deserialize(&written).unwrap(), choices);

            written["long_wait"] = true.into();
            assert!(SeedChoices::deserialize(&written).is_err());
        }
    }
}
