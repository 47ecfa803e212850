//! Plans a seed without faults, in which the HTTP client sends two requests at once, again and again.
//!
//! Not here: the requests and their verdict (`faultrun_http::pairs`).

use std::time::Duration;

use super::planner::{Plan, Planner, Seed, Timeline};
use super::{choices, holds};
use crate::model::choices::{Part, SeedChoices};
use crate::model::pace::Pace;
use crate::model::parameters;
use crate::model::prepared::Prepared;
use crate::services::devices::ease_settings;

/// Each pair is tried at so many offsets, if the budget allows.
const TRIES: u32 = 24;
/// The budget in system calls. It takes about a CPU minute in a large application.
const CALLS: u64 = 350_000;
/// A create, the pair, a read and a delete. Attempts in series add to that, and some pairs need less.
const REQUESTS_PER_ATTEMPT: u64 = 5;
/// The client ends the run when it is done. Rate limits and caches can take much virtual time.
pub(super) const LONGEST_RUN: Duration = Duration::from_secs(6 * 3_600);

/// The seed for the main collections of a large document takes this turn of the pairs, and this part of their budget.
const TURN_OF_MAIN: u64 = 2;
const SHARE_OF_MAIN: u64 = 4;

/// The seeds with which a campaign begins, and the number of seeds that it has run when it has tried all pairs. That number lacks the
/// [seed of the main collections](seed_of_main_collections).
pub(crate) fn opening_seeds(cluster: &Prepared, pace: &Pace) -> (Vec<u64>, u64) {
    if !cluster.has_pairs() {
        return (Vec::new(), 0);
    }

    let [plain, with_holds] = [0, 1].map(choices::seed_with_pairs);
    let (first, count) = if prefers_holds(cluster, pace) { (with_holds, plain + 1) } else { (plain, plain) };
    (seed_of_main_collections(cluster).into_iter().chain([first]).collect(), count)
}

fn prefers_holds(cluster: &Prepared, pace: &Pace) -> bool {
    // A server that asks no other host seldom waits within a request, so only a hold lets another request overtake.
    let mut pages = cluster.plan.sites.iter().flat_map(|site| &site.pages);
    let stores_by_itself = match cluster.plan.collections().next() {
        Some(_) => cluster.plan.collections().all(|collection| collection.reached.is_empty()),
        None => pages.all(|page| page.reached.is_empty()),
    };
    // A small server is through both seeds in seconds, and a race without holds is the easier one to explain.
    stores_by_itself && pace.costs.has_large_start() && !holds::hosts(cluster).is_empty()
}

/// The one seed that can run before the further collections of a large document are learned.
pub(super) fn seed_of_main_collections(cluster: &Prepared) -> Option<u64> {
    (cluster.postponed.is_some() && cluster.has_pairs()).then(|| choices::seed_with_pairs(TURN_OF_MAIN))
}

/// Turns the usual `choices` of that seed into those of a first seed with pairs.
pub(super) fn for_main_collections(mut choices: SeedChoices, cluster: &Prepared, pace: &Pace) -> SeedChoices {
    choices.parts.extend(prefers_holds(cluster, pace).then_some(Part::Holds));
    SeedChoices { turn: 0, turn_of_collections: 0, ..choices }
}

/// Closes the gap that this seed leaves in the turns, since each turn has other pairs.
pub(super) fn beside_main_collections(choices: SeedChoices) -> SeedChoices {
    let is_later = choices.strategy == choices::PAIRS && choices.turn > TURN_OF_MAIN;
    SeedChoices { turn: choices.turn - u64::from(is_later), ..choices }
}

pub(super) struct Pairs {
    /// The collections of a large application use up the budget, so its other writes need seeds of their own.
    pub(super) only_rows: bool,
}

impl Planner for Pairs {
    fn is_possible(&self, cluster: &Prepared, _pace: &Pace) -> bool {
        let has_both = cluster.plan.has_rows() && cluster.plan.collections().next().is_some();
        cluster.has_pairs() && (has_both || !self.only_rows)
    }

    fn plan(&self, seed: &Seed<'_>, drawn: &Timeline) -> Plan {
        let mut plan = Plan::after(drawn);
        plan.heal_at_ns = LONGEST_RUN.as_nanos() as u64;

        // The report says that a race needs no fault, so the links, disks and clocks are the usual ones.
        ease_settings(&mut plan.config);
        plan.config.clocks = Default::default();
        plan.config.bad_disks = Default::default();
        plan.config.lasting = None;

        // The first seed tries all pairs briefly. Each later one tries some in full, since a pair has to be learned in each run.
        let attempts = CALLS / (REQUESTS_PER_ATTEMPT * seed.pace.costs.operation).max(1);
        let skipped = seed.choices.turn.checked_sub(1).map(|earlier| earlier.wrapping_mul(attempts));

        let main_collections = seed.cluster.postponed.is_some();
        let calls = if main_collections { CALLS / SHARE_OF_MAIN } else { CALLS };

        plan.config.operations = 0;
        plan.config.parameters.pairs = Some(parameters::Pairs {
            tries: TRIES,
            calls,
            skipped,
            only: None,
            showed_within: None,
            main_collections,
            only_rows: self.only_rows,
            variant: if seed.cluster.plan.has_rows() { seed.choices.turn / 2 } else { 0 },
            failed: None,
        });
        plan
    }
}
